//! Finds and opens the files that `fencepost check` reads.
//!
//! Each file is one history, unless `--merge` joins them. A directory is searched recursively. Of a saved run or a
//! Jepsen run in it, only the history is taken.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use fencepost_input::source::Source;
use fencepost_scenarios::file::folder;

use crate::cli::input::{name, source};

/// The files in which Jepsen stores a history, best first.
const JEPSEN_HISTORIES: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];
/// Files that only the directory of a Jepsen run has.
const JEPSEN_MARKERS: [&str; 3] = ["results.edn", "test.jepsen", "test.fressian"];

/// Returns the name and the files of each history.
pub(super) fn histories(paths: &[PathBuf], merge: bool) -> anyhow::Result<Vec<(String, Vec<PathBuf>)>> {
    let mut files = Vec::new();
    for path in paths {
        files.extend(if path.is_dir() { below(path)? } else { vec![path.clone()] });
    }
    if !merge {
        return Ok(files.into_iter().map(|file| (name(&file), vec![file])).collect());
    }
    ensure!(files.len() > 1, "--merge needs at least two files; --order time sorts a single one");
    Ok(vec![(format!("{} merged files", files.len()), files)])
}

/// Lists the histories in a directory, recursively and sorted by name.
fn below(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = folder::files_below(directory)?;
    files.retain(|file| {
        let describes_run = file.ends_with("run.json") && file.with_file_name("history.jsonl").is_file();
        // The outermost run counts: Jepsen repeats each key's part of the history in a subdirectory.
        let parents = file.ancestors().skip(1).take_while(|parent| parent.starts_with(directory));
        file.is_file()
            && !describes_run
            && parents.filter_map(jepsen_history).last().is_none_or(|history| history == *file)
    });
    ensure!(!files.is_empty(), "{}: the directory contains no files", directory.display());
    Ok(files)
}

/// Returns the history of the Jepsen run in `directory`, or `None` if it holds no run.
fn jepsen_history(directory: &Path) -> Option<PathBuf> {
    let find = |name: &str| {
        [name.to_owned(), format!("{name}.gz")]
            .into_iter()
            .map(|name| directory.join(name))
            .find(|path| path.is_file())
    };
    let has = |name: &str| find(name).is_some();
    let is_run = JEPSEN_MARKERS.into_iter().any(has) || (has("history.edn") && has("jepsen.log"));
    if is_run { JEPSEN_HISTORIES.into_iter().find_map(find) } else { None }
}

/// Opens the files of one history, and names each by the part of its path that sets it apart.
pub(super) fn open(files: &[PathBuf], memory: usize, quiet: bool) -> anyhow::Result<Vec<Source<'_>>> {
    let common =
        files[0].ancestors().skip(1).find(|parent| files.iter().all(|file| file.starts_with(parent)));
    let mut sources = Vec::new();
    for file in files {
        let short = name(common.and_then(|common| file.strip_prefix(common).ok()).unwrap_or(file));
        let source = source(&short, file, memory, quiet);
        sources.push(if files.len() > 1 { source.context(name(file))? } else { source? });
    }
    Ok(sources)
}
