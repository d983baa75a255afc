use std::time::Duration;

use fencepost_input::source::Source;
use fencepost_linear::engine::Budget;
use fencepost_logs::Options;

/// Checks `prefix`, which selects the format, followed by `text`. The length of the text selects the options.
pub fn check(prefix: &str, text: &[u8]) {
    let bytes = [prefix.as_bytes(), text].concat();
    let mut options = Options::default();
    options.budget = Budget { time: Duration::from_millis(50), memory: 64 << 20 };
    options.clock_skew_ns = (text.len() % 5 == 0).then_some(1_000_000);
    if prefix.is_empty() && text.starts_with(b"~") {
        options.patterns = vec![r"(?:(?<acquire>got)|(?<release>put))(?<fail>!)? (?<lock>\S+)".to_owned()];
    }
    let files = if text.len() % 7 == 0 { 2 } else { 1 };
    let _ = fencepost_logs::check(&["a", "b"].map(|name| Source::bytes(name, &bytes))[..files], &options);
}
