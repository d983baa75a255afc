//! A fast path for the JSON that most logs consist of: objects of integers and strings without escapes.
//!
//! Parsing dominates the time of a streamed check, so `json` tries this parser first, on lines such as
//! `{"process":3,"type":"ok","value":{"lock":"orders"}}`. It never reports an error: any other value or line,
//! valid or not, is left to `serde_json`.

use std::borrow::Cow;

use super::datum::Datum;

/// The keys and values of an object, in input order.
pub(super) type Entries<'t> = Vec<(Datum<'t>, Datum<'t>)>;

/// Parses an object over the `entries` of an earlier one, because consecutive lines mostly have the same
/// structure. Returns `None`, and leaves them unspecified, if the text needs the full parser.
pub(super) fn object<'t>(text: &'t str, entries: &mut Entries<'t>) -> Option<()> {
    let mut cursor = Cursor { text, at: 0 };
    cursor.expect(b'{')?;
    cursor.entries(entries, true).filter(|()| cursor.at == text.len())
}

/// Stores a borrowed string. Avoids the destructor where the slot owns nothing.
#[inline(always)]
fn set_text<'t>(slot: &mut Datum<'t>, text: &'t str) {
    if let Datum::Text(Cow::Borrowed(old)) = slot { *old = text } else { *slot = text.into() }
}

/// Finds the first quote, backslash or control character, eight bytes at a time: most strings are no longer
/// than that.
#[inline(always)]
fn find_special(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    // Sets the high bit of each byte that is below the limit. A borrow may also set it in a later byte, but
    // never in an earlier one, so the lowest bit that is set is right.
    let below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word;
    let mut rest = bytes;
    while let Some((chunk, later)) = rest.split_first_chunk() {
        let word = u64::from_le_bytes(*chunk);
        // XOR turns an equal byte into 0, which is below 1.
        let equal = |byte: u8| below(word ^ (ONES * u64::from(byte)), 1);
        let found = (equal(b'"') | equal(b'\\') | below(word, b' ')) & (ONES << 7);
        if found != 0 {
            return Some(bytes.len() - rest.len() + found.trailing_zeros() as usize / 8);
        }
        rest = later;
    }
    Some(bytes.len() - rest.len() + rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))?)
}

/// A position in the line. Each method returns `None` at input that it does not handle.
#[derive(Clone, Copy)]
struct Cursor<'t> {
    text: &'t str,
    at: usize,
}

impl<'t> Cursor<'t> {
    /// Consumes the next byte, after at most one space.
    #[inline(always)]
    fn next(&mut self) -> Option<u8> {
        let mut take = || self.text.as_bytes().get(self.at).copied().inspect(|_| self.at += 1);
        take().and_then(|byte| if byte == b' ' { take() } else { Some(byte) })
    }

    #[inline(always)]
    fn expect(&mut self, byte: u8) -> Option<()> {
        (self.next()? == byte).then_some(())
    }

    /// Parses the rest of an object, after its opening brace. Only the outermost object `may_nest`, which
    /// bounds the recursion.
    fn entries(&mut self, entries: &mut Entries<'t>, may_nest: bool) -> Option<()> {
        // A local copy stays in registers.
        let (mut cursor, mut count) = (*self, 0);
        loop {
            if count == entries.len() {
                entries.push(("".into(), Datum::Int(0)));
            }
            let (name, value) = &mut entries[count];
            count += 1;
            cursor.expect(b'"')?;
            set_text(name, cursor.string()?);
            cursor.expect(b':')?;
            cursor.value(value, may_nest)?;
            match cursor.next()? {
                b',' => {}
                b'}' => break,
                _ => return None,
            }
        }
        entries.truncate(count);
        *self = cursor;
        Some(())
    }

    /// Parses a value into `slot`, and reuses what the slot has from the previous line.
    #[inline(always)]
    fn value(&mut self, slot: &mut Datum<'t>, may_nest: bool) -> Option<()> {
        // The full parser starts again from here if the value is not a simple one.
        let mut fallback = *self;
        match (self.next()?, &mut *slot) {
            (b'"', _) => {
                if let Some(text) = self.string() {
                    set_text(slot, text);
                    return Some(());
                }
            }
            (b'{', old) if may_nest => {
                let mut inner = *self;
                if !matches!(old, Datum::Map(_)) {
                    *old = Datum::Map(Vec::new());
                }
                let Datum::Map(entries) = old else { return None };
                return inner.entries(entries, false).map(|()| *self = inner);
            }
            (first, old) => {
                if let Some(number) = self.integer(first) {
                    if let Datum::Int(old) = old {
                        *old = number
                    } else {
                        *old = Datum::Int(number)
                    }
                    return Some(());
                }
            }
        }
        *slot = fallback.any_value()?;
        *self = fallback;
        Some(())
    }

    /// Parses the rest of a string without escapes, after its opening quote.
    #[inline(always)]
    fn string(&mut self) -> Option<&'t str> {
        let rest = self.text.get(self.at..)?;
        let length = find_special(rest.as_bytes()).filter(|at| rest.as_bytes().get(*at) == Some(&b'"'))?;
        self.at += length + 1;
        rest.get(..length)
    }

    /// Parses the rest of a non-negative integer that ends its entry.
    #[inline(always)]
    fn integer(&mut self, first: u8) -> Option<i64> {
        let (bytes, mut at) = (self.text.as_bytes(), self.at);
        let mut number = i64::from(char::from(first).to_digit(10)?);
        // JSON allows no digit after a leading zero.
        while number > 0 && bytes.get(at)?.is_ascii_digit() {
            number = number.checked_mul(10)?.checked_add(i64::from(bytes[at] - b'0'))?;
            at += 1;
        }
        self.at = at;
        matches!(bytes.get(at), Some(b',' | b'}')).then_some(number)
    }

    /// Parses the next value with the full parser.
    #[inline(never)]
    fn any_value(&mut self) -> Option<Datum<'t>> {
        let mut values =
            serde_json::Deserializer::from_str(self.text.get(self.at..)?).into_iter::<Datum<'t>>();
        let value = values.next()?.ok()?;
        self.at += values.byte_offset();
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::{Datum, object};

    #[test]
    fn agrees_with_serde_json_after_any_single_edit() {
        let line = r#"{"a":0, "b": {"c":"x y","d":null},"f":[-1.5,true],"e":922337203685477580}"#;
        let mut earlier = Vec::new();
        assert!(object(line, &mut earlier).is_some());
        for at in 0..line.len() {
            for inserted in ('\0'..='é').map(String::from).chain([String::new()]) {
                for text in [at, at + 1].map(|rest| [&line[..at], &inserted, &line[rest..]].concat()) {
                    let mut entries = earlier.clone();
                    if object(&text, &mut entries).is_some() {
                        let parsed = Some(Datum::Map(entries.clone()));
                        assert_eq!(parsed, serde_json::from_str(&text).ok(), "{text}");
                    }
                    assert_eq!(object(line, &mut entries).map(|()| &entries), Some(&earlier), "after {text}");
                }
            }
        }
    }
}
