//! Plans the part of the systematic pass that places faults at a client's requests and responses.
//!
//! Two small runs without a fault list their messages, and each of those gets single faults. Some code runs only after
//! a fault, such as a retry or a takeover. So the runs are repeated with an *opening* fault, and each message on a new
//! path gets a second one. A few races need exact timing, and have trials of their own.

use fencepost_checker::history::F;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{MS, SECOND, Span, nanos};
use fencepost_models::base::fault_targets::CLIENTS;
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_scenarios::definition::fault::scene::Scene;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::model::FaultModel;
use super::paths::{Paths, Site, work_until_renewal_ns};
use super::space::{DELAYS_PER_WAIT, Space};
use super::trial::{HuntTrial, Knob, is_at_message};

/// The number of seeds in which a whole cluster loses power at a commit. Chance decides what each disk keeps.
const BLACKOUT_SEEDS: u64 = 4;

/// The number of seeds in which a release meets a renewal without a fault. Chance decides the order of their messages.
const RACE_SEEDS: u64 = 16;

/// The greatest number of jobs per client in the run of short jobs.
const SHORT_JOBS_MAX: i64 = 10;

/// The number of requests in a row that a cut makes time out, at most, before it lets the next one through.
const RETRIES_MAX: i64 = 5;

/// The time after which Linux has given up on closing a connection, so that the peer never learns of its end.
const ORPHANED_NS: i64 = 120 * SECOND;

/// The trials that place faults at messages.
pub(super) struct AtMessages {
    /// The trials with a single fault, and the blackouts and races.
    pub singles: Vec<HuntTrial>,
    /// The trials with a second fault, at a message that follows the first.
    pub pairs: Vec<HuntTrial>,
}

/// The durations of a fault, in nanoseconds.
#[derive(Clone, Copy)]
struct Sizes {
    /// Long enough for a rival to act, but too short for the client to notice.
    within_timeout: i64,
    /// Long enough for a request to time out.
    past_timeout: i64,
    /// Long enough for a lease to expire.
    past_lease: i64,
    /// Long enough to outlast the lease, the timeout and the service's timers in sequence.
    past_all: i64,
    /// Long enough for the network to lose a message for good.
    lost: i64,
}

struct Planner<'a> {
    space: &'a Space,
    model: &'a FaultModel,
    scene: Scene,
    sizes: Sizes,
}

impl AtMessages {
    pub fn new(space: &Space, model: &FaultModel) -> AtMessages {
        let baseline = space.baseline(0);
        let [timeout, lease] = [Knob::Timeout, Knob::Lease].map(|knob| baseline[knob].low);
        let past_all = space.horizon_ns(&baseline);
        let keeps_sessions = space.row.lock.profile().keepalive_setting.is_some();
        let sizes = Sizes {
            within_timeout: timeout.min(lease) * 4 / 5,
            past_timeout: timeout * 6 / 5,
            past_lease: lease * 6 / 5,
            past_all,
            lost: if keeps_sessions { past_all.max(ORPHANED_NS) } else { past_all },
        };
        let planner = Planner { space, model, scene: Scene::of_row(space.row), sizes };
        let (mut paths, mut singles, mut openings) = (Paths::default(), Vec::new(), Vec::new());
        let loads = planner.loads();
        for load in &loads {
            let sites = paths.explore(space, load);
            singles.extend(planner.trials(load, sites.iter().flat_map(|site| planner.faults(site, true))));
            singles.extend(sites.iter().flat_map(|site| planner.blackouts(load, site)));
            openings.extend(planner.trials(load, planner.openings(&sites)));
        }
        let [_, long] = &loads;
        singles.extend(planner.release_races(long));
        singles.extend((0..RACE_SEEDS).filter_map(|seed| planner.calm_release_race(long, seed)));
        singles.extend(planner.takeover_races(long));
        let mut pairs = planner.late_renewals(long);
        for opening in &openings {
            let sites = paths.explore(space, opening);
            singles.extend(planner.longer_cuts(opening, &sites));
            let seconds = sites.iter().flat_map(|site| planner.faults(site, false));
            pairs.extend(planner.trials(opening, seconds));
        }
        AtMessages { singles, pairs }
    }
}

/// Returns `true` if a whole cluster loses power at a response, and the server that sent it is the last to return.
pub(crate) fn is_blackout(faults: &[Fault]) -> bool {
    matches!(faults, [first, second] if first.trigger == second.trigger && is_at_message(first)
        && faults.iter().all(|fault| fault.kind == FaultKind::PowerOff))
}

fn client() -> Target {
    Target::Role(CLIENTS.all.expect("the clients have a role").name.to_owned())
}

fn fault(kind: FaultKind, target: Target, when: &Trigger, lasts_ns: i64) -> Fault {
    Fault { kind, target, trigger: when.clone(), duration_ns: Some(lasts_ns) }
}

/// Returns a fault on the first holder, as it begins to work.
fn at_work(what: FaultKind, lasts_ns: i64) -> Fault {
    let work = Trigger::Point { name: "work".to_owned(), passing: 1 };
    fault(what, Target::Role("holder".to_owned()), &work, lasts_ns)
}

impl Planner<'_> {
    /// Returns a run of short jobs, and one whose jobs outlast a failed renewal and the expiry that follows.
    fn loads(&self) -> [HuntTrial; 2] {
        let (mut short, mut long) = (self.space.baseline(0), self.space.baseline(0));
        // A rival must still hold the lock when a client reacts to a timeout, so this is not left to chance.
        let work_ns = short[Knob::Work].high.min(self.sizes.past_timeout * 5 / 2).max(short[Knob::Work].low);
        self.space.set(&mut short, Knob::Work, Span::exactly(work_ns));
        // If the user has fixed a shorter job, several of them keep the lock as busy.
        let busy_ns = work_ns.max(self.sizes.past_timeout * 5 / 2);
        let jobs = (busy_ns / short[Knob::Work].high.max(1)).clamp(1, SHORT_JOBS_MAX);
        self.space.set(&mut short, Knob::Jobs, Span::exactly(jobs));
        self.space.set(&mut long, Knob::Jobs, Span::exactly(1));
        self.space.set(&mut long, Knob::Clients, Span::exactly(2));
        self.space.set(&mut long, Knob::Work, Span::exactly(self.sizes.past_all));
        // The numbers of the messages depend on the delay, so it must not depend on the faults.
        for trial in [&mut short, &mut long] {
            self.space.pace_retries_for(trial, self.sizes.past_timeout * 5);
        }
        [short, long]
    }

    /// Returns the trials in which a job ends during a delayed renewal, alone and with a delay in the release as well.
    fn release_races(&self, long: &HuntTrial) -> Vec<HuntTrial> {
        let Some(work_ns) = work_until_renewal_ns(self.space, long) else { return Vec::new() };
        let mut load = long.clone();
        let work_ns = (work_ns + self.sizes.within_timeout / 2) / MS * MS;
        self.space.set(&mut load, Knob::Work, Span::exactly(work_ns));
        let singles = self.with_each_delayed(&load, F::Renew);
        let pairs =
            Vec::from_iter(singles.iter().flat_map(|trial| self.with_each_delayed(trial, F::Release)));
        [singles, pairs].concat()
    }

    /// Returns a trial without a fault in which the release begins just after a renewal. A fault would excuse the wait
    /// for a lock that this race leaves behind, so an uneven latency has to reorder the messages.
    fn calm_release_race(&self, long: &HuntTrial, seed: u64) -> Option<HuntTrial> {
        let mut trial = HuntTrial { seed, ..long.clone() };
        let Span { low, high } = long[Knob::Latency];
        let high = high.max(self.sizes.within_timeout / DELAYS_PER_WAIT);
        self.space.set(&mut trial, Knob::Latency, Span { low, high });
        let work_ns = work_until_renewal_ns(self.space, &trial)?;
        self.space.set(&mut trial, Knob::Work, Span::exactly((work_ns / MS + 1) * MS));
        Some(trial)
    }

    /// Returns the trials in which a holder renews just before its lease ends, and a delay lets a rival in meanwhile.
    fn takeover_races(&self, long: &HuntTrial) -> Vec<HuntTrial> {
        let (mut load, lease_ns) = (long.clone(), long[Knob::Lease].low);
        self.space.set(&mut load, Knob::Work, Span::exactly(lease_ns * 6 / 5));
        self.space.set(&mut load, Knob::Retry, self.space.baseline(0)[Knob::Retry]);
        let late = self.trials(&load, [at_work(PAUSE, lease_ns - self.sizes.within_timeout / 4)]);
        late.iter().flat_map(|trial| self.with_each_delayed(trial, F::Renew)).collect()
    }

    /// Returns the trials in which a renewal arrives shortly before the next one, which may then skip its write, and
    /// the link fails afterwards.
    fn late_renewals(&self, long: &HuntTrial) -> Vec<HuntTrial> {
        let Some(period) = self.space.config(long).renew_every() else { return Vec::new() };
        let renewal_requests = |trial: &HuntTrial| {
            let mut sites = Paths::default().explore(self.space, trial);
            sites.retain(|site| site.f == F::Renew && site.is_request && site.is_in_first_tenure);
            sites
        };
        let Some(write) = renewal_requests(long).pop() else { return Vec::new() };
        // The next renewal is due one period after this one has timed out.
        let due_ns = long[Knob::Timeout].low + nanos(period);
        let lease_ns = long[Knob::Lease].low;
        let delays_ns = [lease_ns / 12, lease_ns / 6].map(|early_ns| (due_ns - early_ns) / MS * MS);
        let delays = delays_ns.into_iter().filter(|ns| *ns > 0).map(|ns| self.delay(&write, ns));
        let mut trials = Vec::new();
        for late in self.trials(long, delays) {
            let sites = renewal_requests(&late);
            trials.extend(self.trials(&late, sites.iter().map(|site| self.cut(site, self.sizes.past_all))));
        }
        trials
    }

    /// Returns a fault that cuts the client off from all servers at a message.
    fn cut(&self, site: &Site, ns: i64) -> Fault {
        let (_, servers) = self.servers(site);
        fault(FaultKind::Cut { to: servers, both_ways: true }, client(), &site.when, ns)
    }

    /// Returns `base` with a brief delay of each message that the first holder exchanges in an operation.
    fn with_each_delayed(&self, base: &HuntTrial, f: F) -> Vec<HuntTrial> {
        let sites = Paths::default().explore(self.space, base);
        let own = sites.iter().filter(|site| site.f == f && site.is_in_first_tenure);
        self.trials(base, own.map(|site| self.delay(site, self.sizes.within_timeout)))
    }

    /// Returns a fault that holds a message back.
    fn delay(&self, site: &Site, ns: i64) -> Fault {
        let (server, _) = self.servers(site);
        let (from, to) = if site.is_request { (client(), server) } else { (server, client()) };
        fault(FaultKind::HoldMessage { to }, from, &site.when, ns)
    }

    /// Returns a cut that ends at each later attempt of the operation that it interrupts, so that its last resort runs.
    fn longer_cuts(&self, opening: &HuntTrial, sites: &[Site]) -> Vec<HuntTrial> {
        let Some(cut) = opening.faults.first() else { return Vec::new() };
        let is_retried = sites.iter().any(|site| site.is_retry && site.is_request);
        if !is_retried || !matches!(cut.kind, FaultKind::Cut { .. }) {
            return Vec::new();
        }
        let lasting = |retries| {
            let duration_ns = Some(self.sizes.past_timeout + retries * opening[Knob::Timeout].low);
            HuntTrial { faults: vec![Fault { duration_ns, ..cut.clone() }], ..opening.clone() }
        };
        (1..RETRIES_MAX).map(lasting).collect()
    }

    /// Returns one trial for each of the faults that the hunt may inject, which adds it to those of `base`.
    fn trials(&self, base: &HuntTrial, faults: impl IntoIterator<Item = Fault>) -> Vec<HuntTrial> {
        let with = |fault| HuntTrial { faults: [&base.faults[..], &[fault]].concat(), ..base.clone() };
        let is_allowed = |fault: &Fault| {
            base.faults.len() < self.model.max_faults && self.model.allows(fault, self.space.row)
        };
        distinct(faults).into_iter().filter(is_allowed).map(with).collect()
    }

    /// Returns the faults to try at a message. `alone` is `false` for the second fault of a pair, which gets fewer
    /// sizes and is never a crash or a pause.
    fn faults(&self, site: &Site, alone: bool) -> Vec<Fault> {
        let Sizes { within_timeout, past_timeout, past_lease, past_all, lost } = self.sizes;
        let (server, servers) = self.servers(site);
        let delays: &[i64] = if alone {
            &[within_timeout, past_timeout, past_lease, past_all]
        } else {
            &[within_timeout, past_lease]
        };
        let mut faults = Vec::from_iter(delays.iter().map(|ns| self.delay(site, *ns)));
        if !alone {
            faults.push(self.cut(site, past_all));
            return faults;
        }
        faults.extend(
            [past_timeout, if site.is_request { lost } else { past_all }].map(|ns| self.cut(site, ns)),
        );
        let mut add = |what: FaultKind, target: &Target, sizes: &[i64]| {
            faults.extend(sizes.iter().map(|ns| fault(what.clone(), target.clone(), &site.when, *ns)));
        };
        if site.is_request {
            add(PAUSE, &client(), &[past_lease, past_all]);
            add(FaultKind::Kill, &client(), &[within_timeout, past_all]);
        } else if site.f != F::Read {
            // What the server has acknowledged must survive a restart, and a failover.
            for target in [server, servers] {
                add(FaultKind::PowerOff, &target, &[within_timeout, past_all]);
            }
        }
        faults
    }

    /// Returns the trials in which a cluster loses power at a commit, and a replica takes over with what it has on
    /// disk.
    fn blackouts(&self, load: &HuntTrial, site: &Site) -> Vec<HuntTrial> {
        let (server, servers) = self.servers(site);
        if site.is_request || !site.is_settled_commit || server == servers {
            return Vec::new();
        }
        let power_off = |target, ns| fault(FaultKind::PowerOff, target, &site.when, ns);
        let mut trials = Vec::new();
        // The server that has responded stays down, and the others return soon.
        for first in self.trials(load, [power_off(server, self.sizes.past_all)]) {
            for both in self.trials(&first, [power_off(servers.clone(), self.sizes.within_timeout)]) {
                trials.extend((0..BLACKOUT_SEEDS).map(|seed| HuntTrial { seed, ..both.clone() }));
            }
        }
        trials
    }

    /// Returns the first faults of the pairs. A lost message leads to a retry, and a stopped holder to a takeover.
    fn openings(&self, sites: &[Site]) -> Vec<Fault> {
        let Sizes { past_timeout, past_all, .. } = self.sizes;
        let mut faults = Vec::new();
        for site in sites.iter().filter(|site| site.is_in_first_tenure) {
            faults.push(self.cut(site, past_timeout));
            // Unlike a cut, this lets a retry through, and the original stays lost until the lease is over.
            faults.extend(site.is_request.then(|| self.delay(site, past_all)));
        }
        [FaultKind::Kill, PAUSE].map(|what| at_work(what, past_all)).into_iter().chain(faults).collect()
    }

    /// Returns the server of a message, and all servers of its cluster. Outside a cluster, both are the same node.
    ///
    /// A cluster's server is named by its role, which also fits other seeds.
    fn servers(&self, site: &Site) -> (Target, Target) {
        let node = Target::Node(site.server.clone());
        let Some((group, series)) = self.scene.node(&site.server) else { return (node.clone(), node) };
        let is_in_cluster = series.name != site.server && group.nodes.first() == Some(&series);
        let Some(role) = group.all.filter(|_| is_in_cluster) else { return (node.clone(), node) };
        let role = role.name.to_owned();
        (Target::Role(role.clone()), Target::Some { role, share: Share::All })
    }
}
