//! Finds and opens the files of each history.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use fencepost_logs::Source;
use fencepost_scenarios::folder;

use crate::cli::input::{name, source};

/// The files in which Jepsen stores a history, best first.
const STORED: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];
/// Files that only the directory of a Jepsen run has.
const RUN_MARKERS: [&str; 3] = ["results.edn", "test.jepsen", "test.fressian"];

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
        let parents = file.ancestors().skip(1).take_while(|it| it.starts_with(directory));
        file.is_file()
            && !describes_run
            && parents.filter_map(jepsen_history).last().is_none_or(|it| it == *file)
    });
    ensure!(!files.is_empty(), "{}: the directory contains no files", directory.display());
    Ok(files)
}

/// Returns the history of the Jepsen run in `directory`, or `None` if it holds no run.
fn jepsen_history(directory: &Path) -> Option<PathBuf> {
    let find = |name: &str| {
        [name.to_owned(), format!("{name}.gz")]
            .into_iter()
            .map(|it| directory.join(it))
            .find(|it| it.is_file())
    };
    let has = |name: &str| find(name).is_some();
    let is_run = RUN_MARKERS.into_iter().any(has) || (has("history.edn") && has("jepsen.log"));
    is_run.then(|| STORED.into_iter().find_map(find))?
}

/// Opens the files of one history, and names each by the part of its path that sets it apart.
pub(super) fn open(files: &[PathBuf], memory: usize, quiet: bool) -> anyhow::Result<Vec<Source<'_>>> {
    let common = files[0].ancestors().skip(1).find(|it| files.iter().all(|file| file.starts_with(it)));
    let mut sources = Vec::new();
    for file in files {
        let short = name(common.and_then(|it| file.strip_prefix(it).ok()).unwrap_or(file));
        let source = source(&short, file, memory, quiet);
        sources.push(if files.len() > 1 { source.context(name(file))? } else { source? });
    }
    Ok(sources)
}
