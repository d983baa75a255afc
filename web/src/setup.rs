//! The state of the playground, its limits, and its translation into a scenario.

use std::ops::RangeInclusive;

use fencepost_input::nearest::did_you_mean;
use fencepost_input::quantity::Span;
use fencepost_models::catalogue;
use fencepost_models::catalogue::targets::LEDGER;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::systems::redis::replicated::DOWN_AFTER;
use fencepost_scenarios::definition::fault::scene::Scene;
use fencepost_scenarios::definition::fence_names::fence_names;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::experiment::builder::Builder;
use fencepost_scenarios::{Row, Scenario, applies};
use fencepost_sim::fault as scheduled;
use fencepost_sim::fault::{FaultKind, PauseCause, Target, Trigger};
use serde::{Deserialize, Serialize};

// A setup can come from any link, so everything that determines the cost of a run has a limit.
pub(crate) const REQUEST_BYTES_MAX: usize = 4_000;
pub(crate) const FAULTS_MAX: usize = 12;
pub(crate) const LEASE_MS: RangeInclusive<i64> = 1_000..=120_000;
pub(crate) const AT_MS: RangeInclusive<i64> = 0..=300_000;
pub(crate) const DURATION_MS: RangeInclusive<i64> = 1..=180_000;
pub(crate) const STEP_MS: RangeInclusive<i64> = -3_600_000..=3_600_000;
/// The numbers of the writes before which a client can be paused.
pub(crate) const WRITE: RangeInclusive<i64> = 1..=20;

/// Two clients with one job each are enough for a conflict, and fit on one timeline.
const CLIENTS: i64 = 2;
const NS_PER_MS: i64 = 1_000_000;
const WORKLOAD: &str = "ledger";

/// Everything that determines a run. A link to the playground holds one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Setup {
    /// A lock or a library.
    pub lock: String,
    pub fence: String,
    /// The lease in milliseconds, or `None` for the default of the lock or library.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<i64>,
    #[serde(default)]
    pub seed: u32,
    #[serde(default)]
    pub faults: Vec<Fault>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub challenge: Option<String>,
}

/// A fault of one node or link. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Fault {
    /// A pause between a client's lease check and its nth write, a moment too short to click on.
    PauseBeforeWrite {
        node: String,
        write: i64,
        duration: i64,
    },
    Pause {
        node: String,
        at: i64,
        duration: i64,
    },
    PowerOff {
        node: String,
        at: i64,
        duration: i64,
    },
    ClockStep {
        node: String,
        at: i64,
        by: i64,
    },
    Isolate {
        node: String,
        at: i64,
        duration: i64,
    },
    Cut {
        node: String,
        to: String,
        at: i64,
        duration: i64,
    },
}

impl Fault {
    /// Returns the affected node, and for a link its other end.
    pub fn nodes(&self) -> (&str, Option<&str>) {
        match self {
            Fault::Cut { node, to, .. } => (node, Some(to)),
            Fault::PauseBeforeWrite { node, .. }
            | Fault::Pause { node, .. }
            | Fault::PowerOff { node, .. }
            | Fault::ClockStep { node, .. }
            | Fault::Isolate { node, .. } => (node, None),
        }
    }

    /// Returns the start of the fault, or `None` if a write triggers it.
    pub fn at(&self) -> Option<i64> {
        match self {
            Fault::PauseBeforeWrite { .. } => None,
            Fault::Pause { at, .. }
            | Fault::PowerOff { at, .. }
            | Fault::ClockStep { at, .. }
            | Fault::Isolate { at, .. }
            | Fault::Cut { at, .. } => Some(*at),
        }
    }

    /// Returns `true` if the fault is of the ledger's node, and the lock keeps the ledger in its own servers instead.
    pub fn misses_ledger(&self, lock: &LockInfo) -> bool {
        let (node, to) = self.nodes();
        lock.data != DataPlacement::Separate && [Some(node), to].contains(&Some(LEDGER))
    }

    /// Returns the fault as the simulator schedules it, if `scene` has its nodes and its times are within the limits.
    fn scheduled(&self, scene: &Scene) -> Result<scheduled::Fault, String> {
        let (node, to) = self.nodes();
        if let Some(name) = [node].into_iter().chain(to).find(|name| scene.node(name).is_none()) {
            return Err(format!("This lock has no node {name:?}. Remove the fault, or choose another lock."));
        }
        let pause = FaultKind::Pause { cause: PauseCause::Gc };
        let (kind, duration) = match *self {
            Fault::PauseBeforeWrite { duration, .. } | Fault::Pause { duration, .. } => {
                (pause, Some(duration))
            }
            Fault::PowerOff { duration, .. } => (FaultKind::PowerOff, Some(duration)),
            Fault::ClockStep { by, .. } => (FaultKind::ClockStep { by_ns: within("by", by, STEP_MS)? }, None),
            Fault::Isolate { duration, .. } => (FaultKind::Isolate, Some(duration)),
            Fault::Cut { ref to, duration, .. } => {
                (FaultKind::Cut { to: Target::Node(to.clone()), both_ways: true }, Some(duration))
            }
        };
        let trigger = match *self {
            Fault::PauseBeforeWrite { write, .. } if !WRITE.contains(&write) => {
                return Err(format!("There is no write {write}. Choose one from 1 to {}.", WRITE.end()));
            }
            Fault::PauseBeforeWrite { write, .. } => {
                Trigger::Point { name: "before-write".to_owned(), passing: write }
            }
            _ => Trigger::Time { ns: within("at", self.at().unwrap_or_default(), AT_MS)? },
        };
        let duration_ns = duration.map(|ms| within("duration", ms, DURATION_MS)).transpose()?;
        Ok(scheduled::Fault { kind, target: Target::Node(node.to_owned()), trigger, duration_ns })
    }
}

/// Converts milliseconds to nanoseconds, if they are within the range.
fn within(key: &str, ms: i64, range: RangeInclusive<i64>) -> Result<i64, String> {
    let [value, low, high] = [ms, *range.start(), *range.end()].map(|ms| ms as f64 / 1_000.0);
    range.contains(&ms).then(|| ms * NS_PER_MS).ok_or_else(|| {
        format!("`{key}` is {value} s, but the playground allows {low} s to {high} s. A scenario file can go further.")
    })
}

/// Returns the error for a name that is not among `known`, with a suggestion if one is close.
pub(crate) fn unknown<'a>(noun: &str, name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let help = did_you_mean(name, known).unwrap_or_else(|| "choose one from the list.".to_owned());
    format!("There is no {noun} {name:?}: {help}")
}

/// Returns the nodes and roles that a row may have.
pub(crate) fn scene(row: Row) -> Scene {
    Scene::of([row.lock], [row.workload], Span::exactly(CLIENTS))
}

impl Setup {
    /// Returns a setup without faults.
    pub fn new(lock: &str, fence: &str) -> Setup {
        let (lock, fence) = (lock.to_owned(), fence.to_owned());
        Setup { lock, fence, lease: None, seed: 0, faults: Vec::new(), challenge: None }
    }

    /// Reads a setup from JSON. Its names and values are checked by [`Setup::scenario`].
    pub fn parse(request: &str) -> Result<Setup, String> {
        if request.len() > REQUEST_BYTES_MAX {
            return Err(format!(
                "The setup is longer than {REQUEST_BYTES_MAX} bytes. Use a scenario file instead."
            ));
        }
        serde_json::from_str(request).map_err(|error| {
            format!("This is not a playground setup: {error}. Check that the link is complete.")
        })
    }

    pub fn row(&self) -> Result<Row, String> {
        let lock = catalogue::lock(&self.lock);
        let lock =
            lock.ok_or_else(|| unknown("lock", &self.lock, crate::menu::locks().map(|known| known.name)))?;
        let fence = catalogue::fence(&self.fence);
        let fence = fence.ok_or_else(|| unknown("fence", &self.fence, fence_names()))?;
        Ok(Row { lock, fence, workload: catalogue::workload(WORKLOAD).expect("it is built in") })
    }

    /// Returns the setup as a scenario. Accepts only what the command line accepts.
    pub fn scenario(&self) -> Result<(Scenario, Row), String> {
        let row = self.row()?;
        let scenario = self.builder(row)?.build("playground", "playground.toml")?;
        let filter = RowFilter { fences: vec![self.fence.clone()], ..RowFilter::default() };
        Selection::of(&scenario, &filter).map_err(|error| error.to_string())?;
        Ok((scenario, row))
    }

    fn builder(&self, row: Row) -> Result<Builder, String> {
        if self.faults.len() > FAULTS_MAX {
            return Err(format!(
                "The playground allows {FAULTS_MAX} faults. Remove one, or use a scenario file."
            ));
        }
        if self.faults.iter().any(|fault| fault.misses_ledger(row.lock)) {
            return Err("This lock keeps the ledger in its own servers. Choose one of those for the fault."
                .to_owned());
        }
        if !applies(row.lock, row.fence) {
            return Err(format!(
                "{} issues no tokens for the fence {}. Choose version or off.",
                self.lock, self.fence
            ));
        }
        let description =
            format!("The faults were placed by hand on seed {}. On other seeds they may miss.", self.seed);
        let mut builder = Builder::new(row, "A run from the playground", &description)
            .count("clients", CLIENTS)
            .count("jobs", 1)
            .duration("work", 4_000 * NS_PER_MS)
            .duration("limit", 600_000 * NS_PER_MS);
        if let Some(lease) = self.lease {
            builder = builder.duration("lease", within("lease", lease, LEASE_MS)?);
        }
        // With the default of 30 s, every job and lease would be over before a failover.
        if row.lock.family.settings.contains(&DOWN_AFTER) {
            builder = builder.duration(DOWN_AFTER.name, 1_000 * NS_PER_MS);
        }
        let scene = scene(row);
        let faults: Result<Vec<_>, _> = self.faults.iter().map(|fault| fault.scheduled(&scene)).collect();
        Ok(builder.schedule(&faults?))
    }
}
