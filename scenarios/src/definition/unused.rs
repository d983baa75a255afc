//! Finds the settings and faults of a scenario that have no effect. Releases accepted them, so none is an error.

use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::internal::advice;
use fencepost_models::workload::Pace;
use fencepost_sim::fault::FaultKind;

use crate::definition::fault::telling::in_words;
use crate::definition::fault::{Template, kinds};
use crate::definition::parameters::{Origin, known};
use crate::definition::scenario::{Row, Scenario};
use crate::syntax::distinct::distinct;

/// A parameter that only some rows use, the reason why the others do not, and the test for one that does.
type PartialUse = (&'static str, &'static str, fn(&Row) -> bool);

const PARTIAL_USES: [PartialUse; 3] = [
    ("tick_every", "it needs the tick workload", |row| row.workload.pace == Pace::AtEachTick),
    ("lock_at_least", "it needs the tick workload", |row| row.workload.pace == Pace::AtEachTick),
    ("fsync", "the data is not in a separate ledger", |row| row.lock.data == DataPlacement::Elsewhere),
];

impl Scenario {
    /// Returns the parameters that the user has set.
    fn given(&self) -> Vec<&String> {
        // A built-in scenario has settings for several locks, of which the user may select one.
        let in_file = self.parameters.iter().filter(|it| it.origin == Origin::File && !self.is_builtin());
        let given = self.overridden.iter().chain(in_file.map(|it| &it.name));
        // A fault can take its size from any parameter.
        distinct(given.filter(|name| !self.source.contains(&format!("${name}"))))
    }

    /// States each server setting that changes none of `locks`.
    pub(crate) fn unused_settings(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        let describe = |name: &String| {
            let known = known(name)?;
            let owners = locks.iter().filter(|lock| known.is_set_by(lock.family));
            let reason =
                match owners.map(|lock| self.why_ignored(lock, name)).collect::<Option<Vec<_>>>()?.pop() {
                    Some(reason) => reason,
                    None if self.overridden.contains(name) => {
                        format!("it applies to {}", known.belongs_to()?)
                    }
                    // A file may serve other locks than those that were selected.
                    None => return None,
                };
            Some(format!("{name} has no effect here: {reason}."))
        };
        self.given().into_iter().filter_map(describe).collect()
    }

    /// States each general parameter that none of `rows` uses, and each fault that ends as it begins.
    pub(crate) fn unused_in(&self, rows: &[Row]) -> Vec<String> {
        let given = self.given();
        let unused = PARTIAL_USES
            .iter()
            .filter(|(name, _, is_used)| given.iter().any(|it| it == name) && !rows.iter().any(is_used));
        let parameters = unused.map(|(name, reason, _)| format!("{name} has no effect here: {reason}."));
        let empty = rows.iter().flat_map(|row| self.faults_of(row.lock)).filter(|it| is_empty(it));
        let faults = empty.map(|it| format!("A fault lasts 0 s, so it tests nothing: {}.", in_words(it)));
        distinct(parameters.chain(faults))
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

    /// Returns the event that a setting schedules for a lock, with the name of that setting and its earliest time.
    pub(crate) fn scheduled_event(&self, lock: &'static LockInfo) -> Option<ScheduledEvent> {
        advice::of(lock).find_map(|advice| {
            let (description, setting) = (advice.event?, advice.setting.name);
            let earliest_ns = u64::try_from(self.parameters_of(lock).get(setting)?.span.low).ok()?;
            self.why_ignored(lock, setting).is_none().then_some(ScheduledEvent {
                description,
                setting,
                earliest_ns,
            })
        })
    }
}

/// An event that a system injects at the time of one of its settings, without a fault.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScheduledEvent {
    pub(crate) description: &'static str,
    pub(crate) setting: &'static str,
    pub(crate) earliest_ns: u64,
}

/// Returns `true` for a fault that acts only while it lasts, and never lasts. A kill acts even if the restart is immediate.
fn is_empty(Template { what, lasts_ns, .. }: &Template) -> bool {
    let is_state = matches!(what, FaultKind::Pause { .. })
        || kinds::is_in_network(what)
        || kinds::is_of_disk(what) && !matches!(what, FaultKind::RestoreBackup);
    is_state && lasts_ns.as_ref().is_some_and(|it| it.most() == 0)
}
