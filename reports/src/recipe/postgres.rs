//! Recipes for PostgreSQL.
//!
//! A fenced write is one statement, so that it is atomic like a simulated request and a paused client holds no row lock.

use super::sentences::*;
use super::{Code, Recipe, Step};

const EVIDENCE: &str = "Fencepost's tests run these statements on a real PostgreSQL server, with a stale writer at \
    every interleaving.";

const ROW_COUNT: &str = "A row count of 1 means that the write is applied, and 0 that it is rejected. \
    Inside a transaction, commit at once: until then, the write can still fail and it blocks other writers.";

const DUPLICATE: &str = "The write refuses a debit ID that is already applied with error 23505 (unique violation). \
    Treat that as a rejection.";

const NULL_ACCOUNT: &str = "Error 23502 (not-null violation) means that the account does not exist, or that \
    row-level security does not let you update it. Keep NOT NULL on the column named account, or such a debit \
    would be recorded without being applied.";

const PRIVILEGES: &str = "The worker needs SELECT and UPDATE on accounts, and SELECT and INSERT on debits. Any \
    row-level security policies must allow the same. If one forbids the update, even a retry of an applied debit \
    can fail, so look the ID up in debits before you treat it as unpaid.";

const SERIALIZATION: &str =
    "Above READ COMMITTED, a conflict raises error 40001 instead: roll back and retry in a new transaction.";

const FAILOVER: &str = "A failover to an asynchronous standby can still lose committed debits. With a synchronous \
    one, treat the warning \"canceling wait for synchronous replication\" as a timeout: only the primary may have \
    that commit. The retry locks a row even if the debit is done, so that its own commit waits for the standby.";

const OWN_TRANSACTION: &str = "These statements join an open transaction. No result counts until you commit it, \
    not even that the debit is already done.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in PostgreSQL".to_owned(),
        change: "Add a version column, and make each UPDATE conditional on the version that was read.",
        steps: vec![
            Step::with_code(
                &[
                    "Add the column, and a table that records which debits are applied.",
                    ACCOUNT_TYPE,
                    DEBIT_ID,
                    PRIVILEGES,
                ],
                code!("sql", "postgres/version-schema.sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &["Acquire the lock, then read.", NO_ROW, NO_RETRY, DONE_UNLESS_NULL, OWN_TRANSACTION],
                code!("sql", "postgres/version-read.sql"),
            ),
            Step::with_code(
                &["Write the new balance with the version that you read.", ROW_COUNT, DUPLICATE],
                code!("sql", "postgres/version-write.sql"),
            ),
            Step::prose(&[VERSION_REJECTED, SERIALIZATION]),
            Step::prose(&[VERSION_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, OUTSIDE_EFFECTS, FAILOVER]),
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
                &[
                    "Add two columns to the row that holds the data, and a table of applied debits.",
                    ACCOUNT_TYPE,
                    DEBIT_ID,
                    PRIVILEGES,
                ],
                code!("sql", "postgres/token-schema.sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &[
                    "Read with an UPDATE, which shuts out earlier holders.",
                    TOKEN,
                    NO_ROW,
                    NO_RETRY,
                    "Otherwise, if the UPDATE returned no row, the read is rejected.",
                    DONE_UNLESS_NULL,
                    OWN_TRANSACTION,
                ],
                code!("sql", "postgres/token-read.sql"),
            ),
            Step::with_code(
                &["Write the new balance with the same token and attempt.", ROW_COUNT, DUPLICATE],
                code!("sql", "postgres/token-write.sql"),
            ),
            Step::prose(&[TOKEN_REJECTED, SERIALIZATION]),
            Step::prose(&[TOKEN_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, TOKEN_ORDER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "A unique key in PostgreSQL".to_owned(),
        change: "Insert each job's ID under a unique key, in the transaction that applies the job.",
        steps: vec![
            Step::with_code(
                &[DEBITS_TABLE, ACCOUNT_TYPE, DEBIT_ID, PRIVILEGES],
                code!("sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &[
                    "Record and apply the debit together. Subtract in SQL: a balance that you read may be stale.",
                    OWN_TRANSACTION,
                ],
                code!("sql", "postgres/key-write.sql"),
            ),
            Step::prose(&[
                "A row count of 1 means that you applied the debit, and 0 that it was already applied. Both are \
                 success.",
                NULL_ACCOUNT,
                NO_RETRY,
                SERIALIZATION,
            ]),
            Step::prose(&[KEY_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEY_SCOPE, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn row_lock() -> Recipe {
    lock(
        "A row lock in PostgreSQL",
        ROW_LOCK,
        "Begin a transaction and lock the row.",
        code!("sql", "postgres/row-lock-read.sql"),
        "Above READ COMMITTED, waiting for the lock can end in error 40001, which you retry in the same way.",
    )
}

pub(super) fn transaction_lock() -> Recipe {
    lock(
        "A transaction-level advisory lock in PostgreSQL",
        "Replace the lock with pg_advisory_xact_lock, in the transaction that writes the data.",
        "Begin a transaction and take the lock. Its number is a hash of the account's ID.",
        code!("sql", "postgres/advisory-lock-read.sql"),
        "Keep READ COMMITTED: at a higher level, you would read the data as it was before you waited for the lock.",
    )
}

fn lock(title: &str, change: &'static str, begin: &str, read: Code, isolation: &str) -> Recipe {
    Recipe {
        title: title.to_owned(),
        change,
        steps: vec![
            Step::with_code(
                &[DEBITS_TABLE, ACCOUNT_TYPE, DEBIT_ID, PRIVILEGES],
                code!("sql", "postgres/debits.sql"),
            ),
            Step::with_code(
                &[
                    begin,
                    "No transaction may be open, or the COMMIT would include its work. \
                 NOT DEFERRABLE makes BEGIN fail with error 25001 if one has already run a query.",
                    IDLE_TIMEOUT,
                    NO_ROW_TO_LOCK,
                    COMMIT_IF_APPLIED,
                ],
                read,
            ),
            Step::with_code(
                &[
                    "Write on the same connection. The debit is applied only once both statements succeed.",
                    NULL_ACCOUNT,
                    NO_RETRY,
                ],
                code!("sql", "postgres/lock-write.sql"),
            ),
            Step::prose(&[
                "After any other error, roll back, discard the result and start from BEGIN. That includes 23505 \
                 (unique violation), with which the write refuses a debit ID that is already applied. Never send \
                 only the write on a new connection, which does not hold the lock.",
                isolation,
            ]),
            Step::prose(&[
                "After a timeout or a lost connection, the COMMIT may have succeeded or may still arrive. \
                 Start from BEGIN with the same debit ID, which waits for the earlier transaction.",
                RETRY_LIMIT,
            ]),
            Step::prose(&[EVERY_WRITER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}
