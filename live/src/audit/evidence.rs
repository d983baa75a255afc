//! Selects and words the few events of a log that a reader needs.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::{Check, Step};

use super::finding::Finding;
use super::log::{A, Call, Log, Mark, Phase, name};
use super::profile::Profile;
use crate::adapter::{Event, RequestOutcome};
use crate::process::printable;
use crate::tap::{Change, Effect, Exchange, Interference};
use crate::wire;

/// The number of steps that are kept from the start and from the end of a long proof.
const KEPT: (usize, usize) = (8, 7);
/// The time within which requests to several servers count as one step.
const FAN_OUT: Duration = Duration::from_millis(100);

/// Returns the events up to a finding that change the lock or belong to a fault, and the last refusal.
pub(super) fn proof(log: &Log, profile: &Profile, finding: &Finding) -> Vec<Step> {
    let (writer, end) = (Writer { log, profile }, finding.at);
    let mut steps = writer.faults();
    steps.extend(log.events.iter().map(|&(time, client, event)| {
        writer.step(
            time,
            name(client),
            if event == Event::Started { "starts leading" } else { "stops leading" },
            "",
        )
    }));
    let lapses = log.traffic.changes.iter().filter(|it| it.by.is_none() && profile.is_lock(log, it));
    steps.extend(lapses.filter_map(|change| writer.lapse(change)));
    // The last request of an acquire that is itself the failure shows what the client was told.
    let wrong_grant = log.tenures().into_iter().find(|tenure| tenure.granted == end);
    let deciding = wrong_grant.and_then(|tenure| {
        log.traffic.exchanges.iter().rposition(|it| {
            it.client == tenure.client
                && it.is_significant()
                && (tenure.invoked..end).contains(&it.sent)
                && profile.phase(log, it) == Some(Phase::Acquire)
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
        let is_routine = |it: &Change| {
            it.effect == Effect::Extended && it.owner == Some(exchange.client) && it.remaining.is_some()
        };
        let is_last = exchange.ended.is_some_and(|it| it <= end && it + FAN_OUT * 5 > end)
            && writer.changes(index).next().is_some();
        is_faulted_call
            || log.marked(Mark::RefuseWrites(true)).is_some() && exchange.has_error()
            || finding.check == Check::Renewal
                && exchange.client == A
                && log.phase(exchange).is_some_and(Phase::maintains)
            || deciding == Some(index)
            || writer.changes(index).any(|it| !is_routine(it))
            || is_last && log.events.is_empty() && log.tenure_at(exchange.client, exchange.sent).is_none()
    };
    let exchanges = log.traffic.exchanges.iter().enumerate().filter(|(index, it)| is_relevant(*index, it));
    steps.extend(exchanges.filter_map(|(index, _)| writer.request(index)));
    let ended: Vec<_> =
        log.calls.iter().filter(|call| call.ended().is_some_and(|ended| ended <= end)).collect();
    for (index, call) in ended.iter().enumerate() {
        let is_last = index + 1 == ended.len();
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
    let last_success = successes.chain(log.events.iter().map(|event| event.0)).max();
    let fan_out = if log.traffic.exchanges.iter().any(|it| it.store > 0) { FAN_OUT } else { Duration::ZERO };
    let mut steps = merged(steps, fan_out, last_success.map_or(Duration::MAX, |time| time - log.started));
    if steps.len() > KEPT.0 + KEPT.1 + 1 {
        let omitted = KEPT.0..steps.len() - KEPT.1;
        let gap = step(steps[KEPT.0].time, "", format!("({} steps omitted)", omitted.len()), String::new());
        steps.splice(omitted, [gap]);
    }
    steps
}

/// Returns the given exchanges as steps.
pub(super) fn requests(log: &Log, profile: &Profile, exchanges: &[&Exchange]) -> Vec<Step> {
    let index =
        |exchange: &&Exchange| log.traffic.exchanges.iter().position(|it| std::ptr::eq(it, *exchange));
    exchanges.iter().filter_map(index).filter_map(|index| Writer { log, profile }.request(index)).collect()
}

/// Sorts steps, and joins those that repeat within `fan_out`, in a row, or in a loop that begins at `looping`.
fn merged(mut steps: Vec<Step>, fan_out: Duration, looping: Duration) -> Vec<Step> {
    steps.sort_by_key(|step| step.time);
    let mut merged: Vec<(Step, usize)> = Vec::new();
    for step in steps {
        let last = merged.len().saturating_sub(1);
        let is_same = |(index, (it, _)): &(usize, &mut (Step, usize))| {
            (&it.actor, &it.action, &it.result) == (&step.actor, &step.action, &step.result)
                && (*index == last || step.time < it.time + fan_out || it.time > looping)
        };
        match merged.iter_mut().enumerate().rfind(is_same) {
            Some((_, (_, count))) => *count += 1,
            None => merged.push((step, 1)),
        }
    }
    let counted = |(mut step, count): (Step, usize)| {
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
            let is_random = word.len() > 15
                && word.matches(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase()).count() > 3;
            if is_random && word.contains(|c: char| c.is_ascii_digit()) {
                format!("{}…{}", &word[..4], &piece[word.len()..])
            } else {
                piece.to_owned()
            }
        };
        let text: String = self.log.generic(text).split_inclusive(|c| !is_in_word(c)).map(word).collect();
        printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn changes(&self, exchange: usize) -> impl Iterator<Item = &Change> {
        let changes = self.log.traffic.changes.iter();
        changes.filter(move |change| change.by == Some(exchange) && self.profile.is_lock(self.log, change))
    }

    fn text(exchange: &Exchange) -> String {
        wire::shown(exchange.significant(), exchange.script.as_deref())
    }

    fn request(&self, index: usize) -> Option<Step> {
        let exchange = &self.log.traffic.exchanges[index];
        let time = exchange.delivered.filter(|_| exchange.is_significant() && !exchange.is_preliminary())?;
        let responses =
            exchange.responses.iter().filter(|it| exchange.significant().any(|request| request.id == it.id));
        let mut parts: Vec<_> = responses.map(|response| response.text.clone()).collect();
        // A request that waited for the lock belongs after the event that freed it.
        let time = self.changes(index).map(|change| change.seen).min().unwrap_or(time);
        let is_granting = matches!(self.log.phase(exchange), Some(Phase::Acquire | Phase::Campaign));
        let is_usual = |it: &Change| self.profile.granted_records.contains(&self.log.pattern(&it.name));
        for change in
            self.changes(index).filter(|it| it.effect != Effect::Created || is_granting || is_usual(it))
        {
            let effect = describe(change, exchange.client);
            parts.extend((!parts.contains(&effect)).then_some(effect));
        }
        Some(self.step(time, name(exchange.client), &Self::text(exchange), &parts.join("; ")))
    }

    fn lapse(&self, change: &Change) -> Option<Step> {
        let verb = match change.effect {
            Effect::Expired => "has expired",
            Effect::Deleted => "is gone",
            _ => return None,
        };
        Some(self.step(change.seen, "server", &format!("{}'s lock {verb}", name(change.owner?)), ""))
    }

    fn call(&self, call: &Call) -> Option<Step> {
        let (time, outcome) = call.end.as_ref()?;
        let token = |token| format!(", token {token}");
        let result = match outcome {
            RequestOutcome::Ok(grant) => {
                format!("ok{}", grant.and_then(|it| it.token).map(token).unwrap_or_default())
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

    fn faults(&self) -> Vec<Step> {
        let is_killed = self.log.marked(Mark::Kill(A)).is_some();
        let is_paused = self.log.marked(Mark::Pause).is_some();
        let is_at_request = self.log.traffic.exchanges.iter().any(|it| it.fault.is_some());
        let is_marked = self.log.marks.iter().any(|it| matches!(it.1, Mark::Unreachable(_)));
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
                Interference::HoldResponse if is_killed => return None,
                Interference::HoldResponse => {
                    (exchange.ended?, "A's link stalls before the response".to_owned())
                }
            };
            Some(self.step(time, "fault", &action, ""))
        });
        let marks = self.log.marks.iter().filter(|it| !(is_at_request && it.1 == Mark::Pause));
        let marks = marks.map(|&(time, mark)| {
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

fn describe(change: &Change, author: usize) -> String {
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
