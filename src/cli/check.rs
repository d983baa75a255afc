//! `fencepost check`: checks recorded histories for linearizability and double holders.
//!
//! A log or a Jepsen history goes to `fencepost-logs`. A history in Fencepost's own format also has the service's
//! view, so `own` checks it against the lock contract. A history that cannot be read does not stop the others, and
//! the exit code is the most severe of all.

mod arguments;
mod document;
mod inputs;
pub mod native;
mod own;
mod require;

use std::path::{Path, PathBuf};

use anyhow::bail;
use fencepost_input::secrets::Secrets;
use fencepost_input::source::Source;
use fencepost_linear::event::Name;
use fencepost_linear::formats::{write_edn, write_jsonl};
use fencepost_logs::check::report::verdict;
use fencepost_logs::check::separation::{SeparateFiles, partial_locks};
use fencepost_logs::report::View;
use fencepost_logs::report::recorded::{self, next_step};
use fencepost_logs::{Error, Options, Status};
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::wrapped;
use serde_json::{Value, json};

use super::output::{Flag, Outputs};
use super::screen::Screen;
use crate::cli::report::page::{Part, page};
pub(super) use arguments::Arguments;

/// With more histories than this, only their verdicts are printed.
const DETAILED_MAX: usize = 20;

/// The end of a message that refuses to check several files one by one.
const MERGE_OR_NOT: &str = "pass one of:\n  --merge: they are the logs of one system's hosts\n  \
                            --no-merge: they are independent histories";

/// The outputs for one history.
struct Checked {
    exit: Exit,
    /// The locks whose other holders may be in another file.
    partial_locks: Vec<Name>,
    text: String,
    /// Its entry in the JSON output.
    document: Value,
    /// Its section of the HTML page, if there is one.
    part: Option<Part>,
}

/// The settings that all histories of one invocation share.
struct Checker<'a> {
    arguments: &'a Arguments,
    outputs: &'a Outputs,
    options: Options,
    view: View,
    is_quiet: bool,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let options = arguments.options()?;
    // This fails only if the global pool is already initialized.
    let _ = rayon::ThreadPoolBuilder::new().num_threads(threads).build_global();
    super::input::warn_of_skipped(&arguments.histories, |_| true, screen);
    let histories = inputs::histories(&arguments.histories, arguments.merge)?;
    if arguments.export.is_some() && histories.len() > 1 {
        bail!("--export takes one history, but {} were given; --merge joins them", histories.len());
    }
    if !arguments.require.is_empty() && histories.len() > 1 && !arguments.no_merge {
        bail!("--require would miss double holders across these {} files; {MERGE_OR_NOT}", histories.len());
    }
    let Arguments { json, report, export, .. } = arguments;
    let flags = [(Flag::Json, json), (Flag::Report, report), (Flag::Export, export)];
    let outputs = Outputs::open(&flags, histories.iter().flat_map(|(_, files)| files))?;
    let is_short = screen.is_quiet() || histories.len() > DETAILED_MAX;
    let view = View { width: screen.width, colour: screen.colour, is_short };
    let checker = Checker { arguments, outputs: &outputs, options, view, is_quiet: screen.is_quiet() };
    let (mut exit, mut verdicts, mut parts) = (Exit::AsExpected, Vec::new(), Vec::new());
    let mut separate = (histories.len() > 1 && !arguments.no_merge).then(SeparateFiles::default);
    // A file's verdict is printed only once no later file can turn out to be a part of the same history.
    let mut withheld = String::new();
    for (name, files) in &histories {
        let checked = checker
            .check(name, files, screen)
            .unwrap_or_else(|error| checker.without_verdict(name, &error, screen));
        match &mut separate {
            Some(separate) => {
                if let Err(shared) = separate.add(name, &checked.partial_locks) {
                    bail!("{shared}\nchecked one by one, they could hide a double holder; {MERGE_OR_NOT}");
                }
                withheld += &checked.text;
            }
            None => outputs.print(screen, |_| checked.text),
        }
        exit = exit.and(checked.exit);
        verdicts.push(checked.document);
        parts.extend(checked.part);
    }
    outputs.print(screen, |_| withheld);
    let document = json!({ "schema": "fencepost.check/1", "histories": verdicts, "exit_code": exit.code() });
    outputs.write(Flag::Json, screen, || format!("{document:#}\n"));
    outputs.write(Flag::Report, screen, || page(parts));
    Ok(outputs.report(exit, screen).code())
}

impl Checker<'_> {
    fn check(&self, name: &str, files: &[PathBuf], screen: &mut Screen) -> anyhow::Result<Checked> {
        let mut sources = inputs::open(files, self.options.budget.memory, self.is_quiet)?;
        let is_native = sources.iter().any(own::is_native);
        if is_native {
            let [source] = &sources[..] else {
                bail!("--merge does not apply to histories in Fencepost's own format")
            };
            // With --model, only the lock operations are checked, like those of any other history.
            if self.options.model.is_none() {
                if let Some(path) = &self.arguments.export {
                    self.export(&[own::lock_operations(source)?], path, screen)?;
                }
                return own::check(name, source, self);
            }
            sources = vec![own::lock_operations(source)?];
        }
        if let Some(path) = &self.arguments.export {
            self.export(&sources, path, screen)?;
        }
        let report = fencepost_logs::check(&sources, &self.options)?;
        let checked = Checked {
            exit: exit_of(verdict(&report)),
            partial_locks: if is_native { Vec::new() } else { partial_locks(&report).to_vec() },
            text: recorded::recorded(name, &report, self.view)
                + &next_step(&report, &screen.program, self.view)
                + &require::hint(&self.arguments.require, &report, self.view),
            document: document::of(name, &report, self.arguments.json.is_some()),
            part: self.arguments.report.is_some().then(|| Part::recorded(name, &report)),
        };
        let counts = require::Counts {
            bounds: &|count| report.count(count),
            may_exceed: &|count| report.may_exceed(count),
            is_shared: report.holders.as_ref().is_some_and(|holders| holders.is_shared),
        };
        require::apply(&self.arguments.require, &counts, checked, self.view)
    }

    /// Describes a history that could not be checked. One that is too large is inconclusive, and any other is bad
    /// input.
    fn without_verdict(&self, name: &str, error: &anyhow::Error, screen: &Screen) -> Checked {
        // An error can quote any field of a record.
        let why = Secrets::inherited().redact(&format!("{error:#}"));
        let (exit, verdict, text) = if let Some(Error::TooLarge(_)) = error.downcast_ref() {
            (
                Exit::Inconclusive,
                "unknown",
                wrapped(&format!("unknown  {name}: {why}"), self.view.width, "", "    ") + "\n",
            )
        } else {
            screen.error(&format!("{name}: {why}"));
            (Exit::BadInput, "bad-input", String::new())
        };
        let document = json!({ "history": name, "verdict": verdict, "why": why });
        Checked { exit, partial_locks: Vec::new(), text, document, part: Some(Part::unchecked(name, &why)) }
    }

    /// Converts a history to the format that the extension of `to` selects.
    fn export(&self, sources: &[Source<'_>], to: &Path, screen: &mut Screen) -> anyhow::Result<()> {
        let events = || fencepost_logs::events(sources, &self.options);
        let mut text = Vec::new();
        match to.extension().and_then(|extension| extension.to_str()) {
            Some("jsonl") => write_jsonl(&events()?, &mut text)?,
            Some("edn") => write_edn(&events()?, &mut text)?,
            // The user does not choose the name of a pipe or a device.
            _ if self.outputs.regular_file(Flag::Export).is_none() => write_jsonl(&events()?, &mut text)?,
            _ => bail!("--export {}: the name must end with .jsonl or .edn", to.display()),
        }
        self.outputs.try_write(Flag::Export, screen, || String::from_utf8(text));
        Ok(())
    }
}

fn exit_of(status: Status) -> Exit {
    match status {
        Status::Ok => Exit::AsExpected,
        Status::Illegal => Exit::Safety,
        _ => Exit::Inconclusive,
    }
}
