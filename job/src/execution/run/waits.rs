//! Says who waits for whom in a trial that has reached a limit.
//!
//! A database finds a deadlock only among its sessions. It sees none if an instance holds a lock on one
//! connection and waits on another, or if one of the locks is in Redis. The audit knows the instance behind each
//! connection, and so can close the cycle.

use super::Run;
use crate::error::Error;
use crate::execution::watch::Watch;
use crate::record::exchange::Exchange;
use crate::record::{A, B};

/// An instance that cannot go on.
struct Waiter {
    instance: usize,
    /// The request that is blocked, or that it keeps repeating.
    request: String,
    is_polling: bool,
    /// The instance that is in its way, if that is known.
    blocker: Option<usize>,
}

impl Run<'_, '_> {
    /// Returns sentences on what each unfinished instance of a trial waits for, or `None` if one of them can
    /// go on.
    pub(super) fn describe_waits(&mut self) -> Result<Option<String>, Error> {
        let exchanges = self.gate.log().exchanges.clone();
        let granted: Vec<&Exchange> = exchanges.iter().filter(|sent| sent.granted.is_some()).collect();
        let mut waiters = Vec::new();
        for instance in 0..self.instances.len() {
            if self.ending(instance).is_none() && granted.iter().any(|sent| sent.instance == instance) {
                let Some(waiter) = self.waiter(instance, &granted)? else { return Ok(None) };
                waiters.push(waiter);
            }
        }
        Ok((!waiters.is_empty()).then(|| describe(&waiters)))
    }

    fn waiter(&mut self, instance: usize, granted: &[&Exchange]) -> Result<Option<Waiter>, Error> {
        let Some(solo_behaviour) = self.solo_behaviour else { return Ok(None) };
        let own = granted.iter().filter(|sent| sent.instance == instance);
        for sent in own.clone().filter(|sent| sent.is_in_flight() && sent.server.is_database()) {
            let sessions = self.testbed.servers.blockers_of(sent.session)?;
            let is_in_the_way =
                |other: &&&Exchange| other.node == sent.node && sessions.contains(&other.session);
            if !sessions.is_empty() {
                let blocker = granted.iter().rfind(is_in_the_way).map(|other| other.instance);
                return Ok(Some(Waiter {
                    instance,
                    request: sent.shown.clone(),
                    is_polling: false,
                    blocker,
                }));
            }
        }
        // A worker polls whether or not it waits for another.
        if self.testbed.pace.settles_after[self.instances[instance].program].is_some() {
            return Ok(None);
        }
        let mut watch = Watch::new();
        let answered = own.filter(|sent| sent.ended.is_some());
        let attempts: Vec<_> =
            answered.map(|sent| (sent, watch.record_attempt(sent, solo_behaviour))).collect();
        let Some((attempt, true)) = attempts.last() else { return Ok(None) };
        // The holder of a lock has sent the same request, with another result.
        let holder = granted.iter().rfind(|other| {
            other.instance != instance
                && other.id.fingerprint == attempt.id.fingerprint
                && other.summary.answer != attempt.summary.answer
        });
        let blocker = holder.map(|other| other.instance);
        Ok(Some(Waiter { instance, request: attempt.shown.clone(), is_polling: true, blocker }))
    }
}

fn name(instance: usize) -> &'static str {
    match instance {
        A => "A",
        B => "B",
        _ => "another run",
    }
}

fn describe(waiters: &[Waiter]) -> String {
    let waits_for = |instance, other| {
        waiters.iter().any(|waiter| waiter.instance == instance && waiter.blocker == Some(other))
    };
    let clause = |Waiter { instance, request, is_polling, blocker }: &Waiter| {
        let cause = match *blocker {
            Some(other) if other == *instance => " for another of its own connections".to_owned(),
            Some(other) if waiters.iter().any(|waiter| waiter.instance == other) => {
                format!(" for {}", name(other))
            }
            Some(other) => format!(" for what {} has left behind", name(other)),
            None => String::new(),
        };
        format!(
            "{} waits{cause} {} {request}",
            name(*instance),
            if *is_polling { "by repeating" } else { "in" }
        )
    };
    let clauses = waiters.iter().map(clause).collect::<Vec<_>>().join(", and ");
    let (summary, remedy) = match waits_for(A, B) && waits_for(B, A) {
        true => (
            "A and B block each other",
            "Make one of them give up, or wait without holding what the other needs.",
        ),
        false => ("No instance can go on", "Limit that wait."),
    };
    format!(
        "{summary}: {clauses}. {remedy} If the job already gives up later, raise --timeout above that time."
    )
}
