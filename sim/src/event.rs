//! What can happen later in a world. Events are small and `Copy`: whatever one of them carries lies with the part that
//! handles it.

use crate::ids::{Endpoint, HostId};

/// An event, by the part that handles it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Timer(Timer),
    Net(Net),
    Disk(Disk),
    Fault(Fault),
}

/// An entry of a timer comes up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timer {
    pub(crate) slot: u32,
    pub(crate) generation: u32,
}

/// Something happens in the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Net {
    /// A connection goes on, at one of its ends.
    Connection(Endpoint, Step),
    /// A datagram arrives.
    Datagram(u32),
}

/// How a connection goes on at one of its ends. It is as wide as what stands beside it, so that events are copied in one
/// piece: that saves 3 % of the instructions of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Step {
    /// The request to connect reaches the server.
    Syn,
    /// The answer reaches the client.
    SynReply,
    /// The client's kernel asks again.
    RetransmitSyn,
    /// What is next on its way gets here.
    Arrive,
    /// The peer's kernel sends again what is on its way.
    Retransmit,
    /// The kernel asks whether the silent peer is still there.
    KeepaliveProbe,
}

/// Something happens to a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disk {
    /// An fsync ends: whose, and which.
    Synced { host: HostId, sync: u32 },
}

/// Something happens to the fault of this number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// It begins.
    Begin(u32),
    /// It does its next step.
    Tick(u32),
    /// It ends.
    End(u32),
}

impl Event {
    /// All of it in one number, for the digest of a run.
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
