//! Derives a constraint from a check that both instances have passed before each inserted a row.
//!
//! The check is a read of the failed run, whose `WHERE` clause shows the rule that the job meant to enforce.
//! `candidates` offers the constraint as a fix.
//!
//! ```text
//! Check   SELECT 1 FROM users WHERE email = $1
//! Fix     CREATE UNIQUE INDEX users_email_once ON users (email)
//!
//! Check   SELECT 1 FROM bookings WHERE room = $1 AND starts < $2 AND ends > $3
//! Fix     ALTER TABLE bookings ADD CONSTRAINT bookings_no_overlap
//!         EXCLUDE USING gist (room WITH =, tsrange(starts, ends) WITH &&)
//! ```

use fencepost_scenarios::internal::job::Anomaly;

use super::candidates::Candidate;
use crate::job::explanation::access::{DataAccess, Term};
use crate::job::explanation::cycle::Operation;
use crate::job::record::exchange::{Server, words_of};
use crate::job::record::patch::Patch;
use crate::job::record::state::{Cell, Row, State};

/// A constraint in words and in SQL.
struct Constraint {
    /// The sentence that recommends it.
    change: String,
    add: Vec<String>,
    /// The statement that removes it before the next fix is tried.
    remove: String,
    /// The error that the loser of a race gets.
    error: &'static str,
}

/// Returns the constraint that refuses a second row for which `check` would have found the first, or `None`
/// if the check has no form that the server can enforce.
pub(crate) fn constraint_for(check: &Operation<'_>, anomaly: Anomaly, state: &State) -> Option<Candidate> {
    let DataAccess { table, place, terms, aggregates, .. } = &check.access;
    // Keys are the columns in which two rows collide, filters select the rows to which the rule applies, and
    // bounds may describe a range.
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
    // MySQL has no partial index, so it cannot enforce a rule with a filter.
    let is_unique = anomaly == Anomaly::DuplicateInsert && (is_postgres || filters.is_empty());
    let Constraint { change, add, remove, error } = if is_unique {
        // After `SELECT max(number)`, both instances insert the same next number.
        keys.extend(aggregates.get("max").map(String::as_str));
        let name = format!("{place}_{}_once", words_of(keys.last()?).next_back()?.to_lowercase());
        let schema = table.rsplit_once('.').map(|(schema, _)| format!("{schema}.")).unwrap_or_default();
        let remove = if is_postgres {
            format!("DROP INDEX {schema}{name}")
        } else {
            format!("DROP INDEX {name} ON {table}")
        };
        let add = vec![format!("CREATE UNIQUE INDEX {name} ON {table} ({}){filter}", keys.join(", "))];
        Constraint {
            change: format!(
                "If {place} must never have two such rows with the same {}, add a unique constraint.",
                keys.join(" and ")
            ),
            add,
            remove,
            error: if is_postgres { "SQLSTATE 23505" } else { "error 1062" },
        }
    } else {
        // Only PostgreSQL has exclusion constraints. A check that has found rows and gone on allows some
        // overlap.
        let range = range_of(&bounds, place, state).filter(|_| is_postgres && check.finds_nothing())?;
        let equal: String = keys.iter().map(|key| format!("{key} WITH =, ")).collect();
        let exclusion = format!(
            "ALTER TABLE {table} ADD CONSTRAINT {place}_no_overlap EXCLUDE USING gist ({equal}{range} WITH &&){filter}"
        );
        // A GiST index needs this extension to compare ordinary columns with `=`.
        let add = vec!["CREATE EXTENSION IF NOT EXISTS btree_gist".to_owned(), exclusion];
        Constraint {
            change: format!("If such rows of {place} must never overlap, add an exclusion constraint."),
            add,
            remove: format!("ALTER TABLE {table} DROP CONSTRAINT {place}_no_overlap"),
            error: "SQLSTATE 23P01",
        }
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

/// Returns an expression such as `tsrange(starts, ends)` for the range that a check for an overlap tests, or
/// `None` if the bounds are no such check or the range's type is unknown.
fn range_of(bounds: &[&Term], table: &str, state: &State) -> Option<String> {
    let (start, end, is_closed) = match bounds {
        [Term::Overlaps(range)] => return Some(range.clone()),
        // Two ranges overlap if each starts before the other ends. With `<=` and `>=`, both ends belong to
        // the range. A mixture of the two forms describes no range type.
        [Term::Below(start, includes_start), Term::Above(end, includes_end)]
        | [Term::Above(end, includes_end), Term::Below(start, includes_start)]
            if start != end && includes_start == includes_end =>
        {
            (start, end, *includes_start)
        }
        _ => return None,
    };
    // A stored value shows the column's type: `7`, `2026-01-05`, `2026-01-05 10:00:00+00` or
    // `2026-01-05 10:00:00`.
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
