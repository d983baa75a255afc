//! Opens a log that is a file, a pipe or stdin, and reports the inputs that a search leaves out.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use anyhow::{bail, ensure};
use fencepost_input::source::Source;
use fencepost_scenarios::file::folder;

use super::progress::Progress;
use super::screen::Screen;

/// Returns the name by which messages refer to an input.
pub(super) fn name(path: &Path) -> String {
    if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() }
}

/// Opens an input so that it can be read several times. A regular file is opened again for each pass, and anything
/// else is read into at most a quarter of `memory` bytes.
pub(super) fn source<'p>(
    name: &str,
    path: &'p Path,
    memory: usize,
    quiet: bool,
) -> anyhow::Result<Source<'p>> {
    if path == Path::new("-") {
        return buffered(name, io::stdin(), memory);
    }
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => bail!("there is no such file"),
        other => other?,
    };
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return buffered(name, file, memory);
    }
    let length = metadata.len();
    Ok(Source::new(name, move || {
        Ok(Watched { file: File::open(path)?, length, done: 0, progress: Progress::reading(length, quiet) })
    }))
}

/// A file whose reading is shown as progress.
struct Watched {
    file: File,
    length: u64,
    /// The number of bytes that have been read.
    done: u64,
    progress: Progress,
}

impl Read for Watched {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.done += count as u64;
        self.progress.reach(self.done as f64 / self.length as f64, "reading");
        Ok(count)
    }
}

/// Reads a pipe into memory, because a check may need several passes.
fn buffered<'p>(name: &str, pipe: impl Read, memory: usize) -> anyhow::Result<Source<'p>> {
    let (mut bytes, limit) = (Vec::new(), memory / 4);
    pipe.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() <= limit,
        "piped input is limited to {} MiB, a quarter of --memory; pass a file instead",
        limit >> 20
    );
    Ok(Source::bytes(name, Rc::<[u8]>::from(bytes)))
}

/// Warns of each directory below `paths` that holds a wanted file, but is not searched.
pub(super) fn warn_of_skipped(paths: &[PathBuf], is_wanted: fn(&Path) -> bool, screen: &Screen) {
    let named = Vec::from_iter(paths.iter().filter_map(|path| path.canonicalize().ok()));
    for skipped in paths.iter().flat_map(|path| folder::skipped_below(path, is_wanted)) {
        if !skipped.canonicalize().is_ok_and(|directory| named.contains(&directory)) {
            screen.note(&format!(
                "warning: skipped {}, a hidden or linked directory\nto include it, name it on the command line",
                skipped.display()
            ));
        }
    }
}
