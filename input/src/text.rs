//! Turns the bytes of a user's file into text. Every reader of such files goes through here.

use std::io::Read;

use encoding_rs_io::DecodeReaderBytesBuilder;

/// Converts UTF-16 to UTF-8 if a byte order mark announces it, and removes any such mark. Other bytes pass unchanged,
/// so that each format can name the line that is not UTF-8.
pub fn decoded(bytes: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(bytes)
}

/// Returns the [`decoded`] text, with U+FFFD in place of each invalid sequence.
pub fn lossy(bytes: &[u8]) -> String {
    let mut text = Vec::new();
    decoded(bytes).read_to_end(&mut text).expect("reading from memory cannot fail");
    String::from_utf8_lossy(&text).into_owned()
}
