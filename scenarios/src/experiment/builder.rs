//! Builds a scenario with one row from typed parts, for reviews, hunts and the playground.
//!
//! Whatever Fencepost runs, a user must be able to save and replay, so the scenario also gets the text of an
//! equivalent file.

use std::fmt::Write;

use fencepost_input::quantity::{Kind, Span};
use fencepost_models::catalogue::WORKLOADS;
use fencepost_models::catalogue::targets::GRANT;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use crate::definition::fault::scene::Scene;
use crate::definition::fault::strike::why_none_fires;
use crate::definition::fault::{Number, Template, exactly, valid};
use crate::definition::fence_names::fence_name;
use crate::definition::parameters::{Origin, Parameter, Parameters, known};
use crate::definition::scenario::{FORMAT, Row, SEEDS_DEFAULT, Scenario, Seeds};
use crate::file::written::{quoted, template_lines};

/// The parts of a scenario with one lock, workload and fence.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    row: Row,
    title: String,
    description: String,
    seeds: Option<u64>,
    is_control: bool,
    parameters: Vec<Parameter>,
    faults: Vec<Template>,
}

impl Builder {
    /// Starts a scenario without faults.
    pub fn new(row: Row, title: &str, description: &str) -> Builder {
        // Braces would be read as references to parameters.
        let [title, description] = [title, description].map(|text| text.replace('{', "(").replace('}', ")"));
        Builder {
            row,
            title,
            description,
            seeds: None,
            is_control: false,
            parameters: Vec::new(),
            faults: Vec::new(),
        }
    }

    /// Sets the number of seeds.
    pub fn seeds(self, seeds: u64) -> Builder {
        Builder { seeds: Some(seeds), ..self }
    }

    /// Makes the row a control, which is judged even if a fault never fires.
    pub fn control(self, is_control: bool) -> Builder {
        Builder { is_control, ..self }
    }

    /// Sets a parameter.
    pub fn set(mut self, name: &str, kind: Kind, value: Span) -> Builder {
        let (name, written) = (name.to_owned(), value.written(kind));
        self.parameters.push(Parameter { name, kind, written, span: value, origin: Origin::File });
        self
    }

    /// Sets a parameter that is a count.
    pub fn count(self, name: &str, value: i64) -> Builder {
        self.set(name, Kind::Count, Span::exactly(value))
    }

    /// Sets a parameter that is a duration.
    pub fn duration(self, name: &str, ns: i64) -> Builder {
        self.set(name, Kind::Duration, Span::exactly(ns))
    }

    /// Copies parameters of another scenario, as they are written there.
    pub fn inherit<'p>(mut self, parameters: impl IntoIterator<Item = &'p Parameter>) -> Builder {
        self.parameters.extend(
            parameters.into_iter().map(|parameter| Parameter { origin: Origin::File, ..parameter.clone() }),
        );
        self
    }

    /// Adds a fault whose numbers are drawn for each run.
    pub fn fault(self, fault: &Fault<Span>) -> Builder {
        self.faults([fault.map(|span| Number::within(*span))])
    }

    /// Adds faults that are the same in every run.
    pub fn schedule(self, faults: &[Fault]) -> Builder {
        self.faults(faults.iter().map(exactly))
    }

    /// Adds faults. The parameters to which they refer must be set too.
    pub(crate) fn faults(mut self, faults: impl IntoIterator<Item = Template>) -> Builder {
        self.faults.extend(faults);
        self
    }

    /// Returns the scenario file.
    pub fn text(&self) -> String {
        let Row { lock, fence, workload } = self.row;
        let [title, description, lock, workload, fence] =
            [&*self.title, &self.description, lock.name, workload.name, fence_name(fence)].map(quoted);
        let mut text = format!(
            "format = {FORMAT}\ntitle = {title}\ndescription = {description}\n\
             locks = [{lock}]\nworkloads = [{workload}]\nfences = [{fence}]\n"
        );
        text.extend(self.seeds.map(|seeds| format!("seeds = {seeds}\n")));
        text.extend(self.is_control.then(|| format!("controls = [{lock}]\n")));
        if !self.parameters.is_empty() {
            text += "\n[parameters]\n";
        }
        for parameter in &self.parameters {
            writeln!(text, "{} = {}", parameter.name, parameter.literal())
                .expect("writing to a string cannot fail");
        }
        text.extend(self.faults.iter().map(|fault| format!("\n[[faults]]\n{}", template_lines(fault))));
        text
    }

    /// Returns the scenario. `label` names it in messages and commands.
    ///
    /// # Errors
    /// Fails if a scenario file could not say the same, as when a fault names a node that the lock lacks.
    pub fn build(&self, name: &str, label: &str) -> Result<Scenario, String> {
        let Row { lock, fence, workload } = self.row;
        self.parameters.iter().try_for_each(|parameter| {
            known(&parameter.name).map_or(Ok(()), |known| known.check(parameter.span))
        })?;
        let parameters = Parameters::completed(self.parameters.clone(), &[lock]);
        let scene = Scene::of([lock], WORKLOADS, parameters.clients());
        self.faults.iter().try_for_each(|fault| valid::check(fault, &scene))?;
        why_none_fires(&self.faults, self.row).map_or(Ok(()), Err)?;
        let scenario = Scenario {
            title: self.title.clone(),
            description: self.description.clone(),
            locks: vec![lock],
            workloads: vec![workload],
            fences: Some(vec![fence]),
            seeds: Seeds::all(self.seeds.unwrap_or(SEEDS_DEFAULT)),
            controls: self.is_control.then_some(lock).into_iter().collect(),
            faults: self.faults.clone(),
            ..Scenario::bare(name, label, &self.text(), parameters)
        };
        if scenario.rows().is_empty() {
            let fence = fence_name(fence);
            return Err(format!("the fence `{fence}` cannot be used with this lock, workload and settings"));
        }
        Ok(scenario)
    }
}

/// Returns a fault that never heals.
///
/// # Panics
/// Panics if `kind` contains a number, as a clock step does.
pub fn permanent<N>(kind: &FaultKind, target: Target, trigger: Trigger<N>) -> Fault<N> {
    let kind = kind.map(&mut |_| unreachable!("a kind with numbers is written out in full"));
    Fault { kind, target, trigger, duration_ns: None }
}

/// Returns a trigger that fires some time after the first grant.
pub fn after_first_grant(after_ns: Span) -> Trigger<Span> {
    Trigger::Event { name: GRANT.to_owned(), occurrence: Span::exactly(1), after_ns }
}

/// Returns a trigger that fires at one occurrence of an event.
pub fn at_event(name: &str, occurrence: Span) -> Trigger<Span> {
    Trigger::Event { name: name.to_owned(), occurrence, after_ns: Span::exactly(0) }
}
