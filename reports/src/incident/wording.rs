//! The words for each possible cause of an incident: what it is, how to confirm it, and how to remove it.

use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::workload::Pace;
use fencepost_scenarios::internal::incident::{Diagnosis, Explanation, Incident, Suspect, Symptom};
use fencepost_scenarios::verdict::Cause;

use super::time;
use crate::mistake;
use crate::review::{answer, exact};
use crate::story::cause::needs;
use crate::story::stall::root_cause;

/// Describes an incident as a clause.
pub(super) fn incident(it: &Incident) -> String {
    let symptom = match it.symptom {
        Symptom::RanTwice => "a job ran twice",
        Symptom::TwoHolders => "two clients held the lock",
        Symptom::LostUpdate => "an update was lost",
        Symptom::Stuck => "the lock was stuck",
        Symptom::NeverRuns => "the job did not run",
    };
    let length = if it.has_recovered { "for" } else { "for at least" };
    let timing = it.apart_ns.map(|ns| format!(", {} apart", exact(ns)));
    let timing = timing.or(it.stuck_ns.map(|ns| format!(" {length} {}", exact(ns))));
    let deployment = if it.follows_deployment { ", after a deployment" } else { "" };
    format!("{symptom}{}{deployment}", timing.unwrap_or_default())
}

/// Names a cause.
pub(super) fn noun(suspect: Suspect, of: &Diagnosis) -> &'static str {
    match suspect {
        Suspect::AsGiven => "your design as it is",
        Suspect::LongJob if of.incident.symptom.is_outage() => "a slow job",
        Suspect::LongJob if of.lease_ns > 0 => "a job that outlasts the lease",
        Suspect::LongJob => "a job that outlasts its session",
        Suspect::LateNode => "a node that starts the job late",
        Suspect::NoDoneCheck => "a waiting client that repeats the job",
        Suspect::Deployment => "a deployment that stops the holder",
        Suspect::CacheCleared => "a flushed or evicted lock",
        Suspect::SharedIdentity => "a shared identity",
        Suspect::Pooler => "a connection pooler",
        Suspect::IdleConnection => "a connection that is closed while idle",
        Suspect::DifferentNames => "different lock names",
        Suspect::NoLock => "code that runs without the lock",
        Suspect::ReadBeforeLock => "a read before the lock",
        Suspect::OpenTransaction => "a lock inside an open transaction",
        Suspect::SkippedRelease => "a skipped release",
        Suspect::Hang => "a job that hangs",
        Suspect::StopsCompeting => "clients that stop competing",
        Suspect::OtherConnection => "an unlock on another connection",
        Suspect::UnbalancedReentry => "a missing unlock after re-entry",
        Suspect::HostDies => "the death of the holder's host during a job",
        Suspect::LostMessage => "a lost release or grant",
        Suspect::StalledTransaction => "a client that stops inside the lock's transaction",
        Suspect::RenewalsFail => "a holder that is cut off",
        Suspect::Pause => "a paused holder",
        Suspect::ClientClock => "a client's wrong clock",
        Suspect::ServerClock => "a jump of the server's clock",
        Suspect::ServerRestart => "a restart of the lock service",
        Suspect::Failover => "a failover",
    }
}

fn mistake_of(suspect: Suspect) -> Option<Mistake> {
    Some(match suspect {
        Suspect::DifferentNames => Mistake::DifferentNames,
        Suspect::ReadBeforeLock => Mistake::ReadBeforeLock,
        Suspect::OpenTransaction => Mistake::LockInTransaction,
        Suspect::SkippedRelease => Mistake::SkipRelease,
        Suspect::Hang => Mistake::Hang,
        Suspect::NoDoneCheck => Mistake::NoDoneCheck,
        Suspect::StopsCompeting => Mistake::StopCompeting,
        Suspect::OtherConnection => Mistake::ReleaseOnOtherConnection,
        Suspect::UnbalancedReentry => Mistake::UnbalancedReentry,
        _ => return None,
    })
}

fn is_scheduled(of: &Diagnosis) -> bool {
    of.design.row().workload.pace == Pace::AtEachTick
}

/// Returns `true` if the second client came well before the first one's lease could have ended.
fn is_within_lease(it: &Explanation, of: &Diagnosis) -> bool {
    !of.incident.symptom.is_outage() && it.sighting.from_ns < of.lease_ns / 10 * 6
}

/// Returns `true` if the second client came before the first one's job had ended.
fn meets_first_run(it: &Explanation) -> bool {
    it.sighting.from_ns < it.scenario.parameters_of(it.row.lock).work().low.unsigned_abs()
}

/// Names the timer that takes the lock from a silent holder.
fn lease(it: &Explanation, of: &Diagnosis) -> String {
    match of.lease_ns {
        0 => "the server's idle timeout".to_owned(),
        // Something other than the lease ends the grant, such as a health check.
        _ if is_within_lease(it, of) && of.design.renews() => {
            "the service waits for a silent client".to_owned()
        }
        ns if matches!(it.suspect, Suspect::Pause | Suspect::RenewalsFail) => {
            format!("the rest of its lease of {}", exact(ns as i64))
        }
        ns => format!("the lease of {}", exact(ns as i64)),
    }
}

/// Explains how a cause leads to the symptom.
pub(super) fn explanation(it: &Explanation, of: &Diagnosis) -> String {
    if of.incident.symptom.is_outage() {
        let effect = match it.sighting.to_ns {
            None => "The outage does not end by itself.".to_owned(),
            Some(ns) if it.sighting.is_too_long_for(&of.incident) => format!(
                "No job starts for up to {}, so this fits only if your outage began long before you noticed it.",
                time(ns)
            ),
            Some(ns) => format!("No job starts for up to {}.", time(ns)),
        };
        return format!("{} {effect}", of_outage(it, of));
    }
    let lease = lease(it, of);
    let text = match it.suspect {
        Suspect::AsGiven => return as_given(it, of),
        Suspect::LongJob if of.lease_ns == 0 => {
            "The server ends a session that is idle during a long job, and with it the lock."
        }
        Suspect::LongJob => {
            let doubt = if of.design.sets("work") { ", although your jobs are usually shorter" } else { "" };
            return format!(
                "Nothing renews {lease}, so another client gets the lock during a longer job{doubt}."
            );
        }
        Suspect::LateNode if meets_first_run(it) => {
            "A node whose clock or scheduler is behind gets the lock while the first run goes on."
        }
        Suspect::LateNode => {
            "The lock does not record that the job has run. A node whose clock or scheduler is behind finds it free after \
             the first run, and runs the job again."
        }
        Suspect::Deployment if it.scenario.run_config(it.row, it.seed).releases_on_sigterm() => {
            "The holder is stopped in the middle of the job. Its shutdown releases the lock, as a finally block does, and \
             the next holder starts the job again."
        }
        Suspect::Deployment => {
            "The holder is stopped in the middle of the job, and the next holder starts it again."
        }
        Suspect::CacheCleared => {
            "Redis deletes the lock's key during the job, so the next client is granted the lock."
        }
        Suspect::SharedIdentity => {
            "Both clients have the same identity, so each takes the other's lock for its own."
        }
        Suspect::DifferentNames => {
            "The clients do not use the same lock: its name, prefix, database or server differs."
        }
        Suspect::Pooler => {
            "A pooler such as PgBouncer passes the session that holds the lock to another client, which is then granted it too."
        }
        Suspect::IdleConnection => {
            "A load balancer, proxy or firewall closes the lock's connection during the job, which releases the lock."
        }
        Suspect::NoLock => "The job runs although the lock was refused, or was never requested.",
        Suspect::OpenTransaction if is_scheduled(of) || of.incident.symptom == Symptom::TwoHolders => {
            "The lock's statement joins an old transaction, in which the database's clock stands still, so the lease has \
             already expired when it is granted. A provider that starts its own transaction, such as ShedLock's for \
             JdbcTemplate, prevents this."
        }
        Suspect::RenewalsFail => {
            return format!("The holder cannot reach the lock service for longer than {lease}.");
        }
        Suspect::Pause => {
            return format!(
                "A garbage collection, a blocked thread or CPU throttling stops the holder for longer than {lease}."
            );
        }
        Suspect::ClientClock
            if is_scheduled(of)
                && it.mechanism.is_some_and(|it| matches!(it, Cause::RepeatedTick { .. })) =>
        {
            "A node whose clock is ahead runs the job early, and the others run it again on time."
        }
        Suspect::ClientClock => {
            "The lock trusts the clients' clocks, so a client whose clock is ahead takes it for expired."
        }
        Suspect::ServerClock => "The lock server's clock jumps ahead, which ends the lease early.",
        Suspect::ServerRestart => {
            "The lock service restarts without the lock, and grants it again while the holder works."
        }
        Suspect::Failover => "A replica that lacks the lock replaces the primary, and grants it again.",
        other => mistake_of(other).map_or("", mistake::cause),
    };
    text.to_owned()
}

fn as_given(it: &Explanation, of: &Diagnosis) -> String {
    let cause = it.mechanism.and_then(|it| answer::at_rest(it).or(root_cause(it).map(str::to_owned)));
    let is_freed = matches!(it.mechanism, Some(Cause::NotRenewed { .. })) && is_within_lease(it, of);
    let chain = is_freed
        .then(|| "The late holder's release then frees the next holder's lock for a third.".to_owned());
    let longest_ns = it.scenario.parameters_of(it.row.lock).work().high.unsigned_abs();
    let is_busy = of.incident.symptom.is_outage() && it.sighting.to_ns.is_some_and(|ns| ns / 2 < longest_ns);
    let cause = cause.or(is_busy.then(|| "The others wait while one of your jobs runs.".to_owned()));
    let parts =
        [Some("No fault or further mistake is needed.".to_owned()), cause, chain, needs("It", &it.settings)];
    Vec::from_iter(parts.into_iter().flatten()).join(" ")
}

fn of_outage(it: &Explanation, of: &Diagnosis) -> String {
    let keeper = match (of.lease_ns, of.design.renews()) {
        (0, _) => String::new(),
        (_, true) if matches!(it.suspect, Suspect::SkippedRelease | Suspect::Hang) => {
            " The library goes on renewing the lease.".to_owned()
        }
        _ if it.sighting.to_ns.is_some() => format!(" The others must wait for {} to expire.", lease(it, of)),
        _ => String::new(),
    };
    let text = match it.suspect {
        Suspect::AsGiven => return as_given(it, of),
        Suspect::Deployment => {
            return format!("The holder exits in the middle of a job, without releasing the lock.{keeper}");
        }
        Suspect::SkippedRelease => return format!("{}{keeper}", mistake::cause(Mistake::SkipRelease)),
        Suspect::Hang => return format!("A job never returns, while its process stays alive.{keeper}"),
        Suspect::HostDies => {
            return format!("The holder's host disappears without closing its connections.{keeper}");
        }
        Suspect::StalledTransaction => {
            "A client freezes before it commits its change to the lock's row, which then stays locked beyond the lease. If \
             its host dies instead, that lasts until TCP gives up."
        }
        Suspect::LongJob => "One job takes that long, and keeps the lock until it ends.",
        Suspect::LostMessage => {
            "A short network fault loses a release, or the response to an acquire, so a grant stays that no client uses."
        }
        Suspect::ClientClock if is_scheduled(of) => {
            "A node whose clock or time zone is ahead dates the lock in the future, so the others take it for one that is held."
        }
        Suspect::ClientClock => {
            "The clients' clocks are set back, so they take the lock for one that is still held."
        }
        Suspect::Failover => "The lock's primary dies, and the clients are slow to reach its successor.",
        Suspect::ServerRestart => {
            "The lock service restarts, and the clients are slow to obtain the lock again."
        }
        other => mistake_of(other).map_or("", mistake::cause),
    };
    text.to_owned()
}

/// Says what to look at in production.
pub(super) fn confirmation(it: &Explanation, of: &Diagnosis) -> String {
    let is_outage = of.incident.symptom.is_outage();
    let text = match it.suspect {
        Suspect::AsGiven => {
            "Check that the running processes have these settings, then repeat it with two of them."
        }
        Suspect::LongJob if is_outage => {
            "The holder logged progress throughout, and the outage ended with its job."
        }
        Suspect::LongJob | Suspect::Pause | Suspect::RenewalsFail => {
            let sign = match it.suspect {
                Suspect::LongJob => "The first job logged progress for",
                Suspect::Pause => "The first holder's log, or its GC log, shows a gap of",
                _ => "The first holder logged connection errors or failed renewals for",
            };
            return match is_within_lease(it, of) && of.design.renews() {
                true => {
                    format!("{sign} several seconds, and the service ended its session before the lease did.")
                }
                false => format!("{sign} longer than {}.", lease(it, of)),
            };
        }
        Suspect::LateNode if meets_first_run(it) => "Compare the nodes' clocks, time zones and start times.",
        Suspect::LateNode => {
            "The first run had ended when the second began. Compare the nodes' clocks, time zones and start times."
        }
        Suspect::NoDoneCheck => {
            "The second run began just as the first ended, and your acquire blocks or retries."
        }
        Suspect::Deployment if is_outage => {
            "The lock's owner is a process that no longer exists, and it dates from the rollout."
        }
        Suspect::Deployment => {
            "The first run has a start but no end in the log, and its process was stopped then."
        }
        Suspect::CacheCleared => {
            "INFO shows cmdstat_flushall, cmdstat_flushdb or evicted_keys above 0, or your deployment clears a cache on \
             this Redis."
        }
        Suspect::SharedIdentity => {
            "Compare the identity or host name that each process writes into the lock."
        }
        Suspect::DifferentNames => {
            "Log the full lock name and the server's address in each process. While both run, the store shows two locks."
        }
        Suspect::NoLock => {
            "One of the runs has no grant in the library's debug log. Look for an ignored result, or an annotation that no \
             proxy applies."
        }
        Suspect::ReadBeforeLock => {
            "Both jobs read the same value. Look for a record that is loaded or cached before the acquire."
        }
        Suspect::OpenTransaction if is_scheduled(of) || of.incident.symptom == Symptom::TwoHolders => {
            "The lock's row shows a time of acquisition well before the job's start, and its connection was idle in a \
             transaction."
        }
        Suspect::OpenTransaction => {
            "In the SQL log, BEGIN precedes the acquire, or COMMIT follows the release."
        }
        Suspect::SkippedRelease => {
            "The lock's owner is alive, but no thread is in the job, and its last run ended with an error."
        }
        Suspect::Pooler => {
            "Your database address is that of a pooler in transaction mode, as many hosted ones are."
        }
        Suspect::IdleConnection => {
            "The database logged a lost connection during the first run, whose unlock then failed."
        }
        Suspect::Hang => "A thread dump of the lock's owner shows the job waiting in one call.",
        Suspect::StopsCompeting => {
            "The lock is free or expired, and no process has asked for it since an error or a lost lock in its log."
        }
        Suspect::OtherConnection => {
            "The lock belongs to an idle pooled connection, and the unlock returned false or a warning."
        }
        Suspect::UnbalancedReentry => "The lock's owner is alive and idle, and its hold count is above 0.",
        Suspect::HostDies => {
            "The lock's owner is on a host that was shut down, preempted or disconnected then."
        }
        Suspect::LostMessage => {
            "The lock's owner logged a timeout or a connection error for an acquire or a release."
        }
        Suspect::ClientClock => {
            "Compare the clocks and time zones of the clients with the times that the lock stores."
        }
        Suspect::StalledTransaction => {
            "The clients' statements wait for a row lock, whose session is idle in a transaction."
        }
        Suspect::ServerClock => "The log of the lock server's time daemon shows a step.",
        Suspect::ServerRestart => {
            "The lock server's uptime dates from the incident, or the clients logged a reconnection."
        }
        Suspect::Failover => "The lock service's log shows a promotion at that time.",
    };
    text.to_owned()
}

/// Returns the instruction that removes a cause, if a team can. The runs without the cause have tested it.
pub(super) fn correction(suspect: Suspect) -> Option<&'static str> {
    Some(match suspect {
        Suspect::SharedIdentity => {
            "Give each process an identity of its own, such as its host name and a random suffix."
        }
        Suspect::ClientClock => "Synchronise the clients' clocks, and give them all one time zone.",
        Suspect::IdleConnection => {
            "Raise every idle timeout between the job and the database above your longest job."
        }
        Suspect::NoLock => "Run the job only if the lock was granted, on every path that starts it.",
        Suspect::CacheCleared => {
            "Keep the lock on a Redis of its own, which is not flushed and does not evict."
        }
        other => mistake::correction(mistake_of(other)?),
    })
}

/// Says what is left if no change has helped.
pub(super) fn last_resort(it: &Explanation, of: &Diagnosis) -> String {
    let cure = it
        .mechanism
        .filter(|it| !matches!(it, Cause::AwaitedExpiry | Cause::Unavailable))
        .and_then(mistake::cure);
    let advice = match (of.incident.symptom.is_outage(), cure) {
        (true, Some(cure)) => cure,
        (true, None) => "Alert on the time since the last finished job.".to_owned(),
        (false, _) => "Make the job safe to run twice (docs/storage.md).".to_owned(),
    };
    format!("No tested setting helped. {advice}")
}
