//! Replays recorded connections. Each line of a capture is one chunk in Base64: `>` from the client, `<` to it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{Request, Response, Wire};

/// A chunk, and whether the client sent it.
pub(super) type Chunk = (bool, Vec<u8>);

pub(super) fn chunks(capture: &str) -> Vec<Chunk> {
    let lines = capture.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| (line.starts_with('>'), STANDARD.decode(&line[2..]).unwrap())).collect()
}

/// Decodes a connection, with each chunk split by `split`.
pub(super) fn decode(
    wire: &dyn Wire,
    chunks: &[Chunk],
    split: impl Fn(&[u8]) -> Vec<&[u8]>,
) -> (Vec<Request>, Vec<Response>) {
    let (mut decoder, mut requests, mut responses) = (wire.decoder(0), Vec::new(), Vec::new());
    for (is_sent, chunk) in chunks {
        for piece in split(chunk).into_iter().filter(|piece| !piece.is_empty()) {
            match is_sent {
                true => requests.extend(decoder.requests(piece)),
                false => responses.extend(decoder.responses(piece)),
            }
        }
    }
    (requests, responses)
}

/// Returns a line for each request with its response, and asserts that no split of the chunks changes the result.
pub(super) fn transcript(wire: &dyn Wire, chunks: &[Chunk]) -> Vec<String> {
    let whole = decode(wire, chunks, |chunk| vec![chunk]);
    assert_eq!(decode(wire, chunks, |chunk| chunk.chunks(1).collect()), whole);
    for at in 1..chunks.iter().map(|(_, chunk)| chunk.len()).max().unwrap() {
        let halves = decode(wire, chunks, |chunk| <[_; 2]>::from(chunk.split_at(at.min(chunk.len()))).into());
        assert_eq!(halves, whole, "split at {at}");
    }
    let (requests, responses) = whole;
    let line = |Request { id, role, text, .. }: &Request| {
        let texts: Vec<_> = responses
            .iter()
            .filter(|response| response.id == *id)
            .map(|response| response.text.as_str())
            .collect();
        format!("{role:?}: {text} -> {}", texts.join(" and again "))
    };
    requests.iter().map(line).collect()
}
