//! What a row shows: whether the lock kept workers apart, the data was right, and all work was done.

use super::RowResult;
use crate::definition::expectation::Count;
use crate::definition::fault::strike::{Strikes, can_strike};
use crate::definition::fault::telling::in_words;
use crate::definition::scenario::Scenario;

/// What makes a ledger wrong in the end.
const HARM: [Count; 3] = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits];

/// Pass, fail, or not enough to tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Nothing was broken.
    Pass,
    /// Something was broken.
    Fail,
    /// Nothing happened that could break it.
    Unknown,
}

impl Verdict {
    /// Its name in files.
    pub const fn name(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Fail => "fail",
            Verdict::Unknown => "unknown",
        }
    }
}

impl RowResult {
    /// The faults that apply to this row and struck in none of its runs, by their place in the scenario. What
    /// held without them shows nothing.
    pub fn missing_faults(&self) -> impl Iterator<Item = usize> {
        let is_missing = |strikes: &Strikes| self.needs_fault && strikes.applies && strikes.runs == 0;
        self.faults.iter().enumerate().filter(move |(_, it)| is_missing(it)).map(|(place, _)| place)
    }

    /// Returns `true` if the row needs a fault for a verdict, and none applies or an applicable one never fired.
    pub fn lacks_fault(&self) -> bool {
        let none_applies = self.needs_fault && !self.faults.iter().any(|fault| fault.applies);
        none_applies || self.missing_faults().next().is_some()
    }

    /// Returns why the row is inconclusive, or `None` if it is not.
    pub fn inconclusive_reason(&self, scenario: &Scenario) -> Option<String> {
        if !self.is_inconclusive() {
            return None;
        }
        let faults = scenario.faults_of(self.row.lock);
        Some(if let Some(fault) = self.missing_faults().find_map(|index| faults.get(index)) {
            format!("the fault never fired ({})", in_words(fault))
        } else if self.lacks_fault() {
            let why = faults.iter().find_map(|fault| can_strike(fault, self.row).err());
            format!("no fault applies ({})", why.as_deref().unwrap_or("the scenario has none for this lock"))
        } else if self.writes_applied == 0 {
            "no write was accepted, so none could be lost or doubled".to_owned()
        } else if self.is_cut_short() {
            let limit = scenario.parameters_of(self.row.lock).get("limit").map_or("", |it| &it.written);
            let run = if self.needs_fault { "run with a fault" } else { "run" };
            format!("every {run} hit the time limit of {limit}")
        } else {
            "the resource left no record".to_owned()
        })
    }

    /// Whether the faults struck only in runs that were cut off at the time limit: nobody knows what would have
    /// come of them.
    pub fn is_cut_short(&self) -> bool {
        !self.lacks_fault() && self.whole_runs == 0
    }

    /// Whether one in ten or more of the runs that could show harm were cut off at the time limit.
    pub fn is_often_cut_off(&self) -> bool {
        let cut_off = self.telling_runs - self.whole_runs;
        cut_off > 0 && cut_off * 10 >= self.telling_runs
    }

    /// Whether nothing can be said of this row: one of its faults never struck, or had no time to do harm, or
    /// nothing was done. Where the file expects just that, it has shown what it was to show.
    pub fn is_inconclusive(&self) -> bool {
        let is_as_expected = self.expects_undone && self.liveness() == Verdict::Fail;
        self.lacks_fault() || self.data() == Verdict::Unknown && !is_as_expected
    }

    /// Whether the lock kept two workers apart.
    pub fn exclusion(&self) -> Verdict {
        self.verdict(&[Count::DoubleHolders, Count::DoubleGrants], self.grants > 0)
    }

    /// Whether the ledger is right in the end; nothing is known if nothing was written. A destroyed update
    /// whose debit was never confirmed is none.
    pub fn data(&self) -> Verdict {
        self.verdict(&HARM, self.data_known && self.writes_applied > 0)
    }

    /// Whether all work was finished.
    pub fn liveness(&self) -> Verdict {
        match self.liveness_failures {
            0 if self.operations == 0 || self.lacks_fault() => Verdict::Unknown,
            0 => Verdict::Pass,
            _ => Verdict::Fail,
        }
    }

    /// How many jobs one fault lets begin twice. Nothing if none struck, or without a lock: that takes no fault.
    pub fn duplicates_per_fault(&self) -> Option<f64> {
        let is_lock = !self.row.lock.family.aims.nodes.is_empty();
        let struck = self.faults.iter().map(|fault| fault.runs).max().filter(|runs| is_lock && *runs > 0)?;
        Some(self.tally(Count::DuplicateRuns).total as f64 / struck as f64)
    }

    fn verdict(&self, counts: &[Count], is_known: bool) -> Verdict {
        if counts.iter().any(|count| self.tally(*count).total > 0) {
            Verdict::Fail
        } else if is_known && !self.lacks_fault() && !self.is_cut_short() {
            Verdict::Pass
        } else {
            Verdict::Unknown
        }
    }

    /// The first seed whose data are wrong.
    pub fn first_harmed_seed(&self) -> Option<u64> {
        HARM.iter().filter_map(|count| self.tally(*count).first).map(|first| first.seed).min()
    }

    /// A seed to look at: the first whose data are wrong, else the first in which anything is.
    pub fn first_example_seed(&self) -> Option<u64> {
        self.first_harmed_seed().or(self.first_violating_seed)
    }
}
