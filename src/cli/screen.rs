//! Prints to the terminal: results on stdout, and progress, notes and errors on stderr.
//!
//! Text can quote a user's files and logs, so control characters and CI commands in it are escaped on the way out.

use std::io::{self, ErrorKind, Write};

use anstream::ColorChoice;
use clap::ValueEnum;
use fencepost_input::escape;
use fencepost_input::secrets::Secrets;
use fencepost_input::shell::Program;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::pace::Work;
use terminal_size::Width;

use super::program;
use super::progress::Progress;

/// The value of `--color`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ColorMode {
    /// On a terminal that can show them, unless NO_COLOR is set
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// The reader closed stdout. The command stops without reporting an error.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClosedPipe;

impl std::fmt::Display for ClosedPipe {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("stdout was closed")
    }
}

impl std::error::Error for ClosedPipe {}

/// The output streams and their display settings.
#[derive(Debug)]
pub(super) struct Screen {
    /// Maximum line width, in columns.
    pub(super) width: usize,
    /// Whether stdout shows colours.
    pub(super) colour: bool,
    /// Whether stderr shows colours.
    error_colour: bool,
    quiet: bool,
    /// The secrets that are masked in errors, or `None` if the command starts no program of the user.
    secrets: Option<Secrets>,
    /// The invocation that prefixes suggested commands.
    pub(super) program: Program,
}

/// Width when neither the terminal nor `COLUMNS` provides one.
const DEFAULT_WIDTH: usize = 80;
/// Text is wrapped for at least this width, however narrow the terminal is.
const MIN_WIDTH: usize = 40;
/// Longer lines are hard to read, however wide the terminal is.
const MAX_WIDTH: usize = 140;

impl Screen {
    pub(super) fn new(when: ColorMode, quiet: bool) -> Self {
        let colours = |automatic: ColorChoice| match when {
            ColorMode::Always => true,
            ColorMode::Never => false,
            ColorMode::Auto => automatic != ColorChoice::Never,
        };
        Screen {
            width: width(),
            colour: colours(anstream::AutoStream::choice(&io::stdout())),
            error_colour: colours(anstream::AutoStream::choice(&io::stderr())),
            quiet,
            secrets: None,
            program: program::started(),
        }
    }

    /// Writes to stdout, with control characters and CI commands escaped.
    pub(super) fn print(&self, text: &str) -> anyhow::Result<()> {
        self.print_verbatim(&escape::terminal(text, self.colour))
    }

    /// Writes to stdout and flushes. Fails with [`ClosedPipe`] if the reader has closed it.
    pub(super) fn print_verbatim(&self, text: &str) -> anyhow::Result<()> {
        let mut stdout = io::stdout().lock();
        match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Err(ClosedPipe.into()),
            Err(error) => Err(anyhow::Error::new(error).context("cannot write to stdout")),
        }
    }

    /// Masks secrets in later errors, including those in the environment and the arguments of this process.
    pub(super) fn redact_errors(&mut self) -> &Secrets {
        let secrets = self.secrets.insert(Secrets::inherited().clone());
        std::env::args_os().for_each(|argument| secrets.learn(&argument.to_string_lossy()));
        secrets
    }

    /// Prints commands for GitHub Actions. It reads them from stderr too, which leaves stdout to a document.
    pub(super) fn annotate(&self, commands: &str) {
        let _ = io::stderr().write_all(commands.as_bytes());
    }

    /// Prints a warning to stderr, even if `--quiet` is set.
    pub(super) fn warn(&self, message: &str) {
        let text = wrapped(&format!("warning: {message}"), self.width, "", "  ");
        let _ = writeln!(io::stderr(), "{}", escape::terminal(&text, false));
    }

    /// Prints an error to stderr.
    pub(super) fn error(&self, message: &str) {
        let message = self.secrets.as_ref().map_or(message.to_owned(), |secrets| secrets.redact(message));
        // Rewrite suggested commands to match how the program was invoked.
        let message = message.replace("`fencepost ", &format!("`{} ", self.program));
        let label = if self.error_colour { "\u{1b}[1;31merror\u{1b}[0m" } else { "error" };
        // Rendered diagnostics already have a label.
        let text = if anstream::adapter::strip_str(&message).to_string().trim_start().starts_with("error") {
            format!("{message}\n")
        } else {
            format!("{label}: {message}\n")
        };
        // A closed stderr cannot be reported.
        let _ = io::stderr().write_all(escape::terminal(&text, self.error_colour).as_bytes());
    }

    /// Prints a note to stderr, unless `--quiet` is set.
    pub(super) fn note(&self, message: &str) {
        if !self.quiet {
            let _ = writeln!(io::stderr(), "{}", escape::terminal(message, false));
        }
    }

    /// Prints each note as a wrapped paragraph, as [`Screen::note`] does.
    pub(super) fn notes(&self, notes: &[String]) {
        for note in notes {
            self.note(&wrapped(note, self.width, "", "  "));
        }
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Whether errors may be coloured.
    pub(super) fn error_colour(&self) -> bool {
        self.error_colour
    }

    /// Starts reporting the progress of `work`.
    pub(super) fn progress(&self, work: Work) -> Progress {
        Progress::of(work, self.quiet)
    }
}

fn width() -> usize {
    let terminal =
        terminal_size::terminal_size_of(io::stdout()).map(|(Width(columns), _)| usize::from(columns));
    let from_env = || std::env::var("COLUMNS").ok()?.parse().ok();
    terminal.or_else(from_env).unwrap_or(DEFAULT_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH)
}
