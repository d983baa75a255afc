//! Decides whether a violation is a defect or is inherent, by repeating its run with a *control*.
//!
//! A violation is inherent if a correct lock of the same kind would have it too. The usual control is therefore the
//! corrected version of the lock, under the same faults. It can withdraw the blame of a client (`control_client`), or
//! show that a failure of the service is a defect (`control_service`). A stall has a control of its own, with a shorter
//! timer (`control_stall`).

use fencepost_checker::finding::{Blame, ClientBug, Party};
use fencepost_checker::history::CheckDepth;
use fencepost_input::quantity::{Span, nanos};
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue;
use fencepost_models::catalogue::behaviour::{DEADLINE_CHECK, has_lease};
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::execution::liveness::allowance::is_silencing;
use fencepost_scenarios::execution::rerun::{SEEDS, reseeded};
use fencepost_scenarios::verdict::nature::{Nature, is_in_service};

use super::oracle::{Observation, Stop};
use super::trial::{HuntTrial, Knob, is_at_message};
use super::violation::Violation;
use super::{Hunt, effect};

/// A failure of the service becomes a defect if it recurs in `RECURRENCES` of the other seeds of an experiment, and in
/// none of `CONTROL_SEEDS` seeds of the control. If both locks fail equally often, that happens in at most one run in a
/// thousand.
const RECURRENCES: usize = 3;
const CONTROL_SEEDS: usize = 32;

/// The number of seeds that a flawed control must survive for a run to show the lock's own defect.
const SHARING_SEEDS: usize = 4;

/// Returns the run with the lock's declared correction, or else with the deadline check that its client lacks. Returns
/// `None` if there is nothing to correct.
fn corrected(config: &RunConfig) -> Option<RunConfig> {
    let mut control = config.clone();
    match config.lock.profile().corrected.and_then(catalogue::lock) {
        Some(lock) => control.lock = lock,
        None => control.settings.choose(&DEADLINE_CHECK, "before-write"),
    }
    let gains_check = config.check() == CheckDepth::None && control.check() != CheckDepth::None;
    (control.lock != config.lock || gains_check).then_some(control)
}

fn blames(violation: &Violation, party: Party) -> bool {
    violation.blame.is_some_and(|blame| blame.party() == party)
}

impl Hunt {
    /// Runs the controls, and revises the nature and cause of the run's violations. Returns `None` if it was cancelled.
    pub(super) fn control(&self, config: &RunConfig, run: &mut Observation, stop: Stop) -> Option<()> {
        let violations = &mut run.violations;
        self.control_stall(config, violations, stop)?;
        if violations.is_empty() {
            return Some(());
        }
        let Some(control) = corrected(config) else { return Some(()) };
        if violations.iter().any(is_client_defect) {
            return self.control_client(&control, violations, stop);
        }
        // Another client numbers its messages differently, so such a fault would not be the same one.
        let has_fault_at_message = config.faults.iter().any(is_at_message);
        // With a lease, the checker itself blames a missing deadline check.
        let is_left_to_checker = control.lock == config.lock && has_lease(config.lock);
        if has_fault_at_message || is_left_to_checker {
            return Some(());
        }
        self.control_service(config, &control, run, stop)
    }

    /// Excuses a stall that a shorter timer of the service ends, because every client waits for that timer.
    fn control_stall(&self, config: &RunConfig, violations: &mut [Violation], stop: Stop) -> Option<()> {
        let Some(stall) = violations.iter_mut().find(|violation| violation.is_stall()) else {
            return Some(());
        };
        for timer in config.lock.family.settings {
            let Some(cause) = self.stall_cause(config, timer) else { continue };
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
    fn stall_cause(&self, config: &RunConfig, timer: &Setting) -> Option<String> {
        if config.lock.profile().idle_setting == Some(timer) {
            // Any lease row is exposed to this while a client changes it.
            let is_exposed = has_lease(config.lock) && config.faults.iter().any(is_silencing);
            let (default_ns, _) = timer.default;
            return (is_exposed && nanos(config.settings.duration(timer)) == default_ns)
                .then(|| "the server keeps the open transaction of a client that has vanished".to_owned());
        }
        (self.space.ignores(timer) && config.faults.iter().any(is_in_service))
            .then(|| format!("the service recovers only after its `{}`", timer.name))
    }

    /// Tests each defect of the client against the control. It becomes inherent if the control cannot avoid the
    /// anomaly, and is marked as shared if the control has the same defect.
    fn control_client(&self, control: &RunConfig, violations: &mut Vec<Violation>, stop: Stop) -> Option<()> {
        // A corrected version can have a defect of its own, such as a missing deadline check.
        let seeds = if corrected(control).is_some() { SHARING_SEEDS } else { 1 };
        for (step, control) in reseeded(control).take(seeds).enumerate() {
            if violations.iter().all(|violation| violation.is_shared || !is_client_defect(violation)) {
                break;
            }
            let observed = self.observe_alone(&control, stop)?;
            for violation in violations.iter_mut().filter(|violation| is_client_defect(violation)) {
                // Only the same seed can clear the client in this run. The others show whether the control
                // has the same defect.
                if step == 0 {
                    withdraw_blame_if_unavoidable(violation, &observed);
                }
                violation.is_shared |= is_client_defect(violation) && observed.has_like(violation);
            }
        }
        // A withdrawn blame can move a violation into the group of another. A run keeps only the first of each group.
        let mut groups = Vec::new();
        violations.retain(|violation| {
            let group = (violation.anomaly, violation.cause.clone(), violation.nature);
            let is_first = !groups.contains(&group);
            groups.push(group);
            is_first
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
        let may_be_defect = |violation: &&mut Violation| {
            violation.nature == Some(Nature::Inherent)
                && !violation.is_stall()
                && !blames(violation, Party::Holder)
                && !blames(violation, Party::Client)
        };
        let mut suspects = Vec::from_iter(run.violations.iter_mut().filter(may_be_defect));
        // A client's defect can merely expose a weakness of the service, as by leaving a grant for a crash to lose.
        let controls = [control.clone()].into_iter().chain(self.harsher(control));
        self.eliminate(&mut suspects, controls, stop)?;
        self.keep_recurring(&mut suspects, config, stop)?;
        self.eliminate(&mut suspects, reseeded(control).take(CONTROL_SEEDS).skip(1), stop)?;
        suspects.into_iter().for_each(|suspect| suspect.nature = Some(Nature::Defect));
        Some(())
    }

    /// Keeps the violations that recur in at least [`RECURRENCES`] of the seeds that follow the run's own.
    fn keep_recurring(
        &self,
        suspects: &mut Vec<&mut Violation>,
        config: &RunConfig,
        stop: Stop,
    ) -> Option<()> {
        let mut counts = vec![0; suspects.len()];
        for config in reseeded(config).take(SEEDS as usize).skip(1) {
            if counts.iter().all(|count| *count >= RECURRENCES) {
                break;
            }
            let run = self.observe_alone(&config, stop)?;
            for (suspect, count) in suspects.iter().zip(&mut counts) {
                *count += usize::from(run.has_like(suspect));
            }
        }
        let mut counts = counts.into_iter();
        suspects.retain(|_| counts.next().is_some_and(|count| count >= RECURRENCES));
        Some(())
    }

    /// Removes the violations that any of the controls has too. A control that breaks any guarantee has them all,
    /// because the client's timing decides what comes of that.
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
            let breaks_guarantee =
                run.result.as_ref().is_some_and(|result| !result.analysis.contract.broken().is_empty());
            // The purpose of a deadline check is to survive a broken guarantee. So if the control only adds that check,
            // its breach does not account for a violation that the checker has blamed on a party.
            let only_adds_check = control.lock == self.row().lock;
            suspects.retain(|suspect| {
                let follows_from_breach = breaks_guarantee && (!only_adds_check || suspect.blame.is_none());
                !follows_from_breach && !run.has_like(suspect)
            });
        }
        Some(())
    }

    /// Returns the control with jobs that span the faults, and then also with faults that outlast every threshold.
    fn harsher(&self, control: &RunConfig) -> [RunConfig; 2] {
        let mut busy = HuntTrial::of(control);
        let horizon_ns = self.space.horizon_ns(&busy);
        self.space.set(&mut busy, Knob::Work, Span::exactly(horizon_ns));
        self.space.set(&mut busy, Knob::Jobs, Span::exactly(1));
        let faults = busy.faults.iter().map(|fault| effect::sized(fault, horizon_ns)).collect();
        [busy.clone(), HuntTrial { faults, ..busy }].map(|trial| {
            let RunConfig { limit, .. } = self.space.config(&trial);
            RunConfig { limit, ..trial.applied_to(control) }
        })
    }
}

fn is_client_defect(violation: &Violation) -> bool {
    violation.nature == Some(Nature::Defect) && blames(violation, Party::Client)
}

/// Withdraws the blame of a client if the corrected one cannot avoid the anomaly either. Other runs show the defect.
fn withdraw_blame_if_unavoidable(violation: &mut Violation, control: &Observation) {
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
