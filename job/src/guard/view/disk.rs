//! Makes the files of a view match a tree, and reads a tree from them. Nothing here follows a symbolic link.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use fencepost_servers::process::os;
use tempfile::NamedTempFile;

use super::tree::{Contents, Node, Stamp, is_cache};

/// The files of one view.
pub(super) struct Disk<'a> {
    pub(super) root: &'a Path,
    /// The last time at which they matched their tree.
    pub(super) matched_at: SystemTime,
    /// The job's directory, if [`Disk::write`] is to leave the caches that do not contain it.
    pub(super) keeps_caches_of: Option<&'a Path>,
}

/// Returns an absolute path as it is beneath `root`, and a relative one as it is.
pub(super) fn beneath(root: &Path, path: &Path) -> PathBuf {
    path.strip_prefix("/").map_or_else(|_| path.to_owned(), |rest| root.join(rest))
}

/// Turns a missing file into `None`. A service, or the user's editor, can remove one at any time.
fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the names in a directory, which the job may have made unreadable or read-only.
fn names_in(directory: &Path) -> io::Result<Vec<OsString>> {
    os::make_private(directory)?;
    directory.read_dir()?.map(|entry| Ok(entry?.file_name())).collect()
}

/// Removes a file, a link or a whole directory, if it exists.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    let removal = || match path.symlink_metadata()?.is_dir() {
        true => {
            names_in(path)?.iter().try_for_each(|name| remove(&path.join(name)))?;
            fs::remove_dir(path)
        }
        false => fs::remove_file(path),
    };
    unless_missing(removal()).map(drop)
}

impl Disk<'_> {
    /// A file that was moved over another can have its attributes, so the time of the last change counts too.
    pub(super) fn is_unchanged(&self, found: &Metadata, contents: &Contents) -> bool {
        found.is_file() && Stamp::of(found) == contents.stamp && os::changed_at(found) <= self.matched_at
    }

    /// Makes `path` match a node, and touches only what differs.
    pub(super) fn write(&self, node: &Node, path: &Path) -> io::Result<()> {
        let found = unless_missing(path.symlink_metadata())?;
        let link = |target: &Path| match path.read_link().is_ok_and(|found| found == target) {
            true => Ok(()),
            false => remove(path).and_then(|()| os::symlink(target, path)),
        };
        match node {
            Node::Special => Ok(()),
            Node::Original(target) => link(target),
            Node::Link(target) => link(&beneath(self.root, target)),
            Node::File(contents)
                if found.as_ref().is_some_and(|found| self.is_unchanged(found, contents)) =>
            {
                Ok(())
            }
            Node::File(contents) => write_file(contents, path, found.as_ref()),
            Node::Directory(_) if self.is_kept(path) => Ok(()),
            Node::Directory(children) => {
                if !found.is_some_and(|found| found.is_dir()) {
                    remove(path)?;
                    fs::create_dir(path)?;
                }
                let added = names_in(path)?.into_iter().filter(|name| !children.contains_key(name));
                added
                    .map(|name| path.join(name))
                    .filter(|added| !self.is_kept(added))
                    .try_for_each(|added| remove(&added))?;
                children.iter().try_for_each(|(name, child)| self.write(child, &path.join(name)))
            }
        }
    }

    fn is_kept(&self, path: &Path) -> bool {
        self.keeps_caches_of.is_some_and(|directory| !directory.starts_with(path))
            && is_cache(path)
            && path.symlink_metadata().is_ok_and(|found| found.is_dir())
    }

    /// Returns the node for `path`. A file that differs from the `earlier` node is copied into `store`.
    pub(super) fn read(&self, path: &Path, earlier: Option<&Node>, store: &Path) -> io::Result<Node> {
        let found = path.symlink_metadata()?;
        Ok(match earlier {
            Some(Node::File(contents)) if self.is_unchanged(&found, contents) => Node::File(contents.clone()),
            _ if found.is_file() => {
                let mut copy = NamedTempFile::new_in(store)?;
                io::copy(&mut File::open(path)?, copy.as_file_mut())?;
                Node::File(Contents { source: Arc::new(copy.into_temp_path()), stamp: Stamp::of(&found) })
            }
            _ if found.is_dir() => {
                let mut children = BTreeMap::new();
                for name in names_in(path)? {
                    let earlier =
                        if let Some(Node::Directory(earlier)) = earlier { earlier.get(&name) } else { None };
                    let child = unless_missing(self.read(&path.join(&name), earlier, store))?;
                    children.extend(child.map(|child| (name, child)));
                }
                Node::Directory(children)
            }
            _ if found.is_symlink() => {
                let target = path.read_link()?;
                match target.strip_prefix(self.root) {
                    Ok(rest) => Node::Link(Path::new("/").join(rest)),
                    Err(_) if target.is_absolute() => Node::Original(target),
                    Err(_) => Node::Link(target),
                }
            }
            _ => Node::Special,
        })
    }
}

/// Writes a file in place if it can, because a service may have it open or mapped.
fn write_file(
    Contents { source, stamp }: &Contents,
    path: &Path,
    found: Option<&Metadata>,
) -> io::Result<()> {
    let Some(mut source) = unless_missing(File::open((**source).as_ref()))? else { return remove(path) };
    let is_reusable = found.is_some_and(|found| found.is_file() && !os::has_other_names(found));
    let mut file = match is_reusable.then(|| File::options().write(true).open(path)) {
        Some(Ok(file)) => file,
        _ => remove(path).and_then(|()| File::create_new(path))?,
    };
    let length = io::copy(&mut source, &mut file)?;
    file.set_len(length)?;
    file.set_permissions(stamp.permissions.clone())?;
    file.set_modified(stamp.modified)
}
