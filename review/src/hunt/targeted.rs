//! Builds trials for a review, which aims at particular faults instead of searching by trial number.

use fencepost_input::quantity::{DURATION_MAX, Span};
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::definition::scale::with_durations;
use fencepost_scenarios::design::load::{SEARCH_CLIENTS, SEARCH_JOBS};
use fencepost_sim::fault::Fault;

use super::Hunt;
use super::trial::{HuntTrial, Knob, is_at_grant};

impl Hunt {
    /// Returns the trials of the systematic pass that are wanted, the most damaging first: a long fault at the grant
    /// of a long job.
    pub(crate) fn single_faults(&self, is_wanted: impl Fn(&[Fault]) -> bool) -> Vec<HuntTrial> {
        let is_wanted = |trial: &&HuntTrial| !trial.faults.is_empty() && is_wanted(&trial.faults);
        let mut wanted = Vec::from_iter(self.placements().iter().filter(is_wanted).cloned());
        wanted.sort_by_key(|trial| (!is_at_grant(&trial.faults[0].trigger), trial[Knob::Jobs].low > 1));
        wanted
    }

    /// Returns the faults and the load of another experiment as a trial of this hunt, which keeps its own client
    /// and settings. All times are multiplied by `stretch`. Returns `None` if a fault is outside the hunt's fault
    /// model or cannot fire.
    pub(crate) fn adapted(&self, config: &RunConfig, stretch: i64) -> Option<HuntTrial> {
        let (space, known) = (&self.space, HuntTrial::of(config));
        if known.faults.is_empty() || !known.faults.iter().all(|fault| self.model.allows(fault, self.row())) {
            return None;
        }
        let longer = |ns: i64| ns.saturating_mul(stretch).clamp(-DURATION_MAX, DURATION_MAX);
        let faults = known.faults.iter().map(|fault| with_durations(fault, longer));
        let mut trial = HuntTrial { faults: faults.collect(), ..space.baseline(config.seed) };
        let Span { low, high } = known[Knob::Work];
        space.set(&mut trial, Knob::Work, Span { low: longer(low), high: longer(high) });
        let clients = known[Knob::Clients].low.clamp(2, SEARCH_CLIENTS).max(known.clients_needed());
        space.set(&mut trial, Knob::Clients, Span::exactly(clients));
        space.set(&mut trial, Knob::Jobs, Span::exactly(known[Knob::Jobs].low.min(SEARCH_JOBS)));
        space.set(&mut trial, Knob::GiveUpAfter, Span::exactly(longer(known[Knob::GiveUpAfter].low)));
        space.pace_retries(&mut trial);
        self.if_valid(trial)
    }

    /// Returns the run of another design as a trial of this hunt. Only the parameters that this hunt fixes differ.
    /// Returns `None` if a fault cannot fire.
    pub(crate) fn repeated(&self, config: &RunConfig) -> Option<HuntTrial> {
        let known = HuntTrial::of(config);
        let mut trial =
            HuntTrial { seed: known.seed, faults: known.faults.clone(), ..self.space.baseline(known.seed) };
        for knob in Knob::ALL {
            self.space.set(&mut trial, knob, known[knob]);
        }
        let trial = self.if_valid(trial)?;
        trial.faults.iter().all(|fault| self.model.allows(fault, self.row())).then_some(trial)
    }

    /// Returns a trial without faults, with the starting parameters.
    pub(crate) fn calm(&self, seed: u64) -> HuntTrial {
        self.space.baseline(seed)
    }

    /// Returns a trial without faults in which one client does two jobs, unless the hunt fixes another load. A run
    /// counts only if a write is applied, and a fault may prevent one.
    pub(crate) fn lone_client(&self, seed: u64) -> HuntTrial {
        let mut trial = self.calm(seed);
        self.space.set(&mut trial, Knob::Clients, Span::exactly(1));
        self.space.set(&mut trial, Knob::Jobs, Span::exactly(2));
        trial
    }

    /// Returns a trial without faults in which two clients do one job each, unless the hunt fixes another load.
    pub(crate) fn two_clients(&self) -> HuntTrial {
        let mut trial = self.with_jobs(self.calm(0), 1);
        self.space.set(&mut trial, Knob::Clients, Span::exactly(2));
        trial
    }

    pub(crate) fn with_jobs(&self, mut trial: HuntTrial, jobs: i64) -> HuntTrial {
        self.space.set(&mut trial, Knob::Jobs, Span::exactly(jobs));
        trial
    }

    pub(crate) fn config(&self, trial: &HuntTrial) -> RunConfig {
        self.space.config(trial)
    }

    /// Returns the trial if it can be saved as a scenario, which cannot have a fault on a node that these settings
    /// lack.
    pub(crate) fn if_valid(&self, trial: HuntTrial) -> Option<HuntTrial> {
        self.builder(&trial, "Known", "Known").build("known", "known").ok().map(|_| trial)
    }
}
