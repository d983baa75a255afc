//! Searches fault schedules and parameters for violations of a property, and shrinks what it finds.
//!
//! A *trial* is a seed, the values of the searched parameters and a fault schedule. Trials come in turns from the
//! *systematic pass*, a fixed list of fault *placements*, and from the *swarm*, which draws them at random.
//!
//! Trial `i` of a hunt depends only on the hunt's settings and on `i`. Threads, shards and interruptions therefore
//! cannot change a result.

mod control;
mod counterexample;
mod effect;
mod follow;
pub mod merge;
pub(crate) mod messages;
mod model;
mod naming;
pub(crate) mod oracle;
pub(super) mod paths;
pub mod report;
mod result;
pub(crate) mod search;
mod shrink;
pub(super) mod space;
mod swarm;
mod systematic;
mod targeted;
mod topology;
pub(crate) mod trial;
pub(crate) mod verdict;
pub(crate) mod violation;

use std::sync::OnceLock;

use fencepost_input::quantity::written_duration;
use fencepost_scenarios::definition::fault::kinds;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_scenarios::definition::selection::{RowFilter, Selection, SelectionError};
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::file::written;
use fencepost_sim::fault::{Fault, FaultKind};
use thiserror::Error;

use crate::shard::ShardError;
use model::FaultModel;
use space::Space;
use swarm::Swarm;
use topology::Topology;
use trial::HuntTrial;

pub use counterexample::Counterexample;
pub use merge::merge;
pub use model::Allowance;
pub use oracle::Property;
pub use result::{Budget, Coverage, Finding, Report, SCHEMA, Settings};

/// The default limit on the faults of one run.
pub const MAX_FAULTS: usize = 4;

/// The systematic pass and the swarm take turns of this many trials, so that a short hunt includes both.
const TURN: u64 = 32;

/// The longest slow or full disk, or slow or lossy link, in a cluster with long waits. Each keeps the servers busy while it lasts.
const FLAKY_MAX_NS: i64 = 120_000_000_000;

/// The subject and fault model of a hunt.
#[derive(Clone, Debug)]
pub struct Request {
    /// The name of a lock or library, or `None` for the scenario's only lock.
    pub lock: Option<String>,
    /// The fence mode, or `None` for the scenario's first.
    pub fence: Option<String>,
    /// The workload, or `None` for the scenario's first that supports the fence.
    pub workload: Option<String>,
    /// The property to violate.
    pub property: Property,
    /// The kinds of fault to inject. Empty means every kind that needs no [`Allowance`].
    pub faults: Vec<String>,
    /// Extensions of the default fault model.
    pub allow: Vec<Allowance>,
    /// The limit on the faults of one run. At least 1.
    pub max_faults: usize,
    /// Whether to report only defects, and merely count the runs with an inherent failure.
    pub defects_only: bool,
}

impl Request {
    /// Creates a search for data loss under the default fault model.
    pub fn new(lock: &str) -> Request {
        Request { lock: Some(lock.to_owned()), ..Request::default() }
    }

    /// Creates a search for defects that violate any property.
    pub fn for_defects(lock: &str) -> Request {
        Request { property: Property::Any, defects_only: true, ..Request::new(lock) }
    }
}

impl Default for Request {
    fn default() -> Request {
        let (faults, allow, property) = (Vec::new(), Vec::new(), Property::Data);
        Request {
            lock: None,
            fence: None,
            workload: None,
            property,
            faults,
            allow,
            max_faults: MAX_FAULTS,
            defects_only: false,
        }
    }
}

/// An error from preparing, resuming or merging hunts.
#[derive(Debug, Error)]
pub enum HuntError {
    /// The lock, fence or workload is invalid.
    #[error(transparent)]
    Selection(#[from] SelectionError),
    /// The shards are not a complete set.
    #[error(transparent)]
    Shards(#[from] ShardError),
    /// The request or a stored report cannot be used. The message says why.
    #[error("{0}")]
    Invalid(String),
}

/// A prepared search.
#[derive(Clone, Debug)]
pub struct Hunt {
    property: Property,
    defects_only: bool,
    model: FaultModel,
    space: Space,
    topology: Topology,
    /// The trials of the systematic pass. Finding them takes runs, which not every use of a hunt needs.
    placements: OnceLock<Vec<HuntTrial>>,
    /// The scenario's own runs, reduced to the faults that the model allows. The swarm builds on them.
    scripted: Vec<HuntTrial>,
    /// The limit on the duration of a fault in the network, if any.
    partition_max_ns: Option<i64>,
    /// The limit on the time for which a disk is slow or full, or a link is slow or loses packets, if any.
    flaky_max_ns: Option<i64>,
    /// The number of runs that fit in memory together.
    threads_max: usize,
}

impl Hunt {
    /// Prepares a search that starts from the parameters and faults of `scenario`. Its overrides stay fixed.
    ///
    /// # Errors
    /// Fails if the request names something unknown, or an override has no effect on the lock.
    pub fn new(scenario: &Scenario, request: &Request) -> Result<Hunt, HuntError> {
        let row = row(scenario, request)?;
        scenario.check_client_settings(&[row.lock]).map_err(HuntError::Invalid)?;
        let mut scenario = scenario.clone();
        if let Some(setting) = scenario.idling_for(row) {
            scenario.set(setting).map_err(|error| HuntError::Invalid(error.to_string()))?;
        }
        let scenario = &scenario;
        let simulates_all = scenario.parameters_of(row.lock).flag("idling") == "idling=all";
        let is_flaky_limited = scenario.has_long_waits(row) && row.lock.has_heartbeats() && !simulates_all;
        let roomy = Options { threads: usize::MAX, ..Options::default() }.for_load(scenario, row);
        let threads_max = roomy.map_err(|error| HuntError::Invalid(error.to_string()))?.threads;
        let model = FaultModel::new(request, row)?;
        let space = Space::new(scenario, row, request.property)?;
        let topology = Topology::probe(&space, &model);
        let mut scripted = Vec::new();
        if scenario.has_faults() {
            for seed in 0..space::SEEDS {
                let mut faults = scenario.run_config(row, seed).faults;
                faults.retain(|fault| model.allows(fault, row));
                faults.truncate(model.max_faults);
                if !faults.is_empty() {
                    scripted.push(HuntTrial { faults, ..space.baseline(seed) });
                }
            }
        }
        Ok(Hunt {
            property: request.property,
            defects_only: request.defects_only,
            model,
            space,
            topology,
            placements: OnceLock::new(),
            scripted,
            partition_max_ns: None,
            flaky_max_ns: is_flaky_limited.then_some(FLAKY_MAX_NS),
            threads_max,
        })
    }

    /// Keeps the client's timeout, which a trial would otherwise replace.
    pub(crate) fn with_own_timeout(mut self) -> Hunt {
        self.space.fixed.push(trial::Knob::Timeout);
        self
    }

    /// Heals every fault in the network after at most `ns`.
    pub(crate) fn with_partitions_up_to(self, ns: Option<i64>) -> Hunt {
        Hunt { partition_max_ns: ns, ..self }
    }

    /// Returns the lock, fence and workload under test.
    pub fn row(&self) -> Row {
        self.space.row
    }

    /// Returns a budget that completes the systematic pass, with at least as many swarm trials.
    pub fn default_budget(&self) -> Budget {
        Budget::Trials((2 * self.placement_count().next_multiple_of(TURN)).max(1_000).next_multiple_of(100))
    }

    /// Returns the index of the placement that a trial tries, or `None` if the trial belongs to the swarm.
    ///
    /// The systematic pass has the even turns, until its placements are used up.
    fn placement(&self, number: u64) -> Option<u64> {
        let (turn, offset) = (number / TURN, number % TURN);
        let index = turn / 2 * TURN + offset;
        (turn % 2 == 0 && index < self.placement_count()).then_some(index)
    }

    fn placements(&self) -> &[HuntTrial] {
        self.placements.get_or_init(|| systematic::trials(&self.space, &self.topology, &self.model))
    }

    fn placement_count(&self) -> u64 {
        self.placements().len() as u64
    }

    /// Returns the trial with this number, with its faults shortened to the hunt's limits.
    fn trial(&self, number: u64) -> HuntTrial {
        let mut trial = match self.placement(number) {
            Some(index) => self.placements()[index as usize].clone(),
            None => Swarm::new(self, number).generate(&self.scripted),
        };
        for Fault { kind, duration_ns, .. } in &mut trial.faults {
            let is_flaky = matches!(
                kind,
                FaultKind::SlowLink { .. }
                    | FaultKind::LosePackets { .. }
                    | FaultKind::ReorderPackets { .. }
                    | FaultKind::SlowDisk { .. }
                    | FaultKind::FullDisk
            );
            let limits = [
                self.partition_max_ns.filter(|_| kinds::is_in_network(kind)),
                self.flaky_max_ns.filter(|_| is_flaky),
            ];
            *duration_ns = duration_ns.map(|ns| limits.into_iter().flatten().fold(ns, i64::min));
            if let (FaultKind::SlowDisk { by_ns }, Some(max_ns)) = (kind, self.flaky_max_ns) {
                *by_ns = max_ns.min(*by_ns);
            }
        }
        trial
    }

    fn settings(&self) -> Settings {
        let Row { lock, fence, workload } = self.row();
        let scripted = self.scripted.iter().take(1).flat_map(|trial| &trial.faults);
        let long = [
            ("network faults", self.partition_max_ns),
            ("slow or full disks and slow or lossy links", self.flaky_max_ns),
        ]
        .map(|(faults, ns)| Some(format!("{faults} of more than {}", written_duration(ns?))));
        Settings {
            lock: lock.name.to_owned(),
            fence: fence_name(fence).to_owned(),
            workload: workload.name.to_owned(),
            property: self.property,
            defects_only: self.defects_only,
            faults: self.model.kinds.iter().map(|kind| kind.name.to_owned()).collect(),
            max_faults: self.model.max_faults,
            parameters: self.space.written.clone(),
            varied: self.space.varied(),
            scripted_faults: scripted.map(written::lines).collect(),
            excluded: [
                self.model.excluded(),
                self.topology.excluded(&self.model),
                self.space.excluded(),
                Vec::from_iter(long.into_iter().flatten()),
            ]
            .concat(),
        }
    }
}

/// Returns the first row of the scenario that the request selects. Fails if it selects several locks.
fn row(scenario: &Scenario, request: &Request) -> Result<Row, HuntError> {
    let list = |name: &Option<String>| Vec::from_iter(name.clone());
    let (locks, fences, workloads) = (list(&request.lock), list(&request.fence), list(&request.workload));
    let selection = Selection::of(scenario, &RowFilter { locks, fences, workloads, ..RowFilter::default() })?;
    let (first, _) = selection.rows[0];
    if selection.rows.iter().any(|(row, _)| row.lock != first.lock) {
        let name = first.lock.name;
        return Err(HuntError::Invalid(format!("a hunt tests one lock: name it, as in `--lock {name}`")));
    }
    Ok(first)
}
