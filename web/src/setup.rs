//! The state of the playground, its limits, and its translation into a scenario file.

use std::fmt::Write;
use std::ops::RangeInclusive;

use fencepost_models::catalogue::{self, FENCES};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_scenarios::fault::scene::Scene;
use fencepost_scenarios::nearest::did_you_mean;
use fencepost_scenarios::selection::{RowFilter, Selection};
use fencepost_scenarios::{Row, Scenario, Span, applies};
use serde::{Deserialize, Serialize};

pub(crate) const REQUEST_BYTES_MAX: usize = 4_000;
pub(crate) const FAULTS_MAX: usize = 12;
pub(crate) const LEASE_MS: RangeInclusive<i64> = 1_000..=120_000;
pub(crate) const AT_MS: RangeInclusive<i64> = 0..=300_000;
pub(crate) const DURATION_MS: RangeInclusive<i64> = 1..=180_000;
pub(crate) const STEP_MS: RangeInclusive<i64> = -3_600_000..=3_600_000;
pub(crate) const WRITE: RangeInclusive<i64> = 1..=20;

/// Two clients with one job each are enough for a conflict, and fit on one timeline.
const CLIENTS: i64 = 2;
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
        lock.data != DataPlacement::Elsewhere && [Some(node), to].contains(&Some("ledger"))
    }

    /// Returns the fault's table in a scenario file. Only names that `scene` knows reach the text.
    fn table(&self, scene: &Scene) -> Result<String, String> {
        let (node, to) = self.nodes();
        if let Some(name) = [node].into_iter().chain(to).find(|it| scene.node(it).is_none()) {
            return Err(format!("This lock has no node {name:?}. Remove the fault, or choose another lock."));
        }
        let time =
            |key: &str, ms: i64, range| within(key, ms, range).map(|ms| format!("{key} = \"{ms}ms\"\n"));
        let during = |at: &i64, duration: &i64| {
            Ok::<_, String>(time("at", *at, AT_MS)? + &time("duration", *duration, DURATION_MS)?)
        };
        let (kind, keys) = match self {
            Fault::PauseBeforeWrite { write, duration, .. } => {
                if !WRITE.contains(write) {
                    return Err(format!("There is no write {write}. Choose one from 1 to {}.", WRITE.end()));
                }
                let at = format!("at = {{ point = \"before-write\", occurrence = {write} }}\n");
                ("pause", at + &time("duration", *duration, DURATION_MS)?)
            }
            Fault::Pause { at, duration, .. } => ("pause", during(at, duration)?),
            Fault::PowerOff { at, duration, .. } => ("power-off", during(at, duration)?),
            Fault::ClockStep { at, by, .. } => {
                ("clock-step", time("at", *at, AT_MS)? + &time("by", *by, STEP_MS)?)
            }
            Fault::Isolate { at, duration, .. } => ("isolate", during(at, duration)?),
            Fault::Cut { to, at, duration, .. } => {
                ("cut", format!("to = \"{to}\"\n{}", during(at, duration)?))
            }
        };
        Ok(format!("\n[[faults]]\nkind = \"{kind}\"\ntarget = \"{node}\"\n{keys}"))
    }
}

fn within(key: &str, ms: i64, range: RangeInclusive<i64>) -> Result<i64, String> {
    let [value, low, high] = [ms, *range.start(), *range.end()].map(|ms| ms as f64 / 1_000.0);
    range.contains(&ms).then_some(ms).ok_or_else(|| {
        format!("`{key}` is {value} s, but the playground allows {low} s to {high} s. A scenario file can go further.")
    })
}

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
        let lock = lock.ok_or_else(|| unknown("lock", &self.lock, crate::menu::locks().map(|it| it.name)))?;
        let fence = catalogue::fence(&self.fence);
        let fence = fence.ok_or_else(|| unknown("fence", &self.fence, FENCES.iter().map(|it| it.name)))?;
        Ok(Row { lock, fence, workload: catalogue::workload(WORKLOAD).expect("it is built in") })
    }

    /// Writes the setup as a scenario file and parses that. Accepts only what the command line accepts.
    pub fn scenario(&self) -> Result<(Scenario, Row), String> {
        let row = self.row()?;
        let scenario =
            Scenario::parse("playground", "playground.toml", &self.text(row)?).map_err(|error| {
                let problem = &error.problems()[0];
                let parts = [Some(&problem.message), problem.label.as_ref(), problem.help.as_ref()];
                Vec::from_iter(parts.into_iter().flatten().cloned()).join("; ")
            })?;
        let filter = RowFilter { fences: vec![self.fence.clone()], ..RowFilter::default() };
        Selection::of(&scenario, &filter).map_err(|error| error.to_string())?;
        Ok((scenario, row))
    }

    fn text(&self, row: Row) -> Result<String, String> {
        if self.faults.len() > FAULTS_MAX {
            return Err(format!(
                "The playground allows {FAULTS_MAX} faults. Remove one, or use a scenario file."
            ));
        }
        if self.faults.iter().any(|it| it.misses_ledger(row.lock)) {
            return Err("This lock keeps the ledger in its own servers. Choose one of those for the fault."
                .to_owned());
        }
        if !applies(row.lock, row.fence) {
            return Err(format!(
                "{} issues no tokens for the fence {}. Choose cas or off.",
                self.lock, self.fence
            ));
        }
        let mut text = format!(
            "format = 1\ntitle = \"A run from the playground\"\n\
             description = \"The faults were placed by hand on seed {}. On other seeds they may miss.\"\n\
             locks = [\"{}\"]\nworkloads = [\"{WORKLOAD}\"]\nfences = [\"{}\"]\n\n\
             [parameters]\nclients = {CLIENTS}\njobs = 1\nwork = \"4s\"\nlimit = \"10min\"\n",
            self.seed, row.lock.name, self.fence
        );
        if let Some(lease) = self.lease {
            let _ = writeln!(text, "lease = \"{}ms\"", within("lease", lease, LEASE_MS)?);
        }
        // With the default of 30 s, every job and lease would be over before a failover.
        if row.lock.family.settings.iter().any(|it| it.name == "sentinel_down_after") {
            text += "sentinel_down_after = \"1s\"\n";
        }
        let scene = scene(row);
        self.faults.iter().try_fold(text, |text, fault| Ok(text + &fault.table(&scene)?))
    }
}
