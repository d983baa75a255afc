//! Somebody else's scheduler and timers under the same world: a second opinion on what our own event loop shows.
//!
//! [madsim](https://github.com/madsim-rs/madsim) polls whatever is ready in an order that it draws, and lets time go on only when
//! nothing is. Its own clock moves with each poll and never stands still between two events, so true time is that of the last event
//! here, as in the native engine: then differences come from the order of tasks alone.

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

/// What becomes ready with one event is done by then, on madsim's clock: that goes on by at most 100 ns with each poll.
const SETTLED: Duration = Duration::from_millis(10);

pub(crate) struct Madsim {
    runtime: Runtime,
    tasks: Rc<Tasks>,
}

/// The tasks of the world. madsim polls a stub for each of them, so that they can be ended here and now.
#[derive(Default)]
struct Tasks {
    slots: RefCell<Vec<Slot>>,
    /// Those that madsim has not heard of.
    fresh: RefCell<Vec<TaskId>>,
    cleared: Cell<bool>,
}

#[derive(Default)]
struct Slot {
    /// Absent while it is polled, and when it has ended.
    future: Option<TaskFuture>,
    /// Wakes the stub.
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

    /// Everybody here is woken by madsim's wakers.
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

    /// Lets madsim do whatever is ready, and what that makes ready.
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
        // Destructors may call into the world: nothing is borrowed now.
        drop(future);
        // The stub ends by itself.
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
