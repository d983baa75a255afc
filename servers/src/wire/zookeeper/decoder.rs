//! Pairs the requests and responses of one ZooKeeper connection.

use std::mem;
use std::time::{Duration, Instant};

use super::packet::{DELETE, Fields, GET_CHILDREN, GET_DATA, NO_NODE, take};
use super::{Deadlines, RESERVED};
use crate::process::lock;
use crate::wire::{Access, Decoder, Request, Response, Role};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Create,
    Delete,
    Exists,
    GetData,
    SetData,
    GetChildren,
    Multi,
    AddWatch,
    /// It renews the session.
    Ping,
    CloseSession,
    /// Authentication, the removal of a watch and the like.
    Other,
}

impl Operation {
    /// Takes a value of `ZooDefs.OpCode`.
    fn of(code: i32) -> (Self, &'static str) {
        match code {
            1 | 15 | 21 => (Self::Create, "create"),
            19 => (Self::Create, "createContainer"),
            DELETE => (Self::Delete, "delete"),
            3 => (Self::Exists, "exists"),
            GET_DATA => (Self::GetData, "getData"),
            5 => (Self::SetData, "setData"),
            GET_CHILDREN | 12 => (Self::GetChildren, "getChildren"),
            14 => (Self::Multi, "multi"),
            106 => (Self::AddWatch, "addWatch"),
            11 => (Self::Ping, "ping"),
            -11 => (Self::CloseSession, "closeSession"),
            _ => (Self::Other, "other"),
        }
    }
}

/// A request that awaits its response.
struct Pending {
    /// The client's number for the request, which the response repeats.
    xid: i32,
    id: u64,
    operation: Operation,
    sent: Instant,
}

#[derive(Default)]
pub(super) struct Connection {
    deadlines: Deadlines,
    sent: Vec<u8>,
    received: Vec<u8>,
    has_sent_handshake: bool,
    /// The session's identifier and timeout, once the server has responded to the handshake.
    session: Option<(i64, Duration)>,
    last_id: u64,
    pending: Vec<Pending>,
    boundaries: Vec<(u64, usize)>,
}

impl Connection {
    pub(super) fn new(deadlines: Deadlines) -> Self {
        Self { deadlines, ..Self::default() }
    }

    /// Returns `None` if the packet is too short.
    fn request(&mut self, mut fields: Fields) -> Option<Request> {
        use Operation::*;
        let (xid, (operation, name)) = (fields.int()?, Operation::of(fields.int()?));
        let has_path = !matches!(operation, Multi | Ping | CloseSession | Other);
        let path = if has_path { fields.string()? } else { String::new() };
        let access = match operation {
            // The only field after the path of a read is the flag that sets a watch.
            Exists | GetData | GetChildren if fields.0 == [0] => Access::Read,
            Exists | GetData | GetChildren | AddWatch => Access::Subscribe,
            Ping => Access::Ping,
            Create | SetData => Access::Store,
            _ => Access::Other,
        };
        let is_chatter = operation == Other || path.starts_with(&format!("{RESERVED}/"));
        let (role, access) =
            if is_chatter { (Role::Chatter, Access::Other) } else { (Role::Immediate, access) };
        self.last_id += 1;
        self.pending.push(Pending { xid, id: self.last_id, operation, sent: Instant::now() });
        self.boundaries.push((self.last_id, self.sent.len()));
        let watch = if access == Access::Subscribe { " with a watch" } else { "" };
        let text = format!("{name} {path}{watch}").trim_end().to_owned();
        let keys = Vec::from_iter((access == Access::Store).then_some(path));
        Some(Request {
            id: self.last_id,
            text,
            signature: name.to_owned(),
            role,
            access,
            keys,
            statements: Vec::new(),
        })
    }

    /// Returns `None` for the handshake and for the event of a watch.
    fn response(&mut self, mut fields: Fields) -> Option<Response> {
        let Some((session, timeout)) = self.session else {
            let (_version, timeout_ms, session) = (fields.int()?, fields.int()?, fields.long()?);
            self.session = Some((session, Duration::from_millis(timeout_ms.try_into().ok()?)));
            return None;
        };
        let (xid, error) = fields.header()?;
        let index = self.pending.iter().position(|pending| pending.xid == xid)?;
        let request = self.pending.remove(index);
        // Any request renews the session, and the server cannot have received this one before it was sent.
        lock(&self.deadlines).insert(session, request.sent + timeout);
        let text = match (error, request.operation) {
            (0, Operation::GetChildren) => format!("{} found", fields.int()?),
            (0, _) => "OK".to_owned(),
            (NO_NODE, _) => "NoNode".to_owned(),
            (-103, _) => "BadVersion".to_owned(),
            (-110, _) => "NodeExists".to_owned(),
            (-112, _) => "SessionExpired".to_owned(),
            _ => format!("error {error}"),
        };
        Some(Response::plain(request.id, text))
    }
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        let mut requests = Vec::new();
        self.sent.extend(chunk);
        self.boundaries.clear();
        while let Some(packet) = take(&mut self.sent) {
            if mem::replace(&mut self.has_sent_handshake, true) {
                requests.extend(self.request(Fields(&packet)));
            }
        }
        requests
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        let mut responses = Vec::new();
        self.received.extend(chunk);
        while let Some(packet) = take(&mut self.received) {
            responses.extend(self.response(Fields(&packet)));
        }
        responses
    }

    fn boundaries(&self) -> &[(u64, usize)] {
        &self.boundaries
    }
}

#[cfg(test)]
mod tests {
    use crate::wire::ZooKeeper;
    use crate::wire::capture::{chunks, transcript};

    #[test]
    fn requests_are_paired_around_the_event_of_a_watch() {
        let expected = [
            "Immediate: exists /a with a watch -> NoNode",
            "Immediate: create /a -> OK",
            "Immediate: getChildren / -> 2 found",
            "Chatter: getData /zookeeper/config -> OK",
            "Immediate: create /a -> NodeExists",
            "Immediate: delete /a -> OK",
            "Immediate: closeSession -> OK",
        ];
        assert_eq!(transcript(&ZooKeeper::new(0), &chunks(include_str!("kazoo.capture"))), expected);
    }
}
