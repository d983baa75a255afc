//! Runs a setup, and gathers everything that the page shows of it.

use fencepost_checker::history::{Entry, Event, F};
use fencepost_models::catalogue::Library;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::execution::runner::{self, RunError};
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::output::saved::SavedRun;
use fencepost_scenarios::page::stage;
use fencepost_scenarios::story::cluster::{self, Cluster};
use fencepost_scenarios::story::{Section, Story};
use fencepost_scenarios::verdict::trial::Baseline;
use fencepost_scenarios::{Row, Scenario, SeedResult};
use serde_json::{Value, json};

use crate::challenge::Challenge;
use crate::setup::{Fault, Setup};
use crate::{menu, verdict};

const NS_PER_MS: u64 = 1_000_000;

/// A simulated and checked setup.
pub(crate) struct Run {
    pub setup: Setup,
    pub scenario: Scenario,
    pub row: Row,
    pub config: RunConfig,
    pub output: RunOutput,
    pub result: SeedResult,
    challenge: Option<&'static Challenge>,
    cluster: Cluster,
}

impl Run {
    /// Simulates and checks a setup. An error is a message for the user.
    pub fn of(mut setup: Setup) -> Result<Run, String> {
        let challenge = setup.challenge.as_deref().map(Challenge::named).transpose()?;
        let (scenario, row) = setup.scenario()?;
        // The page lists no aliases, so the response has the canonical names.
        row.lock.name.clone_into(&mut setup.lock);
        fence_name(row.fence).clone_into(&mut setup.fence);
        let config = scenario.run_config(row, setup.seed.into());
        let (output, cluster) = cluster::record(&config);
        let result = runner::judge(&config, &output).map_err(|contradiction| {
            RunError::Contradiction { row, seed: config.seed, contradiction }.to_string()
        })?;
        Ok(Run { setup, scenario, row, config, output, result, challenge, cluster })
    }

    /// Returns the time of the last response to a client, or of the last change to the ledger.
    fn end_of_work_ns(&self) -> u64 {
        let is_work = |entry: &&Entry| {
            matches!(
                entry.event,
                Event::Ok(_) | Event::Fail(_) | Event::Info(_) | Event::Apply(_) | Event::Refuse(_)
            )
        };
        self.output.entries.iter().rfind(is_work).map_or(0, |entry| entry.time_ns)
    }

    /// Returns whether each fault fired while there was work to disturb.
    pub fn fired(&self) -> Vec<bool> {
        let end_ns = self.end_of_work_ns();
        // The runner excuses a late fault if a similar one was in time.
        let is_timely = |fault: &Fault| fault.at().is_none_or(|at| at as u64 * NS_PER_MS <= end_ns);
        let faults = self.setup.faults.iter().zip(&self.result.fired);
        faults.map(|(fault, &fired)| fired && is_timely(fault)).collect()
    }

    /// Returns each write of a node before which no fault pauses it yet: its number, from 1, and its time in ms.
    pub fn writes(&self, node: &str) -> Vec<(i64, u64)> {
        let header = &self.output.header;
        let sent = self.output.entries.iter().filter(|entry| match &entry.event {
            Event::Invoke(op) if op.f == F::Write => {
                header.nodes[header.workers[op.worker.0 as usize].node.0 as usize] == node
            }
            _ => false,
        });
        let is_held = |number| {
            self.setup.faults.iter().any(|fault| match fault {
                Fault::PauseBeforeWrite { node: paused, write, .. } => paused == node && *write == number,
                _ => false,
            })
        };
        (1..)
            .zip(sent.map(|entry| entry.time_ns / NS_PER_MS))
            .filter(|(number, _)| !is_held(*number))
            .collect()
    }

    /// Returns everything that the page shows of the run.
    pub fn response(&self) -> Value {
        let Run { setup, scenario, row, config, output, result, .. } = self;
        let story = Story::observed(Baseline::new(scenario, config, result), output, &self.cluster, None);
        // The timeline ends at the first whole second after the work.
        let end_ns = (self.end_of_work_ns() / NS_PER_MS / 1_000 + 1) * 1_000 * NS_PER_MS;
        let paragraphs = |section: &Section| {
            // The hint applies only to the command line.
            let hint = story.hint.as_ref();
            let shown =
                Vec::from_iter(section.paragraphs.iter().filter(|paragraph| Some(*paragraph) != hint));
            json!({ "title": section.title, "paragraphs": shown })
        };
        let steps = story.steps().iter().map(|step| {
            json!({
                "micros": step.time_ns / 1_000,
                "actor": step.actor,
                "text": step.text,
                "note": step.note,
                "emphasis": format!("{:?}", step.emphasis).to_lowercase(),
            })
        });
        let fixes = story
            .fixes()
            .iter()
            .filter_map(|fix| Some(json!({ "label": label(fix), "setup": self.with(fix)? })));
        let saved = SavedRun::new(scenario, *row, config, result.digest);
        json!({
            "setup": setup,
            "lease": config.lease.as_millis() as u64,
            "stage": stage::html(output, &result.analysis, &story, &self.cluster, Some((0, end_ns)), "run"),
            "end": end_ns / NS_PER_MS,
            "fired": self.fired(),
            "offers": menu::offers(self),
            "writes": Value::from_iter(output.header.nodes.iter().map(|node| (node, json!(self.writes(node))))),
            "verdict": verdict::of(self, &story),
            "setting": paragraphs(story.setting()),
            "steps": Value::from_iter(steps),
            "ending": Value::from_iter(story.ending().iter().map(paragraphs)),
            "fixes": Value::from_iter(fixes),
            "challenge": self.challenge.map(|challenge| challenge.progress(self)),
            "digest": result.digest.short(),
            "toml": scenario.source,
            "saved": serde_json::to_string_pretty(&saved).expect("a run has only string keys"),
        })
    }

    /// Returns the setup with a tested fix, or `None` if the playground has no control for it.
    fn with(&self, fix: &Change) -> Option<Setup> {
        let mut setup = self.setup.clone();
        let (scenario, row) = fix.apply(&self.scenario, self.row)?;
        for part in fix.parts() {
            match part {
                Change::Fence(fence) => fence_name(*fence).clone_into(&mut setup.fence),
                Change::Lock(lock) => lock.name.clone_into(&mut setup.lock),
                Change::Set("lease", _) => {
                    setup.lease = Some(scenario.parameters_of(row.lock).lease().low / NS_PER_MS as i64)
                }
                _ => return None,
            }
        }
        setup.scenario().is_ok().then_some(setup)
    }
}

fn label(fix: &Change) -> String {
    match fix {
        Change::Set(name, value) => format!("{name}={value}"),
        Change::Fence(fence) => format!("fence {}", fence_name(*fence)),
        Change::Lock(lock) => {
            format!("{} {}", if Library::of(lock).is_some() { "library" } else { "lock" }, lock.name)
        }
        Change::All(all) => Vec::from_iter(all.iter().map(label)).join(" "),
    }
}
