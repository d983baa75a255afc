//! Stages the causes of a stuck lock, or of a job that does not run.

use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::{Form, Load, RESTART_NS, Stage, WAIT_MAX_NS, after_grant, all, role};
use crate::definition::fault::PAUSE;
use crate::definition::incident::{Incident, Suspect};
use crate::experiment::messages::responses;
use crate::syntax::quantity::{MS, SECOND, Span};

/// A network outage that outlasts a driver's own retries, which can take more than a minute.
const LONG_PARTITION_NS: i64 = 300 * SECOND;

impl Stage {
    /// Stages a cause of an outage.
    pub(super) fn outages(&self, suspect: Suspect) -> Vec<Option<Form>> {
        let usual = self.load(self.work(SECOND), 6);
        let at_work = after_grant((usual.work.low / 2).clamp(1, 100 * MS));
        let hits = |target, what, ns| self.fault(usual, what, target, at_work.clone(), ns);
        let at_event = |name: &str| Trigger::Event { name: name.to_owned(), occurrence: 1, after_ns: 0 };
        let blip_ns = (self.expiry_ns / 2).clamp(SECOND, 20 * SECOND);
        match (suspect, self.incident.stuck_ns) {
            // A pooler shows its flaw only when two requests meet in it.
            (Suspect::AsGiven, _) => {
                let (row, design) = (self.design.row, &self.design);
                let clients = if design.sets("clients") {
                    design.parameters().flag("clients")
                } else {
                    "clients=8".to_owned()
                };
                let crowded = self.scenario(row, usual, &[], &clients);
                vec![self.plain(usual), crowded.map(|scenario| Form::new(scenario, row, None))]
            }
            // The library releases the lock, and the scheduler keeps calling it.
            (Suspect::SkippedRelease | Suspect::StopsCompeting, _) if self.design.row.lock.is_scheduler() => {
                Vec::new()
            }
            (Suspect::Deployment, _) => vec![hits(role("holder"), FaultKind::Terminate, Some(RESTART_NS))],
            (Suspect::HostDies, _) => vec![hits(role("holder"), FaultKind::PowerOff, None)],
            (Suspect::SkippedRelease, _) => vec![self.mistake(usual, "skip-release")],
            (Suspect::Hang, _) => vec![self.mistake(usual, "hang")],
            (Suspect::OtherConnection, _) => vec![self.mistake(usual, "release-on-other-connection")],
            (Suspect::UnbalancedReentry, _) => vec![self.mistake(usual, "unbalanced-reentry")],
            // A job that has not ended is a hang, and one that outlasts its lease holds nobody up.
            (Suspect::LongJob, Some(ns)) if self.incident.has_recovered && self.can_hold_for(ns) => {
                vec![self.plain(self.load(Span::exactly(ns.min(WAIT_MAX_NS)), 2))]
            }
            (Suspect::StalledTransaction, _) if !self.probe.lease.is_zero() => {
                let idle = self.design.row.lock.profile().idle_setting;
                let idle = idle.and_then(|it| self.design.parameters().get(it.name));
                idle.map_or(Vec::new(), |it| self.outlasting(it.span.high).stalled_transactions())
            }
            (Suspect::StopsCompeting, _) => {
                let load = self.light_load();
                let form = |ns| {
                    let (row, lasts_ns) = (self.design.row, Some(ns + load.work.high + self.tick_ns(load)));
                    let outage = [Fault {
                        what: FaultKind::Isolate,
                        target: all("client"),
                        when: at_work.clone(),
                        lasts_ns,
                    }];
                    let form = self.form(row, load, &outage, "mistake=stop-competing give_up_after=2s")?;
                    // If work resumes, some client has seen no failure, and so has not made the mistake.
                    Some(Form {
                        control: self.scenario(row, load, &outage, ""),
                        incidental_ns: Some(u64::MAX),
                        ..form
                    })
                };
                [self.expiry_ns.min(60 * SECOND) + 20 * SECOND, LONG_PARTITION_NS].map(form).to_vec()
            }
            (Suspect::LostMessage, _) => vec![
                self.fault(usual, FaultKind::Isolate, role("holder"), at_event("release"), Some(blip_ns)),
                self.fault(
                    usual,
                    FaultKind::Isolate,
                    role("waiter"),
                    at_event("acquire-response"),
                    Some(blip_ns),
                ),
            ],
            (Suspect::ClientClock, stuck_ns) => {
                // A lease that a fast clock has dated outlives its holder by that much.
                let least_ns = 2 * self.expiry_ns.max(self.tick_ns(usual)) + 60 * SECOND;
                let by_ns = stuck_ns.unwrap_or(0).min(WAIT_MAX_NS).max(least_ns);
                vec![self.outlasting(by_ns).wrong_clock(by_ns, at_work)]
            }
            (Suspect::Failover, _) if self.design.row.lock.profile().failover_setting.is_some() => {
                vec![hits(self.servers(), FaultKind::PowerOff, None)]
            }
            (Suspect::ServerRestart, _) => [FaultKind::Kill, FaultKind::PowerOff]
                .map(|what| hits(self.servers(), what, Some(RESTART_NS)))
                .to_vec(),
            _ => Vec::new(),
        }
    }

    /// Has a clock date the lock `by_ns` ahead of those that read it afterwards.
    fn wrong_clock(&self, by_ns: i64, at_work: Trigger) -> Option<Form> {
        let load = self.light_load();
        if !self.is_scheduled() {
            return self.fault(load, FaultKind::ClockStep { by_ns: -by_ns }, all("client"), at_work, None);
        }
        // A step back would only postpone the schedule. A step ahead starts a run at once, and ends after its release.
        let lasts_ns = load.work.high.max(self.least_hold_ns()) + 500 * MS;
        let (node, start) = (Target::Node("client-2".to_owned()), Trigger::Time { ns: 0 });
        self.fault(load, FaultKind::ClockStep { by_ns }, node, start, Some(lasts_ns))
    }

    /// Pauses a client at each response of its operations.
    fn stalled_transactions(&self) -> Vec<Option<Form>> {
        let load = self.light_load();
        let Some(calm) = self.plain(load) else { return Vec::new() };
        let lease_wait_ns =
            self.expiry_ns + self.expiry_ns / 4 + self.tick_ns(load) + load.work.high + 5 * SECOND;
        let Incident { has_recovered, stuck_ns, .. } = self.incident;
        let lasts_ns = has_recovered.then(|| stuck_ns.unwrap_or(2 * lease_wait_ns).min(WAIT_MAX_NS));
        let form = |(event, occurrence): (&str, i64)| {
            let at = Trigger::Event { name: event.to_owned(), occurrence, after_ns: 0 };
            let form = self.fault(load, PAUSE, role("client"), at, lasts_ns)?;
            Some(Form { incidental_ns: Some(lease_wait_ns.unsigned_abs()), ..form })
        };
        responses(&calm.scenario.run_config(calm.row, 0)).0.into_iter().map(form).collect()
    }

    /// Returns `true` if a working client keeps the lock for `ns`, give or take a reporter's rounding.
    fn can_hold_for(&self, ns: i64) -> bool {
        !self.has_fixed_lease() || ns <= self.expiry_ns + self.expiry_ns / 4
    }

    /// Returns this stage with runs that are long enough for a cause that ends by itself after `ns`.
    fn outlasting(&self, ns: i64) -> Stage {
        Stage { cause_ns: ns.min(WAIT_MAX_NS), ..self.clone() }
    }

    /// Returns the shortest jobs that the team has, beside which a fault or an outage stands out.
    fn light_load(&self) -> Load {
        self.load(self.work_near(SECOND), 6)
    }
}
