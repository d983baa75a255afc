//! Faults at messages: one at each request and response of a small run, and a second one at each message that is sent
//! only after a first fault.

use fencepost_checker::history::F;
use fencepost_models::base::aims::CLIENTS;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::model::FaultModel;
use super::paths::{Paths, Site, work_until_renewal_ns};
use super::space::{DELAYS_PER_WAIT, Space};
use super::trial::{Knob, MS, PAUSE, SECOND, Trial, is_at_message, nanos};
use crate::definition::fault::scene::Scene;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::Span;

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
    pub singles: Vec<Trial>,
    pub pairs: Vec<Trial>,
}

/// The durations of a fault, in nanoseconds.
#[derive(Clone, Copy)]
struct Sizes {
    /// Long enough for a rival to act, but too short for the client to notice.
    within_timeout: i64,
    past_timeout: i64,
    past_lease: i64,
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
        singles.extend(planner.release_races(&loads[1]));
        singles.extend((0..RACE_SEEDS).filter_map(|seed| planner.calm_release_race(&loads[1], seed)));
        singles.extend(planner.takeover_races(&loads[1]));
        let mut pairs = planner.late_renewals(&loads[1]);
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
    matches!(faults, [first, second] if first.when == second.when && is_at_message(first)
        && faults.iter().all(|it| it.what == FaultKind::PowerOff))
}

fn client() -> Target {
    Target::Role(CLIENTS.all.expect("the clients have a role").name.to_owned())
}

fn fault(what: FaultKind, target: Target, when: &Trigger, lasts_ns: i64) -> Fault {
    Fault { what, target, when: when.clone(), lasts_ns: Some(lasts_ns) }
}

/// Returns a fault on the first holder, as it begins to work.
fn at_work(what: FaultKind, lasts_ns: i64) -> Fault {
    let work = Trigger::Point { name: "work".to_owned(), passing: 1 };
    fault(what, Target::Role("holder".to_owned()), &work, lasts_ns)
}

impl Planner<'_> {
    /// Returns a run of short jobs, and one whose jobs outlast a failed renewal and the expiry that follows.
    fn loads(&self) -> [Trial; 2] {
        let (mut short, mut long) = (self.space.baseline(0), self.space.baseline(0));
        // A rival must still hold the lock when a client reacts to a timeout, so this is not left to chance.
        let work_ns = short[Knob::Work].high.min(self.sizes.past_timeout * 5 / 2).max(short[Knob::Work].low);
        self.space.set(&mut short, Knob::Work, Span::exactly(work_ns));
        // If the user has fixed a shorter job, several of them keep the lock as busy.
        let jobs = (work_ns.max(self.sizes.past_timeout * 5 / 2) / short[Knob::Work].high.max(1))
            .clamp(1, SHORT_JOBS_MAX);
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
    fn release_races(&self, long: &Trial) -> Vec<Trial> {
        let Some(work_ns) = work_until_renewal_ns(self.space, long) else { return Vec::new() };
        let mut load = long.clone();
        self.space.set(
            &mut load,
            Knob::Work,
            Span::exactly((work_ns + self.sizes.within_timeout / 2) / MS * MS),
        );
        let singles = self.with_each_delayed(&load, F::Renew);
        let pairs =
            Vec::from_iter(singles.iter().flat_map(|trial| self.with_each_delayed(trial, F::Release)));
        [singles, pairs].concat()
    }

    /// Returns a trial without a fault in which the release begins just after a renewal. A fault would excuse the wait
    /// for a lock that this race leaves behind, so an uneven latency has to reorder the messages.
    fn calm_release_race(&self, long: &Trial, seed: u64) -> Option<Trial> {
        let (mut trial, Span { low, high }) = (Trial { seed, ..long.clone() }, long[Knob::Latency]);
        self.space.set(
            &mut trial,
            Knob::Latency,
            Span { low, high: high.max(self.sizes.within_timeout / DELAYS_PER_WAIT) },
        );
        let work_ns = work_until_renewal_ns(self.space, &trial)?;
        self.space.set(&mut trial, Knob::Work, Span::exactly((work_ns / MS + 1) * MS));
        Some(trial)
    }

    /// Returns the trials in which a holder renews just before its lease ends, and a delay lets a rival in meanwhile.
    fn takeover_races(&self, long: &Trial) -> Vec<Trial> {
        let (mut load, lease_ns) = (long.clone(), long[Knob::Lease].low);
        self.space.set(&mut load, Knob::Work, Span::exactly(lease_ns * 6 / 5));
        self.space.set(&mut load, Knob::Retry, self.space.baseline(0)[Knob::Retry]);
        let late = self.trials(&load, [at_work(PAUSE, lease_ns - self.sizes.within_timeout / 4)]);
        late.iter().flat_map(|trial| self.with_each_delayed(trial, F::Renew)).collect()
    }

    /// Returns the trials in which a renewal arrives shortly before the next one, which may then skip its write, and the
    /// link fails afterwards.
    fn late_renewals(&self, long: &Trial) -> Vec<Trial> {
        let Some(period) = self.space.config(long).renew_every() else { return Vec::new() };
        let requests = |trial: &Trial| {
            let sites = Paths::default().explore(self.space, trial).into_iter();
            Vec::from_iter(sites.filter(|it| it.f == F::Renew && it.is_request && it.is_in_first_tenure))
        };
        let Some(write) = requests(long).pop() else { return Vec::new() };
        // The next renewal is due one period after this one has timed out.
        let due_ns = long[Knob::Timeout].low + nanos(period);
        let delays = [12, 6].map(|divisor| (due_ns - long[Knob::Lease].low / divisor) / MS * MS);
        let late =
            self.trials(long, delays.into_iter().filter(|ns| *ns > 0).map(|ns| self.delay(&write, ns)));
        let cut = |site: &Site| self.cut(site, self.sizes.past_all);
        late.iter().flat_map(|trial| self.trials(trial, requests(trial).iter().map(cut))).collect()
    }

    /// Returns a fault that cuts the client off from all servers at a message.
    fn cut(&self, site: &Site, ns: i64) -> Fault {
        fault(FaultKind::Cut { to: self.servers(site).1, both_ways: true }, client(), &site.when, ns)
    }

    /// Returns `base` with a brief delay of each message that the first holder exchanges in an operation.
    fn with_each_delayed(&self, base: &Trial, f: F) -> Vec<Trial> {
        let sites = Paths::default().explore(self.space, base);
        let own = sites.iter().filter(|it| it.f == f && it.is_in_first_tenure);
        self.trials(base, own.map(|site| self.delay(site, self.sizes.within_timeout)))
    }

    /// Returns a fault that holds a message back.
    fn delay(&self, site: &Site, ns: i64) -> Fault {
        let (server, _) = self.servers(site);
        let (from, to) = if site.is_request { (client(), server) } else { (server, client()) };
        fault(FaultKind::HoldMessage { to }, from, &site.when, ns)
    }

    /// Returns a cut that ends at each later attempt of the operation that it interrupts, so that its last resort runs.
    fn longer_cuts(&self, opening: &Trial, sites: &[Site]) -> Vec<Trial> {
        let is_retried = sites.iter().any(|it| it.is_retry && it.is_request);
        let Some(cut) =
            opening.faults.first().filter(|fault| is_retried && matches!(fault.what, FaultKind::Cut { .. }))
        else {
            return Vec::new();
        };
        let lasting = |retries| {
            let lasts_ns = Some(self.sizes.past_timeout + retries * opening[Knob::Timeout].low);
            Trial { faults: vec![Fault { lasts_ns, ..cut.clone() }], ..opening.clone() }
        };
        (1..RETRIES_MAX).map(lasting).collect()
    }

    /// Returns `base` with each of the faults that the hunt may inject.
    fn trials(&self, base: &Trial, faults: impl IntoIterator<Item = Fault>) -> Vec<Trial> {
        let with = |fault| Trial { faults: [&base.faults[..], &[fault]].concat(), ..base.clone() };
        let is_allowed =
            |it: &Fault| base.faults.len() < self.model.max_faults && self.model.allows(it, self.space.row);
        distinct(faults).into_iter().filter(is_allowed).map(with).collect()
    }

    /// Returns the faults at a message. Crashes and pauses are tried only `alone`.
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

    /// Returns the trials in which a cluster loses power at a commit, and a replica takes over with what it has on disk.
    fn blackouts(&self, load: &Trial, site: &Site) -> Vec<Trial> {
        let (server, servers) = self.servers(site);
        if site.is_request || !site.is_settled_commit || server == servers {
            return Vec::new();
        }
        let power_off = |target, ns| fault(FaultKind::PowerOff, target, &site.when, ns);
        let first = self.trials(load, [power_off(server, self.sizes.past_all)]);
        let both = first
            .iter()
            .flat_map(|trial| self.trials(trial, [power_off(servers.clone(), self.sizes.within_timeout)]));
        both.flat_map(|trial| (0..BLACKOUT_SEEDS).map(move |seed| Trial { seed, ..trial.clone() })).collect()
    }

    /// Returns the first faults of the pairs. A lost message leads to a retry, and a stopped holder to a takeover.
    fn openings(&self, sites: &[Site]) -> Vec<Fault> {
        let Sizes { past_timeout, past_all, .. } = self.sizes;
        let mut faults = Vec::new();
        for site in sites.iter().filter(|it| it.is_in_first_tenure) {
            faults.push(self.cut(site, past_timeout));
            // Unlike a cut, this lets a retry through, and the original stays lost until the lease is over.
            faults.extend(site.is_request.then(|| self.delay(site, past_all)));
        }
        [FaultKind::Kill, PAUSE].map(|what| at_work(what, past_all)).into_iter().chain(faults).collect()
    }

    /// Returns the server of a message, and all servers of its cluster. A role also fits other seeds.
    fn servers(&self, site: &Site) -> (Target, Target) {
        let node = Target::Node(site.server.clone());
        let Some((group, series)) = self.scene.node(&site.server) else { return (node.clone(), node) };
        let role = group.all.filter(|_| series.name != site.server && group.nodes.first() == Some(&series));
        match role.map(|it| it.name.to_owned()) {
            Some(role) => (Target::Role(role.clone()), Target::Some { role, share: Share::All }),
            None => (node.clone(), node),
        }
    }
}
