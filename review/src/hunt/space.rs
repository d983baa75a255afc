//! The parameters of a hunt: the fixed values, the starting values, and the time scales that follow from them.
//!
//! A [`Space`] turns a trial into the configuration of a run. Faults are sized to its *thresholds*: the timeout, the
//! lease and the service's own timers, at each of which the lock can behave differently.

use std::collections::BTreeMap;

use fencepost_checker::history::Lock;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{DURATION_MAX, SECOND, Span, nanos, written_duration};
use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run_compact;
use fencepost_models::workload::Pace;
use fencepost_scenarios::definition::parameters::{Origin, Parameter};
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_scenarios::execution::liveness::allowance::{extent_ns, planned_allowance_ns};
use fencepost_scenarios::execution::panic;
use fencepost_scenarios::experiment::builder::Builder;

use super::trial::{HuntTrial, Knob, delay_ns, duration};
use super::{HuntError, Property};

/// The number of simulator seeds in use. A scenario file always starts at seed 0, so a counterexample must have a
/// small one. Runs differ mainly in their faults and parameters.
pub(super) const SEEDS: u64 = 16;

/// A service's default timers above this are not outlasted, because such runs would take most of the budget.
const TIMER_MAX: i64 = 120 * SECOND;
/// The limit for a timer that runs without any fault, as when the chosen configuration evicts keys.
const RUNNING_TIMER_MAX: i64 = 600 * SECOND;

/// The largest starting duration. Its multiples stay within the range of a scenario file.
const START_MAX: i64 = 24 * 3_600 * SECOND;

/// The least ratio of a varied lease or timeout to the latency of one message or fsync.
pub(super) const DELAYS_PER_WAIT: i64 = 33;

/// The jobs of all clients together in a run that only plans faults. Later ones take the same paths.
const PLANNED_JOBS: u32 = 30;

/// The most jobs per client with which a search varies their length and the number of clients.
const VARIED_JOBS_MAX: i64 = 200;

/// The name of the parameter that limits the simulated time of a run.
pub(super) const LIMIT: &str = "limit";

/// The parameters of one hunt.
#[derive(Clone, Debug)]
pub(super) struct Space {
    pub row: Row,
    /// The parameters that the scenario or `--set` gave, as written.
    pub written: BTreeMap<String, String>,
    /// Those of them that every run shares.
    pub shared: Vec<Parameter>,
    /// The parameters that the search must not vary.
    pub fixed: Vec<Knob>,
    /// The time limit from `--set`, or `None` if each trial gets its own.
    fixed_limit_ns: Option<i64>,
    /// The lock as a history declares it, if the hunt judges liveness.
    watched: Option<Lock>,
    /// The scenario with only the shared parameters, and its configuration for each of the [`SEEDS`].
    base: Scenario,
    configs: Vec<RunConfig>,
    /// The trial without faults for each of the [`SEEDS`].
    baselines: Vec<HuntTrial>,
    /// The service's own timers, such as a failure detection timeout or a lock-delay.
    timers_ns: Vec<i64>,
    /// The timers that are too long for a fault to outlast, with their durations in nanoseconds.
    ignored_timers: Vec<(&'static str, i64)>,
}

impl Space {
    pub fn new(scenario: &Scenario, row: Row, property: Property) -> Result<Space, HuntError> {
        let given = given(scenario, row)?;
        let fixed = |name: &str| {
            given.iter().find(|parameter| parameter.name == name && parameter.origin == Origin::Override)
        };
        let is_chosen = |name: &str| name == LIMIT || Knob::ALL.iter().any(|knob| knob.name() == name);
        let shared = given.iter().filter(|parameter| !is_chosen(&parameter.name));
        let shared: Vec<Parameter> = shared.copied().cloned().collect();
        // A timeout that is set replaces a library's own, whatever value a trial gives it.
        let timeout = given.iter().copied().find(|parameter| parameter.name == Knob::Timeout.name());
        // Each trial replaces the limit. It is explicit, as in a saved counterexample, so that it does not scale.
        let base = Builder::new(row, "Hunt", "Hunt").duration(LIMIT, 600 * SECOND);
        let base = base.inherit(timeout).inherit(&shared).build("hunt", "hunt");
        let base = base.map_err(HuntError::Invalid)?;
        let baseline = |seed| {
            let mut trial =
                HuntTrial { faults: Vec::new(), ..HuntTrial::of(&scenario.run_config(row, seed)) };
            // A stall shows only while a client waits.
            if property.includes(Property::Liveness) && fixed(Knob::GiveUpAfter.name()).is_none() {
                trial[Knob::GiveUpAfter] = Span::exactly(START_MAX);
            }
            trial
        };
        let mut space = Space {
            row,
            written: given
                .iter()
                .map(|parameter| (parameter.name.clone(), parameter.span.written(parameter.kind)))
                .collect(),
            shared,
            fixed: Knob::ALL.into_iter().filter(|knob| fixed(knob.name()).is_some()).collect(),
            fixed_limit_ns: fixed(LIMIT).map(|parameter| parameter.span.high),
            watched: None,
            configs: (0..SEEDS).map(|seed| base.run_config(row, seed)).collect(),
            base,
            baselines: (0..SEEDS).map(baseline).collect(),
            timers_ns: Vec::new(),
            ignored_timers: Vec::new(),
        };
        // Longer jobs or more clients would multiply a load that is already large.
        if fixed(Knob::Jobs.name()).is_some_and(|jobs| jobs.span.high > VARIED_JOBS_MAX) {
            space.fixed = distinct(space.fixed.iter().copied().chain([Knob::Work, Knob::Clients]));
        }
        space.collect_timers();
        if property.includes(Property::Liveness) {
            // The search reports a panic when it meets it.
            let header = panic::caught(|| run_compact(&space.configs[0]).header).ok();
            space.watched = header.and_then(|header| header.locks.into_iter().next());
        }
        Ok(space)
    }

    /// Divides the service's timers into those that faults are sized to outlast, and those that are ignored.
    fn collect_timers(&mut self) {
        let settings = self.row.lock.family.settings.iter();
        for setting in settings.filter(|setting| setting.kind == SettingKind::Duration && !setting.varies) {
            let ns = nanos(self.configs[0].settings.duration(setting));
            // Advice restores the default of an idle timeout in order to disable it.
            let (_, default_ns) = setting.default;
            let is_off = self.row.lock.profile().idle_setting == Some(setting) && ns == default_ns;
            let is_outlasted = ns <= TIMER_MAX
                || self.written.contains_key(setting.name) && !is_off
                || ns <= RUNNING_TIMER_MAX && self.is_running(setting.name);
            if !is_outlasted {
                self.ignored_timers.push((setting.name, ns));
            } else if ns > 0 {
                self.timers_ns.push(ns);
            }
        }
    }

    /// Returns `true` if shortening a timer changes the history of a fault-free run.
    fn is_running(&self, timer: &str) -> bool {
        let history = |scenario: &Scenario| {
            panic::caught(|| run_compact(&scenario.run_config(self.row, 0)).entries).ok()
        };
        let mut shortened = self.base.clone();
        shortened.set_to(timer, Span::exactly(SECOND)).is_ok() && history(&shortened) != history(&self.base)
    }

    /// Returns `true` if the data is on a node of its own.
    pub fn has_ledger_node(&self) -> bool {
        self.configs[0].data() == DataPlacement::Separate
    }

    /// Returns the fault-free trial with the starting parameters.
    pub fn baseline(&self, seed: u64) -> HuntTrial {
        self.baselines[(seed % SEEDS) as usize].clone()
    }

    /// Returns the value that a parameter has in a file that omits it.
    pub fn default_of(&self, knob: Knob) -> Span {
        HuntTrial::of(&self.configs[0])[knob]
    }

    /// Sets a parameter, unless the user has fixed it.
    pub fn set(&self, trial: &mut HuntTrial, knob: Knob, value: Span) {
        if !self.fixed.contains(&knob) {
            trial[knob] = value;
        }
    }

    /// Makes clients poll less often during long work and faults, where polling would dominate the cost of a run.
    pub fn pace_retries(&self, trial: &mut HuntTrial) {
        self.pace_retries_for(trial, trial.faults.iter().map(extent_ns).max().unwrap_or(0));
    }

    /// Paces the retries for a fault that lasts `fault_ns`.
    pub fn pace_retries_for(&self, trial: &mut HuntTrial, fault_ns: i64) {
        let longest = fault_ns.max(trial[Knob::Work].high);
        let Span { low, high } = trial[Knob::Retry];
        // About 30 polls during the longest wait are enough, as long as one lease still has six.
        let wanted_ns = (longest / 30).min(trial[Knob::Lease].low / 6);
        let factor = (wanted_ns / high).max(1);
        self.set(trial, Knob::Retry, Span { low: low * factor, high: high * factor });
    }

    /// Returns the run of a trial.
    pub fn config(&self, trial: &HuntTrial) -> RunConfig {
        let mut config = match self.configs.get(trial.seed as usize) {
            Some(base) => trial.applied_to(base),
            None => trial.applied_to(&self.base.run_config(self.row, trial.seed)),
        };
        // A saved trial states such a timeout, which makes it an explicit one.
        if trial[Knob::Timeout] != self.default_of(Knob::Timeout) {
            config.choose_timeout(config.timeout);
        }
        RunConfig { limit: duration(self.limit_ns(trial, &config)), ..config }
    }

    /// Returns the beginning of a trial's run, which is enough to plan faults in it.
    pub fn beginning(&self, trial: &HuntTrial) -> RunConfig {
        let config = self.config(trial);
        let is_fixed = self.fixed.contains(&Knob::Jobs);
        let jobs =
            if is_fixed { config.jobs.min(PLANNED_JOBS.div_ceil(config.clients)) } else { config.jobs };
        RunConfig { jobs, ..config }
    }

    /// Returns the durations at which the behaviour of the lock can change.
    pub fn thresholds_ns(&self, trial: &HuntTrial) -> Vec<i64> {
        [&[trial[Knob::Timeout].low, trial[Knob::Lease].low][..], &self.timers_ns].concat()
    }

    /// Returns the shortest lease or timeout that leaves room for requests in a healthy system, given its latency and
    /// disks.
    pub fn shortest_wait_ns(&self, trial: &HuntTrial) -> i64 {
        let config = &self.configs[0];
        let settings = self.row.lock.family.settings.iter();
        let delay_settings =
            settings.filter(|setting| setting.kind == SettingKind::Duration && setting.varies);
        let delays = delay_settings.map(|setting| *config.settings.durations(setting).end());
        let slowest_ns =
            delays.chain([*config.fsync.end()]).map(nanos).fold(trial[Knob::Latency].high, i64::max);
        slowest_ns.saturating_mul(DELAYS_PER_WAIT)
    }

    /// Returns `true` if a setting is a timer that is too long for the hunt to outlast.
    pub fn ignores(&self, setting: &Setting) -> bool {
        self.ignored_timers.iter().any(|(name, _)| *name == setting.name)
    }

    pub fn longest_timer_ns(&self) -> i64 {
        self.timers_ns.iter().copied().max().unwrap_or(0)
    }

    /// Returns a duration that outlasts the thresholds in sequence. A service may take two leases to expire one.
    pub fn horizon_ns(&self, trial: &HuntTrial) -> i64 {
        trial[Knob::Lease].low * 5 / 2 + self.longest_timer_ns() * 6 / 5 + 5 * trial[Knob::Timeout].low
    }

    /// Returns the time within which a lock must recover after the last fault has healed. TCP backs off for about as
    /// long as a fault lasted, and clients for up to 32 retry delays.
    pub fn recovery_ns(&self, trial: &HuntTrial) -> i64 {
        let own = self.horizon_ns(trial) + 32 * trial[Knob::Retry].high;
        trial.faults.iter().map(extent_ns).fold(own, i64::saturating_add).min(DURATION_MAX)
    }

    /// Returns a time limit that leaves room for all jobs, all faults and the recovery from them. In a hunt for
    /// liveness failures it also outlasts the allowance, or a lock that stays stuck would go unjudged.
    fn limit_ns(&self, trial: &HuntTrial, config: &RunConfig) -> i64 {
        const MINUTE: i64 = 60 * SECOND;
        let is_scheduled = self.row.workload.pace == Pace::Scheduled;
        let tick = if is_scheduled { nanos(self.configs[0].tick_every) } else { 0 };
        let job = trial[Knob::Work].high + trial[Knob::Retry].high + 20 * trial[Knob::Latency].high + tick;
        let jobs = job.saturating_mul(trial[Knob::Clients].low * (trial[Knob::Jobs].low + 1));
        let faults = trial.faults.iter().map(|fault| delay_ns(&fault.trigger) + extent_ns(fault));
        let recovery = self.recovery_ns(trial);
        let allowance = self.watched.as_ref().map_or(0, |lock| planned_allowance_ns(config, lock));
        // A fault that waits for an event can fire only once the lock has recovered from the previous one.
        let allowances = allowance.saturating_mul(trial.faults.len().max(1) as u64);
        let wait = (recovery + MINUTE / 2).max(i64::try_from(allowances).unwrap_or(i64::MAX));
        let all = faults.chain([recovery, wait]).fold(jobs, i64::saturating_add);
        self.fixed_limit_ns.unwrap_or((all.min(DURATION_MAX - 1) / MINUTE + 1) * MINUTE)
    }

    /// Returns the names of the parameters that the search varies.
    pub fn varied(&self) -> Vec<String> {
        Knob::ALL
            .iter()
            .filter(|knob| !self.fixed.contains(knob))
            .map(|knob| knob.name().to_owned())
            .collect()
    }

    /// Describes the parameters and durations that are not searched.
    pub fn excluded(&self) -> Vec<String> {
        let permanent = "faults that never heal";
        let described = |&(name, ns): &(&str, i64)| format!("{name} ({})", written_duration(ns));
        let long = match Vec::from_iter(self.ignored_timers.iter().map(described)).as_slice() {
            [] => permanent.to_owned(),
            timers => format!("{permanent}, or are sized to outlast {}", timers.join(" or ")),
        };
        vec![long, "other settings of the service and the client (--set)".to_owned()]
    }
}

/// Returns the predefined parameters that the scenario or an override sets, and that apply to the lock.
fn given(scenario: &Scenario, row: Row) -> Result<Vec<&Parameter>, HuntError> {
    let mut given = Vec::new();
    for parameter in
        scenario.parameters_of(row.lock).iter().filter(|parameter| parameter.origin != Origin::Default)
    {
        let Some(known) = parameter.known() else { continue };
        let invalid = |why: &str| HuntError::Invalid(format!("{}={}: {why}", known.name, parameter.written));
        if parameter.span.high > START_MAX && Knob::ALL.iter().any(|knob| knob.name() == known.name) {
            return Err(invalid("a hunt takes durations of at most 24h"));
        }
        if known.is_set_by(row.lock.family) {
            given.push(parameter);
        } else if parameter.origin == Origin::Override {
            let owners = known.belongs_to().unwrap_or_default();
            return Err(invalid(&format!("this has no effect on {} ({owners})", row.lock.name)));
        }
    }
    given.sort_by_key(|parameter| &parameter.name);
    Ok(given)
}
