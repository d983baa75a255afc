//! `fencepost replay --step` and `fencepost teach`: told part by part, as fast as somebody wants to hear it.

use std::io::{self, IsTerminal};

use anyhow::Context;
use console::{Key, Term};
use fencepost_reports::terminal::paint::Paint;

use super::screen::Screen;

/// What somebody wants to see after a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wish {
    Next,
    Back,
    End,
    /// The choice of this letter is the answer.
    Answer(char),
}

/// Tells the parts, and whether it came to the last one. If the first one asks a question, `right` is the letter of the right
/// answer.
pub(super) fn tell(parts: &[String], right: Option<char>, screen: &mut Screen) -> anyhow::Result<bool> {
    let terminal = Term::stdout();
    let has_keys = io::stdin().is_terminal() && terminal.is_term();
    if !has_keys && io::stdin().is_terminal() {
        screen.note(&format!("Enter: next · {} and Enter: back · q and Enter: end", back(right)));
    }
    let mut told = 0;
    let mut wish = Wish::Next;
    loop {
        match wish {
            Wish::Next if told == parts.len() => return Ok(true),
            Wish::Next => {
                screen.print(&parts[told])?;
                told += 1;
            }
            Wish::Back => {
                told = told.saturating_sub(1).max(1);
                if has_keys {
                    begin_anew(&terminal)?;
                    screen.print(&end_of(&parts[..told].concat(), usize::from(terminal.size().0)))?;
                } else {
                    screen.print(&parts[told - 1])?;
                }
            }
            Wish::End => return Ok(told == parts.len()),
            Wish::Answer(letter) => {
                let verdict = if Some(letter) == right { "that is right" } else { "no" };
                screen.print(&format!("{letter}) {verdict}. This is what happens:\n\n{}", parts[told]))?;
                told += 1;
            }
        }
        let wish_of = |letter| wish_of(letter, right, told);
        wish = if has_keys {
            let next = if told == parts.len() { "end" } else { "next" };
            let answer = if right.is_some() && told == 1 { "a, b or c: answer · " } else { "" };
            let help =
                format!("{answer}Enter: {next} · {}: back · q: end · {told}/{}", back(right), parts.len());
            key(&terminal, &help, wish_of, screen)?
        } else {
            line(back(right), wish_of, screen)?
        };
    }
}

/// The letter that goes back: where `b` is an answer, it is another one.
fn back(right: Option<char>) -> char {
    if right.is_some() { 'p' } else { 'b' }
}

/// What a letter means after so many parts; nothing if it means nothing.
fn wish_of(letter: char, right: Option<char>, told: usize) -> Option<Wish> {
    match letter {
        'a'..='c' if right.is_some() && told == 1 => Some(Wish::Answer(letter)),
        'q' => Some(Wish::End),
        _ => (letter == back(right)).then_some(Wish::Back),
    }
}

/// Waits for a key that means something; a line at the bottom says which ones do.
fn key(
    terminal: &Term,
    help: &str,
    wish_of: impl Fn(char) -> Option<Wish>,
    screen: &mut Screen,
) -> anyhow::Result<Wish> {
    screen.print(&Paint::new(screen.colour).faint(help))?;
    let wish = loop {
        match terminal.read_key_raw().context("cannot read a key")? {
            Key::Enter | Key::Char(' ') | Key::ArrowRight => break Wish::Next,
            Key::ArrowLeft => break Wish::Back,
            Key::Escape | Key::CtrlC => break Wish::End,
            Key::Char(letter) => {
                if let Some(wish) = wish_of(letter) {
                    break wish;
                }
            }
            _ => {}
        }
    };
    terminal.clear_line()?;
    Ok(wish)
}

/// The next line of stdin, where there are no keys.
fn line(back: char, wish_of: impl Fn(char) -> Option<Wish>, screen: &Screen) -> anyhow::Result<Wish> {
    loop {
        let mut line = String::new();
        if io::stdin().read_line(&mut line).context("cannot read stdin")? == 0 {
            return Ok(Wish::End);
        }
        let line = line.trim();
        match line.parse().ok().and_then(&wish_of) {
            _ if line.is_empty() => return Ok(Wish::Next),
            Some(wish) => return Ok(wish),
            None => screen
                .note(&format!("`{line}` is not understood: an empty line goes on, {back} back, q ends")),
        }
    }
}

/// In contrast to clearing the screen, this leaves no second copy where one scrolls back to.
fn begin_anew(terminal: &Term) -> io::Result<()> {
    terminal.move_cursor_to(0, 0)?;
    terminal.clear_to_end_of_screen()
}

/// As many of the last lines as a screen of so many rows holds above the line of help.
fn end_of(text: &str, rows: usize) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines[lines.len().saturating_sub(rows.saturating_sub(1))..].concat()
}

#[cfg(test)]
mod tests {
    use super::{Wish, end_of, wish_of};

    #[test]
    fn b_is_an_answer_where_a_question_is_asked_and_goes_back_elsewhere() {
        assert_eq!(wish_of('b', None, 1), Some(Wish::Back));
        assert_eq!(wish_of('b', Some('a'), 1), Some(Wish::Answer('b')));
        assert_eq!(wish_of('b', Some('a'), 2), None, "whoever answers twice is not thrown back");
        assert_eq!(wish_of('p', Some('a'), 2), Some(Wish::Back));
        assert_eq!(wish_of('p', None, 2), None);
    }

    #[test]
    fn what_is_drawn_again_leaves_a_row_for_the_help() {
        assert_eq!(end_of("1\n2\n3\n", 3), "2\n3\n");
        assert_eq!(end_of("1\n2\n3\n", 4), "1\n2\n3\n");
        assert_eq!(end_of("1\n", 0), "");
    }
}
