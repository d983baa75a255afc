//! Parsing and checking arbitrary input in this format must not panic.

#![no_main]

use std::io::Cursor;
use std::time::Duration;

use fencepost_linear::engine::Budget;
use fencepost_linear::formats::{Format, Reader};
use fencepost_linear::judge::{CheckOptions, judge};

libfuzzer_sys::fuzz_target!(|text: &[u8]| {
    let budget = Budget { time: Duration::from_millis(50), memory: 64 << 20 };
    let question = CheckOptions { budget, ..CheckOptions::default() };
    let _ = judge(|| Ok(Reader::of(Cursor::new(text), Format::Jsonl)), &question);
});
