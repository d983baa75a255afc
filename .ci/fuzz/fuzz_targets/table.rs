//! Reading and checking CSV must not panic.

#![no_main]

mod check_text;

libfuzzer_sys::fuzz_target!(|text: &[u8]| check_text::check("Title\n", text));
