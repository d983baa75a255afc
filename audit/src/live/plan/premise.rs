//! Refuses a scenario whose faults could run, but whose point a real run would miss.
//!
//! The real client replaces the scenario's locks. That loses nothing if the scenario compares several systems, since it
//! is then about its faults. A scenario of one system can also rest on its servers, or on the way a lock is used.

use fencepost_models::client::lock::{ClientMisuse, DataPlacement, LockInfo};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::parameters::{Origin, Parameter};

use super::faults::is_client_side;
use crate::error::Error;
use crate::subject::Subject;

/// The family that scenarios use for any lease.
const GENERIC_FAMILY: &str = "redis";
/// The remedy for a built-in scenario, which the user cannot edit.
const BUILTIN_REMEDY: &str =
    "`fencepost list scenarios` shows which scenarios run live, and on which servers";

/// Fails if the premise cannot be reproduced. Otherwise lists the parts of it that do not run in `omitted`.
pub(super) fn check(scenario: &Scenario, subject: &Subject, omitted: &mut Vec<String>) -> Result<(), Error> {
    let locks: Vec<&LockInfo> = scenario.locks.iter().copied().filter(|lock| !lock.is_unlocked()).collect();
    let Some(family) = locks.first().map(|lock| lock.family) else { return Ok(()) };
    if locks.iter().any(|lock| lock.family != family) {
        return Ok(());
    }
    let refuse = |reason: String, remedy: &str| {
        Err(Error::Refused(format!(
            "{}: its premise cannot be reproduced live: {reason}\n{remedy}",
            scenario.argument
        )))
    };
    if let Some((lock, usage)) = locks.iter().find_map(|lock| Some((lock.name, unsupported_usage(lock)?))) {
        let remedy = format!("to run only its faults, remove {lock} from `locks`");
        return refuse(
            format!("with the lock {lock}, {usage}"),
            if scenario.is_builtin() { BUILTIN_REMEDY } else { &remedy },
        );
    }

    let starts_family = subject.server.is_some() && subject.model().family == family;
    let is_foreign_setting = |parameter: &&Parameter| {
        let is_supported = subject.server.is_some()
            && subject.model().family.settings.iter().any(|setting| setting.name == parameter.name);
        parameter.origin == Origin::File
            && parameter.known().is_some_and(|known| known.family.is_some())
            && !is_supported
    };
    let settings: Vec<String> = scenario
        .parameters
        .iter()
        .filter(is_foreign_setting)
        .map(|parameter| format!("{}={}", parameter.name, parameter.written))
        .collect();
    // The family's plain lock has the family's name.
    let variants: Vec<&str> =
        locks.iter().map(|lock| lock.name).filter(|name| *name != family.name).collect();
    // A portable scenario needs no particular server. An adapter's own service may be of any family.
    let is_portable = (family.name == GENERIC_FAMILY || subject.server.is_none() && variants.is_empty())
        && settings.is_empty()
        && scenario.faults.iter().all(is_client_side);
    let lock_with_data = locks.iter().find(|lock| lock.data == DataPlacement::WithLock);
    // The author of a file may want its faults on any server, and is told what is missing.
    if scenario.is_builtin() {
        if let Some(lock) = lock_with_data {
            let reason =
                "the lock's server also stores and guards the data, which a live run keeps in its own ledger";
            return refuse(format!("with the lock {}, {reason}", lock.name), BUILTIN_REMEDY);
        }
        if !starts_family && !is_portable {
            let server = subject.server.map_or("none", |kind| kind.name());
            return refuse(
                format!("it is about {}, which --server {server} does not start", family.name),
                BUILTIN_REMEDY,
            );
        }
    }
    omitted.extend(
        lock_with_data
            .map(|lock| format!("the data of {} (the ledger is outside the lock's server)", lock.name)),
    );
    omitted.extend(settings.iter().map(|setting| format!("{setting} (a setting of another server)")));
    if !variants.is_empty() {
        omitted.push(format!("the behaviour of {} (the real client has its own)", variants.join(", ")));
    }
    Ok(())
}

/// Describes a way of using a lock that no adapter can reproduce, because Fencepost configures the clients and runs
/// their jobs.
fn unsupported_usage(lock: &LockInfo) -> Option<&'static str> {
    Some(match lock.misuse {
        Some(ClientMisuse::AnotherName) => {
            "one client uses another lock name, but a live run gives all the same"
        }
        Some(ClientMisuse::ReadsFirst) => {
            "a client reads before it acquires the lock, but a live run reads under it"
        }
        _ if lock.profile().has_pooler => "clients connect through a pooler, which a live run does not start",
        _ if lock.has_stale_address() => {
            "one client has the primary's address, but a live run gives all those of the Sentinels"
        }
        _ => return None,
    })
}
