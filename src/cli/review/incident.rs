//! `fencepost review --symptom`: finds the causes that can explain an incident.
//!
//! Each known cause is simulated on the team's design. Answers to questions about the incident then narrow the
//! list. They come from `--seen` and `--unknown`, and at a terminal from a dialogue.

use std::io::{IsTerminal, stdin, stdout};
use std::path::PathBuf;

use anyhow::{bail, ensure};
use clap::Args;
use fencepost_reports::numbers::counted;
use fencepost_review::review::ReviewError;
use fencepost_review::symptom::Diagnosis;
use fencepost_review::symptom::report::{IncidentReport, Prompt};
use fencepost_review::symptom::shortlist::Replies;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::failure::Failure;
use fencepost_scenarios::failure::incident::{Incident, Symptom};
use fencepost_scenarios::failure::question::{Answer, Question};

use super::{Arguments, pauses};
use crate::cli::output::{Flag, Outputs};
use crate::cli::progress::Progress;
use crate::cli::screen::Screen;
use crate::cli::{interrupt, program};

/// The longest time that a team can report, in nanoseconds.
const TIME_MAX_NS: i64 = 30 * 24 * 3_600 * 1_000_000_000;

#[derive(Debug, Args)]
#[command(next_help_heading = "Diagnosing an incident")]
pub(super) struct IncidentArguments {
    /// Find the causes of an incident instead of reviewing the design: ran-twice, two-holders, lost-update, loses-lock,
    /// stuck or never-runs
    #[arg(long, conflicts_with_all = ["print", "junit", "github", "pauses", "max_outage", "accept_server_loss"])]
    symptom: Option<Symptom>,
    /// The time from the first grant or start to the second, such as 300ms
    #[arg(long, value_name = "DURATION", requires = "symptom", value_parser = pauses::duration)]
    apart: Option<i64>,
    /// How long the lock was stuck, or the job did not run, such as 3h
    #[arg(long, value_name = "DURATION", requires = "symptom", value_parser = pauses::duration)]
    stuck_for: Option<i64>,
    /// That outage ended by itself, without a restart or a deleted lock
    #[arg(long, requires = "symptom")]
    recovered: bool,
    /// The incident followed a deployment or a restart of the application
    #[arg(long, requires = "symptom")]
    after_deployment: bool,
    /// An answer to one of the diagnosis's questions, such as free or overlapped; repeatable. At a terminal, it asks them
    #[arg(long, value_name = "ANSWER", requires = "symptom", value_delimiter = ',')]
    seen: Vec<Answer>,
    /// A question that you cannot answer, such as lock or errors; repeatable
    #[arg(long, value_name = "QUESTION", requires = "symptom", value_delimiter = ',')]
    unknown: Vec<Question>,
}

impl IncidentArguments {
    /// Returns `true` if the command diagnoses an incident instead of reviewing the design.
    pub(super) fn is_diagnosis(&self) -> bool {
        self.symptom.is_some()
    }

    /// Returns the incident and the answers about it, or `None` for an ordinary review.
    pub(super) fn incident(&self) -> anyhow::Result<Option<(Incident, Replies)>> {
        let Some(symptom) = self.symptom else { return Ok(None) };
        let name = symptom.name();
        if symptom.is_outage() && self.apart.is_some() {
            bail!(
                "--apart does not apply to --symptom {name}\ngive the length of the outage with --stuck-for"
            );
        }
        if symptom == Symptom::LosesLock && self.apart.or(self.stuck_for).is_some() {
            bail!(
                "--symptom {name} takes no time\nsay when the lock is lost with --seen at-once, within-lease or after-lease"
            );
        }
        if !symptom.is_outage() && (self.stuck_for.is_some() || self.recovered) {
            bail!(
                "--stuck-for and --recovered do not apply to --symptom {name}\ngive the time between the two with --apart"
            );
        }
        let replies = self.replies(symptom)?;
        ensure!(
            self.apart.or(self.stuck_for).is_none_or(|ns| ns <= TIME_MAX_NS),
            "a diagnosis takes times of at most 720h\ngive 720h for a longer one"
        );
        let incident = Incident { apart_ns: self.apart, stuck_ns: self.stuck_for, ..Incident::of(symptom) };
        Ok(Some((incident, replies)))
    }

    /// Collects the answers from the flags. Fails if one does not fit the symptom, or contradicts another.
    fn replies(&self, symptom: Symptom) -> anyhow::Result<Replies> {
        let (mut replies, name) = (Replies::default(), symptom.name());
        let flagged = [(self.recovered, Answer::Recovered), (self.after_deployment, Answer::Deployment)];
        let flagged = flagged.into_iter().filter_map(|(is_set, answer)| is_set.then_some(answer));
        for answer in flagged.chain(self.seen.iter().copied()) {
            if !answer.applies_to(symptom) {
                let all = Question::all(symptom).flat_map(|question| question.answers(symptom));
                let names: Vec<&str> = all.map(Answer::name).collect();
                bail!(
                    "--seen {} does not apply to --symptom {name}\nits answers are {}",
                    answer.name(),
                    names.join(", ")
                );
            }
            ensure!(
                answer.question() != Question::Gap || self.apart.is_none(),
                "--apart and --seen {} both give the time between the two\ngive only one of them",
                answer.name()
            );
            match replies.to(answer.question()) {
                None => replies.answers.push(answer),
                Some(other) => ensure!(
                    other == answer,
                    "{} and {} answer the same question: {}\ngive only one of them",
                    other.name(),
                    answer.name(),
                    answer.question().text(symptom)
                ),
            }
        }
        for &question in &self.unknown {
            if question.answers(symptom).is_empty() {
                let names: Vec<&str> = Question::all(symptom).map(Question::name).collect();
                bail!(
                    "--unknown {} does not apply to --symptom {name}\nits questions are {}",
                    question.name(),
                    names.join(", ")
                );
            }
            let is_new = replies.to(question).is_none() && !replies.unknown.contains(&question);
            if is_new {
                replies.unknown.push(question);
            }
        }
        Ok(replies)
    }
}

/// Adds to an incident the answers that its simulation or its title depends on.
fn with_replies(incident: Incident, replies: &Replies) -> Incident {
    Incident {
        has_recovered: replies.answers.contains(&Answer::Recovered),
        follows_deployment: replies.answers.contains(&Answer::Deployment),
        ..incident
    }
}

/// Reads the number of an answer from the terminal. Returns `false` at the end of the input.
fn read_reply(prompt: &Prompt, replies: &mut Replies, screen: &Screen) -> anyhow::Result<bool> {
    // The answers are numbered from 1, and the number after them means that the user does not know.
    let dont_know = prompt.answers.len() + 1;
    loop {
        screen.print_verbatim(&format!("Type 1 to {dont_know}, or press Enter if you don't know: "))?;
        let mut line = String::new();
        if stdin().read_line(&mut line)? == 0 {
            screen.print("\n\n")?;
            return Ok(false);
        }
        let number = if line.trim().is_empty() { Ok(dont_know) } else { line.trim().parse() };
        match number {
            Ok(number) if number == dont_know => replies.unknown.push(prompt.question),
            Ok(number) if (1..dont_know).contains(&number) => {
                replies.answers.push(prompt.answers[number - 1])
            }
            _ => continue,
        }
        screen.print("\n")?;
        return Ok(true);
    }
}

pub(super) fn run(
    arguments: &Arguments,
    designs: &[Design],
    (incident, mut replies): (Incident, Replies),
    threads: usize,
    screen: &mut Screen,
) -> anyhow::Result<u8> {
    let [design] = designs else {
        bail!("a diagnosis takes one design\nselect the lock or library of the incident")
    };
    ensure!(design.has_lock(), "a diagnosis needs a lock\nselect the lock or library of the incident");
    if let Some(why) = design.mistaken_timeout() {
        bail!("{why}\nto diagnose the default lease with this request timeout, set both");
    }
    let Arguments { report, markdown, json, save, files, .. } = arguments;
    let flags = [(Flag::Report, report), (Flag::Markdown, markdown), (Flag::Json, json), (Flag::Save, save)];
    let outputs = Outputs::open(&flags, files.iter().map(PathBuf::from))?;
    // A script that has a terminal, as in CI or with an output file, must not wait for an answer.
    let is_attended = stdin().is_terminal() && stdout().is_terminal() && std::env::var_os("CI").is_none();
    let mut is_asking = is_attended && outputs.is_empty() && !arguments.verbose && !screen.is_quiet();
    // While it waits for an answer, Ctrl-C must end the program at once.
    if !is_asking {
        interrupt::listen()?;
    }
    let (program, library) = (screen.program.clone(), design.row().lock.client_name());
    let adapter = fencepost_audit::adapter::names::adapter_for(library);
    let mut diagnosis = simulate(design, with_replies(incident, &replies), threads, screen)?;
    let mut has_shown_recovery = false;
    let report = loop {
        let report = IncidentReport {
            diagnosis: &diagnosis,
            program: &program,
            adapter,
            replies: &replies,
            has_shown_recovery,
        };
        let prompt = is_asking.then(|| report.prompt(screen.width, screen.colour));
        let Some(prompt) = prompt.flatten() else { break report };
        has_shown_recovery |= prompt.shows_recovery;
        screen.print(prompt.text.trim_start_matches('\n'))?;
        is_asking = read_reply(&prompt, &mut replies, screen)?;
        // Most answers only filter the causes, and need no new simulation.
        if with_replies(incident, &replies) != diagnosis.incident {
            diagnosis = simulate(design, with_replies(incident, &replies), threads, screen)?;
        }
    };

    let shared = IncidentReport { program: &program::shared(), ..report };
    outputs.write(Flag::Markdown, screen, || shared.markdown());
    outputs.write(Flag::Json, screen, || report.json());
    outputs.write(Flag::Report, screen, || shared.page());
    if let Some(dir) = outputs.save_dir() {
        let files = report.files();
        let saved = files.iter().filter(|(name, text)| outputs.save_file(name, text)).count();
        let saved = counted(saved as u64, "cause");
        outputs.note(format!("saved {saved} in {}; the first line of each file replays it", dir.display()));
    }
    Ok(outputs
        .finish(diagnosis.exit(), screen, |screen| {
            report.text(screen.width, screen.colour, arguments.verbose)
        })
        .code())
}

fn simulate(
    design: &Design,
    incident: Incident,
    threads: usize,
    screen: &Screen,
) -> anyhow::Result<Diagnosis> {
    let options = interrupt::run_options(threads);
    let progress = Progress::in_percent("review", screen.is_quiet());
    let show =
        |failure: &Failure, share| progress.reach(share, &format!("simulating the cause {}", failure.name));
    match Diagnosis::run(design, incident, &options, &show) {
        // `cli::run` takes the exit status from a `RunError`, so that must not stay wrapped.
        Err(ReviewError::Run(error)) => Err(error.into()),
        result => Ok(result?),
    }
}
