//! A private, writable view of the user's files, in which the instances of one testbed run.
//!
//! A view is a temporary directory that mirrors the whole file system. The job's directory is copied. Everything
//! else is a symbolic link to the original, as are large dependencies, so relative paths still lead to the same
//! contents. `files` has a link replaced by a copy just before the job writes through it.
//!
//! ```text
//! VIEW/usr                       -> /usr
//! VIEW/home/kim/                 the job's HOME
//! VIEW/home/kim/.cache           -> /home/kim/.cache
//! VIEW/home/kim/shop/            the job's working directory
//! VIEW/home/kim/shop/inbox/a.csv a copy
//! VIEW/home/kim/shop/.git        -> /home/kim/shop/.git
//! ```
//!
//! A mount would keep the paths as they are, but needs a user namespace, which Docker and Ubuntu deny by default.

mod changes;
mod disk;
#[cfg(test)]
#[cfg(unix)]
mod tests;
mod tree;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex};
use std::time::SystemTime;

pub(super) use changes::LineVisitor;
use disk::Disk;
pub(super) use disk::remove;
use fencepost_servers::process::{Directory, lock, os};
use regex::Regex;
use tree::Budget;
pub(crate) use tree::Node;
pub(super) use tree::is_virtual;

/// The part of a view's name that distinguishes it from the audit's other directories.
const KIND: &str = "view-";
/// The budget for a directory in which the job runs. Programs find their own files through resolved paths, which
/// would lead to the originals, so this has room for the source of a large application.
const WORKING_DIRECTORY: Budget = Budget { entries: 4_000, bytes: 32 << 20, is_deep: true };
/// The budget for a directory in which the job changes something. Git, for one, takes no link for a small file.
const CHANGED_DIRECTORY: Budget = Budget { entries: 256, bytes: 1 << 20, is_deep: false };
/// The budget for a file that the job changes.
const CHANGED_FILE: Budget = Budget { entries: 0, bytes: 1 << 30, is_deep: false };

/// Returns the contents of a new view. `copied` are the directories in which the job runs, and `home` gets links.
/// The `shared` paths stay the user's own.
pub(super) fn contents(copied: &[&Path], home: Option<&Path>, shared: &[PathBuf]) -> Node {
    let mut root = Node::Original("/".into());
    copied.iter().for_each(|directory| root.open(directory).copy(WORKING_DIRECTORY));
    // A write there would otherwise copy the small files beside it, which can hold credentials.
    if let Some(home) = home {
        root.open(home).list(home);
    }
    for path in shared.iter().filter(|path| path.parent().is_some_and(Path::is_dir)) {
        *root.open(path) = Node::Original(path.clone());
    }
    root
}

/// Copies a file and its directory into the contents of a view, where links stood for them. Returns `false` if that
/// has changed nothing.
pub(super) fn include(contents: &mut Node, path: &Path) -> bool {
    let Some(directory) = path.parent().filter(|directory| !is_virtual(directory)) else { return false };
    let mut copy = |path: &Path, budget| {
        let node = contents.open(path);
        let was_linked = matches!(node, Node::Original(_));
        if was_linked {
            node.copy(budget);
        }
        was_linked && !matches!(node, Node::Original(_))
    };
    let has_copied_directory = copy(directory, WORKING_DIRECTORY);
    let is_present = path.symlink_metadata().is_ok();
    is_present && copy(path, if path.is_dir() { WORKING_DIRECTORY } else { CHANGED_FILE })
        || has_copied_directory
}

/// Replaces each path into a view by the user's own path.
pub(crate) fn without_views(text: &str) -> String {
    static ROOT: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let start = regex::escape(&Directory::path_prefix().to_string_lossy());
        Regex::new(&format!("{start}{KIND}[[:alnum:]]{{6}}")).ok()
    });
    ROOT.as_ref().map_or_else(|| text.to_owned(), |root| root.replace_all(text, "").into_owned())
}

/// Returns `true` if a text has a path into a view, and so would be different in another.
pub(crate) fn names_view(text: &str) -> bool {
    text.contains(KIND) && without_views(text) != text
}

/// A view on disk. Dropping it removes its files.
pub(crate) struct View {
    directory: Directory,
    state: Mutex<State>,
    /// Whether a process may have written here. It stays set, because a service can keep a file open.
    is_written: AtomicBool,
}

struct State {
    /// The contents to which [`View::restore`] returns.
    saved: Node,
    /// The last time at which the disk had those contents.
    matched_at: SystemTime,
}

impl View {
    /// Creates an empty view.
    pub(super) fn new() -> io::Result<View> {
        let directory = Directory::of_kind(KIND)?;
        let state = State { saved: Node::Special, matched_at: SystemTime::UNIX_EPOCH };
        Ok(View { directory, state: Mutex::new(state), is_written: AtomicBool::new(false) })
    }

    pub(super) fn root(&self) -> &Path {
        self.directory.path()
    }

    /// Returns the place of one of the user's absolute paths in this view.
    pub(super) fn path_of(&self, original: &Path) -> PathBuf {
        disk::beneath(self.root(), original)
    }

    fn disk(&self, state: &State) -> Disk<'_> {
        Disk { root: self.root(), matched_at: state.matched_at, keeps_caches_of: None }
    }

    pub(super) fn record_write(&self) {
        self.is_written.store(true, Ordering::Relaxed);
    }

    /// Gives the view these contents, and saves them.
    pub(super) fn fill(&self, contents: &Node) -> io::Result<()> {
        let state = &mut *lock(&self.state);
        self.disk(state).write(contents, self.root())?;
        *state = State { saved: contents.clone(), matched_at: SystemTime::now() };
        Ok(())
    }

    /// Saves the current contents and returns them. Changed files are copied into `store`.
    pub(super) fn save(&self, store: &Path) -> io::Result<Node> {
        let state = &mut *lock(&self.state);
        if self.is_written.load(Ordering::Relaxed) {
            let saved = self.disk(state).read(self.root(), Some(&state.saved), store)?;
            *state = State { saved, matched_at: SystemTime::now() };
        }
        Ok(state.saved.clone())
    }

    /// Visits the lines that have changed since the contents were saved. `directory` is the job's.
    pub(super) fn changes(&self, directory: &Path, visit: LineVisitor<'_>) {
        let state = &*lock(&self.state);
        if self.is_written.load(Ordering::Relaxed) {
            self.disk(state).changes(self.root(), Some(&state.saved), &self.path_of(directory), visit);
        }
    }

    /// Returns to the saved contents. Caches stay as they are, or each run would compile the job again.
    /// The job's own `directory` is restored even if it is in a cache.
    pub(super) fn restore(&self, directory: &Path) -> io::Result<()> {
        let state = &mut *lock(&self.state);
        if self.is_written.load(Ordering::Relaxed) {
            let directory = self.path_of(directory);
            Disk { keeps_caches_of: Some(&directory), ..self.disk(state) }
                .write(&state.saved, self.root())?;
            state.matched_at = SystemTime::now();
        }
        Ok(())
    }

    /// Returns the canonical target of a link by which a path leaves this view, or `None` for any other link.
    pub(super) fn original_of(&self, link: &Path) -> Option<PathBuf> {
        let target = link.read_link().ok().filter(|_| link.starts_with(self.root()))?;
        (target.is_absolute() && !target.starts_with(self.root())).then(|| target.canonicalize().ok())?
    }

    /// Replaces a link by a copy of its `original`, which for a directory has links of its own. `is_entered` is
    /// `true` if the job is about to run there. Returns `false` if the original cannot be copied.
    pub(super) fn copy_up(&self, link: &Path, original: &Path, is_entered: bool) -> io::Result<bool> {
        let mut copy = Node::Original(original.to_owned());
        copy.copy(match original.is_dir() {
            true if is_entered => WORKING_DIRECTORY,
            true => CHANGED_DIRECTORY,
            false => CHANGED_FILE,
        });
        if matches!(copy, Node::Original(_)) {
            return Ok(false);
        }
        let state = &mut *lock(&self.state);
        // Another process may be reading through the link, so the path must never be missing or half filled.
        let staged = self.root().join(".staged");
        self.disk(state).write(&copy, &staged)?;
        os::exchange(&staged, link)?;
        remove(&staged)?;
        // The copy has the same contents as the link, so later runs can keep it.
        let saved = link.strip_prefix(self.root()).ok().and_then(|path| state.saved.find(path));
        if let Some(node) = saved.filter(|node| matches!(node, Node::Original(path) if path == original)) {
            *node = copy;
        }
        Ok(true)
    }
}

impl Drop for View {
    fn drop(&mut self) {
        // Unlike the removal of the temporary directory, this also gets into directories that are read-only.
        let _ = remove(self.root());
    }
}
