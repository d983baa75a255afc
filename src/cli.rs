//! The command line. Call [`run`] from your own `main` to use every command with custom locks.

mod check;
mod example;
mod interrupt;
mod list;
mod manual;
mod matrix;
mod output;
mod program;
mod progress;
mod replay;
mod report;
mod scenario;
mod screen;
mod steps;
mod suite;
mod teach;
mod trace;
mod values;
mod vary;
mod welcome;

use std::io::ErrorKind;
use std::process::ExitCode;

use clap::{Args, CommandFactory, Parser, Subcommand};
use fencepost_models::catalogue::Catalogue;
use fencepost_scenarios::Exit;
use fencepost_scenarios::runner::RunError;
use fencepost_sim::EngineKind;

use screen::{ClosedPipe, Screen, When};

/// Shows, before production does, when a distributed lock lets two holders in and what that costs.
#[derive(Debug, Parser)]
#[command(name = "fencepost", version, max_term_width = 100, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    common: Common,
}

const EXIT_CODES: &str = "\
Exit codes:
  0    as expected
  1    a safety expectation or --require is broken
  2    bad input or usage
  3    only liveness expectations are broken
  5    inconclusive
  70   our own fault
  130  interrupted: by Ctrl-C, SIGTERM or SIGHUP; what was finished is printed";

/// What every command understands.
#[derive(Clone, Copy, Debug, Args)]
struct Common {
    /// Threads that run seeds, at most one for each processor and each run; 0 means as many as that
    #[arg(long, global = true, value_name = "N", default_value_t = 0, hide_default_value = true,
        value_parser = values::threads, allow_negative_numbers = true)]
    threads: usize,
    /// No progress, nothing on stderr but errors, and of a scenario the answer alone
    #[arg(long, short, global = true)]
    quiet: bool,
    /// When to use colours
    #[arg(long, global = true, value_enum, value_name = "WHEN", default_value_t = When::Auto, hide_default_value = true)]
    color: When,
}

impl Common {
    /// How many threads to use at most: more than there are processors would only stand in each other's way.
    fn threads(self) -> usize {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        if self.threads == 0 { processors } else { self.threads.min(processors) }
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a scenario over its seeds: table, verdicts, and a command that shows one failure
    Scenario(scenario::Arguments),
    /// List what there is
    List(list::Arguments),
    /// Tell one run step by step
    Replay(replay::Arguments),
    /// Show runs that were saved on a page: two of them side by side
    Report(report::Arguments),
    /// Learn what can go wrong with locks: a question, a run that answers it, one thing changed
    Teach(teach::Arguments),
    /// Check a history that was recorded elsewhere: could it have happened, and if not, why not?
    Check(check::Arguments),
    /// Run typical locks under every kind of fault, and say which to take for what
    Matrix(matrix::Arguments),
    /// Run all scenarios against their expectations, each one twice: for CI
    Suite(suite::Arguments),
    /// Print a completion script for a shell
    Completions {
        /// The shell to complete for
        shell: clap_complete::Shell,
    },
    /// Print a manual page in roff format
    Man {
        /// The command to describe [default: an overview of all commands]
        command: Option<String>,
    },
}

/// Installs the locks of `catalogue`, runs the command in the process arguments and returns its exit code.
pub fn run(catalogue: Catalogue) -> ExitCode {
    if EngineKind::is_half_built() {
        let screen = Screen::new(When::Auto, false);
        screen.error(
            "this program was built for a second opinion by madsim, and has none in it\n\
             use `cargo madsim scenario gc-pause`, and leave RUSTFLAGS unset: it replaces the flags that this needs",
        );
        return ExitCode::from(Exit::BadInput.code());
    }
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are no errors, and a closed pipe is none either.
            let is_lost = error.print().is_err_and(|error| error.kind() != ErrorKind::BrokenPipe);
            return ExitCode::from(if error.use_stderr() || is_lost { Exit::BadInput.code() } else { 0 });
        }
    };
    let threads = cli.common.threads();
    let mut screen = Screen::new(cli.common.color, cli.common.quiet);
    if let Err(error) = catalogue.install() {
        screen.error(&error.to_string());
        return ExitCode::from(Exit::BadInput.code());
    }
    let result = match &cli.command {
        None => welcome::run(&mut screen),
        Some(Command::Scenario(arguments)) => scenario::run(arguments, threads, &mut screen),
        Some(Command::List(arguments)) => list::run(arguments, &mut screen),
        Some(Command::Replay(arguments)) => replay::run(arguments, &mut screen),
        Some(Command::Report(arguments)) => report::run(arguments, &mut screen),
        Some(Command::Teach(arguments)) => teach::run(arguments, &mut screen),
        Some(Command::Check(arguments)) => check::run(arguments, threads, &mut screen),
        Some(Command::Matrix(arguments)) => matrix::run(arguments, threads, &mut screen),
        Some(Command::Completions { shell }) => manual::completions(Cli::command(), *shell, &mut screen),
        Some(Command::Man { command }) => manual::man(Cli::command(), command.as_deref(), &mut screen),
        Some(Command::Suite(arguments)) => suite::run(arguments, threads, &mut screen),
    };
    match result {
        Ok(code) => ExitCode::from(code),
        Err(error) if error.is::<ClosedPipe>() => ExitCode::SUCCESS,
        Err(error) => {
            screen.error(&format!("{error:#}"));
            let exit = error.downcast_ref().map_or(Exit::BadInput, RunError::exit);
            ExitCode::from(exit.code())
        }
    }
}
