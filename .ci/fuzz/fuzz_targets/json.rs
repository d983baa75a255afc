//! Reading and checking JSON, in any encoding or compression, must not panic.

#![no_main]

mod common;

use fencepost_linear::formats::{Format, Reader};

libfuzzer_sys::fuzz_target!(|text: &[u8]| {
    common::check("", text);
    Reader::of(text, Format::Jsonl).for_each(drop);
});
