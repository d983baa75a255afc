//! An incident that a team saw in production: the symptom that `review --symptom` diagnoses, and its timing.

use std::str::FromStr;

use fencepost_input::nearest::did_you_mean;
use fencepost_models::catalogue::Library;
use fencepost_models::workload::Pace;

use crate::design::Design;

/// The observed effect of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// One job was started twice, or two runs of a scheduled job overlapped.
    RanTwice,
    /// Two clients acted as the holder at once.
    TwoHolders,
    /// An acknowledged update was overwritten.
    LostUpdate,
    /// Clients did not obtain the lock.
    Stuck,
    /// No client started the job.
    NeverRuns,
    /// A holder was told that it no longer had the lock.
    LosesLock,
}

/// A group of symptoms that share their causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SymptomKind {
    /// Too little happened.
    Outage,
    /// Something happened twice.
    Repeat,
    /// The lock ended too soon.
    Loss,
}

/// Returns the time after a grant before which its lease cannot have expired: 60 % of the lease.
///
/// A session's lease runs from its last renewal, so a third of it, and a little for the delay, can have passed at the grant.
pub fn earliest_expiry_ns(lease_ns: u64) -> u64 {
    lease_ns / 10 * 6
}

impl Symptom {
    const ALL: [Symptom; 6] = [
        Symptom::RanTwice,
        Symptom::TwoHolders,
        Symptom::LostUpdate,
        Symptom::Stuck,
        Symptom::NeverRuns,
        Symptom::LosesLock,
    ];

    /// Returns the value of `--symptom`.
    pub fn name(self) -> &'static str {
        match self {
            Symptom::RanTwice => "ran-twice",
            Symptom::TwoHolders => "two-holders",
            Symptom::LostUpdate => "lost-update",
            Symptom::Stuck => "stuck",
            Symptom::NeverRuns => "never-runs",
            Symptom::LosesLock => "loses-lock",
        }
    }

    /// Returns the group of the symptom.
    pub fn kind(self) -> SymptomKind {
        match self {
            Symptom::RanTwice | Symptom::TwoHolders | Symptom::LostUpdate => SymptomKind::Repeat,
            Symptom::Stuck | Symptom::NeverRuns => SymptomKind::Outage,
            Symptom::LosesLock => SymptomKind::Loss,
        }
    }

    /// Returns `true` if too little happened, rather than too much.
    pub fn is_outage(self) -> bool {
        self.kind() == SymptomKind::Outage
    }
}

impl FromStr for Symptom {
    type Err = String;

    fn from_str(name: &str) -> Result<Symptom, String> {
        let names = Symptom::ALL.map(Symptom::name);
        Symptom::ALL.into_iter().find(|symptom| symptom.name() == name).ok_or_else(|| {
            let nearest = did_you_mean(name, names).map(|suggestion| suggestion + "\n").unwrap_or_default();
            format!("{nearest}the symptoms are {}", names.join(", "))
        })
    }
}

/// A symptom, with what is known of its timing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Incident {
    /// What went wrong.
    pub symptom: Symptom,
    /// The time from the first grant or start to the second, in nanoseconds.
    pub apart_ns: Option<i64>,
    /// The time for which the outage is known to have lasted, in nanoseconds.
    pub stuck_ns: Option<i64>,
    /// Whether the outage ended without anyone's help.
    pub has_recovered: bool,
    /// Whether a deployment or restart of the application came just before.
    pub follows_deployment: bool,
}

impl Incident {
    /// Creates an incident of which only the symptom is known.
    pub fn of(symptom: Symptom) -> Incident {
        Incident { symptom, apart_ns: None, stuck_ns: None, has_recovered: false, follows_deployment: false }
    }

    /// Returns `true` if the length of this outage depends on a schedule that the design does not give.
    pub fn assumes_schedule(&self, design: &Design) -> bool {
        // A job that "did not run" was due at some time, unless it is a leader's continuous work.
        let workload = design.row.workload;
        let is_scheduled = workload.pace == Pace::Scheduled
            || self.symptom == Symptom::NeverRuns && !workload.elects_leader();
        self.symptom.is_outage() && is_scheduled && !design.sets("tick_every")
    }

    /// Returns `true` if a job ran twice under a lock for which a client can wait. A scheduler's lock is only ever tried.
    pub fn may_follow_wait(&self, design: &Design) -> bool {
        self.symptom == Symptom::RanTwice && !design.row.lock.is_scheduler()
    }
}

impl Design {
    /// Returns `true` if the model only stands in for the team's client, which may expire, renew and re-enter in other
    /// ways. A library's model is that library, and a database implements its own locks.
    pub fn is_borrowed(&self) -> bool {
        Library::of(self.row.lock).is_none() && !self.row.lock.profile().lifetime.is_database_session()
    }
}
