//! Reads the thread dump that HotSpot prints on `SIGQUIT`, and finds the sources of its frames.
//!
//! ```text
//! "main" #1 prio=5 os_prio=0 tid=0x00007f3c runnable
//!     at com.shop.Till.debit(Till.java:41)
//! ```

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use fencepost_input::pattern::pattern;
use fencepost_servers::process::entries;

use crate::record::stack::{Frame, Stack};

/// The line that follows the last thread of a dump.
pub(super) const END: &str = "\nJNI global ref";
/// The most directory entries that are searched for sources.
const ENTRIES_MAX: usize = 200_000;

/// Returns `true` if a process runs HotSpot, whose library alone exports this symbol. OpenJ9 has a `libjvm.so` too,
/// but responds to the signal with a `javacore` file, which contains the environment and so its secrets.
pub(super) fn is_hotspot(process: u32) -> bool {
    const SYMBOL: &str = r"gHotSpotVMStructs\x00";
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).unwrap_or_default();
    let library = pattern!(r"(?m) (/.*/libjvm\.so)$").captures(&maps);
    let code = library.and_then(|found| fs::read(&found[1]).ok());
    code.is_some_and(|code| regex::bytes::Regex::new(SYMBOL).is_ok_and(|symbol| symbol.is_match(&code)))
}

/// The source files beneath a directory, by their names. A frame has only a file's name and its package.
pub(super) struct Sources(BTreeMap<String, Vec<PathBuf>>);

impl Sources {
    /// Lists the sources. Beyond [`ENTRIES_MAX`] there are none, because a name could not be known to be unique.
    pub(super) fn beneath(directory: &Path) -> Sources {
        let (mut files, mut pending) = (BTreeMap::<_, Vec<_>>::new(), Vec::from_iter(entries(directory)));
        for _ in 0..ENTRIES_MAX {
            let Some(path) = pending.pop() else { return Sources(files) };
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if pattern!(r"\.(java|kt|scala|groovy)$").is_match(&name) {
                files.entry(name).or_default().push(path);
            } else if !name.starts_with('.') && !path.is_symlink() {
                pending.extend(entries(&path));
            }
        }
        Sources(BTreeMap::new())
    }

    /// Returns the only file with this name that declares this package.
    fn find(&self, package: &str, name: &str) -> Option<&PathBuf> {
        let declares = |path: &&PathBuf| {
            let text = fs::read_to_string(path).unwrap_or_default();
            pattern!(r"(?m)^\s*package\s+([\w.]+)").captures(&text).is_none_or(|found| &found[1] == package)
                && (package.is_empty() || text.contains(package))
        };
        let mut files = self.0.get(name)?.iter().filter(declares);
        files.next().filter(|_| files.next().is_none())
    }

    /// Returns the stack of each thread. A frame without a source has its class for a file.
    pub(super) fn stacks(&self, dump: &str) -> Vec<Stack> {
        let frame = |found: regex::Captures<'_>| {
            let (class, function) = (&found[1], found[2].to_owned());
            let package = class.rsplit_once('.').map_or("", |(package, _)| package);
            let file = self.find(package, &found[3]).cloned().unwrap_or_else(|| class.into());
            Some(Frame { file, line: found[4].parse().ok()?, function })
        };
        let call = pattern!(r"(?m)^\tat (\S+)\.([^.(]+)\((?:.*/)?(.*):(\d+)\)$");
        // A trace that the job logs meanwhile has no thread's heading, and would end up in the block before it.
        let threads = dump.split("\n\n").filter(|block| block.trim_start().starts_with('"'));
        threads.map(|thread| call.captures_iter(thread).filter_map(frame).collect()).collect()
    }
}
