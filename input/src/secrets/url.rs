//! Finds the URLs in a text and their passwords, which often have a raw `@`, `/`, `?` or `#`.

use std::ops::Range;

use crate::pattern::pattern;

/// A URL as it was written, which a standard parser may refuse.
pub struct RawUrl<'a> {
    /// The text before `://`, such as `jdbc:mysql`.
    pub scheme: &'a str,
    /// The text after `://`.
    pub rest: &'a str,
    /// The position of `rest` in the whole text.
    offset: usize,
}

impl<'a> RawUrl<'a> {
    /// Returns the URLs in `text`.
    pub fn all_in(text: &'a str) -> Vec<RawUrl<'a>> {
        // JSON may escape a slash.
        let schemes: Vec<_> = pattern!(r"(?:[A-Za-z][A-Za-z0-9+:_-]*)?:\\*/\\*/").find_iter(text).collect();
        // An apostrophe is legal in a URL, but before a comma it ends a string in a list.
        let end = pattern!(r#"[\s"]|'[)\]}]*,"#);
        let mut urls = Vec::new();
        for (index, scheme) in schemes.iter().enumerate() {
            let next = schemes.get(index + 1).map_or(text.len(), regex::Match::start);
            let rest = end.split(&text[scheme.end()..next]).next().unwrap_or_default();
            urls.push(RawUrl {
                scheme: scheme.as_str().trim_end_matches([':', '/', '\\']),
                rest,
                offset: scheme.end(),
            });
        }
        urls
    }

    /// Returns the text from the host onwards.
    pub fn location(&self) -> &'a str {
        let after = |password: Range<usize>| &self.rest[password.end - self.offset + 1..];
        self.password().map_or(self.standard_location(), after)
    }

    /// Returns the text from the host onwards as a standard parser reads it, for which a `/` or `?` cannot be part of
    /// the login.
    pub fn standard_location(&self) -> &'a str {
        let authority = self.rest.split(['/', '?']).next().unwrap_or_default();
        &self.rest[authority.rfind('@').map_or(0, |at| at + 1)..]
    }

    /// Returns the longest range of the whole text that can be the password.
    pub(super) fn password(&self) -> Option<Range<usize>> {
        // The user can be an email address. A bracket starts an IPv6 address.
        let start = pattern!(r"^[^:/?\[']*:").find(self.rest)?.end();
        let candidate = &self.rest[start..];
        let first_at = candidate.find('@')?;
        // JDBC also starts properties with `;`, but that is legal in a login.
        let query = pattern!(r"\?[A-Za-z0-9_.-]+=");
        // In `app:12/ab@db`, 12 is a port only if the `@` is where one is usual: in a query, or in a path on the web.
        let is_in_query = pattern!(r"^[0-9]+(?:,[^/?@]*)?(?:\\*/|\?)").is_match(candidate)
            && query.is_match(&candidate[..first_at]);
        let is_in_web_path = pattern!(r"(?i)(?:http|ws)s?$").is_match(self.scheme)
            && pattern!(r"^[0-9]+\\*/").is_match(candidate);
        if is_in_query || is_in_web_path {
            return None;
        }
        let query_start = query.find_at(candidate, first_at).map_or(candidate.len(), |query| query.start());
        let length = candidate[..query_start].rfind('@')?;
        Some(self.offset + start..self.offset + start + length)
    }
}
