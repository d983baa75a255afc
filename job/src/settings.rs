//! The settings of `fencepost audit --job`, which tests a team's own program by running two instances of it at once.
//!
//! Each [`Setting`] is both a flag and a key of a job file. Both go through [`Job::set`], so they accept the same
//! values, and [`Job::values`] is its inverse.

pub mod address;
mod allowance;
mod condition;
pub mod file;
mod function;
mod request;
mod schedule;

use std::path::{Path, PathBuf};
use std::time::Duration;

use fencepost_input::quantity::{self, Kind, nanos, written_duration};
use fencepost_reports::storage::Storage;

use address::AddressPattern;
pub use allowance::Allowance;
pub use condition::Condition;
pub(crate) use function::Language;
pub use request::{CannedResponse, Preparation, Trigger, fill_placeholders, is_query};
pub use schedule::{Schedule, Switches};

/// The most experiments that can run at once.
const PARALLEL_MAX: usize = 64;

/// The settings of a job's audit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// The shell command that runs the job once, or starts the service. For a function it starts the interpreter,
    /// and can be empty.
    pub command: String,
    /// The request that makes a service run the job, or the call of the function.
    pub request: Option<Trigger>,
    /// The command of a different job that competes with it.
    pub rival: Option<String>,
    /// The request or the call that triggers the rival.
    pub rival_request: Option<Trigger>,
    /// The steps that seed a service or log in to it, in order.
    pub preparations: Vec<Preparation>,
    /// The header lines of all requests.
    pub headers: Vec<String>,
    /// PostgreSQL or MySQL.
    pub database: Storage,
    /// The SQL files that prepare the database, in order.
    pub(crate) schemas: Vec<String>,
    /// The shell command that prepares the data, after those files.
    pub(crate) setup: Option<String>,
    /// The call of a function that does so instead. It is the first step, and has the name `setup`.
    pub(crate) setup_step: Option<Preparation>,
    /// The variables that each receive the URL of a recording HTTP endpoint.
    pub endpoints: Vec<String>,
    /// The bodies with which those respond.
    pub responses: Vec<CannedResponse>,
    /// The tables, columns, keys and fields that are not compared.
    pub(crate) ignored: Vec<String>,
    /// The only tables, columns and keys that are compared, or none to compare all.
    pub(crate) selected: Vec<String>,
    /// The queries and shell commands that must succeed after each run.
    pub(crate) checks: Vec<String>,
    /// The conditions under which a failure is accepted.
    pub(crate) allowed: Vec<Condition>,
    /// The kinds of behaviour that are accepted under any condition.
    pub(crate) allowances: Vec<Allowance>,
    /// The cautions that count as failures.
    pub(crate) required: Vec<Condition>,
    /// The time after which a run counts as hung.
    pub timeout: Duration,
    /// The time for which a rival may wait for the lock, to see whether it gives up.
    pub(crate) max_wait: Duration,
    /// The user's choice of isolation, or `None` for the default. See [`Job::is_isolated`].
    pub(crate) isolation: Option<bool>,
    /// The addresses outside the audit that may be reached.
    pub(crate) allowed_addresses: Vec<AddressPattern>,
    /// The user's files and directories that the job may really change.
    pub(crate) writable_paths: Vec<String>,
    /// Whether the audit ends with its verdict, and tries no fix.
    pub(crate) skips_fixes: bool,
    /// Whether it goes on trying fixes after one that works.
    pub(crate) tries_all_fixes: bool,
    /// The number of experiments that run at once, or `None` to derive it from the number of processors.
    pub(crate) parallel: Option<usize>,
    /// The time after which the audit ends, even if schedules are left.
    pub budget: Option<Duration>,
    /// The file that has these settings. Commands and paths are relative to its directory.
    pub file: Option<PathBuf>,
}

impl Default for Job {
    fn default() -> Job {
        Job {
            command: String::new(),
            request: None,
            rival: None,
            rival_request: None,
            headers: Vec::new(),
            database: Storage::Postgres,
            schemas: Vec::new(),
            setup: None,
            setup_step: None,
            endpoints: Vec::new(),
            ignored: Vec::new(),
            selected: Vec::new(),
            checks: Vec::new(),
            allowed: Vec::new(),
            allowances: Vec::new(),
            required: Vec::new(),
            timeout: Duration::from_secs(60),
            // Clients usually give up after 30 s or 60 s.
            max_wait: Duration::from_secs(65),
            isolation: None,
            allowed_addresses: Vec::new(),
            writable_paths: Vec::new(),
            preparations: Vec::new(),
            responses: Vec::new(),
            skips_fixes: false,
            tries_all_fixes: false,
            parallel: None,
            budget: None,
            file: None,
        }
    }
}

/// A setting, which is both a key of a job file and a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields of `Job` describe them")]
pub enum Setting {
    Job,
    Call,
    Request,
    Rival,
    RivalRequest,
    Prepare,
    Header,
    Server,
    Schema,
    Setup,
    Http,
    HttpResponse,
    Ignore,
    Only,
    Check,
    Allow,
    Require,
    Timeout,
    MaxWait,
    Isolate,
    AllowAddress,
    AllowWrite,
    NoFixes,
    AllFixes,
    Parallel,
    Budget,
}

impl Setting {
    /// Every setting with its key, in the order of a file.
    pub(crate) const KEYS: [(Setting, &'static str); 26] = [
        (Setting::Job, "job"),
        (Setting::Call, "call"),
        (Setting::Request, "request"),
        (Setting::Rival, "rival"),
        (Setting::RivalRequest, "rival_request"),
        (Setting::Prepare, "prepare"),
        (Setting::Header, "header"),
        (Setting::Server, "server"),
        (Setting::Schema, "schema"),
        (Setting::Setup, "setup"),
        (Setting::Http, "http"),
        (Setting::HttpResponse, "http_response"),
        (Setting::Ignore, "ignore"),
        (Setting::Only, "only"),
        (Setting::Check, "check"),
        (Setting::Allow, "allow"),
        (Setting::Require, "require"),
        (Setting::Timeout, "timeout"),
        (Setting::MaxWait, "max_wait"),
        (Setting::Isolate, "isolate"),
        (Setting::AllowAddress, "allow_address"),
        (Setting::AllowWrite, "allow_write"),
        (Setting::NoFixes, "no_fixes"),
        (Setting::AllFixes, "all_fixes"),
        (Setting::Parallel, "parallel"),
        (Setting::Budget, "budget"),
    ];

    /// Returns the flag, with its dashes.
    pub fn flag(self) -> String {
        let key = Setting::KEYS.iter().find(|(setting, _)| *setting == self).map_or("", |(_, key)| key);
        format!("--{}", key.replace('_', "-"))
    }

    /// Returns `true` if its flag takes no value, and its key is `true` or `false`.
    pub(crate) fn is_switch(self) -> bool {
        matches!(self, Setting::Isolate | Setting::NoFixes | Setting::AllFixes)
    }

    /// Returns `true` if it can have several values.
    pub(crate) fn is_list(self) -> bool {
        use Setting::{
            Allow, AllowAddress, AllowWrite, Check, Header, Http, HttpResponse, Ignore, Only, Prepare,
            Require, Schema,
        };
        matches!(
            self,
            Prepare
                | Header
                | Schema
                | Http
                | HttpResponse
                | Ignore
                | Only
                | Check
                | Allow
                | Require
                | AllowAddress
                | AllowWrite
        )
    }
}

impl Job {
    /// Applies a setting, or adds to it if it is a list.
    ///
    /// # Errors
    /// States what is wrong with the value, and on a second line what would be right.
    pub fn set(&mut self, setting: Setting, value: &str) -> Result<(), String> {
        if value.trim().is_empty() {
            return Err("the value is empty\ngive one, or leave the setting out".to_owned());
        }
        let text = value.to_owned();
        let switch = || {
            value
                .parse::<bool>()
                .map_err(|_| "this is neither true nor false\nwrite one of those, without quotes")
        };
        // Beside a function, the rival and the setup can be functions too.
        let call = function::parse(value).filter(|_| setting == Setting::Call || self.is_function());
        match setting {
            Setting::Job => self.command = text,
            Setting::Call if self.is_web_service() => {
                return Err("the job is already a service\nleave out the request".to_owned());
            }
            Setting::Call => {
                let usage = "this names no function\n\
                             write MODULE:NAME, such as billing.tasks:charge in Python, or jobs/billing.js:charge in Node.js";
                self.request = Some(call.ok_or(usage)??);
            }
            Setting::Request | Setting::RivalRequest | Setting::Header if self.is_function() => {
                return Err("a function gets no request\nput its arguments after its name, and name a second one as the rival".to_owned());
            }
            Setting::Request => self.request = Some(value.parse()?),
            Setting::Rival if self.is_function() => {
                (self.rival, self.rival_request) = (call.is_none().then_some(text), call.transpose()?);
            }
            Setting::Rival => self.rival = Some(text),
            Setting::RivalRequest => self.rival_request = Some(value.parse()?),
            Setting::Prepare => match value.parse()? {
                Preparation::Request(_, step) if step.is_call() != self.is_function() => {
                    return Err("this step does not suit the job\n\
                                prepare a function with functions or SQL, and a service with requests or SQL"
                        .to_owned());
                }
                step => self.preparations.push(step),
            },
            Setting::Header if value.contains(':') && !value.contains(char::is_control) => {
                self.headers.push(text)
            }
            Setting::Header => return Err("this is not a header\nfor example: X-Tenant: 1".to_owned()),
            // Redis is started in any case.
            Setting::Server if value == Storage::Redis.name() => {}
            Setting::Server => {
                let storage = value
                    .parse()
                    .ok()
                    .filter(|storage| matches!(storage, Storage::Postgres | Storage::Mysql));
                self.database =
                    storage.ok_or("a job's database is postgres or mysql\nRedis is always started")?;
            }
            Setting::Schema => self.schemas.push(text),
            Setting::Setup => {
                self.setup = call.is_none().then_some(text);
                self.setup_step =
                    call.transpose()?.map(|call| Preparation::Request(Some("setup".to_owned()), call));
            }
            Setting::Http
                if value.chars().all(|character| character.is_ascii_alphanumeric() || character == '_') =>
            {
                self.endpoints.push(text);
            }
            Setting::Http => {
                return Err(
                    "this is not the name of an environment variable\nfor example: PAYMENT_URL".to_owned()
                );
            }
            Setting::HttpResponse => self.responses.push(value.parse()?),
            Setting::Ignore => self.ignored.push(text),
            Setting::Only => self.selected.push(text),
            Setting::Check => self.checks.push(text),
            Setting::Allow | Setting::Require if value.contains(',') => {
                value.split(',').try_for_each(|part| self.set(setting, part))?
            }
            Setting::Allow => match Allowance::ALL.into_iter().find(|known| known.name() == value.trim()) {
                Some(allowance) => self.allowances.push(allowance),
                None => {
                    self.allowed.push(Condition::among(value, false, &Allowance::ALL.map(Allowance::name))?)
                }
            },
            Setting::Require => self.required.push(Condition::among(value, true, &[])?),
            Setting::Timeout => self.timeout = duration(value)?,
            Setting::MaxWait => self.max_wait = duration(value)?,
            Setting::Budget => self.budget = Some(duration(value)?),
            Setting::Parallel => {
                let count = value.trim().parse().ok().filter(|count| (1..=PARALLEL_MAX).contains(count));
                self.parallel = Some(
                    count.ok_or(format!("this is not a number from 1 to {PARALLEL_MAX}\nfor example: 2"))?,
                );
            }
            Setting::Isolate => self.isolation = Some(switch()?),
            Setting::NoFixes => self.skips_fixes = switch()?,
            Setting::AllFixes => self.tries_all_fixes = switch()?,
            Setting::AllowAddress => self.allowed_addresses.push(value.trim().parse()?),
            Setting::AllowWrite => self.writable_paths.push(text),
        }
        Ok(())
    }

    /// Returns the values of a setting as [`Job::set`] reads them, or none for its default.
    pub fn values(&self, setting: Setting) -> Vec<String> {
        let default = Job::default();
        let names =
            |all: &[Condition]| Vec::from_iter(all.iter().map(|condition| condition.name().to_owned()));
        let unless_default = |time: Duration, default: Duration| {
            Vec::from_iter((time != default).then(|| written_duration(nanos(time))))
        };
        let text_of = |trigger: &Option<Trigger>, is_call: bool| {
            trigger.as_ref().filter(|trigger| trigger.is_call() == is_call).map(Trigger::to_string)
        };
        match setting {
            Setting::Job => Vec::from_iter(Some(self.command.clone()).filter(|line| !line.is_empty())),
            Setting::Call => Vec::from_iter(text_of(&self.request, true)),
            Setting::Request => Vec::from_iter(text_of(&self.request, false)),
            Setting::Rival => Vec::from_iter(text_of(&self.rival_request, true).or(self.rival.clone())),
            Setting::RivalRequest => Vec::from_iter(text_of(&self.rival_request, false)),
            Setting::AllFixes => Vec::from_iter(self.tries_all_fixes.then(|| true.to_string())),
            Setting::Prepare => self.preparations.iter().map(Preparation::to_string).collect(),
            Setting::HttpResponse => self.responses.iter().map(CannedResponse::to_string).collect(),
            Setting::NoFixes => Vec::from_iter(self.skips_fixes.then(|| true.to_string())),
            Setting::Header => self.headers.clone(),
            Setting::Server => {
                Vec::from_iter((self.database != default.database).then(|| self.database.name().to_owned()))
            }
            Setting::Schema => self.schemas.clone(),
            Setting::Setup => match &self.setup_step {
                Some(Preparation::Request(_, call)) => vec![call.to_string()],
                _ => self.setup.iter().cloned().collect(),
            },
            Setting::Http => self.endpoints.clone(),
            Setting::Ignore => self.ignored.clone(),
            Setting::Only => self.selected.clone(),
            Setting::Check => self.checks.clone(),
            Setting::Allow => {
                let allowances = Allowance::ALL.into_iter().filter(|allowance| self.allows(*allowance));
                names(&self.allowed)
                    .into_iter()
                    .chain(allowances.map(|allowance| allowance.name().to_owned()))
                    .collect()
            }
            Setting::Require => names(&self.required),
            Setting::Timeout => unless_default(self.timeout, default.timeout),
            Setting::MaxWait => unless_default(self.max_wait, default.max_wait),
            Setting::Budget => unless_default(self.budget.unwrap_or_default(), Duration::ZERO),
            Setting::Parallel => self.parallel.iter().map(usize::to_string).collect(),
            Setting::Isolate => self.isolation.iter().map(bool::to_string).collect(),
            Setting::AllowWrite => self.writable_paths.clone(),
            Setting::AllowAddress => self.allowed_addresses.iter().map(AddressPattern::to_string).collect(),
        }
    }

    /// Returns `true` if the job must be watched, and may reach only the addresses that the user has allowed.
    pub(crate) fn is_isolated(&self) -> bool {
        self.isolation.unwrap_or(true)
    }

    /// Returns `true` if the job is a function.
    pub(crate) fn is_function(&self) -> bool {
        self.request.as_ref().is_some_and(Trigger::is_call)
    }

    /// Returns `true` if an HTTP request triggers the job.
    pub(crate) fn is_web_service(&self) -> bool {
        self.request.is_some() && !self.is_function()
    }

    /// Returns the steps that prepare a service or a function, in order.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &Preparation> {
        self.setup_step.iter().chain(&self.preparations)
    }

    /// Returns the requests or calls of those steps, and then those of the job and its rival.
    pub(crate) fn triggers(&self) -> impl Iterator<Item = &Trigger> {
        self.steps().filter_map(Preparation::trigger).chain(&self.request).chain(&self.rival_request)
    }

    /// Returns the commands of the job, its rival, its setup and its checks.
    pub(crate) fn commands(&self) -> impl Iterator<Item = &String> {
        [&self.command].into_iter().chain(&self.rival).chain(&self.setup).chain(&self.checks)
    }

    /// Returns the directory in which the commands run.
    pub fn directory(&self) -> PathBuf {
        let parent =
            self.file.as_deref().and_then(Path::parent).filter(|parent| !parent.as_os_str().is_empty());
        parent.map_or_else(|| PathBuf::from("."), PathBuf::from)
    }

    /// Returns the paths of the SQL files.
    pub(crate) fn schema_paths(&self) -> Vec<PathBuf> {
        let parent = self.file.as_deref().and_then(Path::parent);
        self.schemas
            .iter()
            .map(|schema| parent.map_or_else(|| schema.into(), |parent| parent.join(schema)))
            .collect()
    }

    /// Returns `true` if a failure under this condition fails the audit.
    pub(crate) fn is_decisive(&self, condition: Condition) -> bool {
        !self.allowed.contains(&condition) && (!condition.is_caution() || self.required.contains(&condition))
    }

    /// Returns `true` if the user accepts a kind of behaviour.
    pub(crate) fn allows(&self, allowance: Allowance) -> bool {
        self.allowances.contains(&allowance)
    }

    /// Returns `true` if the rival is the job again, so that the two differ only in the values of their placeholders.
    pub(crate) fn is_own_rival(&self) -> bool {
        self.rival.as_ref() == Some(&self.command) && self.rival_request == self.request
    }

    /// Returns `true` if the second instance does something else than the first.
    pub(crate) fn has_rival(&self) -> bool {
        self.rival.is_some() || self.rival_request.is_some()
    }
}

/// Parses one positive duration. A number without a unit is in seconds.
fn duration(text: &str) -> Result<Duration, String> {
    let is_bare = text.ends_with(|last: char| last.is_ascii_digit());
    let span = quantity::parse(Kind::Duration, &format!("{text}{}", if is_bare { "s" } else { "" })).ok();
    let ns = span.filter(|span| span.is_single() && span.low > 0).map(|span| span.low.unsigned_abs());
    ns.map(Duration::from_nanos).ok_or_else(|| "this is not a positive duration\nfor example: 30s".to_owned())
}
