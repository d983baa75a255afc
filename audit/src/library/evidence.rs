//! Selects and words the few events of a log that a reader needs.
//!
//! `card` passes in the log of a failed experiment, and the report prints the steps under the finding:
//!
//! ```text
//! 0.042 s  fault   A's link stalls before DEL lock.{lock}
//! 1.057 s  server  A's lock has expired
//! 1.058 s  B       acquire returns → ok
//! 1.108 s  fault   A's link recovers
//! 1.109 s  A       DEL lock.{lock} → 1; deletes B's lock
//! ```
//!
//! Polling and routine renewals are left out, and repeated steps are merged. No verdict depends on this
//! module.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::printable;
use fencepost_servers::tap::{Effect, Exchange, Interference, RecordChange};
use fencepost_servers::wire;

use super::finding::Finding;
use super::log::{A, Call, Completion, LeaderEvent, Log, Mark, Phase, TimedMark, name};
use super::profile::Profile;
use crate::adapter::{Event, RequestOutcome};
use crate::library::result::Step;

/// The number of steps that are kept from the start of a long proof, which shows the setup and the fault.
const KEPT_FIRST: usize = 8;
/// The number of steps that are kept from the end of a long proof, which shows the failure.
const KEPT_LAST: usize = 7;
/// The time within which requests to several servers count as one step.
const FAN_OUT: Duration = Duration::from_millis(100);
/// The time before a finding in which even a routine renewal is shown, if its client no longer holds the
/// lock.
const FINAL_WINDOW: Duration = FAN_OUT.saturating_mul(5);
/// The length above which a word can be a random identifier. It must exceed that of a command, and of a time
/// in milliseconds.
const PLAIN_WORD_LEN_MAX: usize = 15;
/// The number of digits and capitals above which a long word looks random, and not like a name.
const PLAIN_WORD_SYMBOLS_MAX: usize = 3;
/// The number of characters that remain of a random identifier, by which a reader can tell two owners apart.
const ABBREVIATION_LEN: usize = 4;

/// Returns the events up to a finding that change the lock or belong to a fault, and the last refusal.
pub(super) fn proof(log: &Log, profile: &Profile, finding: &Finding) -> Vec<Step> {
    let (writer, end) = (Writer { log, profile }, finding.at);
    let mut steps = writer.faults();
    steps.extend(log.events.iter().map(|&LeaderEvent { time, client, event }| {
        writer.step(
            time,
            name(client),
            if event == Event::Started { "starts leading" } else { "stops leading" },
            "",
        )
    }));
    let lapses =
        log.traffic.changes.iter().filter(|change| change.by.is_none() && profile.is_lock(log, change));
    steps.extend(lapses.filter_map(|change| writer.lapse(change)));
    // The last request of an acquire that is itself the failure shows what the client was told.
    let wrong_grant = log.tenures().into_iter().find(|tenure| tenure.granted == end);
    let deciding = wrong_grant.and_then(|tenure| {
        log.traffic.exchanges.iter().rposition(|exchange| {
            exchange.client == tenure.client
                && exchange.is_significant()
                && (tenure.invoked..end).contains(&exchange.sent)
                && profile.phase(log, exchange) == Some(Phase::Acquire)
        })
    });
    let is_relevant = |index: usize, exchange: &Exchange| {
        let is_faulted_call = log.traffic.exchanges.iter().any(|other| {
            let is_near = other.sent.max(exchange.sent) - other.sent.min(exchange.sent) < FAN_OUT;
            other.fault.is_some()
                && other.client == exchange.client
                && is_near
                && log.phase(other) == log.phase(exchange)
        });
        let is_routine = |change: &RecordChange| {
            change.effect == Effect::Extended
                && change.owner == Some(exchange.client)
                && change.remaining.is_some()
        };
        let is_final_change = exchange.ended.is_some_and(|ended| ended <= end && ended + FINAL_WINDOW > end)
            && writer.changes(index).next().is_some();
        // An exchange is shown if it belongs to the fault or was refused by it, if it is a renewal that the
        // finding is about, if it decided a wrong grant, if it changed the lock beyond a routine renewal, or
        // if a client that has given the lock up was still changing it at the end.
        is_faulted_call
            || log.marked(Mark::RefuseWrites(true)).is_some() && exchange.has_error()
            || finding.check == Check::Renewal
                && exchange.client == A
                && log.phase(exchange).is_some_and(Phase::maintains)
            || deciding == Some(index)
            || writer.changes(index).any(|change| !is_routine(change))
            || is_final_change
                && log.events.is_empty()
                && log.tenure_at(exchange.client, exchange.sent).is_none()
    };
    let exchanges =
        log.traffic.exchanges.iter().enumerate().filter(|(index, exchange)| is_relevant(*index, exchange));
    steps.extend(exchanges.filter_map(|(index, _)| writer.request(index)));
    let ended: Vec<_> =
        log.calls.iter().filter(|call| call.ended().is_some_and(|ended| ended <= end)).collect();
    for (index, call) in ended.iter().enumerate() {
        let is_last = index + 1 == ended.len();
        // Checks and plain refusals repeat many times, so one is shown only if it concludes the proof.
        let is_polling = call.phase == Phase::Check
            || call.phase == Phase::Acquire
                && !call.is_ok()
                && call.error().is_none()
                && call.scope.thread == 0;
        let is_conclusion = is_last && call.ended() >= end.checked_sub(FAN_OUT);
        steps.extend(writer.call(call).filter(|_| is_conclusion || !is_polling));
    }
    // The requests of `setup` precede the start.
    steps.retain(|step| !step.time.is_zero() && log.started + step.time <= end);
    let successes = ended.iter().filter(|call| call.is_ok()).filter_map(|call| call.ended());
    let last_success = successes.chain(log.events.iter().map(|report| report.time)).max();
    let fan_out = if log.traffic.exchanges.iter().any(|exchange| exchange.store > 0) {
        FAN_OUT
    } else {
        Duration::ZERO
    };
    let mut steps = merged(steps, fan_out, last_success.map_or(Duration::MAX, |time| time - log.started));
    // The gap takes a line itself, so omitting a single step would save nothing.
    if steps.len() > KEPT_FIRST + KEPT_LAST + 1 {
        let omitted = KEPT_FIRST..steps.len() - KEPT_LAST;
        let gap =
            step(steps[KEPT_FIRST].time, "", format!("({} steps omitted)", omitted.len()), String::new());
        steps.splice(omitted, [gap]);
    }
    steps
}

/// Returns the given exchanges as steps.
pub(super) fn requests(log: &Log, profile: &Profile, exchanges: &[&Exchange]) -> Vec<Step> {
    let index = |exchange: &&Exchange| {
        log.traffic.exchanges.iter().position(|logged| std::ptr::eq(logged, *exchange))
    };
    exchanges.iter().filter_map(index).filter_map(|index| Writer { log, profile }.request(index)).collect()
}

/// A step, and the number of equal steps that it stands for.
struct RepeatedStep {
    step: Step,
    count: usize,
}

/// Sorts steps, and joins equal ones into one, as in `SET ... (5 times)`.
///
/// Equal steps are joined if they are adjacent, if they lie within `fan_out` of each other, or if both come
/// after `looping`, the time from which the clients only retry.
fn merged(mut steps: Vec<Step>, fan_out: Duration, looping: Duration) -> Vec<Step> {
    steps.sort_by_key(|step| step.time);
    let mut merged: Vec<RepeatedStep> = Vec::new();
    for step in steps {
        let last = merged.len().saturating_sub(1);
        let is_same = |(index, repeated): &(usize, &mut RepeatedStep)| {
            let earlier = &repeated.step;
            (&earlier.actor, &earlier.action, &earlier.result) == (&step.actor, &step.action, &step.result)
                && (*index == last || step.time < earlier.time + fan_out || earlier.time > looping)
        };
        match merged.iter_mut().enumerate().rfind(is_same) {
            Some((_, repeated)) => repeated.count += 1,
            None => merged.push(RepeatedStep { step, count: 1 }),
        }
    }
    let counted = |RepeatedStep { mut step, count }| {
        if count > 1 {
            step.action += &format!(" ({count} times)");
        }
        step
    };
    merged.into_iter().map(counted).collect()
}

fn step(time: Duration, actor: &str, action: String, result: String) -> Step {
    let mut step = Step::default();
    (step.time, step.actor, step.action, step.result) = (time, actor.to_owned(), action, result);
    step
}

/// A formatter of one log's events as steps.
struct Writer<'a> {
    log: &'a Log,
    profile: &'a Profile,
}

impl Writer<'_> {
    fn step(&self, time: Instant, actor: &str, action: &str, result: &str) -> Step {
        step(time - self.log.started, actor, self.short(action), self.short(result))
    }

    /// Abbreviates random owners and digests.
    fn short(&self, text: &str) -> String {
        let is_in_word = |c: char| c.is_ascii_alphanumeric() || "+/=-_".contains(c);
        let word = |piece: &str| {
            let word = piece.trim_end_matches(|c| !is_in_word(c));
            let is_random = word.len() > PLAIN_WORD_LEN_MAX
                && word.matches(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase()).count()
                    > PLAIN_WORD_SYMBOLS_MAX;
            if is_random && word.contains(|c: char| c.is_ascii_digit()) {
                format!("{}…{}", &word[..ABBREVIATION_LEN], &piece[word.len()..])
            } else {
                piece.to_owned()
            }
        };
        let text: String = self.log.normalise(text).split_inclusive(|c| !is_in_word(c)).map(word).collect();
        printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    /// Returns the changes of the lock that the exchange with this index has made.
    fn changes(&self, exchange: usize) -> impl Iterator<Item = &RecordChange> {
        let changes = self.log.traffic.changes.iter();
        changes.filter(move |change| change.by == Some(exchange) && self.profile.is_lock(self.log, change))
    }

    fn text(exchange: &Exchange) -> String {
        wire::shown(exchange.significant(), exchange.script.as_deref())
    }

    /// Returns an exchange with its responses and effects, or `None` if the server has not run it or it is
    /// only chatter, such as a handshake.
    fn request(&self, index: usize) -> Option<Step> {
        let exchange = &self.log.traffic.exchanges[index];
        let time = exchange.delivered.filter(|_| exchange.is_significant() && !exchange.is_preliminary())?;
        let responses = exchange
            .responses
            .iter()
            .filter(|response| exchange.significant().any(|request| request.id == response.id));
        let mut parts: Vec<_> = responses.map(|response| response.text.clone()).collect();
        // A request that waited for the lock belongs after the event that freed it.
        let time = self.changes(index).map(|change| change.seen).min().unwrap_or(time);
        // A new record reads "takes the lock", which is wrong for one that only a renewal or release creates.
        let is_granting = matches!(self.log.phase(exchange), Some(Phase::Acquire | Phase::Campaign));
        let is_usual =
            |change: &RecordChange| self.profile.granted_records.contains(&self.log.pattern(&change.name));
        for change in self
            .changes(index)
            .filter(|change| change.effect != Effect::Created || is_granting || is_usual(change))
        {
            let effect = describe(change, exchange.client);
            if !parts.contains(&effect) {
                parts.push(effect);
            }
        }
        Some(self.step(time, name(exchange.client), &Self::text(exchange), &parts.join("; ")))
    }

    /// Returns a step for a client's record that has disappeared without a request, and `None` for other
    /// changes.
    fn lapse(&self, change: &RecordChange) -> Option<Step> {
        let verb = match change.effect {
            Effect::Expired => "has expired",
            Effect::Deleted => "is gone",
            _ => return None,
        };
        Some(self.step(change.seen, "server", &format!("{}'s lock {verb}", name(change.owner?)), ""))
    }

    /// Returns the completion of a call, or `None` if it has not returned.
    fn call(&self, call: &Call) -> Option<Step> {
        let Completion { time, outcome } = call.completion.as_ref()?;
        let token = |token| format!(", token {token}");
        let result = match outcome {
            RequestOutcome::Ok(grant) => {
                format!("ok{}", grant.and_then(|grant| grant.token).map(token).unwrap_or_default())
            }
            RequestOutcome::Fail(_) => "fails".to_owned(),
            RequestOutcome::Info(_) => "error".to_owned(),
        };
        let result = call.error().map_or(result.clone(), |error| format!("{result}: {error}"));
        let mut action = call.phase.name().to_owned();
        action.extend(call.scope.suffix().map(|suffix| format!(" of {}{suffix}", self.log.lock)));
        action.extend(self.log.has_threads(call.client).then(|| format!(" on thread {}", call.scope.thread)));
        Some(self.step(*time, name(call.client), &format!("{action} returns"), &result))
    }

    /// Returns the faults at requests, and then the other faults and their ends.
    fn faults(&self) -> Vec<Step> {
        let is_killed = self.log.marked(Mark::Kill(A)).is_some();
        let is_paused = self.log.marked(Mark::Pause).is_some();
        let is_at_request = self.log.traffic.exchanges.iter().any(|exchange| exchange.fault.is_some());
        // One mark stands for all the requests that are lost on the way to unreachable servers.
        let is_marked = self.log.marks.iter().any(|timed| matches!(timed.mark, Mark::Unreachable(_)));
        let at_requests = self.log.traffic.exchanges.iter().filter(|_| !is_marked).filter_map(|exchange| {
            let request = Self::text(exchange);
            let (time, action) = match exchange.fault? {
                Interference::LoseRequest => {
                    (exchange.sent, format!("A's connection closes before {request}"))
                }
                Interference::HoldRequest if is_paused => {
                    (exchange.sent, format!("A is paused before {request}"))
                }
                Interference::DelayRequest => {
                    (exchange.sent, format!("one connection of A stalls before {request}"))
                }
                Interference::DelayResponse => {
                    (exchange.ended?, "that connection stalls before the response".to_owned())
                }
                Interference::HoldRequest => (exchange.sent, format!("A's link stalls before {request}")),
                Interference::LoseResponse => {
                    (exchange.ended?, "A's connection closes before the response".to_owned())
                }
                // The response was held back only to kill A at this point.
                Interference::HoldResponse if is_killed => return None,
                Interference::HoldResponse => {
                    (exchange.ended?, "A's link stalls before the response".to_owned())
                }
            };
            Some(self.step(time, "fault", &action, ""))
        });
        // A pause at a request already has its step.
        let marks = self.log.marks.iter().filter(|timed| !(is_at_request && timed.mark == Mark::Pause));
        let marks = marks.map(|&TimedMark { time, mark }| {
            let action = match mark {
                Mark::Pause => "A is paused",
                Mark::Resume => "A resumes",
                Mark::Kill(client) => &format!("{} is killed", name(client)),
                Mark::Partition => "A's link stalls",
                Mark::PartitionRequests => "the response arrives, but A's requests no longer do",
                Mark::DelayRequests(client, true) => &format!("{}'s requests are delayed", name(client)),
                Mark::DelayRequests(client, false) => &format!("{}'s requests arrive again", name(client)),
                Mark::Reset => "A's connections are reset",
                Mark::Heal => "A's link recovers",
                Mark::Restart => "the server restarts",
                Mark::RefuseWrites(true) => "the server starts to refuse writes",
                Mark::RefuseWrites(false) => "the server accepts writes again",
                Mark::KillServers(count) => &format!("{count} of the 5 servers are killed"),
                Mark::Unreachable([one, other]) => {
                    &format!("only servers {} and {} are unreachable", one + 1, other + 1)
                }
                Mark::Eviction => "the server evicts A's second lock",
                Mark::ExpireAll => "every key with an expiry expires",
                Mark::FlushScripts => "SCRIPT FLUSH",
            };
            self.step(time, "fault", action, "")
        });
        at_requests.chain(marks).collect()
    }
}

/// Words a change from the view of its author, as in "deletes B's lock".
fn describe(change: &RecordChange, author: usize) -> String {
    let verb = match change.effect {
        Effect::Created => return "takes the lock".to_owned(),
        Effect::Overwritten => "overwrites",
        Effect::Extended => "extends",
        Effect::Shortened => "sets the expiry of",
        Effect::Deleted | Effect::Expired => "deletes",
    };
    match change.owner {
        Some(owner) if owner != author => format!("{verb} {}'s lock", name(owner)),
        _ => format!("{verb} its lock"),
    }
}
