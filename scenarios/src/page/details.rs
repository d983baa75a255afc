//! Adds the details to a timeline that only its interactive HTML form has room for: leaders and reads.

use std::collections::BTreeMap;

use fencepost_checker::history::{Entry, Event, F, Header};
use fencepost_models::recording::inspection::Sample;
use fencepost_reports::scene::{Lane, Scene, Span};

/// Marks the leaders or primaries, each in its own lane, if there are several within the window.
pub(crate) fn add_leaders(scene: &mut Scene, header: &Header, samples: &[Sample]) {
    let mut led: BTreeMap<usize, Vec<(Span, &'static str)>> = BTreeMap::new();
    for sample in samples.iter().take_while(|sample| sample.time_ns < scene.to_ns) {
        let spans = led.entry(sample.node.0 as usize).or_default();
        let at_ns = sample.time_ns.max(scene.from_ns);
        // A span that reaches the end of the window is still open.
        match (spans.last_mut().filter(|(span, _)| span.to_ns == scene.to_ns), sample.state.leads) {
            (Some((open, _)), false) => open.to_ns = at_ns,
            (None, true) => {
                spans.push((
                    Span { from_ns: at_ns, to_ns: scene.to_ns },
                    sample.state.role.unwrap_or("leader"),
                ));
            }
            _ => {}
        }
    }
    led.retain(|_, spans| {
        spans.retain(|(span, _)| span.from_ns < span.to_ns);
        !spans.is_empty()
    });
    // A single leader means that leadership did not move, which needs no lane.
    if led.len() < 2 {
        return;
    }
    for (node, spans) in led {
        match scene.lanes.iter_mut().find(|lane| lane.name == header.nodes[node]) {
            Some(lane) => lane.led = spans,
            None => scene.lanes.push(Lane { led: spans, ..Lane::new(&header.nodes[node]) }),
        }
    }
    let position = |lane: &Lane| header.nodes.iter().position(|name| *name == lane.name);
    scene.lanes.sort_by_key(|lane| (lane.kind, position(lane)));
}

/// Adds the reads that each resource served.
pub(crate) fn add_reads(scene: &mut Scene, header: &Header, entries: &[Entry]) {
    for entry in entries.iter().filter(|entry| (scene.from_ns..scene.to_ns).contains(&entry.time_ns)) {
        let Event::Apply(apply) = &entry.event else { continue };
        let name = &header.resources[apply.resource.0 as usize].name;
        if let Some(lane) = scene.lanes.iter_mut().find(|lane| apply.f == F::Read && lane.name == *name) {
            let client = header.workers[apply.worker.0 as usize].node;
            lane.reads.push((entry.time_ns, header.nodes[client.0 as usize].clone()));
        }
    }
}
