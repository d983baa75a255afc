//! Words the reasons for which the guard stops an audit.

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Contact, Obstacle};
use fencepost_scenarios::internal::quoted;

use super::settings::Source;
use super::targets::{Database, Target};

fn obstacle(problem: String, advice: &str) -> Obstacle {
    Obstacle { problem, advice: advice.to_owned(), ..Obstacle::default() }
}

/// Several variables can name one server, and nothing shows which one the job has used. The advice covers each.
pub(super) fn foreign_database(contact: &Contact, database: Database, targets: &[Target]) -> Obstacle {
    let own = if database == Database::Redis { "REDIS_URL" } else { "DATABASE_URL" };
    let is_own_url = |target: &&Target| {
        target.is_url && target.database.is_some() && !target.variable.is_empty() && !target.is_replaced
    };
    let urls = Vec::from_iter(targets.iter().filter(is_own_url));
    let assignments = BTreeSet::from_iter(urls.iter().map(|target| format!("{}=${own}", target.variable)));
    let assignments = Vec::from_iter(assignments).join(" ");
    let mut advice = vec![if urls.is_empty() {
        format!("It must take that address from {own}, or from another variable in docs/jobs.md.")
    } else if urls.iter().all(|target| matches!(target.source, Source::Command | Source::Process(_))) {
        format!("To use the audit's server instead, change the assignment to `{assignments}`.")
    } else {
        format!(
            "To use the audit's server instead, start --job and any --setup with `export {assignments};`."
        )
    }];
    advice.extend(targets.iter().find_map(|target| match &target.source {
        Source::File(file) if !target.variable.is_empty() => {
            Some(format!("Check that {file} does not override the environment."))
        }
        _ => None,
    }));
    advice.push(match database {
        Database::Unknown => format!(
            "If that server is not Redis, PostgreSQL or MySQL, you can add --allow-address {}.",
            quoted(&contact.pattern())
        ),
        _ => "No flag permits such a connection.".to_owned(),
    });
    let problem = format!(
        "The {} tried to connect to a {database} server that the audit did not start: {contact}. \
         The audit refused the connection and stopped.",
        contact.actor
    );
    obstacle(problem, &advice.join(" "))
}

pub(super) fn named_databases(targets: &[Target]) -> Obstacle {
    let mut named = Vec::new();
    for setting in targets.chunk_by(|one, next| one.origin() == next.origin()) {
        let public = setting.iter().filter(|target| !target.is_in_login);
        let addresses: Vec<String> = public.map(|target| target.address.to_string()).collect();
        let addresses = if addresses.is_empty() { "a database".to_owned() } else { addresses.join(" and ") };
        named.push(format!("{} names {addresses}", setting[0].origin()));
    }
    obstacle(
        format!("The job could reach a server that the audit did not start: {}.", named.join("; ")),
        "Unset each variable or comment it out during the audit, and let the job read DATABASE_URL or REDIS_URL.",
    )
}

pub(super) fn unreadable(program: &str, reason: &str) -> Obstacle {
    obstacle(
        format!(
            "The audit cannot see which addresses {program} opens, because {reason}. It refused the call."
        ),
        "Run the job as the same user as Fencepost, and as a 64-bit program.",
    )
}

pub(super) fn too_many_addresses(limit: usize) -> Obstacle {
    obstacle(
        format!("The job opens more than {limit} addresses outside the audit."),
        "Give it a smaller piece of work.",
    )
}
