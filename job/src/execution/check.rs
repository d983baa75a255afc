//! Runs the user's `--check` queries and commands on the data that a run has left.
//!
//! A check that begins with `SELECT` or `WITH`, after any comments, is a query, such as
//! `SELECT min(balance) >= 0 FROM accounts`. Any other is a shell command. The first failure is stored in the
//! run's state, where the comparison finds it.

use fencepost_servers::process::poll;

use super::testbed::Testbed;
use crate::error::Error;
use crate::record::Ending;
use crate::servers::tables::QueryError;
use crate::settings::is_query;

/// Returns a sentence on the first check that fails, or `None` if all hold.
pub(crate) fn failed_check(testbed: &mut Testbed<'_>) -> Result<Option<String>, Error> {
    for check in &testbed.job.checks {
        let is_query = is_query(check);
        let failure = if is_query { failed_query(testbed, check) } else { failed_command(testbed, check)? };
        if let Some(result) = failure {
            // The report joins the lines, after which a comment would seem to cover the rest.
            let lines = check.lines().filter(|line| {
                !["--", "#"].iter().any(|start| is_query && line.trim_start().starts_with(start))
            });
            let shown = lines.collect::<Vec<_>>().join("\n");
            return Ok(Some(format!("The check `{shown}` {result}.")));
        }
    }
    Ok(None)
}

/// Returns a phrase such as "returns false", or `None` if the query returns at least one value and all are
/// true.
///
/// The phrase quotes no value, because nothing would show that the value is a secret.
fn failed_query(testbed: &mut Testbed<'_>, query: &str) -> Option<String> {
    let Some(tables) = &mut testbed.servers.tables else { return Some("needs a database".to_owned()) };
    let values = match tables.dialect.query_as_user(query, true) {
        Ok(rows) => rows.concat(),
        Err(QueryError::Other(message)) => return Some(format!("fails: {message}")),
        Err(QueryError::Locked) => return Some("waits for a lock that the job has left behind".to_owned()),
    };
    // PostgreSQL writes booleans as `t` and `f`, and MySQL as `1` and `0`.
    let result = match values.iter().map(String::as_str).find(|value| !matches!(*value, "t" | "1")) {
        None if values.is_empty() => "returns no row",
        None => return None,
        Some("f" | "0") => "returns false",
        Some(_) => "returns a value that is neither true nor false",
    };
    Some(result.to_owned())
}

/// Returns a phrase such as "exits with 3", or `None` if the command exits with 0.
fn failed_command(testbed: &Testbed<'_>, line: &str) -> Result<Option<String>, Error> {
    let host = testbed.spawn_past_gate("the --check command", line)?;
    poll(testbed.job.timeout, || testbed.is_stopped() || host.process.reap().is_some());
    match host.process.reap() {
        _ if testbed.is_stopped() => Err(Error::Interrupted),
        None => Err(host
            .process
            .fail(&format!("did not finish within {} s", testbed.job.timeout.as_secs()))
            .into()),
        Some(status) if status.success() => Ok(None),
        Some(status) => {
            let last_line = host.output(0).pop().map(|line| format!(": {}", line.trim_end_matches('.')));
            Ok(Some(Ending::Exited(status.code()).describe() + &last_line.unwrap_or_default()))
        }
    }
}
