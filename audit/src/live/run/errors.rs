//! Counts the errors that adapters report. A worker only retries after one, so the history would not show them.

use std::collections::BTreeMap;

use fencepost_scenarios::definition::measurement::AdapterError;

use crate::adapter::RequestOutcome;

/// The number of kinds that are told apart. Messages with random content would otherwise grow without bound.
const KINDS_MAX: usize = 20;
const OTHERS: &str = "(other messages)";

/// The errors of one or more runs, by request, outcome and shape of the message.
#[derive(Debug, Default)]
pub(crate) struct Errors(BTreeMap<(&'static str, &'static str, String), AdapterError>);

impl Errors {
    /// Counts a response of one run. A refusal without a message is no error. The lock's name is replaced, so
    /// that the same error of two runs has the same message.
    pub(super) fn count<T>(&mut self, op: &'static str, outcome: &RequestOutcome<T>, lock: &str) {
        let (outcome, message) = match outcome {
            RequestOutcome::Fail(message) if !message.is_empty() => ("fail", message),
            RequestOutcome::Info(message) => ("info", message),
            RequestOutcome::Ok(_) | RequestOutcome::Fail(_) => return,
        };
        let total = self.entry(op, outcome, &message.replace(lock, "LOCK"));
        (total.count, total.runs) = (total.count + 1, 1);
    }

    /// Sums the errors of several runs. Those with an unknown outcome come first, then the most frequent.
    pub(crate) fn sum<'a>(runs: impl Iterator<Item = &'a Errors>) -> Vec<AdapterError> {
        let mut sum = Errors::default();
        for (run, errors) in runs.enumerate() {
            for error in errors.0.values() {
                let total = sum.entry(error.op, error.outcome, &error.message);
                // Several kinds of one run can end up under `OTHERS`, so the number of runs is capped.
                (total.count, total.runs) = (total.count + error.count, (total.runs + 1).min(run as u64 + 1));
            }
        }
        let mut all = Vec::from_iter(sum.0.into_values());
        all.sort_by_key(|error| (error.outcome != "info", u64::MAX - error.count));
        all
    }

    /// Returns the total for a message's shape, which is its words without those that contain a digit.
    fn entry(&mut self, op: &'static str, outcome: &'static str, message: &str) -> &mut AdapterError {
        // Ports, durations and owner IDs differ between instances of one error.
        let shape = |message: &str| {
            let words = message.split(|character: char| !character.is_alphanumeric() && character != '-');
            words.filter(|word| !word.contains(char::is_numeric)).collect::<Vec<_>>().join(" ")
        };
        let has_room = self.0.len() < KINDS_MAX || self.0.contains_key(&(op, outcome, shape(message)));
        let message = if has_room { message } else { OTHERS };
        self.0.entry((op, outcome, shape(message))).or_insert_with(|| AdapterError::new(op, outcome, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(outcomes: impl IntoIterator<Item = RequestOutcome>) -> Errors {
        let mut errors = Errors::default();
        outcomes.into_iter().for_each(|outcome| errors.count("acquire", &outcome, "a-lock"));
        errors
    }

    #[test]
    fn instances_of_one_error_are_summed_over_runs() {
        let info = |port: u16| RequestOutcome::Info(format!("a-lock: no route to 127.0.0.1:{port}"));
        let fail = |message: &str| RequestOutcome::Fail(message.to_owned());
        let runs = [
            run([info(1), info(2), fail(""), RequestOutcome::Ok(())]),
            run([info(3)]),
            run(vec![fail("taken"); 9]),
        ];
        let sum = Errors::sum(runs.iter());
        let sum: Vec<_> =
            sum.iter().map(|error| (error.outcome, &*error.message, error.count, error.runs)).collect();
        assert_eq!(sum, [("info", "LOCK: no route to 127.0.0.1:1", 3, 2), ("fail", "taken", 9, 1)]);
    }

    #[test]
    fn distinct_messages_are_bounded_but_all_counted() {
        let sum = Errors::sum([run((1..=100).map(|length| RequestOutcome::Info("x".repeat(length))))].iter());
        assert!((KINDS_MAX..=KINDS_MAX + 1).contains(&sum.len()), "{sum:?}");
        assert_eq!(sum.iter().map(|error| error.count).sum::<u64>(), 100);
    }
}
