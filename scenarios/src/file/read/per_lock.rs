//! Reads the parts of a scenario file that concern particular locks: `[[setups]]` gives them other parameters or
//! faults, `[[explain]]` says why they show no anomaly, and `controls` has them judged even if no fault fires.

use std::collections::BTreeSet;

use fencepost_input::diagnostic::Problem;
use fencepost_input::key;
use fencepost_input::section::{Entry, Reader, Section, tables};
use fencepost_models::catalogue::WORKLOADS;
use fencepost_models::client::lock::LockInfo;

use super::head::{self, Head};
use super::numbers::{self, Scope};
use crate::definition::explanation::{Counterexample, Explanation};
use crate::definition::fault::scene::Scene;
use crate::definition::keys::per_lock;
use crate::definition::lock_names::locks_named;
use crate::definition::parameters::Parameters;
use crate::definition::setup::Setup;
use crate::file::read::fault::read as read_faults;
use crate::file::read::report_unknown_lock;

/// The scenario-wide values that a setup inherits.
pub(super) struct Inherited<'a, 't> {
    pub head: &'a Head,
    pub parameters: &'a Parameters,
    pub injects: Option<&'a String>,
    pub faults: Option<&'a Entry<'t>>,
}

/// Reads the setups and records in `used` the parameters that their faults refer to.
pub(super) fn setups<'t>(
    reader: &mut Reader<'t>,
    entry: &Entry<'t>,
    inherited: &Inherited<'_, 't>,
    used: &mut BTreeSet<String>,
) -> Option<Vec<Setup>> {
    let before = reader.problems.len();
    let (mut setups, mut taken) = (Vec::new(), Vec::new());
    for section in tables(reader, Some(entry), "a setup", key::names(per_lock::SETUP))? {
        setups.extend(setup(reader, section, inherited, &mut taken, used));
    }
    (reader.problems.len() == before).then_some(setups)
}

fn setup<'t>(
    reader: &mut Reader<'t>,
    mut section: Section<'t>,
    inherited: &Inherited<'_, 't>,
    taken: &mut Vec<&'static LockInfo>,
    used: &mut BTreeSet<String>,
) -> Option<Setup> {
    let locks = exclusive_locks(reader, &mut section, taken);
    let [injects, written, own_faults] =
        [per_lock::INJECTS, per_lock::SETUP_PARAMETERS, per_lock::SETUP_FAULTS].map(|key| section.take(&key));
    section.finish(reader);
    let locks = locks?;
    let parameters = numbers::overlay(reader, written.as_ref(), inherited.parameters, &locks)?;
    let injects = match injects {
        Some(entry) => Some(sentence(reader, &entry, &parameters)?),
        // The scenario's sentence describes the scenario's faults, so a setup with its own does not inherit it.
        None => inherited.injects.filter(|_| own_faults.is_none()).cloned(),
    };
    // Inherited faults are read again, because they may refer to a parameter that the setup changes.
    let (faults, targets) = match &own_faults {
        Some(faults) => (Some(faults), &locks),
        None => (inherited.faults, &inherited.head.locks),
    };
    let mut scope = Scope::new(&parameters);
    let scene = Scene::of(targets.iter().copied(), WORKLOADS, parameters.clients());
    let faults = read_faults(reader, &mut scope, &scene, faults)?;
    used.append(&mut scope.used);
    if own_faults.is_some() {
        head::each_row_has_a_fault(reader, inherited.head, &faults);
    }
    Some(Setup {
        locks,
        injects,
        parameters,
        faults: faults.into_iter().map(|fault| fault.template).collect(),
    })
}

/// Reads the `[[explain]]` tables, and returns an entry for each lock that they name.
pub(super) fn explanations<'t>(
    reader: &mut Reader<'t>,
    entry: Option<&Entry<'t>>,
    parameters: &Parameters,
) -> Option<Vec<(&'static LockInfo, Explanation)>> {
    let (mut explanations, mut taken) = (Vec::new(), Vec::new());
    for mut section in tables(reader, entry, "an explanation", key::names(per_lock::EXPLANATION))? {
        let locks = exclusive_locks(reader, &mut section, &mut taken);
        if let Some((locks, explanation)) = locks.zip(explanation(reader, section, parameters)) {
            explanations.extend(locks.into_iter().map(|lock| (lock, explanation.clone())));
        }
    }
    Some(explanations)
}

fn explanation<'t>(
    reader: &mut Reader<'t>,
    mut section: Section<'t>,
    parameters: &Parameters,
) -> Option<Explanation> {
    let [withstands, weak_spot, fails_in, fails_with] =
        [per_lock::WITHSTANDS, per_lock::WEAK_SPOT, per_lock::FAILS_IN, per_lock::FAILS_WITH]
            .map(|key| section.take(&key));
    let at = section.at.clone();
    section.finish(reader);
    let mut counterexample = Counterexample::default();
    if let Some(entry) = &fails_in {
        counterexample.scenario = Some(head::line(reader, entry)?);
    }
    if let Some(entry) = &fails_with {
        counterexample.settings = settings(reader, entry, fails_in.is_none().then_some(parameters))?;
    }
    let counterexample = Some(counterexample).filter(|written| *written != Counterexample::default());
    let (withstands, reason) = match (withstands, weak_spot) {
        (Some(reason), None) => (true, reason),
        (None, Some(reason)) if counterexample.is_some() => (false, reason),
        (None, Some(reason)) => {
            let problem = Problem::new(reason.key_at, "a weak spot needs an experiment that reaches it");
            reader.report(problem.help(format!(
                "add `{}` or `{}`",
                per_lock::FAILS_WITH.line(),
                per_lock::FAILS_IN.line()
            )));
            return None;
        }
        _ => {
            let problem = Problem::new(at, "an explanation needs either `withstands` or `weak_spot`");
            reader.report(problem.help(format!("for example: {}", per_lock::WITHSTANDS.line())));
            return None;
        }
    };
    Some(Explanation { withstands, reason: sentence(reader, &reason, parameters)?, counterexample })
}

/// Reads `key=value` words. `parameters` is `None` if they belong to another scenario.
fn settings<'t>(
    reader: &mut Reader<'t>,
    entry: &Entry<'t>,
    parameters: Option<&Parameters>,
) -> Option<Vec<String>> {
    let mut settings = Vec::new();
    for piece in reader.pieces(entry, "settings such as \"lease=5s\"")? {
        for word in piece.text.split_whitespace() {
            let is_valid = match word.split_once('=') {
                Some(_) if word.contains(char::is_control) => false,
                Some((key, _)) => parameters.is_none_or(|parameters| parameters.get(key).is_some()),
                None => false,
            };
            if !is_valid {
                let problem = Problem::new(piece.at, format!("{word:?} does not set a parameter"));
                reader.report(problem.label("expected key=value, as for `--set`"));
                return None;
            }
            settings.push(word.to_owned());
        }
    }
    Some(settings)
}

/// Reads one line of text that may name parameters in braces.
pub(super) fn sentence<'t>(
    reader: &mut Reader<'t>,
    entry: &Entry<'t>,
    parameters: &Parameters,
) -> Option<String> {
    numbers::check_placeholders(reader, &entry.at, parameters);
    head::line(reader, entry).map(|text| text.trim_end_matches('.').to_owned())
}

/// Reads the `lock` key of a table, and rejects a lock that an earlier table has `taken`.
fn exclusive_locks<'t>(
    reader: &mut Reader<'t>,
    section: &mut Section<'t>,
    taken: &mut Vec<&'static LockInfo>,
) -> Option<Vec<&'static LockInfo>> {
    let entry = section.require(reader, &per_lock::FOR_LOCK)?;
    let locks = locks(reader, &entry)?;
    if let Some(lock) = locks.iter().find(|lock| taken.contains(lock)) {
        let problem = Problem::new(entry.at, format!("`{}` already has {}", lock.name, section.what));
        reader.report(problem.label("name each lock in one table only"));
        return None;
    }
    taken.extend(&locks);
    Some(locks)
}

/// Reads a non-empty list of locks and families.
pub(super) fn locks<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<Vec<&'static LockInfo>> {
    let mut locks = Vec::new();
    for piece in reader.pieces(entry, "a lock, or a list of them")? {
        let named = locks_named(piece.text);
        if named.is_empty() {
            report_unknown_lock(reader, &piece);
            return None;
        }
        locks.extend(named);
    }
    if locks.is_empty() {
        let problem = Problem::new(entry.at.clone(), format!("`{}` is empty", entry.key));
        reader.report(problem.label("expected at least one lock"));
        return None;
    }
    Some(locks)
}
