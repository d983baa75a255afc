//! Finds the messages at which a fault can interrupt an operation on the lock.

use std::collections::BTreeMap;

use fencepost_checker::history::{Event, F, OpId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::messages::{MarkedMessage, run_listing_messages};
use fencepost_sim::fault::Trigger;

/// The responses that are tried at the end of an operation. Earlier ones belong to attempts that failed.
const RESPONSES_MAX: usize = 8;

/// Returns the messages of each operation, with the triggers that fire at them.
pub(crate) fn by_operation(messages: &[MarkedMessage]) -> BTreeMap<OpId, Vec<(Trigger, MarkedMessage)>> {
    let (mut counts, mut operations) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for message in messages {
        let count = counts.entry(message.event).or_insert(0);
        *count += 1;
        let when = Trigger::Event { name: message.event.to_owned(), occurrence: *count, after_ns: 0 };
        operations.entry(message.op).or_default().push((when, *message));
    }
    operations
}

/// Returns the event and the occurrence of each response in the first successful operation of each kind, and whether
/// a release is among them. None succeeds if every job outlasts its lease.
pub(crate) fn responses(config: &RunConfig) -> (Vec<(&'static str, i64)>, bool) {
    let (output, messages) = run_listing_messages(config);
    let first = |f| {
        output.entries.iter().find_map(|entry| match &entry.event {
            Event::Ok(op) if op.f == f => Some(op.op),
            _ => None,
        })
    };
    let operations = by_operation(&messages);
    let responses = [F::Release, F::Renew, F::Acquire]
        .into_iter()
        .filter_map(|f| operations.get(&first(f)?))
        .flat_map(|own| own.iter().filter(|(_, message)| !message.is_request).rev().take(RESPONSES_MAX))
        .filter_map(|(trigger, response)| match trigger {
            Trigger::Event { occurrence, .. } => Some((response.event, *occurrence)),
            _ => None,
        })
        .collect();
    (responses, first(F::Release).is_some())
}
