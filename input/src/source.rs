//! The bytes of a history: decompression, decoding and size limits.
//!
//! The caller supplies a [`Source`]. Each pass of the reader opens it again, and gets it unpacked and decoded.

use std::fmt;
use std::io::{self, BufRead, BufReader, Cursor, Read, Take};

use fencepost_linear::formats::{MAX_RECORD_BYTES, Problem};
use flate2::bufread::MultiGzDecoder;

use crate::text::decoded;

/// The size of the read buffer, and of the start of a file from which its format is detected.
const BUFFER_BYTES: usize = 1 << 16;
/// The first bytes of a gzip file.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// Any gzip file may expand to this many bytes.
const FREE_EXPANSION_BYTES: u64 = 8 << 20;
/// Beyond that, it may expand by this factor. The limit keeps a small file from expanding to a huge one.
const MAX_EXPANSION: u64 = 200;

type Bytes<'a> = Box<dyn Read + 'a>;
/// The decoded text of a source.
pub type Input<'a> = BufReader<Bytes<'a>>;

/// A history file, which a check may read several times.
pub struct Source<'a> {
    name: String,
    open: Box<dyn Fn() -> io::Result<Bytes<'a>> + 'a>,
    pub converted_from: Option<&'static str>,
}

impl fmt::Debug for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Source({})", self.name)
    }
}

impl<'a> Source<'a> {
    /// Creates a source. Each call of `open` must return the same bytes.
    pub fn new<R: Read + 'a>(name: &str, open: impl Fn() -> io::Result<R> + 'a) -> Self {
        Source { name: name.to_owned(), open: Box::new(move || Ok(Box::new(open()?))), converted_from: None }
    }

    /// Creates a source from bytes in memory. They are cloned for each pass, so pass a reference or an `Rc`.
    pub fn bytes(name: &str, bytes: impl AsRef<[u8]> + Clone + 'a) -> Self {
        Source::new(name, move || Ok(Cursor::new(bytes.clone())))
    }

    /// Names the format to report, for bytes that the caller has converted.
    #[must_use]
    pub fn converted_from(self, format: &'static str) -> Self {
        Source { converted_from: Some(format), ..self }
    }

    /// Returns the name used in messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Opens the decompressed and decoded text. Reading fails at a line that exceeds [`MAX_RECORD_BYTES`].
    ///
    /// # Errors
    /// Fails if the source cannot be opened.
    pub fn text(&self) -> io::Result<impl BufRead + use<'a>> {
        let (input, _) = self.decode()?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, ShortLines { input, length: 0 }))
    }

    /// Opens the decoded text without a limit on its lines, which each format enforces for its own records.
    pub fn open(&self) -> io::Result<Input<'a>> {
        let (input, _) = self.decode()?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, input))
    }

    /// Returns the start of the text, and whether the file is gzipped.
    pub fn head(&self) -> io::Result<(Vec<u8>, bool)> {
        let (input, is_gzipped) = self.decode()?;
        let (head, _) = peek(input, BUFFER_BYTES)?;
        Ok((head, is_gzipped))
    }

    /// Opens the decoded text, and returns whether the file is gzipped.
    fn decode(&self) -> io::Result<(Bytes<'a>, bool)> {
        let (start, mut input) = peek((self.open)()?, GZIP_MAGIC.len())?;
        let is_gzipped = start == GZIP_MAGIC;
        if is_gzipped {
            let decoder = MultiGzDecoder::new(BufReader::new(input).take(u64::MAX));
            input = Box::new(Gzip { decoder, expanded: 0 });
        }
        Ok((Box::new(decoded(input)), is_gzipped))
    }
}

/// Returns up to `length` bytes from the start of the input, and the whole input.
fn peek(mut input: Bytes<'_>, length: usize) -> io::Result<(Vec<u8>, Bytes<'_>)> {
    let mut start = Vec::with_capacity(length);
    input.by_ref().take(length as u64).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(input))))
}

/// A decompressor that enforces the expansion limit. The `Take` counts the compressed bytes.
struct Gzip<'a> {
    decoder: MultiGzDecoder<Take<Input<'a>>>,
    expanded: u64,
}

impl Read for Gzip<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length =
            self.decoder.read(buffer).map_err(|error| io::Error::other(format!("invalid gzip: {error}")))?;
        self.expanded += length as u64;
        let compressed = u64::MAX - self.decoder.get_ref().limit();
        if self.expanded > FREE_EXPANSION_BYTES.max(compressed.saturating_mul(MAX_EXPANSION)) {
            return Err(io::Error::other(format!(
                "the gzip data expands beyond the limit of {MAX_EXPANSION} times its size; decompress it first if that is intended"
            )));
        }
        Ok(length)
    }
}

/// A reader that enforces the line length limit.
struct ShortLines<'a> {
    input: Bytes<'a>,
    /// Bytes read since the last line break.
    length: usize,
}

impl Read for ShortLines<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(buffer)?;
        self.length =
            buffer[..read].iter().rev().position(|byte| *byte == b'\n').unwrap_or(self.length + read);
        if self.length > MAX_RECORD_BYTES { Err(io::Error::other(Problem::too_long())) } else { Ok(read) }
    }
}
