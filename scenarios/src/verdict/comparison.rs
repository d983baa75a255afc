//! Says what `--set` has changed, by the number of failing runs before and after it.
//!
//! Nothing here grades a setting. A line is evidence about one fault, and only a proof goes beyond the lines.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;
use fencepost_reports::interval::Interval;
use fencepost_reports::verdict::Verdict;

use crate::definition::expectation::Count;
use crate::design::Test;
use crate::design::proof::Theorem;
use crate::execution::row::RowResult;

/// The results of one lock with and without the overrides of a scenario.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The scenario's title without the overrides, which could make it false.
    pub title: String,
    /// The scenario's own fault comes first.
    pub lines: Vec<Line>,
    /// The overrides that change the fault itself, as `key=value`.
    pub(crate) fault_settings: Vec<String>,
    /// The selected locks that have none of the settings.
    pub(crate) unconcerned: Vec<&'static LockInfo>,
    /// The proof for the fence of the first line, or else for one that was not proved before.
    pub(crate) proof: Option<(FenceMode, Theorem)>,
}

/// One experiment, without the overrides and with them.
#[derive(Clone, Debug)]
pub struct Line {
    /// The way in which it differs from the scenario.
    pub condition: Condition,
    /// `None` if the experiment is impossible without the overrides.
    pub before: Option<RowResult>,
    /// `None` if it could not be run.
    pub after: Option<RowResult>,
}

/// The way in which an experiment differs from the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It does not.
    Own,
    /// It has the fault that the lock had on its old deployment, with the file's description of that.
    Earlier(Option<String>),
    /// The storage has this fence.
    Fenced(FenceMode),
    /// A server loses power, where the scenario kills its process.
    PowerLoss,
    /// A server loses power sooner after the event that its crash follows, so it has less time to sync.
    EarlierPowerLoss,
    /// A server's process is killed, where the scenario cuts its power.
    Kill,
    /// The holder pauses after its last check, where the scenario pauses it earlier.
    PauseAfterCheck,
    /// The holder pauses before its last check, where the scenario pauses it later.
    PauseBeforeCheck,
    /// The fault has this length or size.
    Larger {
        /// The kind of fault, such as `a pause`.
        noun: &'static str,
        /// In nanoseconds.
        ns: i64,
    },
    /// No job takes longer than this many nanoseconds, so that it can end before a renewal reveals the loss of its lock.
    ShorterJobs(i64),
    /// A headline fault, fitted to the lock as in a review.
    Headline(Test),
    /// The lock's only server is killed and restarts, which stands in for a failover.
    Restart,
    /// It has this lock.
    Lock(&'static LockInfo),
}

/// A way in which a run can fail, from the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// A debit is lost, doubled or invented.
    WrongData,
    /// Two clients hold the lock.
    DoubleHolder,
    /// The lock stays stuck, or work makes no progress.
    Stall,
}

/// The change in the number of failing runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// No run fails on either side.
    NeverFails,
    /// Clearly fewer runs fail, namely none.
    Stopped,
    /// Clearly fewer runs fail.
    Rarer,
    /// Chance can explain the difference.
    Unclear,
    /// Clearly more runs fail.
    Worse,
    /// One side has no result.
    Unknown,
}

impl Effect {
    fn is_clear(self) -> bool {
        matches!(self, Effect::Stopped | Effect::Rarer | Effect::Worse)
    }
}

impl Anomaly {
    const ALL: [Anomaly; 3] = [Anomaly::WrongData, Anomaly::DoubleHolder, Anomaly::Stall];

    /// Returns the number of runs that have it, or `None` if they could not have shown it.
    pub fn runs(self, result: &RowResult) -> Option<u64> {
        let (runs, is_known) = match self {
            Anomaly::WrongData => (result.runs_with_wrong_data(), result.data() != Verdict::Unknown),
            Anomaly::DoubleHolder => {
                let runs =
                    result.tally(Count::DoubleHolders).seeds.max(result.tally(Count::DoubleGrants).seeds);
                (runs, result.exclusion() != Verdict::Unknown)
            }
            Anomaly::Stall => (result.liveness_failures, !result.lacks_fault()),
        };
        (runs > 0 || is_known).then_some(runs)
    }
}

impl Line {
    /// Returns the runs with an anomaly, before and after.
    pub fn runs(&self, anomaly: Anomaly) -> [Option<u64>; 2] {
        [&self.before, &self.after].map(|side| anomaly.runs(side.as_ref()?))
    }

    /// Returns `true` if any run of either side has an anomaly.
    pub fn shows(&self, anomaly: Anomaly) -> bool {
        self.runs(anomaly).iter().any(|runs| *runs > Some(0))
    }

    /// Returns the number of runs of each side.
    pub fn seeds(&self) -> u64 {
        self.after.as_ref().or(self.before.as_ref()).map_or(0, |result| result.seeds)
    }

    /// Returns the change in an anomaly's frequency. It is clear if the 95 % confidence intervals of the two rates
    /// do not overlap.
    pub fn effect(&self, anomaly: Anomaly) -> Effect {
        let [Some(before), Some(after)] = self.runs(anomaly) else { return Effect::Unknown };
        let [old, new] = [before, after].map(|runs| Interval::wilson(runs, self.seeds()));
        match after {
            0 if before == 0 => Effect::NeverFails,
            0 if new.high < old.low => Effect::Stopped,
            _ if new.high < old.low => Effect::Rarer,
            _ if new.low > old.high => Effect::Worse,
            _ => Effect::Unclear,
        }
    }

    /// Returns `true` if any anomaly has clearly become more or less frequent, or if only one side got any work done.
    pub(crate) fn has_changed(&self) -> bool {
        let [before, after] = self.runs(Anomaly::WrongData);
        before.is_some() != after.is_some()
            || Anomaly::ALL.into_iter().any(|anomaly| self.effect(anomaly).is_clear())
    }

    /// Returns a key by which the line that says most about the overrides sorts first.
    pub(crate) fn interest(&self) -> impl Ord + use<> {
        (
            Anomaly::ALL.map(|anomaly| !self.effect(anomaly).is_clear()),
            Anomaly::ALL.map(|anomaly| !self.shows(anomaly)),
        )
    }
}

impl Comparison {
    /// Returns the anomalies that get columns. The first is the worst that any line shows.
    ///
    /// A milder one follows if only it shows what happened under the scenario's own fault, or if the overrides have made it
    /// more frequent.
    pub(crate) fn anomalies(&self) -> Vec<Anomaly> {
        let own = &self.lines[0];
        let is_shown = |anomaly: &Anomaly| self.lines.iter().any(|line| line.shows(*anomaly));
        let worst = Anomaly::ALL.into_iter().find(is_shown).unwrap_or(Anomaly::WrongData);
        let adds_news = |anomaly: &Anomaly| {
            let remains_after = |anomaly| {
                let [_, after] = own.runs(anomaly);
                after > Some(0)
            };
            let is_stall = *anomaly == Anomaly::Stall;
            remains_after(*anomaly) && !remains_after(worst)
                || own.shows(*anomaly) && (!own.shows(worst) || is_stall)
                || is_stall && self.lines.iter().any(|line| line.effect(*anomaly) == Effect::Worse)
        };
        Anomaly::ALL.into_iter().filter(|anomaly| *anomaly == worst || adds_news(anomaly)).collect()
    }
}
