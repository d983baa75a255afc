//! Words one possible cause of an incident: how it leads to the symptom, how to confirm it, and how to fix it.
//!
//! The sentences come from the cause's entry in the catalogue of failures. Its simulated runs, if any reproduced the
//! symptom, add the timing and the changes that helped.

use fencepost_input::quantity::Kind;
use fencepost_models::workload::Pace;
use fencepost_reports::document::{Block, Section, Term};
use fencepost_reports::numbers::{counted, exact};
use fencepost_reports::wording::{capitalised, unbroken};
use fencepost_scenarios::advice::instruction;
use fencepost_scenarios::advice::remedy::Cause;
use fencepost_scenarios::failure::Removal;
use fencepost_scenarios::failure::entries::schedule;
use fencepost_scenarios::failure::incident::Symptom;
use fencepost_scenarios::failure::question::{Answer, LockState};
use fencepost_scenarios::failure::reproduction::{Effect, Fix, Reproduction};
use fencepost_scenarios::failure::sighting::Misfit;
use fencepost_scenarios::failure::views::{cure, describe};
use fencepost_scenarios::failure::wording::{Context, Wording};
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::screen::grouping::group;
use fencepost_scenarios::story::cause::needs;

use super::time;
use crate::review::report::changes;
use crate::symptom::{Diagnosis, Status, Suspect};

/// The most instructions that are offered for one cause.
const FIXES_MAX: usize = 2;

/// The text on one cause.
#[derive(Clone, Copy)]
pub(super) struct CauseText<'a> {
    pub suspect: &'a Suspect,
    pub diagnosis: &'a Diagnosis,
}

impl CauseText<'_> {
    /// Describes the cause, how to confirm it and its fix.
    pub fn in_brief(&self, number: usize) -> Block {
        self.section(number, self.advice(1))
    }

    /// Describes the cause as `in_brief` does, and adds its runs and the reason for its position: the answers that
    /// `support` it, and its public reports.
    pub fn in_detail(&self, number: usize, support: &[Answer]) -> Block {
        let names: Vec<&str> = support.iter().map(|answer| answer.name()).collect();
        let answers =
            if names.is_empty() { String::new() } else { format!("Typical of {}. ", names.join(", ")) };
        let report_count = self.suspect.failure.report_count(self.diagnosis.incident.symptom);
        let reports = counted(report_count as u64, "public report");
        let order = (!self.suspect.is_design()).then(|| format!("{answers}The cause in {reports}."));
        let mut terms = self.advice(usize::MAX);
        terms.extend([("Order", Vec::from_iter(order)), ("Runs", vec![self.runs()])]);
        self.section(number, terms)
    }

    fn advice(&self, bugs_max: usize) -> Vec<Term> {
        let lock = self.diagnosis.design.row().lock;
        let bugs = self.suspect.failure.known_bugs(lock).into_iter().take(bugs_max);
        vec![
            ("Confirm", vec![self.confirmation()]),
            ("Fix", vec![self.fix()]),
            ("See", bugs.map(|url| format!("A bug of {}: {url}", lock.client_name())).collect()),
        ]
    }

    fn section(&self, number: usize, terms: Vec<Term>) -> Block {
        let blocks = vec![Block::text(self.explanation()), Block::Terms(terms)];
        let standing = match self.suspect.status {
            Status::Reproduced(_) => " (reproduced)",
            Status::NotSimulated => " (not simulated)",
            _ => " (not reproduced)",
        };
        let title = capitalised(&self.title()) + standing;
        Block::Section(Section { number: Some(number), ..Section::new(title, blocks) })
    }

    /// Names the cause in a noun phrase.
    pub fn title(&self) -> String {
        match self.mechanism_wording() {
            Some(mechanism) => format!("{}, with {}", self.wording().title, mechanism.title),
            None => self.wording().title.to_owned(),
        }
    }

    /// Says what to look at in production.
    pub fn confirmation(&self) -> String {
        self.filled(self.mechanism_wording().unwrap_or(self.wording()).evidence)
    }

    /// Explains how the cause leads to the symptom.
    pub fn explanation(&self) -> String {
        let mut sentences = vec![self.filled(self.wording().explanation)];
        if let Some(run) = self.suspect.run() {
            if self.suspect.is_design() {
                sentences.extend(self.design_flaw(run));
            }
            if run.is_mid_operation {
                sentences.push(
                    "The client must stop in the middle of an acquire, a renewal or a release.".to_owned(),
                );
            }
            sentences.extend(self.longer_job(run));
            if self.is_outage() {
                sentences.push(self.outage(run));
            }
        }
        sentences.join(" ")
    }

    /// States the correction of the cause, and the changes that helped in spite of it.
    pub fn fix(&self) -> String {
        let correction = self.filled(self.wording().fix);
        let Some(run) = self.suspect.run() else { return correction };
        let removal = self.suspect.failure.removal;
        let mut sentences = match removal {
            // The control has this cause's load, which need not provoke the design's own failure.
            Removal::Controlled if self.diagnosis.reproduced().any(|(other, _)| other.is_design()) => {
                vec![format!(
                    "{correction} That removes only this cause, and your design also fails as it is."
                )]
            }
            Removal::Controlled => vec![format!("{correction} With that, it did not recur.")],
            Removal::ByChange => vec![correction],
            Removal::None => self.untested_correction(run).into_iter().collect(),
        };
        let fixes = &run.fixes[..run.fixes.len().min(FIXES_MAX - sentences.len())];
        // A change implements the sentence of `Removal::ByChange`, but is an alternative to any other.
        let has_correction = !sentences.is_empty() && removal != Removal::ByChange;
        let by_effect = group(fixes.iter().map(|Fix { change, effect }| (*effect, change)));
        for (index, (effect, changes)) in by_effect.into_iter().enumerate() {
            let actions =
                changes.into_iter().map(|change| self.action(change)).collect::<Vec<_>>().join(", or ");
            let is_alternative = has_correction || index > 0;
            let instruction = if is_alternative { format!("Or {actions}") } else { capitalised(&actions) };
            sentences.push(format!("{instruction}. {}", self.effect(effect, run)));
        }
        // A setting that shortens an outage can have a price, which is stated once.
        let settings = fixes.iter().flat_map(|fix| fix.change.parts()).filter(|_| self.is_outage());
        for change in settings {
            let Change::Set(name, _) = change else { continue };
            let cost = instruction::cost(self.diagnosis.design.row().lock, name).map(str::to_owned);
            sentences.extend(cost.filter(|cost| !sentences.contains(cost)));
        }
        if sentences.is_empty() { self.last_resort(run) } else { sentences.join(" ") }
    }

    /// Returns the correction of the design's own flaw, if the team can remove that flaw and no tested change does.
    fn untested_correction(&self, run: &Reproduction) -> Option<String> {
        let is_removable = self.suspect.mechanism()?.removal == Removal::Controlled;
        let only_protects = run.fixes.iter().all(|fix| fix.effect == Effect::Protects);
        let wording = self.mechanism_wording().filter(|_| is_removable && only_protects)?;
        Some(format!("{} That was not tested.", self.filled(wording.fix)))
    }

    fn context(&self) -> Context<'_> {
        let Diagnosis { design, incident, lease_ns, .. } = self.diagnosis;
        Context { design, incident, lease_ns: *lease_ns, run: self.suspect.run() }
    }

    fn wording(&self) -> Wording {
        self.suspect
            .failure
            .wording(&self.context())
            .expect("a diagnosis tries only failures that have words")
    }

    /// If this cause is the design as it is, returns the catalogue's words for the mechanism by which that fails.
    fn mechanism_wording(&self) -> Option<Wording> {
        self.suspect.mechanism().filter(|_| self.suspect.is_design())?.wording(&self.context())
    }

    fn is_outage(&self) -> bool {
        self.diagnosis.incident.symptom.is_outage()
    }

    /// Fills in the placeholders of a catalogue's text. A lease of 0 means that the lock has none.
    fn filled(&self, text: &str) -> String {
        let Diagnosis { design, lease_ns, .. } = self.diagnosis;
        let lease = match lease_ns {
            0 if !design.row().lock.profile().lifetime.is_database_session() => "the lease".to_owned(),
            0 => match instruction::idle_timeouts(design.row().lock) {
                Some(names) => format!("the server's idle timeout ({names})"),
                None => "the server's idle timeout".to_owned(),
            },
            ns => format!("the lease of {}", exact(*ns as i64)),
        };
        let timer = match design.renews() && *lease_ns > 0 {
            // Something other than the lease ends the grant, such as a health check.
            true if self.context().is_within_lease() => {
                "the time that the service gives a silent client".to_owned()
            }
            true => format!("the rest of {lease}"),
            false => lease.clone(),
        };
        text.replace("{lease}", &lease).replace("{timer}", &timer).replace("{item}", "grant")
    }

    /// Returns the sentences on why the design fails as it is.
    fn design_flaw(&self, run: &Reproduction) -> Vec<String> {
        let longest_job_ns = run.scenario.parameters_of(run.row.lock).work().high.unsigned_abs();
        // An outage shorter than two of the longest jobs is put down to waiting for a job.
        let is_busy = self.is_outage() && run.sighting.to_ns.is_some_and(|ns| ns / 2 < longest_job_ns);
        let mechanism = match (self.mechanism_wording().filter(|_| self.is_outage()), run.mechanism) {
            (_, Some(Cause::ShortTimeout(name))) => Some(format!("A round trip takes longer than {name}.")),
            (_, Some(cause @ Cause::NotRenewed { .. })) | (None, Some(cause)) => {
                describe(cause).map(str::to_owned)
            }
            (Some(wording), _) => Some(self.filled(wording.explanation)),
            (None, None) => None,
        };
        let busy = is_busy.then(|| "The others wait while one of your jobs runs.".to_owned());
        // The lease alone does not explain a second holder that came before it could expire.
        let is_freed =
            matches!(run.mechanism, Some(Cause::NotRenewed { .. })) && self.context().is_within_lease();
        let chain = is_freed
            .then(|| "The late holder's release then frees the next holder's lock for a third.".to_owned());
        [mechanism.or(busy), chain, needs("It", &run.settings)].into_iter().flatten().collect()
    }

    /// Says so if the run needed a longer job than the team has given.
    fn longer_job(&self, run: &Reproduction) -> Option<String> {
        let design = &self.diagnosis.design;
        let given_ns = design.parameters().work().high;
        let is_longer =
            design.sets("work") && run.scenario.parameters_of(run.row.lock).work().high > given_ns;
        is_longer.then(|| format!("That takes a job of more than the {} that you gave.", exact(given_ns)))
    }

    /// States the length of a reproduced outage.
    fn outage(&self, run: &Reproduction) -> String {
        let is_session = run.row.lock.profile().lifetime.is_database_session();
        let is_held = !self.suspect.signs.contains(&Answer::Lock(LockState::Free));
        match run.sighting.to_ns {
            None if is_session && is_held => "The outage lasts until the owner's session ends.".to_owned(),
            None => "The outage does not end by itself.".to_owned(),
            Some(ns) => format!("No job starts for up to {}.", time(ns)),
        }
    }

    /// Words a tested change as an instruction, with a warning if its value suits only the simulated runs.
    fn action(&self, change: &Change) -> String {
        let mechanism = self.suspect.run().and_then(|run| run.mechanism);
        let action = instruction::action(self.diagnosis.design.row().lock, change);
        match change {
            Change::Set("lease", _) if !self.is_outage() => format!(
                "{action}, which is twice the longest job (a longer one breaks it again, and a crash blocks the lock for as long)"
            ),
            Change::Set("lock_at_least", _) if mechanism != Some(Cause::Entry(&schedule::UNALIGNED)) => {
                let lease = if self.diagnosis.lease_ns > 0 { "the lease and " } else { "" };
                format!(
                    "{action} (which covers only this delay: choose more, but less than {lease}the job's interval)"
                )
            }
            _ => action,
        }
    }

    /// States what a change achieved in the runs.
    fn effect(&self, effect: Effect, run: &Reproduction) -> String {
        let Diagnosis { design, incident, .. } = self.diagnosis;
        // No lock keeps clients from running a job one after the other, so something else has done that in these runs.
        let premise = match run.row.workload.pace {
            _ if !incident.may_follow_wait(design) => "",
            Pace::Scheduled => {
                ", provided that a client skips the job if the lock is taken, instead of waiting"
            }
            _ => ", provided that each holder first checks whether the job is already done",
        };
        match effect {
            Effect::Prevents => format!("That prevented it in every run{premise}."),
            Effect::Shortens(ns) => format!("No job then waited for more than {}.", time(ns)),
            Effect::Protects => "It then still happens, but the data stayed correct in every run.".to_owned(),
        }
    }

    /// Says what is left if no change has helped.
    fn last_resort(&self, run: &Reproduction) -> String {
        // These two only say that the wait ends, so they suggest no cure.
        let mechanism = run.mechanism.filter(|cause| !cause.is_wait());
        let advice = match mechanism.and_then(|cause| cure(cause, "grant")) {
            Some(cure) if self.is_outage() || self.suspect.is_design() => cure,
            _ => self.filled(self.wording().fix),
        };
        format!("No tested setting helped. {advice}")
    }

    /// States what the simulation showed.
    fn runs(&self) -> String {
        let run = match &self.suspect.status {
            Status::Reproduced(run) => run,
            Status::OtherTiming(misfit) | Status::RuledOut(misfit) => {
                return match misfit {
                    Misfit::NeedsLonger(ns) => {
                        format!("The second client came {} after the first, or later.", time(*ns))
                    }
                    Misfit::EndsSooner(ns) if self.is_outage() => {
                        format!("Work resumed within {}.", time(*ns))
                    }
                    Misfit::EndsSooner(ns) => format!("The first job was over within {}.", time(*ns)),
                    Misfit::NeverEnds => "The outage did not end by itself.".to_owned(),
                };
            }
            Status::OtherAnswer => return "The runs that fit gave another answer than yours.".to_owned(),
            Status::NoEffect => return "The symptom did not occur in these few runs.".to_owned(),
            Status::Masked => return "The symptom also occurred without this cause.".to_owned(),
            Status::Untested => return "The simulation did not get that far.".to_owned(),
            Status::NotSimulated => {
                return "None. The simulator cannot stage this for your design.".to_owned();
            }
        };
        let work = unbroken(&run.scenario.parameters_of(run.row.lock).work().in_prose(Kind::Duration));
        let timing = match (self.is_outage(), run.sighting.to_ns) {
            (true, None) => "The outage outlasted every timer".to_owned(),
            (true, Some(ns)) => format!("No job started for {}", time(ns)),
            _ if self.diagnosis.incident.symptom == Symptom::LosesLock => {
                format!("The holder lost the lock {} after its grant", time(run.sighting.from_ns))
            }
            (false, _) => format!(
                "The second client came {} after the first, at the earliest",
                time(run.sighting.from_ns)
            ),
        };
        let flags: Vec<String> = run.fixes.iter().map(|fix| changes::flags(fix.change.parts())).collect();
        let helped =
            if flags.is_empty() { String::new() } else { format!(" These helped: {}.", flags.join("; ")) };
        format!("{} of {} fit, with jobs of {work}. {timing}.{helped}", run.runs, self.diagnosis.seeds)
    }
}
