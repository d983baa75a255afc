//! `fencepost audit --job`: runs two instances of a team's own program against each other.
//!
//! This file merges the flags with the job file, and writes the reports. `fencepost-job` does the audit. The
//! command that a report suggests repeats the user's flags, with their secrets replaced by variables.

use std::cell::Cell;
use std::path::{self, Path};

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use fencepost_input::secrets::{Placeholders, Secrets};
use fencepost_input::shell::quoted;
use fencepost_job::report::JobCard;
use fencepost_job::report::addresses::unwatched;
use fencepost_job::settings::{Job, Schedule, Setting, file};
use fencepost_job::{JobAuditor, Operator};
use fencepost_reports::exit::Exit;

use super::progress::Progress;
use crate::cli::interrupt::{self, INTERRUPTED};
use crate::cli::output::{Flag, Outputs};
use crate::cli::program;
use crate::cli::screen::Screen;

#[derive(Debug, Args)]
#[command(next_help_heading = "Your own code (see docs/jobs.md)")]
#[group(id = "own_code", conflicts_with_all = ["library", "client", "lease", "print_design"])]
pub(super) struct JobArguments {
    /// A job file, which holds the settings below. Flags replace its values, and add to its lists
    #[arg(value_name = "FILE.toml")]
    file: Option<String>,
    /// Test a job: a shell command that does its work once, with the servers in REDIS_URL and DATABASE_URL
    #[arg(long, value_name = "COMMAND")]
    job: Option<String>,
    /// Test a Python or Node.js function in a warm process, such as 'billing.tasks:charge [7]' or 'jobs/mail.js:send'. --job then names the interpreter, if it is not python3 or node
    #[arg(long, value_name = "MODULE:FUNCTION [JSON]")]
    call: Option<String>,
    /// An SQL file that creates the tables and rows; repeatable. For MySQL, add --server mysql
    #[arg(long, value_name = "FILE.sql")]
    schema: Vec<String>,
    /// A shell command that prepares the data, such as a framework's migrations. With --call, it can be a function
    #[arg(long, value_name = "COMMAND")]
    setup: Option<String>,
    /// A variable that receives the URL of an HTTP endpoint, whose calls count like writes; repeatable
    #[arg(long, value_name = "VARIABLE")]
    http: Vec<String>,
    /// The body with which that endpoint responds, to all calls or to some; repeatable
    #[arg(long, value_name = "[METHOD PATH] BODY")]
    http_response: Vec<String>,
    /// Refuse connections to anything but the audit's servers and endpoints. This is the default
    #[arg(long, overrides_with = "no_isolate")]
    isolate: bool,
    /// Let the job reach any address that is no database, and run it even where it cannot be watched
    #[arg(long, overrides_with = "isolate")]
    no_isolate: bool,
    /// Let the job reach this host, host:port or Unix socket, whose effects are not compared; repeatable
    #[arg(long, value_name = "ADDRESS")]
    allow_address: Vec<String>,
    /// Let the job change this real file or directory, which is neither compared nor reset; repeatable
    #[arg(long, value_name = "PATH")]
    allow_write: Vec<String>,
    /// Do not compare this table, column, key or JSON field. `*` matches any text; repeatable
    #[arg(long, value_name = "NAME")]
    ignore: Vec<String>,
    /// Compare only this table, column, key, channel or call. `*` matches any text; repeatable
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// A SELECT that must return true after each run, or a shell command that must exit with 0; repeatable
    #[arg(long, value_name = "QUERY|COMMAND")]
    check: Vec<String>,
    /// Treat the job as a service that listens on $PORT, and trigger it with this request, such as 'POST /debits'. {{instance}} in it is 1 or 2
    #[arg(long, value_name = "METHOD PATH [BODY]")]
    request: Option<String>,
    /// A header of that request; repeatable
    #[arg(long, value_name = "NAME: VALUE")]
    header: Vec<String>,
    /// A request, a function or SQL that seeds the started service or logs in. Later requests can use {{NAME.field}}; repeatable
    #[arg(long, value_name = "[NAME =] REQUEST|SQL")]
    prepare: Vec<String>,
    /// Run this command against the job, instead of a second instance. With --call, it can be a function
    #[arg(long, value_name = "COMMAND")]
    rival: Option<String>,
    /// The request that triggers the rival, if that is a service or another route of the same one
    #[arg(long, value_name = "METHOD PATH [BODY]")]
    rival_request: Option<String>,
    /// Count a caution as a failure: kill, lost-response or errors; repeatable or comma-separated
    #[arg(long, value_name = "CONDITION", value_delimiter = ',')]
    require: Vec<String>,
    /// The time after which a run counts as hung [default: 60s]
    #[arg(long, value_name = "DURATION")]
    timeout: Option<String>,
    /// The time for which the rival is left waiting for the lock, to see whether it gives up [default: 65s]
    #[arg(long, value_name = "DURATION")]
    max_wait: Option<String>,
    /// End with the verdict, instead of then trying fixes on the unmodified job
    #[arg(long)]
    no_fixes: bool,
    /// Go on trying fixes after the first that works
    #[arg(long, conflicts_with = "no_fixes")]
    all_fixes: bool,
    /// End the audit after this time, such as 5min, and report what was not tried. That is no pass
    #[arg(long, value_name = "DURATION")]
    budget: Option<String>,
    /// Run only this schedule from a report, such as expiry:3
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Option<Schedule>,
    /// Print these settings as a job file, and run nothing
    #[arg(long, conflicts_with_all = ["schedule", "json", "junit", "markdown", "report"])]
    print: bool,
}

impl JobArguments {
    /// Returns `true` if any of these arguments is given.
    pub(super) fn is_used(&self) -> bool {
        self.file.is_some() || !self.settings().is_empty() || self.schedule.is_some() || self.print
    }

    /// Returns the flags that were given, as settings of a job file. A repeated flag yields one for each value.
    fn settings(&self) -> Vec<(Setting, String)> {
        let isolate = (self.isolate || self.no_isolate).then(|| self.isolate.to_string());
        let [no_fixes, all_fixes] =
            [self.no_fixes, self.all_fixes].map(|is_on| is_on.then(|| true.to_string()));
        let all = [
            (Setting::Job, self.job.as_slice()),
            (Setting::Call, self.call.as_slice()),
            (Setting::Request, self.request.as_slice()),
            (Setting::Rival, self.rival.as_slice()),
            (Setting::RivalRequest, self.rival_request.as_slice()),
            (Setting::Prepare, &self.prepare),
            (Setting::Header, &self.header),
            (Setting::Schema, &self.schema),
            (Setting::Setup, self.setup.as_slice()),
            (Setting::Http, &self.http),
            (Setting::HttpResponse, &self.http_response),
            (Setting::Ignore, &self.ignore),
            (Setting::Only, &self.only),
            (Setting::Check, &self.check),
            (Setting::Require, &self.require),
            (Setting::Timeout, self.timeout.as_slice()),
            (Setting::MaxWait, self.max_wait.as_slice()),
            (Setting::Isolate, isolate.as_slice()),
            (Setting::AllowAddress, &self.allow_address),
            (Setting::AllowWrite, &self.allow_write),
            (Setting::NoFixes, no_fixes.as_slice()),
            (Setting::AllFixes, all_fixes.as_slice()),
            (Setting::Budget, self.budget.as_slice()),
        ];
        all.into_iter()
            .flat_map(|(setting, values)| values.iter().map(move |value| (setting, value.clone())))
            .collect()
    }
}

/// Applies the flags to the job file, and rejects a setting that would have no effect.
fn job_of(flags: &JobArguments, settings: &[(Setting, String)]) -> anyhow::Result<Job> {
    let mut job = match &flags.file {
        Some(path) => Job::load(path)?,
        None if flags.job.is_some() || flags.call.is_some() => Job::default(),
        None => {
            bail!("no job is selected\nadd --job 'COMMAND' or --call MODULE:FUNCTION, or name a job file")
        }
    };
    for (setting, value) in settings {
        let value = match setting {
            Setting::Schema | Setting::AllowWrite => path_for(value, &job)?,
            _ => value.clone(),
        };
        job.set(*setting, &value).map_err(|error| anyhow!("{} {value}: {error}", setting.flag()))?;
    }
    let has_request = job.request.is_some() || job.rival_request.is_some();
    ensure!(
        has_request || job.headers.is_empty(),
        "--header has no effect without a request\nadd --request, or remove it"
    );
    ensure!(
        job.rival.is_some() || job.request.is_some() || !has_request,
        "--rival-request names no service\nadd --request if the job is one, or --rival with the command that starts one"
    );
    ensure!(
        has_request || job.preparations.is_empty(),
        "--prepare needs a service\nadd --request, or prepare the data with --setup"
    );
    ensure!(
        job.responses.is_empty() || !job.endpoints.is_empty(),
        "--http-response has no effect without an endpoint\nadd --http, or remove it"
    );
    Ok(job)
}

/// Resolves a path from the command line against the current directory. One that exists only beside the job file works too.
fn path_for(path: &str, job: &Job) -> std::io::Result<String> {
    let is_beside_file =
        job.directory() == Path::new(".") || !Path::new(path).exists() && job.directory().join(path).exists();
    Ok(if is_beside_file { path.to_owned() } else { path::absolute(path)?.display().to_string() })
}

pub(super) fn run(arguments: &super::Arguments, screen: &mut Screen) -> anyhow::Result<Exit> {
    let flags = &arguments.job;
    let mut settings = flags.settings();
    settings.extend(arguments.subject.server.iter().map(|server| (Setting::Server, server.clone())));
    settings.extend(arguments.allow.iter().map(|name| (Setting::Allow, name.clone())));
    settings.extend(arguments.parallel.map(|count| (Setting::Parallel, count.to_string())));
    let job = job_of(flags, &settings)?;
    if flags.print {
        screen.print(&job.text())?;
        return Ok(Exit::AsExpected);
    }

    let mut auditor = JobAuditor::new(&job)?;
    let outputs = Outputs::open(&arguments.outputs(), auditor.inputs())?;
    if let Some(reason) = auditor.unwatched() {
        screen.warn(&unwatched(reason));
    }
    interrupt::listen()?;
    let progress = Progress::new(screen, "starting the servers, and running the job alone");
    let redacted_flags = |secrets: &Secrets| {
        let mut placeholders = Placeholders::new(secrets, quoted);
        (
            file::arguments(flags.file.as_deref(), &settings, |value| placeholders.quote(value)),
            placeholders.names(),
        )
    };
    if job.request.iter().chain(&job.rival_request).any(|request| request.has_header_in_body()) {
        screen.warn("a request's `name: value` lines are sent as its body. If they are headers, add an empty line after them.");
    }
    // The verdict is printed before the search for fixes, and each fix once it is tested.
    let shown_fixes = Cell::new(None);
    let print_news = |card: &JobCard<'_>, screen: &Screen, is_last: bool| {
        let (shown, &Screen { width, colour, .. }) =
            (shown_fixes.replace(Some(card.audit.fixes.len())), screen);
        let verdict =
            if shown.is_none() { card.text(arguments.verbose, width, colour) } else { String::new() };
        let fixes = card.fixes_text(shown.unwrap_or(0), is_last, arguments.verbose, width, colour);
        let closing =
            if is_last { card.closing_text(arguments.verbose, width, colour) } else { String::new() };
        outputs.print(screen, |_| verdict + &fixes + &closing);
    };
    let operator = Operator {
        stop: &INTERRUPTED,
        stage: &|name| progress.begin(name),
        progress: &|finished, planned| progress.show(finished, planned),
        warn: &|reason| progress.suspend(|| screen.warn(reason)),
        fail: &|when| {
            progress.suspend(|| screen.note(&format!("audit: the job fails {when}; finding the cause")))
        },
        announce: &|audit, secrets| {
            let (words, variables) = &redacted_flags(secrets);
            progress.suspend(|| {
                let command = format!("{} audit {words}", program::started());
                print_news(&JobCard { audit, command, variables }, screen, false);
                if audit.fixes.is_empty() {
                    screen.note("audit: trying fixes on the unmodified job; --no-fixes skips this");
                }
            });
        },
    };
    let audit = auditor.run(flags.schedule, &operator);
    drop(progress);
    let audit = match audit {
        Ok(audit) => audit,
        Err(error) => {
            screen.error(&error.to_string());
            return Ok(error.exit());
        }
    };
    let (words, variables) = &redacted_flags(auditor.secrets());
    // The reports that others will read must not contain the path by which the user started the program.
    let [card, shared] = [program::started(), program::shared()].map(|program| JobCard {
        audit: &audit,
        command: format!("{program} audit {words}"),
        variables,
    });
    outputs.write(Flag::Json, screen, || card.json());
    outputs.try_write(Flag::Junit, screen, || shared.junit());
    outputs.write(Flag::Markdown, screen, || shared.markdown());
    outputs.write(Flag::Report, screen, || shared.page());
    print_news(&card, screen, true);
    if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
        screen.annotate(&shared.annotations(path_in_repository));
    }
    Ok(outputs.report(audit.exit(), screen))
}

/// Returns the path by which GitHub Actions knows a file, or `None` if it is outside the checkout.
fn path_in_repository(file: &str) -> Option<String> {
    let root = std::env::var_os("GITHUB_WORKSPACE").unwrap_or_else(|| ".".into());
    let (root, file) = (Path::new(&root).canonicalize().ok()?, Path::new(file).canonicalize().ok()?);
    Some(file.strip_prefix(root).ok()?.display().to_string())
}
