//! Writing a file so that under its name it is there whole, or as it was before.

use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::Path;

use tempfile::NamedTempFile;

/// Writes beside `path` and renames: a plain file, or nothing, is expected there.
///
/// A file that is there keeps its owner and its permissions. Whatever else is there – a link, a pipe, a device, a folder – is
/// left alone.
///
/// # Errors
/// Those of the file system; nothing is left behind then, and what was there before stays.
pub fn write(path: &Path, content: impl FnOnce(&mut BufWriter<&File>) -> io::Result<()>) -> io::Result<()> {
    let old = plain(path)?;
    let part = part_of(path)?;
    let mut file = BufWriter::new(part.as_file());
    content(&mut file)?;
    file.flush()?;
    drop(file);
    if let Some(old) = &old {
        keep_owner(part.path(), old);
        fs::set_permissions(part.path(), old.permissions())?;
    }
    part.as_file().sync_all()?;
    match part.persist(path) {
        Ok(_) => Ok(()),
        // Where a single file is mounted, as into a container, nothing can take its place.
        Err(error) if error.error.kind() == ErrorKind::ResourceBusy => {
            fs::copy(error.file.path(), path).map(drop)
        }
        Err(error) => Err(error.error),
    }
}

/// Whether [`write`](fn@write) may be expected to work, tried without writing anything.
///
/// # Errors
/// Why it cannot.
pub fn check(path: &Path) -> io::Result<()> {
    if plain(path)?.is_some() {
        // A file that may not be changed must not be exchanged for another one either.
        File::options().write(true).open(path)?;
    }
    part_of(path)?.close()
}

/// Whether new files can be written into a folder.
///
/// # Errors
/// Why not.
pub fn check_folder(folder: &Path) -> io::Result<()> {
    part_of(&folder.join("new"))?.close()
}

/// The plain file that is there, if one is.
fn plain(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_file() => Ok(Some(found)),
        Ok(_) => Err(io::Error::new(ErrorKind::AlreadyExists, "something that is no plain file is there")),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// A new file in the same folder, removed unless it is renamed.
fn part_of(path: &Path) -> io::Result<NamedTempFile> {
    let folder = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let name =
        path.file_name().ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "this names no file"))?;
    // A name of 255 bytes is as long as a name can be.
    let short: String = name.to_string_lossy().chars().take(40).collect();
    let mut new = tempfile::Builder::new();
    let prefix = format!(".{short}.");
    new.prefix(&prefix).suffix(".part");
    readable(&mut new);
    new.tempfile_in(folder)
}

/// Like any new file: readable for those for whom the process makes its files so.
#[cfg(unix)]
fn readable(new: &mut tempfile::Builder<'_, '_>) {
    use std::os::unix::fs::PermissionsExt;
    new.permissions(std::fs::Permissions::from_mode(0o666));
}

#[cfg(not(unix))]
fn readable(_: &mut tempfile::Builder<'_, '_>) {}

/// Only the superuser may give files away, and only it replaces those of others.
#[cfg(unix)]
fn keep_owner(part: &Path, old: &Metadata) {
    use std::os::unix::fs::MetadataExt;
    let _ = std::os::unix::fs::chown(part, Some(old.uid()), Some(old.gid()));
}

#[cfg(not(unix))]
fn keep_owner(_: &Path, _: &Metadata) {}
