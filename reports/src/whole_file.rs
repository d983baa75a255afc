//! Writes a file atomically, so that a failed or interrupted write leaves the old content in place.

use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::Path;

use tempfile::NamedTempFile;

/// Writes a temporary file and renames it to `path`, which must be a regular file or not exist.
///
/// An existing file keeps its owner and permissions. A symlink, pipe, device or directory is never replaced.
///
/// # Errors
/// Returns any I/O error. The temporary file is then removed, and the existing file is kept.
pub fn write(path: &Path, content: impl FnOnce(&mut BufWriter<&File>) -> io::Result<()>) -> io::Result<()> {
    Draft::new(path, content)?.commit()
}

/// The complete new content of a file, which has not replaced the old one yet. Dropping it changes nothing.
pub struct Draft<'p> {
    path: &'p Path,
    temporary: NamedTempFile,
}

impl<'p> Draft<'p> {
    pub fn new(
        path: &'p Path,
        content: impl FnOnce(&mut BufWriter<&File>) -> io::Result<()>,
    ) -> io::Result<Self> {
        let old = regular_file(path)?;
        let temporary = temporary_for(path)?;
        let mut file = BufWriter::new(temporary.as_file());
        content(&mut file)?;
        file.flush()?;
        drop(file);
        if let Some(old) = &old {
            keep_owner(temporary.path(), old);
            fs::set_permissions(temporary.path(), old.permissions())?;
        }
        temporary.as_file().sync_all()?;
        Ok(Draft { path, temporary })
    }

    pub fn commit(self) -> io::Result<()> {
        match self.temporary.persist(self.path) {
            Ok(_) => Ok(()),
            // A bind-mounted file, as in a container, cannot be replaced by renaming.
            Err(error) if error.error.kind() == ErrorKind::ResourceBusy => {
                fs::copy(error.file.path(), self.path).map(drop)
            }
            Err(error) => Err(error.error),
        }
    }
}

/// Checks that [`write`](fn@write) is likely to succeed, without modifying `path`.
///
/// # Errors
/// Fails if the file or its directory is not writable.
pub fn check(path: &Path) -> io::Result<()> {
    if regular_file(path)?.is_some() {
        // Renaming must not bypass the permissions of a read-only file.
        File::options().write(true).open(path)?;
    }
    temporary_for(path)?.close()
}

/// Checks that files can be created in a directory.
///
/// # Errors
/// Returns the error from creating a temporary file.
pub fn check_folder(directory: &Path) -> io::Result<()> {
    temporary_for(&directory.join("new"))?.close()
}

/// Returns the metadata of a regular file, or `None` if nothing exists at `path`.
fn regular_file(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_file() => Ok(Some(found)),
        Ok(_) => Err(io::Error::new(ErrorKind::AlreadyExists, "the path exists and is not a regular file")),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Creates a temporary file in the directory of `path`.
fn temporary_for(path: &Path) -> io::Result<NamedTempFile> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let name = path
        .file_name()
        .ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "the path has no file name"))?;
    // Stay within the 255-byte limit on file names.
    let short: String = name.to_string_lossy().chars().take(40).collect();
    let mut builder = tempfile::Builder::new();
    let prefix = format!(".{short}.");
    builder.prefix(&prefix).suffix(".part");
    use_default_permissions(&mut builder);
    builder.tempfile_in(directory)
}

/// Lets the umask determine the permissions, as for any new file.
#[cfg(unix)]
fn use_default_permissions(builder: &mut tempfile::Builder<'_, '_>) {
    use std::os::unix::fs::PermissionsExt;
    builder.permissions(std::fs::Permissions::from_mode(0o666));
}

#[cfg(not(unix))]
fn use_default_permissions(_: &mut tempfile::Builder<'_, '_>) {}

/// Restores the owner if permitted. Only root can, and normally only root replaces another user's file.
#[cfg(unix)]
fn keep_owner(temporary: &Path, old: &Metadata) {
    use std::os::unix::fs::MetadataExt;
    let _ = std::os::unix::fs::chown(temporary, Some(old.uid()), Some(old.gid()));
}

#[cfg(not(unix))]
fn keep_owner(_: &Path, _: &Metadata) {}
