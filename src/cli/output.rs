//! Files that a user names: written whole, never in the place of something that is no plain file, and no failure
//! is kept quiet.

use std::fmt::Display;
use std::fs::{self, File, FileType};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use fencepost_scenarios::{Exit, whole_file};

use super::screen::{ClosedPipe, Screen};

/// Where the value of a flag such as `--json` is written.
#[derive(Debug)]
pub(super) struct Output {
    flag: &'static str,
    named: PathBuf,
    target: Target,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Target {
    /// `-`: stdout, instead of what is printed else.
    InsteadOfText,
    /// A plain file, or nothing yet; all links are followed.
    File(PathBuf),
    /// Something to write into: a pipe, a device.
    Open(PathBuf),
    /// A file that somebody has open, by a name such as `/dev/fd/3`: they have written into it before.
    Append(PathBuf),
    Socket(PathBuf),
    Stdout,
    Stderr,
}

/// More links than these lead nowhere: the limit of Linux.
const LINKS_MAX: usize = 40;

impl Output {
    /// Finds out what is there, before anything is run: what cannot be written is an error now.
    pub(super) fn of(flag: &'static str, path: &Path) -> anyhow::Result<Output> {
        let target = target(path).with_context(|| said(flag, path))?;
        if let Target::File(file) = &target {
            whole_file::check(file).with_context(|| said(flag, path))?;
        }
        Ok(Output { flag, named: path.to_owned(), target })
    }

    /// Whether it takes the place of what is printed on stdout.
    pub(super) fn is_instead_of_text(&self) -> bool {
        self.target == Target::InsteadOfText
    }

    /// Writes the text.
    pub(super) fn write(&self, text: &str, screen: &mut Screen) -> anyhow::Result<()> {
        let written = match &self.target {
            Target::InsteadOfText => return screen.print(text),
            Target::Stdout => screen.print(text),
            Target::Stderr => io::stderr().write_all(text.as_bytes()).map_err(Into::into),
            Target::File(path) => {
                whole_file::write(path, |file| file.write_all(text.as_bytes())).map_err(Into::into)
            }
            Target::Open(path) => {
                File::options().write(true).open(path).and_then(|it| into(it, text)).map_err(Into::into)
            }
            Target::Append(path) => {
                File::options().append(true).open(path).and_then(|it| into(it, text)).map_err(Into::into)
            }
            Target::Socket(path) => to_socket(path, text).map_err(Into::into),
        };
        written.with_context(|| said(self.flag, &self.named))
    }

    /// Writes a page, and says so: nothing of it is seen on the screen.
    pub(super) fn write_page(&self, page: &str, screen: &mut Screen) -> anyhow::Result<()> {
        self.write(page, screen)?;
        screen.note(&format!("wrote {self}"));
        Ok(())
    }
}

/// Two outputs of one name would overwrite each other.
pub(super) fn differ(outputs: &[&Output]) -> anyhow::Result<()> {
    for (place, output) in outputs.iter().enumerate() {
        let is_whole = matches!(output.target, Target::InsteadOfText | Target::File(_));
        if let Some(same) = outputs[..place].iter().find(|it| is_whole && it.target == output.target) {
            bail!("{} and {} name the same file: {}", same.flag, output.flag, output.named.display());
        }
    }
    Ok(())
}

/// Reports each write that failed. That nobody reads the output any more is no failure.
pub(super) fn reported(results: impl IntoIterator<Item = anyhow::Result<()>>, screen: &Screen) -> Exit {
    let errors = results.into_iter().filter_map(Result::err).filter(|error| !error.is::<ClosedPipe>());
    errors.fold(Exit::AsExpected, |exit, error| {
        screen.error(&format!("{error:#}"));
        exit.and(Exit::BadInput)
    })
}

impl Display for Output {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.named.display())
    }
}

fn said(flag: &str, path: &Path) -> impl Display + Send + Sync + 'static + use<> {
    format!("{flag} {}", path.display())
}

fn into(mut file: File, text: &str) -> io::Result<()> {
    file.write_all(text.as_bytes())?;
    file.flush()
}

fn target(path: &Path) -> anyhow::Result<Target> {
    if path == Path::new("-") {
        return Ok(Target::InsteadOfText);
    }
    let is_folder_name = path.as_os_str().to_string_lossy().ends_with(std::path::is_separator);
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        let folder = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
        if let Ok(folder) = folder.canonicalize()
            && let Some(open) = open_file(&folder, &path)
        {
            return Ok(open);
        }
        let there = match fs::symlink_metadata(&path) {
            Ok(there) => there.file_type(),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                ensure!(folder.exists(), "there is no folder {}", folder.display());
                ensure!(!is_folder_name, "this names a folder, and a file is expected");
                return Ok(Target::File(canonical(folder, &path)?));
            }
            Err(error) => return Err(error.into()),
        };
        if there.is_symlink() {
            path = folder.join(fs::read_link(&path)?);
            continue;
        }
        ensure!(!there.is_dir(), "this is a folder, and a file is expected");
        return Ok(match there {
            plain if plain.is_file() => Target::File(canonical(folder, &path)?),
            socket if is_socket(socket) => Target::Socket(path),
            _ => Target::Open(path),
        });
    }
    bail!("more than {LINKS_MAX} links lead on from here")
}

/// Two names of one file are one name then.
fn canonical(folder: &Path, path: &Path) -> io::Result<PathBuf> {
    let name =
        path.file_name().ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "this names no file"))?;
    Ok(folder.canonicalize()?.join(name))
}

/// What is in a folder of open files, such as `/dev/fd` or `/proc/self/fd`, looks like a link or like a file, and
/// is neither.
fn open_file(folder: &Path, path: &Path) -> Option<Target> {
    let own = fs::canonicalize("/proc/self/fd");
    let is_own = folder == Path::new("/dev/fd") || own.is_ok_and(|own| own == folder);
    let is_open = is_own || (folder.starts_with("/proc") && folder.ends_with("fd"));
    if !is_open || path.metadata().is_err() {
        return None;
    }
    Some(match path.file_name()?.to_str()? {
        "1" if is_own => Target::Stdout,
        "2" if is_own => Target::Stderr,
        _ => Target::Append(path.to_owned()),
    })
}

#[cfg(unix)]
fn is_socket(there: FileType) -> bool {
    std::os::unix::fs::FileTypeExt::is_socket(&there)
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
