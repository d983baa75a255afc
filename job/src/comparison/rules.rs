//! Recognises differences from a serial run that a correct job can cause.
//!
//! Many jobs record how they ran, as well as what they did. For example, two workers that share two tasks log
//! `1` and `1`, where two serial runs log `2` and `0`. Without these rules, such a job would be reported as
//! broken.
//!
//! `verdict` builds a [`Mismatch`] for each serial order whose data differs from the trial's, and asks for
//! the [`Rule`] that explains every difference. A certain rule lets the trial pass, and any other makes it
//! inconclusive. The conditions are narrow because real damage often looks similar: a counter that is one too
//! high may count attempts, or be a double charge.
//!
//! Names such as `claim_counted` are jobs in `tests/jobs/VERDICTS.tsv`.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use fencepost_servers::wire::{Access, sql};

use super::arithmetic::{adds_one, adds_up, is_regrouped, last_drawn_id, without_numbers};
use super::difference::{differences, excess};
use super::normaliser::values_in;
use super::participation::write_attempts;
use super::profile::Profile;
use super::trace::Trace;
use crate::record::exchange::{Exchange, words_of};
use crate::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::record::state::{Cell, Place, Row, Rows, State};
use crate::record::{A, B, Ending, Trial};
use crate::result::Difference;

/// A harmless reason for a difference.
///
/// The order of the variants matters: those up to [`Rule::LoggedRefusal`] are certain and let a trial pass,
/// and the others leave it inconclusive. A trial gets the last, and so least certain, rule that any of its
/// differences needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    /// A number is higher, and an instance drew it and made a write depend on it. Only the order of tokens
    /// matters. For example, A draws 1 and is rejected, and B leaves `fence = 2`.
    SkippedToken,
    /// A number that each claim increases is higher after a takeover. It is right to count both claims.
    /// For example, a task that was delivered again has `attempts = 2`.
    CountedClaim,
    /// Each instance has added at most one row that the job never reads, and their numbers have the serial
    /// sum. For example, two runs log 1 + 1 items instead of 2 + 0.
    SharesAddUp,
    /// A record that the job never reads, and that even a run without work replaces, has another run's values. For
    /// example, a status says that the last run handled 1 row instead of 0.
    LastStatus,
    /// An instance that was refused its lock has only added a row that the job never reads, and that no
    /// serial run has. For example, it logs `skipped`.
    LoggedRefusal,
    /// Each instance writes this data and none reads it, so it may be a log. It may also be the job's
    /// product. For example, a run logs that it needed two attempts.
    OwnLog,
    /// A count is higher, although no instance crashed or repeated the work. It may count attempts, or be a
    /// quota. For example, `INCR tries` precedes each attempt at a conditional write.
    CountedAttempt,
    /// IDs from a Redis counter have a gap. That matters only if they must be consecutive.
    /// For example, the loser of `HSETNX` has drawn an ID in vain.
    SkippedId,
    /// After a takeover, a place to which each claim adds rows has those of a second claim, or some that no
    /// serial run has. For example, a queue's list of events says `stalled`, and `active` twice.
    LoggedTakeover,
    /// No serial run writes this data, so there is nothing to compare it with.
    /// For example, the loser stores its error in `last_error`.
    ConflictNote,
    /// Counts that the job never reads have the serial sum, so they may only say which path each instance
    /// took. For example, a cache has two misses instead of a miss and a hit.
    CountedPath,
    /// The values are equal, but spread over the rows or calls in another way, as after another division of a
    /// batch. For example, two orders have each other's invoice numbers, or two calls have one ID each
    /// instead of one having both.
    Regrouped,
    /// A had only claimed its item when B did another, so the items were done in an order that no serial run
    /// has. For example, the second of two orders gets the last unit in stock.
    Overtaken,
}

impl Rule {
    /// Returns `true` if a difference with this reason is harmless for any job.
    pub(crate) fn is_certain(self) -> bool {
        self <= Rule::LoggedRefusal
    }
}

/// A trial, and a serial order whose data differs from the trial's.
pub(crate) struct Mismatch<'m> {
    pub(crate) trial: &'m Trial,
    pub(crate) profile: &'m Profile,
    pub(crate) serial_runs: &'m SerialRuns,
    /// The normalised data of the trial.
    pub(crate) actual: &'m Rows,
    /// The normalised data of the order.
    pub(crate) expected: &'m Rows,
    pub(crate) differences: &'m [Difference],
    /// The number of the trial's instances that the order omits.
    pub(crate) omitted_instances: usize,
    /// The number of the trial's instances that have not done all their work.
    pub(crate) unfinished_instances: usize,
    /// Whether some write was made by more instances than in the order, and has taken effect more often.
    pub(crate) repeats_work: bool,
}

impl Mismatch<'_> {
    /// Returns the rule that explains every difference, or `None` if the data is wrong.
    pub(crate) fn benign_rule(&self) -> Option<Rule> {
        let rule = self.rule_for_data();
        // `Overtaken` depends on the order of the requests, and can explain any data. It yields to a certain
        // rule, and to `Regrouped`, which says more: that no value is lost or repeated.
        if !rule.is_some_and(|rule| rule.is_certain() || rule == Rule::Regrouped) && self.is_overtaken() {
            Some(Rule::Overtaken)
        } else {
            rule
        }
    }

    /// Returns `true` if A had only claimed an item of a queue when it was paused, and B then did a different
    /// one.
    ///
    /// In each serial run the first item is done first, so none has the result of this order (`overtaken`).
    fn is_overtaken(&self) -> bool {
        let (Trial { record, notes }, solo) = (self.trial, &self.profile.traces[0]);
        let Some([before, after]) = &notes.around_rival else { return false };
        let rival_changes = after.rows.minus(&before.rows);
        let before_pause: Vec<_> =
            record.of(A).into_iter().filter(|sent| sent.granted < record.resumption()).collect();
        // The queue must be the only place that A had used and B has changed. Otherwise A may hold a stale
        // value, which is a real race (`oversold`).
        let shared: Vec<_> = rival_changes
            .places()
            .into_iter()
            .filter(|place| before_pause.iter().any(|sent| sent.mentions(place)))
            .collect();
        let [queue] = shared[..] else { return false };
        // A claim locks or writes, and B has got the same kind of response to it, so each has an item.
        let is_claim = |sent: &&Exchange| {
            (sent.locks_rows() || self.profile.has_written(sent))
                && record
                    .of(B)
                    .iter()
                    .any(|other| other.id == sent.id && other.summary.answer == sent.summary.answer)
        };
        let items_in = |changes: &Rows| -> BTreeSet<_> {
            changes.within(queue).removed().map(|row| row.key.clone()).collect()
        };
        let (rival_items, solo_items) = (items_in(&rival_changes), items_in(&solo.changes));
        self.omitted_instances == 0
            && notes.clock_advance.is_none()
            && record.instances.iter().all(|instance| instance.program == solo.program)
            && before_pause.iter().filter(|sent| sent.mentions(queue)).all(is_claim)
            && !rival_items.is_empty()
            // Had B taken the item that a lone instance takes, both would have done the same one.
            && !solo_items.is_subset(&rival_items)
    }

    /// Returns the least certain of the rules that together explain every difference.
    fn rule_for_data(&self) -> Option<Rule> {
        let surplus = self.actual.minus(self.expected);
        // First, the rules that explain all the differences in one table, key or endpoint.
        let rule_for_place = |place: &Place| {
            let rows = surplus.within(place);
            // Only instances of one program can divide a batch.
            let is_divided =
                || self.profile.traces.iter().all(|trace| trace.program == 0) && is_regrouped(&rows);
            let log_rule = if place.server.is_store() { self.log_rule(place, &rows) } else { None };
            log_rule.or_else(|| is_divided().then_some(Rule::Regrouped))
        };
        let place_rules: BTreeMap<&String, Rule> = surplus
            .places()
            .into_iter()
            .filter_map(|place| Some((&place.name, rule_for_place(place)?)))
            .collect();
        // Then the most certain rule for each difference. One difference without a rule spoils the
        // explanation.
        let rule_for_difference = |difference: &Difference| {
            let fitting = [self.number_rule(difference), place_rules.get(&difference.place).copied()];
            fitting
                .into_iter()
                .flatten()
                .min()
                .or_else(|| self.is_logged_takeover(difference, &surplus).then_some(Rule::LoggedTakeover))
                .or_else(|| self.is_untouched(difference).then_some(Rule::ConflictNote))
        };
        if let Some(rules) = self.differences.iter().map(rule_for_difference).collect::<Option<Vec<_>>>() {
            return rules.into_iter().max();
        }
        // Last, the rules that relate differences in several places, and so must explain all of them at once.
        if self.counts_other_paths(&surplus) {
            return Some(Rule::CountedPath);
        }
        // The data is equal but for the last few IDs from a counter (`drawn_id`).
        let is_renumbered = |last| without_numbers(self.actual, last) == without_numbers(self.expected, last);
        if last_drawn_id(&self.trial.record).is_some_and(is_renumbered) {
            return Some(Rule::SkippedId);
        }
        // An instance gave up, nothing is missing, and all the extra rows are unlike those of any serial run.
        // They may be its note of the conflict.
        (self.unfinished_instances > 0 && surplus.removed().next().is_none() && self.is_novel(&surplus))
            .then_some(Rule::ConflictNote)
    }

    /// Returns the normalised data of a state in which no time was skipped.
    fn data_of(&self, state: &State) -> Rows {
        self.profile.normaliser.normalise(state, &ClockAdvance::default())
    }

    /// Returns the exchanges of each of the trial's instances.
    fn instances(&self) -> impl Iterator<Item = Vec<&Exchange>> {
        (0..self.trial.record.instances.len()).map(|index| self.trial.record.of(index))
    }

    /// Returns `true` if an instance was killed, lost a response, or failed after a server's error.
    fn has_crash(&self) -> bool {
        let record = &self.trial.record;
        let is_fatal =
            |sent: &Exchange| sent.loses_response || sent.is_error() && !record.has_succeeded(sent.instance);
        record.ending(A) == Some(&Ending::Killed) || record.exchanges.iter().any(is_fatal)
    }

    /// Returns `true` if an instance has crashed or had a write rejected. It may then have stopped in the
    /// middle of its work, and its earlier writes may be damage.
    fn is_interrupted(&self) -> bool {
        self.has_crash()
            || self.instances().any(|exchanges| !write_attempts(&exchanges, self.profile).rejected.is_empty())
    }

    /// Returns `true` if no serial run has any of the added rows. An extra copy of a known row would be a
    /// duplicate.
    fn is_novel(&self, surplus: &Rows) -> bool {
        self.serial_runs.values().all(|serial| {
            self.data_of(&serial.state).added().all(|known| surplus.added().all(|row| row != known))
        })
    }

    /// Returns `true` if no serial run changes the column or key of a difference.
    fn is_untouched(&self, difference: &Difference) -> bool {
        // New rows touch all columns of their table.
        let mut touched = self.profile.touched.iter().filter(|(place, _)| *place == difference.place);
        !touched.any(|(place, name)| difference.is_count || *name == difference.name || name == place)
    }

    /// Returns the change that each selected request of the serial runs has made to the normalised data.
    /// `is_selected` gets a trace and the index of a request in it.
    fn changes_by(&self, is_selected: fn(&Trace, usize) -> bool) -> impl Iterator<Item = Rows> {
        let observations = self.profile.traces.iter().flat_map(move |trace| {
            trace.observations.iter().filter(move |(index, _)| is_selected(trace, **index))
        });
        observations.map(|(_, [before, after])| self.data_of(after).minus(&self.data_of(before)))
    }

    /// Returns `true` if only counters differ, the job never reads them, and their total is that of the
    /// order.
    ///
    /// For example, `misses` is one higher and `hits` is one lower (`cache_metrics`). See
    /// [`Rule::CountedPath`].
    fn counts_other_paths(&self, surplus: &Rows) -> bool {
        let changes: Vec<_> = self.changes_by(Trace::has_effect).collect();
        let (mut total_excess, mut without_counters) = (0.0, Rows::default());
        for (row, copies) in surplus.iter() {
            let is_counter =
                |Cell { column, .. }: &Cell| changes.iter().any(|rows| adds_one(rows, &row.name_of(column)));
            let (counters, cells): (Vec<_>, Vec<_>) = row.cells.iter().cloned().partition(is_counter);
            if counters.is_empty() || self.is_read(&row.place) {
                return false;
            }
            // A value that is no number makes the total NaN, which is not zero.
            total_excess += counters
                .iter()
                .map(|cell| cell.value.parse().unwrap_or(f64::NAN) * copies as f64)
                .sum::<f64>();
            if !cells.is_empty() {
                without_counters.add(Row { cells, ..row.clone() }, copies);
            }
        }
        self.omitted_instances == 0 && total_excess == 0.0 && without_counters == Rows::default()
    }

    /// Returns `true` if a lease has expired, and a difference is a number of rows in a place to which each
    /// claim adds rows.
    ///
    /// No row may be missing there, and each extra one must be the row of a claim, or unlike any of a serial
    /// run (`claim_logged`). See [`Rule::LoggedTakeover`].
    fn is_logged_takeover(&self, difference: &Difference, surplus: &Rows) -> bool {
        let place = surplus
            .places()
            .into_iter()
            .find(|place| place.name == difference.place && place.server.is_store());
        let Some(place) = place.filter(|_| difference.is_count && self.trial.notes.clock_advance.is_some())
        else {
            return false;
        };
        let claims: Vec<_> = self
            .changes_by(Trace::is_claim)
            .map(|rows| rows.within(place))
            .filter(|rows| rows.growth() > 0)
            .collect();
        let surplus = surplus.within(place);
        let is_changed = |old: &Row| surplus.added().any(|new| new.key == old.key);
        let is_added_by_claim = |row: &Row| claims.iter().flat_map(Rows::added).any(|added| added == row);
        let others: Vec<_> =
            surplus.added().filter(|row| !is_added_by_claim(row)).map(|row| (row.clone(), 1)).collect();
        !claims.is_empty() && surplus.removed().all(is_changed) && self.is_novel(&others.into())
    }

    /// Returns the rule for a number that is higher than expected, or `None` if it may be damage.
    fn number_rule(&self, difference: &Difference) -> Option<Rule> {
        // Tokens and attempts only go up. If the work was repeated, a higher number may well be its doubled
        // effect.
        excess(difference).filter(|excess| *excess > 0.0 && !self.repeats_work)?;
        // A token shows in its counter, and in each place where the job stores it.
        let has_same_values = |other: &Difference| {
            (&other.actual, &other.expected) == (&difference.actual, &difference.expected)
        };
        if self.differences.iter().any(|other| has_same_values(other) && self.is_token(other)) {
            return Some(Rule::SkippedToken);
        }
        let increments_number = |changes: Rows| adds_one(&changes, &difference.name);
        let is_counter = self.changes_by(Trace::has_effect).any(increments_number);
        // The claim itself increments it, and an expiry has caused a second claim (`claim_counted`).
        if self.trial.notes.clock_advance.is_some() && self.changes_by(Trace::is_claim).any(increments_number)
        {
            return Some(Rule::CountedClaim);
        }
        // A number that no serial run raises from zero may count retries or time spent waiting.
        let is_always_zero = values_in(self.serial_runs.values())
            .get(&difference.name)
            .is_some_and(|values| values.iter().all(|value| value == "0"));
        // An instance that counts and then abandons its work leaves the count wrong for good (`add_child`).
        // So there must be no crash, and no instance may have given up after a rejected write, unless a lease
        // has expired.
        let counts_attempts = is_counter
            && (self.unfinished_instances == 0
                || self.trial.notes.clock_advance.is_some()
                || !self.is_interrupted());
        ((counts_attempts || is_always_zero) && !self.has_crash()).then_some(Rule::CountedAttempt)
    }

    /// Returns `true` if the actual value of a difference is a fencing token: an instance got it from a
    /// request that names the column or key, and then used it in the condition of a write.
    ///
    /// For example, `INCR tokens` returns 2, and `UPDATE ... WHERE fence < 2` follows (`token`).
    fn is_token(&self, Difference { name, actual, .. }: &Difference) -> bool {
        let name = words_of(name).next_back().unwrap_or_default().to_lowercase();
        let has_word = |text: &str, word: &str| words_of(text).any(|own| own.eq_ignore_ascii_case(word));
        let tests_token = |write: &Exchange| match write.access {
            // A script can test any of its arguments.
            Access::Script => has_word(&write.text, actual),
            _ => write
                .statements
                .iter()
                .filter_map(|statement| sql::condition(write.server.dialect(), statement))
                .any(|condition| has_word(condition, actual)),
        };
        self.instances().any(|exchanges| {
            let draw = exchanges.iter().position(|sent| {
                sent.response.split(' ').next() == Some(actual) && has_word(&sent.shown, &name)
            });
            let after_draw = draw.map_or(&[][..], |index| &exchanges[index + 1..]).iter();
            after_draw.filter(|sent| self.profile.writes.contains(sent)).any(|write| tests_token(write))
        })
    }

    /// Returns `true` if the job may read a place, in a serial run or in the trial. Data that it reads can
    /// affect later runs, so it is not just a log.
    ///
    /// A write counts as a read if it is a script, or names the place after `FROM`, as `INSERT ... SELECT`
    /// does.
    fn is_read(&self, place: &Place) -> bool {
        let sent =
            self.profile.traces.iter().flat_map(|trace| &trace.exchanges).chain(&self.trial.record.exchanges);
        sent.filter(|request| request.mentions(place)).any(|request| {
            let sources = request.id.fingerprint.split_once(" from ").map_or("", |(_, rest)| rest);
            !self.profile.writes.contains(request)
                || request.access == Access::Script
                || words_of(sources).any(|word| word == place.bare_name())
        })
    }

    /// Returns the rule for a table or key that looks like a log of runs. `surplus` is the trial's data in
    /// that place, less the order's.
    ///
    /// Two plain serial runs show how the job writes to the place.
    fn log_rule(&self, place: &Place, surplus: &Rows) -> Option<Rule> {
        let two_runs = self
            .serial_runs
            .keys()
            .find(|order| order.programs.len() == 2 && **order == Order::of(&order.programs))?;
        let first_changes = self.data_of(&self.serial_runs[&two_runs.prefix(1)].state);
        let second_data = self.data_of(&self.serial_runs[two_runs].state);
        let second_changes = second_data.minus(&first_changes);
        // A log is never read. And if the job writes nothing else, this place is its product.
        if self.is_read(place) || first_changes.places().iter().all(|other| *other == place) {
            return None;
        }
        let [first_entries, second_entries] =
            [&first_changes, &second_changes].map(|rows| rows.within(place));
        // Both runs only add rows or members. A row without a key is a Redis string, which holds a single
        // value.
        let is_append_only = first_entries.removed().chain(second_entries.removed()).next().is_none()
            && first_entries.added().all(|row| !row.key.is_empty());
        let extra_rows: i64 = surplus.iter().map(|(_, count)| count.max(0)).sum();
        // A run adds one row, and instances of the same program have added at most one unexpected row each.
        let is_one_row_each = is_append_only
            && first_entries.growth() == 1
            && extra_rows <= self.instances().count() as i64
            && two_runs.programs == [0, 0];
        let only_logs_refusal = |exchanges: &Vec<&Exchange>| {
            let mut writes = exchanges.iter().filter(|sent| self.profile.has_written(sent));
            self.profile.is_locked_out(exchanges) && writes.all(|sent| sent.mentions(place))
        };
        // The trial has no fewer rows than the order, and none of its extra rows duplicates one of a serial
        // run.
        let has_only_new_rows = surplus.growth() >= 0 && self.is_novel(surplus);
        // The second run changes fewer places, so it has found no work, yet it writes here too.
        let is_written_when_idle =
            second_entries != Rows::default() && second_changes.places().len() < first_changes.places().len();
        let is_written_by_each_run = is_written_when_idle
            || is_append_only
                && first_entries.growth() > 0
                && first_entries.growth() == second_entries.growth();
        // The omitted instances account for the extra rows, or a crash has kept an instance from logging its
        // run.
        let has_expected_size = surplus.growth() == second_entries.growth() * self.omitted_instances as i64
            || is_written_when_idle && self.has_crash();
        // Rows that only a working run writes may be half of the work of an omitted instance, such as a
        // ledger entry without its debit.
        let may_be_partial_work = self.omitted_instances > 0
            && !is_written_when_idle
            && (self.repeats_work || self.is_interrupted());
        // The second run has changed nothing that the job reads, and has sent the new values as they are. So they
        // describe that run, and neither sum up the data nor build on the old ones.
        let is_sent = |value: &str| {
            let mut writes = self.serial_runs[two_runs].exchanges.iter().filter(|sent| sent.mentions(place));
            let words = Vec::from_iter(words_of(value));
            writes.any(|sent| {
                Vec::from_iter(words_of(&sent.text)).windows(words.len().max(1)).any(|own| own == words)
            })
        };
        let idle_changes = LazyCell::new(|| differences(&second_data, &first_changes));
        let is_replaced = |difference: &Difference| {
            let is_same = |idle: &Difference| (&idle.name, &idle.row) == (&difference.name, &difference.row);
            !difference.is_count
                && idle_changes.iter().any(|idle| is_same(idle) && !idle.is_count && is_sent(&idle.actual))
        };
        if is_written_when_idle
            && second_changes.places().iter().all(|other| !self.is_read(other))
            && self.differences.iter().filter(|difference| difference.place == place.name).all(is_replaced)
        {
            // As in `status_hash`.
            Some(Rule::LastStatus)
        } else if is_one_row_each && has_only_new_rows && adds_up(surplus) {
            // As in `run_log`.
            Some(Rule::SharesAddUp)
        } else if is_append_only
            && has_only_new_rows
            && extra_rows <= self.instances().filter(only_logs_refusal).count() as i64
        {
            // As in `logged_skip`.
            Some(Rule::LoggedRefusal)
        } else {
            // As in `counted_attempts`. Nothing shows that these values are right, so this rule is not
            // certain.
            let may_be_log = is_written_by_each_run && has_expected_size && !may_be_partial_work
                || is_one_row_each && has_only_new_rows;
            may_be_log.then_some(Rule::OwnLog)
        }
    }
}
