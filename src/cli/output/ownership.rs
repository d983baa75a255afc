//! Decides by its content whether an existing file is an earlier output, which a flag may replace.
//!
//! A name proves nothing: in `check --json logs/*`, the flag takes the first log as the file to write. Most formats
//! identify their writer. Markdown, exported histories and scenario files do not, and users write and edit such files
//! too, so each ends with a seal: a checksum of the text before it.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::Path;

use fencepost_checker::Digest;
use fencepost_scenarios::output::saved::{self, SavedRun, history_of};
use serde::Deserialize;
use serde_json::Value;

use super::Flag;

/// The part of a file that is read first, so that a large log is not loaded only to be refused.
const HEAD_BYTES: u64 = 1 << 16;
/// The schema of a simulated history, without its version.
const HISTORY_SCHEMA: &str = "fencepost.history/";

/// A reason to keep a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protection {
    Foreign,
    Edited,
    /// A run on real servers.
    Measured,
}

impl Protection {
    /// Returns a relative clause about the file, without its pronoun.
    pub(super) fn clause(self, flag: Flag) -> String {
        match self {
            Protection::Foreign => format!("{} does not recognise as its own", flag.name()),
            Protection::Edited => "was edited after Fencepost wrote it".to_owned(),
            Protection::Measured => "was measured on real servers".to_owned(),
        }
    }
}

/// Returns why `flag` must not replace the file or the saved run at `path`, or `None` if it may.
pub(super) fn protection(flag: Flag, path: &Path) -> io::Result<Option<Protection>> {
    if flag == Flag::Save && path.is_dir() {
        return protection_of_run(path);
    }
    let Some(head) = read(path, HEAD_BYTES)? else { return Ok(None) };
    let first_line = head.lines().next().unwrap_or_default();
    let whole = || read(path, u64::MAX).map(Option::unwrap_or_default);
    let is_own = match flag {
        Flag::Csv => first_line.contains(",lock,fence,workload,seeds,exclusion,data,liveness,fault_struck,"),
        Flag::Json => is_json_result(File::open(path)?),
        Flag::Junit => ["audit", "hunt", "live", "suite"].iter().any(|command| {
            let root = format!("<testsuites name=\"fencepost {command}\" ");
            head.starts_with("<?xml ") && head.lines().nth(1).is_some_and(|line| line.starts_with(&root))
        }),
        Flag::Output | Flag::Report => {
            head.starts_with("<!doctype html>\n")
                && head.contains("\n<meta http-equiv=\"Content-Security-Policy\" ")
                && whole()?.contains("\n<footer><p>Fencepost ")
        }
        Flag::Perfetto => {
            head.starts_with(r#"{"displayTimeUnit":"ms","traceEvents":["#)
                && ["believes it holds the lock", "believes that it has the lock"]
                    .iter()
                    .any(|track| head.contains(&format!("\"name\":\"{track}\"")))
        }
        Flag::Svg => {
            first_line.starts_with("<svg class=\"picture wide\" ")
                && first_line.contains(" aria-labelledby=\"run-wide-t run-wide-d\" ")
        }
        Flag::Trace => is_simulation_step(first_line),
        Flag::Export if !head.starts_with("{\"process\":") && !head.starts_with("{:process ") => false,
        Flag::Markdown if !head.starts_with("## ") => false,
        Flag::Export | Flag::Markdown | Flag::Save => {
            let text = whole()?;
            if let Some(seal) = Seal::of(flag, &text).filter(|seal| text.contains(seal.before)) {
                return Ok((!seal.is_intact(&text)).then_some(Protection::Edited));
            }
            // Output to a stream has no seal, and neither has that of a release before 0.2.
            flag == Flag::Export && is_export_of_log(first_line)
                || flag == Flag::Markdown && is_markdown_report(&text)
        }
    };
    Ok((!is_own).then_some(Protection::Foreign))
}

/// The digest in `run.json` seals the history, and the same executable can verify the rest by simulating it.
fn protection_of_run(directory: &Path) -> io::Result<Option<Protection>> {
    let history = read(&history_of(directory), u64::MAX)?;
    if read(&directory.join("run.json"), 1)?.is_none() {
        // An interruption can leave a history alone.
        let is_own = history.is_none_or(|text| text.starts_with(&format!("{{\"schema\":\"{HISTORY_SCHEMA}")));
        return Ok((!is_own).then_some(Protection::Foreign));
    }
    let Ok(run) = SavedRun::read(directory) else { return Ok(Some(Protection::Foreign)) };
    if SavedRun::measurement_notes(directory).is_ok_and(|notes| !notes.is_empty()) {
        return Ok(Some(Protection::Measured));
    }
    let is_edited = run.digest.is_none()
        || history.is_some_and(|text| run.digest != Some(Digest::of(text.as_bytes())))
        || SavedRun::is_from_this_build(directory).is_ok_and(|is_ours| is_ours && !run.is_reproduced());
    Ok(is_edited.then_some(Protection::Edited))
}

/// Reads up to `limit` bytes of a regular file. Returns `None` if there is no content to lose: the file is absent or
/// empty, or of a type that is never replaced.
fn read(path: &Path, limit: u64) -> io::Result<Option<String>> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_file() && found.len() > 0 => {}
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => return Ok(None),
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(limit).read_to_end(&mut bytes)?;
    // Git may convert line endings on checkout, which is no edit.
    Ok(Some(String::from_utf8_lossy(&bytes).replace("\r\n", "\n")))
}

/// Returns `true` for a single JSON object with the schema of a command's results.
fn is_json_result(file: File) -> bool {
    #[derive(Deserialize)]
    struct Document {
        schema: String,
    }

    serde_json::from_reader(BufReader::new(file)).is_ok_and(|Document { schema }| {
        schema.starts_with("fencepost.") && schema != saved::SCHEMA && !schema.starts_with(HISTORY_SCHEMA)
    })
}

fn is_simulation_step(line: &str) -> bool {
    let Ok(step) = serde_json::from_str::<Value>(line) else { return false };
    let fields: &[&str] = match step["kind"].as_str() {
        Some("packet") => &["from", "to", "step"],
        Some("timer") => &["node"],
        Some("disk") => &["host", "file", "step"],
        Some("fault") => &["what"],
        _ => return false,
    };
    line.starts_with("{\"at_ns\":") && fields.iter().all(|field| step[field].is_string())
}

/// Recognises the process numbers that stand for a log's named clients, which count from 10^12.
fn is_export_of_log(first_line: &str) -> bool {
    let process = first_line.split([':', ' ', ',']).find_map(|word| word.parse::<u64>().ok());
    process.is_some_and(|number| number / 1_000_000 == 1_000_000)
}

/// Recognises a report by its title together with a fixed part of its body, since a user's notes can have that title.
fn is_markdown_report(text: &str) -> bool {
    const REPORTS: [(&str, &str); 3] = [
        ("## Lock review: ", "\n| design | "),
        ("## Audit of ", "\n| result | check | property or reason |\n"),
        ("## Diagnosis of ", "- **Confirm:** "),
    ];
    let has_verdict = text.lines().nth(2).is_some_and(|line| line.starts_with("**"));
    has_verdict && REPORTS.iter().any(|(title, part)| text.starts_with(title) && text.contains(part))
}

/// The text around the checksum at the end of a document.
struct Seal {
    before: &'static str,
    after: &'static str,
}

impl Seal {
    /// Returns the seal for a document of `flag`, or `None` if its format needs none.
    fn of(flag: Flag, text: &str) -> Option<Seal> {
        let (before, after) = match flag {
            // Other checkers expect an operation on every line, but ignore a further field.
            Flag::Export if text.starts_with("{:") => (", :fencepost-checksum \"", "\"}\n"),
            Flag::Export => (",\"fencepost_checksum\":\"", "\"}\n"),
            Flag::Markdown => ("\n<!-- Fencepost keeps this file if you edit it. Checksum: ", " -->\n"),
            Flag::Save => ("# Fencepost keeps this file if you edit it. Checksum: ", "\n"),
            _ => return None,
        };
        Some(Seal { before, after })
    }

    fn append_to(&self, body: &str) -> String {
        let checksum = Digest::of(body.replace("\r\n", "\n").as_bytes()).short();
        format!("{body}{}{checksum}{}", self.before, self.after)
    }

    fn is_intact(&self, text: &str) -> bool {
        text.rsplit_once(self.before).is_some_and(|(body, _)| self.append_to(body) == text)
    }
}

/// Returns the text of a file that [`protection`] recognises as an output of `flag`.
pub(super) fn sealed(flag: Flag, text: String) -> String {
    // An export's seal is a field of its last operation.
    let body = if flag == Flag::Export { text.strip_suffix("}\n") } else { Some(&*text) };
    Seal::of(flag, &text).zip(body).map(|(seal, body)| seal.append_to(body)).unwrap_or(text)
}
