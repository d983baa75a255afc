//! One point of the search space: a seed, the searched parameters and a fault schedule.

use std::ops::{Index, IndexMut, RangeInclusive};
use std::time::Duration;

use fencepost_input::quantity::{Kind, Span, nanos};
use fencepost_models::base::fault_targets::is_message_event;
use fencepost_models::catalogue::roles::client_number;
use fencepost_models::catalogue::targets::GRANT;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, Target, Trigger};

/// A parameter that a hunt chooses for each run. The settings of the lock service and the client's behaviour define
/// the system under test, so they are not among these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Knob {
    Clients,
    Jobs,
    Lease,
    Work,
    Retry,
    Latency,
    Timeout,
    GiveUpAfter,
}

impl Knob {
    pub(super) const ALL: [Knob; 8] = {
        use Knob::{Clients, GiveUpAfter, Jobs, Latency, Lease, Retry, Timeout, Work};
        [Clients, Jobs, Lease, Work, Retry, Latency, Timeout, GiveUpAfter]
    };

    pub(super) fn name(self) -> &'static str {
        ["clients", "jobs", "lease", "work", "retry", "latency", "timeout", "give_up_after"][self as usize]
    }

    pub(super) fn kind(self) -> Kind {
        if matches!(self, Knob::Clients | Knob::Jobs) { Kind::Count } else { Kind::Duration }
    }
}

/// The choices that a hunt makes for one run. `Space::config` derives the run's configuration from them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HuntTrial {
    pub seed: u64,
    /// The value of each [`Knob`]. Only those that are drawn at each use can be ranges.
    pub values: [Span; Knob::ALL.len()],
    pub faults: Vec<Fault>,
}

impl Index<Knob> for HuntTrial {
    type Output = Span;

    fn index(&self, knob: Knob) -> &Span {
        &self.values[knob as usize]
    }
}

impl IndexMut<Knob> for HuntTrial {
    fn index_mut(&mut self, knob: Knob) -> &mut Span {
        &mut self.values[knob as usize]
    }
}

impl HuntTrial {
    /// Returns the seed, the searched parameters and the faults of a run.
    pub fn of(config: &RunConfig) -> HuntTrial {
        let range =
            |times: &RangeInclusive<Duration>| Span { low: nanos(*times.start()), high: nanos(*times.end()) };
        let values = Knob::ALL.map(|knob| match knob {
            Knob::Clients => Span::exactly(config.clients.into()),
            Knob::Jobs => Span::exactly(config.jobs.into()),
            // Faults and jobs are sized to the lease, so it must be the one that takes effect.
            Knob::Lease => Span::exactly(config.lock.granted_lease_ns(nanos(config.lease))),
            Knob::Work => range(&config.work),
            Knob::Retry => range(&config.retry),
            Knob::Latency => range(&config.latency),
            Knob::Timeout => Span::exactly(nanos(config.timeout)),
            Knob::GiveUpAfter => Span::exactly(nanos(config.give_up_after)),
        });
        HuntTrial { seed: config.seed, values, faults: config.faults.clone() }
    }

    /// Returns `base` with the parameters and faults of this trial.
    pub(super) fn applied_to(&self, base: &RunConfig) -> RunConfig {
        let count = |knob: Knob| u32::try_from(self[knob].low).expect("the schema bounds counts");
        let range = |knob: Knob| duration(self[knob].low)..=duration(self[knob].high);
        RunConfig {
            clients: count(Knob::Clients),
            jobs: count(Knob::Jobs),
            lease: duration(self[Knob::Lease].low),
            work: range(Knob::Work),
            retry: range(Knob::Retry),
            latency: range(Knob::Latency),
            timeout: duration(self[Knob::Timeout].low),
            give_up_after: duration(self[Knob::GiveUpAfter].low),
            faults: self.faults.clone(),
            ..base.clone()
        }
    }

    /// Returns the highest client number that a fault names, or 1.
    pub(super) fn clients_needed(&self) -> i64 {
        let number = |target: &Target| match target {
            Target::Node(name) => client_number(name),
            _ => None,
        };
        let targets = self.faults.iter().flat_map(|fault| [Some(&fault.target), fault.kind.other()]);
        targets.flatten().filter_map(number).max().unwrap_or(1)
    }
}

/// Returns `true` if a request or a response triggers the fault.
pub(super) fn is_at_message(fault: &Fault) -> bool {
    matches!(&fault.trigger, Trigger::Event { name, .. } if is_message_event(name))
}

/// Returns `true` if a grant is the trigger.
pub(super) fn is_at_grant(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::Event { name, .. } if name == GRANT)
}

/// Returns the time between a trigger's event, or the start of the run, and its fault.
pub(super) fn delay_ns(trigger: &Trigger) -> i64 {
    match trigger {
        Trigger::Time { ns } | Trigger::Event { after_ns: ns, .. } => *ns,
        Trigger::Point { .. } => 0,
    }
}

pub(super) fn duration(ns: i64) -> Duration {
    Duration::from_nanos(ns.unsigned_abs())
}
