//! On real servers, the commands that `review --symptom stuck` prints give the answer under which it lists a cause,
//! and free the lock of one holder only.

#![cfg(target_os = "linux")]

mod consul;
mod etcd;
mod host;
mod kubernetes;
mod redis;
mod sql;
mod zookeeper;

use std::thread::sleep;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::Value;

use crate::support::fencepost;
use host::{Host, wait_until};

/// The least time between two checks. It exceeds the resolution of every store's expiry.
const GAP: Duration = Duration::from_secs(2);

/// The part of a diagnosis that tells the user what to check.
#[derive(Debug, Deserialize)]
struct Observation {
    commands: Vec<String>,
    measured: bool,
    answers: Vec<Answer>,
    recoveries: Vec<Recovery>,
}

#[derive(Debug, Deserialize)]
struct Recovery {
    answers: Vec<String>,
    command: String,
}

#[derive(Debug, Deserialize)]
struct Answer {
    answer: String,
    means: String,
    causes: Vec<String>,
}

/// The output of each printed command, at two times.
#[derive(Debug)]
struct Checks {
    first: Vec<String>,
    second: Vec<String>,
    /// The time from the end of the first check to the start of the second.
    waited: Duration,
}

/// A running server, as a user who follows the diagnosis sees it.
trait Store {
    /// Runs the printed commands with their placeholders and connection options filled in, and returns each output.
    fn check(&self, commands: &[String]) -> Vec<String>;

    /// Decides whether a printed reading describes the outputs. It panics on unknown words, so that a new reading
    /// cannot go untested.
    fn shows(&self, reading: &str, checks: &Checks) -> bool;

    /// Returns the stored data and locks, without the expiry that a renewal changes.
    fn contents(&self) -> String;

    /// Runs a command that frees the lock, for the holder that `outputs` name or else for one that has since gone.
    fn free(&self, command: &str, outputs: &[String], is_current: bool);
}

impl Observation {
    fn of(design: &str) -> Observation {
        let line = format!("review {design} --symptom stuck --json -");
        let ran = fencepost(&Vec::from_iter(line.split(' ')));
        let diagnosis: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
        let observation = Observation::deserialize(&diagnosis["observation"]).unwrap();
        assert!(observation.measured, "{design}");
        observation
    }

    /// Asserts that the store gives only the `expected` answer, that the diagnosis lists the staged `cause` under it, and
    /// that the commands change nothing. Returns their output.
    #[track_caller]
    fn assert_finds(&self, store: &impl Store, cause: &str, expected: &str) -> String {
        let answer = self.answers.iter().find(|answer| answer.answer == expected);
        let answer = answer.unwrap_or_else(|| panic!("{cause}: {expected} is missing in {self:#?}"));
        let contents = store.contents();
        let first = store.check(&self.commands);
        let checked = Instant::now();
        sleep(GAP);
        let mut checks = Checks { first, second: Vec::new(), waited: GAP };
        // A renewal can be late on a busy machine.
        let is_shown = wait_until(|| {
            checks.waited = checked.elapsed();
            checks.second = store.check(&self.commands);
            store.shows(&answer.means, &checks)
        });
        assert!(is_shown, "{cause}: expected that {}, but got {checks:#?}", answer.means);
        for other in self.answers.iter().filter(|other| other.answer != expected) {
            assert!(!store.shows(&other.means, &checks), "{cause}: {other:?} also fits {checks:#?}");
        }
        assert_eq!(store.contents(), contents, "{cause}");
        assert!(answer.causes.iter().any(|listed| listed == cause), "{cause} gave {expected}: {self:#?}");
        checks.second.concat()
    }

    /// Returns the first command for an `answer` that frees the lock, and does not only cancel its waiters.
    fn recovery(&self, answer: &str) -> &Recovery {
        let frees = |recovery: &&Recovery| !recovery.command.contains("pg_cancel_backend");
        let mut recoveries = self.recoveries.iter().filter(frees);
        recoveries.find(|recovery| recovery.answers.iter().any(|name| name == answer)).unwrap()
    }

    /// Asserts that the command for an `answer` spares the lock of another holder, and frees that of its own.
    #[track_caller]
    fn assert_frees(&self, store: &impl Store, answer: &str) {
        let recovery = self.recovery(answer);
        let (contents, outputs) = (store.contents(), store.check(&self.commands));
        let is_free = || {
            let outputs = store.check(&self.commands);
            store.shows(
                &self.answers[0].means,
                &Checks { first: outputs.clone(), second: outputs, waited: GAP },
            )
        };
        store.free(&recovery.command, &outputs, false);
        assert!(!is_free() && store.contents() == contents, "{}", recovery.command);
        store.free(&recovery.command, &outputs, true);
        assert!(wait_until(is_free), "{}", recovery.command);
    }
}

/// Replaces each placeholder, or a client's name, with its value. `KEY` is no part of `KEYS`.
fn filled(command: &str, values: &[(&str, &str)]) -> String {
    values.iter().fold(command.to_owned(), |command, (placeholder, value)| {
        let word = regex::Regex::new(&format!(r"\b{}\b", regex::escape(placeholder))).unwrap();
        word.replace_all(&command, regex::NoExpand(value)).into_owned()
    })
}

/// Returns the digits that follow `label`, with their sign.
fn number_after(label: &str, text: &str) -> Option<i64> {
    let (_, rest) = text.split_once(label)?;
    rest.split(|character: char| !character.is_ascii_digit() && character != '-').next()?.parse().ok()
}
