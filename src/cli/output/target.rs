//! Resolves the path of an output flag to the kind of file behind it, and writes to that.
//!
//! A regular file is replaced atomically. Any other kind, such as a pipe, a device or `/dev/stdout`, is written in
//! place, because renaming over it would destroy it.

use std::fs::{self, File, FileType};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use fencepost_input::escape;
use fencepost_reports::whole_file;

use crate::cli::screen::Screen;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// `-`: stdout, replacing the usual text.
    InsteadOfText,
    /// A regular or new file, with symbolic links resolved.
    File(PathBuf),
    /// A pipe or device.
    Stream(PathBuf),
    /// An open descriptor such as `/dev/fd/3`, whose existing content must be kept.
    Append(PathBuf),
    /// A Unix socket to connect to.
    Socket(PathBuf),
    /// `/dev/stdout` or another path to it. Unlike with `-`, the usual text is printed too.
    Stdout,
    Stderr,
}

/// Maximum length of a chain of symbolic links, as on Linux.
const LINKS_MAX: usize = 40;

impl Target {
    /// Resolves `path`. Fails if it cannot be written.
    pub(super) fn of(path: &Path) -> anyhow::Result<Target> {
        let target = resolve(path)?;
        if let Target::File(file) = &target {
            whole_file::check(file)?;
        }
        Ok(target)
    }

    pub(super) fn write(&self, text: &str, screen: &mut Screen) -> anyhow::Result<()> {
        let written = match self {
            Target::InsteadOfText | Target::Stdout => return screen.print(text),
            Target::Stderr => io::stderr().write_all(escape::terminal(text, false).as_bytes()),
            Target::File(path) => whole_file::write(path, |file| file.write_all(text.as_bytes())),
            Target::Stream(path) => {
                File::options().write(true).open(path).and_then(|file| write_and_flush(file, text))
            }
            Target::Append(path) => File::options()
                .append(true)
                .create(true)
                .open(path)
                .and_then(|file| write_and_flush(file, text)),
            Target::Socket(path) => to_socket(path, text),
        };
        Ok(written?)
    }
}

fn write_and_flush(mut file: File, text: &str) -> io::Result<()> {
    file.write_all(text.as_bytes())?;
    file.flush()
}

/// Follows symbolic links one at a time, so that a link to a descriptor is recognised, and one to a new file works.
fn resolve(path: &Path) -> anyhow::Result<Target> {
    if path == Path::new("-") {
        return Ok(Target::InsteadOfText);
    }
    let is_dir_name = path.as_os_str().to_string_lossy().ends_with(std::path::is_separator);
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        let dir = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        if let Ok(dir) = dir.canonicalize()
            && let Some(target) = descriptor(&dir, &path)
        {
            return Ok(target);
        }
        let file_type = match fs::symlink_metadata(&path) {
            Ok(metadata) => metadata.file_type(),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                ensure!(dir.exists(), "there is no directory {}", dir.display());
                ensure!(!is_dir_name, "expected a file, found a directory name");
                return Ok(Target::File(canonical(dir, &path)?));
            }
            Err(error) => return Err(error.into()),
        };
        if file_type.is_symlink() {
            path = dir.join(fs::read_link(&path)?);
            continue;
        }
        ensure!(!file_type.is_dir(), "expected a file, found a directory");
        return Ok(match file_type {
            plain if plain.is_file() => Target::File(canonical(dir, &path)?),
            socket if is_socket(socket) => Target::Socket(path),
            _ => Target::Stream(path),
        });
    }
    bail!("more than {LINKS_MAX} levels of symbolic links")
}

/// Canonicalizes the directory, so that two paths to one file compare equal.
fn canonical(dir: &Path, path: &Path) -> io::Result<PathBuf> {
    let name = path
        .file_name()
        .ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "the path has no file name"))?;
    Ok(dir.canonicalize()?.join(name))
}

/// Recognises an entry of a descriptor directory such as `/dev/fd` or `/proc/self/fd`, which only appears to be a
/// link or a regular file.
fn descriptor(dir: &Path, path: &Path) -> Option<Target> {
    let own = fs::canonicalize("/proc/self/fd");
    let is_own = dir == Path::new("/dev/fd") || own.is_ok_and(|own| own == dir);
    let is_descriptor = is_own || (dir.starts_with("/proc") && dir.ends_with("fd"));
    if !is_descriptor || path.metadata().is_err() {
        return None;
    }
    Some(match path.file_name()?.to_str()? {
        "1" if is_own => Target::Stdout,
        "2" if is_own => Target::Stderr,
        _ => Target::Append(path.to_owned()),
    })
}

#[cfg(unix)]
fn is_socket(file_type: FileType) -> bool {
    std::os::unix::fs::FileTypeExt::is_socket(&file_type)
}

#[cfg(not(unix))]
fn is_socket(_: FileType) -> bool {
    false
}

#[cfg(unix)]
fn to_socket(path: &Path, text: &str) -> io::Result<()> {
    std::os::unix::net::UnixStream::connect(path)?.write_all(text.as_bytes())
}

#[cfg(not(unix))]
fn to_socket(_: &Path, _: &str) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
