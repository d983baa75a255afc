//! Edits the SQL in a client's packets.

use super::decoder::{PREPARE, QUERY, QUIT};
use super::packet::capability::QUERY_ATTRIBUTES;
use super::packet::{Fields, frame, take};
use crate::wire::Editor;

#[derive(Default)]
pub(crate) struct Messages {
    sent: Vec<u8>,
    /// The bytes before the SQL of a query without attributes. They depend on the login.
    query_start: Vec<u8>,
}

impl Editor for Messages {
    fn edit(&mut self, chunk: &[u8], edit: &dyn Fn(&str) -> String) -> Vec<u8> {
        let mut complete = Vec::new();
        self.sent.extend(chunk);
        while let Some((sequence, payload)) = take(&mut self.sent) {
            if self.query_start.is_empty() {
                let has_attributes =
                    Fields(&payload).int(4).is_some_and(|flags| flags & QUERY_ATTRIBUTES != 0);
                self.query_start = if has_attributes { vec![QUERY as u8, 0, 1] } else { vec![QUERY as u8] };
            }
            let with_sql = |start: &[u8]| {
                Some(frame(0, start, edit(str::from_utf8(payload.strip_prefix(start)?).ok()?).as_bytes()))
            };
            let edited = match sequence {
                // The session must last until the added statements have run.
                0 if payload == [QUIT as u8] => continue,
                0 => with_sql(&self.query_start).or_else(|| with_sql(&[PREPARE as u8])),
                _ => None,
            };
            complete.extend(edited.unwrap_or_else(|| frame(sequence, &payload, &[])));
        }
        complete
    }

    /// The statement must return no rows.
    fn statement(&self, sql: &str) -> Vec<u8> {
        frame(0, &self.query_start, sql.as_bytes())
    }

    fn result(&mut self, received: &mut Vec<u8>) -> Option<Result<(), String>> {
        let (_, payload) = take(received)?;
        // An error has its code and its SQLSTATE before the message.
        Some(match payload.split_at_checked(9) {
            Some(([0xff, ..], message)) => Err(String::from_utf8_lossy(message).into_owned()),
            _ => Ok(()),
        })
    }
}
