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

    /// Returns the text from the host onwards, if the URL has a password.
    pub fn after_password(&self) -> Option<&'a str> {
        Some(&self.rest[self.password()?.end - self.offset + 1..])
    }

    /// Returns the longest range of the whole text that can be the password.
    pub(super) fn password(&self) -> Option<Range<usize>> {
        // The user can be an email address. A bracket starts an IPv6 address.
        let start = pattern!(r"^[^:/?\[']*:").find(self.rest)?.end();
        let candidate = &self.rest[start..];
        let first_at = candidate.find('@')?;
        let query = pattern!(r"[?;][A-Za-z0-9_.-]+=");
        // In `app:12/ab@db`, 12 is a port only if the `@` is where one is usual: in a query, or in a path on the web.
        if pattern!(r"^[0-9]+(?:,[^/?@]*)?(?:\\*/|[?;][A-Za-z0-9_.-]+=)").is_match(candidate)
            && (pattern!(r"(?i)(?:http|ws)s?$").is_match(self.scheme)
                || query.is_match(&candidate[..first_at]))
        {
            return None;
        }
        let query_start = query.find_at(candidate, first_at).map_or(candidate.len(), |query| query.start());
        let length = candidate[..query_start].rfind('@')?;
        Some(self.offset + start..self.offset + start + length)
    }
}
