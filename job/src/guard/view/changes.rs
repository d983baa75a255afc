//! Lists the lines that a run has added to the files of a view, and those that it has removed.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use fencepost_checker::Digest;
use fencepost_input::pattern::pattern;
use fencepost_servers::process::entries;

use super::disk::Disk;
use super::tree::{Node, is_cache};

/// The size above which only the size of a file is compared, because it is read after every run.
const READ_BYTES_MAX: u64 = 1 << 20;

/// Receives the path of a file from the job's directory, a line, and 1 if that was added or -1 if it was removed.
pub(crate) type LineVisitor<'v> = &'v mut dyn FnMut(&Path, &str, i64);

/// Returns `true` for a log, a cache, a session or a lock file, which depends on the interleaving in a correct job too.
fn is_incidental(name: &Path) -> bool {
    let incidental =
        pattern!(r"(?i)(?:^|[._-])(?:logs?|cache[sd]?|pids?|lock)(?:$|\.)|^(?:\.git|nohup\.out|sessions)$");
    incidental.is_match(&name.to_string_lossy())
}

/// Returns the lines of a text file, or one line that stands for the contents of any other. The first line is empty,
/// so that an empty file counts too.
fn lines_of(file: &Path) -> Vec<String> {
    let Some(length) = file.metadata().ok().filter(|found| found.is_file()).map(|found| found.len()) else {
        return Vec::new();
    };
    let contents = (length <= READ_BYTES_MAX).then(|| fs::read(file).ok()).flatten();
    let text = match contents.map(String::from_utf8) {
        Some(Ok(text)) => text,
        // A longer digest would be masked as a random identifier.
        Some(Err(binary)) => Digest::of(binary.as_bytes()).short()[..8].to_owned(),
        None => format!("{length} bytes"),
    };
    [""].into_iter().chain(text.lines()).map(str::to_owned).collect()
}

impl Disk<'_> {
    /// Visits the changes at and beneath `path` since its `saved` state. `directory` is the job's, in this view.
    pub(super) fn changes(
        &self,
        path: &Path,
        saved: Option<&Node>,
        directory: &Path,
        visit: LineVisitor<'_>,
    ) {
        let name = Path::new(path.file_name().unwrap_or_default());
        // Outside the job's directory, a hidden file is the state of some tool, such as a shell's history.
        let is_of_tool = !path.starts_with(directory) && name.to_string_lossy().starts_with('.');
        if !directory.starts_with(path) && (is_incidental(name) || is_of_tool) || path.is_symlink() {
            return;
        }
        let found = path.metadata().ok();
        let children = if let Some(Node::Directory(children)) = saved { Some(children) } else { None };
        if found.as_ref().map_or(children.is_some(), |found| found.is_dir()) {
            if !directory.starts_with(path) && is_cache(path) {
                return;
            }
            let mut names: BTreeSet<OsString> =
                entries(path).filter_map(|entry| Some(entry.file_name()?.to_owned())).collect();
            names.extend(children.into_iter().flat_map(|children| children.keys().cloned()));
            for name in names {
                self.changes(&path.join(&name), children.and_then(|all| all.get(&name)), directory, visit);
            }
            return;
        }
        let original = match saved {
            Some(Node::File(contents)) if found.is_some_and(|found| self.is_unchanged(&found, contents)) => {
                return;
            }
            Some(Node::File(contents)) => Some((*contents.source).as_ref()),
            Some(Node::Original(original)) => Some(original.as_path()),
            _ => None,
        };
        let common = directory.ancestors().position(|ancestor| path.starts_with(ancestor)).unwrap_or(0);
        let rest = directory.ancestors().nth(common).and_then(|ancestor| path.strip_prefix(ancestor).ok());
        let relative = PathBuf::from("../".repeat(common)).join(rest.unwrap_or(path));
        for (file, sign) in original.map(|file| (file, -1)).into_iter().chain([(path, 1)]) {
            lines_of(file).iter().for_each(|line| visit(&relative, line, sign));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_temporary_directory_or_a_list_of_sessions_can_be_a_product() {
        for name in ["job.log", "job.log.1", "logs", ".cache", "sessions", "worker.pid", "nightly.lock"] {
            assert!(is_incidental(Path::new(name)), "{name}");
        }
        for name in ["tmp", "payouts.tmp", "sessions.csv", "catalog.json", "blocklist.txt"] {
            assert!(!is_incidental(Path::new(name)), "{name}");
        }
    }
}
