//! Finds the messages at which a fault can interrupt an operation on the lock.
//!
//! A fault at a random time rarely falls between two messages of one acquire. Hunts, reviews and diagnoses
//! therefore list the messages of a run first, and then aim a trigger at each, such as "the third
//! `acquire-request`". The simulation is deterministic, so the same seed reaches that message again.

use std::collections::BTreeMap;

use fencepost_checker::history::{Event, F, OpId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::messages::MarkedMessage;
use fencepost_models::harness::run::run_listing_messages;
use fencepost_sim::fault::Trigger;

/// The responses that are tried at the end of an operation. Earlier ones belong to attempts that failed.
/// Each costs a scenario, and eight cover a transaction or one response from each of Redlock's five servers.
const RESPONSES_MAX: usize = 8;

/// Returns the messages of each operation in order, each with the trigger that fires at it. A trigger counts
/// the occurrences of its event over the whole run, from 1.
pub fn by_operation(messages: &[MarkedMessage]) -> BTreeMap<OpId, Vec<(Trigger, MarkedMessage)>> {
    let (mut counts, mut operations) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for message in messages {
        let count = counts.entry(message.event).or_insert(0);
        *count += 1;
        let when = Trigger::Event { name: message.event.to_owned(), occurrence: *count, after_ns: 0 };
        operations.entry(message.op).or_default().push((when, *message));
    }
    operations
}

/// Returns the responses in the first successful release, renewal and acquire, each operation's last response
/// first. A response is given as the name of its event and the occurrence.
///
/// The second value says whether a release succeeded. None does if every job outlasts its lease.
pub fn responses(config: &RunConfig) -> (Vec<(&'static str, i64)>, bool) {
    let (output, messages) = run_listing_messages(config);
    let first_success = |kind| {
        output.entries.iter().find_map(|entry| match &entry.event {
            Event::Ok(op) if op.f == kind => Some(op.op),
            _ => None,
        })
    };
    let operations = by_operation(&messages);
    let mut responses = Vec::new();
    for kind in [F::Release, F::Renew, F::Acquire] {
        let Some(own) = first_success(kind).and_then(|op| operations.get(&op)) else { continue };
        let latest = own.iter().filter(|(_, message)| !message.is_request).rev().take(RESPONSES_MAX);
        for (trigger, response) in latest {
            if let Trigger::Event { occurrence, .. } = trigger {
                responses.push((response.event, *occurrence));
            }
        }
    }
    (responses, first_success(F::Release).is_some())
}
