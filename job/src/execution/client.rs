//! Sends one HTTP request to a service: the request that triggers an instance, or a step of `--prepare`.
//!
//! The response's status becomes the instance's ending, and an excerpt of a refusal goes into the report.

use std::io::{Read, Write};
use std::time::Duration;

use fencepost_input::escape::shorten;
use fencepost_input::pattern::pattern;
use fencepost_input::secrets::Secrets;
use fencepost_servers::proxy::connect;
use fencepost_servers::wire::http::{Parsed, Parser};
use fencepost_servers::wire::uninterrupted;

use super::call;
use crate::record::Ending;
use crate::settings::Trigger;

/// The bytes of a response that are kept. The rest is read and dropped.
const RESPONSE_MAX: usize = 4 << 20;
/// The characters of a response that a report quotes.
const EXCERPT_WIDTH: usize = 300;
/// The bytes of the longest body that is quoted. Its secrets can be found only by searching all of it, which
/// for a framework's debug page would take longer than the run.
const QUOTED_BODY_MAX: usize = 32 << 10;
/// The silence after which a response that has begun counts as complete, even if the connection stays open.
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the name in a header line, in lower case.
pub(crate) fn header_name(line: &str) -> String {
    line.split(':').next().unwrap_or_default().trim().to_lowercase()
}

/// Returns the response, or `None` if the service closes the connection.
pub(crate) fn send_request(port: u16, request: &Trigger) -> Option<Parsed> {
    if request.is_call() {
        return send_request(port, &call::request(request).ok()?);
    }
    let Trigger { method, path, headers, body, .. } = request;
    let content_type =
        if body.starts_with(['{', '[']) { "application/json" } else { "application/x-www-form-urlencoded" };
    let defaults = [format!("Host: 127.0.0.1:{port}"), format!("Content-Type: {content_type}")];
    let defaults =
        defaults.iter().filter(|line| headers.iter().all(|own| header_name(own) != header_name(line)));
    let lines: String = defaults.chain(headers).map(|line| format!("{line}\r\n")).collect();
    let text = format!(
        "{method} {path} HTTP/1.1\r\n{lines}Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    let mut stream = connect(port).ok()?;
    stream.write_all(text.as_bytes()).ok()?;
    let (mut bytes, mut chunk) = (Vec::new(), [0; 16 << 10]);
    while let Ok(length @ 1..) = uninterrupted(|| stream.read(&mut chunk)) {
        bytes.extend(&chunk[..length.min(RESPONSE_MAX - bytes.len())]);
        // A handler may go on working while it sends the body, so the status alone is not the end.
        stream.set_read_timeout(Some(BODY_TIMEOUT)).ok()?;
    }
    let (mut parser, mut responses) = (Parser::default(), Vec::new());
    // A malformed body does not undo the status before it.
    let _ = parser.parse(&bytes, &mut responses);
    responses.into_iter().next().or_else(|| parser.finish())
}

/// Returns the ending that a response, or the lack of one, means for an instance.
pub(crate) fn ending_of(response: Option<&Parsed>) -> Ending {
    Ending::Responded(response.and_then(|response| response.start.get(..3)?.parse().ok()))
}

/// Returns the status and the start of the body on one line, or only the error if the response is to a call.
pub(crate) fn excerpt_of(Parsed { start, text, .. }: &Parsed, is_call: bool, secrets: &Secrets) -> String {
    let start = if is_call { "" } else { start };
    // Cutting or reflowing the text could change a secret, or separate it from its label.
    let mut body = if text.len() > QUOTED_BODY_MAX { String::new() } else { text.clone() };
    secrets.clone().redact_all(vec![&mut body]);
    // Only the text of an HTML error page is of use.
    if body.trim_start().starts_with('<') {
        body = pattern!(r"(?is)<style.*?</style>|<script.*?</script>|<[^>]*>")
            .replace_all(&body, " ")
            .into_owned();
    }
    // A body such as `Not Found` only repeats the status line.
    let body = if start.ends_with(body.trim()) { "" } else { &body };
    let words: Vec<&str> = start.split_whitespace().chain(body.split_whitespace()).collect();
    shorten(&words.join(" "), EXCERPT_WIDTH)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_before_its_text_is_changed() {
        let mut secrets = Secrets::inherited().clone();
        secrets.learn_field("password", "Zq7x<9>Lm2k");
        let response =
            Parsed { start: "401".into(), text: "<p>Not Zq7x<9>Lm2k</p>".into(), ..Parsed::default() };
        assert_eq!(excerpt_of(&response, false, &secrets), "401 Not ***");
    }
}
