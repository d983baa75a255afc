//! The native engine, which polls tasks in wake-up order.
//!
//! It uses no threads, OS time, hashing or floating point. A task that waits with its own waker is woken
//! directly by ID. Combinators need a real `Waker`; these are safe because each one only queues the task's ID
//! with the engine that created it.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Wake, Waker};

use super::{EventQueue, RunEnd, TaskFuture, TaskId};

pub(crate) struct Native {
    tasks: RefCell<Tasks>,
    /// Set permanently when the world is dropped, to reject further spawns.
    cleared: Cell<bool>,
    /// The most recently polled task and the data pointer of its waker.
    polled: Cell<(TaskId, *const ())>,
    woken: Arc<Woken>,
}

#[derive(Default)]
struct Tasks {
    slots: Vec<Slot>,
    free: Vec<u32>,
    /// The run queue, in wake-up order. A task is pending in it at most once.
    ready: Vec<TaskId>,
    /// Number of entries of `ready` already consumed.
    polled: usize,
}

struct Slot {
    generation: u32,
    is_ready: bool,
    /// `None` while the task is being polled and after it has ended.
    task: Option<Box<Task>>,
}

struct Task {
    future: TaskFuture,
    waker: Waker,
}

impl Native {
    pub(crate) fn new() -> Self {
        Native {
            tasks: RefCell::default(),
            cleared: Cell::new(false),
            polled: Cell::new((TaskId { slot: 0, generation: 0 }, ptr::null())),
            woken: Arc::default(),
        }
    }

    pub(crate) fn spawn(&self, future: TaskFuture) -> Option<TaskId> {
        if self.cleared.get() {
            return None;
        }
        let id = self.tasks.borrow_mut().add(|id| {
            let waker = Waker::from(Arc::new(TaskWaker { id, woken: self.woken.clone() }));
            Box::new(Task { future, waker })
        });
        self.wake(id);
        Some(id)
    }

    pub(crate) fn abort(&self, id: TaskId) {
        let task = self.tasks.borrow_mut().end(id);
        // Drop outside the borrow, because destructors may re-enter the world.
        drop(task);
    }

    pub(crate) fn clear(&self) {
        self.cleared.set(true);
        let mut all = Vec::new();
        for slot in &mut self.tasks.borrow_mut().slots {
            slot.generation += 1;
            all.extend(slot.task.take());
        }
        drop(all);
    }

    pub(crate) fn task_of(&self, waker: &Waker) -> Option<TaskId> {
        let (task, data) = self.polled.get();
        ptr::eq(waker.data(), data).then_some(task)
    }

    #[inline(always)]
    pub(crate) fn wake(&self, id: TaskId) {
        let mut tasks = self.tasks.borrow_mut();
        self.woken.drain_into(&mut tasks);
        tasks.wake(id);
    }

    pub(crate) fn run<E: Copy + Debug>(
        &self,
        queue: &EventQueue<E>,
        until_ns: u64,
        after_step: impl Fn() -> bool,
        fire: impl Fn(E),
    ) -> RunEnd {
        loop {
            self.poll_all(queue);
            if after_step() {
                return RunEnd::Stopped;
            }
            match queue.next(until_ns) {
                Ok(event) => fire(event),
                Err(end) => return end,
            }
        }
    }

    /// Polls tasks until none is ready.
    #[inline]
    fn poll_all<E: Copy + Debug>(&self, queue: &EventQueue<E>) {
        let mut tasks = self.tasks.borrow_mut();
        loop {
            self.woken.drain_into(&mut tasks);
            let Some((id, mut task)) = tasks.next() else { return };
            drop(tasks);
            queue.count_step();
            self.polled.set((id, task.waker.data()));
            let poll = task.future.as_mut().poll(&mut Context::from_waker(&task.waker));
            tasks = self.tasks.borrow_mut();
            let slot = &mut tasks.slots[id.slot as usize];
            if slot.generation == id.generation && poll.is_pending() {
                slot.task = Some(task);
            } else {
                tasks.end(id);
                drop(tasks);
                drop(task);
                tasks = self.tasks.borrow_mut();
            }
        }
    }
}

impl Tasks {
    fn add(&mut self, task: impl FnOnce(TaskId) -> Box<Task>) -> TaskId {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot { generation: 0, is_ready: false, task: None });
            self.slots.len() as u32 - 1
        });
        let entry = &mut self.slots[slot as usize];
        assert!(entry.task.is_none(), "the task slot is already in use");
        let id = TaskId { slot, generation: entry.generation };
        entry.task = Some(task(id));
        id
    }

    /// Frees a task's slot and returns the task. Returns `None` if it has already ended or is being polled.
    fn end(&mut self, id: TaskId) -> Option<Box<Task>> {
        let slot = &mut self.slots[id.slot as usize];
        if slot.generation != id.generation {
            return None;
        }
        (slot.generation, slot.is_ready) = (id.generation + 1, false);
        self.free.push(id.slot);
        slot.task.take()
    }

    #[inline(always)]
    fn wake(&mut self, id: TaskId) {
        let slot = &mut self.slots[id.slot as usize];
        if slot.generation == id.generation && !slot.is_ready {
            slot.is_ready = true;
            self.ready.push(id);
        }
    }

    /// Takes the next ready task out of its slot.
    #[inline]
    fn next(&mut self) -> Option<(TaskId, Box<Task>)> {
        while let Some(&id) = self.ready.get(self.polled) {
            self.polled += 1;
            let slot = &mut self.slots[id.slot as usize];
            if slot.generation == id.generation {
                slot.is_ready = false;
                return Some((id, slot.task.take().expect("the task is not being polled")));
            }
        }
        self.ready.clear();
        self.polled = 0;
        None
    }
}

/// Tasks woken through a `Waker`.
#[derive(Default)]
struct Woken {
    tasks: Mutex<Vec<TaskId>>,
    /// Whether `tasks` is non-empty. Avoids locking an empty list.
    any: AtomicBool,
}

impl Woken {
    /// Moves the woken tasks to the run queue, behind those already woken by ID.
    #[inline]
    fn drain_into(&self, tasks: &mut Tasks) {
        if self.any.load(Ordering::Acquire) {
            self.drain_slow(tasks);
        }
    }

    #[inline(never)]
    fn drain_slow(&self, tasks: &mut Tasks) {
        self.any.store(false, Ordering::Release);
        let mut woken = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        woken.drain(..).for_each(|id| tasks.wake(id));
    }
}

struct TaskWaker {
    id: TaskId,
    woken: Arc<Woken>,
}

impl Wake for TaskWaker {
    #[inline(always)]
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.woken.tasks.lock().unwrap_or_else(PoisonError::into_inner).push(self.id);
        self.woken.any.store(true, Ordering::Release);
    }
}
