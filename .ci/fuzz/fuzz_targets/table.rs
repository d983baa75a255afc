//! Reading and checking CSV must not panic.

#![no_main]

mod common;

libfuzzer_sys::fuzz_target!(|text: &[u8]| common::check("Title\n", text));
