//! Gives each testbed a view of the user's files, and decides each change that a watched process would make.
//!
//! ```text
//! The file is                               Result
//! in a view, or in a TMPDIR of the audit    changed
//! behind a link of a view                   copied into the view, and changed there
//! a log elsewhere, opened to append         opened as a nameless file
//! new in /tmp, or named by --allow-write    changed, and the audit goes on without lanes
//! anywhere else                             refused
//! ```
//!
//! A program that resolves a link first, as SQLite does, names the original. If the file was only linked, the audit
//! therefore starts again with a copy of it, and the refusal counts only if it recurs.
//!
//! A file outside the views is the same for all lanes, so their experiments would disturb each other there.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fencepost_servers::intercept::change::{Change, Effect, Resolved, Ruling};
use fencepost_servers::process::Directory;

use super::view::{self, Node, View, is_virtual};

/// The directories in which any program may create files. Many programs ignore `TMPDIR`.
const SHARED_DIRECTORIES: [&str; 4] = ["/tmp", "/var/tmp", "/dev/shm", "/run/lock"];
/// The devices that store nothing.
const HARMLESS_DEVICES: [&str; 7] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty", "/dev/ptmx"];
/// The size above which a log is not worth copying before each run.
const COPIED_LOG_BYTES_MAX: u64 = 1 << 20;

/// The most times that an audit starts again with more copies. A job can change a new directory in each run.
const INCLUSIONS_MAX: usize = 8;

/// The relation between the lanes and the files that they would share.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sharing {
    /// There have been neither lanes nor such files.
    Unknown,
    HasLanes,
    HasSharedFiles,
}

/// The result of a change.
pub(super) enum Outcome {
    Ruled(Ruling),
    /// It is refused, and the user must be told of this path.
    Reported(PathBuf),
}

/// The views of an audit, and the files outside them that its job may change.
pub(super) struct Files {
    /// The contents of a view before the preparation.
    pub(super) contents: Node,
    /// The number of times that copies have been added to those.
    inclusions: usize,
    /// Whether the runs so far are void, because a file was linked or was shared between lanes.
    pub(super) needs_restart: bool,
    views: Vec<Arc<View>>,
    /// The canonical paths of `--allow-write`.
    allowed: Vec<PathBuf>,
    /// The entries that the job has added to the [`SHARED_DIRECTORIES`], in order.
    created: Vec<PathBuf>,
    /// The number of those that belong to the prepared data.
    prepared_count: usize,
    sharing: Sharing,
    /// Whether Python has been kept from storing a compiled module.
    pub(super) has_refused_bytecode: bool,
}

impl Files {
    pub(super) fn new(contents: Node, allowed: Vec<PathBuf>) -> Files {
        Files {
            contents,
            inclusions: 0,
            needs_restart: false,
            views: Vec::new(),
            allowed,
            created: Vec::new(),
            prepared_count: 0,
            sharing: Sharing::Unknown,
            has_refused_bytecode: false,
        }
    }

    /// Returns a view that no testbed is using. One that has been used already has most of its files.
    pub(super) fn unused_view(&mut self) -> io::Result<Arc<View>> {
        if let Some(view) = self.views.iter().find(|view| Arc::strong_count(view) == 1) {
            return Ok(Arc::clone(view));
        }
        let view = Arc::new(View::new()?);
        self.views.push(Arc::clone(&view));
        Ok(view)
    }

    /// Returns `false` if the job changes files outside its view, and otherwise records that lanes are starting.
    pub(super) fn admits_lanes(&mut self) -> bool {
        if self.sharing == Sharing::Unknown {
            self.sharing = Sharing::HasLanes;
        }
        self.sharing == Sharing::HasLanes
    }

    /// Rules out lanes, and voids the runs of any that have started.
    pub(super) fn share(&mut self) {
        self.needs_restart |= self.sharing == Sharing::HasLanes;
        self.sharing = Sharing::HasSharedFiles;
    }

    /// Makes the entries that the job has added to the shared directories part of the prepared data.
    pub(super) fn keep_created(&mut self) {
        self.prepared_count = self.created.len();
    }

    /// Removes the entries that the job has added since then, or with `is_all` every one.
    pub(super) fn remove_created(&mut self, is_all: bool) -> io::Result<()> {
        self.prepared_count = if is_all { 0 } else { self.prepared_count };
        self.created.drain(self.prepared_count..).try_for_each(|path| view::remove(&path))
    }

    pub(super) fn decide(&mut self, change: &Change) -> Outcome {
        let proceed = Outcome::Ruled(Ruling::Proceed);
        let Some(Resolved { path, links }) = change.resolve() else { return proceed };
        if Directory::contains(&path) {
            self.record_own(change, &path);
            return proceed;
        }
        if is_harmless(&path, change.effect) || !change.effect.applies_to(&path) {
            return proceed;
        }
        if self.allowed.iter().chain(&self.created).any(|shared| path.starts_with(shared)) {
            if change.effect != Effect::Enter {
                self.share();
            }
            return proceed;
        }
        let is_log = matches!(change.effect, Effect::Open { only_appends: true, .. }) && is_log(&path);
        let is_large_log = is_log && path.metadata().is_ok_and(|log| log.len() > COPIED_LOG_BYTES_MAX);
        if !is_large_log && !is_virtual(&path) && self.copy_up(change.effect, &path, &links) {
            return self.decide(change);
        }
        if change.effect == Effect::Enter {
            proceed
        } else if is_new_in_shared_directory(&path) {
            self.created.push(path);
            self.share();
            proceed
        } else if is_log {
            Outcome::Ruled(Ruling::Discard)
        } else if is_bytecode(&path) {
            self.has_refused_bytecode = true;
            Outcome::Ruled(Ruling::Refuse)
        } else if self.needs_restart {
            // The run is void in any case.
            Outcome::Ruled(Ruling::Refuse)
        } else if self.inclusions < INCLUSIONS_MAX && view::include(&mut self.contents, &path) {
            (self.inclusions, self.needs_restart) = (self.inclusions + 1, true);
            Outcome::Ruled(Ruling::Refuse)
        } else {
            Outcome::Reported(path)
        }
    }

    /// Records a change in one of the audit's own directories.
    fn record_own(&mut self, change: &Change, path: &Path) {
        let view_of = |path: &Path| self.views.iter().position(|view| path.starts_with(view.root()));
        let Some(index) = view_of(path).filter(|_| change.effect != Effect::Enter && !is_bytecode(path))
        else {
            return;
        };
        self.views[index].record_write();
        // The prepared files can hold absolute paths, which lead every lane into the first view.
        let working_directory =
            Path::new(&format!("/proc/{}/cwd", change.caller)).read_link().unwrap_or_default();
        if view_of(&working_directory).is_some_and(|own| own != index) {
            self.share();
        }
    }

    /// Copies the original behind the link by which a path leaves a view. Returns `false` if there is none, or if
    /// it cannot be copied.
    fn copy_up(&self, effect: Effect, path: &Path, links: &[PathBuf]) -> bool {
        let exit = links
            .iter()
            .find_map(|link| self.views.iter().find_map(|view| Some((view, link, view.original_of(link)?))));
        exit.is_some_and(|(view, link, original)| {
            view.copy_up(link, &original, effect == Effect::Enter && original == path).unwrap_or(false)
        })
    }

    /// Removes everything that the job has left on the disk.
    pub(super) fn clear(&mut self) {
        // The audit is over, so nothing could be done about an error.
        let _ = self.remove_created(true);
        self.views.clear();
    }
}

/// Returns `true` for a terminal, a device that stores nothing, or a process's own settings, which include the
/// names of its pipes.
fn is_harmless(path: &Path, effect: Effect) -> bool {
    let is_device =
        HARMLESS_DEVICES.iter().any(|device| path == Path::new(device)) || path.starts_with("/dev/pts");
    let process = path.strip_prefix("/proc").ok().and_then(|rest| rest.iter().next()?.to_str());
    is_device && matches!(effect, Effect::Open { .. }) || process.is_some_and(|id| id.parse::<u32>().is_ok())
}

fn is_new_in_shared_directory(path: &Path) -> bool {
    SHARED_DIRECTORIES.iter().any(|shared| path.parent() == Some(Path::new(shared)))
        && path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

fn is_log(path: &Path) -> bool {
    path.starts_with("/var/log") || path.extension().is_some_and(|extension| extension == "log")
}

/// Python does without its compiled modules if it cannot store them.
fn is_bytecode(path: &Path) -> bool {
    path.iter().rev().take(2).any(|name| name == "__pycache__")
}
