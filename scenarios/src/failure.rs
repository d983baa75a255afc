//! The catalogue of failures, from which diagnoses, reviews, replays and job audits take their words.
//!
//! Each failure has one entry. That of a hung job names it, says how to recognise and to remove it, and stages it:
//!
//! ```text
//! pub(in crate::failure) static HANG: Failure = Failure {
//!     title: "a job that hangs",
//!     evidence: "A thread dump of the lock's owner shows the job waiting in one call.",
//!     traces: &[Trace::HungOwner],
//!     suggested_by: &[Answer::OwnerBusy, Answer::NoErrors, Answer::RestartHelps],
//!     excluded_by: &[Answer::OwnerGone],
//!     staging: Some(|stage| vec![stage.mistake(stage.usual_load(), "hang")]),
//!     ..Failure::new("hang", "A job never returns, ...", "Give every call in the job a timeout, ...")
//! };
//! ```
//!
//! A diagnosis tries the entries of [`Failure::causes_of`]. The other commands find a failure in a run, and call it by a
//! name of their own, which their JSON must keep. `views` leads from such a name to the entry.

pub mod checks;
pub mod entries;
pub mod incident;
pub mod question;
mod reports;
pub mod reproduction;
pub mod sighting;
pub mod stage;
mod trace;
pub mod views;
pub mod wording;

use std::fmt;

pub use entries::held::deployment_during_job;
use entries::{AS_GIVEN, calls, expiry, held, ownership, schedule, server, unobtained};
use incident::{Symptom, SymptomKind};
use question::Answer;
use sighting::Timing;
use stage::{Form, Stage};
use trace::Trace;
use wording::{Context, Wording};

/// The causes of a stuck lock or a missed job.
static OUTAGES: &[&Failure] = &[
    &AS_GIVEN,
    &held::NO_EXPIRY,
    &held::LEADER_FOR_LIFE,
    &held::OTHER_CONNECTION,
    &ownership::POOLER,
    &held::DEPLOYMENT,
    &held::SKIPPED_RELEASE,
    &held::HANG,
    &expiry::LONG_JOB,
    &held::HOST_DIES,
    &unobtained::STOPS_COMPETING,
    &held::UNBALANCED_REENTRY,
    &held::LOST_MESSAGE,
    &unobtained::STALLED_TRANSACTION,
    &ownership::CLIENT_CLOCK,
    &server::FAILOVER,
    &server::SERVER_RESTART,
    &held::SHORT_WAIT,
    &held::BROKEN_RELEASE,
    &held::ORPHAN_RENEWAL,
    &expiry::WRONG_LEASE,
    &held::RETAKEN,
    &held::FOREIGN_LOCK,
    &unobtained::FAILING_ACQUIRE,
    &unobtained::MISSED_WAKEUP,
    &unobtained::PROBE,
    &unobtained::STALE_CACHE,
    &schedule::NOT_STARTED,
];

/// The causes of a second run, a second holder or a lost update.
static REPEATS: &[&Failure] = &[
    &AS_GIVEN,
    &expiry::LONG_JOB,
    &schedule::LATE_NODE,
    &calls::NO_DONE_CHECK,
    &schedule::UNALIGNED,
    &ownership::SHARED_IDENTITY,
    &ownership::POOLER,
    &expiry::IDLE_CONNECTION,
    &ownership::CLIENT_CLOCK,
    &calls::READ_BEFORE_LOCK,
    &calls::LOCK_IN_TRANSACTION,
    &held::DEPLOYMENT,
    &calls::DIFFERENT_NAMES,
    &calls::NO_LOCK,
    &server::FLUSH,
    &expiry::RENEWALS_FAIL,
    &server::SERVER_RESTART,
    &server::FAILOVER,
    &expiry::PAUSE_OF_HOLDER,
    &server::SERVER_CLOCK,
    &expiry::WRONG_LEASE,
    &calls::EARLY_RELEASE,
    &ownership::FOREIGN_RELEASE,
    &ownership::NON_ATOMIC_ACQUIRE,
    &ownership::MISSING_ROW,
    &ownership::ASSUMED_GRANT,
    &ownership::REENTRY,
    &ownership::TAKEOVER,
    &unobtained::STALE_CACHE,
];

/// The causes of a report that the holder has lost its lock.
static LOSSES: &[&Failure] = &[
    &AS_GIVEN,
    &expiry::LONG_JOB,
    &expiry::RENEWALS_FAIL,
    &expiry::PAUSE_OF_HOLDER,
    &expiry::IDLE_CONNECTION,
    &expiry::WRONG_LEASE,
    &server::FLUSH,
    &server::FAILOVER,
    &server::SERVER_RESTART,
    &ownership::UNOWNED_RELEASE,
    &ownership::FALSE_LOSS,
    &held::OTHER_CONNECTION,
    &ownership::POOLER,
    &ownership::FOREIGN_RELEASE,
    &ownership::TAKEOVER,
    &ownership::CLIENT_CLOCK,
    &server::SERVER_CLOCK,
];

/// One way in which a lock, or its use, goes wrong.
pub struct Failure {
    /// Its name in JSON and in the names of files.
    pub name: &'static str,
    /// What happens, in full sentences.
    pub description: &'static str,
    /// The instruction that addresses it, in full sentences. `{item}` stands for the state that a server lost.
    pub fix: &'static str,
    /// Whether it stops work although no grant is in the way, as when clients stop competing for the lock. A narrative
    /// then names this failure, and not the holder for which a client waited.
    pub(crate) needs_no_grant: bool,

    /// A noun phrase. Only a failure that a diagnosis tries needs this and the following fields.
    title: &'static str,
    /// What to look for in production, in full sentences.
    evidence: &'static str,
    /// Adapts the words to a design and an incident.
    reword: fn(&Context<'_>, &mut Wording),
    /// What it leaves behind. That decides how it answers a diagnosis's questions on the state of the lock, and on
    /// whether two runs overlapped.
    traces: &'static [Trace],
    /// The answers that it usually gives.
    pub suggested_by: &'static [Answer],
    /// The answers that it cannot give, besides those that its traces exclude.
    pub excluded_by: &'static [Answer],
    /// Returns `false` if the lock or its library leaves no room for it.
    pub applies: fn(&Stage) -> bool,
    /// Returns the ways in which to simulate it. `None` if the simulator cannot.
    staging: Option<Staging>,
    /// The way in which it depends on the lease.
    pub timing: Timing,
    /// Whether its simulation makes up a setting or a load to provoke it. Undoing those would end the symptom, but is
    /// no fix that the team can apply.
    pub has_stand_in: bool,
    /// The place of `fix` in the advice on a run that has reproduced an incident.
    pub removal: Removal,
}

/// A function that returns the forms of a failure. One that the design cannot take is `None`.
type Staging = fn(&Stage) -> Vec<Option<Form>>;

/// What a team can do about a failure itself, as opposed to its effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// It can remove the failure. The control, which is the same run without the failure, has tested that.
    Controlled,
    /// It can remove the failure, and the tested changes are ways to do so.
    ByChange,
    /// It cannot remove the failure, as with a pause, or the tested changes are all the advice that is needed.
    None,
}

impl Failure {
    const fn new(name: &'static str, description: &'static str, fix: &'static str) -> Failure {
        Failure {
            name,
            description,
            fix,
            needs_no_grant: false,
            title: "",
            evidence: "",
            reword: |_, _| {},
            traces: &[],
            suggested_by: &[],
            excluded_by: &[],
            applies: |_| true,
            staging: None,
            timing: Timing::Independent,
            has_stand_in: false,
            removal: Removal::None,
        }
    }

    /// Returns the possible causes of a symptom. The design itself comes first.
    pub fn causes_of(symptom: Symptom) -> &'static [&'static Failure] {
        match symptom.kind() {
            SymptomKind::Outage => OUTAGES,
            SymptomKind::Repeat => REPEATS,
            SymptomKind::Loss => LOSSES,
        }
    }

    /// Returns `true` if this is the design itself, without a fault or a further mistake.
    pub fn is_design(&self) -> bool {
        self.timing == Timing::Inherent
    }

    /// Returns the ways in which the simulator can bring this failure about for a design.
    pub fn forms(&self, stage: &Stage) -> Vec<Form> {
        let forms = self.staging.map(|staging| staging(stage)).unwrap_or_default();
        forms.into_iter().flatten().filter(Form::can_run).collect()
    }
}

impl PartialEq for Failure {
    fn eq(&self, other: &Failure) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Failure {}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_of_an_incident_has_words_and_consistent_answers() {
        for causes in [OUTAGES, REPEATS, LOSSES] {
            for (index, failure) in causes.iter().enumerate() {
                assert!(!failure.title.is_empty() && failure.evidence.ends_with('.'), "{failure:?}");
                assert!(
                    !failure.suggested_by.iter().any(|answer| failure.excluded_by.contains(answer)),
                    "{failure:?}"
                );
                assert!(causes[..index].iter().all(|other| other.name != failure.name), "{failure:?}");
            }
        }
    }
}
