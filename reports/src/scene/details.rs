//! The marks that only a playable timeline has room for.

use fencepost_checker::history::{Entry, Event, F, Header};

use super::Scene;

impl Scene {
    /// Adds the reads that each resource served.
    pub(crate) fn add_reads(&mut self, header: &Header, entries: &[Entry]) {
        for entry in entries.iter().filter(|it| (self.from_ns..self.to_ns).contains(&it.time_ns)) {
            let Event::Apply(apply) = &entry.event else { continue };
            let name = &header.resources[apply.resource.0 as usize].name;
            if let Some(lane) = self.lanes.iter_mut().find(|lane| apply.f == F::Read && lane.name == *name) {
                let client = header.workers[apply.worker.0 as usize].node;
                lane.reads.push((entry.time_ns, header.nodes[client.0 as usize].clone()));
            }
        }
    }
}
