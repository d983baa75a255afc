//! Reads the stacks that a Go program prints when it aborts.
//!
//! ```text
//! goroutine 1 gp=0xc000002380 m=nil [IO wait]:
//! main.debit({0x7a1c40, 0xc000012345})
//!     /src/shop/debit.go:41 +0x1d fp=0xc00006ff50 sp=0xc00006fe88 pc=0x5a31dd
//! ```

use std::fs;

use fencepost_input::pattern::pattern;

use crate::record::stack::{Frame, Stack};

/// Returns `true` if the Go linker has made a process's executable.
pub(super) fn is_go(process: u32) -> bool {
    const SECTION: &str = r"\.go\.buildinfo\x00";
    let executable = fs::read(format!("/proc/{process}/exe")).unwrap_or_default();
    regex::bytes::Regex::new(SECTION).is_ok_and(|section| section.is_match(&executable))
}

/// Returns the stack of each goroutine. The files of Go's own library get relative paths, and so count as no
/// source.
pub(super) fn stacks(dump: &str) -> Vec<Stack> {
    let library = pattern!(r"(?m)^\t(.*/)runtime/proc\.go:").captures(dump).map(|found| found[1].to_owned());
    let frames = |goroutine: &str| {
        // The line that started a goroutine is not one that it is running.
        let running = goroutine.split("\ncreated by ").next().unwrap_or_default();
        let frame = |found: regex::Captures<'_>| {
            let file = library.as_ref().and_then(|root| found[2].strip_prefix(root)).unwrap_or(&found[2]);
            let function = found[1].rsplit('/').next()?.split_once('.')?.1.to_owned();
            Some(Frame { file: file.into(), line: found[3].parse().ok()?, function })
        };
        pattern!(r"(?m)^(\S+)\(.*\)\n\t(.*):(\d+)").captures_iter(running).filter_map(frame).collect()
    };
    dump.split("\ngoroutine ").skip(1).map(frames).collect()
}

#[test]
fn a_goroutine_has_its_running_frames_without_the_paths_of_the_library() {
    let dump = "SIGABRT: abort\n\ngoroutine 7 [IO wait]:\nruntime.gopark(0x0?)\n\t/opt/go/src/runtime/proc.go:435 +0xce\n\
                example.com/shop.(*Till).debit(...)\n\t/src/till.go:41\ncreated by main.main in goroutine 1\n\t/src/main.go:9 +0x25\n";
    let [stack] = &stacks(dump)[..] else { panic!("one goroutine") };
    let rows: Vec<_> =
        stack.iter().map(|frame| (frame.file.to_str().unwrap(), frame.line, &*frame.function)).collect();
    assert_eq!(rows, [("runtime/proc.go", 435, "gopark"), ("/src/till.go", 41, "(*Till).debit")]);
}
