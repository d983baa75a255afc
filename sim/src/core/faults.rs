//! Application and reversal of faults on processes, hosts, clocks, links and disks.
//!
//! Faults of the same kind may overlap. A process resumes after its last pause, a host powers on after its
//! last outage, and a link heals after its last cut. Clock steps, clock rates, link faults and disk faults
//! are additive.

use std::rc::Rc;

use super::Core;
use crate::engine::Activity;
use crate::fault::{FaultKind, PauseCause};
use crate::hosts::{Gain, Halt, Termination};
use crate::ids::{HostId, NodeId};
use crate::nemesis::{FaultEvent, Injection, non_negative};
use crate::system_fault::SystemKind;
use crate::{disk, event, net};

/// Number of equal rate increments in a clock ramp.
const RAMP_STEPS: i64 = 10;

/// A fault that has begun and not yet ended.
pub(super) struct Active {
    injection: Injection,
    /// Effects that still have to be reverted.
    undo: Vec<Undo>,
    /// Number of ticks since the fault began.
    ticks: i64,
}

/// The reversal of one effect. It records what was changed, because the target may resolve differently later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Undo {
    Resume { node: NodeId, incarnation: u32, from: Halt },
    Restart { node: NodeId, incarnation: u32 },
    PowerOn { host: HostId },
    StepBack { host: HostId, by_ns: i64 },
    OwnRate { host: HostId },
    Heal { from: HostId, to: HostId },
    Links { host: HostId, fault: net::LinkFault },
    Disk { host: HostId, fault: disk::DiskFault },
    Restore { host: HostId },
}

impl Core {
    pub(super) fn fault(self: &Rc<Self>, event: event::Fault) {
        match event {
            event::Fault::Begin(index) => self.acting_for(index, || self.begin_fault(index)),
            event::Fault::Tick(index) => self.acting_for(index, || self.tick_fault(index)),
            event::Fault::End(index) => self.acting_for(index, || self.end_fault(index)),
        }
    }

    /// Attributes the notices that `act` sends to one fault of the schedule.
    pub(super) fn acting_for(&self, index: u32, act: impl FnOnce()) {
        let outer = self.acting_fault.replace(Some(index));
        act();
        self.acting_fault.set(outer);
    }

    fn begin_fault(self: &Rc<Self>, index: u32) {
        let Some(injection) = self.nemesis(|nemesis, _| nemesis.begin(index)) else { return };
        if let FaultKind::System { name: kind } = injection.kind {
            return self.begin_system_fault(index, kind, &injection.victims);
        }
        let undo = self.apply(index, &injection);
        if !undo.is_empty() {
            self.nemesis(|nemesis, _| nemesis.record_fired(index));
        }
        self.watch_usage(index, &injection.kind, || self.each_host(&injection.victims, |host| host));
        if let Some(lasts_ns) = duration_ns(&injection) {
            let end_ns = self.agenda.now_ns().saturating_add(lasts_ns);
            self.agenda.at(end_ns, event::Fault::End(index));
        }
        self.active.borrow_mut().insert(index, Active { injection, undo, ticks: 0 });
        self.schedule_tick(index);
    }

    fn begin_system_fault(&self, index: u32, kind: SystemKind, victims: &[NodeId]) {
        // A handler may re-enter the world, so it must not run while the list is borrowed.
        let handlers = self.system_handlers.borrow().clone();
        let firing = self.watch_firing(index);
        for (_, handler) in handlers.iter().filter(|(handled, _)| *handled == kind) {
            victims.iter().for_each(|victim| handler(*victim, firing.clone()));
        }
        self.nemesis(|nemesis, _| nemesis.record_fired(index));
        self.nemesis(|nemesis, _| nemesis.end(index));
    }

    /// Schedules the next tick of a strobe, flap or ramp. Ticks are idle events: only the end of the fault
    /// keeps the run alive.
    fn schedule_tick(&self, index: u32) {
        let active = self.active.borrow();
        let Some(active) = active.get(&index) else { return };
        let every_ns = match &active.injection.kind {
            FaultKind::ClockStrobe { every_ns, .. } | FaultKind::Flap { every_ns } => non_negative(*every_ns),
            FaultKind::ClockRamp { over_ns, .. } if active.ticks + 1 < RAMP_STEPS => {
                non_negative(*over_ns) / RAMP_STEPS.unsigned_abs()
            }
            _ => return,
        };
        let at_ns = self.agenda.now_ns().saturating_add(every_ns.max(1));
        self.agenda.schedule(at_ns, Activity::Idle, event::Fault::Tick(index));
    }

    /// Toggles a strobe or flap, or advances a ramp.
    fn tick_fault(self: &Rc<Self>, index: u32) {
        let active = self.active.borrow_mut().remove(&index);
        // The fault may have ended since this tick was scheduled.
        let Some(mut active) = active else { return };
        active.ticks += 1;
        if let FaultKind::ClockRamp { to_ppm, .. } = active.injection.kind {
            let gain_ppm = to_ppm * (active.ticks + 1) / RAMP_STEPS;
            self.each_host(&active.injection.victims, |host| self.gain(index, host, gain_ppm, gain_ppm));
        } else if active.undo.is_empty() {
            active.undo = self.apply(index, &active.injection);
        } else {
            active.undo.drain(..).for_each(|undo| self.revert(index, undo));
        }
        self.active.borrow_mut().insert(index, active);
        self.schedule_tick(index);
    }

    fn end_fault(self: &Rc<Self>, index: u32) {
        self.nemesis(|nemesis, _| nemesis.end(index));
        self.stop_watching(index);
        let active = self.active.borrow_mut().remove(&index).expect("only an active fault ends");
        active.undo.into_iter().for_each(|undo| self.revert(index, undo));
    }

    /// Applies a fault and returns the steps that revert it. The result is empty if the fault had no effect.
    fn apply(self: &Rc<Self>, index: u32, injection: &Injection) -> Vec<Undo> {
        let victims = &injection.victims;
        match &injection.kind {
            FaultKind::Pause { cause: PauseCause::VmSteal } => {
                let all = self.each_host(victims, |host| self.hosts.borrow().nodes_of(host)).concat();
                all.into_iter().filter_map(|node| self.pause(node, PauseCause::VmSteal)).collect()
            }
            FaultKind::Pause { cause } => {
                victims.iter().filter_map(|node| self.pause(*node, *cause)).collect()
            }
            FaultKind::Busy => {
                let busy = |node: &NodeId| self.halt(*node, Halt::Busy, FaultEvent::Busy { node: *node });
                victims.iter().filter_map(busy).collect()
            }
            FaultKind::Terminate => victims.iter().filter_map(|node| self.terminate(*node)).collect(),
            FaultKind::Kill => victims.iter().filter_map(|node| self.kill(*node)).collect(),
            FaultKind::PowerOff => self.each_host(victims, |host| self.power_off(host)),
            FaultKind::ClockStep { by_ns } | FaultKind::ClockStrobe { by_ns, .. } => {
                self.each_host(victims, |host| self.step_clock(host, *by_ns))
            }
            FaultKind::ClockRate { wall_ppm, monotonic_ppm } => {
                self.each_host(victims, |host| self.gain(index, host, *wall_ppm, *monotonic_ppm))
            }
            FaultKind::ClockRamp { to_ppm, .. } => {
                let gain_ppm = to_ppm / RAMP_STEPS;
                self.each_host(victims, |host| self.gain(index, host, gain_ppm, gain_ppm))
            }
            FaultKind::ClockSlew { by_ns, at_ppm } => {
                self.each_host(victims, |host| self.gain(index, host, by_ns.signum() * at_ppm, 0))
            }
            FaultKind::Cut { both_ways, .. } => self.cut(&pairs(victims, &injection.others, *both_ways)),
            FaultKind::Isolate | FaultKind::Flap { .. } => {
                let all: Vec<NodeId> = self.hosts.borrow().nodes().collect();
                self.cut(&pairs(victims, &all, true))
            }
            FaultKind::Partition { .. } => {
                self.cut(&self.nemesis(|nemesis, _| nemesis.partition(index, injection)))
            }
            FaultKind::HoldMessage { .. } => unreachable!("messages are held at send time"),
            FaultKind::System { .. } => unreachable!("its system applies it"),
            FaultKind::SlowLink { .. }
            | FaultKind::LosePackets { .. }
            | FaultKind::DuplicatePackets { .. }
            | FaultKind::ReorderPackets { .. } => {
                let fault = link_fault(&injection.kind);
                self.each_host(victims, |host| self.add_link_fault(host, fault))
            }
            FaultKind::SlowDisk { .. }
            | FaultKind::FullDisk
            | FaultKind::LyingFsync
            | FaultKind::FailingFsync => {
                let fault = disk_fault(index, &injection.kind);
                self.each_host(victims, |host| self.add_disk_fault(host, fault))
            }
            FaultKind::RestoreBackup => self.each_host(victims, |host| self.back_up(index, host)),
        }
    }

    fn revert(self: &Rc<Self>, index: u32, undo: Undo) {
        match undo {
            Undo::Resume { node, incarnation, from } => self.resume(node, incarnation, from),
            Undo::Restart { node, incarnation } => self.restart(node, incarnation),
            Undo::PowerOn { host } => self.power_on(host),
            Undo::StepBack { host, by_ns } => drop(self.step_clock(host, by_ns.saturating_neg())),
            Undo::OwnRate { host } => drop(self.gain(index, host, 0, 0)),
            Undo::Heal { from, to } => {
                if self.net(|net, agenda| net.heal(agenda, from, to)) {
                    self.notify_link(from, to, |from, to| FaultEvent::Heal { from, to });
                }
            }
            Undo::Links { host, fault } => {
                self.net(|net, _| net.remove_fault(host, fault));
                self.notify_link_faults(host);
            }
            Undo::Disk { host, fault } => {
                self.disks(|disks, _| disks.of(host).remove_fault(fault));
                self.notify_disk_faults(host);
            }
            Undo::Restore { host } => self.restore(index, host),
        }
    }

    /// Calls `act` once for each distinct host of `nodes`.
    fn each_host<R>(&self, nodes: &[NodeId], act: impl FnMut(HostId) -> R) -> Vec<R> {
        let mut hosts: Vec<HostId> = nodes.iter().map(|node| self.hosts.borrow().host_of(*node)).collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts.into_iter().map(act).collect()
    }
}

/// Processes and power.
impl Core {
    fn pause(&self, node: NodeId, cause: PauseCause) -> Option<Undo> {
        self.halt(node, Halt::Paused, FaultEvent::Stop { node, cause })
    }

    fn halt(&self, node: NodeId, reason: Halt, notice: FaultEvent) -> Option<Undo> {
        let halted = self.hosts.borrow_mut().halt(node, reason)?;
        if halted.was_running {
            self.timers(|timers| timers.freeze(self.agenda.now_ns(), node));
        }
        if halted.is_first_of_kind {
            self.notify(notice);
        }
        Some(Undo::Resume { node, incarnation: self.hosts.borrow().incarnation(node), from: reason })
    }

    /// Ends one halt. If the process can run again, wakes its overdue timers and arrivals in an order drawn
    /// from the schedule stream.
    fn resume(&self, node: NodeId, incarnation: u32, from: Halt) {
        let Some(is_over) = self.hosts.borrow_mut().end_halt(node, incarnation, from) else { return };
        if is_over {
            self.notify(match from {
                Halt::Paused => FaultEvent::Resume { node },
                Halt::Busy => FaultEvent::Yield { node },
            });
        }
        let Some(mut waiting) = self.hosts.borrow_mut().unpark(node) else { return };
        waiting.extend(self.thaw(node));
        let mut rng = self.schedule.borrow_mut();
        self.net(|net, _| net.shuffle(node, &mut rng));
        rng.shuffle(&mut waiting);
        drop(rng);
        waiting.into_iter().for_each(|waiter| self.wake(waiter));
    }

    fn terminate(&self, node: NodeId) -> Option<Undo> {
        if !self.hosts.borrow().is_alive(node) {
            return None;
        }
        let incarnation = self.hosts.borrow().incarnation(node);
        self.notify(FaultEvent::Terminate { node });
        let termination = self.hosts.borrow_mut().terminate(node);
        match termination {
            Termination::Unhandled => self.exit(node),
            Termination::Handled(waiter) => waiter.into_iter().for_each(|waiter| self.wake(waiter)),
            Termination::Requested => {}
        }
        Some(Undo::Restart { node, incarnation })
    }

    /// Handles a voluntary process exit.
    pub(crate) fn exit(&self, node: NodeId) {
        self.end_process(node, FaultEvent::Exit { node });
        self.net(|net, agenda| net.end_process(agenda, node));
    }

    fn kill(&self, node: NodeId) -> Option<Undo> {
        if !self.hosts.borrow().is_alive(node) {
            return None;
        }
        let incarnation = self.hosts.borrow().incarnation(node);
        self.end_process(node, FaultEvent::Kill { node });
        self.net(|net, agenda| net.end_process(agenda, node));
        Some(Undo::Restart { node, incarnation })
    }

    /// Restarts a process, unless its host is off or it has already restarted. A process that has outlived
    /// its termination grace period is killed first.
    pub(crate) fn restart(self: &Rc<Self>, node: NodeId, incarnation: u32) {
        if self.is_live(node, incarnation) {
            self.kill(node);
        }
        let is_due = {
            let hosts = self.hosts.borrow();
            let is_last = hosts.incarnation(node) == incarnation;
            is_last && !hosts.is_alive(node) && hosts.has_power(hosts.host_of(node))
        };
        if is_due {
            self.reboot(node);
        }
    }

    /// Powers off the host of `node` and returns that host.
    pub(crate) fn cut_power_of(&self, node: NodeId) -> HostId {
        let host = self.hosts.borrow().host_of(node);
        self.power_off(host);
        host
    }

    fn power_off(&self, host: HostId) -> Undo {
        if self.hosts.borrow_mut().lose_power(host) {
            self.disks(|disks, agenda| disks.of(host).lose_power(agenda.now_ns()));
            let nodes = self.hosts.borrow().nodes_of(host);
            for node in nodes {
                if self.hosts.borrow().is_alive(node) {
                    self.end_process(node, FaultEvent::PowerOff { node });
                } else {
                    self.notify(FaultEvent::PowerOff { node });
                }
            }
            self.net(|net, agenda| net.power_off(agenda, host));
        }
        Undo::PowerOn { host }
    }

    pub(crate) fn power_on(self: &Rc<Self>, host: HostId) {
        if self.hosts.borrow_mut().regain_power(self.agenda.now_ns(), host) {
            self.net(|net, agenda| net.power_on(agenda, host));
            self.clocks_changed(host);
            let nodes = self.hosts.borrow().nodes_of(host);
            nodes.into_iter().for_each(|node| self.reboot(node));
        }
    }
}

/// Clocks.
impl Core {
    fn step_clock(&self, host: HostId, by_ns: i64) -> Undo {
        self.hosts.borrow_mut().step_wall(self.agenda.now_ns(), host, by_ns);
        self.notify_host(host, |node| FaultEvent::ClockStep { node, by_ns });
        self.clocks_changed(host);
        Undo::StepBack { host, by_ns }
    }

    fn gain(&self, fault: u32, host: HostId, wall_ppm: i64, monotonic_ppm: i64) -> Undo {
        let gain = Gain { wall_ppm, monotonic_ppm };
        let sum = self.hosts.borrow_mut().set_gain(self.agenda.now_ns(), host, fault, gain);
        let Gain { wall_ppm, monotonic_ppm } = sum;
        self.notify_host(host, |node| FaultEvent::ClockRate { node, wall_ppm, monotonic_ppm });
        self.clocks_changed(host);
        Undo::OwnRate { host }
    }
}

/// Links and disks.
impl Core {
    /// Cuts the directed link between the hosts of each `(from, to)` pair.
    fn cut(&self, pairs: &[(NodeId, NodeId)]) -> Vec<Undo> {
        let mut links: Vec<(HostId, HostId)> = Vec::new();
        for (from, to) in pairs {
            let link = (self.hosts.borrow().host_of(*from), self.hosts.borrow().host_of(*to));
            if link.0 != link.1 && !links.contains(&link) {
                links.push(link);
            }
        }
        for (from, to) in links.iter().copied() {
            if self.net(|net, agenda| net.cut(agenda, from, to)) {
                self.notify_link(from, to, |from, to| FaultEvent::Cut { from, to });
            }
        }
        links.into_iter().map(|(from, to)| Undo::Heal { from, to }).collect()
    }

    fn notify_link(&self, from: HostId, to: HostId, notice: impl Fn(NodeId, NodeId) -> FaultEvent) {
        let (senders, receivers) = (self.hosts.borrow().nodes_of(from), self.hosts.borrow().nodes_of(to));
        for from in senders {
            receivers.iter().for_each(|to| self.notify(notice(from, *to)));
        }
    }

    fn add_link_fault(&self, host: HostId, fault: net::LinkFault) -> Undo {
        self.net(|net, _| net.add_fault(host, fault));
        self.notify_link_faults(host);
        Undo::Links { host, fault }
    }

    fn notify_link_faults(&self, host: HostId) {
        let sum = self.net(|net, _| net.total_fault(host));
        let percent = |sum: u64| sum.min(100) as u32;
        self.notify_host(host, |node| FaultEvent::Links {
            node,
            slower_by_ns: sum.slow_ns,
            lost_percent: percent(sum.loss_percent),
            duplicated_percent: percent(sum.duplicate_percent),
            reordered_percent: percent(sum.reorder_percent),
        });
    }

    fn add_disk_fault(&self, host: HostId, fault: disk::DiskFault) -> Undo {
        self.disks(|disks, agenda| disks.of(host).add_fault(agenda.now_ns(), fault));
        self.notify_disk_faults(host);
        Undo::Disk { host, fault }
    }

    fn back_up(&self, fault: u32, host: HostId) -> Undo {
        self.disks(|disks, agenda| disks.of(host).back_up(agenda.now_ns(), fault));
        Undo::Restore { host }
    }

    fn restore(self: &Rc<Self>, fault: u32, host: HostId) {
        // Restore first, so that observers of the outage see the disk that the host will boot from.
        let age_ns = self.disks(|disks, agenda| disks.of(host).restore(agenda.now_ns(), fault));
        self.power_off(host);
        self.notify_host(host, |node| FaultEvent::Restore { node, age_ns });
        self.power_on(host);
    }

    fn notify_disk_faults(&self, host: HostId) {
        let (slower_by_ns, full, lies) = self.disks(|disks, _| disks.of(host).faults());
        self.notify_host(host, |node| FaultEvent::Disk { node, slower_by_ns, full, lies });
    }
}

/// Returns the duration of a fault, or `None` if it is permanent.
fn duration_ns(injection: &Injection) -> Option<u64> {
    match injection.kind {
        FaultKind::ClockSlew { by_ns, at_ppm } => {
            let ns = u128::from(by_ns.unsigned_abs()) * 1_000_000 / u128::from(non_negative(at_ppm).max(1));
            Some(u64::try_from(ns).unwrap_or(u64::MAX))
        }
        _ => injection.lasts_ns.map(non_negative),
    }
}

/// Returns the Cartesian product of `some` and `others`, plus the reversed pairs if `both_ways` is set.
fn pairs(some: &[NodeId], others: &[NodeId], both_ways: bool) -> Vec<(NodeId, NodeId)> {
    let ways = if both_ways { 2 } else { 1 };
    let each = |one: NodeId| {
        others.iter().flat_map(move |other| [(one, *other), (*other, one)].into_iter().take(ways))
    };
    some.iter().flat_map(|one| each(*one)).collect()
}

fn link_fault(what: &FaultKind) -> net::LinkFault {
    let usual = net::LinkFault::default();
    match what {
        FaultKind::SlowLink { by_ns } => net::LinkFault { slow_ns: non_negative(*by_ns), ..usual },
        FaultKind::LosePackets { percent } => {
            net::LinkFault { loss_percent: non_negative(*percent), ..usual }
        }
        FaultKind::DuplicatePackets { percent } => {
            net::LinkFault { duplicate_percent: non_negative(*percent), ..usual }
        }
        FaultKind::ReorderPackets { percent, by_ns } => net::LinkFault {
            reorder_percent: non_negative(*percent),
            reorder_ns: non_negative(*by_ns),
            ..usual
        },
        _ => unreachable!("not a link fault: {what:?}"),
    }
}

fn disk_fault(index: u32, what: &FaultKind) -> disk::DiskFault {
    match what {
        FaultKind::SlowDisk { by_ns } => disk::DiskFault::Slow { by_ns: non_negative(*by_ns) },
        FaultKind::FullDisk => disk::DiskFault::Full,
        FaultKind::LyingFsync => disk::DiskFault::Lying,
        FaultKind::FailingFsync => disk::DiskFault::Failing { index },
        _ => unreachable!("not a disk fault: {what:?}"),
    }
}
