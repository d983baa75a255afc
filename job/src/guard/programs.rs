//! Finds the files of the programs that a job's commands name.
//!
//! The result serves only to explain a failure, so the shell's syntax is not parsed: any word may be a
//! program.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use fencepost_input::pattern::pattern;
use fencepost_servers::process::search_path;

use crate::settings::Job;

/// The bytes of a script that are read, which is ample for one that launches another program.
const SCRIPT_BYTES_MAX: u64 = 16 << 10;

/// Returns the files that the job's commands name, and then those that the scripts among them name.
pub(super) fn of(job: &Job) -> Vec<PathBuf> {
    let directories = [search_path(), vec![job.directory()]].concat();
    let named_in = |text: &str| {
        let find = |word: regex::Match<'_>| {
            directories.iter().map(|directory| directory.join(word.as_str())).find(|path| path.is_file())
        };
        pattern!(r"[\w./+-]+").find_iter(text).filter_map(find).collect::<Vec<_>>()
    };
    let commands = [&job.command].into_iter().chain(&job.rival).chain(&job.setup);
    let named: Vec<PathBuf> = commands.flat_map(|command| named_in(command)).collect();
    let launched =
        named.iter().filter_map(|path| commands_in(path)).flat_map(|text| named_in(&text)).collect();
    [named, launched].concat()
}

/// Returns the interpreter of a script and, if that is a shell, the lines that are not comments.
fn commands_in(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(SCRIPT_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.strip_prefix("#!")?.lines();
    let interpreter = lines.next()?;
    let is_shell = pattern!(r"sh\b").is_match(interpreter);
    let commands = lines.filter(|line| is_shell && !line.trim_start().starts_with('#'));
    Some([interpreter].into_iter().chain(commands).collect::<Vec<_>>().join("\n"))
}
