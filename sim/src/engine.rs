//! The boundary between a world and its executor.
//!
//! An engine handles only time, event order and task polling. Hosts, clocks, connections, disks, faults and
//! randomness are built on top of it. It has no notion of a process: `core/tasks.rs` decides whether a task
//! may run.

#[cfg(all(feature = "madsim", madsim))]
mod madsim;
mod native;
mod queue;

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::task::Waker;

pub(crate) use queue::{Activity, EventQueue, PendingCount, Sequence};

#[cfg(all(feature = "madsim", madsim))]
use madsim::Madsim;
use native::Native;

pub(crate) type TaskFuture = Pin<Box<dyn Future<Output = ()>>>;

/// The executor that runs a world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EngineKind {
    /// The built-in executor.
    #[default]
    Native,
    /// madsim's executor, used to cross-check results.
    #[cfg(all(feature = "madsim", madsim))]
    Madsim,
    /// The built-in executor with a deliberate bug: simultaneous events fire in reverse order. It tests
    /// whether the cross-check can detect an engine bug.
    #[cfg(all(feature = "madsim", madsim))]
    WrongOrder,
}

impl EngineKind {
    /// Returns the name used in results.
    pub fn name(self) -> &'static str {
        match self {
            EngineKind::Native => "native",
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::Madsim => "madsim",
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::WrongOrder => "native, in the wrong order",
        }
    }

    /// Creates the event queue for this engine.
    pub(crate) fn queue<E: Copy + Debug>(self) -> EventQueue<E> {
        match self {
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::WrongOrder => EventQueue::in_wrong_order(),
            _ => EventQueue::new(),
        }
    }

    /// Returns the engine to cross-check verdicts on, or `None` unless built with `cargo madsim`.
    pub fn second() -> Option<EngineKind> {
        #[cfg(all(feature = "madsim", madsim))]
        return Some(EngineKind::Madsim);
        #[cfg(not(all(feature = "madsim", madsim)))]
        None
    }

    /// Returns `true` if the `madsim` feature is enabled without `--cfg madsim`, and so has no effect.
    pub const fn is_half_built() -> bool {
        cfg!(all(feature = "madsim", not(madsim)))
    }
}

/// The reason a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// No events remain other than idle ones, such as heartbeats.
    Quiescent,
    /// [`Probe::stop`](crate::Probe::stop) was called, or the condition of [`run_while`](crate::World::run_while) failed.
    Stopped,
    /// The time limit was reached.
    TimeLimit,
}

/// A task's slot, with a generation that detects reuse of the slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TaskId {
    slot: u32,
    generation: u32,
}

/// An executor that polls tasks and fires events. A default build has one variant, so dispatch is free.
pub(crate) enum Engine {
    Native(Native),
    #[cfg(all(feature = "madsim", madsim))]
    Madsim(Madsim),
}

macro_rules! delegate {
    ($self:ident, $engine:ident => $call:expr) => {
        match $self {
            Engine::Native($engine) => $call,
            #[cfg(all(feature = "madsim", madsim))]
            Engine::Madsim($engine) => $call,
        }
    };
}

impl Engine {
    /// Creates an engine. Only engines that poll ready tasks in random order use `seed`.
    pub(crate) fn new(kind: EngineKind, seed: u64) -> Self {
        #[cfg(not(all(feature = "madsim", madsim)))]
        let _ = seed;
        match kind {
            EngineKind::Native => Engine::Native(Native::new()),
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::Madsim => Engine::Madsim(Madsim::new(seed)),
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::WrongOrder => Engine::Native(Native::new()),
        }
    }

    /// Spawns a task. Returns `None` once the world is being dropped, when a destructor may still call this.
    pub(crate) fn spawn(&self, task: TaskFuture) -> Option<TaskId> {
        delegate!(self, engine => engine.spawn(task))
    }

    /// Drops a task unless it has finished. Its destructors run immediately.
    pub(crate) fn abort(&self, task: TaskId) {
        delegate!(self, engine => engine.abort(task))
    }

    /// Returns the task being polled if `waker` is that task's own waker.
    pub(crate) fn task_of(&self, waker: &Waker) -> Option<TaskId> {
        delegate!(self, engine => engine.task_of(waker))
    }

    #[inline]
    pub(crate) fn wake(&self, task: TaskId) {
        delegate!(self, engine => engine.wake(task))
    }

    /// Runs until quiescence or true time `until_ns`. Calls `after_step` once each event and the tasks it
    /// woke have run, and stops if it returns `true`.
    pub(crate) fn run<E: Copy + Debug>(
        &self,
        queue: &EventQueue<E>,
        until_ns: u64,
        after_step: impl Fn() -> bool,
        fire: impl Fn(E),
    ) -> RunEnd {
        delegate!(self, engine => engine.run(queue, until_ns, after_step, fire))
    }

    /// Drops all tasks, breaking their reference cycles with the world.
    pub(crate) fn clear(&self) {
        delegate!(self, engine => engine.clear())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// Returns the sorted names of the crate-visible functions in `source`.
    fn exported(source: &str) -> Vec<&str> {
        let mut names: Vec<_> = source
            .split("pub(crate) fn ")
            .skip(1)
            .filter_map(|signature| signature.split(['(', '<']).next())
            .collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn both_engines_export_these_seven_and_nothing_else() {
        let seam = ["abort", "clear", "new", "run", "spawn", "task_of", "wake"];
        assert_eq!(exported(include_str!("engine/native.rs")), seam);
        assert_eq!(exported(include_str!("engine/madsim.rs")), seam);
    }

    #[test]
    fn only_the_engine_module_mentions_madsim() {
        let mut directories = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src")];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(&directory).expect("the directory exists") {
                let path = entry.expect("the entry is readable").path();
                if path.ends_with("engine") || path.ends_with("engine.rs") {
                    continue;
                } else if path.is_dir() {
                    directories.push(path);
                } else {
                    let text = fs::read_to_string(&path).expect("the file is UTF-8");
                    assert!(!text.to_lowercase().contains("madsim"), "{}", path.display());
                }
            }
        }
    }
}
