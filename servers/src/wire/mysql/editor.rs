//! Edits the SQL in a client's packets.

use super::decoder::{PREPARE, QUERY, QUIT};
use super::packet::capability::{DEPRECATE_EOF, QUERY_ATTRIBUTES};
use super::packet::{Fields, frame, packet_count, take};
use super::reply::{Expected, Reply};
use crate::wire::Editor;

/// The [`Editor`] of one MySQL connection.
#[derive(Default)]
pub struct Messages {
    sent: Vec<u8>,
    /// The bytes before the SQL of a query without attributes. They depend on the login.
    query_start: Vec<u8>,
    /// Whether the client gets `EOF` packets.
    has_eof: bool,
    has_quit: bool,
    /// The part of the response to an added statement that has arrived.
    reply: Option<Reply>,
}

impl Editor for Messages {
    fn edit(&mut self, chunk: &[u8], edit: &dyn Fn(&str) -> String) -> Vec<u8> {
        let mut complete = Vec::new();
        self.sent.extend(chunk);
        while let Some((sequence, payload)) = take(&mut self.sent) {
            // The first packet is the login, which has the client's capabilities.
            if self.query_start.is_empty() {
                let flags = Fields(&payload).int(4).unwrap_or_default();
                let has_attributes = flags & QUERY_ATTRIBUTES != 0;
                self.has_eof = flags & DEPRECATE_EOF == 0;
                // The two bytes mean no attributes, in one set.
                self.query_start = if has_attributes { vec![QUERY as u8, 0, 1] } else { vec![QUERY as u8] };
            }
            // Edits the SQL after `start`. Returns `None` if the payload begins otherwise, or is not UTF-8.
            let with_sql = |start: &[u8]| {
                let sql = edit(str::from_utf8(payload.strip_prefix(start)?).ok()?);
                // The response continues the numbers of the packets, and the client checks them.
                (packet_count(start.len() + sql.len()) == packet_count(payload.len()))
                    .then(|| frame(0, start, sql.as_bytes()))
            };
            let edited = match sequence {
                0 if payload == [QUIT as u8] => {
                    self.has_quit = true;
                    continue;
                }
                0 => with_sql(&self.query_start).or_else(|| with_sql(&[PREPARE as u8])),
                _ => None,
            };
            complete.extend(edited.unwrap_or_else(|| frame(sequence, &payload, &[])));
        }
        complete
    }

    fn has_quit(&self) -> bool {
        self.has_quit
    }

    fn statement(&self, sql: &str) -> Vec<u8> {
        frame(0, &self.query_start, sql.as_bytes())
    }

    fn result(&mut self, received: &mut Vec<u8>) -> Option<Result<(), String>> {
        let reply = self.reply.get_or_insert_with(|| Reply::new(Expected::Result, self.has_eof, false));
        loop {
            let (_, payload) = take(received)?;
            // A malformed packet ends the response too.
            if reply.add(&payload) != Some(false) {
                return Some(self.reply.take()?.error.map_or(Ok(()), |(_, message)| Err(message)));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::packet::CONTINUED;
    use super::*;

    /// Returns the length and the number of each packet that is forwarded for a query with a payload of this
    /// length, if the edit adds one byte.
    fn forwarded(length: usize) -> Vec<(usize, u8)> {
        let mut editor = Messages::default();
        editor.edit(&frame(1, &[0; 4], &[]), &str::to_owned);
        let query = frame(0, &[QUERY as u8], &vec![b' '; length - 1]);
        let packets = editor.edit(&query, &|sql| format!("{sql};"));
        let (mut rest, mut headers) = (Fields(&packets), Vec::new());
        while let Some((length, sequence)) = rest.int(3).zip(rest.int(1)) {
            headers.push((rest.bytes(length).unwrap().len(), sequence as u8));
        }
        headers
    }

    #[test]
    fn a_large_payload_keeps_its_number_of_packets() {
        assert_eq!(forwarded(10), [(11, 0)]);
        assert_eq!(forwarded(CONTINUED - 1), [(CONTINUED - 1, 0)]);
        assert_eq!(forwarded(CONTINUED), [(CONTINUED, 0), (1, 1)]);
        assert_eq!(frame(255, &vec![0; CONTINUED], &[])[4 + CONTINUED..], [0, 0, 0, 0]);
    }
}
