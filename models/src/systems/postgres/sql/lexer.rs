//! The SQL lexer.

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// A keyword or identifier, in lowercase.
    Word(String),
    Number(i64),
    Text(String),
    /// `$1` is 1.
    Parameter(usize),
    Sign(&'static str),
}

/// Operators and punctuation, ordered so that the longest match wins.
const SIGNS: [&str; 15] = ["<=", ">=", "<>", "!=", "=", "<", ">", "+", "-", "*", "(", ")", ",", ".", ";"];

/// Tokenizes `sql`. Returns `None` on invalid input.
pub(super) fn tokens(sql: &str) -> Option<Vec<Token>> {
    let (mut rest, mut tokens) = (sql.trim_start(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let length_of =
            |belongs: fn(char) -> bool| rest.find(|character| !belongs(character)).unwrap_or(rest.len());
        let (token, length) = if first.is_alphabetic() || first == '_' {
            let length = length_of(|character| character.is_alphanumeric() || character == '_');
            (Token::Word(rest[..length].to_lowercase()), length)
        } else if first.is_ascii_digit() {
            let length = length_of(|character| character.is_ascii_digit());
            (Token::Number(rest[..length].parse().ok()?), length)
        } else if let Some(text) = rest.strip_prefix('\'') {
            let end = text.find('\'')?;
            (Token::Text(text[..end].to_owned()), end + 2)
        } else if let Some(number) = rest.strip_prefix('$') {
            let end = number.find(|character: char| !character.is_ascii_digit()).unwrap_or(number.len());
            (Token::Parameter(number[..end].parse().ok()?), end + 1)
        } else {
            let sign = SIGNS.into_iter().find(|sign| rest.starts_with(sign))?;
            (Token::Sign(sign), sign.len())
        };
        tokens.push(token);
        rest = rest[length..].trim_start();
    }
    Some(tokens)
}
