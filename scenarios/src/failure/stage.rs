//! Builds the scenarios that try one cause of an incident on a design. The catalogue in `failure` calls these methods.
//!
//! Suppose that a job with a 30 s lease ran twice, 40 s apart. To try a paused holder, its entry asks for a `Load` of one
//! job for each of two clients, and a pause that outlasts the lease. The result is a [`Form`]: that scenario, and a control
//! without the pause. The cause counts only if the scenario shows the symptom and the control does not.

mod faults;
mod load;

use std::sync::atomic::AtomicBool;

use fencepost_checker::history::FenceMode;
use fencepost_input::quantity::{Kind, SECOND, nanos, written_duration};
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::catalogue;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::client::profile::Profile;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::{Harm, Pace, WORKLOADS, WorkloadInfo};
use fencepost_sim::fault::{Fault, FaultKind, Trigger};

use crate::definition::scenario::{Row, Scenario};
use crate::design::{Design, refusal, with_external_data};
use crate::execution::liveness::allowance::timer;
use crate::experiment::Result;
use crate::experiment::builder::Builder;
use crate::experiment::probe::{GRACE, Probe};
use crate::failure::incident::{Incident, Symptom};
use crate::failure::sighting::Leeway;

pub(crate) use faults::{after_grant, all, role, second_client};
pub(crate) use load::Load;

/// The time for which a process or server that restarts is down.
pub(crate) const RESTART_NS: i64 = SECOND;
/// The most ticks of one run, which bounds the time to simulate a frequent job over a long outage.
const TICKS_MAX: i64 = 20_000;
/// The longest outage that is simulated to see whether it ends.
pub(crate) const WAIT_MAX_NS: i64 = 48 * 3_600 * SECOND;

/// One way in which a cause can come about.
#[derive(Clone, Debug)]
pub struct Form {
    /// The scenario that provokes the cause.
    pub scenario: Scenario,
    /// The design's row, unless the cause can be simulated only with the data outside the lock's server.
    pub row: Row,
    /// The same load without the cause, or `None` if the load is the cause.
    pub control: Option<Scenario>,
    /// The row of the control, which differs from `row` if the cause is a change of lock.
    pub control_row: Row,
    /// The longest outage that the form's faults explain without the cause, in nanoseconds.
    pub incidental_ns: Option<u64>,
    /// Whether its fault fires in the middle of an operation on the lock, a window of about a millisecond.
    pub is_mid_operation: bool,
}

impl Form {
    /// Creates a form whose control, if it has one, runs on the same row.
    pub fn new(scenario: Scenario, row: Row, control: Option<Scenario>) -> Form {
        Form { scenario, row, control, control_row: row, incidental_ns: None, is_mid_operation: false }
    }

    /// Returns `false` if the form's settings cannot be combined with its lock, fence or workload.
    pub fn can_run(&self) -> bool {
        self.scenario.conflict(self.row).is_none()
    }
}

/// A design under the workload that can show an incident's symptom, and its timers.
#[derive(Clone)]
pub struct Stage {
    /// The design on which the causes are tried.
    pub design: Design,
    /// Its measured treatment of a holder that stops.
    pub probe: Probe,
    /// The incident as it is simulated.
    pub incident: Incident,
    /// The time after which a silent holder loses the lock, in nanoseconds. Zero if it never does.
    pub(crate) expiry_ns: i64,
    /// Whether a job ran twice, and the design's workload does not say what starts a job.
    may_be_scheduled: bool,
    /// The time after which the cause that is being staged ends by itself, in nanoseconds.
    cause_ns: i64,
    /// Whether processes keep their own phases. Otherwise they run on cron, and a late node stands in for the phase that the
    /// incident had, which a few random ones would miss.
    keeps_phases: bool,
}

impl Stage {
    /// Measures a design, so that the causes of an incident can be staged on it.
    pub fn new(design: &Design, incident: Incident, stop: Option<&'static AtomicBool>) -> Result<Stage> {
        let may_be_scheduled = incident.symptom == Symptom::RanTwice && !design.row.workload.shares_jobs;
        let design = Design { row: row_for(design.row, incident.symptom), ..design.clone() };
        let (probe, config) = (Probe::new(&design, stop)?, design.scenario.run_config(design.row, 0));
        let expiry_ns = nanos(probe.lease + timer(&config, design.row.lock.profile().expiry_setting));
        // A lock that is kept alive behaves in its second hour as in its second minute, and every renewal takes time to simulate.
        let is_steady = (probe.renews || expiry_ns == 0)
            && design.row.workload.pace != Pace::Scheduled
            && !design.sets("work");
        // Three leases and a minute cover several renewals.
        let apart_max_ns = if is_steady { 3 * expiry_ns + 60 * SECOND } else { i64::MAX };
        let incident = Incident { apart_ns: incident.apart_ns.map(|ns| ns.min(apart_max_ns)), ..incident };
        Ok(Stage { design, probe, incident, expiry_ns, may_be_scheduled, cause_ns: 0, keeps_phases: false })
    }

    /// Returns the ways in which the timing of an incident can differ from that of its simulation.
    pub fn leeway(&self) -> Leeway {
        let (design, parameters) = (&self.design, self.design.parameters());
        let config = design.scenario.run_config(design.row, 0);
        let renewal_ns = config.renew_every().map(nanos);
        let profile = self.profile();
        // A flawed client can free or keep a lock in ways that its lease does not limit.
        let is_sound = profile.corrected.is_none() && config.request_policy().owner != OwnerScope::Shared;
        // The modelled server's limit on a lease, such as ZooKeeper's `maxSessionTimeout`, is only an assumption.
        let is_capped = nanos(self.probe.lease) < parameters.lease().low;
        // A dead holder's lease does not end the outage if its row stays locked, if no waiter stays long enough to time it, or
        // if the next attempt is far off.
        let can_outlast_lease = self.is_outage()
            && (is_capped
                || design.has_lease_row()
                || profile.is_timed_by_waiters
                || self.incident.assumes_schedule(design));
        let is_bounded = design.sets("lease") && is_sound && !can_outlast_lease;
        let shortest_ns = parameters.lease().low.min(nanos(self.probe.lease));
        Leeway {
            expiry_ns: self.expiry_ns.unsigned_abs(),
            poll_ns: parameters.retry().high.min(nanos(self.probe.lease) / 4).unsigned_abs(),
            age_at_grant_ns: renewal_ns.filter(|_| profile.renews_session).unwrap_or(0).unsigned_abs(),
            bounding_lease_ns: (is_bounded && shortest_ns > 0).then_some(shortest_ns.unsigned_abs()),
        }
    }

    /// Returns the design's lock.
    pub fn lock(&self) -> &'static LockInfo {
        self.design.row.lock
    }

    /// Returns the profile of the design's lock.
    pub fn profile(&self) -> Profile {
        self.lock().profile()
    }

    /// Returns `true` if the symptom is work that did not happen.
    pub fn is_outage(&self) -> bool {
        self.incident.symptom.is_outage()
    }

    /// Returns `true` if the lock belongs to a database's session or transaction, rather than being data in it.
    pub(crate) fn is_held_by_database(&self) -> bool {
        self.profile().lifetime.is_database_session()
    }

    /// Returns `true` if the team's lock may have a lease.
    pub(crate) fn may_have_lease(&self) -> bool {
        self.profile().lifetime.has_lease() || self.design.is_borrowed()
    }

    /// Returns `true` if a silent holder may lose the team's lock.
    pub(crate) fn may_expire(&self) -> bool {
        self.expiry_ns > 0 || self.design.is_borrowed()
    }

    /// Returns `true` if the team's lock may be re-entrant.
    pub(crate) fn may_reenter(&self) -> bool {
        self.profile().is_reentrant || self.design.is_borrowed()
    }

    /// Returns `true` if a job can outlast a lease that is not renewed, or the idle timeout of a lock without a lease.
    pub(crate) fn is_outlasted(&self) -> bool {
        self.probe.is_outlasted()
            || self.probe.lease.is_zero() && self.expiry_ns <= self.design.parameters().work().high
    }

    fn has_fixed_lease(&self) -> bool {
        self.expiry_ns > 0 && !self.probe.renews
    }

    pub(crate) fn is_scheduled(&self) -> bool {
        self.design.row.workload.pace == Pace::Scheduled
    }

    /// Returns `true` if a working client keeps the lock for `ns`, give or take a reporter's rounding.
    pub(crate) fn can_hold_for(&self, ns: i64) -> bool {
        !self.has_fixed_lease() || ns <= self.expiry_ns + self.expiry_ns / 4
    }

    /// Returns this design as a scheduled job. Returns `None` if it is not one, and the symptom does not suggest that.
    pub(crate) fn as_schedule(&self) -> Option<Stage> {
        let workload =
            catalogue::workload("tick").filter(|_| self.may_be_scheduled || self.is_scheduled())?;
        Some(self.with_row(with_workload(self.design.row, workload)))
    }

    /// Returns this design with clients that wait for the lock, and then take the next of their shared jobs.
    pub(crate) fn as_queue(&self) -> Stage {
        self.with_row(with_workload(self.design.row, invoice()))
    }

    /// Returns this design with jobs that no other client can take over, if it has a queue of them.
    pub(crate) fn with_own_jobs(&self) -> Stage {
        let row = self.design.row;
        self.with_row(if row.workload == invoice() { with_workload(row, &WORKLOADS[0]) } else { row })
    }

    /// Returns this stage with the team's kind of schedule, instead of cron.
    pub(crate) fn with_own_schedule(&self) -> Stage {
        Stage { keeps_phases: true, ..self.clone() }
    }

    /// Returns this stage with runs that are long enough for a cause that ends by itself after `ns`.
    pub(crate) fn outlasting(&self, ns: i64) -> Stage {
        Stage { cause_ns: ns.min(WAIT_MAX_NS), ..self.clone() }
    }

    pub(crate) fn with_row(&self, row: Row) -> Stage {
        Stage { design: Design { row, ..self.design.clone() }, probe: self.probe.clone(), ..*self }
    }

    /// Returns `true` if a run is not on the team's schedule, so that it can miss an outage that the team would see.
    pub fn hides_brief_outages(&self, config: &RunConfig) -> bool {
        let is_own = self.given_tick_ns() == Some(nanos(config.tick_every));
        self.incident.symptom.is_outage() && self.is_scheduled() && !is_own
    }

    /// Returns the time after which an outage counts as endless, in nanoseconds. Every timer has expired by then, even on a
    /// service that takes two leases to expire one. An outage that was seen to end gets half as long again.
    fn wait_ns(&self) -> i64 {
        let (lock, config) = (self.design.row.lock, self.design.scenario.run_config(self.design.row, 0));
        let keepalive = lock.profile().keepalive_setting.filter(|_| self.probe.lease.is_zero());
        let seen_ns = self.incident.stuck_ns.filter(|_| self.incident.has_recovered).unwrap_or(0);
        let timers_ns = 2 * self.expiry_ns + nanos(timer(&config, keepalive) + config.lock_at_least + GRACE);
        (timers_ns + self.cause_ns).max((seen_ns + seen_ns / 2).min(WAIT_MAX_NS))
    }

    /// Stages a mistake of the application, with the data outside the lock's server if the model needs that.
    pub fn mistake(&self, load: Load, name: &str) -> Option<Form> {
        let (row, setting) = (self.design.row, format!("mistake={name}"));
        let external = || {
            let lock = with_external_data(row.lock).filter(|_| row.lock.data != DataPlacement::Separate)?;
            self.with_row(Row { lock, ..row }).form(load, &[], &setting)
        };
        self.form(load, &[], &setting).or_else(external)
    }

    /// Stages many clients and, behind a pooler, other traffic. A pooler shows its flaw only when two requests meet in it.
    pub(crate) fn crowded(&self) -> Option<Form> {
        let clients = if self.design.sets("clients") {
            self.design.parameters().flag("clients")
        } else {
            "clients=8".to_owned()
        };
        let is_busy = self.profile().has_pooler && !self.design.sets("pgbouncer_load");
        let pool = if is_busy { "pgbouncer_load=busy" } else { "" };
        Some(Form::new(
            self.scenario(self.usual_load(), &[], &format!("{clients} {pool}"))?,
            self.design.row,
            None,
        ))
    }

    /// Stages a cause that is only a load.
    pub fn plain(&self, load: Load) -> Option<Form> {
        Some(Form::new(self.scenario(load, &[], "")?, self.design.row, None))
    }

    /// Stages faults and space-separated settings. The control has neither.
    pub(crate) fn form(&self, load: Load, faults: &[Fault], settings: &str) -> Option<Form> {
        let scenario = self.scenario(load, faults, settings)?;
        Some(Form::new(scenario, self.design.row, Some(self.scenario(load, &[], "")?)))
    }

    /// Builds a scenario with two clients. Returns `None` if the lock lacks one of its targets or settings.
    fn scenario(&self, load: Load, faults: &[Fault], settings: &str) -> Option<Scenario> {
        let (row, tick_ns) = (self.design.row, self.tick_ns(load));
        // The second client is busy from halfway to the first tick, and so starts that tick's job `late_ns` late.
        let late = (load.late_ns > 0 && self.is_scheduled()).then(|| Fault {
            kind: FaultKind::Busy,
            target: second_client(),
            trigger: Trigger::Time { ns: tick_ns / 2 },
            duration_ns: Some(tick_ns - tick_ns / 2 + load.late_ns),
        });
        let faults: Vec<Fault> = late.into_iter().chain(faults.iter().cloned()).collect();
        let builder =
            Builder::new(row, "A possible cause of an incident", "Two clients compete for the lock.");
        let mut scenario = self.design.build("cause", &builder.seeds(1).schedule(&faults)).ok()?;

        let is_outage = self.incident.symptom.is_outage();
        let fault_ns = faults.iter().filter_map(|fault| fault.duration_ns).max().unwrap_or(0);
        // An outage counts as endless if it fills over half of the run, so the run lasts twice the wait.
        let span_ns = if is_outage { 2 * (self.wait_ns() + fault_ns) } else { load.work.high + fault_ns };
        let jobs =
            if self.is_scheduled() { (load.jobs + span_ns / tick_ns).min(TICKS_MAX) } else { load.jobs };
        let limit_ns = span_ns + 2 * jobs * if self.is_scheduled() { tick_ns } else { load.work.high };
        let duration = |name: &str, ns| format!("{name}={}", written_duration(ns));
        let mut flags = vec![
            "clients=2".to_owned(),
            format!("jobs={jobs}"),
            format!("work={}", load.work.written(Kind::Duration)),
            "idling=skip".to_owned(),
        ];
        flags.extend(self.is_scheduled().then(|| duration("tick_every", tick_ns)));
        flags
            .extend((self.design.has_own_phases() && !self.keeps_phases).then(|| "schedule=cron".to_owned()));
        // Both clients may have to sit out a lease, and then do all their jobs.
        let spare_ns = if is_outage { 0 } else { limit_ns + 4 * self.expiry_ns + 600 * SECOND };
        flags.push(duration("limit", limit_ns + spare_ns));
        // A client that gave up would end the wait that the run is to measure.
        if !self.design.sets("give_up_after") {
            flags.push(duration("give_up_after", limit_ns + 4 * self.expiry_ns + 90 * SECOND));
        }
        for flag in &flags {
            scenario.set(flag).ok()?;
        }
        for flag in settings.split_whitespace() {
            scenario.set(flag).ok()?;
            let setting = scenario.parameters.get(flag.split_once('=')?.0)?;
            let is_ignored = scenario.why_ignored(row.lock, &setting.name).is_some();
            if is_ignored || refusal(&scenario, row, setting).is_some() {
                return None;
            }
        }
        Some(scenario)
    }
}

/// Returns the design's row with a workload in which the symptom can occur, and with its fence if that still applies. The
/// first of `WORKLOADS` is the ledger.
fn row_for(row: Row, symptom: Symptom) -> Row {
    let own = row.workload;
    let is_suitable = own.pace != Pace::Batch
        && match symptom {
            Symptom::TwoHolders | Symptom::LosesLock => true,
            Symptom::LostUpdate => own.anomaly == Harm::LostDebits,
            // Any client can then do the work that another has left.
            _ => own.shares_jobs,
        };
    let other = match symptom {
        Symptom::TwoHolders | Symptom::LostUpdate | Symptom::LosesLock => &WORKLOADS[0],
        _ => invoice(),
    };
    with_workload(row, if is_suitable { own } else { other })
}

fn invoice() -> &'static WorkloadInfo {
    catalogue::workload("invoice").expect("the workload is built in")
}

fn with_workload(row: Row, workload: &'static WorkloadInfo) -> Row {
    Row { workload, fence: if workload.supports(row.fence) { row.fence } else { FenceMode::Off }, ..row }
}
