//! The introduction that `fencepost` prints without a command.

use std::fmt::Write;

use fencepost_reports::numbers::wrapped;
use fencepost_reports::terminal::paint::Paint;

use super::screen::Screen;

const TAGLINE: &str = "fencepost: shows when a distributed lock admits two holders, and what that costs.";
const DESCRIPTION: &str = "It simulates a lock, its clients and a shared resource, injects faults such as pauses \
    and clock steps, and checks each history for mutual exclusion, linearizability and lost or double debits, \
    with and without fencing tokens.";

const COMMANDS: [(&str, &str); 8] = [
    ("scenario gc-pause", "compare locks under a long GC pause"),
    ("replay gc-pause", "narrate one failing run step by step"),
    ("review --lock redis", "find what breaks a design, and a fix"),
    ("hunt --lock redis", "search for unscripted failures"),
    ("audit --library redis-py", "find defects in a real lock library"),
    ("teach", "learn how locks fail, in short lessons"),
    ("matrix", "compare locks under each fault class"),
    ("list", "list scenarios, locks and faults"),
];

pub(super) fn run(screen: &mut Screen) -> anyhow::Result<u8> {
    let paint = Paint::new(screen.colour);
    let paragraph = |text: &str| wrapped(text, screen.width, "", "") + "\n\n";
    let mut text = paragraph(TAGLINE).replacen("fencepost", &paint.strong("fencepost"), 1);
    text += &paragraph(DESCRIPTION);
    text += "Commands to try:\n\n";
    let column = COMMANDS.iter().map(|(command, _)| command.len()).max().unwrap_or_default();
    for (command, summary) in COMMANDS {
        let gap = " ".repeat(column - command.len());
        let command = paint.strong(&format!("{} {command}", screen.program));
        let _ = writeln!(text, "  {command}{gap}   {summary}");
    }
    let _ = writeln!(text, "\n`{} help` explains all commands.", screen.program);
    screen.print(&text)?;
    Ok(0)
}
