//! The counterpart of `unix.rs` for systems without process groups, where no child can start.

use std::fs::Metadata;
use std::io;
use std::path::Path;
use std::process::{Child, Command};
use std::time::SystemTime;

fn unsupported<T>() -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "live runs need Unix signals; on Windows, use WSL"))
}

pub(crate) fn spawn_group(_: &mut Command) -> io::Result<Child> {
    unsupported()
}

pub(super) fn signal_group(_: u32, _: super::Signal) {}

pub(crate) fn signal_process(_: u32, _: super::Signal) {}

pub(crate) fn signal_number(_: super::Signal) -> i32 {
    1
}

pub(crate) fn make_private(_: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn symlink(_: &Path, _: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn changed_at(_: &Metadata) -> SystemTime {
    SystemTime::now()
}

pub(crate) fn has_other_names(_: &Metadata) -> bool {
    true
}

pub(crate) fn exchange(_: &Path, _: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn drop_root(_: &mut Command) {}

pub(crate) fn disown(_: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn forbid_core_dumps() {}

pub(crate) fn raise_file_limit() {}
