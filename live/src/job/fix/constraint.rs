//! Derives a constraint from the check that both instances have passed.

use fencepost_scenarios::internal::job::Anomaly;

use super::candidates::Candidate;
use crate::job::explanation::access::{DataAccess, Term};
use crate::job::explanation::cycle::Operation;
use crate::job::record::exchange::{Server, words_of};
use crate::job::record::patch::Patch;
use crate::job::record::state::{Cell, Row, State};

/// Returns the constraint that refuses a second row for which `check` would have found the first.
pub(crate) fn constraint_for(check: &Operation<'_>, anomaly: Anomaly, state: &State) -> Option<Candidate> {
    let DataAccess { table, place, terms, aggregates, .. } = &check.access;
    let (mut keys, mut filters, mut bounds) = (Vec::new(), Vec::new(), Vec::new());
    for term in terms {
        match term {
            Term::Equal(key) => keys.push(key.as_str()),
            Term::Filter(sql) => filters.push(sql.as_str()),
            other => bounds.push(other),
        }
    }
    let filter =
        if filters.is_empty() { String::new() } else { format!(" WHERE ({})", filters.join(" AND ")) };
    let is_postgres = check.sent.server == Server::Postgres;
    let (change, add, remove, error) = if anomaly == Anomaly::DuplicateInsert
        && (is_postgres || filters.is_empty())
    {
        keys.extend(aggregates.get("max").map(String::as_str));
        let name = format!("{place}_{}_once", words_of(keys.last()?).next_back()?.to_lowercase());
        let schema = table.rsplit_once('.').map(|(schema, _)| format!("{schema}.")).unwrap_or_default();
        let remove = if is_postgres {
            format!("DROP INDEX {schema}{name}")
        } else {
            format!("DROP INDEX {name} ON {table}")
        };
        let add = vec![format!("CREATE UNIQUE INDEX {name} ON {table} ({}){filter}", keys.join(", "))];
        (
            format!(
                "If {place} must never have two such rows with the same {}, add a unique constraint.",
                keys.join(" and ")
            ),
            add,
            remove,
            if is_postgres { "SQLSTATE 23505" } else { "error 1062" },
        )
    } else {
        let range = range_of(&bounds, place, state).filter(|_| is_postgres && check.finds_nothing())?;
        let equal = String::from_iter(keys.iter().map(|key| format!("{key} WITH =, ")));
        let exclusion = format!(
            "ALTER TABLE {table} ADD CONSTRAINT {place}_no_overlap EXCLUDE USING gist ({equal}{range} WITH &&){filter}"
        );
        let add = vec!["CREATE EXTENSION IF NOT EXISTS btree_gist".to_owned(), exclusion];
        (
            format!("If such rows of {place} must never overlap, add an exclusion constraint."),
            add,
            format!("ALTER TABLE {table} DROP CONSTRAINT {place}_no_overlap"),
            "SQLSTATE 23P01",
        )
    };
    let proviso = if filters.is_empty() {
        ""
    } else {
        " Remove from its WHERE clause any term whose value differs between callers."
    };
    let consequence = format!(
        "Catch the error of the second insert ({error}), and run the check again. The audit cannot tell such a rule from a limit \
         that happens to be 1 in the prepared data.{proviso}"
    );
    Some(Candidate::new(&change, add.clone(), &consequence, Patch::Constraint { add, remove }))
}

/// Returns the range that a check for an overlap tests. The stored rows show its type.
fn range_of(bounds: &[&Term], table: &str, state: &State) -> Option<String> {
    let (start, end, is_closed) = match bounds {
        [Term::Overlaps(range)] => return Some(range.clone()),
        [Term::Below(start, is_closed), Term::Above(end, too)]
        | [Term::Above(end, too), Term::Below(start, is_closed)]
            if start != end && is_closed == too =>
        {
            (start, end, *is_closed)
        }
        _ => return None,
    };
    let mut cells = state.rows.added().filter(|row| row.place.bare_name() == table).flat_map(Row::all_cells);
    let Cell { value: sample, .. } =
        cells.find(|cell| cell.column.eq_ignore_ascii_case(start.trim_matches('"')))?;
    let function = match sample.split_once(' ') {
        _ if sample.parse::<f64>().is_ok() => "numrange",
        None if sample.contains('-') => "daterange",
        None => return None,
        Some((_, time)) if time.contains('+') => "tstzrange",
        Some(_) => "tsrange",
    };
    Some(format!("{function}({start}, {end}{})", if is_closed { ", '[]'" } else { "" }))
}
