//! The report card of a real lock library, as `fencepost audit` measures it.
//!
//! The audit fills in an [`Audit`], with one [`CheckResult`] for each [`Check`], and
//! `report` prints it. The only decision made here is the [exit status](Audit::exit).

use std::time::Duration;

use fencepost_reports::exit::Exit;
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::{Check, Severity};

/// The results of an audit.
#[derive(Clone, Debug, Default)]
pub struct Audit {
    /// The library's name and version, as its adapter reports them.
    pub library: String,
    /// The name of the shipped adapter, or `None` for the user's own.
    pub adapter: Option<String>,
    /// The value of `--server`.
    pub server_kind: String,
    /// The server's product and version, or `None` if the adapter brings its own service.
    pub server: Option<String>,
    /// Whether the client is a leader election. If so, only the checks of an election are tested, and
    /// otherwise only those of a lock.
    pub is_election: bool,
    /// One result for each of [`Check::ALL`], in that order.
    pub results: Vec<CheckResult>,
    /// The requests of a fault-free acquire, renewal and release.
    pub trace: Vec<Step>,
    /// The client's measured settings.
    pub behaviour: Behaviour,
    /// The number of finished experiments, repetitions included.
    pub experiments: u64,
    /// Each error that the adapter reported, with its number of occurrences, most frequent first.
    pub adapter_errors: Vec<(String, u64)>,
    /// Whether the adapter exited or broke the protocol under a fault.
    pub adapter_crashed: bool,
    /// The uses and faults that no experiment covered and no check is named after, as noun phrases.
    pub not_tried: Vec<String>,
    /// Sentences that qualify the results.
    pub notes: Vec<String>,
    /// Whether a signal ended the audit early.
    pub interrupted: bool,
}

impl Audit {
    /// Accepts failures of `checks`, so that they no longer affect the exit status. An inconclusive check
    /// still does.
    pub fn allow(&mut self, checks: &[Check]) {
        for result in &mut self.results {
            result.is_allowed = checks.contains(&result.check);
        }
    }

    /// Returns the exit status. Every report takes its conclusion from it.
    ///
    /// An audit that tested nothing, or only cautions, is inconclusive, because it could not have failed.
    pub fn exit(&self) -> Exit {
        let could_fail_audit = |result: &CheckResult| {
            result.status != Status::NotTested && result.check.severity() != Severity::Caution
        };
        let at_best = match self.interrupted {
            true => Exit::Interrupted,
            false if self.results.iter().any(could_fail_audit) => Exit::AsExpected,
            false => Exit::Inconclusive,
        };
        self.results.iter().map(CheckResult::exit).fold(at_best, Exit::and)
    }
}

/// The result of one check.
#[derive(Clone, Debug)]
pub struct CheckResult {
    /// The check.
    pub check: Check,
    /// Its status.
    pub status: Status,
    /// Sentences that state what failed, or why the check is inconclusive or was not tested. Empty after a
    /// pass.
    pub explanation: String,
    /// The few events that prove a failure, in order.
    pub evidence: Vec<Step>,
    /// The number of experiments that put the check to the test.
    pub(crate) experiments: u64,
    /// Whether the user accepts a failure of this check.
    pub is_allowed: bool,
}

impl CheckResult {
    /// Returns a result without evidence.
    pub fn new(check: Check, status: Status, explanation: String) -> Self {
        Self { check, status, explanation, evidence: Vec::new(), experiments: 0, is_allowed: false }
    }

    /// Returns the exit status of this result alone. A caution and an allowed failure count as expected.
    pub(crate) fn exit(&self) -> Exit {
        match (self.status, self.check.severity()) {
            (Status::Passed | Status::NotTested, _) | (_, Severity::Caution) => Exit::AsExpected,
            (Status::Inconclusive, _) => Exit::Inconclusive,
            (Status::Failed, _) if self.is_allowed => Exit::AsExpected,
            (Status::Failed, Severity::Safety) => Exit::Safety,
            (Status::Failed, Severity::Availability) => Exit::Liveness,
        }
    }
}

/// One event of an experiment.
#[derive(Clone, Debug, Default)]
pub struct Step {
    /// The time since the start of the experiment.
    pub time: Duration,
    /// `A` for the client that suffers the fault, `B` to `D` for its rivals, `server`, or `fault`.
    pub actor: String,
    /// The call, request or fault, such as `acquire` or `DEL {lock}`. The lock's name is written `{lock}`.
    pub action: String,
    /// The response and the effect on the server, such as `1; deletes B's lock`. Can be empty.
    pub result: String,
}

/// The measured settings of a client. `None` means that the audit did not observe one.
#[derive(Clone, Debug, Default)]
pub struct Behaviour {
    /// The lease that the audit asked for.
    pub requested_lease: Duration,
    /// The interval between attempts that the audit asked for.
    pub requested_retry: Duration,
    /// The lease that the client obtained, or `None` if its lock has no lease.
    pub lease: Option<Duration>,
    /// Whether a running holder keeps the lock beyond one lease.
    pub renews: bool,
    /// The median interval between renewals.
    pub renewal_period: Option<Duration>,
    /// The median interval between a waiter's attempts. `None` if it waits without polling.
    pub retry_delay: Option<Duration>,
    /// Whether a waiter asks the server to notify it.
    pub subscribes: bool,
    /// Whether the driver sends a request again after its connection fails.
    pub resends: Option<bool>,
    /// The time after which the client gives up on a request. `None` if it waits for longer than a lease.
    pub request_timeout: Option<Duration>,
    /// Whether a grant has a fencing token.
    pub has_tokens: bool,
    /// The way in which a holder learns that it has lost the lock.
    pub loss_detection: LossDetection,
}

/// The way in which a holder learns that it has lost the lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LossDetection {
    /// The adapter has no `check`, or its `check` succeeds after a loss.
    #[default]
    None,
    /// `check` reads a flag that a failed renewal sets, so it succeeds during a partition.
    Renewal,
    /// `check` compares the clock with a local deadline.
    Deadline,
    /// `check` sends a request to the server.
    Server,
}
