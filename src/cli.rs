//! The command line. Call [`run`] from your own `main` to use every command with custom locks.

mod audit;
mod check;
mod hunt;
mod input;
mod interrupt;
mod list;
mod live;
mod loading;
mod manual;
mod matrix;
mod merge;
mod output;
mod overrides;
mod program;
mod progress;
mod replay;
mod report;
mod review;
mod scenario;
mod screen;
mod steps;
mod subject;
mod suite;
mod teach;
mod trace;
mod values;
mod vary;
mod welcome;

use std::io::ErrorKind;
use std::process::ExitCode;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use fencepost_models::catalogue::Catalogue;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::execution::runner::RunError;
use fencepost_sim::EngineKind;

use screen::{ClosedPipe, ColorMode, Screen};

#[derive(Debug, Parser)]
#[command(name = "fencepost", version = env!("FENCEPOST_VERSION"), about = welcome::ABOUT)]
#[command(max_term_width = 100, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    common: Common,
}

const EXIT_CODES: &str = "\
Exit codes:
  0    the results are as expected
  1    a safety expectation or --require failed, or a violation was found
  2    bad input or usage
  3    only liveness expectations or availability checks failed
  5    inconclusive
  70   internal error
  130  interrupted by Ctrl-C, SIGTERM or SIGHUP";

/// Flags shared by all commands.
#[derive(Clone, Copy, Debug, Args)]
struct Common {
    /// Number of threads, at most one per processor and per run [default: 0, the maximum]
    #[arg(long, global = true, value_name = "N", default_value_t = 0, hide_default_value = true,
        value_parser = values::threads, allow_negative_numbers = true)]
    threads: usize,
    /// Print only results and errors, without progress or hints
    #[arg(long, short, global = true)]
    quiet: bool,
    /// When to use colours
    #[arg(long, global = true, value_enum, value_name = "WHEN", default_value_t = ColorMode::Auto, hide_default_value = true)]
    color: ColorMode,
}

impl Common {
    /// Returns the requested thread count, capped at the number of processors.
    fn threads(self) -> usize {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        if self.threads == 0 { processors } else { self.threads.min(processors) }
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a scenario over its seeds and summarize the anomalies
    Scenario(scenario::Arguments),
    /// Test a design and say how to fix it, or find the causes of a symptom
    Review(review::Arguments),
    /// Search for the faults that break a lock
    Hunt(hunt::Arguments),
    /// Run a scenario on real servers, with a real lock library
    Live(live::Arguments),
    /// Test your own job or a real lock library, by faulting each of its requests
    Audit(Box<audit::Arguments>),
    /// Look up scenarios, locks, libraries, faults and settings
    List(list::Arguments),
    /// Narrate one run step by step
    Replay(replay::Arguments),
    /// Write saved runs as an HTML page, comparing two side by side
    Report(report::Arguments),
    /// Learn how locks fail, in interactive lessons
    Teach(teach::Arguments),
    /// Find overlapping holders in logs, or check a recorded history for linearizability
    Check(check::Arguments),
    /// Compare typical locks under each class of fault
    Matrix(matrix::Arguments),
    /// Check a directory of scenario and design files, as in CI
    Suite(suite::Arguments),
    /// Join the results of shards that ran on several machines
    Merge(merge::Arguments),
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
        let screen = Screen::new(ColorMode::Auto, false);
        screen.error(
            "this build enables the madsim cross-check but does not include madsim\n\
             use `cargo madsim scenario gc-pause` with RUSTFLAGS unset, because it overrides the required \
             flags",
        );
        return ExitCode::from(Exit::BadInput.code());
    }
    let definition = welcome::with_questions(Cli::command(), &Screen::new(ColorMode::Auto, false));
    let cli = match definition.try_get_matches().and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        // A usage error quotes the arguments, so it goes through `Screen`, which escapes them.
        Err(error) if error.use_stderr() => {
            Screen::new(ColorMode::Auto, false).error(error.render().to_string().trim_end());
            return ExitCode::from(Exit::BadInput.code());
        }
        // clap returns the text of --help and --version as an error too.
        Err(help) => {
            let write_failed = help.print().is_err_and(|error| error.kind() != ErrorKind::BrokenPipe);
            return ExitCode::from(if write_failed { Exit::BadInput.code() } else { 0 });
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
        Some(Command::Review(arguments)) => review::run(arguments, threads, &mut screen),
        Some(Command::Hunt(arguments)) => hunt::run(arguments, threads, &mut screen),
        Some(Command::Live(arguments)) => live::run(arguments, threads, &mut screen),
        Some(Command::Audit(arguments)) => audit::run(arguments, threads, &mut screen),
        Some(Command::Merge(arguments)) => merge::run(arguments, &mut screen),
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
