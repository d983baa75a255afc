//! The seam between a world and what runs it.
//!
//! Everything that makes a simulated world – hosts, clocks, connections, disks, faults, randomness – lies above
//! the seam. Below it lie only time, the order of events, and the polling of tasks. An engine knows nothing of
//! processes: whether a task may run now is decided above (`core/tasks.rs`).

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

/// A task, ready to be polled.
pub(crate) type TaskFuture = Pin<Box<dyn Future<Output = ()>>>;

/// Which engine runs a world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EngineKind {
    /// Our own, built for this job.
    #[default]
    Native,
    /// That of madsim, for a second opinion.
    #[cfg(all(feature = "madsim", madsim))]
    Madsim,
    /// Our own with a planted fault: what happens at one instant happens in the wrong order. It shows whether a second
    /// opinion is worth anything.
    #[cfg(all(feature = "madsim", madsim))]
    WrongOrder,
}

impl EngineKind {
    /// Its name, as results give it.
    pub fn name(self) -> &'static str {
        match self {
            EngineKind::Native => "native",
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::Madsim => "madsim",
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::WrongOrder => "native, in the wrong order",
        }
    }

    /// What is to come, as this engine sees it.
    pub(crate) fn queue<E: Copy + Debug>(self) -> EventQueue<E> {
        match self {
            #[cfg(all(feature = "madsim", madsim))]
            EngineKind::WrongOrder => EventQueue::in_wrong_order(),
            _ => EventQueue::new(),
        }
    }

    /// Another one to ask whether a verdict depends on this one: only `cargo madsim` builds it in.
    pub fn second() -> Option<EngineKind> {
        #[cfg(all(feature = "madsim", madsim))]
        return Some(EngineKind::Madsim);
        #[cfg(not(all(feature = "madsim", madsim)))]
        None
    }

    /// Whether this is a build for a second opinion that has none: the feature alone does nothing.
    pub const fn is_half_built() -> bool {
        cfg!(all(feature = "madsim", not(madsim)))
    }
}

/// Why a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// Nothing is left that could happen, but for heartbeats.
    Quiescent,
    /// Somebody asked for the end.
    Stopped,
    /// The time limit was reached.
    TimeLimit,
}

/// A task, by its slot and by how often that slot was used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TaskId {
    slot: u32,
    generation: u32,
}

/// What polls the tasks of a world and lets its events happen. A plain build has one variant, and the branch costs
/// nothing.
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
    /// `seed`: for engines that leave the order of what is ready to chance.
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

    /// Runs a task. In a world that has ended nothing begins: a destructor may still try.
    pub(crate) fn spawn(&self, task: TaskFuture) -> Option<TaskId> {
        delegate!(self, engine => engine.spawn(task))
    }

    /// Forgets a task, if it has not ended. Its destructors run now.
    pub(crate) fn abort(&self, task: TaskId) {
        delegate!(self, engine => engine.abort(task))
    }

    /// The task that is being polled, if this is its own waker.
    pub(crate) fn task_of(&self, waker: &Waker) -> Option<TaskId> {
        delegate!(self, engine => engine.task_of(waker))
    }

    /// Lets a task go on.
    #[inline]
    pub(crate) fn wake(&self, task: TaskId) {
        delegate!(self, engine => engine.wake(task))
    }

    /// Runs until nothing is left or true time `until_ns`. After each event and all that it made ready,
    /// `after_step` tells whether to stop.
    pub(crate) fn run<E: Copy + Debug>(
        &self,
        queue: &EventQueue<E>,
        until_ns: u64,
        after_step: impl Fn() -> bool,
        fire: impl Fn(E),
    ) -> RunEnd {
        delegate!(self, engine => engine.run(queue, until_ns, after_step, fire))
    }

    /// Forgets all tasks, so that a world that its tasks point to can be freed.
    pub(crate) fn clear(&self) {
        delegate!(self, engine => engine.clear())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// What an engine lets the world above it ask for.
    fn exported(source: &str) -> Vec<&str> {
        let mut names: Vec<_> =
            source.split("pub(crate) fn ").skip(1).filter_map(|it| it.split(['(', '<']).next()).collect();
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
            for entry in fs::read_dir(&directory).expect("it is there") {
                let path = entry.expect("it can be read").path();
                if path.ends_with("engine") || path.ends_with("engine.rs") {
                    continue;
                } else if path.is_dir() {
                    directories.push(path);
                } else {
                    let text = fs::read_to_string(&path).expect("it is text");
                    assert!(!text.to_lowercase().contains("madsim"), "{}", path.display());
                }
            }
        }
    }
}
