//! Translates a scenario into an experiment on real servers, or refuses it with the reason.

mod faults;
mod parameters;
mod premise;
mod scale;

use std::time::Duration;

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::WORKLOADS;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::client::profile::Profile;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::{Pace, WorkloadInfo};
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::{Row, Scenario};
use fencepost_servers::server::{Config, Kind, Persistence};
use fencepost_sim::fault::FaultKind;

use crate::error::Error;
use crate::subject::Subject;
pub(crate) use faults::{LEDGER, STREAM, is_at_stream};
use scale::Scale;

/// A scenario that is scaled for, and can run on, one subject.
#[derive(Debug)]
pub struct Plan {
    pub(crate) subject: Subject,
    /// The scaled scenario, whose only lock is the subject's model.
    pub(crate) scenario: Scenario,
    /// The same experiment with the scenario's own times.
    pub(crate) unscaled: Scenario,
    pub(crate) scale: Scale,
    /// The lease that the user chose, if any.
    lease: Option<Duration>,
    pub(crate) filter: RowFilter,
    /// The parts of the scenario that do not run, each with the reason.
    pub(crate) omitted: Vec<String>,
}

impl Plan {
    /// Plans the fences, workloads and seeds of `filter`. All times are scaled so that a lease lasts `lease`, or by
    /// default as briefly as the servers allow. Nothing is started.
    ///
    /// # Errors
    /// Fails if a fault, parameter or workload cannot run on the subject, or if the scenario rests on something else
    /// that a real run lacks.
    pub fn new(
        scenario: &Scenario,
        subject: Subject,
        filter: &RowFilter,
        lease: Option<Duration>,
    ) -> Result<Plan, Error> {
        if let Some(kind) = subject.server.filter(|kind| !Kind::ALL.contains(kind)) {
            let name = kind.name();
            return Err(Error::Refused(format!(
                "scenarios do not run on --server {name}\nuse `fencepost audit`"
            )));
        }
        let model = subject.model();
        let mut omitted = Vec::new();
        let faults = faults::select(scenario, &subject, &mut omitted)?;
        premise::check(scenario, &subject, &mut omitted)?;
        // `rescaled` with the identity only selects the lock, the faults and the values.
        let selected = scenario.rescaled(model, &[], &faults, |span| span);
        let values = parameters::adapt(&selected, &subject, &mut omitted)?;
        let unscaled = selected.rescaled(model, &values, &faults, |span| span);
        let scale = Scale::choose(&unscaled, &subject, lease)?;
        let mut scenario = scale.apply(&unscaled, subject.server);
        // Workloads that the user has named are not omitted: `select` refuses them.
        if filter.workloads.is_empty() && scenario.workloads.iter().any(|workload| is_supported(workload)) {
            let others = scenario.workloads.extract_if(.., |workload| !is_supported(workload));
            omitted.extend(others.map(|workload| format!("workload {} (simulated only)", workload.name)));
        }

        let filter = RowFilter { locks: Vec::new(), ..filter.clone() };
        let plan = Plan { subject, scenario, unscaled, scale, lease, filter, omitted };
        // Checks the rows before anything starts. Tokens are assumed, since only the control run shows them.
        plan.select(LockInfo { tokens: true, ..*model })?;
        Ok(plan)
    }

    /// Returns each value of `--server`, and whether the scenario can run with it as it is written.
    pub fn servers_for(scenario: &Scenario) -> Vec<(&'static str, bool)> {
        let can_run = |server| {
            let subject = Subject::command("", server);
            subject.and_then(|subject| Plan::new(scenario, subject, &RowFilter::default(), None)).is_ok()
        };
        Kind::ALL
            .into_iter()
            .map(Kind::name)
            .chain(["none"])
            .map(|server| (server, can_run(server)))
            .collect()
    }

    /// Returns the simulated lock that stands in for the client.
    pub fn model(&self) -> &'static LockInfo {
        self.subject.model()
    }

    /// Returns the scenario and rows for a client that behaves like `lock`.
    pub(crate) fn select(&self, lock: LockInfo) -> Result<(Scenario, Selection), Error> {
        let mut scenario = self.scenario.clone();
        let lock = LockInfo { name: self.subject.name(), ..lock };
        // The model's profile describes the real client only if it is the model of that library.
        let is_modelled = self.model().name == lock.name;
        let lock = if is_modelled { lock } else { lock.with_profile(Profile::assumed(&lock)) };
        // Rows refer to their lock for the life of the process.
        scenario.locks = vec![Box::leak(Box::new(lock))];
        let selection = Selection::of(&scenario, &self.filter)?;
        if let Some((row, _)) = selection.rows.iter().find(|(row, _)| !is_supported(row.workload)) {
            return Err(Error::Refused(format!(
                "workload {} cannot run live\nuse --workload ledger or --workload invoice",
                row.workload.name
            )));
        }
        Ok((scenario, selection))
    }

    /// Returns `true` if no fault touches a server or a link to one, so that all runs can use one cluster.
    pub(crate) fn shares_servers(&self) -> bool {
        self.scenario.faults.iter().all(faults::is_client_side)
    }

    /// Returns `true` if runs read the lock's state around each request. That would distort a run if a server could
    /// stall or lose the read, or if requests waited in a server's queue.
    pub(crate) fn is_tapped(&self) -> bool {
        let spares_servers = self.scenario.faults.iter().all(|fault| is_client(&fault.target));
        self.subject.uses_redis() && spares_servers
    }

    /// Returns the lease of the control run. That run has no faults, so its lease need not outlast an election.
    pub(crate) fn control_lease(&self) -> Duration {
        self.lease.unwrap_or(self.scale.lease().min(scale::LEASE_MAX))
    }

    /// Returns the largest number of clients in a run.
    pub(crate) fn clients(&self) -> usize {
        self.scenario.parameters.clients().high as usize
    }

    /// Returns the middle of a scaled duration's range.
    pub(crate) fn duration(&self, parameter: &str) -> Duration {
        let span = self.scenario.parameters.get(parameter).expect("the parameter is predefined").span;
        nanos(span.low.midpoint(span.high))
    }

    /// Returns the configuration of the servers, or `None` if there are none.
    pub(crate) fn server_config(&self, clients: usize) -> Option<Config> {
        let mut config = Config::new(self.subject.server?, clients);
        let choice = |name| self.scenario.parameters.get(name).map_or("", |parameter| &parameter.written);
        config.persistence = match choice("redis_persistence") {
            "everysec" => Persistence::EverySec,
            "always" => Persistence::Always,
            _ => Persistence::None,
        };
        config.synchronous_commit = choice("postgres_synchronous_commit") != "off";
        config.down_after = self.duration("sentinel_down_after");
        config.node_timeout = self.duration("cluster_node_timeout");
        config.requires_full_coverage = choice("cluster_require_full_coverage") != "no";
        config.clock_steps =
            self.scenario.faults.iter().any(|fault| matches!(fault.kind, FaultKind::ClockStep { .. }));
        Some(config)
    }
}

/// Returns `true` if real workers can run the workload: each does its jobs in sequence, and none is a leader.
fn is_supported(workload: &WorkloadInfo) -> bool {
    workload.pace == Pace::Sequential && !workload.elects_leader()
}

/// Returns the unfenced ledger row of a lock.
fn plain_row(lock: &'static LockInfo) -> Row {
    Row { lock, fence: FenceMode::Off, workload: &WORKLOADS[0] }
}

/// Returns a typical run of a scenario with one lock.
fn sample(scenario: &Scenario) -> RunConfig {
    scenario.run_config(plain_row(scenario.locks[0]), 0)
}

/// Converts nanoseconds to a duration, ignoring the sign.
pub(crate) fn nanos(ns: i64) -> Duration {
    Duration::from_nanos(ns.unsigned_abs())
}
