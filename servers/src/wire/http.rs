//! Finds the messages in one direction of an HTTP/1.1 connection.

use httparse::{EMPTY_HEADER, Header, Status};
use serde_json::Value;

const MAX_HEADERS: usize = 64;

/// A request or response.
#[derive(Clone, Default)]
pub struct Parsed {
    /// The method of a request.
    pub method: String,
    /// The path of a request, or the status of a response.
    pub start: String,
    /// The body, or `Null` if it is not one JSON value.
    pub body: Value,
    /// The body as text.
    pub text: String,
    /// Each header, with its name in lower case.
    pub headers: Vec<(String, String)>,
}

impl Parsed {
    /// Returns the value of a header, whose name must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(own, _)| own == name).map(|(_, value)| value.as_str())
    }

    /// Returns the name and the value of each cookie that a response sets.
    pub fn cookies(&self) -> impl Iterator<Item = (&str, &str)> {
        let lines = self.headers.iter().filter(|(name, _)| name == "set-cookie");
        lines.filter_map(|(_, line)| line.split(';').next()?.trim().split_once('='))
    }
}

/// An incremental parser of the messages in one direction of a connection.
#[derive(Default)]
pub struct Parser {
    /// The bytes that have not been parsed.
    buffer: Vec<u8>,
    part: Part,
    /// The current message without its body, until it is returned.
    head: Option<Parsed>,
    /// The part of the current body that has arrived, without the framing of its chunks.
    body: Vec<u8>,
    /// Whether a message is complete with its first JSON object.
    ends_at_first_object: bool,
    /// Whether the current request has asked for `100 Continue`, and has not been given it.
    expects_continue: bool,
}

/// The part of a message that the next bytes belong to.
#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    Head,
    /// A body with this many bytes left.
    Body(usize),
    ChunkSize,
    /// The data of a chunk of this size, and the line break after it.
    Chunk(usize),
    Trailers,
}

impl Parser {
    /// Returns a parser for bodies that may never end, such as that of a watch. It returns each message with
    /// its first JSON object, and drops the rest.
    pub(crate) fn of_streams() -> Parser {
        Parser { ends_at_first_object: true, ..Parser::default() }
    }

    /// Appends the messages that this chunk completes. Returns `None` for bytes that are not HTTP.
    pub fn parse(&mut self, chunk: &[u8], messages: &mut Vec<Parsed>) -> Option<()> {
        self.buffer.extend(chunk);
        while let Status::Complete((length, next)) = self.step()? {
            self.buffer.drain(..length);
            self.part = next;
            if self.ends_at_first_object && self.cut_after_object() || matches!(next, Part::Head) {
                messages.extend(self.take_message());
            }
        }
        Some(())
    }

    /// Ends the connection, and returns the unfinished message. A body without a length ends in this way.
    pub fn finish(mut self) -> Option<Parsed> {
        self.take_message()
    }

    /// Returns `true`, once, if the client waits for `100 Continue` before it sends the body of its request.
    pub fn take_expectation(&mut self) -> bool {
        std::mem::take(&mut self.expects_continue)
    }

    /// Removes whatever follows the first JSON object of the body. Returns `false` if there is none yet.
    fn cut_after_object(&mut self) -> bool {
        let mut values = serde_json::Deserializer::from_slice(&self.body).into_iter();
        let end = matches!(values.next(), Some(Ok(Value::Object(_)))).then(|| values.byte_offset());
        end.map(|end| self.body.truncate(end)).is_some()
    }

    /// Returns the current message with the body so far, unless it has already been returned.
    fn take_message(&mut self) -> Option<Parsed> {
        let bytes = std::mem::take(&mut self.body);
        self.expects_continue = false;
        self.head.take().map(|head| Parsed {
            body: serde_json::from_slice(&bytes).unwrap_or_default(),
            text: String::from_utf8_lossy(&bytes).into_owned(),
            ..head
        })
    }

    /// Parses one part. Returns the number of bytes that it has read and the part that follows them, or `None` for
    /// bytes that are not HTTP.
    fn step(&mut self) -> Option<Status<(usize, Part)>> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let complete = match self.part {
            Part::Body(0) => Some((0, Part::Head)),
            _ if self.buffer.is_empty() => None,
            Part::Head => return self.head(),
            Part::Body(left) => {
                let length = left.min(self.buffer.len());
                self.body.extend_from_slice(&self.buffer[..length]);
                Some((length, Part::Body(left - length)))
            }
            Part::ChunkSize => {
                complete(httparse::parse_chunk_size(&self.buffer).ok()?).map(|(length, size)| {
                    (length, if size == 0 { Part::Trailers } else { Part::Chunk(size as usize) })
                })
            }
            Part::Chunk(size) => self.buffer.get(..size.checked_add(2)?).map(|chunk| {
                self.body.extend(&chunk[..size]);
                (chunk.len(), Part::ChunkSize)
            }),
            Part::Trailers => complete(httparse::parse_headers(&self.buffer, &mut headers).ok()?)
                .map(|(length, _)| (length, Part::Head)),
        };
        Some(complete.map_or(Status::Partial, Status::Complete))
    }

    /// Parses the start line and the headers of a request or a response, with the same result as [`Self::step`].
    fn head(&mut self) -> Option<Status<(usize, Part)>> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let (length, part) = if b"HTTP/".starts_with(&self.buffer[..self.buffer.len().min(5)]) {
            let mut response = httparse::Response::new(&mut headers);
            let Some(length) = complete(response.parse(&self.buffer).ok()?) else {
                return Some(Status::Partial);
            };
            let code = response.code?;
            let start = format!("{code} {}", response.reason.unwrap_or_default());
            // An interim response, such as `100 Continue`, precedes the real one and is not returned.
            self.head = (code >= 200).then(|| Parsed {
                start,
                headers: owned(response.headers),
                ..Parsed::default()
            });
            // Without a length, a body lasts until the connection closes, unless the status rules out a body.
            let default_length = if matches!(code, ..200 | 204 | 304) { 0 } else { usize::MAX };
            (length, first_body_part(response.headers, default_length)?)
        } else {
            let mut request = httparse::Request::new(&mut headers);
            let Some(length) = complete(request.parse(&self.buffer).ok()?) else {
                return Some(Status::Partial);
            };
            self.expects_continue = request.headers.iter().any(|header| {
                header.name.eq_ignore_ascii_case("expect")
                    && header.value.eq_ignore_ascii_case(b"100-continue")
            });
            self.head = Some(Parsed {
                method: request.method?.to_owned(),
                start: request.path?.to_owned(),
                headers: owned(request.headers),
                ..Parsed::default()
            });
            (length, first_body_part(request.headers, 0)?)
        };
        Some(Status::Complete((length, part)))
    }
}

fn owned(headers: &[Header]) -> Vec<(String, String)> {
    headers
        .iter()
        .map(|header| (header.name.to_lowercase(), String::from_utf8_lossy(header.value).into_owned()))
        .collect()
}

fn complete<T>(status: Status<T>) -> Option<T> {
    match status {
        Status::Complete(value) => Some(value),
        Status::Partial => None,
    }
}

/// Returns the first part of the body that follows these headers.
fn first_body_part(headers: &[Header], default_length: usize) -> Option<Part> {
    let find = |name: &str| headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
    Some(match (find("transfer-encoding"), find("content-length")) {
        (Some(_), _) => Part::ChunkSize,
        (None, Some(length)) => Part::Body(str::from_utf8(length.value).ok()?.parse().ok()?),
        (None, None) => Part::Body(default_length),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the text of each body that is complete after each chunk.
    fn bodies(mut parser: Parser, chunks: &[&str]) -> Vec<Vec<String>> {
        let complete = |chunk: &&str| {
            let mut messages = Vec::new();
            parser.parse(chunk.as_bytes(), &mut messages).unwrap();
            messages.into_iter().map(|message| message.text).collect()
        };
        chunks.iter().map(complete).collect()
    }

    #[test]
    fn only_a_stream_ends_at_its_first_object() {
        let chunks = ["POST /bulk HTTP/1.1\r\nContent-Length: 16\r\n\r\n{\"a\":1}\n", "{\"b\":2}\n"];
        assert_eq!(bodies(Parser::default(), &chunks), [vec![], vec!["{\"a\":1}\n{\"b\":2}\n"]]);
        assert_eq!(bodies(Parser::of_streams(), &chunks), [vec!["{\"a\":1}"], vec![]]);
    }
}
