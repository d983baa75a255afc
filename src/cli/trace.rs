//! `fencepost replay --trace`: every simulation step as JSON Lines.

use std::cell::RefCell;
use std::rc::Rc;

use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_sim::{HostId, NodeId, Probe, Trace};
use serde::Serialize;
use serde_json::Value;

/// A timestamped simulation step.
#[derive(Serialize)]
struct Line {
    at_ns: u64,
    #[serde(flatten)]
    step: Value,
}

/// Simulates a run and returns its output with a trace of every packet, timer, fault and disk operation.
pub(super) fn run(config: &RunConfig) -> (RunOutput, String) {
    let text = Rc::new(RefCell::new(String::new()));
    let lines = text.clone();
    let watcher = move |probe: &Probe, step: &Trace| {
        let line = Line { at_ns: probe.now_ns(), step: with_names(probe, step) };
        let line = serde_json::to_string(&line).expect("a step is serializable");
        *lines.borrow_mut() += &(line + "\n");
    };
    let output = run::run_compact_watched(config, Rc::new(watcher));
    (output, text.take())
}

/// Serializes a step, replacing node and host IDs with names.
fn with_names(probe: &Probe, step: &Trace) -> Value {
    let mut step = serde_json::to_value(step).expect("a step is serializable");
    for key in ["node", "from", "to", "host"] {
        if let Some(value) = step.get_mut(key) {
            let number =
                value.as_u64().and_then(|id| u32::try_from(id).ok()).expect("node and host IDs fit in u32");
            *value = match key {
                "host" => probe.names_on(HostId(number)).join("+"),
                _ => probe.name(NodeId(number)),
            }
            .into();
        }
    }
    step
}
