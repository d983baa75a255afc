//! Reading pauses must not panic, and a success has at least one pause.

#![no_main]

use fencepost_input::source::Source;
use fencepost_logs::Unit;
use fencepost_logs::pauses::Pauses;

libfuzzer_sys::fuzz_target!(|text: &[u8]| {
    let unit = (text.len() % 5 == 0).then_some(Unit::Milliseconds);
    if let Ok(pauses) = Pauses::read(&[Source::bytes("gc.log", text)], unit) {
        assert!(pauses.durations_ns.first().is_some_and(|ns| *ns >= 0));
    }
});
