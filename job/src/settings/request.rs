//! The requests with which an audit drives a service, and the responses that its endpoints give.

use std::fmt;
use std::str::FromStr;

use super::function::{self, Language};

/// The first words of the SQL that can prepare a service.
const SQL_VERBS: [&str; 6] = ["insert", "update", "delete", "select", "with", "call"];

/// The delimiters of SQL comments. `#` is MySQL's.
const SQL_COMMENTS: [(&str, &str); 3] = [("--", "\n"), ("#", "\n"), ("/*", "*/")];

/// Replaces each `{{name}}` for which `value` returns a text. Others stay, because they can be part of a request's data.
pub fn fill_placeholders(text: &str, mut value: impl FnMut(&str) -> Option<String>) -> String {
    let fill = |part: &str| {
        if let Some(unclosed) = part.strip_suffix("}}")
            && let Some((before, name)) = unclosed.rsplit_once("{{")
            && let Some(filling) = value(name.trim())
        {
            return before.to_owned() + &filling;
        }
        part.to_owned()
    };
    text.split_inclusive("}}").map(fill).collect()
}

/// Returns the first word of a text in lower case, after any SQL comments and opening parentheses.
fn sql_verb(text: &str) -> String {
    let is_separator = |letter: char| letter.is_whitespace() || letter == '(';
    let mut rest = text.trim_start_matches(is_separator);
    while let Some((_, after)) =
        SQL_COMMENTS.into_iter().find_map(|(start, end)| rest.strip_prefix(start)?.split_once(end))
    {
        rest = after.trim_start_matches(is_separator);
    }
    rest.split(is_separator).next().unwrap_or_default().to_lowercase()
}

/// Returns `true` if a `--check` is a query, and `false` if it is a shell command.
pub fn is_query(check: &str) -> bool {
    ["select", "with"].contains(&sql_verb(check).as_str())
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter))
}

/// An HTTP request to a service, or the call of a function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// The method, in upper case. A call has none.
    pub(crate) method: String,
    /// The path and the query, or the name of the function.
    pub path: String,
    /// The header lines of this request alone.
    pub(crate) headers: Vec<String>,
    /// The body, or the arguments as JSON. It can be empty.
    pub(crate) body: String,
    /// The language of the function, or `None` for a request.
    pub(crate) language: Option<Language>,
}

fn is_header(line: &str) -> bool {
    line.trim().split_once(": ").is_some_and(|(name, _)| is_name(name))
}

/// Returns what follows the line break with which a text begins.
fn next_line(text: &str) -> Option<&str> {
    text.trim_start_matches([' ', '\t', '\r']).strip_prefix('\n')
}

impl FromStr for Trigger {
    type Err = String;

    /// As in HTTP, an empty line must follow the headers. Without it, they could be a body in YAML.
    fn from_str(text: &str) -> Result<Trigger, String> {
        Trigger::parse(text, |rest| next_line(rest).and_then(next_line).is_some())
    }
}

impl Trigger {
    /// Returns `true` if it calls a function.
    pub fn is_call(&self) -> bool {
        self.language.is_some()
    }

    /// Returns the method and the path, or the name of the function.
    pub(crate) fn name(&self) -> String {
        format!("{} {}", self.method, self.path).trim_start().to_owned()
    }

    /// Returns `true` if the user may have meant the start of the body as a header.
    pub fn has_header_in_body(&self) -> bool {
        self.headers.is_empty() && self.body.lines().next().is_some_and(is_header)
    }

    /// Parses `METHOD PATH`, any header lines, and a body.
    ///
    /// `ends_headers` receives the text after the lines that look like headers. If it returns `false`, those lines are
    /// the start of the body.
    fn parse(text: &str, ends_headers: fn(&str) -> bool) -> Result<Trigger, String> {
        let (method, rest) = text.trim_start().split_once(' ').unwrap_or_default();
        let rest = rest.trim_start();
        // The path ends at the first whitespace outside a placeholder such as `{{ item.id }}`.
        let is_in_placeholder = |at: usize| rest[..at].rfind("{{") > rest[..at].rfind("}}");
        let end =
            rest.match_indices(char::is_whitespace).map(|(at, _)| at).find(|at| !is_in_placeholder(*at));
        let (path, mut body) = rest.split_at(end.unwrap_or(rest.len()));
        // A placeholder can supply the start of the path, as a `Location` header does.
        let is_path = path.starts_with('/') || path.starts_with("{{") && path.contains("}}");
        if !method.chars().all(|letter| letter.is_ascii_alphabetic()) || !is_path {
            return Err("a request is a method, a path and an optional body\n\
                        for example: POST /debits {\"amount\": 10}"
                .to_owned());
        }
        let mut headers = Vec::new();
        while let Some(lines) = next_line(body)
            && let Some(line) = lines.lines().next().filter(|line| is_header(line))
        {
            headers.push(line.trim().to_owned());
            body = &lines[line.len()..];
        }
        if !ends_headers(body) {
            (headers, body) = (Vec::new(), &rest[path.len()..]);
        }
        Ok(Trigger {
            method: method.to_uppercase(),
            path: path.to_owned(),
            headers,
            body: body.trim().to_owned(),
            language: None,
        })
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, Trigger { headers, body, .. }) = (self.name(), self);
        match headers.is_empty() {
            true => f.write_str(format!("{name} {body}").trim_end()),
            false => write!(f, "{name}\n{}\n\n{body}", headers.join("\n")),
        }
    }
}

/// A step that runs once a service has started, and before the data is saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Preparation {
    /// A request or a call, after the name by which later ones refer to its response.
    Request(Option<String>, Trigger),
    /// SQL for the job's database.
    Sql(String),
}

impl Preparation {
    pub(crate) fn trigger(&self) -> Option<&Trigger> {
        if let Preparation::Request(_, trigger) = self { Some(trigger) } else { None }
    }
}

impl FromStr for Preparation {
    type Err = String;

    fn from_str(text: &str) -> Result<Preparation, String> {
        let text = text.trim();
        // `name =` may precede a request.
        let named =
            text.split_once('=').map(|(name, rest)| (name.trim(), rest)).filter(|(name, _)| is_name(name));
        if let Some(call) = function::parse(named.map_or(text, |(_, rest)| rest)) {
            return Ok(Preparation::Request(named.map(|(name, _)| name.to_owned()), call?));
        }
        let is_sql = named.is_none() && SQL_VERBS.contains(&&*sql_verb(text));
        // `SELECT {{item.id}}` has the form of a request too. Of those verbs, only `DELETE` is a method.
        let is_request =
            |request: &Trigger| !is_sql || request.method == "DELETE" || request.path.starts_with('/');
        match Trigger::parse(named.map_or(text, |(_, rest)| rest), |_| true) {
            Ok(request) if is_request(&request) => {
                Ok(Preparation::Request(named.map(|(name, _)| name.to_owned()), request))
            }
            _ if is_sql => Ok(Preparation::Sql(text.to_owned())),
            _ => Err("a step is a request or a function, which can have a name, or SQL that changes rows\n\
                           for example: login = POST /login {\"user\": \"a\"}"
                .to_owned()),
        }
    }
}

impl fmt::Display for Preparation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Preparation::Request(Some(name), request) => write!(f, "{name} = {request}"),
            Preparation::Request(None, request) => request.fmt(f),
            Preparation::Sql(sql) => f.write_str(sql),
        }
    }
}

/// A body with which the endpoints of `--http` respond.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CannedResponse {
    /// The method and the path of the calls that get it, or `None` for all. `*` in the path matches any text.
    pub target: Option<(String, String)>,
    /// The body.
    pub body: String,
}

impl CannedResponse {
    /// Returns `true` if it is meant for such a call, with or without its query.
    pub fn applies_to(&self, method: &str, path: &str) -> bool {
        let Some((own_method, pattern)) = &self.target else { return true };
        let matches = |path: &str| matches_wildcards(pattern, path);
        own_method == method && (matches(path) || path.split('?').next().is_some_and(matches))
    }
}

/// Returns `true` if all of `path` matches `pattern`, in which `*` stands for any text.
fn matches_wildcards(pattern: &str, path: &str) -> bool {
    let literals = Vec::from_iter(pattern.split('*'));
    let [first, ref middle @ .., last] = literals[..] else { return pattern == path };
    let Some(mut rest) = path.strip_prefix(first) else { return false };
    for literal in middle {
        let Some((_, after)) = rest.split_once(literal) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

impl FromStr for CannedResponse {
    type Err = String;

    fn from_str(text: &str) -> Result<CannedResponse, String> {
        match Trigger::parse(text, |_| true) {
            Ok(Trigger { method, path, headers, body, .. })
                if headers.is_empty() && path.starts_with('/') =>
            {
                Ok(CannedResponse { target: Some((method, path)), body })
            }
            _ if text.trim().starts_with(['{', '[']) => {
                Ok(CannedResponse { target: None, body: text.trim().to_owned() })
            }
            _ => Err("a response is JSON, or a method, a path and a body\n\
                      for example: POST /charges {\"status\": \"paid\"}"
                .to_owned()),
        }
    }
}

impl fmt::Display for CannedResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.target.iter().try_for_each(|(method, path)| write!(f, "{method} {path} "))?;
        f.write_str(&self.body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_can_have_headers_of_its_own() {
        let request: Trigger = "post /a/{{ b.id }}\r\n  X-Key: 1\r\n\r\nnote: x".parse().unwrap();
        assert_eq!(
            (&*request.path, &request.headers[..], &*request.body),
            ("/a/{{ b.id }}", &["X-Key: 1".to_owned()][..], "note: x")
        );
        assert_eq!(request.to_string().parse(), Ok(request));
        assert!(matches!("DELETE /a?b=1".parse(), Ok(Preparation::Request(None, _))));
        assert!(matches!("DELETE FROM a WHERE b = 1".parse(), Ok(Preparation::Sql(_))));
    }

    #[test]
    fn lines_without_an_empty_one_after_them_are_a_body() {
        for (text, headers, body) in [("PUT /a\nn: 1\nm: 2\n", 0, "n: 1\nm: 2"), ("PUT /a\nn: 1\n\n", 1, "")]
        {
            let request: Trigger = text.parse().unwrap();
            assert_eq!(
                (request.headers.len(), &*request.body, request.has_header_in_body()),
                (headers, body, headers == 0)
            );
            assert_eq!(request.to_string().parse(), Ok(request));
        }
    }

    #[test]
    fn sql_can_begin_with_comments() {
        for (text, verb) in [
            ("-- No debts.\r\n\n/* a\n b */ (SELECT 1)", "select"),
            ("# MySQL's form\nWith a AS (SELECT 1) TABLE a", "with"),
            ("# select nothing\n./check", "./check"),
            ("/*/bin/check", "/*/bin/check"),
            ("with-env ./check", "with-env"),
        ] {
            assert_eq!(sql_verb(text), verb);
        }
        assert!(matches!("-- n = 1\nINSERT INTO a VALUES (1)".parse(), Ok(Preparation::Sql(_))));
    }

    #[test]
    fn a_placeholder_can_begin_the_path_of_a_request() {
        assert_eq!("POST {{ a.url }}/buy n=1".parse::<Trigger>().unwrap().path, "{{ a.url }}/buy");
        assert!(matches!("DELETE {{a.url}}".parse(), Ok(Preparation::Request(None, _))));
        assert!(matches!("SELECT {{a.id}}".parse(), Ok(Preparation::Sql(_))));
        assert!("GET {{uuid}} {}".parse::<CannedResponse>().is_err());
    }

    #[test]
    fn only_known_placeholders_are_filled() {
        let filled = fill_placeholders(r#"{"a": {"b": {{n}}}}, "Hi {{name}} {{ n }}""#, |name| {
            (name == "n").then(|| "1".to_owned())
        });
        assert_eq!(filled, r#"{"a": {"b": 1}}, "Hi {{name}} 1""#);
    }
}
