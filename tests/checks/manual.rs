//! README and the manual.

mod pages;
mod readme;
mod which_lock;
