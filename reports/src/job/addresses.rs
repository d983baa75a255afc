//! States which addresses outside the audit a job opened, or that this is unknown.

use fencepost_scenarios::internal::job::{Access, Actor, Contact, JobAudit};
use fencepost_scenarios::internal::quoted;

use crate::audit::one_line;
use crate::story::wording::enumeration;

/// Returns the paragraphs that qualify the verdict. There are none if the job kept to the audit's servers.
pub(super) fn paragraphs(audit: &JobAudit) -> Vec<String> {
    let (refused, reached): (Vec<_>, Vec<_>) =
        audit.contacts.iter().partition(|contact| contact.access == Access::Refused);
    let mut paragraphs = Vec::from_iter(audit.unwatched.as_deref().map(unwatched));
    if !reached.is_empty() {
        let mut text = sentences(&reached, |actor, list| format!("The {actor} also connected to {list}."));
        text += " Effects there were not compared, and may have happened in every run.";
        if reached.iter().any(|contact| contact.access == Access::Unchecked) {
            text += " Add --isolate to refuse such connections.";
        }
        paragraphs.push(text + &overridden(&reached).unwrap_or_default());
    }
    if let Some(first) = refused.first() {
        let mut text = sentences(&refused, |actor, list| {
            format!("The audit kept the {actor} from connecting to {list}.")
        });
        text += match audit.obstacle {
            Some(_) => " That may be the cause of the failure below.",
            None => " What follows a successful connection was not tested.",
        };
        text += &overridden(&refused).unwrap_or_else(|| {
            // `/` and `@` begin the path and the abstract name of a Unix socket.
            let may_be_api = !first.is_udp && !first.address.starts_with(['/', '@']);
            format!(
                "{} To let the connection through, add --allow-address {}.",
                if may_be_api {
                    " To record the calls to an HTTP API, pass its variable to --http."
                } else {
                    ""
                },
                quoted(&first.pattern())
            )
        });
        paragraphs.push(text);
    }
    paragraphs.iter().map(|paragraph| one_line(paragraph)).collect()
}

/// Returns a sentence, after a space, if the job seems to have ignored an endpoint of `--http`.
fn overridden(contacts: &[&Contact]) -> Option<String> {
    let variable = contacts.iter().find_map(|contact| contact.endpoint.as_ref())?;
    Some(format!(
        " --http replaces {variable}, so check that the job takes that variable from its environment."
    ))
}

/// Returns the warning for a system on which connections cannot be watched, for this reason.
pub fn unwatched(reason: &str) -> String {
    format!(
        "The job's connections cannot be watched here ({reason}). The audit checks only its environment and its .env \
         files, so the job can reach any other server that it knows."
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
