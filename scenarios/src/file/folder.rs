//! What is in a folder, for somebody who took it for a scenario.

use std::fmt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use thiserror::Error;
use toml::de::DeTable;

use crate::definition::scenario::Scenario;
use crate::syntax::shell::quoted;

/// No list of names gets longer.
const SHOWN_MAX: usize = 20;
/// Of what is no scenario, a few names tell which folder it is.
const OTHERS_MAX: usize = 5;
/// A larger file is none; see [`builtin::load`](crate::builtin::load).
const FILE_BYTES_MAX: u64 = 1 << 20;

/// What is in a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    folder: PathBuf,
    /// The files that are scenarios, each with its title or with what is wrong with it.
    scenarios: Vec<(PathBuf, String)>,
    /// It holds a saved run.
    has_run: bool,
    /// Folders in it that hold scenario files or saved runs.
    folders: Vec<PathBuf>,
    /// The names of the rest.
    others: Vec<String>,
}

impl Contents {
    /// Looks into a folder and into the folders in it. What cannot be read counts as not there.
    pub fn of(folder: &Path) -> Contents {
        let mut contents = Contents { folder: folder.to_owned(), ..Contents::default() };
        for path in entries(folder) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() {
                let holds_some = entries(&path).iter().any(|it| is_run(it) || about(it).is_some());
                if holds_some {
                    contents.folders.push(path);
                } else {
                    contents.others.push(name + "/");
                }
            } else if let Some(about) = about(&path) {
                contents.scenarios.push((path, about));
            } else {
                contents.has_run |= is_run(&path);
                contents.others.push(name);
            }
        }
        contents
    }
}

/// A folder that cannot be read.
#[derive(Debug, Error)]
#[error("{path}: {error}", path = path.display())]
pub struct Unreadable {
    path: PathBuf,
    error: io::Error,
}

/// All files in a folder and in the folders in it, by path. Hidden folders and links to folders are left out.
///
/// # Errors
/// [`Unreadable`] names the folder.
pub fn files_below(folder: &Path) -> Result<Vec<PathBuf>, Unreadable> {
    let (mut files, mut folders) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(path) = folders.pop() {
        let entries = path.read_dir().and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(|error| Unreadable { path, error })? {
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            match entry.file_type() {
                Ok(kind) if kind.is_dir() && is_hidden => {}
                Ok(kind) if kind.is_dir() => folders.push(entry.path()),
                _ => files.push(entry.path()),
            }
        }
    }
    files.sort();
    Ok(files)
}

/// What a folder holds, by name.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let found = fs::read_dir(folder).into_iter().flatten();
    let mut paths: Vec<PathBuf> = found.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.sort();
    paths
}

fn is_run(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == "run.json")
}

/// The title of a scenario file, or what is wrong with it; nothing of a file that is something else.
fn about(path: &Path) -> Option<String> {
    let is_toml = path.extension().is_some_and(|extension| extension == "toml");
    let is_small = path.metadata().is_ok_and(|it| it.is_file() && it.len() <= FILE_BYTES_MAX);
    let text = if is_toml && is_small { fs::read_to_string(path).ok()? } else { return None };
    match Scenario::parse("", "", &text) {
        Ok(scenario) => Some(scenario.title()),
        Err(error) => {
            // A manifest or a lock file has no format of ours.
            let is_ours = DeTable::parse(&text).map_or(true, |table| table.get_ref().contains_key("format"));
            is_ours.then(|| format!("(has a mistake in line {})", error.line()))
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folder = quoted(&self.folder.to_string_lossy());
        if self.has_run {
            return write!(f, "it holds a saved run: `fencepost replay {folder}` tells it");
        }
        if self.scenarios.is_empty() && self.folders.is_empty() {
            return self.write_others(f);
        }
        if !self.scenarios.is_empty() {
            writeln!(f, "it holds these scenarios; `fencepost suite {folder}` runs all of them:")?;
            let shown: Vec<(String, &String)> = self
                .scenarios
                .iter()
                .take(SHOWN_MAX)
                .map(|(path, about)| (quoted(&typed(path)), about))
                .collect();
            let column = shown.iter().map(|(path, _)| path.chars().count()).max().unwrap_or(0);
            let lines = shown.iter().map(|(path, about)| format!("  {path:column$}  {about}"));
            write!(f, "{}{}", lines.collect::<Vec<_>>().join("\n"), more(self.scenarios.len()))?;
        }
        if !self.folders.is_empty() {
            let break_line = if self.scenarios.is_empty() { "" } else { "\n" };
            let lines =
                self.folders.iter().take(SHOWN_MAX).map(|path| format!("\n  {}", quoted(&typed(path))));
            let lines: String = lines.collect();
            write!(
                f,
                "{break_line}scenarios or saved runs are in these folders in it:{lines}{}",
                more(self.folders.len())
            )?;
        }
        Ok(())
    }
}

impl Contents {
    /// No scenario is there: what is?
    fn write_others(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.others.is_empty() {
            return f.write_str("it is empty, or cannot be read");
        }
        let shown: Vec<&str> = self.others.iter().take(OTHERS_MAX).map(String::as_str).collect();
        let rest = match self.others.len().saturating_sub(OTHERS_MAX) {
            0 => String::new(),
            rest => format!(" and {rest} more"),
        };
        write!(f, "no scenario file (*.toml) is in it, only: {}{rest}", shown.join(", "))
    }
}

/// A path that is taken for one: a name without a separator would be that of a built-in scenario.
fn typed(path: &Path) -> String {
    let text = path.to_string_lossy();
    if is_path(&text) { text.into_owned() } else { format!("./{text}") }
}

/// Whether this names a file rather than a scenario that is compiled in.
pub fn is_path(name_or_path: &str) -> bool {
    name_or_path.contains(std::path::is_separator) || name_or_path.ends_with(".toml")
}

fn more(all: usize) -> String {
    match all.saturating_sub(SHOWN_MAX) {
        0 => String::new(),
        rest => format!("\n  … and {rest} more"),
    }
}
