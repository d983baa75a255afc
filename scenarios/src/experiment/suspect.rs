//! Stages each possible cause of an incident for one design, aimed at the incident's timing.

mod outage;

use std::sync::atomic::AtomicBool;

use fencepost_checker::history::FenceMode;
use fencepost_models::base::aims::{PRIMARY, SERVERS};
use fencepost_models::catalogue;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::internal::FLUSH;
use fencepost_models::workload::{Harm, Pace, WORKLOADS, WorkloadInfo};
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};
use fencepost_sim::internal::Action;

use super::Result;
use super::builder::Builder;
use super::fitting::scaled;
use super::probe::{GRACE, Probe};
use crate::definition::design::{Design, Test, behind_pooler, refusal, with_external_data};
use crate::definition::fault::PAUSE;
use crate::definition::incident::{Incident, Suspect, Symptom};
use crate::definition::scenario::{Row, Scenario};
use crate::execution::liveness::allowance::timer;
use crate::syntax::quantity::{Kind, MS, SECOND, Span, nanos, written_duration};
use crate::verdict::incident::Leeway;

/// The time for which a process or server that restarts is down.
const RESTART_NS: i64 = SECOND;
/// The shortest idle timeout that a proxy is assumed to have.
const IDLE_MIN_NS: i64 = 30 * SECOND;
/// The most ticks of one run.
const TICKS_MAX: i64 = 20_000;
/// The longest outage that is simulated to see whether it ends.
const WAIT_MAX_NS: i64 = 48 * 3_600 * SECOND;

/// One way in which a cause can come about.
#[derive(Clone, Debug)]
pub(crate) struct Form {
    pub scenario: Scenario,
    /// The design's row, unless the cause can be simulated only with the data outside the lock's server.
    pub row: Row,
    /// The same load without the cause, or `None` if the load is the cause.
    pub control: Option<Scenario>,
    /// The row of the control, which differs from `row` if the cause is a change of lock.
    pub control_row: Row,
    /// The longest outage that the form's faults explain without the cause, in nanoseconds.
    pub incidental_ns: Option<u64>,
}

impl Form {
    fn new(scenario: Scenario, row: Row, control: Option<Scenario>) -> Form {
        Form { scenario, row, control, control_row: row, incidental_ns: None }
    }
}

/// The clients' work in one experiment.
#[derive(Clone, Copy)]
struct Load {
    work: Span,
    jobs: i64,
    /// The time by which the second client is late for its first tick, in nanoseconds.
    late_ns: i64,
    /// The interval of a schedule that the team has not set, in nanoseconds.
    tick_ns: i64,
}

impl Load {
    /// Delays the second client, on a schedule whose next tick does not take the lock first.
    fn late_by(self, late_ns: i64) -> Load {
        Load { late_ns, tick_ns: self.tick_ns.max(2 * late_ns / SECOND * SECOND), ..self }
    }
}

/// A design under the workload that can show an incident's symptom, and its timers.
#[derive(Clone)]
pub(crate) struct Stage {
    pub design: Design,
    pub probe: Probe,
    /// The incident as it is simulated.
    pub incident: Incident,
    /// The time after which a silent holder loses the lock, in nanoseconds. Zero if it never does.
    pub expiry_ns: i64,
    /// Whether a job ran twice, and the design's workload does not say what starts a job.
    may_be_scheduled: bool,
    /// The time after which the cause that is being staged ends by itself, in nanoseconds.
    cause_ns: i64,
}

impl Stage {
    pub fn new(design: &Design, incident: Incident, stop: Option<&'static AtomicBool>) -> Result<Stage> {
        let may_be_scheduled = incident.symptom == Symptom::RanTwice && !design.row.workload.shares_jobs;
        let design = Design { row: row_for(design.row, incident.symptom), ..design.clone() };
        let (probe, config) = (Probe::new(&design, stop)?, design.scenario.run_config(design.row, 0));
        let expiry_ns = nanos(probe.lease + timer(&config, design.row.lock.profile().expiry_setting));
        // A lock that is kept alive behaves in its second hour as in its second minute, and every renewal takes time to simulate.
        let is_steady = (probe.renews || expiry_ns == 0)
            && design.row.workload.pace != Pace::AtEachTick
            && !design.sets("work");
        let apart_max_ns = if is_steady { 3 * expiry_ns + 60 * SECOND } else { i64::MAX };
        let incident = Incident { apart_ns: incident.apart_ns.map(|ns| ns.min(apart_max_ns)), ..incident };
        Ok(Stage { design, probe, incident, expiry_ns, may_be_scheduled, cause_ns: 0 })
    }

    /// Returns the ways in which the timing of an incident can differ from that of its simulation.
    pub fn leeway(&self) -> Leeway {
        let (design, parameters) = (&self.design, self.design.parameters());
        let renewal_ns = design.scenario.run_config(design.row, 0).renew_every().map(nanos);
        let is_session = design.row.lock.profile().renews_session;
        Leeway {
            expiry_ns: self.expiry_ns.unsigned_abs(),
            poll_ns: parameters.retry().high.min(nanos(self.probe.lease) / 4).unsigned_abs(),
            age_at_grant_ns: renewal_ns.filter(|_| is_session).unwrap_or(0).unsigned_abs(),
        }
    }

    /// Returns the forms of a cause. There is none if the design leaves no room for it.
    pub fn forms(&self, suspect: Suspect) -> Vec<Form> {
        let forms =
            if self.incident.symptom.is_outage() { self.outages(suspect) } else { self.overlaps(suspect) };
        let shows_anything = |it: &Form| it.scenario.conflict(it.row).is_none();
        forms.into_iter().flatten().filter(shows_anything).collect()
    }

    /// Stages a cause of a second holder, a second run or a lost update.
    fn overlaps(&self, suspect: Suspect) -> Vec<Option<Form>> {
        let (apart_ns, expiry_ns) = (self.incident.apart_ns, self.expiry_ns);
        let usual = self.load(self.work(apart_ns.map_or(0, |ns| ns + ns / 4).max(4 * SECOND)), 3);
        // A mistake at the handover shows when the first job ends, and may need many attempts.
        let handover = self.load(apart_ns.map_or(self.work(SECOND), |ns| self.work_near(ns - ns / 10)), 8);
        let longest = Load { work: Span::exactly(usual.work.high), ..usual };
        let contended = Load { late_ns: apart_ns.unwrap_or(longest.work.high / 2), ..longest };
        let soon = after_grant((contended.late_ns / 3).clamp(MS, 100 * MS));
        // Some services take two leases to expire one.
        let beyond_ns = (2 * expiry_ns + 10 * SECOND).max(apart_ns.map_or(0, |ns| ns + ns / 4));
        let after_expiry = |work| Load {
            late_ns: apart_ns.unwrap_or(0).max(expiry_ns + expiry_ns / 100 + 100 * MS),
            ..self.load(work, 1)
        };
        let hits_holder = |work, what: &FaultKind, at: Trigger, ns, settings: &str| {
            // A scheduled client tries once, so only one that comes within the lease shows whether the lock is free by then.
            let early = apart_ns.filter(|ns| self.is_scheduled() && *ns < expiry_ns);
            // If that is too soon for a release, one that comes just late enough shows how long it takes.
            let released =
                early.filter(|ns| *ns <= self.least_hold_ns()).map(|_| self.least_hold_ns() + SECOND);
            let early = early.into_iter().chain(released).map(|late_ns| after_expiry(work).late_by(late_ns));
            let faults = [Fault { what: what.clone(), target: role("holder"), when: at, lasts_ns: Some(ns) }];
            let form = |load| self.form(self.design.row, load, &faults, settings);
            Vec::from_iter([after_expiry(work)].into_iter().chain(early).map(form))
        };
        match suspect {
            Suspect::AsGiven => {
                // A few runs can miss the lengths that matter in a range: the longest, and one that ends just as the next
                // holder loses the lock.
                let Span { low, high } = usual.work;
                let lengths = [high].into_iter().chain(apart_ns.map(|ns| expiry_ns + ns));
                let rare =
                    lengths.filter(|ns| low < *ns && *ns <= high).map(|ns| self.load(Span::exactly(ns), 3));
                [usual, handover].into_iter().chain(rare).map(|it| self.plain(it)).collect()
            }
            // If the team's own jobs are that long, the design fails as it is.
            Suspect::LongJob if expiry_ns > 0 && !(self.design.sets("work") && self.is_outlasted()) => {
                // Without a late node, the second run is that of a later tick.
                let late = after_expiry(Span::exactly(beyond_ns));
                let next_tick = self.load(Span::exactly(beyond_ns + self.tick_ns(late)), 1);
                let loads = [next_tick].into_iter().chain(self.is_scheduled().then_some(late));
                loads.map(|it| self.plain(it)).collect()
            }
            Suspect::LateNode if self.is_scheduled() => {
                let late_ns = apart_ns.unwrap_or(2 * SECOND + 2 * self.work(0).high);
                let load = self.load(self.work_near(late_ns / 4), 1).late_by(late_ns);
                let control = self.scenario(self.design.row, Load { late_ns: 0, ..load }, &[], "");
                vec![self.plain(load).map(|it| Form { control, ..it })]
            }
            Suspect::LateNode => self.as_schedule().map_or(Vec::new(), |it| it.overlaps(suspect)),
            Suspect::NoDoneCheck if self.incident.may_follow_wait(&self.design) => {
                // The simulated schedule never waits for the lock, but the team's may.
                let waiting = self.with_row(with_workload(self.design.row, invoice()));
                let Span { low, high } = if self.design.sets("work") { usual.work } else { handover.work };
                let held_ns = apart_ns.unwrap_or(low).clamp(low, high).max(self.least_hold_ns());
                vec![waiting.mistake(self.load(Span::exactly(held_ns), 1), "no-done-check")]
            }
            Suspect::SharedIdentity if self.design.can_share_identity() => {
                vec![self.form(self.design.row, usual, &[], "owner_scope=shared")]
            }
            Suspect::Pooler => {
                let row = self.design.row;
                let pooled = behind_pooler(row.lock).map(|lock| self.with_row(Row { lock, ..row }));
                let form = |load| {
                    let form = pooled.as_ref()?.plain(load)?;
                    let direct = self.plain(load)?;
                    Some(Form { control: Some(direct.scenario), control_row: direct.row, ..form })
                };
                [usual, handover].map(form).to_vec()
            }
            // The server's idle timeout simulates the proxy: both close the connection and end its session.
            Suspect::IdleConnection if self.probe.lease.is_zero() => {
                let idle_ns = (contended.late_ns / 2 / SECOND * SECOND).max(IDLE_MIN_NS);
                let work = Span::exactly(self.work(longest.work.high.max(2 * idle_ns)).high);
                let load = Load { late_ns: contended.late_ns.max(idle_ns + SECOND), ..self.load(work, 1) };
                let setting = self
                    .design
                    .row
                    .lock
                    .profile()
                    .idle_setting
                    .map(|it| format!("{}={}", it.name, written_duration(idle_ns)));
                vec![setting.and_then(|it| self.form(self.design.row, load, &[], &it))]
            }
            Suspect::DifferentNames => vec![self.mistake(usual, "different-names")],
            Suspect::NoLock => vec![self.mistake(usual, "ignore-failed-try")],
            Suspect::ReadBeforeLock => vec![self.mistake(handover, "read-before-lock")],
            Suspect::OpenTransaction if self.is_scheduled() => {
                let tick_ns = usual.tick_ns.max(2 * expiry_ns + usual.work.high);
                vec![self.mistake(Load { tick_ns, jobs: 4, ..usual }, "lock-in-transaction")]
            }
            Suspect::OpenTransaction => vec![self.mistake(handover, "lock-in-transaction")],
            Suspect::Deployment => {
                let work = self.work(4 * SECOND);
                let at = after_grant((work.low / 2).clamp(1, 100 * MS));
                // Unless the team has said otherwise, its shutdown may release the lock, so that no lease has to expire.
                let may_release =
                    self.incident.symptom == Symptom::RanTwice && !self.design.sets("on_sigterm");
                // The process must live until its release is due.
                let grace_ns = RESTART_NS + if self.is_scheduled() { self.least_hold_ns() } else { 0 };
                let shutdowns = [""].into_iter().chain(may_release.then_some("on_sigterm=release"));
                shutdowns
                    .flat_map(|it| hits_holder(work, &FaultKind::Terminate, at.clone(), grace_ns, it))
                    .collect()
            }
            Suspect::CacheCleared if (FLUSH.is_of)(self.design.row.lock.family.aims) => {
                vec![self.fault(
                    contended,
                    Action::System(FLUSH.kind).into_kind(),
                    self.servers(),
                    soon,
                    None,
                )]
            }
            Suspect::ServerRestart => [FaultKind::Kill, FaultKind::PowerOff]
                .map(|what| self.fault(contended, what, self.servers(), soon.clone(), Some(100 * MS)))
                .to_vec(),
            Suspect::RenewalsFail if expiry_ns > 0 && (self.probe.renews || self.probe.lease.is_zero()) => {
                let cut = FaultKind::Cut { to: all(SERVERS.name), both_ways: true };
                hits_holder(self.work(beyond_ns), &cut, soon, beyond_ns, "")
            }
            // The first point follows the last check, so that no check passes for a fix.
            Suspect::Pause if expiry_ns > 0 => ["before-write", "work"]
                .map(|name| Trigger::Point { name: name.to_owned(), passing: 1 })
                .map(|at| hits_holder(self.work(100 * MS), &PAUSE, at, beyond_ns, ""))
                .concat(),
            Suspect::ClientClock => {
                let (step, load) =
                    (FaultKind::ClockStep { by_ns: beyond_ns }, Load { late_ns: 0, ..longest });
                vec![self.fault(load, step, Target::Node("client-2".to_owned()), soon, None)]
            }
            Suspect::ServerClock => {
                let step = FaultKind::ClockStep { by_ns: beyond_ns };
                vec![self.fault(contended, step, all(SERVERS.name), soon, None)]
            }
            Suspect::Failover if self.probe.lock_servers.len() > 1 => {
                let fitted = scaled(Test::Failover, &self.design, &self.probe, None)
                    .ok()
                    .filter(|it| !it.lacks_replica);
                let row = self.design.row;
                vec![fitted.map(|it| Form::new(it.scenario, row, self.scenario(row, usual, &[], "")))]
            }
            _ => Vec::new(),
        }
    }

    /// Returns `true` if a job can outlast a lease that is not renewed, or the idle timeout of a lock without a lease.
    fn is_outlasted(&self) -> bool {
        self.probe.is_outlasted()
            || self.probe.lease.is_zero() && self.expiry_ns <= self.design.parameters().work().high
    }

    fn has_fixed_lease(&self) -> bool {
        self.expiry_ns > 0 && !self.probe.renews
    }

    fn is_scheduled(&self) -> bool {
        self.design.row.workload.pace == Pace::AtEachTick
    }

    /// Returns this design as a scheduled job, if a job ran twice and the team has not said that its jobs are recorded.
    fn as_schedule(&self) -> Option<Stage> {
        let workload = catalogue::workload("tick").filter(|_| self.may_be_scheduled)?;
        Some(self.with_row(with_workload(self.design.row, workload)))
    }

    fn with_row(&self, row: Row) -> Stage {
        Stage { design: Design { row, ..self.design.clone() }, probe: self.probe.clone(), ..*self }
    }

    /// Returns the team's job length, or else one of about `ns` that a lease without renewal outlasts.
    fn work(&self, ns: i64) -> Span {
        if self.design.sets("work") { self.design.parameters().work() } else { self.work_near(ns) }
    }

    /// Returns a job length like [`work`](Self::work), but only the nearest one of the team's range.
    fn work_near(&self, ns: i64) -> Span {
        let ns = if self.has_fixed_lease() { ns.min(self.expiry_ns / 5 * 4) } else { ns }.max(MS);
        let Span { low, high } = self.design.parameters().work();
        Span::exactly(if self.design.sets("work") { ns.clamp(low, high) } else { ns })
    }

    fn least_hold_ns(&self) -> i64 {
        self.design.parameters().get("lock_at_least").map_or(0, |it| it.span.high)
    }

    fn load(&self, work: Span, jobs: i64) -> Load {
        let rest_ns = self.least_hold_ns();
        let tick_ns = match self.incident.symptom.is_outage() {
            // Every tick runs unless something is wrong.
            true => (2 * (work.high + rest_ns)).max(self.wait_ns() / 500).max(self.expiry_ns / 20),
            false => (self.expiry_ns / 20).max(work.high / 100).max(10 * SECOND),
        };
        Load { work, jobs, late_ns: 0, tick_ns: tick_ns.max(SECOND) / SECOND * SECOND }
    }

    /// Returns the interval of the team's schedule in nanoseconds, if it has given one.
    fn given_tick_ns(&self) -> Option<i64> {
        self.design
            .parameters()
            .get("tick_every")
            .filter(|_| self.design.sets("tick_every"))
            .map(|it| it.span.high)
    }

    fn tick_ns(&self, load: Load) -> i64 {
        // The ticks of a run must outlast the wait, or an outage that ends would seem endless.
        let least_ns =
            if self.incident.symptom.is_outage() { self.wait_ns() / (TICKS_MAX / 5) / MS * MS } else { 0 };
        if self.is_scheduled() { self.given_tick_ns().map_or(load.tick_ns, |ns| ns.max(least_ns)) } else { 0 }
    }

    /// Returns `true` if a run is not on the team's schedule, so that it can miss an outage that the team would see.
    pub fn hides_brief_outages(&self, config: &RunConfig) -> bool {
        let is_own = self.given_tick_ns() == Some(nanos(config.tick_every));
        self.incident.symptom.is_outage() && self.is_scheduled() && !is_own
    }

    /// Returns the time after which an outage counts as endless, in nanoseconds. Every timer has expired by then.
    fn wait_ns(&self) -> i64 {
        let (lock, config) = (self.design.row.lock, self.design.scenario.run_config(self.design.row, 0));
        let keepalive = lock.profile().keepalive_setting.filter(|_| self.probe.lease.is_zero());
        let seen_ns = self.incident.stuck_ns.filter(|_| self.incident.has_recovered).unwrap_or(0);
        let timers_ns = 2 * self.expiry_ns + nanos(timer(&config, keepalive) + config.lock_at_least + GRACE);
        (timers_ns + self.cause_ns).max((seen_ns + seen_ns / 2).min(WAIT_MAX_NS))
    }

    /// Returns the servers that must lose a grant for the lock to be free.
    fn servers(&self) -> Target {
        match &self.probe.lock_servers[..] {
            [only] => Target::Node(only.clone()),
            _ if self.design.row.lock.profile().failover_setting.is_some() => role(PRIMARY.name),
            _ => all(SERVERS.name),
        }
    }

    fn fault(
        &self,
        load: Load,
        what: FaultKind,
        target: Target,
        when: Trigger,
        lasts_ns: Option<i64>,
    ) -> Option<Form> {
        self.form(self.design.row, load, &[Fault { what, target, when, lasts_ns }], "")
    }

    fn mistake(&self, load: Load, name: &str) -> Option<Form> {
        let (row, setting) = (self.design.row, format!("mistake={name}"));
        let external = || {
            let lock = with_external_data(row.lock).filter(|_| row.lock.data != DataPlacement::Elsewhere)?;
            Some(Row { lock, ..row })
        };
        self.form(row, load, &[], &setting).or_else(|| self.form(external()?, load, &[], &setting))
    }

    /// Stages a cause that is only a load.
    fn plain(&self, load: Load) -> Option<Form> {
        let row = self.design.row;
        Some(Form::new(self.scenario(row, load, &[], "")?, row, None))
    }

    fn form(&self, row: Row, load: Load, faults: &[Fault], settings: &str) -> Option<Form> {
        let scenario = self.scenario(row, load, faults, settings)?;
        Some(Form::new(scenario, row, Some(self.scenario(row, load, &[], "")?)))
    }

    /// Builds a scenario with two clients. Returns `None` if the lock lacks one of its targets or settings.
    fn scenario(&self, row: Row, load: Load, faults: &[Fault], settings: &str) -> Option<Scenario> {
        let tick_ns = self.tick_ns(load);
        let late = (load.late_ns > 0 && self.is_scheduled()).then(|| Fault {
            what: FaultKind::Busy,
            target: Target::Node("client-2".to_owned()),
            when: Trigger::Time { ns: tick_ns / 2 },
            lasts_ns: Some(tick_ns - tick_ns / 2 + load.late_ns),
        });
        let faults = Vec::from_iter(late.into_iter().chain(faults.iter().cloned()));
        let builder =
            Builder::new(row, "A possible cause of an incident", "Two clients compete for the lock.");
        let mut scenario = self.design.build("cause", &builder.seeds(1).schedule(&faults)).ok()?;

        let is_outage = self.incident.symptom.is_outage();
        let fault_ns = faults.iter().filter_map(|it| it.lasts_ns).max().unwrap_or(0);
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
        // Both clients may have to sit out a lease, and then do all their jobs.
        let spare_ns = if is_outage { 0 } else { limit_ns + 4 * self.expiry_ns + 600 * SECOND };
        flags.push(duration("limit", limit_ns + spare_ns));
        if !self.design.sets("give_up_after") {
            flags.push(duration("give_up_after", limit_ns + 4 * self.expiry_ns + 90 * SECOND));
        }
        flags.iter().try_for_each(|it| scenario.set(it)).ok()?;
        for flag in settings.split_whitespace() {
            scenario.set(flag).ok()?;
            let setting = scenario.parameters.get(flag.split_once('=')?.0)?;
            let is_ignored = scenario.why_ignored(row.lock, &setting.name).is_some();
            (refusal(&scenario, row, setting).is_none() && !is_ignored).then_some(())?;
        }
        Some(scenario)
    }
}

/// Returns the design's row with a workload in which the symptom can occur, and with its fence if that still applies.
fn row_for(row: Row, symptom: Symptom) -> Row {
    let own = row.workload;
    let is_suitable = own.pace != Pace::FromAList
        && match symptom {
            Symptom::TwoHolders => true,
            Symptom::LostUpdate => own.harm == Harm::LostDebits,
            // Any client can then do the work that another has left.
            _ => own.shares_jobs,
        };
    let other = match symptom {
        Symptom::TwoHolders | Symptom::LostUpdate => &WORKLOADS[0],
        _ => invoice(),
    };
    with_workload(row, if is_suitable { own } else { other })
}

fn invoice() -> &'static WorkloadInfo {
    catalogue::workload("invoice").expect("the workload is built in")
}

fn with_workload(row: Row, workload: &'static WorkloadInfo) -> Row {
    Row { workload, fence: if workload.can_have(row.fence) { row.fence } else { FenceMode::Off }, ..row }
}

fn after_grant(after_ns: i64) -> Trigger {
    Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns }
}

fn role(name: &str) -> Target {
    Target::Role(name.to_owned())
}

fn all(role: &str) -> Target {
    Target::Some { role: role.to_owned(), share: Share::All }
}
