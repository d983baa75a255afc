//! `fencepost teach`: lessons with a question, a run that answers it, and the same seed with one change.

use std::io::{self, IsTerminal};
use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::lesson::page::lessons;
use fencepost_scenarios::lesson::text::{View, course, own_numbers, screens};
use fencepost_scenarios::lesson::{self, COURSE, Lesson};

use super::output::{Flag, NO_INPUTS, Outputs};
use super::screen::Screen;
use super::steps;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Lesson to run, by name or number [default: list the lessons]
    #[arg(value_name = "LESSON", allow_negative_numbers = true)]
    lesson: Option<String>,
    /// Override a parameter, such as lease=30s; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", requires = "lesson")]
    set: Vec<String>,
    /// Write the lesson, or all lessons, as a self-contained HTML page with sliders
    #[arg(long, value_name = "FILE.html", conflicts_with = "set")]
    report: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let program = screen.program.clone();
    let view = View { width: screen.width, colour: screen.colour, program: &program };
    let chosen = arguments.lesson.as_deref().map(find_lesson).transpose()?;
    if arguments.report.is_some() {
        let outputs = Outputs::open(&[(Flag::Report, &arguments.report)], NO_INPUTS)?;
        let all: Vec<_> = chosen.map_or_else(|| COURSE.iter().enumerate().collect(), |lesson| vec![lesson]);
        outputs.try_write(Flag::Report, screen, || lessons(&all).map_err(|error| anyhow!(error)));
        return Ok(outputs.report(Exit::AsExpected, screen).code());
    }
    let Some((index, lesson)) = chosen else {
        screen.print(&course(view))?;
        return Ok(0);
    };
    let (before, after) = lesson.run(&arguments.set).map_err(|error| anyhow!(error))?;
    if !arguments.set.is_empty() {
        screen.print(&own_numbers(lesson, &arguments.set, &before, &after, view))?;
        return Ok(0);
    }
    let screens = screens(index, lesson, &before, &after, view);
    if io::stdin().is_terminal() && io::stdout().is_terminal() {
        let screens: Vec<String> = screens.into_iter().map(|text| text + "\n").collect();
        steps::step_through(&screens, Some(lesson.letter()), screen)?;
    } else {
        screen.print(&screens.join("\n"))?;
    }
    Ok(0)
}

/// Returns the lesson with this name or number, and its index in the course.
fn find_lesson(name: &str) -> anyhow::Result<(usize, &'static Lesson)> {
    lesson::find(name).ok_or_else(|| {
        let all: Vec<&str> = COURSE.iter().map(|lesson| lesson.name).collect();
        anyhow!(
            "there is no lesson `{name}`\nuse a number from 1 to {}, or a name: {}",
            all.len(),
            all.join(", ")
        )
    })
}
