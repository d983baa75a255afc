//! Words the reasons for which the guard stops an audit.
//!
//! `rules` decides when to stop. Each function here returns the problem and the advice that the report then
//! prints in place of a verdict.

use std::collections::BTreeSet;

use fencepost_input::shell::quoted;

use super::settings::Source;
use super::targets::{Database, Target};
use crate::result::contact::Contact;
use crate::result::{Obstacle, advice_on_write};

fn obstacle(problem: String, advice: &str) -> Obstacle {
    Obstacle { problem, advice: advice.to_owned(), ..Obstacle::default() }
}

/// Reports a refused connection to a database that the audit did not start.
///
/// Several variables can name one server, and nothing shows which one the job has used. The advice therefore
/// redirects each of them, as in `export LEDGER_URL=$DATABASE_URL;`. That cannot help if a variable is
/// `withheld`, which names the program that connects and a variable of the audit that it lacks.
pub(super) fn foreign_database(
    contact: &Contact,
    database: Database,
    targets: &[Target],
    withheld: Option<(String, &str)>,
) -> Obstacle {
    let audit_variable = database.audit_variable();
    // Only a variable that holds a whole URL can take the value of the audit's variable.
    let is_redirectable = |target: &&Target| {
        target.is_url && target.database.is_some() && !target.variable.is_empty() && !target.is_replaced
    };
    let urls: Vec<&Target> = targets.iter().filter(is_redirectable).collect();
    let assignments: BTreeSet<String> =
        urls.iter().map(|target| format!("{}=${audit_variable}", target.variable)).collect();
    let assignments = assignments.into_iter().collect::<Vec<_>>().join(" ");
    let mut advice = vec![if let Some((program, variable)) = &withheld {
        format!(
            "The audit sets {variable}, but {program} was started without it, so a program that launches {program} \
             drops variables. Make that program pass on its environment, or start {program} directly."
        )
    } else if urls.is_empty() {
        format!("It must take that address from {audit_variable}, or from another variable in docs/jobs.md.")
    } else if urls.iter().all(|target| matches!(target.source, Source::Command | Source::Process(_))) {
        // An assignment within the command would override an `export` before it.
        format!("To use the audit's server instead, change the assignment to `{assignments}`.")
    } else {
        format!(
            "To use the audit's server instead, start --job and any --setup with `export {assignments};`."
        )
    }];
    // Some loaders let a `.env` file override the environment, which would undo that advice.
    advice.extend(targets.iter().find_map(|target| match &target.source {
        Source::File(file) if !target.variable.is_empty() && withheld.is_none() => {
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

/// Reports a refused connection from one of the audit's own servers to another.
pub(super) fn foreign_server(own: Database, contact: &Contact) -> Obstacle {
    obstacle(
        format!(
            "The audit's own {own} tried to connect to a server that the audit did not start: {contact}. The audit \
             refused the connection and stopped."
        ),
        "A foreign table, dblink, a subscription or replication leads there. Leave it out of the prepared data, or \
         replace it by an ordinary table. No flag permits such a connection.",
    )
}

/// Reports a write outside the job's view, after the job had begun its work.
pub(super) fn refused_write(path: &str) -> Obstacle {
    obstacle(
        format!(
            "The job tried to change {path}, which is outside its private copy of your files. The audit refused \
             that and stopped."
        ),
        &advice_on_write(path),
    )
}

/// Reports a failure of a job that has been kept from changing a file. The report adds the path and the advice.
pub(super) fn doubtful_failure() -> Obstacle {
    obstacle("Without that file, the job failed the audit. That does not count against it.".to_owned(), "")
}

/// Reports a signal to a process of the user's.
pub(super) fn refused_signal(target: u32, program: &str) -> Obstacle {
    obstacle(
        format!(
            "The job tried to send a signal to process {target} ({program}), which the audit did not start. The \
             audit refused that and stopped."
        ),
        "If a PID file in the job's directory names that process, remove it in --setup, which changes only a copy.",
    )
}

/// Reports the databases that the settings name, on a system where connections cannot be watched.
pub(super) fn named_databases(targets: &[Target]) -> Obstacle {
    let mut named = Vec::new();
    for setting in targets.chunk_by(|one, next| one.origin() == next.origin()) {
        let public = setting.iter().filter(|target| !target.may_be_secret);
        let addresses: Vec<String> = public.map(|target| target.address.to_string()).collect();
        let addresses = if addresses.is_empty() { "a database".to_owned() } else { addresses.join(" and ") };
        named.push(format!("{} names {addresses}", setting[0].origin()));
    }
    obstacle(
        format!("The job could reach a server that the audit did not start: {}.", named.join("; ")),
        "Unset each variable or comment it out during the audit, and let the job read DATABASE_URL or REDIS_URL.",
    )
}

/// Reports a program whose calls cannot be inspected.
pub(super) fn unreadable(program: &str, reason: &str) -> Obstacle {
    obstacle(
        format!(
            "The audit cannot see which addresses and files {program} opens, because {reason}. It refused the call."
        ),
        "Run the job as the same user as Fencepost, and as a 64-bit program.",
    )
}

/// Reports a job that opens more addresses than the verdict can name.
pub(super) fn too_many_addresses(limit: usize) -> Obstacle {
    obstacle(
        format!("The job opens more than {limit} addresses outside the audit."),
        "Give it a smaller piece of work.",
    )
}
