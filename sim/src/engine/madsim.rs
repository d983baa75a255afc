//! An engine built on madsim's scheduler and timers, used to cross-check the native event loop.
//!
//! [madsim](https://github.com/madsim-rs/madsim) polls ready tasks in random order and jumps ahead in time
//! only when none is ready. Its clock also advances with every poll, so this engine takes true time from the
//! last event, as the native one does. Any difference in results then comes from task order alone.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use madsim::runtime::Runtime;
use madsim::task::spawn_local;
use madsim::time::sleep;

use super::{EventQueue, RunEnd, TaskFuture, TaskId};

/// Time on madsim's clock within which all tasks woken by one event have run. Each poll takes at most 100 ns.
const SETTLED: Duration = Duration::from_millis(10);

pub(crate) struct Madsim {
    runtime: Runtime,
    tasks: Rc<Tasks>,
}

/// The world's tasks. madsim polls only a stub for each, so that a task can be dropped synchronously.
#[derive(Default)]
struct Tasks {
    slots: RefCell<Vec<Slot>>,
    /// Tasks whose stubs have not been spawned yet.
    fresh: RefCell<Vec<TaskId>>,
    cleared: Cell<bool>,
}

#[derive(Default)]
struct Slot {
    /// `None` while the task is being polled and after it has ended.
    future: Option<TaskFuture>,
    /// The stub's waker.
    waker: Option<Waker>,
    has_ended: bool,
}

impl Madsim {
    pub(crate) fn new(seed: u64) -> Self {
        Madsim {
            runtime: Runtime::with_seed_and_config(seed, madsim::Config::default()),
            tasks: Rc::default(),
        }
    }

    pub(crate) fn spawn(&self, future: TaskFuture) -> Option<TaskId> {
        self.tasks.add(future)
    }

    pub(crate) fn abort(&self, id: TaskId) {
        self.tasks.end(id);
    }

    pub(crate) fn clear(&self) {
        self.tasks.cleared.set(true);
        let all: Vec<TaskFuture> =
            self.tasks.slots.borrow_mut().iter_mut().filter_map(|slot| slot.future.take()).collect();
        drop(all);
    }

    /// Returns `None`: every task is woken through madsim's wakers.
    pub(crate) fn task_of(&self, _: &Waker) -> Option<TaskId> {
        None
    }

    pub(crate) fn wake(&self, id: TaskId) {
        unreachable!("{id:?} waits with a waker");
    }

    pub(crate) fn run<E: Copy + Debug>(
        &self,
        queue: &EventQueue<E>,
        until_ns: u64,
        after_step: impl Fn() -> bool,
        fire: impl Fn(E),
    ) -> RunEnd {
        self.runtime.block_on(async {
            loop {
                self.settle().await;
                if after_step() {
                    return RunEnd::Stopped;
                }
                let before_ns = queue.now_ns();
                let event = match queue.next(until_ns) {
                    Ok(event) => event,
                    Err(end) => return end,
                };
                if queue.now_ns() > before_ns {
                    sleep(Duration::from_nanos(queue.now_ns() - before_ns)).await;
                }
                fire(event);
            }
        })
    }

    /// Yields to madsim until no task is ready.
    async fn settle(&self) {
        loop {
            let fresh = std::mem::take(&mut *self.tasks.fresh.borrow_mut());
            let has_more = !fresh.is_empty();
            for id in fresh {
                let tasks = self.tasks.clone();
                drop(spawn_local(poll_fn(move |context| tasks.poll(id, context))));
            }
            sleep(SETTLED).await;
            if !has_more && self.tasks.fresh.borrow().is_empty() {
                return;
            }
        }
    }
}

impl Tasks {
    fn add(&self, future: TaskFuture) -> Option<TaskId> {
        if self.cleared.get() {
            return None;
        }
        let mut slots = self.slots.borrow_mut();
        let id = TaskId { slot: slots.len() as u32, generation: 0 };
        slots.push(Slot { future: Some(future), ..Slot::default() });
        self.fresh.borrow_mut().push(id);
        Some(id)
    }

    fn end(&self, id: TaskId) {
        let (future, waker) = {
            let slot = &mut self.slots.borrow_mut()[id.slot as usize];
            slot.has_ended = true;
            (slot.future.take(), slot.waker.take())
        };
        // Drop outside the borrow, because destructors may re-enter the world.
        drop(future);
        // Wake the stub so that it finishes.
        waker.inspect(Waker::wake_by_ref);
    }

    fn poll(&self, id: TaskId, context: &mut Context<'_>) -> Poll<()> {
        let future = {
            let slot = &mut self.slots.borrow_mut()[id.slot as usize];
            slot.waker = Some(context.waker().clone());
            slot.future.take()
        };
        let Some(mut future) = future else { return Poll::Ready(()) };
        let poll = future.as_mut().poll(context);
        let ended = {
            let slot = &mut self.slots.borrow_mut()[id.slot as usize];
            slot.has_ended |= poll.is_ready();
            if slot.has_ended {
                slot.waker = None;
                Some(future)
            } else {
                slot.future = Some(future);
                None
            }
        };
        if ended.is_some() { Poll::Ready(()) } else { Poll::Pending }
    }
}
