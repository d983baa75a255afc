//! States which addresses and files outside the audit a job tried to use, or that this is unknown.

use std::collections::BTreeSet;

use fencepost_input::shell::quoted;
use fencepost_reports::wording::{enumeration, one_line};

use crate::result::contact::{Access, Actor, Contact};
use crate::result::{JobAudit, advice_on_write};

const POSSIBLE_CAUSE: &str = " That may be the cause of the failure below.";

/// Returns the paragraphs that qualify the verdict. There are none if the job kept to the audit's servers.
pub(super) fn paragraphs(audit: &JobAudit) -> Vec<String> {
    let (reached, missed): (Vec<_>, Vec<_>) = audit.contacts.iter().partition(|contact| contact.is_reached());
    let (refused, unresolved): (Vec<_>, Vec<_>) =
        missed.into_iter().partition(|contact| contact.access == Access::Refused);
    let mut paragraphs = Vec::from_iter(audit.unwatched.as_deref().map(unwatched));
    if !reached.is_empty() {
        let mut text = sentences(&reached, |actor, list| format!("The {actor} also connected to {list}."));
        text += " Effects there were not compared, and may have happened in every run.";
        if reached.iter().any(|contact| contact.access == Access::Unchecked) {
            text += " With --isolate, the audit refuses such connections.";
        }
        paragraphs.push(text + &overridden(&reached).unwrap_or_default());
    }
    let (needed, telemetry): (Vec<_>, Vec<_>) =
        refused.into_iter().partition(|contact| contact.limits_the_test());
    let kept_from = |actor, list: &str| format!("The audit kept the {actor} from connecting to {list}.");
    if !needed.is_empty() {
        let consequence = match audit.obstacle {
            Some(_) => POSSIBLE_CAUSE,
            None => " What follows a successful connection was not tested.",
        };
        let advice = overridden(&needed).unwrap_or_else(|| remedies(&needed));
        paragraphs.push(sentences(&needed, kept_from) + consequence + &advice);
    }
    paragraphs.extend(unresolved_hosts(&unresolved));
    if let Some(first) = telemetry.first() {
        let consequence = match audit.obstacle {
            Some(_) => format!(" If the job needs that, add --allow-address {}.", quoted(&first.pattern())),
            None => " That is taken for metrics or logs, and does not affect the result.".to_owned(),
        };
        paragraphs.push(sentences(&telemetry, kept_from) + &consequence);
    }
    if let Some(last) = audit.refused_writes.last() {
        let consequence = match audit.obstacle {
            Some(_) => format!("{POSSIBLE_CAUSE} {}", advice_on_write(last)),
            None => " The job went on without that.".to_owned(),
        };
        paragraphs.push(format!(
            "The audit refused to change {}.{consequence}",
            enumeration(&audit.refused_writes)
        ));
    }
    paragraphs.iter().map(|paragraph| one_line(paragraph)).collect()
}

/// Returns a paragraph on the hosts that the job may have failed to look up.
fn unresolved_hosts(contacts: &[&Contact]) -> Option<String> {
    let first = contacts.first()?;
    let untested = "What follows a successful connection was not tested.";
    Some(match first.sources.is_empty() {
        true => format!(
            "The job looked up a host and did not connect to it, so the name may not resolve here. {untested} If it \
             is an HTTP API, have the job read its URL from a variable, and pass that to --http. If the job's work \
             does not depend on it, as with metrics, add --allow-address {}, which is the name server.",
            quoted(&first.address)
        ),
        false => format!(
            "The job looked up a host, and no address was found for {}. {untested}{}",
            enumeration(&Vec::from_iter(contacts.iter().map(ToString::to_string))),
            remedies(contacts)
        ),
    })
}

/// Returns sentences, each after a space, with the flags that settle some refused connections.
fn remedies(contacts: &[&Contact]) -> String {
    let flags = |flag: &str, values: BTreeSet<String>| {
        Vec::from_iter(values.iter().map(|value| format!("{flag} {}", quoted(value)))).join(" ")
    };
    let (apis, others): (Vec<&Contact>, Vec<_>) =
        contacts.iter().partition(|contact| contact.http_variable.is_some());
    let mut text = String::new();
    if !apis.is_empty() {
        let variables = apis.iter().filter_map(|contact| contact.http_variable.clone()).collect();
        text += &format!(" To record those calls without making them, add {}.", flags("--http", variables));
    }
    // `/` and `@` begin the path and the abstract name of a Unix socket.
    if others.iter().any(|contact| !contact.address.starts_with(['/', '@'])) {
        text += " If it is an HTTP API, have the job read its URL from a variable, and pass that to --http.";
    }
    if !others.is_empty() {
        text += &format!(
            " If it is a test server, on which every run may have its effects, add {}.",
            flags("--allow-address", others.iter().map(|contact| contact.pattern()).collect())
        );
    }
    text
}

/// Returns a sentence, after a space, if the job seems to have ignored an endpoint of `--http`.
fn overridden(contacts: &[&Contact]) -> Option<String> {
    let variable = contacts.iter().find_map(|contact| contact.endpoint.as_ref())?;
    Some(format!(
        " --http replaces {variable}, so check that the job takes that variable from its environment."
    ))
}

/// Returns the warning for a system on which the job cannot be watched, for this reason.
pub fn unwatched(reason: &str) -> String {
    format!(
        "The job cannot be watched here ({reason}). The audit checks only its environment and its .env files, so it \
         can reach any other server that it knows, and change any file that was not copied for it."
    )
}

/// Returns one sentence for each actor that has any of the contacts.
fn sentences(contacts: &[&Contact], sentence: fn(Actor, &str) -> String) -> String {
    let sentence_of = |actor: Actor| {
        let mut own = Vec::<Contact>::new();
        for &contact in contacts.iter().filter(|contact| contact.actor == actor) {
            // A client tries each address of a host in turn.
            let is_same_host = |earlier: &&mut Contact| {
                !contact.sources.is_empty()
                    && **earlier == Contact { address: earlier.address.clone(), ..contact.clone() }
            };
            match own.iter_mut().find(is_same_host) {
                Some(earlier) => earlier.address += &format!(" or {}", contact.address),
                None => own.push(contact.clone()),
            }
        }
        let list = enumeration(&Vec::from_iter(own.iter().map(Contact::to_string)));
        (!list.is_empty()).then(|| sentence(actor, &list))
    };
    Vec::from_iter([Actor::Job, Actor::Setup, Actor::Schema].into_iter().filter_map(sentence_of)).join(" ")
}
