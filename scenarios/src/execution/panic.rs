//! Turns a panic in a model into a value, so that a command can report it with the scenario that causes it.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether this thread is inside [`caught`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The place of the last caught panic. Only the hook learns it, because the payload lacks it.
    static LOCATION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// A panic that was caught in a model.
pub struct Panic {
    /// The source file and line, or an empty string if the application has replaced the panic hook.
    pub location: String,
    /// The text with which it panicked.
    pub message: String,
}

/// Calls `work` and returns its panic instead of printing it. Panics elsewhere still reach the previous hook.
pub fn caught<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| match info.location().filter(|_| IS_CATCHING.get()) {
            Some(at) => LOCATION.set(format!("{}:{}", at.file(), at.line())),
            None => previous(info),
        }));
    });
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(false);
    result.map_err(|payload| {
        let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned());
        let message = text.or_else(|| payload.downcast_ref::<String>().cloned()).unwrap_or_default();
        Panic { location: LOCATION.take(), message }
    })
}
