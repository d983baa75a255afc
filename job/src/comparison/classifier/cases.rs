//! Decides a trial with which no serial order agrees in full.
//!
//! [`Classifier::classify`] goes through a list of cases, and the first that applies decides. A violation must be
//! certain: where a correct job could leave the same evidence, the verdict is inconclusive, and the user settles it
//! with `--allow`, `--check` or `--only`.
//!
//! Names such as `double_spend` are the jobs in `tests/jobs/VERDICTS.tsv` that show a case.

use super::{Classifier, Comparison};
use crate::comparison::difference::differences;
use crate::comparison::links::WrongLinks;
use crate::comparison::participation::Participation;
use crate::comparison::rules::Rule;
use crate::comparison::verdict::{Ambiguity, Caveat, TrialVerdict};
use crate::comparison::work_split::WorkSplit;
use crate::record::exchange::Server;
use crate::record::serial::{Order, SerialRuns};
use crate::result::{Difference, Harm};
use crate::settings::Allowance;

impl Comparison {
    /// Returns the verdict on its differences alone: inconclusive if a rule explains them, and otherwise a
    /// violation.
    fn verdict(&self) -> TrialVerdict {
        match self.benign_rule {
            Some(rule) => {
                TrialVerdict::Inconclusive(Ambiguity::PossiblyBenign(rule), self.differences.clone())
            }
            None => TrialVerdict::Violation(self.differences.clone()),
        }
    }
}

impl Classifier<'_> {
    /// Decides a trial that no order explains in full.
    ///
    /// The first case that applies decides. Cases 1 to 3 have found the trial's exact data in a serial run,
    /// which is stronger evidence than any difference from another one. Case 4 is certain, so it precedes the
    /// guesses of case 5.
    pub(crate) fn classify(&self, comparisons: &[Comparison], serial_runs: &SerialRuns) -> TrialVerdict {
        let admissible: Vec<_> =
            comparisons.iter().filter(|comparison| comparison.omitted == Participation::Optional).collect();
        // 1. The data is right, so the trial has too many writes or successes. The order with the most
        //    successes gives the job the benefit of the doubt.
        let with_equal_data = admissible.iter().filter(|comparison| comparison.is_equal);
        let rank = |comparison: &Comparison| {
            (
                comparison.successes,
                comparison.links.differences.is_empty(),
                comparison.leftover_doubt.is_none(),
            )
        };
        if let Some(equal) = with_equal_data.max_by_key(|comparison| rank(comparison)) {
            let verdict = match self.classify_equal(equal, &admissible, serial_runs) {
                violation @ TrialVerdict::Violation(_) => violation,
                milder => self.classify_links(equal).unwrap_or(milder),
            };
            return match (verdict, &equal.leftover_doubt) {
                (TrialVerdict::Serializable(_), Some(doubt)) => {
                    TrialVerdict::Inconclusive(doubt.clone(), Vec::new())
                }
                (verdict, _) => verdict,
            };
        }
        let has_error = self.has_failed_on_error();
        let closest = self.closest(&admissible, has_error);
        let differences = closest.map(|comparison| comparison.differences.clone()).unwrap_or_default();
        if comparisons.iter().any(|comparison| comparison.is_equal) {
            // 2. The data is right only without an instance that reported success. Its `UPDATE` matched no
            //    row, for example, and the audit cannot see whether that skip is deliberate
            //    (`checked_debit`).
            TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences)
        } else if admissible.iter().any(|comparison| self.leaves_work_pending(&comparison.order, serial_runs))
        {
            // 3. Both instances took the same item. The next one is not lost, but left for a later run
            //    (`batch`).
            self.repeated_work(differences)
        } else if let Some(unrefused) = self.surplus_successes(&admissible, serial_runs) {
            // 4. More instances did the work than any order allows, whatever else differs (`redeem_code`).
            //    Only a doubled effect is reported before that.
            let (doubled, rest) =
                differences.into_iter().partition(|difference| difference.harm == Harm::Doubled);
            TrialVerdict::Violation([doubled, unrefused, rest].concat())
        } else if let Some(benign) = comparisons.iter().find(|comparison| comparison.benign_rule.is_some()) {
            // 5. A rule has a harmless reason for the differences from some order (`cache_metrics`).
            benign.verdict()
        } else {
            // 6. Nothing excuses the differences. After a server's error, a wrong value is a leftover of the
            //    failed instance, so it is not called a lost or doubled update (`add_child`).
            let relabel = |difference: Difference| {
                if has_error && !difference.is_count {
                    Difference { harm: Harm::Different, ..difference }
                } else {
                    difference
                }
            };
            TrialVerdict::Violation(differences.into_iter().map(relabel).collect())
        }
    }

    /// Returns the order whose differences the report shows.
    fn closest<'o>(&self, admissible: &[&'o Comparison], has_error: bool) -> Option<&'o Comparison> {
        let successful_ends = self.record.instances.iter().filter_map(|instance| {
            let (ending, time) = instance.ending.as_ref()?;
            ending.is_success().then_some((time, instance.program))
        });
        let first_to_succeed = successful_ends.min().map_or(0, |(_, program)| program);
        admissible.iter().copied().min_by_key(|comparison| {
            let first_program = comparison.order.programs.get(self.earlier);
            (
                !comparison.has_only_wrong_lifetimes,
                // An order without one of the trial's writes would show that write as the damage.
                comparison.lacks_writes,
                // A reader expects the result of the program that finished first to stand.
                first_program.is_some_and(|first| *first != first_to_succeed),
                comparison.differences.len(),
                // Work that the server has refused is not expected.
                has_error.then_some(comparison.successes),
            )
        })
    }

    /// Returns `true` if an instance got an error from a server, and did not succeed.
    ///
    /// Its work was refused, so that work is not what is missing. For example, a count is too high because
    /// the loser of a unique key had already increased it.
    fn has_failed_on_error(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.is_error() && !self.record.has_succeeded(sent.instance))
    }

    /// Returns a difference in the number of successes, if more instances have done all their work with
    /// success than succeed in any order. For example, both accept a one-time code, which matters more than
    /// the missing count of the refusal.
    ///
    /// Returns `None` if there is no such surplus, or if it could be right: instances that divide a batch
    /// both succeed, and a repeated call may be idempotent.
    fn surplus_successes(&self, orders: &[&Comparison], serial_runs: &SerialRuns) -> Option<Vec<Difference>> {
        let best =
            orders.iter().max_by_key(|comparison| (comparison.successes, comparison.order.programs.len()))?;
        let is_certain =
            matches!(best.work_split, WorkSplit::Repeated | WorkSplit::Undivided) && !self.has_called();
        (is_certain && best.successes < self.successes(Participation::Required))
            .then(|| self.unrefused(Participation::Required, best, serial_runs))
    }

    /// Returns `true` if an instance has made an HTTP call with an effect.
    fn has_called(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.server == Server::Http && self.profile.has_written(sent))
    }

    /// Decides a trial whose data equals only that of an order in which an instance writes less, or is
    /// refused.
    ///
    /// The cases that can be violations come first, then those that are inconclusive. If none applies, the
    /// extra writes were idempotent, as when both instances fill a cache.
    fn classify_equal(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> TrialVerdict {
        // The match is a coincidence if skipped time gave the second instance work of its own (`unreleased`).
        if let Some(due) = due_again(equal, others) {
            return due.verdict();
        }
        // A serial run refuses an instance that succeeded here (`double_spend`).
        if equal.successes < self.successes(Participation::Indeterminate) {
            return self.classify_unrefused(equal, others, serial_runs);
        }
        // Two different programs wrote, and one write replaced the other. The last write may be meant to win.
        if let Some(reversed) = replaced_rival(equal, others, self.earlier)
            && !self.job.allows(Allowance::SkippedWork)
        {
            return TrialVerdict::Inconclusive(Ambiguity::SkippedWork, reversed.differences.clone());
        }
        let repeat = (equal.work_split == WorkSplit::Repeated).then_some(Caveat::Repeat);
        TrialVerdict::Serializable(equal.caveat().or(repeat))
    }

    /// Returns the verdict on the links of a trial whose masked data equals that of an order, or `None` if
    /// they are right or the user accepts their cause.
    fn classify_links(&self, equal: &Comparison) -> Option<TrialVerdict> {
        let WrongLinks { differences, is_regrouped } = &equal.links;
        let differences = Some(differences.clone()).filter(|differences| !differences.is_empty())?;
        Some(match equal.work_split {
            WorkSplit::Repeated if self.job.allows(Allowance::RepeatedWork) => return None,
            // Each instance has created a value of its own (`own_secret`, `mailed_secret`).
            WorkSplit::Repeated => TrialVerdict::Inconclusive(Ambiguity::SecondRandomValue, differences),
            // Instances of one program may only have taken each other's items.
            _ if *is_regrouped && !self.job.has_rival() && self.job.selected.is_empty() => {
                TrialVerdict::Inconclusive(Ambiguity::PossiblyBenign(Rule::Regrouped), differences)
            }
            _ => TrialVerdict::Violation(differences),
        })
    }

    /// Decides a trial in which more instances succeed than in any order with the same data.
    ///
    /// That is a violation only if each did all the work, as when both spend one balance. Two instances that
    /// divide a batch rightly both succeed.
    fn classify_unrefused(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> TrialVerdict {
        // An instance that is refused can write too (`saved_refusal`), so only the order with the most
        // instances has all the writes.
        let with_equal_data = others.iter().filter(|other| other.is_equal);
        let longest = with_equal_data.max_by_key(|other| other.order.programs.len());
        let work_split = longest.unwrap_or(&equal).work_split;
        // Whether there are too many successes even among the instances that made all their writes.
        let has_done_all = equal.successes < self.successes(Participation::Required);
        let differences = self.unrefused(
            if has_done_all { Participation::Required } else { Participation::Indeterminate },
            equal,
            serial_runs,
        );
        match (work_split, has_done_all) {
            // The extra success is that of an instance with only some of its writes, and a write was
            // repeated.
            (WorkSplit::Repeated, false) if !self.job.allows(Allowance::RepeatedWork) => {
                TrialVerdict::Inconclusive(Ambiguity::RepeatedWork, differences)
            }
            // That instance's write had no effect, which it may have noticed and accepted (`reused_code`).
            (_, false) => TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences),
            // Each got only some of the items, and one may not have noticed that (`partial_booking`). This
            // precedes the next case, which would pass it.
            (WorkSplit::Contested, _) if !self.job.allows(Allowance::SkippedWork) => {
                TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences)
            }
            // Two instances of one job shared a queue that the second serial run finds empty
            // (`shared_queue`).
            (WorkSplit::Divided | WorkSplit::Contested, _) if !self.job.has_rival() => {
                TrialVerdict::Serializable(None)
            }
            // The data is equal, so the endpoint counted the calls once: they are idempotent. The rest of the
            // work may be too (`keyed_call`).
            _ if self.has_called() => self.repeated_work(differences),
            // Both did all the work, which a serial run allows only one to do (`double_spend`).
            _ => TrialVerdict::Violation(differences),
        }
    }

    /// Returns the verdict on work that was done twice and left the data of once. Only the user knows whether
    /// that work is idempotent.
    fn repeated_work(&self, differences: Vec<Difference>) -> TrialVerdict {
        match self.job.allows(Allowance::RepeatedWork) {
            true => TrialVerdict::Serializable(Some(Caveat::Repeat)),
            false => TrialVerdict::Inconclusive(Ambiguity::RepeatedWork, differences),
        }
    }

    /// Returns `true` if the trial's data is that of a prefix of an order, and the rest of that order only
    /// changes other rows of the prepared data.
    ///
    /// For example, both instances mark the first of two tasks as done, and the second is left for the next
    /// run. A lost update also leaves the data of a prefix, but there the rest of the order changes the same
    /// row again.
    fn leaves_work_pending(&self, order: &Order, serial_runs: &SerialRuns) -> bool {
        let equals_prefix = |length| self.data_of(&serial_runs[&order.prefix(length)]) == self.data;
        let pending = self.data_of(&serial_runs[order]).minus(&self.data);
        !self.job.has_rival()
            && self.finished_instances().count() > 1
            && (self.earlier + 1..order.programs.len()).any(equals_prefix)
            && pending.removed().next().is_some()
            && pending.removed().all(|row| !self.data.counts.contains_key(row))
    }

    /// Returns at most one difference, which says that more instances have succeeded than do in a serial
    /// order.
    ///
    /// Only instances with at least the participation `least` count. A difference needs a place, so this one
    /// names the first data that the trial has changed.
    fn unrefused(
        &self,
        least: Participation,
        equal: &Comparison,
        serial_runs: &SerialRuns,
    ) -> Vec<Difference> {
        let before = self.data_of(&serial_runs[&equal.order.prefix(self.earlier)]);
        let counted = |difference: Difference| Difference {
            is_count: true,
            actual: self.successes(least).to_string(),
            expected: equal.successes.to_string(),
            harm: Harm::Unrefused,
            ..difference
        };
        differences(&self.data, &before).into_iter().take(1).map(counted).collect()
    }
}

/// Returns an order with other data in which the passing of time gives both instances work, if both have
/// written in the trial although only one does in `equal`. The work of one is then missing.
///
/// For example, a fee is due again once its marker has expired, but the late holder overwrites the second
/// fee. Among several such orders, one with a harmless explanation is preferred, and then the closest.
fn due_again<'c>(equal: &Comparison, others: &[&'c Comparison]) -> Option<&'c Comparison> {
    let after_clock_advance = others
        .iter()
        .copied()
        .filter(|other| !other.lacks_writes && !other.is_equal && other.order.clock_advance.is_some());
    after_clock_advance
        .min_by_key(|other| (other.benign_rule.is_none(), other.differences.len()))
        .filter(|_| equal.lacks_writes)
}

/// Returns the reverse of the order `equal`, if it has other data and also lacks one of the trial's writes.
///
/// Whichever of two rivals goes first then wins, and the other writes nothing. Both have written in the
/// trial, so one write has been replaced. For example, two users book one seat, and both are told that they
/// have it. A repeated write to other data, such as the creation of a counter, says nothing about that seat.
fn replaced_rival<'c>(
    equal: &Comparison,
    others: &[&'c Comparison],
    earlier: usize,
) -> Option<&'c Comparison> {
    let mut swapped = Order::of(&equal.order.programs);
    swapped.programs[earlier..].reverse();
    others.iter().copied().find(|other| {
        other.order == swapped && !other.is_equal && other.lacks_writes && other.repeats_differing_write
    })
}
