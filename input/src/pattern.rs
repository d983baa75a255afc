//! Built-in regular expressions.

/// Returns a regular expression that is compiled on its first use.
#[macro_export]
macro_rules! internal_pattern {
    ($($text:literal),+ $(,)?) => {{
        static PATTERN: std::sync::LazyLock<regex::Regex> =
            std::sync::LazyLock::new(|| regex::Regex::new(concat!($($text),+)).expect("the pattern is valid"));
        &*PATTERN
    }};
}
pub use internal_pattern as pattern;
