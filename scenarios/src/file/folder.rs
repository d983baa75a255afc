//! Lists directories, and describes one that was passed instead of a scenario file.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use fencepost_input::load::FILE_BYTES_MAX;
use fencepost_input::shell::quoted;
use thiserror::Error;
use toml::de::DeTable;

use crate::definition::scenario::Scenario;

/// The maximum number of scenarios or subdirectories listed.
const SHOWN_MAX: usize = 20;
/// The maximum number of unrelated files listed, enough to recognize the directory.
const OTHERS_MAX: usize = 5;
/// A summary of a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contents {
    directory: PathBuf,
    /// The scenario files, each with its title or error.
    scenarios: Vec<(PathBuf, String)>,
    /// Whether the directory holds a saved run.
    has_run: bool,
    /// The subdirectories that hold scenario files or saved runs.
    directories: Vec<PathBuf>,
    /// The names of all other entries.
    others: Vec<String>,
}

impl Contents {
    /// Scans a directory and its immediate subdirectories, ignoring unreadable entries.
    pub fn of(directory: &Path) -> Contents {
        let mut contents = Contents { directory: directory.to_owned(), ..Contents::default() };
        for path in entries(directory) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() {
                let holds_some = entries(&path).iter().any(|entry| is_run(entry) || summary(entry).is_some());
                if holds_some {
                    contents.directories.push(path);
                } else {
                    contents.others.push(name + "/");
                }
            } else if let Some(summary) = summary(&path) {
                contents.scenarios.push((path, summary));
            } else {
                contents.has_run |= is_run(&path);
                contents.others.push(name);
            }
        }
        contents
    }
}

/// An error from reading a directory.
#[derive(Debug, Error)]
#[error("{path}: {error}", path = path.display())]
pub struct Unreadable {
    path: PathBuf,
    error: io::Error,
}

/// Returns all files below a directory, sorted by path. Does not descend into hidden directories, and lists a symlink
/// instead of following it.
///
/// # Errors
/// [`Unreadable`] names the directory that cannot be read.
pub fn files_below(directory: &Path) -> Result<Vec<PathBuf>, Unreadable> {
    let (files, _skipped) = walk(directory)?;
    Ok(files)
}

/// Returns the hidden and linked directories in which [`files_below`] misses a file that `is_wanted`, sorted by path.
pub fn skipped_below(directory: &Path, is_wanted: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let (files, mut skipped) = walk(directory).unwrap_or_default();
    // A link such as Jepsen's `latest` leads only to files that were found by another path.
    let found =
        LazyCell::new(|| BTreeSet::from_iter(files.iter().filter_map(|file| file.canonicalize().ok())));
    let is_missed = |file: &PathBuf| {
        file.is_file() && is_wanted(file) && file.canonicalize().is_ok_and(|real| !found.contains(&real))
    };
    // A directory that cannot be read may hold such a file too.
    let may_hide_file = |path: &Path| files_below(path).map_or(true, |files| files.iter().any(is_missed));
    skipped.retain(|path| !path.ends_with(".git") && may_hide_file(path));
    skipped.sort();
    skipped
}

/// Returns `true` for a scenario file or a design file, even one with an error.
pub fn is_scenario_or_design(path: &Path) -> bool {
    summary(path).is_some()
}

/// Returns the files below a directory, and the directories that it did not enter.
fn walk(directory: &Path) -> Result<(Vec<PathBuf>, Vec<PathBuf>), Unreadable> {
    let (mut files, mut skipped, mut directories) = (Vec::new(), Vec::new(), vec![directory.to_owned()]);
    while let Some(path) = directories.pop() {
        let entries = path.read_dir().and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(|error| Unreadable { path, error })? {
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            match entry.file_type() {
                Ok(kind) if kind.is_dir() && !is_hidden => directories.push(entry.path()),
                Ok(kind) if kind.is_dir() => skipped.push(entry.path()),
                Ok(kind) if kind.is_symlink() && entry.path().is_dir() => {
                    skipped.push(entry.path());
                    files.push(entry.path());
                }
                _ => files.push(entry.path()),
            }
        }
    }
    files.sort();
    Ok((files, skipped))
}

/// Returns the entries of a directory, sorted by name.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let found = fs::read_dir(directory).into_iter().flatten();
    let mut paths: Vec<PathBuf> = found.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.sort();
    paths
}

/// Returns `true` for the file that marks a directory as a saved run.
fn is_run(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == "run.json")
}

/// Returns the title or error of a scenario file, or `None` for any other file.
fn summary(path: &Path) -> Option<String> {
    let is_toml = path.extension().is_some_and(|extension| extension == "toml");
    let is_small =
        path.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() <= FILE_BYTES_MAX);
    if !is_toml || !is_small {
        return None;
    }
    let text = fs::read_to_string(path).ok()?;
    match Scenario::parse("", "", &text) {
        Ok(scenario) => Some(scenario.title()),
        Err(_) if super::read::is_design(&text) => Some("(a design file)".to_owned()),
        Err(error) => {
            // Other TOML files, such as manifests, have no `format` key.
            let is_ours = DeTable::parse(&text).map_or(true, |table| table.get_ref().contains_key("format"));
            is_ours.then(|| format!("(error on line {})", error.line()))
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let directory = quoted(&self.directory.to_string_lossy());
        if self.has_run {
            return write!(f, "it holds a saved run: `fencepost replay {directory}` replays it");
        }
        if self.scenarios.is_empty() && self.directories.is_empty() {
            return self.write_others(f);
        }
        if !self.scenarios.is_empty() {
            writeln!(f, "it holds these scenarios; `fencepost suite {directory}` runs all of them:")?;
            let shown: Vec<(String, &String)> = self
                .scenarios
                .iter()
                .take(SHOWN_MAX)
                .map(|(path, summary)| (quoted(&as_argument(path)), summary))
                .collect();
            let column = shown.iter().map(|(path, _)| path.chars().count()).max().unwrap_or(0);
            let lines = shown.iter().map(|(path, summary)| format!("  {path:column$}  {summary}"));
            write!(f, "{}{}", lines.collect::<Vec<_>>().join("\n"), more(self.scenarios.len()))?;
        }
        if !self.directories.is_empty() {
            let break_line = if self.scenarios.is_empty() { "" } else { "\n" };
            let lines = self
                .directories
                .iter()
                .take(SHOWN_MAX)
                .map(|path| format!("\n  {}", quoted(&as_argument(path))));
            let lines: String = lines.collect();
            write!(
                f,
                "{break_line}these subdirectories hold scenarios or saved runs:{lines}{}",
                more(self.directories.len())
            )?;
        }
        Ok(())
    }
}

impl Contents {
    /// Describes a directory without scenarios.
    fn write_others(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.others.is_empty() {
            return f.write_str("it is empty, or cannot be read");
        }
        let shown: Vec<&str> = self.others.iter().take(OTHERS_MAX).map(String::as_str).collect();
        let rest = match self.others.len().saturating_sub(OTHERS_MAX) {
            0 => String::new(),
            rest => format!(" and {rest} more"),
        };
        write!(f, "it holds no scenario file (*.toml), only: {}{rest}", shown.join(", "))
    }
}

/// Formats a path so that it cannot be mistaken for the name of a built-in scenario.
fn as_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    if is_path(&text) { text.into_owned() } else { format!("./{text}") }
}

/// Returns `true` if the argument names a file rather than a built-in scenario.
pub fn is_path(name_or_path: &str) -> bool {
    name_or_path.contains(std::path::is_separator) || name_or_path.ends_with(".toml")
}

/// Returns the line that counts the entries which a list of `total` leaves out, or nothing if it shows all.
fn more(total: usize) -> String {
    match total.saturating_sub(SHOWN_MAX) {
        0 => String::new(),
        rest => format!("\n  … and {rest} more"),
    }
}
