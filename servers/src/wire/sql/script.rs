//! Splits a file of SQL as `psql` and `mysql` do.

use std::ops::Range;

use fencepost_input::pattern::pattern;

use super::Dialect;
use super::token::{Token, next_token};

/// Returns the place of each statement, without its delimiter, and of each command to the client. The data of `COPY` is skipped.
pub fn script(text: &str, dialect: Dialect) -> Vec<Range<usize>> {
    let (mut statements, mut delimiter, mut start, mut at) = (Vec::new(), ";", None, 0);
    while at < text.len() {
        let (rest, count) = (&text[at..], statements.len());
        let (token, mut length) = next_token(rest, dialect);
        let line_length = || rest.find('\n').unwrap_or(rest.len());
        let is_command =
            |name| dialect == Dialect::Mysql && start.is_none() && rest[..length].eq_ignore_ascii_case(name);
        if is_command("delimiter") {
            length = line_length();
            delimiter = rest[..length].split_whitespace().nth(1).unwrap_or(";");
        } else if is_command("source")
            || rest.starts_with('\\') && (dialect == Dialect::Postgres || start.is_none())
        {
            length = line_length();
            statements.push(start.take().unwrap_or(at)..at + length);
        } else if rest.starts_with(delimiter) {
            statements.extend(start.take().map(|from| from..at));
            length = delimiter.len();
        } else if token != Token::Space || rest.starts_with("/*!") {
            start.get_or_insert(at);
        }
        at += length;
        let has_data =
            |span: &Range<usize>| pattern!(r"(?is)^\\?copy\s.*\sfrom\s+stdin").is_match(&text[span.clone()]);
        if statements.get(count).is_some_and(has_data) {
            at = text[at..].find("\n\\.").map_or(text.len(), |end| at + end + 3);
        }
    }
    statements.extend(start.map(|from| from..text.len()));
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str, dialect: Dialect) -> Vec<&str> {
        script(text, dialect).into_iter().map(|span| &text[span]).collect()
    }

    #[test]
    fn a_script_is_split_at_its_current_delimiter() {
        let text = "-- a; b\nINSERT INTO t VALUES ('é;', \"\\\";\");\n/*!40101 SET x = 1 */;\nDELIMITER $$\n\
                    CREATE PROCEDURE p() BEGIN\n  SELECT 1;\nEND$$\ndelimiter ;\n# c;\nsource a.sql\nSELECT `a;b`";
        let expected = [
            "INSERT INTO t VALUES ('é;', \"\\\";\")",
            "/*!40101 SET x = 1 */",
            "CREATE PROCEDURE p() BEGIN\n  SELECT 1;\nEND",
            "source a.sql",
            "SELECT `a;b`",
        ];
        assert_eq!(split(text, Dialect::Mysql), expected);
        assert_eq!(split(" ;\n-- only a comment", Dialect::Mysql), [""; 0]);
    }

    #[test]
    fn the_data_of_copy_is_no_statement() {
        let text = "COPY t FROM stdin;\nit's; DROP TABLE t;\n\\N\n\\.\n\\ir a.sql\nDO $$ a; $$;";
        assert_eq!(split(text, Dialect::Postgres), ["COPY t FROM stdin", "\\ir a.sql", "DO $$ a; $$"]);
    }
}
