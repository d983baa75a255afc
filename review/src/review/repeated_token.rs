//! Provokes the first step of a counterexample in which two holders have the same token.
//!
//! Random faults often make a token fall, which a fence survives. Only an exact repeat defeats it, and each source of
//! tokens repeats in its own way:
//!
//! ```text
//! a clock                   -> the next holder's clock is behind by the time between the two grants
//! a read after the grant    -> the first holder is suspended, and then reads the next holder's token
//! a replicated counter      -> the only server that is left has missed the first grant
//! ```

use fencepost_checker::history::{Event, F, TokenOrigin};
use fencepost_input::quantity::{MS, SECOND};
use fencepost_models::catalogue::targets::{AFTER_ACQUIRE, GRANT, WAITER};
use fencepost_models::harness::run::run_compact;
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::aimed::all_servers;
use super::steering::{TAKEOVER_NS, overlap, write_sent_ns};
use crate::hunt::Hunt;
use crate::hunt::trial::{HuntTrial, Knob};

/// The monotonic clock of a suspended machine stands still.
const SUSPENDED_CLOCK: FaultKind = FaultKind::ClockRate { wall_ppm: 0, monotonic_ppm: -999_999 };

/// Returns trials in which two holders may have the same token, and both read before either writes.
pub(super) fn trials(hunt: &Hunt) -> Vec<HuntTrial> {
    let pair = hunt.two_clients();
    let header = run_compact(&hunt.config(&pair)).header;
    match header.locks[0].tokens {
        TokenOrigin::Clock => Vec::from_iter(align_clocks(hunt, &pair)),
        TokenOrigin::Apart => Vec::from_iter(suspend_after_grant(hunt, &pair)),
        _ if hunt.row().lock.profile().has_async_replicas => {
            let series = format!("{}-", hunt.row().lock.family.fault_targets.nodes[0].name);
            let servers = Vec::from_iter(header.nodes.into_iter().filter(|node| node.starts_with(&series)));
            promote_stragglers(hunt, &pair, &servers)
        }
        _ => Vec::new(),
    }
}

/// Sets the next holder's clock back by the difference between the two tokens, which count milliseconds.
fn align_clocks(hunt: &Hunt, base: &HuntTrial) -> Option<HuntTrial> {
    let mut trial = overlap(hunt, base, 1, false)?;
    let output = run_compact(&hunt.config(&trial));
    let mut grants = output.entries.iter().filter_map(|entry| match &entry.event {
        Event::Ok(op) if op.f == F::Acquire => Some((op.worker, op.token? as i64)),
        _ => None,
    });
    let ((_, stale_token), (next_holder, next_token)) = (grants.next()?, grants.next()?);
    trial.faults.push(Fault {
        kind: FaultKind::ClockStep { by_ns: (stale_token - next_token).checked_mul(MS)? },
        target: Target::Node(output.header.workers[next_holder.0 as usize].name.clone()),
        trigger: Trigger::Time { ns: MS },
        duration_ns: None,
    });
    hunt.if_valid(trial)
}

/// Suspends the first holder before it reads its token, until the next holder has the lock.
fn suspend_after_grant(hunt: &Hunt, base: &HuntTrial) -> Option<HuntTrial> {
    let suspension = |ns| {
        let when = Trigger::Point { name: AFTER_ACQUIRE.to_owned(), passing: 1 };
        let target = Target::Role(WAITER.to_owned());
        let fault =
            |kind| Fault { kind, target: target.clone(), trigger: when.clone(), duration_ns: Some(ns) };
        hunt.if_valid(HuntTrial { faults: vec![fault(SUSPENDED_CLOCK), fault(PAUSE)], ..base.clone() })
    };
    let first_grant_ns = |trial: &HuntTrial| {
        let entries = run_compact(&hunt.config(trial)).entries;
        let grant =
            entries.iter().find(|entry| matches!(&entry.event, Event::Ok(op) if op.f == F::Acquire))?;
        Some(grant.time_ns as i64)
    };
    // A first run measures when the next holder gets the lock, by leaving the first one suspended until long after
    // that.
    let endless = suspension(4 * base[Knob::Lease].high + TAKEOVER_NS)?;
    let mut trial = suspension(first_grant_ns(&endless)? - first_grant_ns(base)? + 100 * MS)?;
    // Otherwise its next renewal or its monitor would report the loss before it writes.
    trial.faults.push(Fault {
        kind: FaultKind::Cut { to: all_servers(), both_ways: true },
        target: Target::Role("holder".to_owned()),
        trigger: Trigger::Event { name: GRANT.to_owned(), occurrence: 2, after_ns: 0 },
        duration_ns: Some(base[Knob::Work].high + SECOND),
    });
    hunt.if_valid(trial)
}

/// Returns trials in which each server in turn misses the first grant, and then replaces all the others.
fn promote_stragglers(hunt: &Hunt, base: &HuntTrial, servers: &[String]) -> Vec<HuntTrial> {
    let mut trials = Vec::new();
    for straggler in servers {
        // The absence of a primary must outlast a failover. A replica that is away for so long may not stand for
        // election.
        for absence_ns in [SECOND, TAKEOVER_NS] {
            trials.extend(promote_straggler(hunt, base, servers, straggler, absence_ns));
        }
    }
    trials
}

/// Isolates `straggler` until the first write, and then cuts the power of all other servers. The first holder starts
/// once the straggler has been isolated for `absence_ns`.
fn promote_straggler(
    hunt: &Hunt,
    base: &HuntTrial,
    servers: &[String],
    straggler: &str,
    absence_ns: i64,
) -> Option<HuntTrial> {
    // Replication has begun by then.
    const START_NS: i64 = 10 * SECOND;
    let fault = |kind, node: &str, from_ns, until_ns: i64| Fault {
        kind,
        target: Target::Node(node.to_owned()),
        trigger: Trigger::Time { ns: from_ns },
        duration_ns: Some(until_ns - from_ns),
    };
    // The times depend on that of the first write. The next holder starts last, because failed attempts use up tokens.
    let schedule = |write_ns: i64| {
        let mut faults = vec![
            fault(FaultKind::Isolate, straggler, START_NS, write_ns),
            fault(FaultKind::Kill, "client-1", 1, START_NS + absence_ns),
            fault(FaultKind::Kill, "client-2", 1, write_ns + 2 * TAKEOVER_NS),
        ];
        let others = servers.iter().filter(|server| *server != straggler);
        faults.extend(
            others.map(|server| fault(FaultKind::PowerOff, server, write_ns, write_ns + TAKEOVER_NS)),
        );
        hunt.if_valid(HuntTrial { faults, ..base.clone() })
    };
    let write_ns = write_sent_ns(hunt, &schedule(START_NS + absence_ns + TAKEOVER_NS)?, 1)?;
    overlap(hunt, &schedule(write_ns + MS)?, 1, false)
}
