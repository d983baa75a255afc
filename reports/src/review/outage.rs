//! States how a design stalls, why its outage is long, and what shortens it.

use fencepost_scenarios::internal::describe;
use fencepost_scenarios::review::{Assessment, Condition, FaultTest, StallSource};
use fencepost_scenarios::trial::Change;
use fencepost_scenarios::verdict::{Cause, Keeper, Lapse, stuck_runs};

use super::{changes, exact, listed, table};
use crate::story::cause::needs;
use crate::story::stall::wait;

/// Returns what starts the outage of a test, or of a dead holder for `None`, as a clause that can follow "if".
pub(super) fn event(of: &Assessment, test: Option<&FaultTest>) -> String {
    let when = if of.stops_mid_operation(test) { " in the middle of a lock operation" } else { "" };
    format!("{}{when}", test.map_or("the holder's host dies", table::event))
}

/// States the liveness failure of a design, and its cause.
pub(super) fn stall(it: &Assessment) -> String {
    let effect = |is_stuck| {
        if is_stuck { "the lock stays stuck" } else { "work stalls even after the fault has ended" }
    };
    let what = match it.stall() {
        Some(StallSource::Test(test)) => {
            format!("If {}, {}.", table::event(test), effect(stuck_runs(&test.result) > 0))
        }
        Some(StallSource::Search(finding)) => {
            let example = &finding.counterexample;
            let when = match example.faults.len() {
                0 => " without any fault".to_owned(),
                _ => super::faults::condition(example),
            };
            let effect = if finding.is_stuck_lock() { effect(true) } else { "work stalls" };
            format!("A search found that {effect}{when}.")
        }
        _ => format!("If {}, the lock stays stuck.", event(it, None)),
    };
    what + &cause(it)
}

/// Returns a sentence with a leading space on the cause of the design's worst outage, or nothing if that is unknown.
pub(super) fn cause(it: &Assessment) -> String {
    let needed = it.outage_remedy.iter().flat_map(|remedy| remedy.needed_settings());
    // The lease has a sentence of its own, and the rest of a scenario's settings are not the team's.
    let own = Vec::from_iter(
        needed.filter(|own| it.design.sets(&own.given.name) && own.given.name != "lease").cloned(),
    );
    let timers = Some(it.outage_timers()).filter(|timers| own.is_empty() && !timers.is_empty());
    let timers = timers.map(|timers| format!(" Its length depends on {}.", listed(timers.iter().cloned())));
    mechanism(it) + &timers.or_else(|| needs(" That", &own)).unwrap_or_default()
}

fn mechanism(it: &Assessment) -> String {
    let Some(remedy) = &it.outage_remedy else {
        let skip = " A client times the lease from its own first attempt, so it skips that tick however old the lease is.";
        return if it.skips_tick { skip } else { "" }.to_owned();
    };
    // A client that cannot do without a dead server leaves grants behind, but they are not what stops it.
    let worst = it.outages().into_iter().max_by_key(|(_, outage)| *outage);
    let needs_dead_server = it.stall().is_none()
        && worst.is_some_and(|(test, outage)| outage.is_open && test.and_then(|test| test.loss()).is_some());
    if needs_dead_server && !matches!(remedy.cause, Cause::MissingReplica | Cause::Known(_)) {
        return String::new();
    }
    let blocker = remedy.stall.as_ref().and_then(|it| it.blocker);
    let text = match (remedy.cause, blocker.map(|it| (it.lapse, it.keeper))) {
        (Cause::AwaitedExpiry, Some((Lapse::ReleaseUndone, _))) => {
            "The server loses a release, so the other clients wait for that lease to expire."
        }
        (Cause::AwaitedExpiry, Some((_, Keeper::Lease(ns)))) => {
            let is_timed_by_waiters = it.design.row().lock.profile().is_timed_by_waiters;
            let failover = it.design.row().lock.profile().failover_setting.map(|it| it.0);
            let is_failover = |it: &Change| matches!(it, Change::Set(name, _) if Some(*name) == failover);
            let late = match remedy.fixes.first() {
                // A shorter lease alone has helped less, or not at all.
                Some(best) if best.parts().iter().any(is_failover) => " They also wait for the failover.",
                _ if is_timed_by_waiters => " Each client times that lease itself, which can take longer.",
                _ => "",
            };
            return format!(
                " The other clients must wait for a lease of {} to expire.{late}",
                exact(ns as i64)
            );
        }
        (Cause::AwaitedExpiry, _) => "An unused grant stays in force for longer than its lease.",
        (Cause::OrphanRenewal, Some((Lapse::Unclaimed, _))) => {
            "The client's watchdog keeps renewing a grant that the application never received."
        }
        (Cause::PooledSession, _) => describe(Cause::OtherConnection).unwrap_or_default(),
        (Cause::NotRenewed { .. }, _) => "The lease is not renewed, so each attempt at the job is aborted.",
        (Cause::Unavailable, _) if it.stall().is_none() => {
            "In that time, no client reaches a server that can grant the lock."
        }
        (cause, _) => return describe(cause).map(|text| format!(" {text}")).unwrap_or_default(),
    };
    format!(" {text}")
}

/// Explains the long outage that a passing design has after a holder dies, and names the change that shortened it.
pub(super) fn advice(it: &Assessment) -> Option<String> {
    let is_accepted = !it.needs_fix() && it.conditions().contains(&Condition::OutageAccepted);
    let remedy = is_accepted.then_some(it.outage_remedy.as_ref())?;
    let fix = remedy.and_then(|it| it.fixes.first().zip(it.outages_ns.first())).map(|(fix, ns)| {
        format!(
            " To shorten that, {} ({}). One simulated crash then cost {}. Review that change first.",
            changes::action(it.design.row().lock, fix),
            changes::flags(fix.parts()),
            wait(*ns)
        )
    });
    Some((cause(it) + &fix.unwrap_or_default()).trim_start().to_owned()).filter(|it| !it.is_empty())
}
