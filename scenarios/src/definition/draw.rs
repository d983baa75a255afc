//! Draws the numbers of one run from its seed.
//!
//! A run = seed + parameters + fault schedule. The schedule is generated here and then executed as data.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_input::quantity::Span;
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue::{self, RESTARTS, RETRIES, behaviour};
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::{RngDomain, RngStream};

use crate::definition::fault::{self, Number, Template};
use crate::definition::neighbourhood;
use crate::definition::parameters::{Drawn, Origin, Parameters, builtin};
use crate::definition::scenario::{Row, Scenario};

/// The index of the parameters' random stream, chosen not to collide with a node's.
const PARAMETER_STREAM: u32 = u32::MAX;

impl Scenario {
    /// Builds the complete configuration of one row and seed.
    pub fn run_config(&self, row: Row, seed: u64) -> RunConfig {
        let parameters = self.parameters_of(row.lock);
        let drawn = drawn_parameters(parameters, row.lock.family.settings, seed);
        let once = |name: &str| drawn[name];
        let count = |name: &str| u32::try_from(once(name)).expect("the schema bounds counts");
        let mut config = RunConfig::new(seed, row.lock, row.workload, row.fence);
        config.clients = count("clients");
        config.jobs = count("jobs");
        // A lock or library keeps its own renewal interval and timeout unless the scenario sets them.
        if parameters.is_given("renewals") {
            config.renewals = count("renewals");
        }
        config.lease = duration(once("lease"));
        if parameters.is_given("timeout") {
            config.choose_timeout(duration(once("timeout")));
        }
        config.limit = duration(once("limit"));
        config.amount = once("amount");
        config.balance = once("balance");
        config.attempts = count("attempts");
        config.give_up_after = duration(once("give_up_after"));
        config.tick_every = duration(once("tick_every"));
        config.lock_at_least = duration(once("lock_at_least"));
        (_, config.retry_writes, ..) = RETRIES[count("retry_writes") as usize];
        (_, config.restart, ..) = RESTARTS[count("restart") as usize];
        // These stay ranges, from which the simulation draws at each use.
        config.work = durations(parameters.work());
        config.retry = durations(parameters.retry());
        config.latency = durations(parameters.latency());
        config.fsync = durations(parameters.fsync());
        config.drift_ppm = parameters.drift_ppm().low..=parameters.drift_ppm().high;
        config.clock_offset_ns = parameters.clock_offset().low..=parameters.clock_offset().high;
        for setting in row.lock.family.settings.iter().chain(behaviour::SETTINGS) {
            let Some(written) = span_of(setting, parameters) else { continue };
            let span = drawn.get(setting.name).map_or(written, |value| Span::exactly(*value));
            config.settings.set(setting, span.low, span.high);
        }
        // The defaults of these two are minimums, which grow with the workload.
        if !parameters.is_given("limit") {
            config.scale_limit();
        }
        if !parameters.is_given("give_up_after") {
            config.scale_give_up_after();
        }
        config.faults = schedule(self.faults_of(row.lock), seed, drawn);
        if self.fixed_failures(row).next().is_some() {
            neighbourhood::vary(&mut config);
        }
        config
    }
}

/// Draws each parameter that has one value for a whole run. `settings` are those of the run's lock family.
fn drawn_parameters(parameters: &Parameters, settings: &[Setting], seed: u64) -> BTreeMap<String, i64> {
    let mut stream = RngStream::new(seed, RngDomain::Workload, PARAMETER_STREAM);
    let once = builtin().filter(|known| known.drawn == Drawn::OncePerRun);
    let spans = once.filter_map(|known| parameters.get(known.name));
    let mut drawn: BTreeMap<_, _> =
        spans.map(|parameter| (parameter.name.clone(), draw(&mut stream, parameter.span))).collect();
    // Custom settings come last and only for their own lock, so installing a lock changes no other run.
    for setting in settings.iter().filter(|setting| !setting.varies) {
        let Some(span) = span_of(setting, parameters) else { continue };
        drawn.entry(setting.name.to_owned()).or_insert_with(|| draw(&mut stream, span));
    }
    drawn
}

/// Returns the values of a setting, or `None` if no parameter stands for it, as when its family is not installed.
fn span_of(setting: &Setting, parameters: &Parameters) -> Option<Span> {
    let parameter = parameters.get(setting.name).filter(|_| catalogue::is_addressable(setting))?;
    // A scenario that was read before the takeover has the default of the built-in setting.
    let has_own_default = parameter.origin == Origin::Default && catalogue::is_taken_over(setting.name);
    let (low, high) = setting.default;
    Some(if has_own_default { Span { low, high } } else { parameter.span })
}

/// Draws the fault schedule. All references to a parameter get the same value within a run.
fn schedule(
    faults: &[Template],
    seed: u64,
    mut drawn: BTreeMap<String, i64>,
) -> Vec<fencepost_sim::fault::Fault> {
    let mut stream = RngStream::new(seed, RngDomain::Faults, 0);
    let mut number = |number: &Number| match &number.parameter {
        None => draw_one(&mut stream, &number.spans),
        Some(name) => *drawn.entry(name.clone()).or_insert_with(|| draw_one(&mut stream, &number.spans)),
    };
    faults.iter().map(|template| fault::drawn(template, &mut number)).collect()
}

fn draw(stream: &mut RngStream, span: Span) -> i64 {
    stream.between_signed(span.low, span.high)
}

/// Draws a value from one of the spans. With a single span, the choice consumes no randomness.
fn draw_one(stream: &mut RngStream, spans: &[Span]) -> i64 {
    let index = match spans.len() {
        1 => 0,
        many => draw(stream, Span { low: 0, high: many as i64 - 1 }) as usize,
    };
    draw(stream, spans[index])
}

fn duration(ns: i64) -> Duration {
    Duration::from_nanos(u64::try_from(ns).expect("the parser rejects negative durations here"))
}

fn durations(span: Span) -> RangeInclusive<Duration> {
    duration(span.low)..=duration(span.high)
}
