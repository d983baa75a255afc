//! The verdicts of a row on mutual exclusion, data and liveness.
//!
//! `execution` sums a row's runs into a [`RowResult`], and these methods interpret the sums. One anomaly is
//! enough to fail. A pass also needs runs that could have shown one: the faults fired and were large enough,
//! a run finished in time, and clients contended for the lock. Otherwise the verdict is unknown, and
//! [`RowResult::inconclusive_reason`] says why.

use fencepost_checker::Finding;
use fencepost_reports::verdict::Verdict;

use crate::definition::expectation::Count;
use crate::definition::fault::kinds::precondition;
use crate::definition::fault::strike::{Strikes, can_fire};
use crate::definition::fault::telling::in_words;
use crate::definition::focus::Focus;
use crate::definition::parameters::Origin;
use crate::definition::scenario::Scenario;
use crate::execution::accepted::Accepted;
use crate::execution::row::{RowResult, party_of};

/// The anomalies that corrupt the final ledger.
const DATA_ANOMALIES: [Count; 3] = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits];
/// The counts that show that a lock failed, even if the final ledger is correct.
const LOCK_FAILURES: [Count; 4] =
    [Count::DoubleHolders, Count::DoubleGrants, Count::DestroyedConfirmed, Count::StaleRejected];

impl RowResult {
    /// Returns the number of runs with the most frequent anomaly of the final ledger.
    pub(crate) fn runs_with_wrong_data(&self) -> u64 {
        self.most_runs(&DATA_ANOMALIES)
    }

    /// Returns the number of runs with the most frequent failure of the lock.
    pub(crate) fn runs_with_lock_failure(&self) -> u64 {
        self.most_runs(&LOCK_FAILURES)
    }

    /// One run can show several counts, so their runs are not added.
    fn most_runs(&self, counts: &[Count]) -> u64 {
        counts.iter().map(|count| self.tally(*count).seeds).max().unwrap_or(0)
    }

    /// Returns `true` if a longer lease has made the built-in fault too small to matter, which is
    /// inconclusive.
    pub(crate) fn has_outgrown_fault(&self) -> bool {
        self.undersized.as_ref().is_some_and(|undersized| !undersized.is_judged)
    }

    /// Returns a clause that says that the fault is too small for the lease and how to resize it, whether or
    /// not the row is still judged.
    /// Only [`check_fault_sizes`](crate::experiment::undersized::check_fault_sizes) finds that out.
    pub(crate) fn small_fault_note(&self) -> Option<&str> {
        self.undersized.as_ref().map(|undersized| undersized.reason.as_str())
    }

    /// Returns the indices of the applicable faults that never fired. A clean result without them proves
    /// nothing.
    pub fn missing_faults(&self) -> impl Iterator<Item = usize> {
        let is_missing = |strikes: &Strikes| self.needs_fault && strikes.applies && strikes.runs == 0;
        self.faults.iter().enumerate().filter(move |(_, strikes)| is_missing(strikes)).map(|(index, _)| index)
    }

    /// Returns `true` if a clean result proves nothing, because a fault that the row needs did not happen.
    ///
    /// That is so if no fault applies to the lock, or if one cannot fire, has a size of zero or never fired.
    /// An event that a setting schedules counts as a fault.
    pub fn lacks_fault(&self) -> bool {
        let cannot_fire =
            self.impossible_fault.or(self.empty_fault).is_some() || !self.has_applicable_fault();
        self.needs_fault && cannot_fire
            || self.missing_faults().next().is_some()
            || self.pending_event.is_some()
    }

    fn has_applicable_fault(&self) -> bool {
        self.faults.iter().any(|fault| fault.applies)
    }

    /// Returns why the row is inconclusive, as a clause for the user, or `None` if it is not. Of several
    /// reasons, those about the faults come first.
    pub fn inconclusive_reason(&self, scenario: &Scenario) -> Option<String> {
        if !self.is_inconclusive() {
            return None;
        }
        if self.has_outgrown_fault() {
            return self.small_fault_note().map(str::to_owned);
        }
        let faults = scenario.faults_of(self.row.lock);
        let impossible = self.impossible_fault.filter(|_| self.needs_fault && self.has_applicable_fault());
        Some(if let Some(fault) = impossible.and_then(|index| faults.get(index)) {
            format!("a fault does not apply ({}: {})", in_words(fault), can_fire(fault, self.row).err()?)
        } else if let Some(fault) =
            self.empty_fault.filter(|_| self.needs_fault).and_then(|index| faults.get(index))
        {
            format!("a fault has a length or size of zero, so it tests nothing ({})", in_words(fault))
        } else if let Some(fault) = self.missing_faults().find_map(|index| faults.get(index)) {
            format!("the fault never fired ({}) {}", in_words(fault), precondition(&fault.kind))
        } else if let Some(event) = self.pending_event {
            format!(
                "{} had nothing to act on while there was work to do (change {})",
                event.description, event.setting
            )
        } else if self.lacks_fault() {
            let why = faults.iter().find_map(|fault| can_fire(fault, self.row).err());
            let why = why.or_else(|| scenario.missing_premise(self.row.lock));
            format!("no fault applies ({})", why.as_deref().unwrap_or("the scenario has none for this lock"))
        } else if self.writes_applied == 0 {
            "no write was accepted, so none could be lost or doubled".to_owned()
        } else if self.is_cut_short() {
            let limit = scenario
                .parameters_of(self.row.lock)
                .get("limit")
                .filter(|limit| limit.origin != Origin::Default);
            let limit = limit
                .map_or("default time limit".to_owned(), |limit| format!("time limit of {}", limit.written));
            let run = if self.needs_fault { "run with a fault" } else { "run" };
            format!("every {run} hit the {limit}")
        } else if self.has_expired_lease && self.is_uncontended() {
            "a holder was paused beyond its lease, but no waiter took over in time (lengthen the pause, and check that \
             `acquire` returns within wait_ms)".to_owned()
        } else if self.is_uncontended() {
            "every waiter gave up, so nothing contended for the lock (raise give_up_after)".to_owned()
        } else {
            "the resource left no record".to_owned()
        })
    }

    /// Returns `true` if every run in which a fault fired hit the time limit, so the fault's effect is
    /// unknown.
    pub fn is_cut_short(&self) -> bool {
        !self.lacks_fault() && self.complete_runs == 0
    }

    /// Returns `true` if at least 10 % of the runs that could show an anomaly hit the time limit.
    pub(crate) fn is_often_cut_off(&self) -> bool {
        let cut_off = self.relevant_runs - self.complete_runs;
        cut_off > 0 && cut_off * 10 >= self.relevant_runs
    }

    /// Returns `true` if a fault never fired, was too small or had no time to take effect, or if nothing was
    /// written or contended. A stuck lock is conclusive, and so is a stall that the file expects.
    pub fn is_inconclusive(&self) -> bool {
        self.lacks_fault()
            || self.has_outgrown_fault()
            || self.is_data_untested() && !self.is_unexpectedly_stuck()
    }

    /// Returns `true` if a run is a liveness failure that neither the file nor a requirement provides for.
    pub fn is_unexpectedly_stuck(&self) -> bool {
        self.exceeds(self.expected.max(self.required))
    }

    /// Returns `true` if a run is a liveness failure of a kind that is not `accepted`.
    pub(crate) fn exceeds(&self, accepted: Accepted) -> bool {
        match accepted {
            Accepted::Nothing => self.liveness_failures > 0,
            Accepted::Delays => self.availability.stuck.value > 0,
            Accepted::Everything => false,
        }
    }

    /// Records that a real holder was paused beyond its lease. Without a double holder, the row is then
    /// inconclusive.
    pub fn record_expired_lease(&mut self) {
        self.has_expired_lease = true;
    }

    /// Returns `true` if the waiters gave up in every run or missed an expiry, and no two holders ever met.
    fn is_uncontended(&self) -> bool {
        (self.has_expired_lease || self.availability.uncontended >= self.relevant_runs)
            && self.tally(Count::DoubleHolders).total == 0
    }

    /// Returns `true` if the data has no verdict, unless the file expects the stall that kept it from one.
    fn is_data_untested(&self) -> bool {
        let is_as_expected =
            self.expected == Accepted::Everything && self.liveness_failures + self.unfinished_runs > 0;
        self.data() == Verdict::Unknown && !is_as_expected
    }

    /// Returns the verdict on mutual exclusion.
    pub fn exclusion(&self) -> Verdict {
        self.verdict(&[Count::DoubleHolders, Count::DoubleGrants], self.grants > 0)
    }

    /// Returns the verdict on the final ledger, which is unknown if nothing was written. Destroying an update
    /// that was never confirmed is not a failure.
    pub fn data(&self) -> Verdict {
        self.verdict(&DATA_ANOMALIES, self.data_known && self.writes_applied > 0)
    }

    /// Returns the worst [verdict on the liveness](crate::Liveness::verdict) of a run. Without a failure, it
    /// is unknown if no operation succeeded, a fault is missing, or a run was unfinished or undecided.
    pub fn liveness(&self) -> Verdict {
        match self.liveness_failures {
            0 if self.operations == 0 || self.lacks_fault() => Verdict::Unknown,
            0 if self.unfinished_runs + self.availability.undecided > 0 => Verdict::Unknown,
            0 => Verdict::Pass,
            _ => Verdict::Fail,
        }
    }

    /// Returns the mean duplicate runs per fault. Returns `None` if no fault fired, and for the unlocked
    /// baseline, which duplicates work without one.
    pub fn duplicates_per_fault(&self) -> Option<f64> {
        let is_lock = !self.row.lock.family.fault_targets.nodes.is_empty();
        let fired = self.faults.iter().map(|fault| fault.runs).max().filter(|runs| is_lock && *runs > 0)?;
        Some(self.tally(Count::DuplicateRuns).total as f64 / fired as f64)
    }

    /// Fails if any of `counts` is above zero. Otherwise passes only if the runs recorded what the verdict is
    /// about (`is_known`), and could have shown an anomaly.
    fn verdict(&self, counts: &[Count], is_known: bool) -> Verdict {
        if counts.iter().any(|count| self.tally(*count).total > 0) {
            Verdict::Fail
        } else if is_known
            && !self.lacks_fault()
            && !self.has_outgrown_fault()
            && !self.is_cut_short()
            && !self.is_uncontended()
        {
            Verdict::Pass
        } else {
            Verdict::Unknown
        }
    }

    /// Returns the first seed with a data anomaly.
    pub fn first_harmed_seed(&self) -> Option<u64> {
        DATA_ANOMALIES.iter().filter_map(|count| self.tally(*count).first).map(|first| first.seed).min()
    }

    /// Returns the first seed with a data anomaly or, failing that, with a liveness failure or any other
    /// violation.
    pub fn first_example_seed(&self) -> Option<u64> {
        let stalled = self.first_liveness_failure().filter(|_| self.exclusion() != Verdict::Fail);
        self.first_harmed_seed().or(stalled.map(|example| example.seed)).or(self.first_violating_seed)
    }
}

impl Focus {
    /// Returns `true` if a finding blames the party of the focus.
    pub fn is_blamed_for(self, finding: &Finding) -> bool {
        self.blame.map(party_of) == Some(finding.blame.party())
    }
}
