//! Colour on terminals. Meaning is never carried by colour alone.

use anstyle::{AnsiColor, Style};

use crate::signal::{Label, Signal};

/// Text styles that can be disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Paint {
    on: bool,
}

impl Paint {
    /// Creates the styles, which have no effect unless `on`.
    pub fn new(on: bool) -> Self {
        Paint { on }
    }

    /// Styles an anomaly or failure.
    pub fn harm(self, text: &str) -> String {
        self.apply(AnsiColor::Red.on_default().bold(), text)
    }

    /// Styles a passing result.
    pub fn good(self, text: &str) -> String {
        self.apply(AnsiColor::Green.on_default(), text)
    }

    /// Styles an inconclusive result.
    pub fn doubt(self, text: &str) -> String {
        self.apply(AnsiColor::Yellow.on_default(), text)
    }

    /// Styles a heading.
    pub fn strong(self, text: &str) -> String {
        self.apply(Style::new().bold(), text)
    }

    /// Styles secondary text.
    pub fn faint(self, text: &str) -> String {
        self.apply(Style::new().dimmed(), text)
    }

    /// Styles a label by its signal.
    pub fn label(self, label: &Label) -> String {
        match label.signal {
            None => label.text.clone(),
            Some(Signal::Pass) => self.good(&label.text),
            Some(Signal::Warn | Signal::Unknown) => self.doubt(&label.text),
            Some(Signal::Fail) => self.harm(&label.text),
        }
    }

    fn apply(self, style: Style, text: &str) -> String {
        if self.on && !text.is_empty() { format!("{style}{text}{style:#}") } else { text.to_owned() }
    }
}
