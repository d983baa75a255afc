//! Checks all the locks of a history, which is read once for the verdict and again only for a counterexample.

use std::time::Instant;

use super::request::{Request, Requests, inherit};
use super::{Conflict, Grant, LeaseStart, Summary, holds, search};
use crate::engine::{Budget, ExhaustedLimit};
use crate::event::F;
use crate::models::{lock_of, owner_of};
use crate::operation::Operation;

/// Receives an operation, and a number that identifies it and increases with the order of invocation.
pub(crate) type Visitor<'v> = &'v mut dyn FnMut(u64, &Operation);

/// The result of checking all locks.
pub(crate) struct Findings {
    pub(crate) summary: Summary,
    /// The earliest violation, or else a search that was cut short, or `None` if the history is legal.
    pub(crate) evidence: Option<Evidence>,
}

/// A [`Conflict`], in terms of the history.
pub(crate) struct Evidence {
    /// The grant that is in the way, or else the blocked operation, and then the blocked operation.
    pub(crate) grants: [Grant; 2],
    pub(crate) is_held: bool,
    pub(crate) blocked: Operation,
    pub(crate) exhausted: Option<ExhaustedLimit>,
}

/// Checks the history whose operations `replay` visits, in any order but the same on each call.
pub(crate) fn examine<E>(
    replay: &mut dyn FnMut(Visitor<'_>) -> Result<(), E>,
    ttl_ns: Option<i64>,
    start: LeaseStart,
    budget: Budget,
) -> Result<Result<Findings, String>, E> {
    let (mut requests, mut summary) = (Requests::default(), Summary::default());
    let (mut invalid, mut excess) = (None::<(u64, String)>, None);
    replay(&mut |id, operation| {
        summary.push(operation, ttl_ns);
        if excess.is_none() && invalid.as_ref().is_none_or(|(first, _)| id < *first) {
            match requests.convert(id, operation, ttl_ns) {
                Ok(request) if requests.bytes() > budget.memory => excess = Some(request),
                Ok(request) => requests.all.push(request),
                Err(why) => invalid = Some((id, why)),
            }
        }
    })?;
    if let Some((_, why)) = invalid {
        return Ok(Err(why));
    }
    let conflict = match excess {
        Some(blocked) => Some(Conflict { holder: None, blocked, exhausted: Some(ExhaustedLimit::Memory) }),
        None => {
            let memory = budget.memory.saturating_sub(requests.bytes());
            earliest_conflict(
                requests,
                ttl_ns,
                search::Config { start, deadline: Instant::now() + budget.time, memory },
            )
        }
    };
    let Some(conflict) = conflict else { return Ok(Ok(Findings { summary, evidence: None })) };
    let evidence =
        describe(conflict, replay)?.ok_or_else(|| "the history changed while it was read".to_owned());
    Ok(evidence.map(|evidence| Findings { summary, evidence: Some(evidence) }))
}

fn earliest_conflict(requests: Requests, ttl_ns: Option<i64>, config: search::Config) -> Option<Conflict> {
    let Requests { mut all, locks, .. } = requests;
    all.sort_unstable_by_key(|request| (request.lock, request.operation));
    let mut names = vec![None; locks.len()];
    locks.into_iter().for_each(|(name, id)| names[id as usize] = Some(name));
    let conflicts = all.chunk_by_mut(|a, b| a.lock == b.lock).filter_map(|lock| {
        inherit(lock, ttl_ns);
        holds::rank(lock);
        search::run(lock, config)
    });
    conflicts.min_by_key(|conflict| {
        (conflict.exhausted.is_some(), conflict.blocked.completed_ns, &names[conflict.blocked.lock as usize])
    })
}

fn describe<E>(
    Conflict { holder, blocked, exhausted }: Conflict,
    replay: &mut dyn FnMut(Visitor<'_>) -> Result<(), E>,
) -> Result<Option<Evidence>, E> {
    let (requests, mut found) = ([holder.unwrap_or(blocked), blocked], [None, None]);
    let mut has_renewals = false;
    replay(&mut |id, operation| {
        has_renewals |= operation.f == F::Renew;
        let wanted = requests.iter().zip(&mut found).filter(|(request, _)| request.operation == id);
        wanted.for_each(|(_, found)| *found = Some(operation.clone()));
    })?;
    let [Some(first), Some(second)] = found else { return Ok(None) };
    let mut grants = [grant(requests[0], &first), grant(blocked, &second)];
    let mut latest = requests.map(|request| request.operation);
    if has_renewals {
        replay(&mut |id, operation| {
            let is_earlier = operation
                .outcome
                .as_ref()
                .is_some_and(|outcome| outcome.at.time_ns < Some(blocked.completed_ns));
            if operation.f != F::Renew || !is_earlier {
                return;
            }
            let lock = lock_of(operation);
            for (grant, latest) in grants.iter_mut().zip(&mut latest) {
                if id >= *latest
                    && grant.lock == lock.lock
                    && grant.client == owner_of(&lock, operation.process)
                {
                    (grant.renewal, *latest) =
                        (Some((operation.invoked, lock.ttl_ns.unwrap_or(grant.ttl_ns))), id);
                }
            }
        })?;
    }
    Ok(Some(Evidence { grants, is_held: holder.is_some(), blocked: second, exhausted }))
}

fn grant(Request { token, ttl_ns, .. }: Request, operation: &Operation) -> Grant {
    let (lock, invoked) = (lock_of(operation), operation.invoked);
    let granted = operation.outcome.as_ref().map_or(invoked, |outcome| outcome.at);
    let client = owner_of(&lock, operation.process);
    Grant { lock: lock.lock, client, token, invoked, granted, ttl_ns, renewal: None }
}
