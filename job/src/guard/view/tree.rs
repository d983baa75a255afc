//! The contents that a view is to have, and the choice between copying a file and linking to it.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::fs::{File, Metadata, Permissions};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use fencepost_servers::process::{Directory, entries};

/// The most that is copied at once. Whatever is left is linked, and is copied only if the job changes it.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    pub(super) entries: usize,
    pub(super) bytes: u64,
    /// Whether subdirectories are copied too.
    pub(super) is_deep: bool,
}

/// One entry of a view.
#[derive(Clone)]
pub(crate) enum Node {
    Directory(BTreeMap<OsString, Node>),
    File(Contents),
    /// A symbolic link to the user's own file or directory, in place of a copy.
    Original(PathBuf),
    /// A symbolic link of the user's or the job's. An absolute target starts at the root of the view.
    Link(PathBuf),
    /// A socket or a pipe that a service has made. It is neither copied nor removed.
    Special,
}

/// A regular file.
#[derive(Clone)]
pub(crate) struct Contents {
    /// The user's file, or a temporary copy of one that the preparation has written.
    pub(super) source: Arc<dyn AsRef<Path> + Send + Sync>,
    pub(super) stamp: Stamp,
}

/// The attributes that a copy shares with its source.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Stamp {
    length: u64,
    pub(super) modified: SystemTime,
    pub(super) permissions: Permissions,
}

impl Stamp {
    pub(super) fn of(file: &Metadata) -> Stamp {
        let modified = file.modified().unwrap_or(SystemTime::UNIX_EPOCH);
        Stamp { length: file.len(), modified, permissions: file.permissions() }
    }
}

/// Returns `true` for a directory that a tool fills, and in which a job keeps no data of its own.
pub(super) fn is_cache(directory: &Path) -> bool {
    ["__pycache__", "node_modules", "go-build"].iter().any(|name| directory.ends_with(name))
        || ["CACHEDIR.TAG", "pyvenv.cfg", "conda-meta"].iter().any(|mark| directory.join(mark).exists())
}

/// Returns `true` for a directory that is usually large, and that few jobs change.
fn is_dependency(directory: &Path) -> bool {
    [".git", "vendor"].iter().any(|name| directory.ends_with(name))
        || is_cache(directory) && !directory.ends_with("__pycache__")
}

/// Returns `true` for the kernel's own files, of which a copy would be useless.
pub(crate) fn is_virtual(path: &Path) -> bool {
    ["/dev", "/proc", "/sys"].iter().any(|directory| path.starts_with(directory))
}

/// Returns a link for each entry of a directory, except the audit's own directories.
fn links_into(directory: &Path) -> BTreeMap<OsString, Node> {
    let link = |path: PathBuf| {
        let name = path.file_name().filter(|name| !Directory::is_own_name(name))?.to_owned();
        Some((name, path.read_link().map_or(Node::Original(path), Node::Link)))
    };
    entries(directory).filter_map(link).collect()
}

impl Node {
    /// Returns the node of a canonical path. Each directory on the way that is only linked becomes a directory of
    /// links.
    pub(super) fn open(&mut self, path: &Path) -> &mut Node {
        let (mut node, mut reached) = (self, PathBuf::from("/"));
        for name in path.iter().skip(1) {
            let children = node.list(&reached);
            reached.push(name);
            // A directory can lead on without being readable.
            node = children.entry(name.to_owned()).or_insert_with(|| Node::Original(reached.clone()));
        }
        node
    }

    /// Returns the entries of a directory, which becomes a directory of links if it is only linked.
    pub(super) fn list(&mut self, directory: &Path) -> &mut BTreeMap<OsString, Node> {
        match self {
            Node::Directory(children) => children,
            _ => {
                *self = Node::Directory(links_into(directory));
                self.list(directory)
            }
        }
    }

    /// Returns the node at a relative path, without following any link.
    pub(super) fn find(&mut self, path: &Path) -> Option<&mut Node> {
        path.iter().try_fold(self, |node, name| match node {
            Node::Directory(children) => children.get_mut(name),
            _ => None,
        })
    }

    /// Replaces links by copies, in this node and beneath it, until the budget is spent. It goes level by level, so
    /// that one large directory does not use up the budget of its neighbours.
    pub(super) fn copy(&mut self, mut budget: Budget) {
        let mut queue = VecDeque::from([(self, true)]);
        while let Some((node, is_first)) = queue.pop_front() {
            if let Node::Original(path) = node
                && let Some(copy) = Node::copy_of(path, is_first, &mut budget)
            {
                *node = copy;
            }
            if let Node::Directory(children) = node {
                let count = children.len().min(budget.entries);
                budget.entries -= count;
                queue.extend(children.values_mut().take(count).map(|child| (child, false)));
            }
        }
    }

    /// Returns a file, or a directory of links, in place of a link to `path`. Returns `None` if that is to stay.
    fn copy_of(path: &Path, is_first: bool, budget: &mut Budget) -> Option<Node> {
        let found = path.metadata().ok().filter(|_| !is_virtual(path))?;
        if found.is_file() {
            budget.bytes = budget.bytes.checked_sub(found.len()).filter(|_| File::open(path).is_ok())?;
            return Some(Node::File(Contents {
                source: Arc::new(path.to_owned()),
                stamp: Stamp::of(&found),
            }));
        }
        let mut listing = path.read_dir().ok()?;
        let is_copied =
            is_first || budget.is_deep && !is_dependency(path) && listing.nth(budget.entries).is_none();
        is_copied.then(|| Node::Directory(links_into(path)))
    }
}
