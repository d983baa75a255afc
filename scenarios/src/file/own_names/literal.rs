//! Writes a duration so that it can be pasted into the code that configures a library.

use fencepost_input::quantity::{MS, Span};
use fencepost_models::catalogue::library::Literal;

/// A unit's length in milliseconds, its suffix in a string, its name, and its name in Java's `Duration`.
type Unit = (u64, &'static str, &'static str, &'static str);

const MILLISECOND: Unit = (1, "ms", "Millisecond", "Millis");
const SECOND: Unit = (1_000, "s", "Second", "Seconds");
const UNITS: [Unit; 3] = [(3_600_000, "h", "Hour", "Hours"), (60_000, "m", "Minute", "Minutes"), SECOND];

/// Returns the upper end of `span`, or both ends if the setting takes two, rounded up to what the library can express.
pub fn as_literal(literal: Literal, span: Span) -> String {
    let ms = span.high.unsigned_abs().div_ceil(MS.unsigned_abs());
    // Several settings can share a `TimeUnit`, which is usually seconds.
    let units = if literal == Literal::JavaTimeUnit { &[SECOND][..] } else { &UNITS };
    let whole = units.iter().find(|(unit_ms, ..)| ms.is_multiple_of(*unit_ms) && ms > 0);
    let (unit_ms, suffix, name, java_name) = whole.unwrap_or(&MILLISECOND);
    let count = ms / unit_ms;
    match literal {
        Literal::Milliseconds => ms.to_string(),
        Literal::Seconds if !ms.is_multiple_of(1_000) => {
            format!("{}.{:03}", ms / 1_000, ms % 1_000).trim_end_matches('0').to_owned()
        }
        Literal::Seconds | Literal::WholeSeconds => ms.div_ceil(1_000).to_string(),
        Literal::ShedLockString | Literal::GoString => format!("\"{count}{suffix}\""),
        Literal::GoDuration => format!("{count}*time.{name}"),
        Literal::JavaDuration => format!("Duration.of{java_name}({count})"),
        Literal::JavaTimeUnit => format!("{count}L with TimeUnit.{}S", name.to_uppercase()),
        Literal::TimeSpan => format!("TimeSpan.From{name}s({count})"),
        Literal::TimeSpans => {
            [span.low, span.high].map(|ns| as_literal(Literal::TimeSpan, Span::exactly(ns))).join(", ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_written_as_its_library_reads_it() {
        for (literal, ms, expected) in [
            (Literal::ShedLockString, 198_100, "\"198100ms\""),
            (Literal::ShedLockString, 360_000, "\"6m\""),
            (Literal::Milliseconds, 60_000, "60000"),
            (Literal::Seconds, 1_050, "1.05"),
            (Literal::Seconds, 3_000_000, "3000"),
            (Literal::WholeSeconds, 7_500, "8"),
            (Literal::GoString, 90_000, "\"90s\""),
            (Literal::GoDuration, 7_200_000, "2*time.Hour"),
            (Literal::JavaDuration, 100, "Duration.ofMillis(100)"),
            (Literal::JavaTimeUnit, 120_000, "120L with TimeUnit.SECONDS"),
            (Literal::TimeSpan, 50_000, "TimeSpan.FromSeconds(50)"),
        ] {
            assert_eq!(as_literal(literal, Span::exactly(ms * MS)), expected);
        }
    }
}
