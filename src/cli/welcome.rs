//! Prints the introduction of `fencepost` without a command, and the list of commands in `--help`. Both are
//! organised by the four questions with which users come to the tool.

use std::fmt::Write;

use clap::Command;
use fencepost_reports::listing::{Item, Listing};
use fencepost_reports::numbers::wrapped;
use fencepost_reports::paint::Paint;
use fencepost_reports::render::terminal::command_lines;

use super::screen::Screen;

struct Question {
    text: &'static str,
    /// A command that answers it, and what that does.
    example: (&'static str, &'static str),
    /// The subcommands that answer it, each with a flag that selects its mode, and its summary.
    commands: &'static [(&'static str, &'static str, &'static str)],
}

const QUESTIONS: [Question; 4] = [
    Question {
        text: "How do locks fail?",
        example: ("scenario gc-pause", "Watch a paused holder lose data, and see what prevents it."),
        commands: &[
            ("scenario", "", "Simulate a fault, and compare locks and fences under it"),
            ("replay", "", "Narrate one run step by step"),
            ("teach", "", "Take a short interactive lesson"),
        ],
    },
    Question {
        text: "Is my design safe?",
        example: (
            "review --library redisson --storage postgres",
            "Simulate your library and settings, and get a tested fix.",
        ),
        commands: &[("review", "", "Simulate your library and settings, and get a tested fix")],
    },
    Question {
        text: "Why did mine fail?",
        example: (
            "review --library shedlock-jdbc --symptom ran-twice --apart 300ms",
            "List the causes that fit what you saw.",
        ),
        commands: &[
            ("review", " --symptom", "List the causes that fit what you saw"),
            ("check", "", "Find overlapping holders in logs or a recorded history"),
        ],
    },
    Question {
        text: "Is my code or library right?",
        example: (
            "audit --job 'python3 job.py' --schema schema.sql",
            "Race two copies of your job on temporary servers.",
        ),
        commands: &[
            ("audit", " --job", "Race two copies of your job on temporary servers"),
            ("audit", " --library", "Inject a fault at each request of a real lock library"),
        ],
    },
];

pub(super) const ABOUT: &str =
    "Fencepost shows when a distributed lock admits two holders, and what that costs.";

pub(super) fn run(screen: &mut Screen) -> anyhow::Result<u8> {
    let (paint, program) = (Paint::new(screen.colour), &screen.program);
    let paragraph = |text: &str| wrapped(text, screen.width, "", "") + "\n";
    let mut text = paragraph(ABOUT);
    for Question { text: question, example: (command, purpose), .. } in QUESTIONS {
        let command = command_lines(&format!("{program} {command}"), screen.width);
        write!(text, "\n{}{command}", paragraph(&format!("{} {purpose}", paint.strong(question))))?;
    }
    text += "\n";
    text += &paragraph(&format!("`{program} list` names the scenarios and libraries."));
    text += &paragraph(&format!("`{program} help` explains all commands."));
    screen.print(&text)?;
    Ok(0)
}

/// Makes the help list the commands by question, and the specialist ones after them.
pub(super) fn with_questions(cli: Command, screen: &Screen) -> Command {
    let mut listing = Listing::default();
    for Question { text, commands, .. } in QUESTIONS {
        listing.add(
            text,
            commands
                .iter()
                .map(|(name, flag, summary)| Item::new([*name, flag].concat(), *summary))
                .collect(),
        );
    }
    let is_listed = |name: &str| {
        QUESTIONS.iter().flat_map(|question| question.commands).any(|&(listed, _, _)| listed == name)
    };
    let others = cli.get_subcommands().filter(|command| !is_listed(command.get_name()));
    let item = |command: &Command| {
        Item::new(command.get_name(), command.get_about().unwrap_or_default().to_string())
    };
    listing.add(
        "Other commands:",
        others.map(item).chain([Item::new("help", "Describe a command and its flags")]).collect(),
    );
    let (commands, options) =
        (listing.text(screen.width, screen.colour), Paint::new(screen.colour).strong("Options:"));
    cli.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{commands}\n{options}\n{{options}}{{after-help}}"
    ))
}
