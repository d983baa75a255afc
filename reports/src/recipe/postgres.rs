//! Recipes for PostgreSQL.
//!
//! A fenced write is one statement, so that it is atomic like a simulated request and a paused client holds no row lock.

use super::sentences::*;
use super::{Code, Recipe, Step};

const EVIDENCE: &str = "Fencepost's tests run these statements on a real PostgreSQL server, with a stale writer at \
    every interleaving.";

const ROW_COUNT: &str = "A row count of 1 means that the write is applied, and 0 that it is rejected. \
    Inside a transaction, commit at once: until then, the write can still fail and it blocks other writers.";

const SERIALIZATION: &str =
    "Under REPEATABLE READ, a conflict raises error 40001 instead: roll back and retry in a new transaction.";

const FAILOVER: &str = "A failover to an asynchronous standby can still lose committed debits.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in PostgreSQL".to_owned(),
        change: "Add a version column, and make each UPDATE conditional on the version that was read.",
        steps: vec![
            Step::with_code(
                &["Add the column, and a table that records which debits are applied.", DEBIT_ID],
                code!("sql", "postgres/version-schema.sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &["Acquire the lock, then read.", DONE_IF_APPLIED],
                code!("sql", "postgres/version-read.sql"),
            ),
            Step::with_code(
                &["Write the new balance with the version that you read.", ROW_COUNT],
                code!("sql", "postgres/version-write.sql"),
            ),
            Step::prose(&[VERSION_REJECTED, SERIALIZATION]),
            Step::prose(&[VERSION_UNKNOWN]),
            Step::prose(&[EVERY_WRITER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn token() -> Recipe {
    Recipe {
        title: "A fencing token in PostgreSQL".to_owned(),
        change: "Store the lock's fencing token in the row when you read it, and make each UPDATE conditional on \
                 that token.",
        steps: vec![
            Step::with_code(
                &["Add two columns to the row that holds the data, and a table of applied debits.", DEBIT_ID],
                code!("sql", "postgres/token-schema.sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &[
                    "Read with an UPDATE, which shuts out earlier holders.",
                    TOKEN,
                    "If the UPDATE returns no row, the read is rejected.",
                    DONE_IF_APPLIED,
                ],
                code!("sql", "postgres/token-read.sql"),
            ),
            Step::with_code(
                &["Write the new balance with the same token and attempt.", ROW_COUNT],
                code!("sql", "postgres/token-write.sql"),
            ),
            Step::prose(&[TOKEN_REJECTED, SERIALIZATION]),
            Step::prose(&[TOKEN_UNKNOWN]),
            Step::prose(&[EVERY_WRITER, TOKEN_ORDER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "A unique key in PostgreSQL".to_owned(),
        change: "Insert each job's ID under a unique key, in the transaction that applies the job.",
        steps: vec![
            Step::with_code(&[DEBITS_TABLE, DEBIT_ID], code!("sql", "postgres/debits.sql")),
            Step::with_code(
                &[
                    "Record and apply the debit together. Subtract in SQL: a balance that you read may be stale.",
                ],
                code!("sql", "postgres/key-write.sql"),
            ),
            Step::prose(&[
                "A row count of 1 means that you applied the debit, and 0 that it was already applied. Both are \
                 success.",
                SERIALIZATION,
            ]),
            Step::prose(&[KEY_UNKNOWN]),
            Step::prose(&[EVERY_WRITER, KEY_SCOPE, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn row_lock() -> Recipe {
    lock(
        "A row lock in PostgreSQL",
        ROW_LOCK,
        "Begin a transaction and lock the row, which must already exist.",
        code!("sql", "postgres/row-lock-read.sql"),
        "Under REPEATABLE READ, waiting for the lock can end in error 40001, which you retry in the same way.",
    )
}

pub(super) fn transaction_lock() -> Recipe {
    lock(
        "A transaction-level advisory lock in PostgreSQL",
        "Replace the lock with pg_advisory_xact_lock, in the transaction that writes the data.",
        "Begin a transaction and take the lock. Its number must mean nothing else in this database.",
        code!("sql", "postgres/advisory-lock-read.sql"),
        "Keep READ COMMITTED: at a higher level, you would read the data as it was before you waited for the lock.",
    )
}

fn lock(title: &str, change: &'static str, begin: &str, read: Code, isolation: &str) -> Recipe {
    Recipe {
        title: title.to_owned(),
        change,
        steps: vec![
            Step::with_code(&[DEBITS_TABLE, DEBIT_ID], code!("sql", "postgres/debits.sql")),
            Step::with_code(&[begin, IDLE_TIMEOUT, ROLL_BACK_IF_APPLIED], read),
            Step::with_code(
                &[
                    "Write on the same connection, and check that the UPDATE's row count is 1. The debit is applied \
                   only once COMMIT succeeds.",
                ],
                code!("sql", "postgres/lock-write.sql"),
            ),
            Step::prose(&[
                "After an error, roll back, discard the result and start from BEGIN. Never send only the write on \
                 a new connection, which does not hold the lock.",
                isolation,
            ]),
            Step::prose(&[
                "After a timeout or a lost connection, the COMMIT may have succeeded or may still arrive. \
                 Start from BEGIN with the same debit ID, which waits for the earlier transaction. A retry that \
                 skips the check of that ID can apply the debit twice.",
            ]),
            Step::prose(&[EVERY_WRITER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}
