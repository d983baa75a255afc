//! Finds the settings and faults of a scenario that have no effect. Releases accepted them, so none is an error.

use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::internal::{Note, advice};
use fencepost_models::workload::Pace;
use fencepost_sim::fault::FaultKind;

use crate::definition::fault::telling::in_words;
use crate::definition::fault::{Number, Template};
use crate::definition::parameters::{Origin, known};
use crate::definition::scenario::{Row, Scenario};
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::Span;

/// A parameter that only some rows use, the reason why the others do not, and the test for one that does.
type PartialUse = (&'static str, &'static str, fn(&Row) -> bool);

const PARTIAL_USES: [PartialUse; 4] = [
    ("tick_every", "it needs the tick workload", |row| row.workload.pace == Pace::AtEachTick),
    ("schedule", "it needs the tick workload", |row| row.workload.pace == Pace::AtEachTick),
    ("lock_at_least", "it needs the tick workload", |row| row.workload.pace == Pace::AtEachTick),
    ("fsync", "the data is not in a separate ledger", |row| row.lock.data == DataPlacement::Elsewhere),
];

/// Returns why a row does not use a general parameter, or `None` if it does.
pub(crate) fn why_unused(name: &str, row: Row) -> Option<String> {
    let (_, reason, _) =
        PARTIAL_USES.iter().find(|(unused, _, is_used)| *unused == name && !is_used(&row))?;
    Some((*reason).to_owned())
}

impl Scenario {
    /// Returns the parameters that the user has set.
    fn given(&self) -> Vec<&String> {
        // A built-in scenario has settings for several locks, of which the user may select one.
        let in_file = self.parameters.iter().filter(|it| it.origin == Origin::File && !self.is_builtin());
        let given = self.overridden().chain(in_file.map(|it| &it.name));
        // A fault can take its size from any parameter.
        distinct(given.filter(|name| !self.source.contains(&format!("${name}"))))
    }

    /// States each server setting that changes none of `locks`.
    #[doc(hidden)]
    pub fn unused_settings(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        let describe = |name: &String| {
            let known = known(name)?;
            let owners = locks.iter().filter(|lock| known.is_set_by(lock.family));
            let reason =
                match owners.map(|lock| self.why_ignored(lock, name)).collect::<Option<Vec<_>>>()?.pop() {
                    Some(reason) => reason,
                    // A file may serve other locks than those that were selected.
                    None if !self.overridden().any(|it| it == name)
                        && self.locks.iter().any(|it| known.is_set_by(it.family)) =>
                    {
                        return None;
                    }
                    None => format!("it applies to {}", known.belongs_to()?),
                };
            Some(format!("{name} has no effect here: {reason}."))
        };
        self.given().into_iter().filter_map(describe).collect()
    }

    /// States each general parameter that none of `rows` uses, and each fault that a sweep has reduced to nothing.
    #[doc(hidden)]
    pub fn unused_in(&self, rows: impl IntoIterator<Item = Row>) -> Vec<String> {
        let rows: Vec<Row> = rows.into_iter().collect();
        let given = self.given();
        let unused = PARTIAL_USES
            .iter()
            .filter(|(name, _, is_used)| given.iter().any(|it| it == name) && !rows.iter().any(is_used));
        let parameters = unused.map(|(name, reason, _)| format!("{name} has no effect here: {reason}."));
        let faults = rows.iter().flat_map(|row| self.faults_of(row.lock));
        let faults = faults.filter(|it| self.is_baseline && is_empty(it)).map(|it| {
            format!("A fault has a length or size of zero, so it tests nothing: {}.", in_words(it))
        });
        distinct(parameters.chain(faults))
    }

    /// Returns `true` if a fault has a length or a size of zero.
    pub(crate) fn has_empty_fault(&self) -> bool {
        self.faults.iter().chain(self.setups.iter().flat_map(|it| &it.faults)).any(is_empty)
    }

    /// Returns why a lock ignores one of its family's settings. If the setting depends on a range, some runs may use it.
    pub(crate) fn why_ignored(&self, lock: &'static LockInfo, name: &str) -> Option<String> {
        let is_fixed = |setting: &Setting| {
            setting.kind == SettingKind::Duration
                || self.parameters_of(lock).get(setting.name).is_none_or(|it| it.span.is_single())
        };
        advice::why_ignored(&self.client_config(lock), name)
            .filter(|_| lock.family.settings.iter().all(is_fixed))
    }

    /// Returns the event that a setting schedules for a lock.
    #[doc(hidden)]
    pub fn scheduled_event(&self, lock: &'static LockInfo) -> Option<ScheduledEvent> {
        advice::of(lock).find_map(|advice| {
            let ((description, note), setting) = (advice.event?, advice.setting.name);
            let due_ns = self.parameters_of(lock).get(setting)?.span.low.unsigned_abs();
            // The clock that times it may be fast.
            let earliest_ns = due_ns - due_ns / 100;
            self.why_ignored(lock, setting).is_none().then_some(ScheduledEvent {
                description,
                setting,
                note,
                earliest_ns,
            })
        })
    }
}

/// An event that a system injects at the time of one of its settings, without a fault.
#[derive(Clone, Copy, Debug)]
pub struct ScheduledEvent {
    /// A noun phrase for the event.
    pub description: &'static str,
    pub(crate) setting: &'static str,
    /// The evidence that it had something to act on.
    pub(crate) note: Note,
    /// The time before which such a note is that of a fault instead.
    pub(crate) earliest_ns: u64,
}

/// Returns `true` for a fault that never has an effect, because its length or its size is always zero.
pub(crate) fn is_empty(Template { what, lasts_ns, .. }: &Template) -> bool {
    let is_zero = |number: &Number| number.spans.iter().all(|span| *span == Span::exactly(0));
    let has_no_size = match what {
        FaultKind::ClockRate { wall_ppm, monotonic_ppm } => is_zero(wall_ppm) && is_zero(monotonic_ppm),
        FaultKind::ReorderPackets { percent, by_ns } => is_zero(percent) || is_zero(by_ns),
        FaultKind::ClockStep { by_ns: size }
        | FaultKind::ClockRamp { to_ppm: size, .. }
        | FaultKind::ClockSlew { by_ns: size, .. }
        | FaultKind::ClockStrobe { by_ns: size, .. }
        | FaultKind::SlowLink { by_ns: size }
        | FaultKind::SlowDisk { by_ns: size }
        | FaultKind::LosePackets { percent: size }
        | FaultKind::DuplicatePackets { percent: size } => is_zero(size),
        _ => false,
    };
    // A process loses its state even if its restart is immediate.
    let restarts = matches!(
        what,
        FaultKind::Terminate | FaultKind::Kill | FaultKind::PowerOff | FaultKind::RestoreBackup
    );
    has_no_size || !restarts && lasts_ns.as_ref().is_some_and(is_zero)
}
