//! Tests a blame against a control: the corrected version of the lock, under the same faults.

use fencepost_checker::finding::{Blame, ClientBug, Party};
use fencepost_checker::history::CheckDepth;
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue;
use fencepost_models::catalogue::behaviour::{DEADLINE_CHECK, has_lease};
use fencepost_models::harness::config::RunConfig;

use super::oracle::{Observation, Stop};
use super::trial::{Knob, Trial, is_at_message, nanos};
use super::violation::Violation;
use super::{Hunt, Nature, effect};
use crate::execution::liveness::allowance::is_silencing;
use crate::execution::rerun::{SEEDS, reseeded};
use crate::syntax::quantity::Span;
use crate::verdict::nature::is_in_service;

/// A failure of the service becomes a defect if it recurs in `RECURRENCES` of the other seeds of an experiment, and in none of
/// `CONTROL_SEEDS` seeds of the control. If both locks fail equally often, that happens in at most one run in a thousand.
const RECURRENCES: usize = 3;
const CONTROL_SEEDS: usize = 32;

/// The number of seeds that a flawed control must survive for a run to show the lock's own defect.
const SHARING_SEEDS: usize = 4;

/// Returns the run with the lock's declared correction, or else with the deadline check that its client lacks.
fn corrected(config: &RunConfig) -> Option<RunConfig> {
    let mut control = config.clone();
    match config.lock.profile().corrected.and_then(catalogue::lock) {
        Some(lock) => control.lock = lock,
        None => control.settings.choose(&DEADLINE_CHECK, "before-write"),
    }
    (control.lock != config.lock || config.check() == CheckDepth::None && control.check() != config.check())
        .then_some(control)
}

fn blames(violation: &Violation, party: Party) -> bool {
    violation.blame.is_some_and(|it| it.party() == party)
}

impl Hunt {
    /// Corrects each violation that fails its control. Returns `None` if the runs were cancelled.
    pub(super) fn control(&self, config: &RunConfig, run: &mut Observation, stop: Stop) -> Option<()> {
        let violations = &mut run.violations;
        self.control_stall(config, violations, stop)?;
        let Some(control) = violations.first().and_then(|_| corrected(config)) else { return Some(()) };
        if violations.iter().any(is_accusation) {
            return self.control_client(&control, violations, stop);
        }
        // Another client numbers its messages differently, so such a fault would not be the same one. With a lease, the
        // checker itself blames a missing deadline check.
        if config.faults.iter().any(is_at_message) || control.lock == config.lock && has_lease(config.lock) {
            return Some(());
        }
        self.control_service(config, &control, run, stop)
    }

    /// Excuses a stall that a shorter timer of the service ends, because every client waits for that timer.
    fn control_stall(&self, config: &RunConfig, violations: &mut [Violation], stop: Stop) -> Option<()> {
        let Some(stall) = violations.iter_mut().find(|it| it.is_stall()) else { return Some(()) };
        for timer in config.lock.family.settings {
            let Some(cause) = self.awaited_as(config, timer) else { continue };
            let (mut control, lease_ns) = (config.clone(), nanos(config.lease));
            control.settings.set(timer, lease_ns, lease_ns);
            let observed = self.observe_alone(&control, stop)?;
            if observed.is_judged && !observed.violations.iter().any(Violation::is_stall) {
                (stall.cause, stall.nature) = (cause, Some(Nature::Inherent));
                break;
            }
        }
        Some(())
    }

    /// Returns the cause of a stall, if the faults can make the clients wait for this timer.
    fn awaited_as(&self, config: &RunConfig, timer: &Setting) -> Option<String> {
        if config.lock.profile().idle_setting == Some(timer) {
            // Any lease row is exposed to this while a client changes it.
            let is_exposed = has_lease(config.lock) && config.faults.iter().any(is_silencing);
            return (is_exposed && nanos(config.settings.duration(timer)) == timer.default.0)
                .then(|| "the server keeps the open transaction of a client that has vanished".to_owned());
        }
        (self.space.ignores(timer) && config.faults.iter().any(is_in_service))
            .then(|| format!("the service recovers only after its `{}`", timer.name))
    }

    fn control_client(&self, control: &RunConfig, violations: &mut Vec<Violation>, stop: Stop) -> Option<()> {
        // A corrected version can have a defect of its own, such as a missing deadline check.
        let seeds = if corrected(control).is_some() { SHARING_SEEDS } else { 1 };
        for (step, control) in reseeded(control).take(seeds).enumerate() {
            if violations.iter().all(|it| it.is_shared || !is_accusation(it)) {
                break;
            }
            let observed = self.observe_alone(&control, stop)?;
            for violation in violations.iter_mut().filter(|it| is_accusation(it)) {
                // Only the same seed can clear the client in this run. The others show whether the control
                // has the same defect.
                if step == 0 {
                    acquit(violation, &observed);
                }
                violation.is_shared |= is_accusation(violation) && observed.has_like(violation);
            }
        }
        let mut groups = Vec::new();
        violations.retain(|it| {
            groups.push((it.anomaly, it.cause.clone(), it.nature));
            !groups[..groups.len() - 1].contains(&groups[groups.len() - 1])
        });
        Some(())
    }

    /// Turns a failure of the service into a defect if it recurs, and the same faults leave the control unharmed.
    fn control_service(
        &self,
        config: &RunConfig,
        control: &RunConfig,
        run: &mut Observation,
        stop: Stop,
    ) -> Option<()> {
        // A grant that a flawed client leaves behind can end early without harm, and the service is the same for both.
        if !run.has_victim && !run.breaks_tokens() {
            return Some(());
        }
        let may_be_defect = |it: &&mut Violation| {
            it.nature == Some(Nature::Inherent)
                && !it.is_stall()
                && !blames(it, Party::Holder)
                && !blames(it, Party::Client)
        };
        let mut suspects = Vec::from_iter(run.violations.iter_mut().filter(may_be_defect));
        // A client's defect can merely expose a weakness of the service, as by leaving a grant for a crash to lose.
        let controls = [control.clone()].into_iter().chain(self.harsher(control));
        self.eliminate(&mut suspects, controls, stop)?;
        let mut counts = vec![0; suspects.len()];
        for config in reseeded(config).take(SEEDS as usize).skip(1) {
            if counts.iter().all(|count| *count >= RECURRENCES) {
                break;
            }
            let run = self.observe_alone(&config, stop)?;
            suspects
                .iter()
                .zip(&mut counts)
                .for_each(|(suspect, count)| *count += usize::from(run.has_like(suspect)));
        }
        let mut counts = counts.into_iter();
        suspects.retain(|_| counts.next() >= Some(RECURRENCES));
        self.eliminate(&mut suspects, reseeded(control).take(CONTROL_SEEDS).skip(1), stop)?;
        suspects.into_iter().for_each(|suspect| suspect.nature = Some(Nature::Defect));
        Some(())
    }

    /// Removes the violations that any of the controls has too. A control that breaks any guarantee has them all, because
    /// the client's timing decides what comes of that.
    fn eliminate(
        &self,
        suspects: &mut Vec<&mut Violation>,
        mut controls: impl Iterator<Item = RunConfig>,
        stop: Stop,
    ) -> Option<()> {
        while !suspects.is_empty()
            && let Some(control) = controls.next()
        {
            let run = self.observe_alone(&control, stop)?;
            let is_broken = run.result.as_ref().is_some_and(|it| !it.analysis.contract.broken().is_empty());
            // The purpose of a deadline check is to survive a broken guarantee.
            let is_broken = |suspect: &Violation| {
                is_broken && (control.lock != self.row().lock || suspect.blame.is_none())
            };
            suspects.retain(|suspect| !is_broken(suspect) && !run.has_like(suspect));
        }
        Some(())
    }

    /// Returns the control with jobs that span the faults, and then also with faults that outlast every threshold.
    fn harsher(&self, control: &RunConfig) -> [RunConfig; 2] {
        let mut busy = Trial::of(control);
        let horizon_ns = self.space.horizon_ns(&busy);
        self.space.set(&mut busy, Knob::Work, Span::exactly(horizon_ns));
        self.space.set(&mut busy, Knob::Jobs, Span::exactly(1));
        let faults = busy.faults.iter().map(|it| effect::sized(it, horizon_ns)).collect();
        [busy.clone(), Trial { faults, ..busy }].map(|trial| {
            let RunConfig { limit, .. } = self.space.config(&trial);
            RunConfig { limit, ..trial.applied_to(control) }
        })
    }
}

fn is_accusation(violation: &Violation) -> bool {
    violation.nature == Some(Nature::Defect) && blames(violation, Party::Client)
}

/// Withdraws the blame of a client if the corrected one cannot avoid the anomaly either. Other runs show the defect.
fn acquit(violation: &mut Violation, control: &Observation) {
    let is_unavoidable =
        |other: &&Violation| other.anomaly == violation.anomaly && other.nature == Some(Nature::Inherent);
    let cause = match (control.violations.iter().find(is_unavoidable), violation.blame) {
        (Some(inherent), _) => inherent.cause.clone(),
        (None, Some(Blame::ClientBug { bug: ClientBug::Token(_), .. })) if control.breaks_tokens() => {
            "token: the service lost its counter".to_owned()
        }
        _ => return,
    };
    (violation.cause, violation.nature) = (cause, Some(Nature::Inherent));
}
