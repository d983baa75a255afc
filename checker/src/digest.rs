//! History digests, used to check that two runs are identical.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::history::{Entry, Header};
use crate::jsonl;

/// The BLAKE3 hash of exactly the bytes that [`jsonl::write`] produces.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Digest([u8; 32]);

/// The error returned when parsing a [`Digest`] from a string that is not 64 hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a digest of 64 hexadecimal digits, found {0:?}")]
pub struct NotADigest(String);

/// Computes the digest of a history without writing it out.
pub fn digest(header: &Header, entries: &[Entry]) -> Digest {
    Digest::of_history(header, entries)
}

impl Digest {
    /// Computes the digest of a history from a stream of entries.
    pub fn of_history<'a>(header: &Header, entries: impl IntoIterator<Item = &'a Entry>) -> Self {
        let mut hasher = blake3::Hasher::new();
        jsonl::write(header, entries, &mut hasher).expect("hashing cannot fail");
        Digest(*hasher.finalize().as_bytes())
    }

    /// Computes the digest of arbitrary bytes.
    pub fn of(bytes: &[u8]) -> Self {
        Digest(*blake3::hash(bytes).as_bytes())
    }

    /// Returns the raw hash.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns the first 16 hexadecimal digits, enough to distinguish runs by eye.
    pub fn short(&self) -> String {
        self.hex(8)
    }

    fn hex(&self, bytes: usize) -> String {
        use fmt::Write;
        self.0.iter().take(bytes).fold(String::with_capacity(2 * bytes), |mut text, byte| {
            // Writing to a String cannot fail.
            let _ = write!(text, "{byte:02x}");
            text
        })
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.hex(32))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({})", self.short())
    }
}

impl FromStr for Digest {
    type Err = NotADigest;

    fn from_str(text: &str) -> Result<Self, NotADigest> {
        let not_a_digest = || NotADigest(text.to_owned());
        let digits = text.as_bytes();
        if digits.len() != 64 {
            return Err(not_a_digest());
        }
        let mut bytes = [0; 32];
        for (byte, pair) in bytes.iter_mut().zip(digits.chunks_exact(2)) {
            let value = |digit: u8| char::from(digit).to_digit(16);
            let (high, low) = value(pair[0]).zip(value(pair[1])).ok_or_else(not_a_digest)?;
            *byte = u8::try_from(high * 16 + low).map_err(|_| not_a_digest())?;
        }
        Ok(Digest(bytes))
    }
}

impl From<Digest> for String {
    fn from(digest: Digest) -> Self {
        digest.to_string()
    }
}

impl TryFrom<String> for Digest {
    type Error = NotADigest;

    fn try_from(text: String) -> Result<Self, NotADigest> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_form_is_lossless() {
        let digest = Digest::of(b"history");
        assert_eq!(digest.to_string().parse(), Ok(digest));
        assert!(digest.to_string().starts_with(&digest.short()));
        assert_eq!(digest.short().len(), 16);
        assert!("0123".parse::<Digest>().is_err());
        assert!("é".repeat(32).parse::<Digest>().is_err());
        let json = serde_json::to_string(&digest).unwrap();
        assert_eq!(serde_json::from_str::<Digest>(&json).unwrap(), digest);
    }
}
