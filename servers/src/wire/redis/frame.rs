//! One representation for the frames of RESP2 and RESP3.

use std::fmt;

use redis_protocol::error::RedisProtocolError;
use redis_protocol::resp2::types::OwnedFrame as Resp2;
use redis_protocol::resp3::types::OwnedFrame as Resp3;
use redis_protocol::{resp2, resp3};

use crate::wire::Answer;

#[derive(Debug, PartialEq, Eq)]
pub enum Frame {
    Null,
    Number(i64),
    Text(String),
    Error(String),
    List(Vec<Frame>),
    /// A RESP3 message that responds to no request.
    Push,
    /// A value that is shown only by its type.
    Other(&'static str),
}

impl Frame {
    /// Removes the first frame from `bytes`, if it is complete.
    pub(super) fn take(bytes: &mut Vec<u8>) -> Result<Option<Frame>, RedisProtocolError> {
        // Neither protocol contains the other: only RESP2 has the length -1.
        let decoded = match resp2::decode::decode(bytes) {
            Ok(decoded) => decoded.map(|(frame, length)| (frame.into(), length)),
            Err(_) => resp3::decode::complete::decode(bytes)?.map(|(frame, length)| (frame.into(), length)),
        };
        Ok(decoded.map(|(frame, length)| {
            bytes.drain(..length);
            frame
        }))
    }

    /// Classifies the frame as a response.
    pub(super) fn answer(&self) -> Answer {
        match self {
            Self::Null | Self::Push => Answer::Nothing,
            Self::Number(0) => Answer::No,
            Self::Error(_) => Answer::Error,
            Self::List(items) if items.is_empty() => Answer::Nothing,
            Self::Number(_) | Self::Text(_) | Self::List(_) | Self::Other(_) => Answer::Yes,
        }
    }
}

/// Escapes binary data, so that different values stay different.
fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| error.as_bytes().escape_ascii().to_string())
}

impl From<Resp2> for Frame {
    fn from(frame: Resp2) -> Self {
        match frame {
            Resp2::Null => Self::Null,
            Resp2::Integer(number) => Self::Number(number),
            Resp2::SimpleString(bytes) | Resp2::BulkString(bytes) => Self::Text(text(bytes)),
            Resp2::Error(error) => Self::Error(error),
            Resp2::Array(items) => Self::List(items.into_iter().map(Self::from).collect()),
        }
    }
}

impl From<Resp3> for Frame {
    fn from(frame: Resp3) -> Self {
        match frame {
            Resp3::Null => Self::Null,
            Resp3::Number { data, .. } => Self::Number(data),
            Resp3::Boolean { data, .. } => Self::Text(data.to_string()),
            Resp3::Double { data, .. } => Self::Text(data.to_string()),
            Resp3::SimpleString { data, .. }
            | Resp3::BlobString { data, .. }
            | Resp3::BigNumber { data, .. }
            | Resp3::VerbatimString { data, .. } => Self::Text(text(data)),
            Resp3::SimpleError { data, .. } => Self::Error(data),
            Resp3::BlobError { data, .. } => Self::Error(text(data)),
            Resp3::Array { data, .. } => Self::List(data.into_iter().map(Self::from).collect()),
            Resp3::Push { .. } => Self::Push,
            Resp3::Set { .. } => Self::Other("a set"),
            _ => Self::Other("a map"),
        }
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null | Self::Push => formatter.write_str("nil"),
            Self::Number(number) => number.fmt(formatter),
            Self::Text(text) | Self::Error(text) => formatter.write_str(text),
            Self::List(items) => {
                write!(formatter, "[{}]", items.iter().map(Self::to_string).collect::<Vec<_>>().join(", "))
            }
            Self::Other(name) => formatter.write_str(name),
        }
    }
}
