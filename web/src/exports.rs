//! The functions that `page/worker.js` calls. Text travels in both directions through one buffer.

#![allow(unsafe_code, reason = "`no_mangle` only; these names collide with no other symbol")]

use std::cell::RefCell;

thread_local! {
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Makes a panic leave its message in the buffer. The instance then traps, and must not be used for another run.
#[unsafe(no_mangle)]
extern "C" fn fencepost_start() {
    std::panic::set_hook(Box::new(|panic| BUFFER.set(panic.to_string().into_bytes())));
}

/// Sets the length of the buffer, so that the caller can write a request into it.
#[unsafe(no_mangle)]
extern "C" fn fencepost_resize(length: usize) {
    BUFFER.set(vec![0; length]);
}

/// Returns the start of the buffer. Any call that replaces its contents can move it.
#[unsafe(no_mangle)]
extern "C" fn fencepost_address() -> *mut u8 {
    BUFFER.with_borrow_mut(|buffer| buffer.as_mut_ptr())
}

#[unsafe(no_mangle)]
extern "C" fn fencepost_length() -> usize {
    BUFFER.with_borrow(Vec::len)
}

/// Puts the [catalogue](crate::catalogue) in the buffer.
#[unsafe(no_mangle)]
extern "C" fn fencepost_catalogue() {
    BUFFER.set(crate::catalogue().into_bytes());
}

/// Replaces the request in the buffer with its response.
#[unsafe(no_mangle)]
extern "C" fn fencepost_respond() {
    let request = BUFFER.take();
    BUFFER.set(crate::respond(&String::from_utf8_lossy(&request)).into_bytes());
}
