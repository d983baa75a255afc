//! Finds the secrets that no label precedes, but that have a well-known place or form.

use super::names::{self, Context, is_placeholder};
use super::{RawUrl, Span};
use crate::pattern::pattern;

pub(super) fn spans(text: &str) -> Vec<Span> {
    // Each pattern has the secret as its first group.
    let forms = [
        // A password in a URL that is cut off, in Go's form for MySQL, in `curl -u`, and in Redis's AUTH.
        ("password", pattern!(r#":\\*/\\*/[^\s/:@'"\[]*:([^\s/'"@0-9][^\s'"@]*)(?:…|\.\.\.)"#)),
        ("password", pattern!(r#"[A-Za-z0-9_]:([^\s'"]+)@(?:tcp|unix)\("#)),
        ("password", pattern!(r#"(?:^| )(?:-u|--user)[ =][^\s:'"]*:([^\s'"]*[^\s'"0-9][^\s'"]*)"#)),
        (
            "password",
            pattern!(r#"(?:^|[ '"])(?:-u|--user)(?:['"], ?|[ =])['"][^\s:'"]*:([0-9]*[^\n'"0-9][^\n'"]*)"#),
        ),
        ("password", pattern!(r#"(?i)"auth" (?:"[^"]*" )?"([^"]+)""#)),
        // Unquoted, the second word after AUTH may belong to a sentence, so it needs both a letter and a digit.
        (
            "password",
            pattern!(
                r#"(?-u:\b)AUTH [^\s'"]+ ([^\s'"]*(?:[A-Za-z][^\s'"]*[0-9]|[0-9][^\s'"]*[A-Za-z])[^\s'"]*)"#
            ),
        ),
        // A credential in place of the user. `redis-cli` takes any lone value there for the password.
        ("password", pattern!(r#"(?:redis|valkey)s?://([^\s/?:@'",]+)@"#)),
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
        // PostgreSQL quotes a row that it has refused without the names of its columns, so any value may be secret.
        // It escapes neither a line break nor the `).` that ends the row. The second form is a row that is cut off.
        ("row", pattern!(r"Failing row contains \(((?:.*\n)*?.*)\)\.")),
        ("row", pattern!(r"Failing row contains \((.*?)(?:\)\.|(?m:$))")),
        ("row", pattern!(r#"COPY [^ ]+, line [0-9]+: "(.*?)"?(?m:$)"#)),
    ];
    let mut spans = refused_keys(text);
    let passwords = RawUrl::all_in(text).into_iter().filter_map(|url| url.password());
    for range in passwords.filter(|range| !range.is_empty() && !is_placeholder(&text[range.clone()])) {
        spans.push(Span { range, name: "password".to_owned() });
    }
    for (name, pattern) in forms {
        let found = pattern.captures_iter(text).filter_map(|captures| captures.get(1));
        let secrets = found.filter(|value| !is_placeholder(value.as_str()));
        spans.extend(secrets.map(|value| Span { range: value.range(), name: name.to_owned() }));
    }
    spans
}

/// Finds the secrets in the keys that PostgreSQL and MySQL have refused. These were never stored, so they are not known.
fn refused_keys(text: &str) -> Vec<Span> {
    let errors = [
        pattern!(r"Key \((?<columns>[^=]+)\)=\((?<value>.*?)(?:\) |(?m:$))"),
        pattern!(r"Duplicate entry '(?<value>.*?)' for key '(?:[^'.]+\.)?(?<columns>[^']+)'"),
    ];
    let secret = |error: regex::Captures<'_>| {
        let value = error.name("value")?;
        let mut columns = error["columns"].split(", ").map(|column| column.trim_matches('"'));
        let column = columns.find(|column| names::is_secret(column, Context::Data, value.as_str()))?;
        Some(Span { range: value.range(), name: column.to_owned() })
    };
    errors.into_iter().flat_map(|pattern| pattern.captures_iter(text)).filter_map(secret).collect()
}
