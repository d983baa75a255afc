//! Property test: under random actions and faults, connections keep their guarantees and leak nothing.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::*;

#[derive(Clone, Copy, Debug)]
enum Action {
    Connect { from: u32, to: u32 },
    Send { end: usize },
    Read { end: usize },
    Finish { end: usize },
    Release { end: usize },
    Watch { end: usize },
    Kill { node: u32 },
    Power { host: u32 },
    Cut { from: u32, to: u32 },
    Lose { host: u32 },
    Wait { ms: u64 },
}

const HOSTS: u32 = 3;

fn action() -> impl Strategy<Value = Action> {
    let (host, end) = (0..HOSTS, 0..64_usize);
    let two = (0..HOSTS, 1..HOSTS).prop_map(|(from, step)| (from, (from + step) % HOSTS));
    prop_oneof![
        4 => two.clone().prop_map(|(from, to)| Action::Connect { from, to }),
        8 => end.clone().prop_map(|end| Action::Send { end }),
        8 => end.clone().prop_map(|end| Action::Read { end }),
        1 => end.clone().prop_map(|end| Action::Finish { end }),
        2 => end.clone().prop_map(|end| Action::Release { end }),
        1 => end.prop_map(|end| Action::Watch { end }),
        1 => host.clone().prop_map(|node| Action::Kill { node }),
        1 => host.clone().prop_map(|host| Action::Power { host }),
        2 => two.prop_map(|(from, to)| Action::Cut { from, to }),
        1 => host.prop_map(|host| Action::Lose { host }),
        8 => (0..400_u64).prop_map(|ms| Action::Wait { ms }),
        1 => (0..200_000_u64).prop_map(|ms| Action::Wait { ms }),
    ]
}

/// An end held by a process, with the numbers of messages sent and read through it.
struct Held {
    end: Endpoint,
    owner: u32,
    sent: u64,
    read: u64,
}

struct Driver {
    rig: Rig,
    listeners: Vec<Option<ServiceId>>,
    held: Vec<Held>,
    cuts: VecDeque<(HostId, HostId)>,
    powered_off: VecDeque<HostId>,
    losing: VecDeque<HostId>,
}

const LOSS: LinkFault = LinkFault {
    loss_percent: 30,
    slow_ns: 5_000_000,
    duplicate_percent: 0,
    reorder_percent: 0,
    reorder_ns: 0,
};

impl Driver {
    fn new() -> Self {
        let mut rig = Rig::new(HOSTS);
        rig.net.set_latency(&Latency::Uniform(ms(1)..=ms(20)));
        let listeners = (0..HOSTS).map(|node| Some(rig.net.bind_listener(NodeId(node), "service"))).collect();
        let (cuts, powered_off, losing) = Default::default();
        Driver { rig, listeners, held: Vec::new(), cuts, powered_off, losing }
    }

    fn pick(&mut self, end: usize) -> Option<&mut Held> {
        let number = self.held.len();
        self.held.get_mut(end % number.max(1))
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Connect { from, to } if self.listeners[from as usize].is_some() => {
                let nodes = (NodeId(from), NodeId(to));
                let end = self.rig.with_net(|net, agenda| {
                    net.connect(agenda, nodes, "service", Activity::Foreground, Box::new(()))
                });
                self.held.push(Held { end, owner: from, sent: 0, read: 0 });
            }
            Action::Connect { .. } => {}
            Action::Send { end } => {
                let Some(end) = self.pick(end).map(|held| held.end) else { return };
                if self.rig.connected(end) == Some(Ok(())) && self.rig.send(end).is_ok() {
                    self.held.iter_mut().find(|held| held.end == end).unwrap().sent += 1;
                }
            }
            Action::Read { end } => {
                let Some(end) = self.pick(end).map(|held| held.end) else { return };
                if self.rig.read(end) == Some(Ok(())) {
                    self.held.iter_mut().find(|held| held.end == end).unwrap().read += 1;
                }
            }
            Action::Finish { end } => {
                let Some(end) = self.pick(end).map(|held| held.end) else { return };
                self.rig.with_net(|net, agenda| net.finish(agenda, end));
            }
            Action::Release { end } => {
                let Some(end) = self.pick(end).map(|held| held.end) else { return };
                self.held.retain(|held| held.end != end);
                self.rig.release(end);
            }
            Action::Watch { end } => {
                let Some(end) = self.pick(end).map(|held| held.end) else { return };
                let keepalive = Keepalive { idle: secs(2), interval: secs(1), count: 3 };
                self.rig.set_keepalive(end, Some(keepalive));
            }
            Action::Kill { node } => self.kill(node),
            Action::Power { host } => {
                if !self.powered_off.contains(&HostId(host)) {
                    self.forget(host);
                    self.rig.power_off(HostId(host));
                    self.powered_off.push_back(HostId(host));
                }
            }
            Action::Cut { from, to } => {
                self.rig.cut(HostId(from), HostId(to));
                self.cuts.push_back((HostId(from), HostId(to)));
            }
            Action::Lose { host } => {
                self.rig.net.add_fault(HostId(host), LOSS);
                self.losing.push_back(HostId(host));
            }
            Action::Wait { ms: time } => {
                let now = Duration::from_nanos(self.rig.now());
                self.rig.until(now + ms(time));
                self.revert_faults(3);
            }
        }
        self.accept();
    }

    fn forget(&mut self, node: u32) {
        self.held.retain(|held| held.owner != node);
        self.listeners[node as usize] = None;
    }

    fn kill(&mut self, node: u32) {
        if self.listeners[node as usize].is_some() {
            self.forget(node);
            self.rig.kill(NodeId(node));
            self.listeners[node as usize] = Some(self.rig.net.bind_listener(NodeId(node), "service"));
        }
    }

    /// Reverts the oldest faults, leaving at most `keep` cuts, `keep` lossy hosts and `keep / 3` outages.
    fn revert_faults(&mut self, keep: usize) {
        while self.cuts.len() > keep {
            let (from, to) = self.cuts.pop_front().unwrap();
            self.rig.heal(from, to);
        }
        while self.losing.len() > keep {
            let host = self.losing.pop_front().unwrap();
            self.rig.net.remove_fault(host, LOSS);
        }
        while self.powered_off.len() > keep / 3 {
            let host = self.powered_off.pop_front().unwrap();
            self.rig.power_on(host);
            self.listeners[host.index()] = Some(self.rig.net.bind_listener(NodeId(host.0), "service"));
        }
    }

    fn accept(&mut self) {
        let waker = self.rig.waker();
        for (node, listener) in self.listeners.iter().enumerate() {
            while let Some(end) = listener.and_then(|id| ready(self.rig.net.poll_accept(id, (&waker).into())))
            {
                self.held.push(Held { end, owner: node as u32, sent: 0, read: 0 });
            }
        }
    }

    /// Reverts all faults and reads until nothing more arrives.
    fn drain(&mut self) {
        self.revert_faults(0);
        loop {
            self.rig.run_until_idle();
            self.accept();
            let mut is_over = self.rig.is_quiet();
            for held in &mut self.held {
                while self.rig.read(held.end) == Some(Ok(())) {
                    held.read += 1;
                    is_over = false;
                }
            }
            if is_over && self.rig.is_quiet() {
                return;
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn whole_connections_lose_nothing_and_dead_ones_leave_nothing(
        actions in proptest::collection::vec(action(), 0..200),
    ) {
        let mut driver = Driver::new();
        actions.into_iter().for_each(|action| driver.act(action));
        driver.drain();
        for held in &driver.held {
            let peer = driver.held.iter().find(|peer| {
                peer.end.serial == held.end.serial && peer.end.end_index != held.end.end_index
            });
            if let Some(peer) = peer {
                prop_assert!(held.read <= peer.sent, "only sent data is read");
                let is_whole = [held, peer].iter().all(|one| {
                    !matches!(driver.rig.net.ending(one.end), Some(Disconnected::Reset | Disconnected::TimedOut))
                });
                prop_assert!(!is_whole || held.read == peer.sent, "{} of {} arrived", held.read, peer.sent);
            }
        }
        for held in std::mem::take(&mut driver.held) {
            driver.rig.release(held.end);
        }
        driver.rig.run_until_idle();
        prop_assert_eq!(driver.rig.net.free.len(), driver.rig.net.ends.len());
        prop_assert!(driver.rig.net.processes.iter().all(|process| process.ends.is_empty()));
    }
}
