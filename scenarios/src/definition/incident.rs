//! What a team saw in production, and the causes that could lie behind it.

use std::str::FromStr;

use fencepost_models::workload::Pace;

use crate::definition::design::Design;
use crate::syntax::nearest::did_you_mean;

/// What went wrong.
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
}

impl Symptom {
    const ALL: [Symptom; 5] =
        [Symptom::RanTwice, Symptom::TwoHolders, Symptom::LostUpdate, Symptom::Stuck, Symptom::NeverRuns];

    /// Returns the value of `--symptom`.
    pub fn name(self) -> &'static str {
        match self {
            Symptom::RanTwice => "ran-twice",
            Symptom::TwoHolders => "two-holders",
            Symptom::LostUpdate => "lost-update",
            Symptom::Stuck => "stuck",
            Symptom::NeverRuns => "never-runs",
        }
    }

    /// Returns `true` if too little happened, rather than too much.
    pub fn is_outage(self) -> bool {
        matches!(self, Symptom::Stuck | Symptom::NeverRuns)
    }
}

impl FromStr for Symptom {
    type Err = String;

    fn from_str(name: &str) -> Result<Symptom, String> {
        let names = Symptom::ALL.map(Symptom::name);
        Symptom::ALL.into_iter().find(|it| it.name() == name).ok_or_else(|| {
            let nearest = did_you_mean(name, names).map(|it| it + "\n").unwrap_or_default();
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
        self.symptom.is_outage() && design.row.workload.pace == Pace::AtEachTick && !design.sets("tick_every")
    }

    /// Returns `true` if a job ran twice under a lock for which a client can wait. A scheduler's lock is only ever tried.
    pub fn may_follow_wait(&self, design: &Design) -> bool {
        self.symptom == Symptom::RanTwice && !design.row.lock.is_scheduler()
    }

    /// Returns the causes to test, the most ordinary first. One that only some designs are prone to precedes those that
    /// any design has.
    pub(crate) fn suspects(&self) -> Vec<Suspect> {
        use Suspect::*;
        let mut suspects = match self.symptom {
            Symptom::Stuck => vec![
                AsGiven,
                OtherConnection,
                Deployment,
                SkippedRelease,
                Hang,
                LongJob,
                HostDies,
                StopsCompeting,
                UnbalancedReentry,
                LostMessage,
                StalledTransaction,
                ClientClock,
                Failover,
                ServerRestart,
            ],
            Symptom::NeverRuns => vec![
                AsGiven,
                Deployment,
                StopsCompeting,
                Hang,
                SkippedRelease,
                LongJob,
                HostDies,
                ClientClock,
                LostMessage,
                StalledTransaction,
                Failover,
                ServerRestart,
            ],
            _ => vec![
                AsGiven,
                LongJob,
                LateNode,
                NoDoneCheck,
                SharedIdentity,
                Pooler,
                IdleConnection,
                ClientClock,
                ReadBeforeLock,
                OpenTransaction,
                Deployment,
                DifferentNames,
                NoLock,
                CacheCleared,
                RenewalsFail,
                ServerRestart,
                Failover,
                Pause,
                ServerClock,
            ],
        };
        if self.follows_deployment {
            suspects.sort_by_key(|it| {
                !matches!(it, AsGiven | Deployment | CacheCleared | DifferentNames | SharedIdentity)
            });
        }
        suspects
    }
}

macro_rules! suspects {
    ($($variant:ident $name:literal $doc:literal)*) => {
        /// A possible cause of an incident.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Suspect {
            $(#[doc = $doc] $variant,)*
        }

        impl Suspect {
            /// Returns its name in JSON and in the names of files.
            pub fn name(self) -> &'static str {
                match self { $(Suspect::$variant => $name,)* }
            }
        }
    };
}

suspects! {
    AsGiven "as-given" "The design fails with no fault and no further mistake."
    LongJob "long-job" "A job takes much longer than usual."
    LateNode "late-node" "One node starts a scheduled job late."
    NoDoneCheck "no-done-check" "A client waits for the lock, and then repeats the finished job."
    Deployment "deployment" "SIGTERM stops the holder during its job."
    CacheCleared "cache-cleared" "The lock's key is flushed or evicted."
    SharedIdentity "shared-identity" "All clients have one owner value."
    Pooler "pooler" "A connection pooler shares the session that holds the lock."
    IdleConnection "idle-connection" "A proxy closes the idle connection that holds the lock."
    DifferentNames "different-names" "One client uses another lock."
    NoLock "no-lock" "The job runs whether or not it has the lock."
    ReadBeforeLock "read-before-lock" "The data is read before the acquire."
    OpenTransaction "open-transaction" "The lock is taken inside a transaction."
    SkippedRelease "skipped-release" "An error path does not release the lock."
    Hang "hang" "A job never returns."
    StopsCompeting "stops-competing" "Clients do not try again after a failure."
    OtherConnection "other-connection" "The unlock uses another connection."
    UnbalancedReentry "unbalanced-reentry" "A re-entrant lock is released too few times."
    HostDies "host-dies" "The holder's host disappears."
    LostMessage "lost-message" "A release, or the response to an acquire, is lost."
    StalledTransaction "stalled-transaction" "A client stops while it has locked the row of a lease."
    RenewalsFail "renewals-fail" "The holder cannot reach the lock service."
    Pause "pause" "The holder's process stops running for a while."
    ClientClock "client-clock" "A client's clock is wrong."
    ServerClock "server-clock" "The lock server's clock jumps."
    ServerRestart "server-restart" "The lock service restarts."
    Failover "failover" "A replica replaces the lock server."
}

impl Suspect {
    /// Returns `true` if a second client gets the lock only because the first one's lease expires.
    pub(crate) fn needs_expiry(self) -> bool {
        matches!(self, Suspect::LongJob | Suspect::Deployment | Suspect::RenewalsFail | Suspect::Pause)
    }

    /// Returns `true` if the second client's mistake can come any time before its grant, so that the jobs need not be close.
    pub(crate) fn precedes_grant(self) -> bool {
        matches!(self, Suspect::ReadBeforeLock | Suspect::OpenTransaction)
    }
}
