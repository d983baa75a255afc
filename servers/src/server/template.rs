//! Copies a server's data directory, so that further servers can start from it without being initialised.
//!
//! The copy is kept in memory, so no exit can leave it behind.

use std::fs::{self, Permissions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use super::Node;
use crate::process::{Context, Result, lock, os};

/// The most bytes that are copied into memory.
const SIZE_MAX: u64 = 1 << 30;

/// The data directory of one program's first server.
pub(super) struct Cache(Mutex<Option<Arc<Template>>>);

impl Cache {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// Creates a node's directory `data`. Only the first node runs `initialise`, which takes seconds. The others get a
    /// copy of its files.
    pub(super) fn create_data(&self, node: &Node, initialise: impl FnOnce() -> Result<()>) -> Result<()> {
        let mut cached = lock(&self.0);
        let Some(template) = cached.clone() else {
            give_directory(node)?;
            initialise()?;
            *cached = Some(Arc::new(Template::read(&node.path("data")).context("read the server's files")?));
            return Ok(());
        };
        drop(cached);
        template.install(node)
    }
}

/// Gives a node's directory to the user that runs its server.
pub(super) fn give_directory(node: &Node) -> Result<()> {
    os::disown(&node.path("")).context("give the server its directory")
}

/// The directory itself and everything in it, with each directory before its contents.
pub struct Template(Vec<Entry>);

struct Entry {
    /// Relative to the directory.
    path: PathBuf,
    permissions: Permissions,
    /// `None` for a directory.
    contents: Option<Vec<u8>>,
}

impl Template {
    /// Copies the files of a paused server. They are as a crash would leave them, so a server can recover from them.
    pub(super) fn of(node: &Node) -> Result<Self> {
        let mut template = Self::read(&node.path("data")).context("read the server's files")?;
        // PostgreSQL would refuse to start while the process that this file names is running.
        template.0.retain(|entry| entry.path != Path::new("postmaster.pid"));
        Ok(template)
    }

    /// Creates a node's directory `data`.
    pub(super) fn install(&self, node: &Node) -> Result<()> {
        self.write(&node.path("data")).context("copy the server's files")?;
        give_directory(node)
    }

    fn read(directory: &Path) -> io::Result<Self> {
        let (mut entries, mut unread, mut size) = (Vec::new(), vec![PathBuf::new()], 0);
        while let Some(path) = unread.pop() {
            let source = directory.join(&path);
            let metadata = source.symlink_metadata()?;
            size += metadata.len();
            if size > SIZE_MAX {
                return Err(io::Error::other("they take more than 1 GiB"));
            }
            let contents = if metadata.is_dir() {
                for child in source.read_dir()? {
                    unread.push(path.join(child?.file_name()));
                }
                None
            } else if metadata.is_file() {
                Some(fs::read(source)?)
            } else {
                return Err(io::Error::other(format!(
                    "{} is neither a file nor a directory",
                    source.display()
                )));
            };
            entries.push(Entry { path, permissions: metadata.permissions(), contents });
        }
        Ok(Self(entries))
    }

    /// Creates `directory`, and gives it and its contents to the user that runs the server.
    fn write(&self, directory: &Path) -> io::Result<()> {
        for entry in &self.0 {
            let target = directory.join(&entry.path);
            match &entry.contents {
                Some(contents) => fs::write(&target, contents)?,
                None => fs::create_dir(&target)?,
            }
            fs::set_permissions(&target, entry.permissions.clone())?;
            os::disown(&target)?;
        }
        Ok(())
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_copy_has_the_contents_modes_and_owner_of_the_original() {
        let root = tempfile::tempdir().unwrap();
        let [original, copy] = ["original", "copy"].map(|name| root.path().join(name));
        let modes = [("", 0o700), ("base", 0o750), ("base/empty", 0o700), ("base/1", 0o600)];
        fs::create_dir_all(original.join("base/empty")).unwrap();
        fs::write(original.join("base/1"), "page").unwrap();
        for (path, mode) in modes {
            fs::set_permissions(original.join(path), Permissions::from_mode(mode)).unwrap();
            os::disown(&original.join(path)).unwrap();
        }
        let template = Template::read(&original).unwrap();
        fs::write(original.join("base/1"), "changed by the first server").unwrap();
        template.write(&copy).unwrap();

        assert_eq!(fs::read_to_string(copy.join("base/1")).unwrap(), "page");
        let access = |path: PathBuf| {
            path.metadata().map(|metadata| (metadata.mode(), metadata.uid(), metadata.gid())).unwrap()
        };
        for (path, _) in modes {
            assert_eq!(access(copy.join(path)), access(original.join(path)), "{path}");
        }
        symlink("base/1", original.join("link")).unwrap();
        assert!(Template::read(&original).is_err());
    }
}
