//! Reads single fields of a message, in either of its encodings.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

/// The number and the name of a field in etcd's `rpc.proto`.
pub(super) type Field = (u64, &'static str);

/// A message or one of its fields. Both encodings omit a field that has its default value.
#[derive(Clone, Copy)]
pub(super) enum Message<'a> {
    Json(&'a Value),
    /// A Protocol Buffers message, or a string.
    Bytes(&'a [u8]),
    Varint(u64),
}

impl<'a> Message<'a> {
    /// Returns a field or, if it is repeated, its first element.
    pub(super) fn get(self, (number, name): Field) -> Option<Self> {
        match self {
            Self::Json(json) => {
                // The gateway accepts `request_put` and `requestPut`.
                let matches = |key: &str| key.replace('_', "").eq_ignore_ascii_case(&name.replace('_', ""));
                let (_, value) = json.as_object()?.iter().find(|(key, _)| matches(key))?;
                Some(Self::Json(if value.is_array() { value.get(0)? } else { value }))
            }
            Self::Bytes(mut rest) => loop {
                let (found, value) = next_field(&mut rest)?;
                if found == number {
                    return Some(value);
                }
            },
            Self::Varint(_) => None,
        }
    }

    /// Returns an integer or Boolean field.
    pub(super) fn integer(self, field: Field) -> i64 {
        match self.get(field) {
            Some(Self::Varint(value)) => value.cast_signed(),
            Some(Self::Json(Value::String(digits))) => digits.parse().unwrap_or(0),
            Some(Self::Json(value)) => value.as_i64().or(value.as_bool().map(i64::from)).unwrap_or(0),
            Some(Self::Bytes(_)) | None => 0,
        }
    }

    /// Returns a field of bytes, with escapes for those that are not printable.
    pub(super) fn text(self, field: Field) -> String {
        let bytes = match self.get(field) {
            Some(Self::Bytes(bytes)) => bytes.to_vec(),
            Some(Self::Json(Value::String(encoded))) => STANDARD.decode(encoded).unwrap_or_default(),
            _ => Vec::new(),
        };
        match str::from_utf8(&bytes) {
            Ok(text) if !text.contains(char::is_control) => text.to_owned(),
            _ => bytes.escape_ascii().to_string(),
        }
    }
}

/// Reads the number and the value of a Protocol Buffers field.
fn next_field<'a>(rest: &mut &'a [u8]) -> Option<(u64, Message<'a>)> {
    let tag = varint(rest)?;
    // The low three bits of the tag are the wire type: varint, 64 bits, length-delimited or 32 bits.
    let length = match tag & 7 {
        0 => return Some((tag >> 3, Message::Varint(varint(rest)?))),
        1 => 8,
        2 => varint(rest)?.try_into().ok()?,
        5 => 4,
        _ => return None,
    };
    Some((tag >> 3, Message::Bytes(rest.split_off(..length)?)))
}

/// Reads an integer of up to ten bytes. Each holds seven bits, the lowest first, and only the last is below `0x80`.
fn varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().take(10).position(|&byte| byte < 0x80)?;
    Some(rest.split_off(..=last)?.iter().rev().fold(0, |value, &byte| value << 7 | u64::from(byte & 0x7f)))
}
