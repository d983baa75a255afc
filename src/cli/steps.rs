//! Interactive paging for `fencepost replay --step` and `fencepost teach`.

use std::io::{self, IsTerminal};

use anyhow::Context;
use console::{Key, Term};
use fencepost_reports::paint::Paint;

use super::screen::Screen;

/// The user's input after a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Next,
    Back,
    Quit,
    /// An answer to the multiple-choice question.
    Answer(char),
}

/// Shows the parts one at a time, and returns `true` if the user reached the last. If the first part is a question,
/// `correct` is the letter of its answer.
pub(super) fn step_through(
    parts: &[String],
    correct: Option<char>,
    screen: &mut Screen,
) -> anyhow::Result<bool> {
    let terminal = Term::stdout();
    let has_keys = io::stdin().is_terminal() && terminal.is_term();
    if !has_keys && io::stdin().is_terminal() {
        screen.note(&format!("Enter: next · {} and Enter: back · q and Enter: quit", back_key(correct)));
    }
    let mut shown = 0;
    let mut action = Action::Next;
    loop {
        match action {
            Action::Next if shown == parts.len() => return Ok(true),
            Action::Next => {
                screen.print(&parts[shown])?;
                shown += 1;
            }
            Action::Back => {
                shown = shown.saturating_sub(1).max(1);
                if has_keys {
                    erase_screen(&terminal)?;
                    let (rows, _) = terminal.size();
                    screen.print(&tail(&parts[..shown].concat(), usize::from(rows)))?;
                } else {
                    screen.print(&parts[shown - 1])?;
                }
            }
            Action::Quit => return Ok(shown == parts.len()),
            Action::Answer(letter) => {
                let verdict = if Some(letter) == correct { "correct" } else { "incorrect" };
                screen.print(&format!("{letter}) {verdict}. This is what happens:\n\n{}", parts[shown]))?;
                shown += 1;
            }
        }
        let action_for = |letter| action_for(letter, correct, shown);
        action = if has_keys {
            let next = if shown == parts.len() { "end" } else { "next" };
            let answer = if correct.is_some() && shown == 1 { "a, b or c: answer · " } else { "" };
            let help = format!(
                "{answer}Enter: {next} · {}: back · q: quit · {shown}/{}",
                back_key(correct),
                parts.len()
            );
            read_key(&terminal, &help, action_for, screen)?
        } else {
            read_line(back_key(correct), action_for, screen)?
        };
    }
}

/// Returns the key that goes back: `p` if `b` is a possible answer.
fn back_key(correct: Option<char>) -> char {
    if correct.is_some() { 'p' } else { 'b' }
}

/// Returns the action for `letter` after `shown` parts, or `None` if the key is unbound.
fn action_for(letter: char, correct: Option<char>, shown: usize) -> Option<Action> {
    match letter {
        'a'..='c' if correct.is_some() && shown == 1 => Some(Action::Answer(letter)),
        'q' => Some(Action::Quit),
        _ => (letter == back_key(correct)).then_some(Action::Back),
    }
}

/// Shows the help line and waits for a bound key.
fn read_key(
    terminal: &Term,
    help: &str,
    action_for: impl Fn(char) -> Option<Action>,
    screen: &mut Screen,
) -> anyhow::Result<Action> {
    screen.print(&Paint::new(screen.colour).faint(help))?;
    let action = loop {
        match terminal.read_key_raw().context("cannot read a key")? {
            Key::Enter | Key::Char(' ') | Key::ArrowRight => break Action::Next,
            Key::ArrowLeft => break Action::Back,
            Key::Escape | Key::CtrlC => break Action::Quit,
            Key::Char(letter) => {
                if let Some(action) = action_for(letter) {
                    break action;
                }
            }
            _ => {}
        }
    };
    terminal.clear_line()?;
    Ok(action)
}

/// Reads an action from the next line of stdin, when raw key input is unavailable.
fn read_line(
    back: char,
    action_for: impl Fn(char) -> Option<Action>,
    screen: &Screen,
) -> anyhow::Result<Action> {
    loop {
        let mut line = String::new();
        if io::stdin().read_line(&mut line).context("cannot read stdin")? == 0 {
            return Ok(Action::Quit);
        }
        let line = line.trim();
        if line.is_empty() {
            return Ok(Action::Next);
        }
        match line.parse().ok().and_then(&action_for) {
            Some(action) => return Ok(action),
            None => screen
                .note(&format!("unknown key `{line}`: an empty line continues, {back} goes back, q quits")),
        }
    }
}

/// Erases the screen without leaving a copy in the scrollback.
fn erase_screen(terminal: &Term) -> io::Result<()> {
    terminal.move_cursor_to(0, 0)?;
    terminal.clear_to_end_of_screen()
}

/// Returns the last lines of `text` that fit above the help line on a screen of `rows` rows.
fn tail(text: &str, rows: usize) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines[lines.len().saturating_sub(rows.saturating_sub(1))..].concat()
}

#[cfg(test)]
mod tests {
    use super::{Action, action_for, tail};

    #[test]
    fn b_answers_a_question_and_otherwise_goes_back() {
        assert_eq!(action_for('b', None, 1), Some(Action::Back));
        assert_eq!(action_for('b', Some('a'), 1), Some(Action::Answer('b')));
        assert_eq!(action_for('b', Some('a'), 2), None, "a repeated answer does not go back");
        assert_eq!(action_for('p', Some('a'), 2), Some(Action::Back));
        assert_eq!(action_for('p', None, 2), None);
    }

    #[test]
    fn redraw_leaves_a_row_for_the_help() {
        assert_eq!(tail("1\n2\n3\n", 3), "2\n3\n");
        assert_eq!(tail("1\n2\n3\n", 4), "1\n2\n3\n");
        assert_eq!(tail("1\n", 0), "");
    }
}
