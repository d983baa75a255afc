//! Reading and checking EDN and Jepsen logs must not panic.

#![no_main]

mod check_text;

use fencepost_linear::formats::{Format, Reader};

libfuzzer_sys::fuzz_target!(|text: &[u8]| {
    check_text::check(if text.starts_with(b"{") { "; :process\n" } else { "INFO jepsen\n" }, text);
    Reader::of(text, Format::Edn).for_each(drop);
});
