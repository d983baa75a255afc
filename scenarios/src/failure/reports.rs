//! Public reports of incidents, which order the causes that fit equally well and name the known bugs of a library.
//!
//! `data/incidents.csv` has one row for each report. They were found by searching for symptoms, and their causes are
//! model-labelled from excerpts of the threads. `bug_of` is the library whose defect it was, or the start of its name.

use std::sync::LazyLock;

use fencepost_models::catalogue::Library;
use fencepost_models::client::lock::LockInfo;

use super::Failure;
use crate::failure::incident::Symptom;

const TABLE: &str = include_str!("../../data/incidents.csv");

struct Report {
    symptom: Symptom,
    cause: &'static str,
    bug_of: &'static str,
    source: &'static str,
}

static REPORTS: LazyLock<Vec<Report>> = LazyLock::new(|| {
    let parse = |row: &'static str| {
        let [symptom, cause, bug_of, source] = Vec::from_iter(row.split(',')).try_into().ok()?;
        Some(Report { symptom: symptom.parse().ok()?, cause, bug_of, source })
    };
    // The header row names no symptom, and so is skipped.
    TABLE.lines().filter_map(parse).collect()
});

impl Failure {
    /// Returns the number of public reports in which this failure caused a symptom of the same kind.
    pub fn report_count(&self, symptom: Symptom) -> usize {
        self.reports(symptom).count()
    }

    /// Returns the [`report_count`](Failure::report_count), with the reports of this very symptom counted twice. Alone,
    /// those are too few to order the causes.
    pub fn frequency(&self, symptom: Symptom) -> usize {
        self.reports(symptom).map(|report| 1 + usize::from(report.symptom == symptom)).sum()
    }

    fn reports(&self, symptom: Symptom) -> impl Iterator<Item = &'static Report> {
        REPORTS
            .iter()
            .filter(move |report| report.cause == self.name && report.symptom.kind() == symptom.kind())
    }

    /// Returns the addresses of the reports in which a bug of the lock's library led to this failure.
    pub fn known_bugs(&self, lock: &LockInfo) -> Vec<&'static str> {
        if Library::of(lock).is_none() {
            return Vec::new();
        }
        let is_of_library = |name: &str| !name.is_empty() && lock.client_name().starts_with(name);
        let bugs = REPORTS.iter().filter(|report| report.cause == self.name && is_of_library(report.bug_of));
        bugs.map(|report| report.source).collect()
    }
}

#[cfg(test)]
mod tests {
    use fencepost_models::catalogue::libraries;

    use super::*;

    #[test]
    fn each_report_names_a_cause_of_its_symptom_and_a_known_library() {
        assert_eq!(REPORTS.len(), TABLE.lines().count() - 1);
        for &Report { symptom, cause, bug_of, source } in &*REPORTS {
            let is_listed = Failure::causes_of(symptom).iter().any(|failure| failure.name == cause);
            assert!(is_listed || cause == "other", "{source}");
            assert!(libraries().iter().any(|library| library.lock.name.starts_with(bug_of)), "{source}");
        }
    }
}
