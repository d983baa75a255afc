//! Finds the secrets that have no name, but a well-known place or form.

use super::Span;
use super::names::is_placeholder;
use crate::pattern::pattern;

pub(super) fn spans(text: &str) -> Vec<Span> {
    // Each pattern has the secret as its first group.
    let forms = [
        // The password of a URL. It often has a raw `@`, `/` or `?`, but digits before a `/` are a port.
        (
            "password",
            pattern!(
                r#"://[^\s/:@'"]*:("#,
                r#"[0-9]*[^\s'"?,/0-9][^\s'"?,]*|[^\s/'"]+|[^\s'"0-9][^\s'"@]*"#,
                ")@"
            ),
        ),
        // The path of a database or a queue has no `@`, so there those digits start the password.
        (
            "password",
            pattern!(
                r"(?:postg|mysql|mariadb|redis|valkey|mongodb|amqp)[a-z0-9+]*",
                r#"://[^\s/:@'"]*:([0-9]*(?:/[^\s'"?,]*|\?[^\s'"=]*))@"#
            ),
        ),
        // The same in a URL that is cut off, in Go's form for MySQL, in `curl -u`, and in Redis's AUTH.
        ("password", pattern!(r#"://[^\s/:@'"]*:([^\s/'"@0-9][^\s/'"@]*)…"#)),
        ("password", pattern!(r#"[A-Za-z0-9_]:([^\s'"]+)@(?:tcp|unix)\("#)),
        ("password", pattern!(r#"(?:^| )(?:-u|--user)[ =]['"]?[^\s:'"]*:([^\s'"]*[^\s'"0-9][^\s'"]*)"#)),
        ("password", pattern!(r#"(?i)"auth" (?:"[^"]*" )?"([^"]+)""#)),
        // A token in place of the user.
        ("token", pattern!(r"://([A-Za-z0-9_-]{20,}):?@")),
        ("token", pattern!(r"(?:Bearer|Basic)(?: |%20)([A-Za-z0-9+/=._~-]*[A-Z0-9][A-Za-z0-9+/=._~-]{6,})")),
        // The formats that Stripe, GitHub, GitLab, Slack, AWS and Google publish, a JWT, and a private key.
        (
            "token",
            pattern!(
                r"(?-u:\b)((?:[sr]k_(?:live|test)_|whsec_|gh[opsur]_|github_pat_|glpat-|xox[abprs]-)[A-Za-z0-9_-]{8,}",
                r"|(?:AKIA|ASIA)[A-Z0-9]{16}|AIza[A-Za-z0-9_-]{20,}|eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9._-]{8,})"
            ),
        ),
        ("private_key", pattern!(r"-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)")),
    ];
    let mut spans = Vec::new();
    for (name, pattern) in forms {
        let found = pattern.captures_iter(text).filter_map(|captures| captures.get(1));
        let secrets = found.filter(|value| !is_placeholder(value.as_str()));
        spans.extend(secrets.map(|value| Span { range: value.range(), name: name.to_owned() }));
    }
    spans
}
