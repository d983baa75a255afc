//! Derives a scenario with another time scale, as runs on real servers need, and scales the durations of a fault.

use fencepost_input::key::{Key, Value};
use fencepost_input::quantity::{Kind, SECOND, Span};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::workload::Pace;
use fencepost_sim::fault::{Fault, Trigger};

use crate::definition::fault::{Number, Template, kinds};
use crate::definition::parameters::{Origin, Parameter, Parameters};
use crate::definition::scenario::{Row, Scenario};

/// The longest lease or schedule that is cheap to simulate in full in thousands of runs.
const SHORT_WAIT_MAX_NS: i64 = 60 * SECOND;

impl Scenario {
    /// Returns the setting that makes many runs of a row with long waits quick, unless `idling` is already given.
    pub fn idling_for(&self, row: Row) -> Option<&'static str> {
        (self.has_long_waits(row) && !self.parameters_of(row.lock).is_given("idling"))
            .then_some("idling=skip")
    }

    /// Returns `true` if the lease or the schedule of a row is longer than a minute.
    pub fn has_long_waits(&self, row: Row) -> bool {
        let parameters = self.parameters_of(row.lock);
        let lease_ns = has_lease(row.lock).then(|| row.lock.granted_lease_ns(parameters.lease().high));
        let tick = parameters.get("tick_every").filter(|_| row.workload.pace == Pace::Scheduled);
        lease_ns.max(tick.map(|tick| tick.span.high)) > Some(SHORT_WAIT_MAX_NS)
    }

    /// Returns the experiment of one lock, with new `values` for some parameters, and with `faults`, whose literal
    /// durations pass through `scale`.
    ///
    /// Expectations and explanations hold only for the original, and are dropped. The text remains that of the
    /// original, so [`set`](Self::set) must come first.
    pub fn rescaled(
        &self,
        lock: &'static LockInfo,
        values: &[(&str, Span)],
        faults: &[Template],
        scale: impl Fn(Span) -> Span,
    ) -> Scenario {
        let own = Parameters::completed(self.parameters_of(lock).iter().cloned().collect(), &[lock]);
        let replaced = |old: &Parameter| match values.iter().rfind(|(name, _)| *name == old.name) {
            None => old.clone(),
            Some(&(_, span)) => {
                // A library would replace a default with its own.
                let origin = if old.origin == Origin::Default { Origin::File } else { old.origin };
                Parameter { span, written: span.written(old.kind), origin, ..old.clone() }
            }
        };
        let parameters = Parameters::completed(own.iter().map(replaced).collect(), &[lock]);
        let injects = self.setup_of(lock).map_or(&self.injects, |setup| &setup.injects).clone();
        // A literal number in the sentence may be a duration.
        let is_still_true =
            |text: &String| faults == self.faults_of(lock) && !text.contains(char::is_numeric);
        Scenario {
            locks: vec![lock],
            faults: faults.iter().map(|fault| scaled(fault, &parameters, &scale)).collect(),
            parameters,
            injects: injects.filter(is_still_true),
            published: None,
            variants: Vec::new(),
            setups: Vec::new(),
            library_parameters: Default::default(),
            explanations: Vec::new(),
            controls: Vec::new(),
            expectations: Vec::new(),
            bounds: Vec::new(),
            fixed: Vec::new(),
            ..self.clone()
        }
    }
}

/// Yields, for each number of a fault in the order of [`Fault::map`], whether it is a duration.
fn durations<N>(fault: &Fault<N>) -> impl Iterator<Item = bool> + use<N> {
    let is_duration = |key: Key| matches!(key.value, Value::Number(bound) if bound.kind == Kind::Duration);
    let of_kind = kinds::of(&fault.kind).numbers().into_iter().map(is_duration);
    // A point has an occurrence, and an event has an occurrence and a delay.
    let of_trigger: &[bool] = match fault.trigger {
        Trigger::Time { .. } => &[true],
        Trigger::Point { .. } => &[false],
        Trigger::Event { .. } => &[false, true],
    };
    // The last number is the fault's own duration, if it has one.
    of_kind.chain(of_trigger.iter().copied()).chain([true])
}

/// Returns a fault whose durations have passed through `scale`.
pub fn with_durations(fault: &Fault, scale: impl Fn(i64) -> i64) -> Fault {
    let mut is_duration = durations(fault);
    fault.map(|&number| if is_duration.next() == Some(true) { scale(number) } else { number })
}

/// Scales the literal durations of a fault. A reference takes the range that its parameter has in `parameters`.
fn scaled(fault: &Template, parameters: &Parameters, scale: impl Fn(Span) -> Span) -> Template {
    let mut is_duration = durations(fault);
    fault.map(|number| {
        let parameter = number.parameter.as_ref().and_then(|name| parameters.get(name));
        let spans = match (is_duration.next(), parameter) {
            (_, Some(parameter)) => vec![parameter.span],
            (Some(true), None) => number.spans.iter().copied().map(&scale).collect(),
            (_, None) => number.spans.clone(),
        };
        Number { spans, parameter: number.parameter.clone() }
    })
}
