//! States which addresses outside the audit a job opened, or that this is unknown.

use fencepost_scenarios::internal::job::{Contact, JobAudit};
use fencepost_scenarios::internal::quoted;

use crate::audit::one_line;
use crate::story::wording::enumeration;

/// Returns the paragraphs that qualify the verdict. There are none if the job kept to the audit's servers.
pub(super) fn paragraphs(audit: &JobAudit) -> Vec<String> {
    let with = |is_refused: bool| {
        Vec::from_iter(audit.contacts.iter().filter(|contact| contact.is_refused == is_refused))
    };
    let (reached, refused) = (with(false), with(true));
    let mut paragraphs = Vec::from_iter(audit.unwatched.as_deref().map(unwatched));
    if !reached.is_empty() {
        let is_unguarded = !audit.job.is_isolated && audit.job.allowed_addresses.is_empty();
        paragraphs.push(format!(
            "{} Effects there were not compared, and may have happened in every run.{}",
            sentences(&reached, |actor, list| format!("The {actor} also connected to {list}.")),
            if is_unguarded { " Add --isolate to refuse such connections." } else { "" },
        ));
    }
    if let Some(first) = refused.first() {
        paragraphs.push(format!(
            "{} What follows a successful connection was not tested. To record the calls to an HTTP API instead, \
             pass its variable to --http. To let a connection through, add --allow-address {}.",
            sentences(&refused, |actor, list| format!("The audit kept the {actor} from connecting to {list}.")),
            quoted(&first.pattern()),
        ));
    }
    paragraphs.iter().map(|paragraph| one_line(paragraph)).collect()
}

/// Returns the warning for a system on which connections cannot be watched, for this reason.
pub fn unwatched(reason: &str) -> String {
    format!(
        "The job's connections cannot be watched here ({reason}). The audit checks only its environment and its .env \
         files, so the job can reach any other server that it knows."
    )
}

/// Returns one sentence for the job and one for its setup, if each has any of the contacts.
fn sentences(contacts: &[&Contact], sentence: fn(&str, &str) -> String) -> String {
    let of = |(is_from_setup, actor): (bool, &str)| {
        let mut own = Vec::<Contact>::new();
        for &contact in contacts.iter().filter(|contact| contact.is_from_setup == is_from_setup) {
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
    Vec::from_iter([(false, "job"), (true, "--setup command")].into_iter().filter_map(of)).join(" ")
}
