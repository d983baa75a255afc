//! A minimal JSON object writer that appends to a byte buffer.

/// A partially written JSON object that occupies one line.
pub(super) struct Object<'a> {
    text: &'a mut Vec<u8>,
    digits: itoa::Buffer,
    /// Whether the next field is the first one of its object.
    is_first: bool,
}

/// A value that can be written as a JSON field.
pub(super) trait Field {
    fn write(self, line: &mut Object<'_>);
}

impl<'a> Object<'a> {
    pub(super) fn begin(text: &'a mut Vec<u8>) -> Self {
        text.push(b'{');
        Object { text, digits: itoa::Buffer::new(), is_first: true }
    }

    pub(super) fn end(self) {
        self.text.extend_from_slice(b"}\n");
    }

    /// Appends a field. `name` must not need escaping.
    #[inline(always)]
    pub(super) fn field(&mut self, name: &'static str, value: impl Field) {
        self.name(name);
        value.write(self);
    }

    /// Appends a field unless `value` is `None`.
    #[inline(always)]
    pub(super) fn optional(&mut self, name: &'static str, value: Option<impl Field>) {
        if let Some(value) = value {
            self.field(name, value);
        }
    }

    /// Appends a nested object.
    pub(super) fn object(&mut self, name: &'static str, fields: impl FnOnce(&mut Self)) {
        self.name(name);
        self.text.push(b'{');
        self.is_first = true;
        fields(self);
        self.text.push(b'}');
        self.is_first = false;
    }

    /// Appends an array of numbers.
    pub(super) fn list(&mut self, name: &'static str, numbers: impl Iterator<Item = u64>) {
        self.name(name);
        self.text.push(b'[');
        for (position, number) in numbers.enumerate() {
            if position > 0 {
                self.text.push(b',');
            }
            number.write(self);
        }
        self.text.push(b']');
    }

    #[inline(always)]
    fn name(&mut self, name: &'static str) {
        // Once inlined, each of these copies has a constant length and needs no call.
        if !self.is_first {
            self.text.push(b',');
        }
        self.text.push(b'"');
        self.text.extend_from_slice(name.as_bytes());
        self.text.extend_from_slice(b"\":");
        self.is_first = false;
    }
}

macro_rules! integers {
    ($($integer:ty),*) => {$(
        impl Field for $integer {
            #[inline(never)]
            fn write(self, line: &mut Object<'_>) {
                // Most numbers are small IDs, for which a copy of variable length is slow.
                match self {
                    0..10 => line.text.push(b'0' + self as u8),
                    10..100 => line.text.extend_from_slice(&[b'0' + self as u8 / 10, b'0' + self as u8 % 10]),
                    _ => line.text.extend_from_slice(line.digits.format(self).as_bytes()),
                }
            }
        }
    )*};
}

integers!(u32, u64, i64);

impl Field for bool {
    fn write(self, line: &mut Object<'_>) {
        line.text.extend_from_slice(if self { b"true" } else { b"false" });
    }
}

/// Writes a keyword of the format, which must not need escaping.
impl Field for &'static str {
    fn write(self, line: &mut Object<'_>) {
        line.text.push(b'"');
        line.text.extend_from_slice(self.as_bytes());
        line.text.push(b'"');
    }
}

/// An arbitrary string, escaped when written.
pub(super) struct Text<'a>(pub(super) &'a str);

impl Field for Text<'_> {
    fn write(self, line: &mut Object<'_>) {
        // Writing to a `Vec` cannot fail, and every string is representable in JSON.
        let written = serde_json::to_writer(&mut *line.text, self.0);
        assert!(written.is_ok(), "failed to serialize a string: {written:?}");
    }
}
