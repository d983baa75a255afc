//! Derives a constraint from a check that both instances have passed before each inserted a row.
//!
//! The check is a read of the failed run, whose `WHERE` clause shows the rule that the job meant to enforce.
//! `candidates` offers the constraint as a fix.
//!
//! ```text
//! Check   SELECT 1 FROM users WHERE email = $1
//! Fix     CREATE UNIQUE INDEX users_email_once ON users (email)
//!
//! Check   SELECT 1 FROM subscriptions WHERE customer_id = $1 AND status = 'active'
//! Fix     CREATE UNIQUE INDEX … ON subscriptions (customer_id) WHERE (status = 'active')
//!
//! Check   SELECT 1 FROM bookings WHERE room = $1 AND starts < $2 AND ends > $3
//! Fix     ALTER TABLE bookings ADD CONSTRAINT bookings_no_overlap
//!         EXCLUDE USING gist (room WITH =, tsrange(starts, ends) WITH &&)
//! ```

use super::candidates::Candidate;
use crate::explanation::access::{DataAccess, Term};
use crate::explanation::cycle::{History, Operation, Race};
use crate::record::exchange::{Server, words_of};
use crate::record::patch::Patch;
use crate::record::state::{Cell, Row, State};
use crate::result::fix::Anomaly;
use crate::settings::Job;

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

/// Returns `true` if a value comes from the job's command or request, or from a row that it has read before the
/// check. It then differs from call to call.
fn is_input(value: &str, check: &Operation<'_>, history: &History<'_>, job: &Job) -> bool {
    let earlier =
        history.record.exchanges[..check.index].iter().filter(|sent| sent.instance == check.sent.instance);
    let read = earlier.flat_map(|sent| &sent.returned).flat_map(|returned| returned.rows.iter().flatten());
    let sent = job.request.iter().flat_map(|request| [&request.path, &request.body]);
    let wanted: Vec<_> = words_of(value).collect();
    let has_value = |text: &String| {
        Vec::from_iter(words_of(text)).windows(wanted.len().max(1)).any(|words| words == wanted)
    };
    read.chain(sent).chain([&job.command]).any(has_value)
}

/// Returns the constraint that refuses a second row for which the read of a race would have found the first, or
/// `None` if that check has no form that the server can enforce.
pub(super) fn constraint_for(
    Race { read: check, anomaly, .. }: Race<'_>,
    history: &History<'_>,
    job: &Job,
) -> Option<Candidate> {
    let (DataAccess { table, place, terms, aggregates, .. }, state) = (&check.access, &history.record.state);
    let varies = |term: &Term| matches!(term, Term::Equal(_, value) if is_input(value, check, history, job));
    // In the key, a status would also forbid a second row with any other status, such as a second cancellation.
    // As a filter, a mistaken one only protects fewer rows.
    let may_be_constant = |term: &Term| term.is_word() && !varies(term);
    let has_other_key = terms.iter().any(|term| matches!(term, Term::Equal(..)) && !may_be_constant(term))
        || aggregates.contains_key("max");
    // Keys are the columns in which two rows collide, filters select the rows to which the rule applies, and
    // bounds may describe a range.
    let (mut keys, mut filters, mut bounds, mut has_doubtful_key) =
        (Vec::new(), Vec::new(), Vec::new(), false);
    for term in terms {
        match term {
            Term::Equal(column, value) if has_other_key && may_be_constant(term) => {
                filters.push(format!("{column} = {value}"))
            }
            Term::Equal(key, _) => {
                keys.push(key.as_str());
                has_doubtful_key |= term.is_word() || !varies(term);
            }
            Term::Filter(sql) => filters.push(sql.clone()),
            other => bounds.push(other),
        }
    }
    let filter =
        if filters.is_empty() { String::new() } else { format!(" WHERE ({})", filters.join(" AND ")) };
    let is_postgres = check.sent.server == Server::Postgres;
    // MySQL has no partial index, so it cannot enforce a rule with a filter. A term that no index can express
    // would be left out, and the index would then refuse rows that the job allows.
    let is_unique =
        anomaly == Anomaly::DuplicateInsert && bounds.is_empty() && (is_postgres || filters.is_empty());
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
                "If {place} must never have two such rows with the same {}, add a unique index.",
                keys.join(" and ").replace(['"', '`'], "")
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
    // A number can be a status too, and nothing in one run tells that from an ID.
    let may_have_status = keys.len() > 1 && has_doubtful_key;
    let may_be_limit = aggregates.contains_key("count");
    let is_position = aggregates.contains_key("max");
    let is_conditional = may_have_status || may_be_limit || is_position;
    let provisos = [
        may_be_limit.then_some(" The job counts these rows, and the audit cannot tell such a rule from a limit that happens to be 1."),
        is_position.then_some(" It also refuses any code that renumbers the rows one at a time."),
        may_have_status.then_some(
            " It applies to every value of each column. If the rule holds for only one value, such as a status, move that term to the \
             WHERE clause of a partial index.",
        ),
        (!filters.is_empty()).then_some(" If a value in its WHERE clause differs between callers, index that column instead."),
    ];
    let consequence = format!(
        "Catch the error of a second insert ({error}), and run the check again.{}",
        String::from_iter(provisos.into_iter().flatten())
    );
    Some(Candidate {
        is_conditional,
        ..Candidate::new(&change, add.clone(), &consequence, Patch::Constraint { add, remove })
    })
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
