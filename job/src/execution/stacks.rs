//! Takes the stacks of a job's process while the gate holds one of its requests.
//!
//! Stacks are taken only in extra runs after the verdict, and only on Linux, where `/proc` shows which process has the
//! request's connection. `explanation::source` then picks the line that has sent the request.
//!
//! Java and Go print their stacks on a signal, which ends a Go program. Python, Node.js, Ruby and PHP load a hook
//! that an environment variable names. Each hook catches `SIGURG`, which few programs use, and answers like this:
//!
//! 1. The audit writes `<process ID>.question` in `$FENCEPOST_STACKS`, and sends the signal. The file has the path
//!    for the answer, and on a second line the port to which the request went.
//! 2. The hook writes the answer: a line for each frame from the innermost, with its file, line and function
//!    between tabs, and an empty line between two stacks.
//! 3. The hook deletes the question.

mod go;
mod java;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use fencepost_servers::process::{self, Directory, Process, Signal, entries, os, poll};

use crate::guard::without_views;
use crate::guard::workspace::variable_of;
use crate::record::exchange::RequestId;
use crate::record::stack::{Frame, Samples, Stack};

/// The files that are put in `$FENCEPOST_STACKS`.
const HOOKS: [(&str, &str); 6] = [
    ("sitecustomize.py", include_str!("stacks/python.py")),
    ("node.cjs", include_str!("stacks/node.cjs")),
    ("fencepost_stacks.rb", include_str!("stacks/ruby.rb")),
    ("hook.php", include_str!("stacks/php.php")),
    ("router.php", "<?php require_once __DIR__ . '/hook.php'; return require getenv('FENCEPOST_ROUTER');"),
    ("bin/php", include_str!("stacks/php.sh")),
];
/// The time that a process has for its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The most requests that are sampled although they are not wanted. They show which frames are common to all.
const OTHERS_MAX: usize = 80;
/// The most output that is kept of a process that prints its stacks.
const DUMP_BYTES_MAX: usize = 8 << 20;

/// A request by its instance and its identity there.
pub(crate) type Wanted = (usize, RequestId);

/// The directory `$FENCEPOST_STACKS`, with the hooks.
pub(crate) struct Hooks(Directory);

/// The stacks that have been taken so far.
pub(crate) struct Sampler {
    /// The directory of the hooks.
    directory: PathBuf,
    /// The directory beneath which the sources of a Java program are.
    source_root: PathBuf,
    java_sources: Option<java::Sources>,
    wanted: BTreeSet<Wanted>,
    /// The stacks of each request that a process has printed, and the files in which hooks answer for it.
    taken: BTreeMap<Wanted, (Vec<Stack>, Vec<PathBuf>)>,
    /// The processes that catch the signal for a purpose of their own.
    unhooked: BTreeSet<u32>,
    /// Whether each executable is a Go program. Finding that out reads all of it.
    go_programs: BTreeMap<PathBuf, bool>,
}

impl Hooks {
    pub(crate) fn new() -> io::Result<Hooks> {
        let directory = Directory::new()?;
        let root = directory.path();
        fs::create_dir(root.join("bin"))?;
        HOOKS.iter().try_for_each(|(name, text)| fs::write(root.join(name), text))?;
        os::make_private(&root.join("bin/php"))?;
        let settings = format!("ffi.enable=true\nauto_prepend_file='{}/hook.php'\n", root.display());
        fs::write(root.join("hook.ini"), settings)?;
        Ok(Hooks(directory))
    }

    /// Makes a command load the hooks, in addition to what its variables already name.
    pub(crate) fn prepare(&self, command: &mut Command) {
        let root = self.0.path();
        let mut prepend = |name: &str, value: OsString, separator: &str| {
            let inherited = variable_of(command, name).filter(|inherited| !inherited.is_empty());
            command.env(name, Vec::from_iter([value].into_iter().chain(inherited)).join(separator.as_ref()));
        };
        prepend("PYTHONPATH", root.into(), ":");
        prepend("RUBYLIB", root.into(), ":");
        prepend("RUBYOPT", "-rfencepost_stacks".into(), " ");
        prepend("NODE_OPTIONS", format!("--require {:?}", root.join("node.cjs")).into(), " ");
        if let Ok(php) = process::find("php", &process::search_path(), "") {
            prepend("PATH", root.join("bin").into(), ":");
            command.env("FENCEPOST_PHP", php);
        }
        // An empty entry stands for PHP's own directory of settings, and the last setting wins.
        let scanned = [variable_of(command, "PHP_INI_SCAN_DIR").unwrap_or_default(), root.into()];
        command.env("PHP_INI_SCAN_DIR", scanned.join(":".as_ref()));
        // The inherited level could be `none`, which prints no stacks.
        command.env("GOTRACEBACK", "all").env("FENCEPOST_STACKS", root);
    }
}

impl Sampler {
    pub(crate) fn new(hooks: &Hooks, wanted: BTreeSet<Wanted>, source_root: &Path) -> io::Result<Sampler> {
        let (directory, source_root) = (hooks.0.path().to_owned(), source_root.canonicalize()?);
        let (taken, unhooked, go_programs) = Default::default();
        Ok(Sampler { directory, source_root, java_sources: None, wanted, taken, unhooked, go_programs })
    }

    /// Takes the stacks for a held request, if they are still needed. `host` is the instance's command, and
    /// `port` that of the request's proxy. Returns `false` if that has ended the process.
    pub(crate) fn sample(&mut self, request: Wanted, host: &Process, port: u16) -> bool {
        let is_wanted = self.wanted.contains(&request);
        if self.taken.contains_key(&request) || !is_wanted && self.taken.len() >= OTHERS_MAX {
            return true;
        }
        let (mut stacks, mut answers, mut is_alive) = (Vec::new(), Vec::new(), true);
        host.resume();
        for id in host.members().into_iter().filter(|id| is_connected(*id, port)) {
            if java::is_hotspot(id) && catches(id, Signal::Quit) {
                let dump = dump_of(host, id, Signal::Quit, |dump| dump.contains(java::END));
                let sources =
                    self.java_sources.get_or_insert_with(|| java::Sources::beneath(&self.source_root));
                stacks.extend(sources.stacks(&dump));
            } else if !catches(id, Signal::Urgent) || self.unhooked.contains(&id) {
                continue;
            } else if !self.is_go(id) {
                answers.extend(self.ask(id, port));
            } else if is_wanted {
                stacks
                    .extend(go::stacks(&dump_of(host, id, Signal::Abort, |_| !host.members().contains(&id))));
                is_alive = false;
            }
        }
        self.taken.insert(request, (stacks, answers));
        is_alive
    }

    fn is_go(&mut self, id: u32) -> bool {
        let executable = fs::read_link(format!("/proc/{id}/exe")).unwrap_or_default();
        *self.go_programs.entry(executable).or_insert_with(|| go::is_go(id))
    }

    /// Asks a process's hook for its stacks, and returns the file for the answer. Node.js writes it only later.
    fn ask(&mut self, id: u32, port: u16) -> Option<PathBuf> {
        let root = &self.directory;
        let (question, answer) =
            (root.join(format!("{id}.question")), root.join(format!("{id}-{}", self.taken.len())));
        fs::write(&question, format!("{}\n{port}\n", answer.display())).ok()?;
        os::signal_process(id, Signal::Urgent);
        if poll(ANSWER_TIMEOUT, || !question.exists()) {
            return Some(answer);
        }
        // A late answer would show the process at a later request.
        self.unhooked.insert(id);
        None
    }

    /// Returns the number of wanted requests that have not been sampled.
    pub(crate) fn missing(&self) -> usize {
        self.wanted.iter().filter(|request| !self.taken.contains_key(*request)).count()
    }

    /// Returns the stacks of each request that has any.
    pub(crate) fn finish(self) -> Samples {
        let mut samples = Samples::new();
        for (request, (mut stacks, answers)) in self.taken {
            for answer in answers.iter().filter_map(|file| fs::read_to_string(file).ok()) {
                stacks.extend(answer.split("\n\n").map(|rows| rows.lines().filter_map(frame_of).collect()));
            }
            stacks.retain(|stack| !stack.is_empty());
            for Frame { file, .. } in stacks.iter_mut().flatten() {
                *file = without_views(&file.to_string_lossy()).into();
            }
            samples.extend((!stacks.is_empty()).then_some((request, stacks)));
        }
        samples
    }
}

fn frame_of(row: &str) -> Option<Frame> {
    let [file, line, function] = row.split('\t').collect::<Vec<_>>()[..] else { return None };
    Some(Frame { file: file.into(), line: line.parse().ok()?, function: function.to_owned() })
}

/// Signals a process, and returns what the instance prints until that `is_complete`, or nothing if it never is.
fn dump_of(host: &Process, id: u32, signal: Signal, is_complete: impl Fn(&str) -> bool) -> String {
    let start = host.tail.keep(DUMP_BYTES_MAX);
    os::signal_process(id, signal);
    if !poll(ANSWER_TIMEOUT, || is_complete(&host.tail.since(start))) {
        return String::new();
    }
    // The last of the output of a process that has exited can still be in the pipe.
    let mut total = start;
    while std::mem::replace(&mut total, host.tail.total()) != total && total - start < DUMP_BYTES_MAX as u64 {
        std::thread::sleep(Duration::from_millis(10));
    }
    host.tail.since(start)
}

/// Returns `true` if a process has a handler for a signal.
fn catches(id: u32, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigCgt:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (os::signal_number(signal) - 1) & 1 == 1)
}

/// Returns `true` if a process has a TCP connection to a port.
fn is_connected(id: u32, port: u16) -> bool {
    let links = entries(Path::new(&format!("/proc/{id}/fd"))).filter_map(|link| link.read_link().ok());
    let sockets = Vec::from_iter(links.filter(|to| to.to_string_lossy().starts_with("socket:")));
    let is_to_port = |row: &str| {
        // The third column is the remote address, and the tenth the socket's inode.
        let columns: Vec<_> = row.split_whitespace().collect();
        let inode = columns.get(9).filter(|_| columns[2].ends_with(&format!(":{port:04X}")));
        inode.is_some_and(|inode| sockets.contains(&format!("socket:[{inode}]").into()))
    };
    // The kernel takes milliseconds to list a table, so none is read in vain.
    let is_in = |table| {
        fs::read_to_string(format!("/proc/{id}/net/{table}")).is_ok_and(|rows| rows.lines().any(is_to_port))
    };
    !sockets.is_empty() && ["tcp", "tcp6"].into_iter().any(is_in)
}
