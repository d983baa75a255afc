//! The Java virtual machine.

use std::path::PathBuf;

use super::{Result, search_path};

/// The options for a process that lives for seconds, beside many others, and is then killed.
pub const QUICK_START: [&str; 3] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"];

pub fn find() -> Result<PathBuf> {
    super::find("java", &search_path(), "apt install default-jdk-headless   # or: brew install openjdk")
}
