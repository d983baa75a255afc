//! Named services that accept connections.
//!
//! An inbox reads all its connections itself, one message at a time. A listener hands each connection to the
//! caller of `accept`. Both are kernel state, so handshakes complete and messages arrive while the process is
//! paused.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::task::Poll;

use super::{Disconnected, Endpoint, NO_INDEX, Network};
use crate::agenda::Agenda;
use crate::ids::NodeId;
use crate::rng::RngStream;
use crate::waiting::{Caller, Waiter};

/// A handle to a bound service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServiceId {
    place: u32,
    serial: u32,
}

impl ServiceId {
    /// The inert handle given to a dead process.
    pub(crate) const NONE: ServiceId = ServiceId { place: NO_INDEX, serial: NO_INDEX };
}

#[derive(Default)]
pub(super) struct Services {
    services: Vec<Service>,
    free: Vec<u32>,
    names: BTreeMap<(NodeId, &'static str), u32>,
    offered: u32,
}

struct Service {
    serial: u32,
    node: NodeId,
    name: &'static str,
    is_inbox: bool,
    /// Whether the process keeps no per-connection state, and so need not observe disconnects.
    ignores_endings: bool,
    /// For an inbox, one entry per unread message or disconnect. For a listener, the accept queue.
    ready: VecDeque<Endpoint>,
    waiter: Option<Waiter>,
}

impl Services {
    fn add(&mut self, service: Service) -> u32 {
        let name = (service.node, service.name);
        let place = self.free.pop().unwrap_or(self.services.len() as u32);
        let before = self.names.insert(name, place);
        assert!(before.is_none(), "service {:?} is already bound in this process", name.1);
        match self.services.get_mut(place as usize) {
            Some(free) => *free = service,
            None => self.services.push(service),
        }
        place
    }

    pub(super) fn find(&self, node: NodeId, name: &'static str) -> Option<u32> {
        self.names.get(&(node, name)).copied()
    }

    /// Returns the indices of the services bound by `node`.
    pub(super) fn of(&self, node: NodeId) -> Vec<u32> {
        self.names
            .range((node, "")..)
            .take_while(|(name, _)| name.0 == node)
            .map(|(_, place)| *place)
            .collect()
    }

    /// Returns the service's index and owner, or `None` if it is no longer bound.
    pub(super) fn held(&self, id: ServiceId) -> Option<(u32, NodeId)> {
        let service = self.services.get(id.place as usize)?;
        (service.serial == id.serial).then_some((id.place, service.node))
    }

    /// Removes a service and returns its owner, name and ready queue.
    pub(super) fn remove(&mut self, place: u32) -> (NodeId, &'static str, VecDeque<Endpoint>) {
        let service = &mut self.services[place as usize];
        let name = (service.node, service.name);
        let ready = std::mem::take(&mut service.ready);
        (service.serial, service.waiter) = (NO_INDEX, None);
        assert_eq!(self.names.remove(&name), Some(place), "the service is already unbound");
        self.free.push(place);
        (name.0, name.1, ready)
    }

    /// Admits a new connection. Returns `true` if the service is an inbox.
    pub(super) fn accept(&mut self, agenda: &Agenda, place: u32, connection: Endpoint) -> bool {
        let service = &mut self.services[place as usize];
        if !service.is_inbox {
            service.ready.push_back(connection);
            agenda.wake(service.waiter.take());
        }
        service.is_inbox
    }

    #[inline(always)]
    pub(super) fn notify_readable(&mut self, agenda: &Agenda, place: u32, connection: Endpoint) {
        let service = &mut self.services[place as usize];
        service.ready.push_back(connection);
        agenda.wake(service.waiter.take());
    }

    pub(super) fn ignores_endings(&self, place: u32) -> bool {
        self.services[place as usize].ignores_endings
    }

    pub(super) fn shuffle(&mut self, node: NodeId, stream: &mut RngStream) {
        for place in self.of(node) {
            let service = &mut self.services[place as usize];
            if service.is_inbox {
                stream.shuffle(service.ready.make_contiguous());
            }
        }
    }
}

impl Network {
    pub(crate) fn bind_inbox(&mut self, node: NodeId, name: &'static str) -> ServiceId {
        self.offer(node, name, true)
    }

    pub(crate) fn bind_listener(&mut self, node: NodeId, name: &'static str) -> ServiceId {
        self.offer(node, name, false)
    }

    fn offer(&mut self, node: NodeId, name: &'static str, is_inbox: bool) -> ServiceId {
        let serial = self.services.offered;
        self.services.offered += 1;
        let service = Service {
            serial,
            node,
            name,
            is_inbox,
            ignores_endings: false,
            ready: VecDeque::new(),
            waiter: None,
        };
        ServiceId { place: self.services.add(service), serial }
    }

    /// Records that the process does not need to observe disconnects on this inbox.
    pub(crate) fn ignore_endings(&mut self, service: ServiceId) {
        if let Some((place, _)) = self.services.held(service) {
            self.services.services[place as usize].ignores_endings = true;
        }
    }

    pub(crate) fn poll_accept(&mut self, service: ServiceId, caller: Caller<'_>) -> Poll<Endpoint> {
        let Some((place, _)) = self.services.held(service) else { return Poll::Pending };
        let service = &mut self.services.services[place as usize];
        match service.ready.pop_front() {
            Some(connection) => Poll::Ready(connection),
            None => {
                service.waiter = Some(caller.waiter());
                Poll::Pending
            }
        }
    }

    /// Polls all connections of an inbox. Yields the endpoint with `Ok` for a message or `Err` for a
    /// disconnect.
    #[inline(always)]
    pub(crate) fn poll_inbox(
        &mut self,
        agenda: &Agenda,
        service: ServiceId,
        caller: Caller<'_>,
    ) -> Poll<(Endpoint, Result<(), Disconnected>)> {
        let Some((place, _)) = self.services.held(service) else { return Poll::Pending };
        while let Some(endpoint) = self.services.services[place as usize].ready.pop_front() {
            if self.held(endpoint).is_some()
                && let Some(read) = self.take(agenda, endpoint)
            {
                return Poll::Ready((endpoint, read));
            }
        }
        caller.register(&mut self.services.services[place as usize].waiter);
        Poll::Pending
    }

    /// Returns `false` if an inbox definitely has nothing to read.
    #[inline]
    pub(crate) fn may_be_readable(&self, service: ServiceId) -> bool {
        self.services
            .held(service)
            .is_some_and(|(place, _)| !self.services.services[place as usize].ready.is_empty())
    }

    /// Takes the payload queues that the client supplied. Returns `None` if they were already taken or the
    /// end was released.
    pub(crate) fn take_offer(&mut self, connection: Endpoint) -> Option<Box<dyn Any>> {
        self.held(connection).and_then(|place| self.handshake_of(place).offer.take())
    }
}
