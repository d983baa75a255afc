//! The counterpart of `supervisor.rs` for systems without seccomp.

use std::io;
use std::sync::Arc;

use super::{Interceptor, Policy};

pub(super) fn start(_: &Interceptor, _: Arc<dyn Policy>) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "that needs Linux on x86-64 or ARM64"))
}
