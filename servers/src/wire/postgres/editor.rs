//! Edits the SQL in a client's messages.

use std::mem;

use super::message::{error_field, frame, take};
use crate::wire::Editor;

/// The [`Editor`] of one PostgreSQL connection.
#[derive(Default)]
pub struct Messages {
    /// Whether the client has sent its `StartupMessage`. Only later messages have a type byte.
    has_started: bool,
    has_quit: bool,
    sent: Vec<u8>,
    /// The edited messages of a request that has not ended.
    batch: Vec<u8>,
    /// The error in the response to an added statement, until that response is complete.
    error: Option<String>,
}

/// Edits the string at `index` among the null-terminated ones with which a body begins.
fn edited(body: &[u8], index: usize, edit: &dyn Fn(&str) -> String) -> Option<Vec<u8>> {
    let mut fields = Vec::from_iter(body.splitn(index + 2, |byte| *byte == 0));
    let sql = edit(str::from_utf8(fields.get(index)?).ok()?);
    fields[index] = sql.as_bytes();
    Some(fields.join(&0))
}

impl Editor for Messages {
    fn edit(&mut self, chunk: &[u8], edit: &dyn Fn(&str) -> String) -> Vec<u8> {
        let mut complete = Vec::new();
        self.sent.extend(chunk);
        while let Ok(Some((kind, body))) = take(&mut self.sent, self.has_started) {
            // The `StartupMessage` begins with the protocol's major version.
            self.has_started |= body.starts_with(&[0, 3]);
            let body = match kind {
                // The SQL is the first string of a `Query`, and the second of a `Parse`. `X` is `Terminate`.
                b'Q' => edited(&body, 0, edit).unwrap_or(body),
                b'P' => edited(&body, 1, edit).unwrap_or(body),
                b'X' => {
                    self.has_quit = true;
                    continue;
                }
                _ => body,
            };
            self.batch.extend(frame(kind, &body));
            // `Parse`, `Bind`, `Describe`, `Execute` and `Close` do not end a request.
            if !b"PBDEC".contains(&kind) {
                complete.append(&mut self.batch);
            }
        }
        complete
    }

    fn has_quit(&self) -> bool {
        self.has_quit
    }

    /// Uses a named statement and portal, because a simple query would destroy the client's unnamed statement.
    fn statement(&self, sql: &str) -> Vec<u8> {
        let messages = [
            (b'C', "Sfencepost\0"),
            (b'P', &format!("fencepost\0{sql}\0\0\0")),
            (b'B', "fencepost\0fencepost\0\0\0\0\0\0\0"),
            (b'E', "fencepost\0\0\0\0\0"),
            (b'C', "Pfencepost\0"),
            (b'S', ""),
        ];
        messages.map(|(kind, body)| frame(kind, body.as_bytes())).concat()
    }

    fn result(&mut self, received: &mut Vec<u8>) -> Option<Result<(), String>> {
        loop {
            match take(received, true).ok()?? {
                (b'E', body) => self.error = Some(error_field(&body, b'M')),
                (b'Z', _) => return Some(mem::take(&mut self.error).map_or(Ok(()), Err)),
                _ => {}
            }
        }
    }

    fn hide_transaction(&self, response: &mut [u8]) {
        // Sets the status of a final `ReadyForQuery` to idle.
        if let [.., b'Z', 0, 0, 0, 5, status] = response {
            *status = b'I';
        }
    }
}
