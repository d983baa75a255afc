//! `fencepost` alone: what it is, and five commands to try.

use std::fmt::Write;

use fencepost_reports::numbers::wrapped;
use fencepost_reports::terminal::paint::Paint;

use super::screen::Screen;

const WHAT: &str = "fencepost: shows, before production does, when a distributed lock lets two holders in and what \
                    that costs.";
const HOW: &str = "It runs a lock, its clients and the resource that they share in a simulation, stops a process or \
                   moves a clock at the worst moment, and checks what happened: two holders at once, debits that \
                   are lost or charged twice, with and without fencing tokens.";

const COMMANDS: [(&str, &str); 5] = [
    ("scenario gc-pause", "what a long pause does to a Redis lock"),
    ("replay gc-pause", "one run of it, told step by step"),
    ("teach", "eight lessons: guess, look, change one thing"),
    ("matrix", "which lock to take, for what: typical ones under all faults"),
    ("list", "what else there is"),
];

pub(super) fn run(screen: &mut Screen) -> anyhow::Result<u8> {
    let paint = Paint::new(screen.colour);
    let paragraph = |text: &str| wrapped(text, screen.width, "", "") + "\n\n";
    let mut text = paragraph(WHAT).replacen("fencepost", &paint.strong("fencepost"), 1);
    text += &paragraph(HOW);
    text += "Five commands to try:\n\n";
    let column = COMMANDS.iter().map(|(command, _)| command.len()).max().unwrap_or_default();
    for (command, what) in COMMANDS {
        let gap = " ".repeat(column - command.len());
        let command = paint.strong(&format!("{} {command}", screen.program));
        let _ = writeln!(text, "  {command}{gap}   {what}");
    }
    let _ = writeln!(text, "\n`{} help` explains all commands.", screen.program);
    screen.print(&text)?;
    Ok(0)
}
