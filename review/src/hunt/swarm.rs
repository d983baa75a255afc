//! Swarm search: each run draws its own parameters and a few kinds of fault, and uses only those kinds.
//!
//! Independent faults rarely coincide, so most faults are anchored on an earlier one of the same run.
//!
//! A trial is identified only by its number, which seeds the draws. Their order and their ranges therefore decide which
//! trial a number stands for, so a change to either invalidates the checkpoints of earlier builds.

use fencepost_checker::Digest;
use fencepost_input::quantity::{MS, Span};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_scenarios::definition::scenario::Row;
use fencepost_scenarios::execution::liveness::allowance::extent_ns;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Trigger};
use proptest::prelude::Strategy;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use super::space::{SEEDS, Space};
use super::topology::{Applicable, START_NS, Topology, Victim};
use super::trial::{HuntTrial, Knob};
use super::{Hunt, effect};

/// A generator of random trials.
pub(super) struct Swarm<'a> {
    runner: TestRunner,
    space: &'a Space,
    topology: &'a Topology,
    max_faults: usize,
    /// The trial under construction.
    trial: HuntTrial,
}

impl<'a> Swarm<'a> {
    pub fn new(hunt: &'a Hunt, seed: u64) -> Swarm<'a> {
        let rng =
            TestRng::from_seed(RngAlgorithm::XorShift, &Digest::of(&seed.to_le_bytes()).as_bytes()[..16]);
        let runner = TestRunner::new_with_rng(Config::default(), rng);
        let Hunt { space, topology, model, .. } = hunt;
        Swarm { runner, space, topology, max_faults: model.max_faults, trial: space.baseline(0) }
    }

    /// Generates a trial. A quarter of them extend one of the `scripted` trials, if there are any.
    pub fn generate(mut self, scripted: &[HuntTrial]) -> HuntTrial {
        let count = self.draw(1..=self.max_faults);
        if !scripted.is_empty() && self.chance(0.25) {
            self.trial = self.pick(scripted).clone();
            self.add_faults(count);
        } else {
            self.trial = self.space.baseline(self.draw(0..SEEDS));
            self.vary_load();
            self.add_faults(count);
            self.vary_timing();
        }
        self.trial
    }

    /// Returns `trial` with another load, or with one fault changed or added.
    pub fn variation(&mut self, trial: HuntTrial) -> HuntTrial {
        self.trial = trial;
        let count = self.trial.faults.len();
        let index = self.draw(0..count.max(1));
        match self.draw(0..6) {
            0 | 1 => {
                let jobs = self.trial[Knob::Jobs];
                self.vary_load();
                self.trial[Knob::Jobs] = jobs;
            }
            2 if count > 0 => {
                let size_ns = self.size_ns();
                self.trial.faults[index] = effect::sized(&self.trial.faults[index], size_ns);
            }
            3 if count > 1 => drop(self.trial.faults.remove(index)),
            _ => {
                if count == self.max_faults {
                    self.trial.faults.remove(index);
                }
                self.add_faults(self.trial.faults.len() + 1);
            }
        }
        self.space.pace_retries(&mut self.trial);
        self.trial.clone()
    }

    fn draw<S: Strategy>(&mut self, strategy: S) -> S::Value {
        strategy.new_tree(&mut self.runner).expect("the strategy rejects nothing").current()
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.draw(proptest::bool::weighted(probability))
    }

    fn pick<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        &items[self.draw(0..items.len())]
    }

    /// Picks one of the items that satisfy `is_wanted`, or any item if none does.
    fn prefer<'i, T>(&mut self, items: &'i [T], is_wanted: impl Fn(&T) -> bool) -> &'i T {
        let wanted: Vec<&T> = items.iter().filter(|candidate| is_wanted(candidate)).collect();
        if wanted.is_empty() { self.pick(items) } else { self.pick::<&T>(&wanted) }
    }

    /// Draws whole milliseconds from `low` to `high` percent of `ns`.
    fn percent(&mut self, ns: i64, low: i64, high: i64) -> i64 {
        self.draw((ns / 100 * low..=ns / 100 * high).prop_map(|ns| (ns / MS).max(1) * MS))
    }

    fn set(&mut self, knob: Knob, low: i64, high: i64) {
        self.space.set(&mut self.trial, knob, Span { low, high });
    }

    /// Draws the lease, the timeout, the length of a job, and the numbers of clients and jobs.
    fn vary_load(&mut self) {
        let usual = self.space.baseline(self.trial.seed);
        let (lease, timeout) = (usual[Knob::Lease].low, usual[Knob::Timeout].low);
        // Any lock fails if its requests cannot finish in time. That is a finding only with the user's own values.
        let shortest = self.space.shortest_wait_ns(&self.trial);
        let (least_lease, least_timeout) = (lease.min(shortest), timeout.min(shortest));
        let lease = match self.draw(0..4) {
            0 => self.percent(lease, 20, 100),
            // A failover can fit between two renewals of such a lease.
            1 => self.percent((lease / 2).max(self.space.longest_timer_ns()), 200, 800),
            _ => lease,
        }
        .max(least_lease);
        self.set(Knob::Lease, lease, lease);
        // `set` leaves a fixed parameter unchanged, so the lease in effect may not be the one just drawn.
        let lease = self.trial[Knob::Lease].low;
        let timeout = match self.draw(0..10) {
            0 => self.percent(timeout, 10, 100),
            1 => self.percent(lease, 30, 200),
            _ => timeout,
        }
        .max(least_timeout);
        self.set(Knob::Timeout, timeout, timeout);
        // Longer jobs are fewer, which keeps the runs short.
        let (work, jobs_max) = match self.draw(0..8) {
            0 => (self.percent(lease, 0, 5), 6),
            1..=3 => (self.percent(lease, 10, 40), 4),
            4 | 5 => (self.percent(lease, 40, 150), 2),
            _ => (self.percent(self.space.horizon_ns(&self.trial), 50, 120), 1),
        };
        let least = *self.pick(&[work / 2, work]);
        self.set(Knob::Work, least, work);
        let (clients, jobs) = (*self.pick(&[2, 2, 3, 3, 4]), self.draw(1_i64..=jobs_max));
        let clients = self.trial.clients_needed().max(clients);
        self.set(Knob::Clients, clients, clients);
        self.set(Knob::Jobs, jobs, jobs);
    }

    /// Varies the timing of requests, which decides the races between clients.
    fn vary_timing(&mut self) {
        self.space.pace_retries(&mut self.trial);
        if self.chance(0.15) {
            let latency = self.percent(self.trial[Knob::Timeout].low.min(1_000 * MS), 0, 3);
            self.set(Knob::Latency, latency / 10, latency);
        }
        if self.chance(0.1) {
            let retry = self.trial[Knob::Retry].high;
            self.set(Knob::Retry, retry, retry);
        }
        // A standby that gives up tries again at once. Over a session's long outage, its abandoned requests would pile
        // up.
        let Row { lock, workload, .. } = self.space.row;
        if self.chance(0.1) && (has_lease(lock) || !workload.elects_leader()) {
            self.set(Knob::GiveUpAfter, 0, 0);
        }
    }

    /// Extends the schedule to `count` faults, of up to four kinds that are drawn by their weight.
    fn add_faults(&mut self, count: usize) {
        let weighted = self
            .topology
            .kinds
            .iter()
            .flat_map(|applicable| std::iter::repeat_n(applicable, effect::weight(applicable.kind)));
        let weighted: Vec<&Applicable> = weighted.collect();
        if weighted.is_empty() {
            return;
        }
        let enabled = self.draw(proptest::collection::vec(0..weighted.len(), 1..=4));
        for _ in self.trial.faults.len()..count {
            let kind = weighted[*self.pick(&enabled)];
            let fault = self.fault(kind);
            self.trial.faults.push(fault);
        }
    }

    /// Draws a fault of one kind. The latest fault of the trial is usually its anchor, with which it may share its
    /// victim, its trigger and its duration.
    fn fault(&mut self, kind: &'a Applicable) -> Fault {
        let anchor = self.trial.faults.last().cloned().filter(|_| self.chance(0.7));
        let (victim, forms) = self.victim(kind, anchor.as_ref());
        let (topology, is_any) = (self.topology, self.chance(0.3));
        let mut what = self.prefer(forms, |form| is_any || topology.is_systematic(form)).clone();
        match &mut what {
            FaultKind::Cut { both_ways, .. } => *both_ways = self.chance(0.8),
            FaultKind::Pause { cause } if !victim.is_client && self.chance(0.3) => {
                *cause = PauseCause::VmSteal
            }
            _ => {}
        }
        let trigger = match &anchor {
            Some(anchor) if !victim.is_client || self.chance(0.5) => self.anchored(anchor),
            _ => self.trigger(victim),
        };
        let size_ns = match anchor.and_then(|anchor| anchor.duration_ns).filter(|_| self.chance(0.4)) {
            Some(same) => same,
            None => self.size_ns(),
        };
        effect::sized(
            &Fault { kind: what, target: victim.target.clone(), trigger, duration_ns: None },
            size_ns,
        )
    }

    /// Chooses the anchor's victim again, or else a client or a server with equal probability.
    fn victim(&mut self, kind: &'a Applicable, anchor: Option<&Fault>) -> (&'a Victim, &'a [FaultKind]) {
        let victims = &self.topology.victims;
        let repeated = anchor.filter(|_| self.chance(0.4));
        let (is_client, is_any) = (self.chance(0.5), self.chance(0.4));
        let is_wanted = |victim: &Victim| match repeated {
            Some(anchor) => victim.target == anchor.target,
            None => victim.is_client == is_client && (is_any || victim.is_systematic),
        };
        let (index, forms) = self.prefer(&kind.victims, |(index, _)| is_wanted(&victims[*index]));
        (&victims[*index], forms)
    }

    /// Draws the size of a fault: below or around one of the thresholds, or around the time that outlasts them all.
    fn size_ns(&mut self) -> i64 {
        let threshold = *self.pick(&self.space.thresholds_ns(&self.trial));
        match self.draw(0..6) {
            0 => self.percent(threshold, 1, 100),
            1 | 2 => self.percent(threshold, 80, 200),
            3 => self.percent(self.trial[Knob::Lease].low, 60, 200),
            _ => self.percent(self.space.horizon_ns(&self.trial), 50, 200),
        }
    }

    /// Draws a trigger that does not depend on the other faults.
    fn trigger(&mut self, victim: &Victim) -> Trigger {
        if self.chance(0.15) {
            return Trigger::Time { ns: START_NS };
        }
        let is_unreached = !victim.unreached.is_empty() && self.chance(0.05);
        let grants = self.trial[Knob::Clients].low * self.trial[Knob::Jobs].low;
        let nth = if self.chance(0.5) { 1 } else { self.draw(1..=grants) };
        let offset = if self.chance(0.5) { 0 } else { self.percent(self.trial[Knob::Work].high, 0, 100) };
        let triggers = if is_unreached { &victim.unreached } else { &victim.triggers };
        match self.pick(triggers).clone() {
            // Some points are passed many times per grant.
            Trigger::Point { name, .. } if self.chance(0.15) => {
                Trigger::Point { name, passing: self.draw(1_i64..=40) }
            }
            Trigger::Point { name, .. } => Trigger::Point { name, passing: nth },
            Trigger::Event { name, .. } => Trigger::Event { name, occurrence: nth, after_ns: offset },
            Trigger::Time { .. } => Trigger::Time { ns: START_NS + offset },
        }
    }

    /// Returns a trigger that fires with the anchor, while it lasts, as it ends, or at the next grant.
    fn anchored(&mut self, anchor: &Fault) -> Trigger {
        let grant = |occurrence, after_ns| Trigger::Event { name: "grant".to_owned(), occurrence, after_ns };
        let offset = match self.draw(0..5) {
            0 | 1 => 0,
            2 | 3 => self.percent(extent_ns(anchor), 0, 100),
            _ => self.percent(extent_ns(anchor), 100, 120),
        };
        let soon = self.percent(self.trial[Knob::Work].low, 0, 30);
        match (anchor.trigger.clone(), self.chance(0.3)) {
            (Trigger::Time { .. }, true) => grant(1, soon),
            (Trigger::Event { occurrence: nth, .. } | Trigger::Point { passing: nth, .. }, true) => {
                grant(nth + 1, soon)
            }
            (Trigger::Time { ns }, false) => Trigger::Time { ns: ns + offset },
            (Trigger::Event { name, occurrence, after_ns }, false) => {
                Trigger::Event { name, occurrence, after_ns: after_ns + offset }
            }
            // A point fires only on the node that passes it, so the matching grant stands in for it.
            (Trigger::Point { passing, .. }, false) => grant(passing, offset),
        }
    }
}
