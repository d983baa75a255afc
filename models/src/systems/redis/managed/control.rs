//! The control plane of a managed service, which follows the steps of the ElastiCache guide:
//!
//! 1. Detect that the primary has failed, and take it offline.
//! 2. Promote the replica with the least lag.
//! 3. Point the endpoint's DNS name at it.
//! 4. Make every other node its replica.
//! 5. Launch a new replica in place of a node that stays down.
//!
//! Deviation: only one node is replaced, and only under `min-replicas-to-write`, where the lock can wait for it.

use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId, World};
use futures_util::future::join_all;

use super::Platform;
use crate::base::fault_targets::ALL_NODES;
use crate::base::rpc::{Replied, Rpc};
use crate::base::setting::{Setting, Settings};
use crate::recording::inspection::ServerState;
use crate::recording::lull::Lull;
use crate::systems::redis::sentinel::{ADMINISTRATION, Info, Request, Response};

pub(super) const DETECTION: Setting = Setting::duration(
    "managed_detection",
    Duration::from_secs(10),
    "time without a response before a managed Redis service replaces its primary",
)
.with_detail("Assumption: the vendor does not publish it. A primary that restarts sooner stays the primary.");
pub(super) const PROMOTION: Setting = Setting::duration(
    "managed_promotion",
    Duration::from_secs(3),
    "time that a managed Redis service takes to promote a replica",
)
.with_detail("Assumption: the vendor says \"a few seconds\".");
pub(in crate::systems::redis) const DNS_DELAY: Setting = Setting::duration(
    "managed_dns_delay",
    Duration::from_secs(5),
    "time after a promotion in which clients still resolve the endpoint to the old primary",
)
.with_detail("Assumption. It includes the client's DNS cache, for which the vendor advises 5 to 10 s.");
pub(super) const REPLACEMENT: Setting = Setting::duration(
    "managed_replacement",
    Duration::from_secs(300),
    "time for which a managed Redis node is down before a new replica starts in its place",
)
.with_detail("Assumption: the vendor gives no time. It takes effect only with redis_min_replicas.");

/// The interval and the timeout of health checks, which is also an assumption.
const CHECK: Duration = Duration::from_secs(1);

/// The time after which a reboot counts as a failure. It is an assumption, but no service waits for ever.
const REBOOT_MAX: Duration = Duration::from_secs(120);

/// Adds the control plane. If `replacement` is set, the last of `servers` is launched once another has been down that long.
pub(super) fn add(
    world: &mut World,
    platform: &Rc<Platform>,
    servers: Vec<NodeId>,
    replacement: Option<Duration>,
    settings: &Settings,
) {
    let (platform, timers) =
        (platform.clone(), [DETECTION, PROMOTION, DNS_DELAY].map(|setting| settings.duration(&setting)));
    Lull::of_world(&world.probe()).stop_heartbeats_after(timers.iter().sum::<Duration>() + 15 * CHECK);
    world.add_node("controller", move |node| {
        supervise(node, platform.clone(), servers.clone(), timers, replacement)
    });
}

async fn supervise(
    node: Node,
    platform: Rc<Platform>,
    servers: Vec<NodeId>,
    [detection, promotion, dns_delay]: [Duration; 3],
    replacement: Option<Duration>,
) {
    node.enter_role(ALL_NODES.name);
    node.expose(&platform, |platform, state: &mut ServerState| {
        state.role =
            Some(if platform.dns.get() == platform.primary.get() { "monitoring" } else { "failing over" });
    });
    let links = Vec::from_iter(
        servers.iter().map(|server| (*server, Rpc::new(&node, *server, ADMINISTRATION, CHECK).background())),
    );
    let lull = Lull::of(&node);
    let (mut seen, mut published) = (lull.stopwatch(&node), platform.dns.get());
    let mut responded_ns = node.monotonic_ns();
    let mut short_since_ns = None;
    loop {
        let primary = platform.primary.get();
        let infos = join_all(
            links.iter().map(|(id, link)| check(link, Some(primary).filter(|primary| primary != id))),
        )
        .await;
        let responses = || servers.iter().zip(&infos).filter_map(|(id, info)| Some((*id, (*info)?)));
        let is_up = responses().any(|(id, _)| id == primary);
        if is_up {
            responded_ns = node.monotonic_ns();
        }
        let is_rebooting = platform.is_rebooting.get()
            && Duration::from_nanos(node.monotonic_ns() - responded_ns) < REBOOT_MAX;
        if is_up || is_rebooting {
            seen = lull.stopwatch(&node);
        }
        if is_up && std::mem::replace(&mut published, primary) != primary {
            let (platform, delay) = (platform.clone(), node.idle(dns_delay));
            node.spawn(async move {
                delay.await;
                platform.publish(primary);
            });
        }
        // The replacement is the last server, and is silent until it is launched.
        let is_short = !platform.has_replacement.get() && infos.iter().rev().skip(1).any(Option::is_none);
        short_since_ns = is_short.then(|| short_since_ns.unwrap_or(node.monotonic_ns()));
        let until_launch = replacement.zip(short_since_ns).map(|(delay, since_ns)| {
            delay.saturating_sub(Duration::from_nanos(node.monotonic_ns() - since_ns))
        });
        if until_launch.is_some_and(|delay| delay.is_zero()) {
            platform.has_replacement.set(true);
            platform.launch.notify_all();
            lull.end();
            lull.await_detection();
        }
        let is_overdue = !is_up && lull.elapsed(&node, seen) >= detection;
        let replicas = responses().filter(|(_, info)| info.follows.is_some());
        match replicas.rev().max_by_key(|(_, info)| info.offset).filter(|_| is_overdue && !is_rebooting) {
            Some((best, _)) => {
                platform.designate(best);
                node.idle(promotion).await;
                seen = lull.stopwatch(&node);
            }
            None => lull.idle_at_most(&node, CHECK, || until_launch).await,
        }
    }
}

/// Returns a node's status, and corrects its role if it does not follow `primary`. `None` stands for being the primary.
async fn check(link: &Rpc<Request, Response>, primary: Option<NodeId>) -> Option<Info> {
    let Ok(Replied { reply: Response::Info(info), .. }) = link.call(Request::Info).await else { return None };
    if info.follows.map(|link| link.primary) != primary {
        // The next check repeats this if it fails.
        let _ = link.call(Request::ReplicaOf(primary)).await;
    }
    Some(info)
}
