//! Sends one HTTP request to a service.

use std::io::{Read, Write};
use std::time::Duration;

use fencepost_logs::internal::{Secrets, pattern};
use fencepost_scenarios::internal::job::Trigger;
use fencepost_scenarios::internal::shorten;

use crate::job::record::Ending;
use crate::proxy::connect;
use crate::wire::http::{Parsed, Parser};

/// The bytes of a response that are kept, and the characters that are quoted.
const RESPONSE_MAX: usize = 4 << 20;
const EXCERPT_WIDTH: usize = 300;

pub(crate) fn header_name(line: &str) -> String {
    line.split(':').next().unwrap_or_default().trim().to_lowercase()
}

/// Returns the response, or `None` if the service closes the connection or has not begun one within the `timeout`.
pub(crate) fn send_request(port: u16, request: &Trigger, timeout: Option<Duration>) -> Option<Parsed> {
    let Trigger { method, path, headers, body } = request;
    let kind =
        if body.starts_with(['{', '[']) { "application/json" } else { "application/x-www-form-urlencoded" };
    let defaults = [format!("Host: 127.0.0.1:{port}"), format!("Content-Type: {kind}")];
    let defaults =
        defaults.iter().filter(|line| headers.iter().all(|own| header_name(own) != header_name(line)));
    let lines = String::from_iter(defaults.chain(headers).map(|line| format!("{line}\r\n")));
    let text = format!(
        "{method} {path} HTTP/1.1\r\n{lines}Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    let mut stream = connect(port).ok()?;
    stream.write_all(text.as_bytes()).and_then(|()| stream.set_read_timeout(timeout)).ok()?;
    let (mut bytes, mut chunk) = (Vec::new(), [0; 16 << 10]);
    while let Ok(length @ 1..) = stream.read(&mut chunk) {
        bytes.extend(&chunk[..length.min(RESPONSE_MAX - bytes.len())]);
        // A handler may go on working while it sends the body.
        stream.set_read_timeout(Some(Duration::from_secs(1))).ok()?;
    }
    let (mut parser, mut responses) = (Parser::default(), Vec::new());
    // A malformed body does not undo the status before it.
    let _ = parser.parse(&bytes, &mut responses);
    responses.into_iter().next().or_else(|| parser.finish())
}

pub(crate) fn ending_of(response: Option<&Parsed>) -> Ending {
    Ending::Responded(response.and_then(|response| response.start.get(..3)?.parse().ok()))
}

/// Returns the status and the start of the body, on one line.
pub(crate) fn excerpt_of(Parsed { start, text, .. }: &Parsed, secrets: &Secrets) -> String {
    // Cutting or reflowing the text could change a secret, or separate it from its label.
    let mut body = text.clone();
    secrets.clone().redact_all(vec![&mut body]);
    if body.trim_start().starts_with('<') {
        body = pattern!(r"(?is)<style.*?</style>|<script.*?</script>|<[^>]*>")
            .replace_all(&body, " ")
            .into_owned();
    }
    let body = if start.ends_with(body.trim()) { "" } else { &body };
    shorten(&Vec::from_iter(start.split_whitespace().chain(body.split_whitespace())).join(" "), EXCERPT_WIDTH)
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
        assert_eq!(excerpt_of(&response, &secrets), "401 Not ***");
    }
}
