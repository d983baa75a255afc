//! The counterpart of `supervisor.rs` for systems without seccomp.

use std::path::Path;
use std::sync::Arc;

use super::{Interceptor, Policy, Unwatchable};

pub(super) fn start(_: &Interceptor, _: Arc<dyn Policy>) -> Result<(), Unwatchable> {
    Err(Unwatchable {
        reason: "that needs Linux on x86-64 or ARM64".to_owned(),
        remedy: Some("run the audit in a Linux container or virtual machine"),
    })
}

pub(super) fn as_owner<T>(_: u32, read: impl Fn() -> std::io::Result<T>) -> std::io::Result<T> {
    read()
}

pub(super) fn denied_privileges(_: &Interceptor, _: &Path) -> Option<&'static str> {
    None
}
