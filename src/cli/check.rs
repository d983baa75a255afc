//! `fencepost check`: checks recorded histories for linearizability.

mod own;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use fencepost_checker::jsonl;
use fencepost_checker::linearizability::lock_events;
use fencepost_linear::engine::Budget;
use fencepost_linear::event::{Event, Value};
use fencepost_linear::formats::{ReadError, Reader, write_edn, write_jsonl};
use fencepost_linear::judge::{BadHistory, CheckOptions, Judgement, MODELS, Verdict, judge};
use fencepost_reports::page::histories::{Part, page};
use fencepost_reports::terminal::check::{self, View, text};
use fencepost_scenarios::{Exit, folder, whole_file};
use serde_json::json;

use super::output::{self, Output};
use super::progress::reading;
use super::screen::Screen;
use super::values;

#[derive(Debug, Args)]
#[command(after_help = models())]
pub(super) struct Arguments {
    /// History files (JSON Lines, Jepsen EDN or logs, saved runs) or directories of them; `-` reads stdin
    #[arg(required = true, value_name = "HISTORY")]
    histories: Vec<PathBuf>,
    /// Model to check against [default: inferred from the history]
    #[arg(long, value_name = "M")]
    model: Option<String>,
    /// Initial value of a register or ledger, as EDN: `0`, `{:x 0 :y 0}`
    #[arg(long, value_name = "V")]
    initial: Option<String>,
    /// Treat each value as a `[key value]` pair and check each key independently
    #[arg(long)]
    by_key: bool,
    /// Number of permits of a semaphore
    #[arg(long, value_name = "N", value_parser = values::permits, default_value = "2")]
    permits: usize,
    /// TTL of leases that do not record one, in seconds or with a unit: `10`, `500ms`
    #[arg(long, value_name = "S", value_parser = values::ttl, allow_negative_numbers = true)]
    ttl: Option<i64>,
    /// Whether a client still holds the lock after a failed release (strict) or not (ends-tenure)
    #[arg(long, value_name = "HOW", value_parser = ["strict", "ends-tenure"], default_value = "strict")]
    failed_release: String,
    /// Time limit per history, in seconds
    #[arg(long, value_name = "S", default_value_t = 60)]
    timeout: u64,
    /// Memory limit per history, in MiB
    #[arg(long, value_name = "MIB", default_value_t = 1_024)]
    memory: usize,
    /// Convert the history to `.jsonl` or `.edn`, according to the file extension
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    /// Write the verdicts as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write the verdicts and counterexamples as a self-contained HTML page
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
}

fn models() -> String {
    let lines = MODELS.iter().map(|(name, meaning)| format!("  {name:<17} {meaning}\n"));
    format!(
        "Models:\n{}\nExit codes: 0 all valid, 1 violation found, 2 bad input, 5 unknown",
        lines.collect::<String>()
    )
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let to_json = arguments.json.as_deref().map(|path| Output::of("--json", path)).transpose()?;
    let to_page = arguments.report.as_deref().map(|path| Output::of("--report", path)).transpose()?;
    let mut parts = Vec::new();
    let options = arguments.options()?;
    // This fails only if the global pool is already initialized.
    let _ = rayon::ThreadPoolBuilder::new().num_threads(threads).build_global();
    let (mut exit, mut verdicts) = (Exit::AsExpected, Vec::new());
    let is_text = !to_json.as_ref().is_some_and(Output::is_instead_of_text);
    let histories = files(&arguments.histories)?;
    if let Some(path) = &arguments.export {
        export(&histories, path)?;
    }
    let is_short = screen.is_quiet() || histories.len() > 20;
    // The verdicts determine the exit code even if stdout is closed.
    let mut printed = Ok(());
    for path in &histories {
        let name = if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() };
        let view = View { width: screen.width, colour: screen.colour, is_short };
        if options.model.is_none()
            && let Some(analysis) = own::analysis(path)
        {
            match analysis {
                Ok(analysis) => {
                    if is_text && printed.is_ok() {
                        printed = screen.print(&check::own(&name, &analysis, view));
                    }
                    if to_page.is_some() {
                        let (header, entries) = jsonl::read(BufReader::new(File::open(path)?))?;
                        parts.push(Part::own(&name, &header, &entries, &analysis));
                    }
                    let is_fine = check::is_fine(&analysis);
                    exit = exit.and(if is_fine { Exit::AsExpected } else { Exit::Safety });
                    let verdict = if is_fine { "ok" } else { "illegal" };
                    verdicts.push(json!({ "history": name, "verdict": verdict, "analysis": analysis }));
                }
                Err(error) => {
                    screen.error(&format!("{name}: {error}"));
                    exit = exit.and(Exit::BadInput);
                    verdicts
                        .push(json!({ "history": name, "verdict": "bad-input", "why": error.to_string() }));
                }
            }
            continue;
        }
        match check_file(path, &options, screen.is_quiet()) {
            Ok(judgement) => {
                if is_text && printed.is_ok() {
                    printed = screen.print(&text(&name, &judgement, view));
                }
                if to_page.is_some() {
                    parts.push(Part::judged(&name, &judgement));
                }
                exit = exit.and(code(&judgement.verdict));
                verdicts.push(document(&name, &judgement));
            }
            Err(error) => {
                screen.error(&format!("{name}: {error:#}"));
                exit = exit.and(Exit::BadInput);
                verdicts
                    .push(json!({ "history": name, "verdict": "bad-input", "why": format!("{error:#}") }));
            }
        }
    }
    let document = || {
        let document =
            json!({ "schema": "fencepost.check/1", "histories": verdicts, "exit_code": exit.code() });
        serde_json::to_string_pretty(&document).expect("the document is serializable") + "\n"
    };
    let json_written = to_json.as_ref().map_or(Ok(()), |output| output.write(&document(), screen));
    let page_written = match &to_page {
        Some(output) if !parts.is_empty() => output.write_page(&page(parts), screen),
        _ => Ok(()),
    };
    Ok(exit.and(output::reported([printed, json_written, page_written], screen)).code())
}

fn code(verdict: &Verdict) -> Exit {
    match verdict {
        Verdict::Legal => Exit::AsExpected,
        Verdict::Illegal(_) => Exit::Safety,
        Verdict::Unknown(_) => Exit::Inconclusive,
    }
}

fn document(name: &str, judgement: &Judgement) -> serde_json::Value {
    let Judgement { model, events, answered, ttl_ns, verdict } = judgement;
    let (word, why) = match verdict {
        Verdict::Legal => ("ok", None),
        Verdict::Illegal(_) => {
            ("illegal", Some(text(name, judgement, View { width: 10_000, colour: false, is_short: false })))
        }
        Verdict::Unknown(why) => ("unknown", Some(why.clone())),
    };
    json!({
        "history": name, "model": model, "events": events, "operations": answered, "ttl_ns": ttl_ns,
        "verdict": word, "why": why
    })
}

impl Arguments {
    fn options(&self) -> anyhow::Result<CheckOptions> {
        let is_known =
            |model: &String| *model == "owner-aware" || MODELS.iter().any(|(name, _)| name == model);
        if let Some(model) = self.model.as_ref().filter(|model| !is_known(model)) {
            let names = MODELS.iter().map(|(name, _)| *name);
            let near = names.min_by_key(|name| strsim::damerau_levenshtein(name, model)).unwrap_or_default();
            bail!(
                "--model {model}: there is no such model; did you mean {near}? `fencepost check --help` lists them"
            );
        }
        let initial = match &self.initial {
            None => Value::Nil,
            Some(text) => {
                fencepost_linear::formats::value(text).map_err(anyhow::Error::msg).context("--initial")?
            }
        };
        Ok(CheckOptions {
            model: self.model.clone(),
            initial,
            permits: self.permits,
            by_key: self.by_key,
            ttl_ns: self.ttl,
            failed_release_ends: self.failed_release == "ends-tenure",
            budget: Budget { time: Duration::from_secs(self.timeout), memory: self.memory << 20 },
        })
    }
}

/// Converts one history to the format that the extension of `to` selects.
fn export(histories: &[PathBuf], to: &Path) -> anyhow::Result<()> {
    let [from] = histories else { bail!("--export takes one history, but {} were given", histories.len()) };
    let write: fn(&[Event], &mut Vec<u8>) -> io::Result<()> = match to.extension().and_then(|it| it.to_str())
    {
        Some("jsonl") => |events, to| write_jsonl(events, to),
        Some("edn") => |events, to| write_edn(events, to),
        _ => bail!("--export {}: the name must end with .jsonl or .edn", to.display()),
    };
    let open = || File::open(from).map(BufReader::new);
    let all: Result<Vec<Event>, ReadError> =
        if own::is_saved(from) { lock_events(open()?)?.collect() } else { Reader::new(open()?)?.collect() };
    let mut text = Vec::new();
    write(&all.with_context(|| from.display().to_string())?, &mut text)?;
    whole_file::write(to, |file| file.write_all(&text)).with_context(|| format!("--export {}", to.display()))
}

/// Expands each directory recursively into its files, sorted by name.
fn files(paths: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for path in paths {
        if !path.is_dir() {
            all.push(path.clone());
            continue;
        }
        let mut inside = folder::files_below(path)?;
        // The `run.json` of a saved run is not a history.
        inside.retain(|it| {
            it.is_file() && !(it.ends_with("run.json") && it.with_file_name("history.jsonl").is_file())
        });
        if inside.is_empty() {
            bail!("{}: the directory contains no files", path.display());
        }
        all.append(&mut inside);
    }
    Ok(all)
}

fn check_file(path: &Path, options: &CheckOptions, quiet: bool) -> anyhow::Result<Judgement> {
    if path == Path::new("-") {
        let mut text = Vec::new();
        io::stdin().read_to_end(&mut text)?;
        return check_reader(|| Ok(Cursor::new(text.clone())), options);
    }
    let file = File::open(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => anyhow::anyhow!("there is no such file"),
        _ => error.into(),
    });
    let bar = reading(file?.metadata()?.len(), quiet);
    let open = || {
        bar.set_position(0);
        Ok(BufReader::with_capacity(1 << 16, bar.wrap_read(File::open(path)?)))
    };
    let judgement = check_reader(open, options);
    bar.finish_and_clear();
    judgement
}

fn check_reader<R: BufRead>(
    mut open: impl FnMut() -> io::Result<R>,
    options: &CheckOptions,
) -> anyhow::Result<Judgement> {
    let mut first = String::new();
    let is_own = open()?.take(4_096).read_line(&mut first).is_ok() && own::is_header(&first);
    let judged = if is_own {
        judge(|| lock_events(open()?), options)
    } else {
        judge(|| Reader::new(open()?), options)
    };
    judged.map_err(|error: BadHistory| anyhow::anyhow!("{error}"))
}
