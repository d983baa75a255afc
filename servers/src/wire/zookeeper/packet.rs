//! The framing and the fields of packets, in ZooKeeper's Jute encoding.

pub(super) const DELETE: i32 = 2;
pub(super) const GET_DATA: i32 = 4;
pub(super) const GET_CHILDREN: i32 = 8;

pub(super) const NO_NODE: i32 = -101;

/// Prefixes a packet or a string with its length.
pub(super) fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as i32).to_be_bytes(), bytes].concat()
}

/// Removes the first packet from `buffer` if it is complete.
pub(super) fn take(buffer: &mut Vec<u8>) -> Option<Vec<u8>> {
    let packet = Fields(buffer).bytes()?.to_vec();
    buffer.drain(..4 + packet.len());
    Some(packet)
}

/// The unread part of a packet. Methods return `None` if it ends too early.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    pub(super) fn int(&mut self) -> Option<i32> {
        Some(i32::from_be_bytes(self.0.split_off(..4)?.try_into().ok()?))
    }

    pub(super) fn long(&mut self) -> Option<i64> {
        Some(i64::from_be_bytes(self.0.split_off(..8)?.try_into().ok()?))
    }

    /// A null has the length -1, and reads as empty.
    pub(super) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.int()?).unwrap_or(0);
        self.0.split_off(..length)
    }

    pub(super) fn string(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.bytes()?).into_owned())
    }

    /// Reads the header of a response, and returns the request's `xid` and the error code.
    pub(super) fn header(&mut self) -> Option<(i32, i32)> {
        let (xid, _zxid, error) = (self.int()?, self.long()?, self.int()?);
        Some((xid, error))
    }
}
