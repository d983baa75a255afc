//! What processes offer: who accepts a connection, and who reads it.
//!
//! A service is either an inbox, which reads all its connections itself, one message at a time, or a listener,
//! which gives each connection away to whoever asks for the next. Both are the kernel's: connections come to be, and
//! messages arrive, while the process is stopped.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::task::Poll;

use super::{Disconnected, Endpoint, NO_INDEX, Network};
use crate::agenda::Agenda;
use crate::ids::NodeId;
use crate::rng::Stream;
use crate::waiting::{Caller, Waiter};

/// A service, for whoever offers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServiceId {
    place: u32,
    serial: u32,
}

impl ServiceId {
    /// What a dead process offers.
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
    /// Whether its process keeps nothing for a connection that would end with it.
    ignores_endings: bool,
    /// Of an inbox, an entry for everything that can be read: where. Of a listener, whom nobody accepted yet.
    ready: VecDeque<Endpoint>,
    waiter: Option<Waiter>,
}

impl Services {
    fn add(&mut self, service: Service) -> u32 {
        let name = (service.node, service.name);
        let place = self.free.pop().unwrap_or(self.services.len() as u32);
        let before = self.names.insert(name, place);
        assert!(before.is_none(), "{:?} is offered twice by one process", name.1);
        match self.services.get_mut(place as usize) {
            Some(free) => *free = service,
            None => self.services.push(service),
        }
        place
    }

    pub(super) fn find(&self, node: NodeId, name: &'static str) -> Option<u32> {
        self.names.get(&(node, name)).copied()
    }

    /// All that a process offers.
    pub(super) fn of(&self, node: NodeId) -> Vec<u32> {
        self.names
            .range((node, "")..)
            .take_while(|(name, _)| name.0 == node)
            .map(|(_, place)| *place)
            .collect()
    }

    /// The place of a service and its process, if it is still offered.
    pub(super) fn held(&self, id: ServiceId) -> Option<(u32, NodeId)> {
        let service = self.services.get(id.place as usize)?;
        (service.serial == id.serial).then_some((id.place, service.node))
    }

    /// Ends a service; says whose and which it was, and what was ready.
    pub(super) fn remove(&mut self, place: u32) -> (NodeId, &'static str, VecDeque<Endpoint>) {
        let service = &mut self.services[place as usize];
        let name = (service.node, service.name);
        let ready = std::mem::take(&mut service.ready);
        (service.serial, service.waiter) = (NO_INDEX, None);
        assert_eq!(self.names.remove(&name), Some(place), "a service ends once");
        self.free.push(place);
        (name.0, name.1, ready)
    }

    /// Takes a new connection; tells whether an inbox reads it.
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

    pub(super) fn shuffle(&mut self, node: NodeId, stream: &mut Stream) {
        for place in self.of(node) {
            let service = &mut self.services[place as usize];
            if service.is_inbox {
                stream.shuffle(service.ready.make_contiguous());
            }
        }
    }
}

impl Network {
    /// Offers a service whose connections are all read in one place.
    pub(crate) fn bind_inbox(&mut self, node: NodeId, name: &'static str) -> ServiceId {
        self.offer(node, name, true)
    }

    /// Offers a service whose connections are given away one by one.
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

    /// The process does not care how connections of an inbox end.
    pub(crate) fn ignore_endings(&mut self, service: ServiceId) {
        if let Some((place, _)) = self.services.held(service) {
            self.services.services[place as usize].ignores_endings = true;
        }
    }

    /// Waits for the next connection of a listener.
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

    /// Waits for something to read at any connection of an inbox: where it is, and whether it is a message.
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
        self.services.services[place as usize].waiter = Some(caller.waiter());
        Poll::Pending
    }

    /// What the client sent along for whoever serves a connection. It is there once.
    pub(crate) fn take_offer(&mut self, connection: Endpoint) -> Option<Box<dyn Any>> {
        self.held(connection).and_then(|place| self.handshake_of(place).offer.take())
    }
}
