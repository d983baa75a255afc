//! `fencepost replay --trace`: every step of a run, a line of JSON each.

use std::cell::RefCell;
use std::rc::Rc;

use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_sim::{HostId, NodeId, Probe, Trace};
use serde::Serialize;
use serde_json::Value;

/// One line of the file: a step of the simulation, and when it was.
#[derive(Serialize)]
struct Line {
    at_ns: u64,
    #[serde(flatten)]
    step: Value,
}

/// Runs, and writes down every packet, timer, fault and operation of a disk.
pub(super) fn run(config: &RunConfig) -> (RunOutput, String) {
    let text = Rc::new(RefCell::new(String::new()));
    let lines = text.clone();
    let watcher = move |probe: &Probe, step: &Trace| {
        let line = Line { at_ns: probe.now_ns(), step: named(probe, step) };
        let line = serde_json::to_string(&line).expect("a step is numbers and words");
        *lines.borrow_mut() += &(line + "\n");
    };
    let output = run::run_watched(config, Rc::new(watcher));
    (output, text.take())
}

/// A step with names where it has the numbers of nodes and hosts.
fn named(probe: &Probe, step: &Trace) -> Value {
    let mut step = serde_json::to_value(step).expect("a step is numbers and words");
    for key in ["node", "from", "to", "host"] {
        if let Some(value) = step.get_mut(key) {
            let number =
                value.as_u64().and_then(|it| u32::try_from(it).ok()).expect("the number of a node or host");
            *value = match key {
                "host" => probe.names_on(HostId(number)).join("+"),
                _ => probe.name(NodeId(number)),
            }
            .into();
        }
    }
    step
}
