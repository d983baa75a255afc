//! Groups the rows of a scenario's results by lock or workload, and finds the parties that a group of rows blames.
//!
//! Groups keep the order of first appearance, which is the order of the table.

use fencepost_checker::analysis::{Contract, Line};
use fencepost_models::workload::WorkloadInfo;

use crate::definition::expectation::Party;
use crate::{Results, RowResult};

/// Groups values by key, in order of first appearance.
pub fn group<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(existing, _)| *existing == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

/// Returns the rows of each lock, in table order.
pub(crate) fn by_lock(results: &Results) -> Vec<(&'static str, Vec<&RowResult>)> {
    group(results.rows.iter().map(|row| (row.row.lock.name, row)))
}

/// Groups lock names by a property of their rows, skipping locks for which it is `None`.
pub(crate) fn locks_by<K: PartialEq>(
    results: &Results,
    key: impl Fn(&[&RowResult]) -> Option<K>,
) -> Vec<(K, Vec<&'static str>)> {
    group(by_lock(results).into_iter().filter_map(|(lock, rows)| Some((key(&rows)?, lock))))
}

/// Returns the rows of one workload, in table order.
pub(crate) fn rows_of<'a>(
    results: &'a Results,
    workload: &WorkloadInfo,
) -> impl Iterator<Item = &'a RowResult> {
    results.rows.iter().filter(move |row| row.row.workload == workload)
}

/// Returns the distinct workloads, in table order.
pub(crate) fn workloads(results: &Results) -> Vec<&'static WorkloadInfo> {
    group(results.rows.iter().map(|row| (row.row.workload, ())))
        .into_iter()
        .map(|(workload, _)| workload)
        .collect()
}

/// Returns `true` if rows blame the service, but only by inference: in each of them, the history lacks the service's
/// records of tenures, and shows no other guarantee of the service to be broken.
pub(crate) fn is_service_suspected(rows: &[&RowResult]) -> bool {
    let is_unproven = |row: &&RowResult| {
        let Contract { exclusion, tenure, truth, delay, .. } = row.contract;
        tenure == Line::Unknown && ![exclusion, truth, delay].contains(&Line::Broken)
    };
    let mut blaming = rows.iter().filter(|row| row.blamed_seeds(Party::Service) > 0).peekable();
    blaming.peek().is_some() && blaming.all(is_unproven)
}

/// Names the parties blamed in any of these rows, for a table. A service that is only suspected gets a `?`.
pub(crate) fn blame_names(rows: &[&RowResult]) -> Vec<&'static str> {
    let name = |party: Party| match party {
        Party::Service if is_service_suspected(rows) => "service?",
        _ => party.name(),
    };
    blamed(rows).into_iter().map(name).collect()
}

/// Returns the parties blamed in any of these rows.
pub(crate) fn blamed(rows: &[&RowResult]) -> Vec<Party> {
    Party::ALL.iter().copied().filter(|party| rows.iter().any(|row| row.blamed_seeds(*party) > 0)).collect()
}
