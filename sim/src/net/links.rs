//! Directed links between hosts: latency, loss and faults.
//!
//! A link can be cut, and can drop, delay, duplicate and reorder packets. Faults are counted or summed, so
//! they can overlap and each can be reverted exactly. A link to a powered-off host behaves as if cut. Cuts
//! and loss apply to packets that arrive during the fault; delay and duplication are decided when a packet is
//! sent.
//!
//! Each link has its own random streams, so the base latency of its n-th message is independent of other
//! links and of faults.

use std::time::Duration;

use super::latency::{Latency, Sampler};
use crate::ids::HostId;
use crate::rng::{RngDomain, RngStream, SeedSource};

/// Latency between processes on the same host.
const LOOPBACK: Latency = Latency::Constant(Duration::from_micros(20));

/// A fault's effect on all links of a host, in both directions. Overlapping faults are summed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LinkFault {
    /// Extra one-way latency, in nanoseconds.
    pub(crate) slow_ns: u64,
    pub(crate) loss_percent: u64,
    pub(crate) duplicate_percent: u64,
    pub(crate) reorder_percent: u64,
    /// Extra delay of a reordered datagram, in nanoseconds.
    pub(crate) reorder_ns: u64,
}

/// The index of a directed link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LinkId(u32);

pub(super) struct Links {
    seeds: SeedSource,
    latency: Sampler,
    loopback: Sampler,
    hosts: Vec<Host>,
    /// Number of active [`LinkFault`]s. With `broken`, the number of cuts and powered-off hosts, it lets a
    /// healthy network skip per-link checks.
    active_faults: u32,
    broken: u32,
    links: Vec<Link>,
}

struct Host {
    powered: bool,
    fault: LinkFault,
    /// Outgoing links, indexed by destination host. `None` until first used.
    links: Vec<Option<LinkId>>,
}

struct Link {
    from: HostId,
    to: HostId,
    /// An override, or `None` to use the default latency.
    latency: Option<Sampler>,
    /// Number of active cuts.
    cuts: u32,
    latencies: RngStream,
    /// Random stream for faults, created on first use. It is separate so that faults do not shift latencies.
    fault_rng: Option<RngStream>,
    /// Connection ends that send over this link.
    ends: Vec<u32>,
}

impl Links {
    pub(super) fn new(seeds: SeedSource) -> Self {
        Links {
            seeds,
            latency: Sampler::new(&Latency::default()),
            loopback: Sampler::new(&LOOPBACK),
            hosts: Vec::new(),
            active_faults: 0,
            broken: 0,
            links: Vec::new(),
        }
    }

    pub(super) fn add_host(&mut self) {
        self.hosts.push(Host { powered: true, fault: LinkFault::default(), links: Vec::new() });
    }

    pub(super) fn set_latency(&mut self, latency: &Latency) {
        self.latency = Sampler::new(latency);
    }

    pub(super) fn set_link_latency(&mut self, from: HostId, to: HostId, latency: &Latency) {
        let link = self.between(from, to);
        self.links[link.index()].latency = Some(Sampler::new(latency));
    }

    /// Returns the link from `from` to `to`, creating it on first use.
    #[inline(always)]
    pub(super) fn between(&mut self, from: HostId, to: HostId) -> LinkId {
        if let Some(&Some(link)) = self.hosts[from.index()].links.get(to.index()) {
            return link;
        }
        self.add_link(from, to)
    }

    #[cold]
    fn add_link(&mut self, from: HostId, to: HostId) -> LinkId {
        assert!(from.0 < 1 << 15 && to.0 < 1 << 15, "too many hosts");
        let latencies = self.seeds.stream(RngDomain::Network, stream_number(from, to));
        let latency = (from == to).then(|| self.loopback.clone());
        let link = LinkId(self.links.len() as u32);
        self.links.push(Link { from, to, latency, cuts: 0, latencies, fault_rng: None, ends: Vec::new() });
        let links = &mut self.hosts[from.index()].links;
        links.resize(links.len().max(to.index() + 1), None);
        links[to.index()] = Some(link);
        link
    }

    /// Adds a cut to a directed link. Returns `true` if the link was intact.
    pub(super) fn cut(&mut self, from: HostId, to: HostId) -> bool {
        assert_ne!(from, to, "faults do not apply to loopback links");
        let link = self.between(from, to);
        let cuts = &mut self.links[link.index()].cuts;
        *cuts += 1;
        self.broken += 1;
        *cuts == 1
    }

    /// Removes one cut. Returns `true` if it was the last.
    pub(super) fn heal(&mut self, from: HostId, to: HostId) -> bool {
        let link = self.between(from, to);
        let cuts = &mut self.links[link.index()].cuts;
        assert!(*cuts > 0, "cannot heal a link that is not cut");
        *cuts -= 1;
        self.broken -= 1;
        *cuts == 0
    }

    pub(super) fn set_power(&mut self, host: HostId, powered: bool) {
        let before = std::mem::replace(&mut self.hosts[host.index()].powered, powered);
        self.broken = self.broken + u32::from(before) - u32::from(powered);
    }

    pub(super) fn add_fault(&mut self, host: HostId, fault: LinkFault) {
        self.update_fault(host, fault, |sum, one| sum.checked_add(one));
        self.active_faults += 1;
    }

    pub(super) fn remove_fault(&mut self, host: HostId, fault: LinkFault) {
        self.update_fault(host, fault, |sum, one| sum.checked_sub(one));
        self.active_faults -= 1;
    }

    fn update_fault(&mut self, host: HostId, by: LinkFault, change: fn(u64, u64) -> Option<u64>) {
        let sum = &mut self.hosts[host.index()].fault;
        let change = |sum, one| change(sum, one).expect("link fault total out of range");
        *sum = LinkFault {
            slow_ns: change(sum.slow_ns, by.slow_ns),
            loss_percent: change(sum.loss_percent, by.loss_percent),
            duplicate_percent: change(sum.duplicate_percent, by.duplicate_percent),
            reorder_percent: change(sum.reorder_percent, by.reorder_percent),
            reorder_ns: change(sum.reorder_ns, by.reorder_ns),
        };
    }

    pub(super) fn host_fault(&self, host: HostId) -> LinkFault {
        self.hosts[host.index()].fault
    }

    /// Returns the sum of both hosts' faults, or `None` for a loopback link or when no link fault is active.
    fn total_fault(&self, link: &Link) -> Option<LinkFault> {
        if self.active_faults == 0 || link.from == link.to {
            return None;
        }
        let [from, to] = [link.from, link.to].map(|host| self.host_fault(host));
        Some(LinkFault {
            slow_ns: from.slow_ns.saturating_add(to.slow_ns),
            loss_percent: from.loss_percent.saturating_add(to.loss_percent),
            duplicate_percent: from.duplicate_percent.saturating_add(to.duplicate_percent),
            reorder_percent: from.reorder_percent.saturating_add(to.reorder_percent),
            reorder_ns: from.reorder_ns.saturating_add(to.reorder_ns),
        })
    }

    /// Draws the latency of a packet sent now, in nanoseconds.
    #[inline(always)]
    pub(super) fn draw_latency(&mut self, link: LinkId) -> u64 {
        let Link { latency, latencies, .. } = &mut self.links[link.index()];
        let usual = latency.as_ref().unwrap_or(&self.latency).draw(latencies);
        if self.active_faults == 0 { usual } else { usual.saturating_add(self.extra_latency(link)) }
    }

    /// Draws the latency of a repeated packet from the fault stream, so that later messages keep their
    /// latencies.
    pub(super) fn draw_retry_latency(&mut self, link: LinkId) -> u64 {
        let slow_ns = self.extra_latency(link);
        let link = &mut self.links[link.index()];
        let latency = link.latency.as_ref().unwrap_or(&self.latency).clone();
        latency.draw(link.fault_rng(&self.seeds)).saturating_add(slow_ns)
    }

    /// Returns the latency that faults add to `link`, in nanoseconds.
    #[inline(never)]
    fn extra_latency(&self, link: LinkId) -> u64 {
        self.total_fault(&self.links[link.index()]).map_or(0, |fault| fault.slow_ns)
    }

    /// Returns `true` if there are no link faults, cuts or powered-off hosts.
    pub(super) fn are_healthy(&self) -> bool {
        self.active_faults == 0 && self.broken == 0
    }

    /// Returns `true` if the link is not cut and its destination has power.
    pub(super) fn is_open(&self, link: LinkId) -> bool {
        let link = &self.links[link.index()];
        link.cuts == 0 && self.hosts[link.to.index()].powered
    }

    /// Decides whether a packet arriving now is delivered, drawing for packet loss.
    #[inline(always)]
    pub(super) fn lets_through(&mut self, link: LinkId) -> bool {
        self.are_healthy() || (self.is_open(link) && !self.draw_fault(link, |fault| fault.loss_percent))
    }

    /// Draws whether a datagram is duplicated.
    #[inline(always)]
    pub(super) fn duplicates(&mut self, link: LinkId) -> bool {
        self.active_faults > 0 && self.draw_fault(link, |fault| fault.duplicate_percent)
    }

    /// Draws a datagram's reordering delay in nanoseconds, which is 0 if it is not reordered.
    #[inline(always)]
    pub(super) fn delays(&mut self, link: LinkId) -> u64 {
        if self.active_faults == 0 || !self.draw_fault(link, |fault| fault.reorder_percent) {
            return 0;
        }
        self.total_fault(&self.links[link.index()]).map_or(0, |fault| fault.reorder_ns)
    }

    fn draw_fault(&mut self, link: LinkId, percent: fn(&LinkFault) -> u64) -> bool {
        let percent = self.total_fault(&self.links[link.index()]).map_or(0, |fault| percent(&fault));
        percent > 0 && self.links[link.index()].fault_rng(&self.seeds).below(100) < percent
    }

    /// Returns the connection ends that send over `link`.
    pub(super) fn ends(&mut self, link: LinkId) -> &mut Vec<u32> {
        &mut self.links[link.index()].ends
    }

    /// Returns the links to `host` that have been created so far.
    pub(super) fn links_to(&self, host: HostId) -> Vec<LinkId> {
        let leads_there = |(_, link): &(usize, &Link)| link.to == host;
        self.links.iter().enumerate().filter(leads_there).map(|(index, _)| LinkId(index as u32)).collect()
    }
}

impl Link {
    fn fault_rng(&mut self, seeds: &SeedSource) -> &mut RngStream {
        let part = stream_number(self.from, self.to) | 1;
        self.fault_rng.get_or_insert_with(|| seeds.stream(RngDomain::Network, part))
    }
}

/// Returns the number of a link's latency stream. The next number is its fault stream.
fn stream_number(from: HostId, to: HostId) -> u32 {
    from.0 << 16 | to.0 << 1
}

impl LinkId {
    fn index(self) -> usize {
        self.0 as usize
    }
}
