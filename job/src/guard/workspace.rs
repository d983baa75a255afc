//! A testbed's view of the user's files: it leads the job's commands there, and is saved and reset with the data.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::{env, io};

use fencepost_input::pattern::pattern;
use fencepost_servers::process::{Context, Directory, Result, lock, shell};

use super::Guard;
use super::view::{self, LineVisitor, Node, View};
use crate::settings::Job;

/// The variable that names the directory for Python's compiled modules.
const PYTHON_CACHE: &str = "PYTHONPYCACHEPREFIX";

/// The places of the user's files.
pub(super) struct Originals {
    /// The canonical directory of the job.
    directory: PathBuf,
    /// Each way in which a command or a variable can name that directory or the home directory, with its
    /// canonical path.
    spellings: Vec<(PathBuf, PathBuf)>,
    /// The directory for the files of the prepared data, and for caches that all views share.
    store: Directory,
}

impl Originals {
    /// Also returns the contents of a view. `shared` are the canonical paths that the job may really change.
    pub(super) fn of(job: &Job, shared: &[PathBuf]) -> io::Result<(Originals, Node)> {
        let directory = job.directory().canonicalize()?;
        let from_variable = |name: &str| {
            let path = PathBuf::from(env::var_os(name)?);
            path.canonicalize().ok().filter(|canonical| canonical.is_dir()).map(|canonical| (path, canonical))
        };
        let home = from_variable("HOME");
        let home_directory = home.as_ref().map(|(_, canonical)| canonical.as_path());
        // A job file can be in a subdirectory of the project, as in `job = "cd .. && ./charge"`.
        let calls = job.triggers().filter(|trigger| trigger.is_call()).map(|call| &call.path);
        let looks_upwards = job.commands().chain(calls).any(|command| command.contains(".."));
        let project = directory.ancestors().find(|ancestor| ancestor.join(".git").exists());
        let project = project.filter(|project| looks_upwards && Some(*project) != home_directory);
        let contents =
            view::contents(&Vec::from_iter([&*directory].into_iter().chain(project)), home_directory, shared);

        // The shell's name for the current directory can lead through a symbolic link.
        let current = from_variable("PWD").filter(|(_, canonical)| directory.starts_with(canonical));
        let mut spellings =
            Vec::from_iter([(directory.clone(), directory.clone())].into_iter().chain(current).chain(home));
        spellings.retain(|(spelling, _)| spelling.is_absolute() && spelling.parent().is_some());
        Ok((Originals { directory, spellings, store: Directory::new()? }, contents))
    }

    /// Leads each absolute path into the job's directory or the home directory to the same place in a view.
    fn redirected(&self, text: &str, view: &View) -> String {
        let start_of_path = pattern!(r#"(?:file://|sqlite3?:///?|^|[\s=:'"<>(])/"#);
        let (mut redirected, mut copied) = (String::new(), 0);
        for start in start_of_path.find_iter(text).map(|found| found.end() - 1) {
            let replacement = self.spellings.iter().find_map(|(spelling, canonical)| {
                let rest = text[start..].strip_prefix(spelling.to_str()?.trim_end_matches('/'))?;
                pattern!(r#"^(?:$|[/\s:'";)])"#).is_match(rest).then(|| (view.path_of(canonical), rest))
            });
            if let Some((path, rest)) = replacement.filter(|_| start >= copied) {
                redirected.extend([&text[copied..start], &path.to_string_lossy()]);
                copied = text.len() - rest.len();
            }
        }
        redirected + &text[copied..]
    }
}

/// The files of one testbed.
pub(crate) struct Workspace<'a> {
    guard: &'a Guard,
    view: Arc<View>,
}

impl<'a> Workspace<'a> {
    /// Takes a view, which [`Workspace::start_over`] or [`Workspace::adopt`] must then fill.
    pub(crate) fn new(guard: &'a Guard) -> Result<Workspace<'a>> {
        let view = lock(&guard.shared.files).unused_view().context("create a directory")?;
        // Nothing would report a write.
        if guard.unwatched().is_some() {
            view.record_write();
        }
        Ok(Workspace { guard, view })
    }

    /// Returns to the user's files, without those that the preparation has written.
    pub(crate) fn start_over(&self) -> Result<()> {
        lock(&self.guard.shared.files).remove_created(true).context("remove the job's temporary files")?;
        let contents = lock(&self.guard.shared.files).contents.clone();
        self.adopt(&contents)
    }

    /// Takes over the prepared files of another workspace.
    pub(crate) fn adopt(&self, contents: &Node) -> Result<()> {
        self.view.fill(contents).context("copy the job's directory")
    }

    /// Makes the current files part of the prepared data, and returns them.
    pub(crate) fn save(&self) -> Result<Node> {
        lock(&self.guard.shared.files).keep_created();
        self.view.save(self.guard.originals.store.path()).context("save the job's files")
    }

    /// Returns to the prepared files.
    pub(crate) fn restore(&self) -> Result<()> {
        lock(&self.guard.shared.files).remove_created(false).context("remove the job's temporary files")?;
        self.view.restore(&self.guard.originals.directory).context("restore the job's files")
    }

    /// Visits the lines in which the files differ from the prepared ones, except in logs and caches.
    pub(crate) fn changes(&self, visit: LineVisitor<'_>) {
        self.view.changes(&self.guard.originals.directory, visit);
    }

    /// Returns a shell command that runs in this view.
    pub(crate) fn command(&self, line: &str) -> Command {
        let originals = &self.guard.originals;
        // The line does not quote the view's path, in which the shell must therefore find nothing to interpret.
        let is_plain = pattern!(r"^[\w./-]+$").is_match(&self.view.root().to_string_lossy());
        let mut command =
            shell(&if is_plain { originals.redirected(line, &self.view) } else { line.to_owned() });
        for (name, value) in env::vars_os() {
            command.envs(value.to_str().map(|value| (name, originals.redirected(value, &self.view))));
        }
        let directory = self.view.path_of(&originals.directory);
        command.env("PWD", &directory).current_dir(directory);
        // A private cache starts empty, so it is used only if each process would otherwise compile its imports.
        if lock(&self.guard.shared.files).has_refused_bytecode || env::var_os(PYTHON_CACHE).is_some() {
            command.env(PYTHON_CACHE, originals.store.path().join("python"));
        }
        command
    }
}

/// Returns the value that a command's process gets in a variable.
pub(crate) fn variable_of(command: &Command, name: &str) -> Option<OsString> {
    match command.get_envs().find(|(other, _)| *other == name) {
        Some((_, value)) => value.map(OsStr::to_owned),
        None => env::var_os(name),
    }
}

/// Gives a command its own temporary directory.
pub(crate) fn set_temporary_directory(command: &mut Command, directory: &Path) {
    // A JVM reads neither TMPDIR nor HOME, and keeps its performance counters in /tmp.
    let mut options = format!("-XX:+PerfDisableSharedMem \"-Djava.io.tmpdir={}\"", directory.display());
    options.extend(variable_of(command, "HOME").map(|home| format!(" \"-Duser.home={}\"", home.display())));
    options.extend(variable_of(command, "JAVA_TOOL_OPTIONS").map(|own| format!(" {}", own.display())));
    command.env("TMPDIR", directory).env("JAVA_TOOL_OPTIONS", options);
}
