//! The report on an incident: the causes that fit its symptom and timing, and those that do not.

mod json;
mod wording;

use fencepost_models::catalogue::Library;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::client::profile::Lifetime;
use fencepost_models::workload::Pace;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::internal::incident::{
    Diagnosis, Effect, Explanation, Fix, Misfit, Suspect, Symptom,
};
use fencepost_scenarios::internal::{own_name, replayable_file};
use fencepost_scenarios::quantity::Kind;
use fencepost_scenarios::trial::Change;

use crate::conclusion::either;
use crate::document::{Block, Section, Term};
use crate::grouping::group;
use crate::numbers::{counted, long_time};
use crate::page::parts::{Headline, document};
use crate::render;
use crate::review::{caveats, changes, exact, table, unbroken};
use crate::signal::{Label, Signal};
use crate::story::wording::capitalised;

/// The causes that the first screen describes in full.
const FIRST_SCREEN: usize = 3;
/// The most changes that are offered for one cause.
const FIXES_MAX: usize = 2;

/// A diagnosis, ready to be written in each format.
#[derive(Clone, Copy, Debug)]
pub struct IncidentReport<'a> {
    /// The results.
    pub diagnosis: &'a Diagnosis,
    /// The name by which commands call Fencepost.
    pub program: &'a Program,
    /// The name of the adapter with which `audit` tests the design's library, if one is shipped.
    pub adapter: Option<&'a str>,
}

impl IncidentReport<'_> {
    /// Renders the report for a terminal. Unless `is_verbose`, only the first causes are described.
    pub fn text(&self, width: usize, colour: bool, is_verbose: bool) -> String {
        let head = [Block::Title(self.title()), Block::Note(self.description()), Block::Gap, self.answer()];
        render::terminal::render(&[&head[..], &self.body(is_verbose)].concat(), width, colour)
    }

    /// Renders the report as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let head = [Block::Title(self.title()), self.answer(), Block::text(self.description())];
        render::markdown::render(&[&head[..], &self.body(true)].concat(), 2)
    }

    /// Renders the report as a self-contained page.
    pub fn page(&self) -> String {
        let (lead, reason) = self.conclusion();
        let headline = Headline {
            kind: "Diagnosis".to_owned(),
            title: self.diagnosis.design.name().to_owned(),
            question: format!("What can explain that {}?", wording::incident(&self.diagnosis.incident)),
            signal: lead.signal.unwrap_or_default(),
            answer: lead.text,
            reason,
            notes: vec![self.description()],
        };
        document(self.title(), headline, &self.body(true)).replace('\u{a0}', " ")
    }

    /// Returns the name and the text of a scenario file for each cause that fits, with the seed to replay.
    pub fn files(&self) -> Vec<(String, String)> {
        let file = |it: &Explanation| replayable_file(it.suspect.name(), &it.scenario, it.row, it.seed);
        self.diagnosis.explanations.iter().map(file).collect()
    }

    fn title(&self) -> String {
        format!(
            "Diagnosis of {}: {}",
            self.diagnosis.design.name(),
            wording::incident(&self.diagnosis.incident)
        )
    }

    fn description(&self) -> String {
        table::describe(&self.diagnosis.design, self.diagnosis.lease_ns as i64)
    }

    fn answer(&self) -> Block {
        let (lead, text) = self.conclusion();
        Block::led(lead, text)
    }

    fn conclusion(&self) -> (Label, String) {
        let Diagnosis { explanations, is_interrupted, .. } = self.diagnosis;
        let so_far =
            if *is_interrupted { "The diagnosis was interrupted, so other causes may fit. " } else { "" };
        let (lead, text) = match explanations.len() as u64 {
            0 if *is_interrupted => ("No cause was found so far.".to_owned(), ""),
            0 => (
                "No simulated cause fits.".to_owned(),
                "The cause may be in your code or in the real library, which the commands below test. Also check the \
                 settings and the timing that you gave.",
            ),
            1 => (
                "One cause fits.".to_owned(),
                "A simulation shows that it can happen, not that it did, so confirm it.",
            ),
            many => (
                format!("{} fit.", counted(many, "cause")),
                "The most ordinary comes first. A simulation shows what can happen, not what did, so confirm the cause \
                 before you fix it.",
            ),
        };
        let signal = if explanations.is_empty() { Signal::Unknown } else { Signal::Fail };
        (Label::new(lead, signal), format!("{so_far}{text}").trim_end().to_owned())
    }

    fn body(&self, is_verbose: bool) -> Vec<Block> {
        let it = self.diagnosis;
        let shown = if is_verbose { it.explanations.len() } else { it.explanations.len().min(FIRST_SCREEN) };
        let (first, rest) = it.explanations.split_at(shown);
        let mut blocks =
            Vec::from_iter(first.iter().zip(1..).map(|(it, number)| self.section(it, number, is_verbose)));
        let names = |all: &mut dyn Iterator<Item = Suspect>| {
            Vec::from_iter(all.map(|suspect| wording::noun(suspect, it)))
        };
        let sentence = |names: Vec<&str>, end: &str| {
            Vec::from_iter((!names.is_empty()).then(|| capitalised(&names.join("; ")) + end))
        };
        let mut terms = vec![
            (
                "Also fit",
                sentence(names(&mut rest.iter().map(|it| it.suspect)), ". --verbose describes them."),
            ),
            ("Ruled out", self.ruled_out()),
            (
                "Undecided",
                sentence(
                    names(&mut it.masked.iter().copied()),
                    ". The symptom recurs without these, for a reason above.",
                ),
            ),
            (
                "Not tested",
                sentence(names(&mut it.untested.iter().copied()), ". The simulation did not get that far."),
            ),
            ("Assumed", self.assumed()),
        ];
        if is_verbose || it.explanations.is_empty() {
            terms.insert(2, ("No effect", sentence(names(&mut it.harmless.iter().copied()), ".")));
        }
        let ending = vec![Block::Terms(terms), Block::Commands(self.commands())];
        match is_verbose {
            true => blocks.push(Block::Section(Section::new("Other causes", ending))),
            false => blocks.extend([Block::Gap].into_iter().chain(ending)),
        }
        blocks
    }

    fn section(&self, it: &Explanation, number: usize, is_verbose: bool) -> Block {
        let mut terms: Vec<Term> =
            vec![("Confirm", vec![wording::confirmation(it, self.diagnosis)]), ("Fix", vec![self.fix(it)])];
        terms.extend(is_verbose.then(|| ("Evidence", vec![self.evidence(it)])));
        let blocks = vec![Block::text(wording::explanation(it, self.diagnosis)), Block::Terms(terms)];
        let title = capitalised(wording::noun(it.suspect, self.diagnosis));
        Block::Section(Section { number: Some(number), ..Section::new(title, blocks) })
    }

    /// States the correction of a cause, and the changes that helped in spite of it.
    fn fix(&self, it: &Explanation) -> String {
        let lock = self.diagnosis.design.row().lock;
        let correction =
            wording::correction(it.suspect).map(|text| format!("{text} With that, it did not recur."));
        let premise = self.premise(it).map(|it| format!(", provided that {it}")).unwrap_or_default();
        let effect = |effect| match effect {
            Effect::Prevents => format!("That prevented it in every run{premise}."),
            Effect::Shortens(ns) => format!("No job then waited for more than {}.", time(ns)),
            Effect::Protects => "It then still happens, but the data stayed correct in every run.".to_owned(),
        };
        let room = if correction.is_some() { FIXES_MAX - 1 } else { FIXES_MAX };
        let changes = group(it.fixes.iter().take(room).map(|Fix { change, effect }| (*effect, change)));
        let changes = changes.into_iter().zip(0..).map(|((result, changes), index)| {
            let actions = Vec::from_iter(changes.into_iter().map(|it| self.action(lock, it))).join(", or ");
            let text = if index == 0 && correction.is_none() {
                capitalised(&actions)
            } else {
                format!("Or {actions}")
            };
            format!("{text}. {}", effect(result))
        });
        let settings = it.fixes.iter().take(room).flat_map(|it| it.change.parts());
        let costs =
            settings.filter(|_| self.diagnosis.incident.symptom.is_outage()).filter_map(|it| match it {
                Change::Set(name, _) => changes::cost(lock, name),
                _ => None,
            });
        let costs = group(costs.map(|it| (it, ()))).into_iter().map(|it| it.0.to_owned());
        let all = Vec::from_iter(correction.clone().into_iter().chain(changes).chain(costs));
        if all.is_empty() { wording::last_resort(it, self.diagnosis) } else { all.join(" ") }
    }

    /// States what kept the simulated clients from running a job one after the other, which no lock prevents.
    fn premise(&self, it: &Explanation) -> Option<&'static str> {
        let Diagnosis { design, incident, .. } = self.diagnosis;
        incident.may_follow_wait(design).then_some(match it.row.workload.pace {
            Pace::AtEachTick => "a client skips the job if the lock is taken, instead of waiting",
            _ => "each holder first checks whether the job is already done",
        })
    }

    fn action(&self, lock: &LockInfo, change: &Change) -> String {
        let (action, is_longer) =
            (changes::action(lock, change), !self.diagnosis.incident.symptom.is_outage());
        match change {
            Change::Set("lease", _) if is_longer => {
                format!(
                    "{action} (twice the longest job; a longer one breaks it again, and a crash blocks the lock for as long)"
                )
            }
            Change::Set("lock_at_least", _) => {
                let lease = if self.diagnosis.lease_ns > 0 { "the lease and " } else { "" };
                format!(
                    "{action} (which covers only this delay: choose more, but less than {lease}the job's interval)"
                )
            }
            _ => action,
        }
    }

    fn evidence(&self, it: &Explanation) -> String {
        let (row, seeds) = (it.row, self.diagnosis.seeds);
        let work = it.scenario.parameters_of(row.lock).work().in_prose(Kind::Duration);
        let timing = match (self.diagnosis.incident.symptom.is_outage(), it.sighting.to_ns) {
            (true, None) => "The outage outlasted every timer".to_owned(),
            (true, Some(ns)) => format!("No job started for {}", time(ns)),
            (false, _) => format!(
                "The second client came {} after the first, at the earliest",
                time(it.sighting.from_ns)
            ),
        };
        let flags = Vec::from_iter(it.fixes.iter().map(|it| changes::flags(it.change.parts())));
        let tested =
            if flags.is_empty() { String::new() } else { format!(" These helped: {}.", flags.join("; ")) };
        format!("{} of {seeds} runs fit, with jobs of {}. {timing}.{tested}", it.runs, unbroken(&work))
    }

    /// States which causes the timing excludes, and why.
    fn ruled_out(&self) -> Vec<String> {
        let it = self.diagnosis;
        let kinds = group(
            it.ruled_out
                .iter()
                .map(|(suspect, misfit)| (std::mem::discriminant(misfit), (*suspect, *misfit))),
        );
        let sentence = |(_, all): (_, Vec<(Suspect, Misfit)>)| {
            let names = Vec::from_iter(all.iter().map(|(suspect, _)| wording::noun(*suspect, it)));
            let misfits = all.iter().map(|it| it.1);
            let reason = match (misfits.clone().min()?, misfits.max()?) {
                (Misfit::NeedsLonger(ns), _) => {
                    format!("the second client then comes at least {} after the first", time(ns))
                }
                (_, Misfit::EndsSooner(ns)) if it.incident.symptom.is_outage() => {
                    let tick = if it.incident.assumes_schedule(&it.design) { ", unless the next scheduled run comes later" } else { "" };
                    format!("work then resumes within {}{tick}", time(ns))
                }
                (_, Misfit::EndsSooner(ns)) => {
                    format!("the first job is then over within {}. If it ran longer that time, raise work", time(ns))
                }
                _ if it.design.row().lock.profile().lifetime == Lifetime::Connection => {
                    "the outage then lasts until the connection closes. If your pool replaces old connections, these fit too".to_owned()
                }
                _ => "the outage then does not end by itself".to_owned(),
            };
            Some(format!("{}: {reason}.", capitalised(&either(&names))))
        };
        kinds.into_iter().filter_map(sentence).collect()
    }

    /// States what the team has not said, and would narrow the diagnosis.
    fn assumed(&self) -> Vec<String> {
        let Diagnosis { design, incident, lease_ns, ruled_out, .. } = self.diagnosis;
        let lock = design.row().lock;
        let lease = (*lease_ns > 0 && !design.sets("lease")).then(|| {
            let name = own_name(lock, "lease").unwrap_or("lease");
            format!("A lease of {} (--set {name}=…).", exact(*lease_ns as i64))
        });
        let timing = match (incident.symptom.is_outage(), incident.apart_ns.or(incident.stuck_ns)) {
            (false, None) => Some("Any time between the two (--apart)."),
            (true, None) => Some("An outage of any length (--stuck-for)."),
            _ => None,
        };
        let work = (!design.sets("work")).then_some("Jobs of any length (--set work=…).");
        let schedule = incident
            .assumes_schedule(design)
            .then_some("A job that is scheduled often (--set tick_every=…).");
        let releases = design.parameters().get("on_sigterm").is_some_and(|it| it.span.high > 0);
        let shutdown = (releases && !incident.symptom.is_outage()).then_some(
            "On SIGTERM, your job stops before the lock is released. If it goes on, every deployment can cause this.",
        );
        let once = incident
            .may_follow_wait(design)
            .then_some("With each fix, a client that waits for the lock skips a job that is already done.");
        let is_too_soon = ruled_out.iter().any(|it| matches!(it, (Suspect::Pause, Misfit::NeedsLonger(_))));
        let prompt = is_too_soon
            .then_some("The first client did not pause between its grant and the time that it logged.");
        let everywhere = (incident.symptom == Symptom::NeverRuns).then_some(
            "No process could run the job. If a live one kept the lock, also try --symptom stuck.",
        );
        let servers = Vec::from_iter(caveats::server_defaults(design, *lease_ns > 0)).join(", ");
        let servers = (!servers.is_empty()).then(|| format!("Servers with {servers}."));
        let version = Library::of(lock).map(|it| {
            format!("Your version of the library has no bug that the modelled one ({}) lacks.", it.version)
        });
        let all = [
            lease.as_deref(),
            timing,
            work,
            schedule,
            shutdown,
            once,
            prompt,
            everywhere,
            servers.as_deref(),
            version.as_deref(),
        ];
        let all = Vec::from_iter(all.into_iter().flatten());
        Vec::from_iter((!all.is_empty()).then(|| all.join(" ")))
    }

    fn commands(&self) -> Vec<(&'static str, String)> {
        let (program, has_cause) = (self.program, !self.diagnosis.explanations.is_empty());
        let purpose = if has_cause {
            "If none is confirmed, look for a bug in the library or in your code"
        } else {
            "Test your code with its library"
        };
        let library = match self.adapter {
            Some(name) => Some(("Test the real library", format!("{program} audit --library {name}"))),
            None if has_cause => None,
            None => Some((
                "Test the real library, through an adapter (docs/adapters.md)",
                format!("{program} audit --server KIND --client 'COMMAND'"),
            )),
        };
        [(purpose, format!("{program} audit --job 'COMMAND'"))].into_iter().chain(library).collect()
    }
}

/// Formats a measured time.
fn time(ns: u64) -> String {
    if ns < 950_000_000 { crate::story::wording::span(ns) } else { unbroken(&long_time(ns)) }
}
