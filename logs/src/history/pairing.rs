//! Checks that each completion matches its invocation, and gives both the same key, lock and owner.

use std::fmt::Display;
use std::mem::discriminant;

use fencepost_linear::event::{Event, Kind, Name, Process, Value};
use fencepost_linear::operation::Contradiction;
use rustc_hash::FxHashMap;

use super::{amend, fields, is_lock, is_write};
use crate::error::{Error, Result};
use crate::labels::FIRST_NAMED;
use crate::read::Context;

/// The streaming state of all processes.
#[derive(Debug, Default)]
pub(crate) struct Pairer {
    /// The invocation that each process has in flight, and its index.
    pending: FxHashMap<Process, (usize, Event)>,
    /// For each process that has had an indeterminate operation, the process that has continued it since.
    successors: FxHashMap<Process, Option<Process>>,
    /// A line on which a successful lock operation names no lock.
    unnamed_line: Option<u64>,
    /// A line on which a successful lock operation names its lock.
    named_line: Option<u64>,
}

/// Pairs all the events of a history.
pub(crate) fn pair(events: &mut [Event], context: &mut Context) -> Result<()> {
    let mut pairer = Pairer::default();
    for index in 0..events.len() {
        if let Some((invoked, mut invocation)) = pairer.push(index, &mut events[index], context)? {
            identify(&mut invocation, events[index].process, context);
            events[invoked] = invocation;
        }
    }
    Ok(())
}

impl Pairer {
    /// Adds the event at `index`. If it supplies something that its invocation lacked, returns the index and the
    /// new content of that invocation.
    pub(crate) fn push(
        &mut self,
        index: usize,
        event: &mut Event,
        context: &mut Context,
    ) -> Result<Option<(usize, Event)>> {
        let (process, line, mut amended) = (event.process, event.line, None);
        if process == Process::Nemesis {
            return Ok(None);
        }
        if event.kind != Kind::Invoke {
            let not_invoked = || Error::new(Contradiction::NotAsked { process, line });
            let (invoked, mut invocation) = self.pending.remove(&process).ok_or_else(not_invoked)?;
            if reconcile(&mut invocation, event)? {
                amended = Some((invoked, invocation));
            }
            self.check_naming(event)?;
        } else if let Some((_, before)) = self.pending.insert(process, (index, event.clone())) {
            return Err(Error::new(Contradiction::IsBusy { process, line, before: before.line }));
        }
        let current = self.current_process(process, context);
        identify(event, current, context);
        if event.kind == Kind::Info {
            self.successors.insert(process, None);
        }
        Ok(amended)
    }

    /// Returns the process under which an event of `process` is checked.
    ///
    /// An indeterminate operation stays in flight for ever, so a process that continues after one gets a successor.
    fn current_process(&mut self, process: Process, context: &mut Context) -> Process {
        let Some(successor) = self.successors.get_mut(&process) else { return process };
        *successor.get_or_insert_with(|| {
            context
                .assumptions
                .add("info", "such an operation may take effect even after its process has continued");
            context.labels.add_process(context.labels.name(process).to_string().into(), Some(process))
        })
    }

    /// Rejects a history in which only some operations name their lock. The others would form a separate lock.
    fn check_naming(&mut self, event: &Event) -> Result<()> {
        if event.kind == Kind::Ok && is_lock(&event.f) {
            match (fields(event).map(|fields| &fields.lock), &event.key) {
                (Some(Name::Text(_)), _) | (_, Some(_)) => self.named_line = Some(event.line),
                (None | Some(Name::Int(0)), None) => self.unnamed_line = Some(event.line),
                _ => {}
            }
        }
        let (Some(unnamed), Some(named)) = (self.unnamed_line, self.named_line) else { return Ok(()) };
        Err(Error::at(
            unnamed,
            format!("this operation names no lock, but that on line {named} does; add the name"),
        ))
    }
}

/// Sets an event's process. If that is not a number from the input, it cannot serve as the default owner.
#[inline]
fn identify(event: &mut Event, process: Process, context: &Context) {
    event.process = process;
    if matches!(process, Process::Client(FIRST_NAMED..)) && is_lock(&event.f) && owner(event).is_none() {
        amend(event, |lock| lock.owner = Some(context.labels.name(process)));
    }
}

/// Returns the name of an event's lock, or `None` if it has the default name, 0.
#[inline]
fn lock(event: &Event) -> Option<&Name> {
    fields(event).map(|fields| &fields.lock).filter(|name| !matches!(name, Name::Int(0)))
}

#[inline]
fn owner(event: &Event) -> Option<&Name> {
    fields(event)?.owner.as_ref()
}

/// Makes the two events of an operation agree. Returns `true` if the invocation changed.
fn reconcile(invocation: &mut Event, completion: &mut Event) -> Result<bool> {
    if completion.f != invocation.f {
        if !completion.f.name().is_empty() {
            return Err(mismatch(invocation, completion, "f", &invocation.f.name(), &completion.f.name()));
        }
        completion.f = invocation.f.clone();
    }
    let has_key = share(
        invocation,
        completion,
        "key",
        |event| event.key.as_deref(),
        |event, key| event.key = Some(Box::new(key)),
    )?;
    if !is_lock(&invocation.f) {
        let [sent, returned] =
            [&invocation.value, &completion.value].map(|value| value.field("id").unwrap_or(value));
        // A result of another type, such as `true`, is a status and not an echo of the argument.
        let is_echo = discriminant(sent) == discriminant(returned)
            && !matches!(returned, Value::Text(text) if text.eq_ignore_ascii_case("ok"));
        if completion.kind == Kind::Ok && is_write(&invocation.f) && is_echo && sent != returned {
            return Err(mismatch(invocation, completion, "value", sent, returned));
        }
        return Ok(has_key);
    }
    let has_lock =
        share(invocation, completion, "lock", lock, |event, name| amend(event, |lock| lock.lock = name))?;
    let has_owner = share(invocation, completion, "owner", owner, |event, name| {
        amend(event, |lock| lock.owner = Some(name))
    })?;
    Ok(has_key || has_lock || has_owner)
}

/// Copies a field to whichever event lacks it. Returns `true` if that was the invocation.
fn share<T: Clone + PartialEq + Display>(
    invocation: &mut Event,
    completion: &mut Event,
    field: &str,
    get: impl Fn(&Event) -> Option<&T>,
    set: impl Fn(&mut Event, T),
) -> Result<bool> {
    match (get(invocation), get(completion)) {
        (Some(sent), Some(returned)) if sent != returned => {
            return Err(mismatch(invocation, completion, field, sent, returned));
        }
        (Some(sent), None) => set(completion, sent.clone()),
        (None, Some(returned)) => {
            set(invocation, returned.clone());
            return Ok(true);
        }
        _ => {}
    }
    Ok(false)
}

fn mismatch(
    invocation: &Event,
    completion: &Event,
    field: &str,
    sent: &dyn Display,
    returned: &dyn Display,
) -> Error {
    let hint = if field == "value" {
        "no model covers a write that returns another value, such as a version"
    } else {
        "are lines missing?"
    };
    let (sent, returned, invoked) = (sent.to_string(), returned.to_string(), invocation.line);
    Error::at(
        completion.line,
        format!(
            "this completion does not match its invocation on line {invoked}: `{field}` is {returned:.60}, not {sent:.60}; {hint}"
        ),
    )
}
