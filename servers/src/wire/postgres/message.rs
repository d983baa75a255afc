//! Splits PostgreSQL's byte stream into messages, and reads the fields of their bodies.

/// The server's own limit on the length of a message.
const MAX_LENGTH: usize = 1 << 30;

/// Bytes that do not follow the protocol.
pub(super) struct Malformed;

/// Removes the first message from `buffer` if it is complete, and returns its type and body. The messages that open
/// a connection have no type byte, and get the type 0.
pub(super) fn take(buffer: &mut Vec<u8>, has_type: bool) -> Result<Option<(u8, Vec<u8>)>, Malformed> {
    let start = usize::from(has_type);
    let Some(length) = buffer.get(start..).and_then(|rest| Fields(rest).i32()) else { return Ok(None) };
    let length =
        usize::try_from(length).ok().filter(|length| (4..MAX_LENGTH).contains(length)).ok_or(Malformed)?;
    let Some(body) = buffer.get(start + 4..start + length) else { return Ok(None) };
    let message = (if has_type { buffer[0] } else { 0 }, body.to_vec());
    buffer.drain(..start + length);
    Ok(Some(message))
}

/// The inverse of [`take`].
pub(super) fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    [(kind != 0).then_some(kind).as_slice(), &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

/// The unread part of a message's body. Methods return `None` if it ends too early.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    pub(super) fn i32(&mut self) -> Option<i32> {
        Some(i32::from_be_bytes(self.bytes(4)?.try_into().ok()?))
    }

    /// Reads an unsigned integer of 16 bits, such as a count or a format code.
    pub(super) fn count(&mut self) -> Option<usize> {
        Some(u16::from_be_bytes(self.bytes(2)?.try_into().ok()?).into())
    }

    pub(super) fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    pub(super) fn string(&mut self) -> Option<String> {
        let length = self.0.iter().position(|&byte| byte == 0)?;
        Some(String::from_utf8_lossy(&self.bytes(length + 1)?[..length]).into_owned())
    }

    /// Reads the columns of a row or the parameters of a statement. `NULL` is `None`.
    pub(super) fn values(&mut self) -> Option<Vec<Option<&'a [u8]>>> {
        let count = self.count()?;
        let mut value = || match usize::try_from(self.i32()?) {
            Ok(length) => self.bytes(length).map(Some),
            Err(_) => Some(None),
        };
        (0..count).map(|_| value()).collect()
    }
}

/// Returns one field of an `ErrorResponse`: `S` is the severity, `C` the SQLSTATE and `M` the message.
pub(super) fn error_field(body: &[u8], code: u8) -> String {
    let field = body.split(|&byte| byte == 0).find_map(|field| field.strip_prefix(&[code]));
    String::from_utf8_lossy(field.unwrap_or_default()).into_owned()
}
