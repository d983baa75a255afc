//! Splits SQL into tokens.

use super::Dialect;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Token {
    Space,
    Word,
    Literal,
    Parameter,
    Symbol,
}

/// Returns the kind and the length in bytes of the token with which `sql` starts.
pub(super) fn next_token(sql: &str, dialect: Dialect) -> (Token, usize) {
    let run = |from: usize, goes_on: fn(char) -> bool| {
        sql[from..].find(|c| !goes_on(c)).map_or(sql.len(), |length| from + length)
    };
    let through =
        |from: usize, end: &str| sql[from..].find(end).map_or(sql.len(), |at| from + at + end.len());
    let is_word = |c: char| c.is_alphanumeric() || c == '_' || !c.is_ascii();
    let is_mysql = dialect == Dialect::Mysql;
    match sql.as_bytes() {
        [b'#', ..] if is_mysql => (Token::Space, through(1, "\n")),
        [b'\'' | b'"', ..] if is_mysql => (Token::Literal, string_end(sql, 1, true)),
        [b'`', ..] if is_mysql => (Token::Word, through(1, "`")),
        [b'?', ..] if is_mysql => (Token::Parameter, 1),
        [b'-', b'-', next, ..] if is_mysql && !next.is_ascii_whitespace() => (Token::Symbol, 1),
        [b'$', ..] if is_mysql => (Token::Symbol, 1),
        [b'-', b'-', ..] => (Token::Space, through(2, "\n")),
        [b'/', b'*', ..] => (Token::Space, through(2, "*/")),
        [byte, ..] if byte.is_ascii_whitespace() => (Token::Space, 1),
        [b'\'', ..] => (Token::Literal, string_end(sql, 1, false)),
        [b'e' | b'E', b'\'', ..] => (Token::Literal, string_end(sql, 2, true)),
        [b'"', ..] => (Token::Word, through(1, "\"")),
        [b'0'..=b'9', ..] | [b'-' | b'.', b'0'..=b'9', ..] => {
            (Token::Literal, run(1, |c| c.is_ascii_alphanumeric() || c == '.'))
        }
        [b'$', b'0'..=b'9', ..] => (Token::Parameter, run(1, |c| c.is_ascii_digit())),
        [b'$', ..] if sql[run(1, is_word)..].starts_with('$') => {
            let tag = &sql[..=run(1, is_word)];
            (Token::Literal, through(tag.len(), tag))
        }
        _ => match &sql[..run(0, is_word)] {
            "" => (Token::Symbol, 1),
            word if ["null", "true", "false"].iter().any(|it| it.eq_ignore_ascii_case(word)) => {
                (Token::Literal, word.len())
            }
            word => (Token::Word, word.len()),
        },
    }
}

fn string_end(sql: &str, mut at: usize, has_escapes: bool) -> usize {
    let quote = sql.as_bytes()[at - 1];
    loop {
        at += match sql.as_bytes().get(at..).unwrap_or_default() {
            [] => return sql.len(),
            [one, next, ..] if [*one, *next] == [quote; 2] => 2,
            [b'\\', ..] if has_escapes => 2,
            [byte, ..] if *byte == quote => return at + 1,
            _ => 1,
        };
    }
}
