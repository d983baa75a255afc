//! Repeats a trial with hooks in the job's processes, to take their stacks at some of its requests.

use std::collections::BTreeSet;

use super::Testbed;
use crate::comparison::profile::Profile;
use crate::execution::stacks::{Hooks, Sampler, Wanted};
use crate::record::stack::Samples;
use crate::runner::{Abort, Experiment, Runner};

impl Testbed<'_> {
    /// Returns the stacks at the `wanted` requests of an experiment, and at others if that takes no further run.
    /// Any failure only leaves some of them out.
    pub(crate) fn sample_stacks(
        &mut self,
        profile: &Profile,
        experiment: &Experiment,
        wanted: BTreeSet<Wanted>,
    ) -> Samples {
        let mut missing = wanted.len();
        let had_hooks = self.hooks.is_some();
        if !had_hooks {
            // A service loads a hook only when it starts.
            (self.hooks, self.services) = (Hooks::new().ok(), Default::default());
        }
        let hooks = self.hooks.as_ref().filter(|_| cfg!(target_os = "linux"));
        self.sampler = hooks.and_then(|hooks| Sampler::new(hooks, wanted, &self.job.directory()).ok());
        // A Go program gives one sample and dies, so this goes on for as long as each run adds one.
        while self.sampler.is_some() {
            let result = self.trial(profile, experiment);
            let before = std::mem::replace(&mut missing, self.sampler.as_ref().map_or(0, Sampler::missing));
            if !matches!(result, Err(Abort::Limit(..))) || missing == 0 || missing == before {
                break;
            }
        }
        let samples = self.sampler.take().map(Sampler::finish).unwrap_or_default();
        if !had_hooks {
            (self.services, self.hooks) = Default::default();
        }
        samples
    }
}
