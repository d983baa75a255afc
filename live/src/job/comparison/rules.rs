//! The rules by which a difference from a serial run is no accusation. `docs/jobs.md` lists them for users.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_scenarios::internal::job::Difference;

use super::arithmetic::{adds_one, adds_up, drawn_numbers, is_regrouped, without_numbers};
use super::difference::excess;
use super::normaliser::values_in;
use super::participation::write_attempts;
use super::profile::Profile;
use super::trace::Trace;
use crate::job::record::exchange::{Exchange, words_of};
use crate::job::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::job::record::state::{Cell, Place, Row, Rows, State};
use crate::job::record::{A, B, Ending, Trial};
use crate::wire::Access;

/// A reason for a difference. Those up to [`Rule::LoggedRefusal`] let a run pass, and the others leave it undecided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    /// A number is higher, and an instance drew it and made a write depend on it. Only the order of tokens matters.
    /// For example, A draws 1 and is rejected, and B leaves `fence = 2`.
    SkippedToken,
    /// A number that each claim increases is higher after a takeover. It is right to count both claims.
    /// For example, a task that was delivered again has `attempts = 2`.
    CountedClaim,
    /// Each instance has added at most one row that the job never reads, and their numbers have the serial sum.
    /// For example, two runs log 1 + 1 items instead of 2 + 0.
    SharesAddUp,
    /// An instance that was refused its lock has only added a row that the job never reads, and that no serial run has.
    /// For example, it logs `skipped`.
    LoggedRefusal,
    /// Each instance writes this data and none reads it, so it may be a log. It may also be the job's product.
    /// For example, a run logs that it needed two attempts.
    OwnLog,
    /// A count is higher, although no instance crashed or repeated the work. It may count attempts, or be a quota.
    /// For example, `INCR tries` precedes each attempt at a conditional write.
    CountedAttempt,
    /// IDs from a Redis counter have a gap. That matters only if they must be consecutive.
    /// For example, the loser of `HSETNX` has drawn an ID in vain.
    SkippedId,
    /// After a takeover, a place to which each claim adds rows has those of a second claim, or some that no serial run has.
    /// For example, a queue's list of events says `stalled`, and `active` twice.
    LoggedTakeover,
    /// No serial run writes this data, so there is nothing to compare it with.
    /// For example, the loser stores its error in `last_error`.
    ConflictNote,
    /// Counts that the job never reads have the serial sum, so they may only say which path each instance took.
    /// For example, a cache has two misses instead of a miss and a hit.
    CountedPath,
    /// The same values are spread over the rows or calls in another way, as after another division of a batch.
    /// For example, two orders have each other's invoice numbers, or two calls have one ID each instead of one having both.
    Regrouped,
    /// A had only claimed its item when B did another, so the items were done in an order that no serial run has.
    /// For example, the second of two orders gets the last unit in stock.
    Overtaken,
}

impl Rule {
    pub(crate) fn is_certain(self) -> bool {
        self <= Rule::LoggedRefusal
    }
}

/// A trial beside a serial order with other data.
pub(crate) struct Mismatch<'m> {
    pub(crate) trial: &'m Trial,
    pub(crate) profile: &'m Profile,
    pub(crate) serial_runs: &'m SerialRuns,
    pub(crate) actual: &'m Rows,
    pub(crate) expected: &'m Rows,
    pub(crate) differences: &'m [Difference],
    /// The number of the trial's instances that the order leaves out, and the number that have not done all their work.
    pub(crate) left_out: usize,
    pub(crate) unfinished: usize,
    /// Whether more instances have made some write than do in the order.
    pub(crate) is_short: bool,
}

impl Mismatch<'_> {
    pub(crate) fn benign_rule(&self) -> Option<Rule> {
        let rule = self.rule_for_data();
        if !rule.is_some_and(|rule| rule.is_certain() || rule == Rule::Regrouped) && self.is_overtaken() {
            Some(Rule::Overtaken)
        } else {
            rule
        }
    }

    fn is_overtaken(&self) -> bool {
        let (Trial { record, notes }, alone) = (self.trial, &self.profile.traces[0]);
        let Some([before, after]) = &notes.around_rival else { return false };
        let of_rival = after.rows.minus(&before.rows);
        let early =
            Vec::from_iter(record.of(A).into_iter().filter(|sent| sent.granted < record.resumption()));
        let shared =
            of_rival.places().into_iter().filter(|place| early.iter().any(|sent| sent.mentions(place)));
        let [queue] = Vec::from_iter(shared)[..] else { return false };
        let is_claim = |sent: &&Exchange| {
            (sent.locks_rows() || self.profile.has_written(sent))
                && record
                    .of(B)
                    .iter()
                    .any(|other| other.id == sent.id && other.summary.answer == sent.summary.answer)
        };
        // Had B taken the item that a lone instance takes, both would have done the same one.
        let [taken, usual] = [&of_rival, &alone.changes]
            .map(|rows| BTreeSet::from_iter(rows.within(queue).removed().map(|row| row.key.clone())));
        self.left_out == 0
            && notes.clock_advance.is_none()
            && record.instances.iter().all(|instance| instance.program == alone.program)
            && early.iter().filter(|sent| sent.mentions(queue)).all(is_claim)
            && !taken.is_empty()
            && !usual.is_subset(&taken)
    }

    /// Returns the least certain of the rules that together explain every difference.
    fn rule_for_data(&self) -> Option<Rule> {
        let surplus = self.actual.minus(self.expected);
        let of_place = |place: &Place| {
            let rows = surplus.within(place);
            let is_shared =
                || self.profile.traces.iter().all(|trace| trace.program == 0) && is_regrouped(&rows);
            let log = place.server.is_store().then(|| self.log_rule(place, &rows)).flatten();
            log.or_else(|| is_shared().then_some(Rule::Regrouped))
        };
        let logs = BTreeMap::from_iter(
            surplus.places().into_iter().filter_map(|place| Some((&place.name, of_place(place)?))),
        );
        let rule = |difference: &Difference| {
            let all = [self.number_rule(difference), logs.get(&difference.place).copied()];
            all.into_iter()
                .flatten()
                .min()
                .or_else(|| self.is_of_takeover(difference, &surplus).then_some(Rule::LoggedTakeover))
                .or_else(|| self.is_untouched(difference).then_some(Rule::ConflictNote))
        };
        if let Some(rules) = self.differences.iter().map(rule).collect::<Option<Vec<_>>>() {
            return rules.into_iter().max();
        }
        if self.counts_other_paths(&surplus) {
            return Some(Rule::CountedPath);
        }
        let is_renumbered = |last| without_numbers(self.actual, last) == without_numbers(self.expected, last);
        if drawn_numbers(&self.trial.record).is_some_and(is_renumbered) {
            return Some(Rule::SkippedId);
        }
        (self.unfinished > 0 && surplus.removed().next().is_none() && self.is_novel(&surplus))
            .then_some(Rule::ConflictNote)
    }

    fn view(&self, state: &State) -> Rows {
        self.profile.normaliser.normalise(state, &ClockAdvance::default())
    }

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

    /// Returns `true` if an instance may have stopped in the middle of its work, so that its earlier writes are debris.
    fn is_interrupted(&self) -> bool {
        self.has_crash()
            || self.instances().any(|exchanges| !write_attempts(&exchanges, self.profile).rejected.is_empty())
    }

    /// Returns `true` if no serial run has any of the added rows.
    fn is_novel(&self, surplus: &Rows) -> bool {
        self.serial_runs.values().all(|serial| {
            self.view(&serial.state).added().all(|known| surplus.added().all(|row| row != known))
        })
    }

    fn is_untouched(&self, difference: &Difference) -> bool {
        // New rows touch all columns of their table.
        let mut touched = self.profile.touched.iter().filter(|(place, _)| *place == difference.place);
        !touched.any(|(place, name)| difference.is_count || *name == difference.name || name == place)
    }

    /// Returns the change of the data by each of some requests of the serial runs.
    fn changes_by(&self, is_selected: fn(&Trace, usize) -> bool) -> impl Iterator<Item = Rows> {
        let observations = self.profile.traces.iter().flat_map(move |trace| {
            trace.observations.iter().filter(move |(index, _)| is_selected(trace, **index))
        });
        observations.map(|(_, [before, after])| self.view(after).minus(&self.view(before)))
    }

    fn counts_other_paths(&self, surplus: &Rows) -> bool {
        let changes = Vec::from_iter(self.changes_by(Trace::has_effect));
        let (mut sum, mut rest) = (0.0, Rows::default());
        for (row, copies) in surplus.iter() {
            let is_count =
                |Cell { column, .. }: &Cell| changes.iter().any(|rows| adds_one(rows, &row.name_of(column)));
            let (counts, cells): (Vec<_>, Vec<_>) = row.cells.iter().cloned().partition(is_count);
            if counts.is_empty() || self.is_read(&row.place) {
                return false;
            }
            sum +=
                counts.iter().map(|cell| cell.value.parse().unwrap_or(f64::NAN) * copies as f64).sum::<f64>();
            if !cells.is_empty() {
                rest.add(Row { cells, ..row.clone() }, copies);
            }
        }
        self.left_out == 0 && sum == 0.0 && rest == Rows::default()
    }

    fn is_of_takeover(&self, difference: &Difference, surplus: &Rows) -> bool {
        let place = surplus
            .places()
            .into_iter()
            .find(|place| place.name == difference.place && place.server.is_store());
        let Some(place) = place.filter(|_| difference.is_count && self.trial.notes.clock_advance.is_some())
        else {
            return false;
        };
        let claims = Vec::from_iter(
            self.changes_by(Trace::is_claim).map(|rows| rows.within(place)).filter(|rows| rows.growth() > 0),
        );
        let surplus = surplus.within(place);
        let is_changed = |old: &Row| surplus.added().any(|new| new.key == old.key);
        let is_of_claim = |row: &Row| claims.iter().flat_map(Rows::added).any(|own| own == row);
        let others =
            Vec::from_iter(surplus.added().filter(|row| !is_of_claim(row)).map(|row| (row.clone(), 1)));
        !claims.is_empty() && surplus.removed().all(is_changed) && self.is_novel(&others.into())
    }

    fn number_rule(&self, difference: &Difference) -> Option<Rule> {
        excess(difference).filter(|excess| *excess > 0.0 && !self.is_short)?;
        let is_copy_of = |other: &Difference| {
            (&other.actual, &other.expected) == (&difference.actual, &difference.expected)
        };
        if self.differences.iter().any(|other| is_copy_of(other) && self.is_token(other)) {
            return Some(Rule::SkippedToken);
        }
        let counts = |changes: Rows| adds_one(&changes, &difference.name);
        let is_count = self.changes_by(Trace::has_effect).any(counts);
        if self.trial.notes.clock_advance.is_some() && self.changes_by(Trace::is_claim).any(counts) {
            return Some(Rule::CountedClaim);
        }
        let is_always_zero = values_in(self.serial_runs.values())
            .get(&difference.name)
            .is_some_and(|all| all.iter().all(|value| value == "0"));
        let is_attempt = is_count
            && (self.unfinished == 0 || self.trial.notes.clock_advance.is_some() || !self.is_interrupted());
        ((is_attempt || is_always_zero) && !self.has_crash()).then_some(Rule::CountedAttempt)
    }

    fn is_token(&self, Difference { name, actual, .. }: &Difference) -> bool {
        let name = words_of(name).next_back().unwrap_or_default().to_lowercase();
        let has = |text: &str, word: &str| words_of(text).any(|own| own.eq_ignore_ascii_case(word));
        let condition = |write: &Exchange| match write.access {
            Access::Script => Some(write.text.clone()),
            _ => Some(write.text.to_lowercase().split_once(" where ")?.1.to_owned()),
        };
        self.instances().any(|exchanges| {
            let draw = exchanges
                .iter()
                .position(|sent| sent.response.split(' ').next() == Some(actual) && has(&sent.shown, &name));
            let later = draw.map_or(&[][..], |index| &exchanges[index + 1..]).iter();
            later
                .filter(|sent| self.profile.writes.contains(sent))
                .filter_map(|sent| condition(sent))
                .any(|text| has(&text, actual))
        })
    }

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

    fn log_rule(&self, place: &Place, surplus: &Rows) -> Option<Rule> {
        let both = self
            .serial_runs
            .keys()
            .find(|order| order.programs.len() == 2 && **order == Order::of(&order.programs))?;
        let first = self.view(&self.serial_runs[&both.prefix(1)].state);
        let second = self.view(&self.serial_runs[both].state).minus(&first);
        if self.is_read(place) || first.places().iter().all(|other| *other == place) {
            return None;
        }
        let [own, next] = [&first, &second].map(|rows| rows.within(place));
        let is_list = own.removed().chain(next.removed()).next().is_none()
            && own.added().all(|row| !row.key.is_empty());
        let added: i64 = surplus.iter().map(|(_, count)| count.max(0)).sum();
        let is_one_each = is_list
            && own.growth() == 1
            && added <= self.instances().count() as i64
            && both.programs == [0, 0];
        let only_logs = |exchanges: &Vec<&Exchange>| {
            let mut writes = exchanges.iter().filter(|sent| self.profile.has_written(sent));
            self.profile.is_locked_out(exchanges) && writes.all(|sent| sent.mentions(place))
        };
        let is_new = surplus.growth() >= 0 && self.is_novel(surplus);
        // A run that finds no work writes it too.
        let is_written_idle = next != Rows::default() && second.places().len() < first.places().len();
        let is_per_run = is_written_idle || is_list && own.growth() > 0 && own.growth() == next.growth();
        let is_complete =
            surplus.growth() == next.growth() * self.left_out as i64 || is_written_idle && self.has_crash();
        let is_debris = self.left_out > 0 && !is_written_idle && (self.is_short || self.is_interrupted());
        if is_one_each && is_new && adds_up(surplus) {
            Some(Rule::SharesAddUp)
        } else if is_list && is_new && added <= self.instances().filter(only_logs).count() as i64 {
            Some(Rule::LoggedRefusal)
        } else {
            (is_per_run && is_complete && !is_debris || is_one_each && is_new).then_some(Rule::OwnLog)
        }
    }
}
