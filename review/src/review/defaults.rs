//! Finds the defaults on which a design's outages depend, by repeating each outage with one timer halved.

use std::sync::atomic::Ordering;
use std::time::Duration;

use fencepost_input::quantity::{nanos, written_duration};
use fencepost_models::base::setting::SettingKind;
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::definition::expectation::Measure;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::execution::rerun::Rerun;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::verdict::server_loss::Fate;
use fencepost_scenarios::verdict::symptom::Symptom;

use super::Assessment;

/// A timer matters if halving it shortens an outage by one part in this many.
const PARTS: u64 = 5;

impl Assessment {
    /// Returns each timer that the design leaves at its default, and that ends the outage after a holder dies or after
    /// a server dies or restarts, as `key=value`.
    pub(super) fn decisive_timers(&self, options: &Options) -> Vec<String> {
        let ends = |outage: &Outage| !outage.is_open;
        let dead_holder = self.outage.filter(ends).zip(self.holder_dies()).map(|(outage, failure)| {
            // The waiters must outlast the outage, as they do when it is measured.
            let run = failure.scenario.run_config(failure.row, failure.example.seed);
            let spare = Duration::from_nanos(outage.ns) * 4;
            RunConfig { give_up_after: run.give_up_after + spare, limit: run.limit + spare, ..run }
        });
        let of_servers = [Fate::Dies, Fate::Restarts].map(|fate| {
            let (test, _) = self.server_outage(fate).filter(|(_, outage)| ends(outage))?;
            let seed = test.result.measure(Measure::OutageMaxMs)?.example?.seed;
            Some(test.scenario.run_config(test.result.row, seed))
        });
        let runs = [dead_holder].into_iter().chain(of_servers).flatten();
        runs.take_while(|_| options.stop.is_none_or(|stop| !stop.load(Ordering::Relaxed)))
            .flat_map(|run| timers_behind(&run, |name| !self.design.sets(name)))
            .collect()
    }

    /// Returns the timers behind the outage that [`outage_remedy`](Self::outage_remedy) explains, as `key=value`.
    pub(crate) fn outage_timers(&self) -> &[String] {
        &self.outage_timers
    }
}

/// Returns those of the `wanted` timers that end a run's longest outage, as `key=value`.
pub(super) fn timers_behind(run: &RunConfig, wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let Some(before) = Rerun::of(run.clone()) else { return Vec::new() };
    let before_ns = before.liveness().longest_outage_ns();
    let outage = Symptom::Outage { least_ns: before_ns - before_ns / PARTS, was_stuck: false };
    let is_suspect = |name: &str, ns: i64| {
        // A timer that is much longer than the outage did not end it, although a shorter one would.
        (before_ns / PARTS..2 * before_ns).contains(&ns.unsigned_abs()) && wanted(name)
    };
    let is_shorter = |halved| Rerun::of(halved).is_some_and(|after| !outage.shows_in(&after));
    let decisive = with_each_timer_halved(run)
        .into_iter()
        .filter(|(name, ns, halved)| is_suspect(name, *ns) && is_shorter(halved.clone()));
    decisive.map(|(name, ns, _)| format!("{name}={}", written_duration(ns))).collect()
}

/// Returns the name and the nanoseconds of each of the service's timers and of `give_up_after`, with the run in which
/// that one is halved.
fn with_each_timer_halved(run: &RunConfig) -> Vec<(&'static str, i64, RunConfig)> {
    let mut timers = Vec::new();
    for setting in run.lock.family.settings {
        if setting.kind == SettingKind::Duration && !setting.varies {
            let (ns, mut halved) = (nanos(run.settings.duration(setting)), run.clone());
            halved.settings.set(setting, ns / 2, ns / 2);
            timers.push((setting.name, ns, halved));
        }
    }
    let impatient = RunConfig { give_up_after: run.give_up_after / 2, ..run.clone() };
    timers.push(("give_up_after", nanos(run.give_up_after), impatient));
    timers
}
