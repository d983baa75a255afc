//! Splits MySQL's byte stream into packets, and reads the fields of their payloads.

use crate::wire::returned::UNREAD;

/// The length of a packet whose payload continues in the next one.
pub(super) const CONTINUED: usize = 0xff_ffff;

/// The flags with which a client selects variants of the protocol.
pub(crate) mod capability {
    pub(crate) const FOUND_ROWS: u64 = 1 << 1;
    pub(crate) const WITH_DATABASE: u64 = 1 << 3;
    pub(crate) const PROTOCOL_41: u64 = 1 << 9;
    pub const TLS: u64 = 1 << 11;
    /// zlib or zstd.
    pub const COMPRESSION: u64 = 1 << 5 | 1 << 26;
    /// The variants whose packets cannot be decoded.
    pub(crate) const OPAQUE: u64 = TLS | COMPRESSION;
    pub(crate) const SECURE_CONNECTION: u64 = 1 << 15;
    pub(crate) const MULTI_STATEMENTS: u64 = 1 << 16;
    pub(crate) const PLUGIN_AUTH: u64 = 1 << 19;
    pub(crate) const DEPRECATE_EOF: u64 = 1 << 24;
    pub(crate) const QUERY_ATTRIBUTES: u64 = 1 << 27;
}

/// Removes the first payload from `buffer` if it is complete, and returns its sequence number and its bytes.
pub(super) fn take(buffer: &mut Vec<u8>) -> Option<(u8, Vec<u8>)> {
    let (mut rest, mut parts) = (Fields(buffer), Vec::new());
    while parts.last().is_none_or(|part: &&[u8]| part.len() == CONTINUED) {
        let (length, _sequence) = (rest.int(3)?, rest.int(1)?);
        parts.push(rest.bytes(length)?);
    }
    let packet = (buffer[3], parts.concat());
    let end = buffer.len() - rest.0.len();
    buffer.drain(..end);
    Some(packet)
}

/// Returns the number of packets for a payload of this length. The last one is never full, and can be empty.
pub(super) fn packet_count(length: usize) -> usize {
    length / CONTINUED + 1
}

/// Returns the packets of the payload that has these two parts, numbered from `sequence`.
pub(super) fn frame(mut sequence: u8, start: &[u8], rest: &[u8]) -> Vec<u8> {
    let (payload, mut packets) = ([start, rest].concat(), Vec::new());
    for part in payload.chunks(CONTINUED).chain([&[][..]]).take(packet_count(payload.len())) {
        packets.extend_from_slice(&part.len().to_le_bytes()[..3]);
        packets.push(sequence);
        packets.extend_from_slice(part);
        sequence = sequence.wrapping_add(1);
    }
    packets
}

/// The unread part of a payload. Methods return `None` if it ends too early.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

/// A value in a row, or a parameter.
pub(super) enum Value {
    Null,
    Number(String),
    /// Binary data is escaped, so that different values stay different.
    Text(String),
    /// A date or time in binary form.
    Unread,
}

impl<'a> Fields<'a> {
    pub(super) fn bytes(&mut self, length: u64) -> Option<&'a [u8]> {
        self.0.split_off(..usize::try_from(length).ok()?)
    }

    /// Reads a little-endian integer of `length` bytes.
    pub(super) fn int(&mut self, length: u64) -> Option<u64> {
        Some(self.bytes(length)?.iter().rfold(0, |sum, &byte| sum << 8 | u64::from(byte)))
    }

    /// Reads a length-encoded integer.
    pub(super) fn count(&mut self) -> Option<u64> {
        match self.int(1)? {
            0xfc => self.int(2),
            0xfd => self.int(3),
            0xfe => self.int(8),
            small => Some(small),
        }
    }

    /// Reads a length-encoded string.
    pub(super) fn string(&mut self) -> Option<String> {
        let length = self.count()?;
        let bytes = self.bytes(length)?;
        Some(str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned))
    }

    pub(super) fn rest(self) -> String {
        String::from_utf8_lossy(self.0).into_owned()
    }

    /// Reads a value of a text row, where the byte `0xfb` is `NULL`.
    pub(super) fn text_value(&mut self) -> Option<Value> {
        if self.0.first() == Some(&0xfb) {
            self.int(1).map(|_| Value::Null)
        } else {
            self.string().map(Value::Text)
        }
    }

    /// Reads a value of a prepared statement, by its `enum_field_types`.
    pub(super) fn binary_value(&mut self, kind: u64, is_unsigned: bool) -> Option<Value> {
        let length = match kind {
            1 => 1,      // TINY
            2 | 13 => 2, // SHORT, YEAR
            3 | 9 => 4,  // LONG, INT24
            8 => 8,      // LONGLONG
            // FLOAT and DOUBLE
            4 => return Some(Value::Number(f32::from_le_bytes(self.bytes(4)?.try_into().ok()?).to_string())),
            5 => return Some(Value::Number(f64::from_bits(self.int(8)?).to_string())),
            6 => return Some(Value::Null),
            // TIMESTAMP, DATE, TIME and DATETIME
            7 | 10..=12 => return self.string().map(|_| Value::Unread),
            _ => return self.string().map(Value::Text),
        };
        let (bits, unused) = (self.int(length)?, 64 - 8 * length);
        Some(Value::Number(if is_unsigned {
            bits.to_string()
        } else {
            // The two shifts extend the sign.
            ((bits << unused) as i64 >> unused).to_string()
        }))
    }
}

impl Value {
    pub(super) fn into_text(self) -> String {
        match self {
            Self::Null => "NULL".to_owned(),
            Self::Number(text) | Self::Text(text) => text,
            Self::Unread => UNREAD.to_owned(),
        }
    }

    /// Returns the value as an SQL literal, or `None` if it was not decoded.
    pub(super) fn into_literal(self) -> Option<String> {
        match self {
            Self::Text(text) => Some(format!("'{}'", text.replace('\'', "''"))),
            Self::Unread => None,
            other => Some(other.into_text()),
        }
    }
}
