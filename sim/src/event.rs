//! Scheduled events. They are small and `Copy`; payloads stay in the subsystem that handles them.

use crate::ids::{Endpoint, HostId};

/// An event, tagged by subsystem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Timer(Timer),
    Net(Net),
    Disk(Disk),
    Fault(Fault),
}

/// The expiry of a timer's queue entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timer {
    pub(crate) slot: u32,
    pub(crate) generation: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Net {
    /// A protocol step at one end of a connection.
    Connection(Endpoint, Step),
    /// The arrival of the in-flight datagram with this index.
    Datagram(u32),
}

/// A protocol step. It is as wide as the adjacent fields so that events are copied in one piece, which saves
/// 3 % of the instructions per message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Step {
    /// The SYN reaches the server.
    Syn,
    /// The SYN-ACK or refusal reaches the client.
    SynReply,
    /// The client's kernel retransmits the SYN.
    RetransmitSyn,
    /// The next in-flight segment reaches this end.
    Arrive,
    /// The peer's kernel retransmits to this end.
    Retransmit,
    /// This end's keepalive timer fires.
    KeepaliveProbe,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disk {
    /// Fsync number `sync` completes on `host`.
    Synced { host: HostId, sync: u32 },
}

/// A lifecycle event of the fault with the given schedule index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Begin(u32),
    /// The next step of a strobe, flap or ramp.
    Tick(u32),
    End(u32),
}

impl Event {
    /// Packs the event into one word for the run's digest.
    pub(crate) fn fingerprint(self) -> u64 {
        let (kind, high, low) = match self {
            Event::Timer(timer) => (1, timer.slot, timer.generation),
            Event::Net(Net::Connection(end, step)) => (2 + step as u64, end.serial, end.end_index),
            Event::Net(Net::Datagram(number)) => (8, 0, number),
            Event::Disk(Disk::Synced { host, sync }) => (9, host.0, sync),
            Event::Fault(Fault::Begin(number)) => (10, 0, number),
            Event::Fault(Fault::Tick(number)) => (11, 0, number),
            Event::Fault(Fault::End(number)) => (12, 0, number),
        };
        (u64::from(high) << 32 | u64::from(low)) ^ (kind << 60 | kind << 28)
    }
}

impl From<Timer> for Event {
    fn from(event: Timer) -> Self {
        Event::Timer(event)
    }
}

impl From<Net> for Event {
    fn from(event: Net) -> Self {
        Event::Net(event)
    }
}

impl From<Disk> for Event {
    fn from(event: Disk) -> Self {
        Event::Disk(event)
    }
}

impl From<Fault> for Event {
    fn from(event: Fault) -> Self {
        Event::Fault(event)
    }
}
