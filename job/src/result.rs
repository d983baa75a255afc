//! The report card of a team's own job, as `fencepost audit --job` measures it.
//!
//! The audit runs two instances of the job, A and B, under each [`Condition`], such as a reordering of their
//! requests or an expired lease. A run fails if its result equals that of no *serial* run, in which one
//! instance follows the other. The search fills in a [`JobAudit`], and `report` prints it.
//! The only decision made here is the [exit status](JobAudit::exit).

pub mod contact;
pub mod fix;

use std::fmt;
use std::path::Path;
use std::time::Duration;

use fencepost_input::shell::quoted;
use fencepost_reports::exit::Exit;
use fencepost_reports::status::Status;
use fencepost_reports::storage::Storage;

use crate::settings::{Allowance, Condition, Job, Schedule};
use contact::Contact;
use fix::{Cycle, Fix};

/// The results of a job's audit.
#[derive(Clone, Debug, Default)]
pub struct JobAudit {
    /// The settings.
    pub job: Job,
    /// The product and version of each server that the job used.
    pub servers: Vec<String>,
    /// The reason why no condition could be tested.
    pub obstacle: Option<Obstacle>,
    /// One result for each of [`Condition::ALL`], in that order.
    pub results: Vec<ConditionResult>,
    /// The only schedule that was to be run, if the user named one.
    pub only: Option<Schedule>,
    /// The requests of one instance that runs alone.
    pub trace: Vec<Event>,
    /// The number of requests that could be faulted, and the number in the sample.
    pub requests: (usize, usize),
    /// The names of the data that was compared.
    pub compared: Vec<String>,
    /// The names of the data that was left out, because it belongs to a lock, expires soon or is ignored.
    pub excluded: Vec<String>,
    /// The names of the values that were masked, because they differ between identical serial runs.
    pub masked: Vec<String>,
    /// The requests that the two instances were given.
    pub variety: Variety,
    /// The changes that were considered for the failure.
    pub fixes: Vec<Fix>,
    /// Sentences that qualify the results.
    pub notes: Vec<String>,
    /// The addresses outside the audit that the job or its setup tried to reach.
    pub contacts: Vec<Contact>,
    /// The files of the user's that the setup, or the job before its first connection, was kept from changing.
    pub refused_writes: Vec<String>,
    /// The reason why both are unknown, or `None` if the job was watched.
    pub unwatched: Option<String>,
    /// Whether a signal ended the audit early.
    pub interrupted: bool,
    /// Whether the budget ended the audit early.
    pub is_out_of_budget: bool,
    /// Phrases that name the experiments which an early end has left out, such as "3 schedules of order".
    pub untried: Vec<String>,
    /// Whether the database reported a deadlock in a run without a fault, even if the job then recovered.
    pub has_deadlock: bool,
}

impl JobAudit {
    /// Returns an audit that has not begun.
    pub(crate) fn untested(job: &Job, only: Option<Schedule>) -> JobAudit {
        let results = Condition::ALL
            .map(|condition| ConditionResult::not_tested(condition, "The audit ended before it."));
        JobAudit { job: job.clone(), only, results: results.to_vec(), ..JobAudit::default() }
    }

    /// Returns the exit status. Every report takes its conclusion from it.
    ///
    /// A pass needs the runs of [`Condition::Order`], unless the user asked for a single schedule. It also
    /// needs every connection on which the work may depend.
    pub fn exit(&self) -> Exit {
        let supports_pass = |result: &ConditionResult| {
            result.status != Status::NotTested
                && (result.condition == Condition::Order || self.only.is_some())
        };
        let at_best = match self.interrupted {
            true => Exit::Interrupted,
            false if self.is_out_of_budget || self.lacks_connection() => Exit::Inconclusive,
            false if self.results.iter().any(supports_pass) => Exit::AsExpected,
            false => Exit::Inconclusive,
        };
        self.results.iter().map(|result| self.exit_of(result)).fold(at_best, Exit::and)
    }

    /// Returns `true` if a refused connection has kept a part of the job from being tested.
    pub(crate) fn lacks_connection(&self) -> bool {
        self.contacts.iter().any(Contact::limits_the_test)
    }

    /// Returns the exit status of one result alone. A failure does not count if the user has allowed it, or
    /// if it is only a caution and the user has not required its condition.
    pub(crate) fn exit_of(&self, result: &ConditionResult) -> Exit {
        let ConditionResult { condition, status, finding, .. } = result;
        let is_decisive = self.job.is_decisive(*condition);
        let defect =
            finding.as_ref().and_then(|finding| finding.defect).filter(|defect| !self.job.allows(*defect));
        match status {
            Status::Failed if is_decisive || defect == Some(Allowance::Deadlock) => Exit::Safety,
            Status::Failed if defect == Some(Allowance::StuckLock) => Exit::Liveness,
            // Without the order runs, nothing has been shown.
            Status::Inconclusive if is_decisive || *condition == Condition::Order => Exit::Inconclusive,
            _ => Exit::AsExpected,
        }
    }

    /// Returns the result of the weakest condition that breaks the job.
    pub fn failure(&self) -> Option<&ConditionResult> {
        self.results.iter().find(|result| self.exit_of(result) == Exit::Safety)
    }
}

/// Returns the sentences that say what to do about a refused write to a path.
pub(crate) fn advice_on_write(path: &str) -> String {
    // A job usually changes several files there, under names that vary. A directory such as /tmp is too much to allow.
    let directory = Path::new(path).parent().filter(|directory| directory.components().count() > 3);
    format!(
        "The job has that absolute path from its source, its settings or an editable install. Give it a relative path \
         instead, which leads to a private copy. Only if you can afford to lose what is there, add --allow-write {}.",
        quoted(&directory.map_or(path.into(), Path::to_string_lossy))
    )
}

/// The relation between the requests of the two instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Variety {
    /// They were as the user gave them.
    #[default]
    AsGiven,
    /// They were equal, and the service did less for the second, as it would for a duplicate.
    Duplicate,
    /// Their placeholders had different values in some schedules, and equal ones in others.
    Both,
}

/// The reason why a job cannot be tested.
#[derive(Clone, Debug, Default)]
pub struct Obstacle {
    /// A sentence that states it.
    pub(crate) problem: String,
    /// Sentences that say what to do about it.
    pub(crate) advice: String,
    /// The data in which two serial runs differ.
    pub(crate) differences: Vec<Difference>,
    /// The last lines of the job's output.
    pub output: Vec<String>,
}

/// The result under one condition.
#[derive(Clone, Debug)]
pub struct ConditionResult {
    /// The condition.
    pub(crate) condition: Condition,
    /// Its status.
    pub status: Status,
    /// Sentences that say why it is inconclusive or was not tested, or that qualify a pass.
    pub(crate) explanation: String,
    /// The number of schedules that were judged.
    pub(crate) schedules: u64,
    /// The run that failed, or that leaves a doubt.
    pub finding: Option<Finding>,
    /// Whether it was skipped because a weaker condition already breaks the job.
    pub(crate) is_moot: bool,
    /// Whether it cannot arise for this job, so that nothing is missing without it.
    pub(crate) is_absent: bool,
}

impl ConditionResult {
    /// Returns the result of a condition that does not apply to the job.
    pub(crate) fn absent(condition: Condition, reason: &str) -> ConditionResult {
        ConditionResult { is_absent: true, ..ConditionResult::not_tested(condition, reason) }
    }

    /// Returns the result of a condition under which nothing was run.
    pub fn not_tested(condition: Condition, reason: &str) -> ConditionResult {
        let explanation = reason.to_owned();
        ConditionResult {
            condition,
            status: Status::NotTested,
            explanation,
            schedules: 0,
            finding: None,
            is_moot: false,
            is_absent: false,
        }
    }
}

/// A run whose result equals that of no serial order.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The schedule.
    pub schedule: Schedule,
    /// The kind of damage.
    pub harm: Harm,
    /// The differences from the closest serial order.
    pub differences: Vec<Difference>,
    /// Sentences that state damage other than those differences: an error, or a check that fails. Can be
    /// empty.
    pub message: String,
    /// The requests, faults and exits, in order.
    pub events: Vec<Event>,
    /// The cycle of dependencies among those requests.
    pub cycle: Option<Cycle>,
    /// The mistake that the requests show.
    pub mistake: Option<Mistake>,
    /// The defect for which it counts even under a condition that is otherwise a caution, unless the user allows that.
    pub defect: Option<Allowance>,
    /// The reason why no line of the job is blamed for a race.
    pub no_line: Option<NoLine>,
    /// Whether the differences are certainly damage, and so call for a recipe.
    pub is_certain: bool,
    /// Whether a lease was made to expire without waiting for it.
    pub skips_time: bool,
}

/// The reason why no read is held responsible for a race.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoLine {
    /// The experiments have pointed to none.
    NoRead,
    /// They could not be run.
    NoRuns,
}

/// The kind of damage to the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// An effect has happened too often.
    Doubled,
    /// An effect is missing.
    Lost,
    /// The data differs in another way.
    Different,
    /// More instances succeed than in a serial run, and their writes coincide or replace each other.
    Unrefused,
    /// The next instance never gets the lock.
    Stuck,
    /// One of the user's checks fails.
    FailedCheck,
    /// An instance fails with an error, although the data is correct.
    Error,
}

/// A value or a number of rows that differs from that of a serial run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The system that has the data.
    pub storage: Storage,
    /// The table, the key, or the method and path of the call.
    pub place: String,
    /// That place or its column or member, as `--ignore` takes it.
    pub name: String,
    /// The values that identify the row, such as `id = 1`. Can be empty.
    pub row: String,
    /// Whether the place is a channel of `PUBLISH` or `NOTIFY`.
    pub is_message: bool,
    /// Whether the two values are the numbers of such rows or calls.
    pub is_count: bool,
    /// Whether the two values describe the records to which a masked value is linked.
    pub is_link: bool,
    /// The value in this run.
    pub actual: String,
    /// The value in the serial run.
    pub expected: String,
    /// The kind of damage.
    pub harm: Harm,
}

impl Difference {
    /// Returns `true` for a row or a key, and `false` for a call or a message.
    pub fn is_stored(&self) -> bool {
        self.storage != Storage::Http && !self.is_message
    }
}

/// A mistake in the job's code. The fields name a lock, a table or a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// The job reads this data before it takes the lock.
    ReadBeforeLock(String),
    /// It releases this lock while its transaction is open.
    ReleaseBeforeCommit(String),
    /// It writes after it has released this lock.
    WriteAfterRelease(String),
    /// The instances take these two locks.
    DifferentLocks(String, String),
    /// One instance takes this lock, and the other takes none.
    OneSidedLock(String),
    /// An instance goes on after it is refused this lock.
    IgnoredRefusal(String),
    /// An instance goes on after a write to this table has changed no row.
    IgnoredRowCount(String),
    /// A transaction reads this data under a lock, but from a snapshot that it took before it had the lock.
    EarlySnapshot(String),
    /// The job reads this data under a lock, and changes it before it takes that lock.
    ChangeOutsideLock(String),
    /// An instance reads this key and then deletes it, together with what the other has added in between.
    DeleteAfterRead(String),
    /// Both instances obtain this lock at once.
    SharedLock(String),
    /// This statement takes a lock outside a transaction, so the lock ends with it.
    LockWithoutTransaction(String),
    /// A locking read of this table matches no row.
    LockOfNoRow(String),
    /// An instance deletes this key before it commits the data from which the other fills it again.
    EarlyInvalidation(String),
    /// The job takes no lock.
    NoLock,
    /// The write does not use the connection that holds this lock.
    OtherConnection(String),
    /// Nothing rejects the write of an instance that has lost this lock.
    NoFence(String),
    /// A repeated call has no idempotency key, or a new one.
    NoIdempotencyKey,
}

/// One step of a run.
#[derive(Clone, Debug)]
pub struct Event {
    /// The time since the first request.
    pub time: Duration,
    /// The index of the instance: 0 for A, 1 for B, and 2 for B's second run.
    pub instance: usize,
    /// The request, or a sentence for any other event.
    pub action: String,
    /// The response. Can be empty.
    pub result: String,
    /// The kind of event.
    pub kind: EventKind,
    /// Its number in the story of the cycle, if it is part of that.
    pub cycle_step: Option<usize>,
    /// Whether it is one of the few events that explain the damage.
    pub is_key: bool,
    /// Whether it is the responsible read.
    pub is_responsible: bool,
    /// The values of a stale read that differ from those of a serial run.
    pub stale_values: Vec<StaleValue>,
    /// The place at which the job's code has sent the request.
    pub location: Option<Location>,
}

/// A part of a read's answer that is different if its instance runs after the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleValue {
    /// The column or the key. It is empty if the values describe the whole answer, such as "no row".
    pub name: String,
    /// The value that was read.
    pub actual: String,
    /// The value in the serial run.
    pub serial: String,
}

/// A line of the job's source code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The path of the file. It is relative to the current directory if it lies within that.
    pub file: String,
    /// That path for a reader. In an installed package, it starts with the package's directory.
    pub short_file: String,
    /// The number of the line, from 1.
    pub line: usize,
    /// The name of the function. Can be empty.
    pub function: String,
    /// The text of the line. Can be empty.
    pub source: String,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.short_file, self.line)
    }
}

/// The part that an event plays in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A request that obtains a lock.
    Acquire,
    /// A request that releases one.
    Release,
    /// A request that changes the data.
    Write,
    /// Any other request.
    Request,
    /// A pause or a fault.
    Fault,
    /// A fault that takes the instance's lock away.
    Loss,
    /// The end of an instance.
    Exit,
    /// Requests that are left out.
    Omission,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exit(job: &Job, results: &[(Condition, Status)]) -> Exit {
        let result =
            |&(condition, status)| ConditionResult { status, ..ConditionResult::not_tested(condition, "") };
        JobAudit { job: job.clone(), results: results.iter().map(result).collect(), ..JobAudit::default() }
            .exit()
    }

    #[test]
    fn a_pass_needs_the_order_runs_and_only_a_required_caution_fails() {
        use fencepost_reports::status::Status::{Failed, Inconclusive, NotTested, Passed};

        use crate::result::Condition::{Expiry, Kill, Order};
        let (plain, strict) =
            (Job::default(), Job { required: vec![Kill], allowed: vec![Expiry], ..Job::default() });
        for (results, expected) in [
            ([(Order, NotTested), (Kill, Passed)], [Exit::Inconclusive; 2]),
            ([(Order, Passed), (Kill, Failed)], [Exit::AsExpected, Exit::Safety]),
            ([(Order, Passed), (Kill, Inconclusive)], [Exit::AsExpected, Exit::Inconclusive]),
            ([(Order, Passed), (Expiry, Failed)], [Exit::Safety, Exit::AsExpected]),
            ([(Order, Passed), (Expiry, Inconclusive)], [Exit::Inconclusive, Exit::AsExpected]),
        ] {
            assert_eq!([&plain, &strict].map(|job| exit(job, &results)), expected, "{results:?}");
        }
    }
}
