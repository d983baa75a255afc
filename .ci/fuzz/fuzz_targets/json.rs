//! Reading and checking JSON, in any encoding or compression, must not panic.

#![no_main]

mod check_text;

use fencepost_linear::formats::{Format, Reader};

libfuzzer_sys::fuzz_target!(|text: &[u8]| {
    check_text::check("", text);
    Reader::of(text, Format::Jsonl).for_each(drop);
});
