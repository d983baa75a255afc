//! Real files.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Command;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use fencepost_sim::DiskError;
use tempfile::TempDir;

use super::{Files, Result, Syncing};

/// Runs a script in a temporary directory, on its own file system if the capacity is limited.
pub fn run<T>(room: Option<usize>, story: Rc<impl AsyncFn(Rc<dyn Files>) -> T>) -> T {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let _mounted = room.map(|bytes| Mounted::new(&folder, bytes));
    let story = pin!(story(Rc::new(Folder(folder.path().to_owned()))));
    match story.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(end) => end,
        Poll::Pending => unreachable!("real files let their caller wait"),
    }
}

/// A small in-memory file system, unmounted on drop.
struct Mounted(PathBuf);

impl Mounted {
    fn new(folder: &TempDir, bytes: usize) -> Self {
        let size = format!("size={bytes}");
        let mount =
            Command::new("mount").args(["-t", "tmpfs", "-o", &size, "none"]).arg(folder.path()).output();
        assert!(mount.as_ref().is_ok_and(|mount| mount.status.success()), "{mount:?}");
        Mounted(folder.path().to_owned())
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let unmount = Command::new("umount").arg(&self.0).status();
        assert!(unmount.is_ok_and(|unmount| unmount.success()), "{} stays mounted", self.0.display());
    }
}

/// Reopens the file for each operation.
struct Folder(PathBuf);

fn known<T>(result: io::Result<T>) -> Result<T> {
    result.map_err(|error| match error.kind() {
        ErrorKind::StorageFull => DiskError::Full,
        ErrorKind::NotFound => DiskError::Missing,
        _ => panic!("{error}"),
    })
}

fn sync(path: &Path) -> Syncing {
    let synced = known(File::open(path).and_then(|file| file.sync_all()));
    Box::pin(std::future::ready(synced))
}

impl Files for Folder {
    fn write(&self, file: &str, content: &[u8]) -> Result {
        known(fs::write(self.0.join(file), content))
    }

    fn append(&self, file: &str, content: &[u8]) -> Result {
        let file = OpenOptions::new().append(true).create(true).open(self.0.join(file));
        known(file.and_then(|mut file| file.write_all(content)))
    }

    fn write_at(&self, file: &str, at: usize, content: &[u8]) -> Result {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(self.0.join(file));
        known(file.and_then(|file| file.write_all_at(content, at as u64)))
    }

    fn truncate(&self, file: &str, length: usize) -> Result {
        let file = OpenOptions::new().write(true).open(self.0.join(file));
        known(file.and_then(|file| file.set_len(length as u64)))
    }

    fn rename(&self, from: &str, to: &str) -> Result {
        known(fs::rename(self.0.join(from), self.0.join(to)))
    }

    fn remove(&self, file: &str) -> Result {
        known(fs::remove_file(self.0.join(file)))
    }

    fn read(&self, file: &str) -> Vec<u8> {
        known(fs::read(self.0.join(file))).unwrap_or_default()
    }

    fn length(&self, file: &str) -> Option<usize> {
        fs::metadata(self.0.join(file)).ok().map(|file| file.len() as usize)
    }

    fn list(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.0).expect("the folder is there");
        let name = |entry: io::Result<fs::DirEntry>| entry.expect("it can be read").file_name();
        let mut names: Vec<_> =
            entries.map(|entry| name(entry).into_string().expect("plain names")).collect();
        names.sort();
        names
    }

    fn fsync(&self, file: &str) -> Syncing {
        sync(&self.0.join(file))
    }

    fn sync_directory(&self) -> Syncing {
        sync(&self.0)
    }
}
