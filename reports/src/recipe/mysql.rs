//! Recipes for MySQL with InnoDB.

use super::sentences::*;
use super::{Recipe, Step};

const EVIDENCE: &str = "Fencepost's tests run these statements on a real MySQL server, with a stale writer at every interleaving.";

const ANY_ERROR: &str = "Roll back after any error, and retry after 1213 (deadlock) or 1205 (lock wait timeout). \
    The latter undoes only its statement, so a COMMIT would keep half of the debit.";

const DUPLICATE: &str = "The INSERT refuses a debit ID that is already applied with error 1062 (duplicate entry). \
    Roll back and start from the read: MySQL would still run the UPDATE, and so apply the debit twice.";

const NO_TRANSACTION: &str = "No transaction may be open, because START TRANSACTION would commit it. SET \
    TRANSACTION fails with error 1568 if one is.";

const CASTS: &str =
    "Keep the casts: MySQL compares text with a number as floating point, which confuses IDs and tokens.";

const FAILOVER: &str = "A failover can still lose committed debits, even with semi-synchronous replication: after \
    its timeout or a restart, the source shows commits that no replica has.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in MySQL".to_owned(),
        change: "Add a version column, and make each UPDATE conditional on the version that was read.",
        steps: vec![
            Step::with_code(
                &[
                    "Add the column, and a table that records which debits are applied.",
                    ACCOUNT_TYPE,
                    DEBIT_ID,
                ],
                code!("sql", "mysql/version-schema.sql", "mysql/debits.sql"),
            ),
            Step::with_code(
                &["Acquire the lock, then read.", NO_TRANSACTION, CASTS, NO_ROW, NO_RETRY, DONE_UNLESS_NULL],
                code!("sql", "mysql/version-read.sql"),
            ),
            Step::with_code(
                &[
                    "Write the new balance with the version that you read. If the INSERT's row count is 0, the write is rejected.",
                    DUPLICATE,
                    ANY_ERROR,
                ],
                code!("sql", "mysql/version-write.sql"),
            ),
            Step::prose(&[VERSION_REJECTED]),
            Step::prose(&[VERSION_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn token() -> Recipe {
    Recipe {
        title: "A fencing token in MySQL".to_owned(),
        change: "Store the lock's fencing token in the row when you read it, and make each UPDATE conditional on \
                 that token.",
        steps: vec![
            Step::with_code(
                &[
                    "Add two columns to the row that holds the data, and a table of applied debits.",
                    ACCOUNT_TYPE,
                    DEBIT_ID,
                ],
                code!("sql", "mysql/token-schema.sql", "mysql/debits.sql"),
            ),
            Step::with_code(
                &[
                    "Begin the read with an UPDATE, which shuts out earlier holders.",
                    TOKEN,
                    NO_TRANSACTION,
                    CASTS,
                    NO_ROW,
                    NO_RETRY,
                    "Otherwise, if the UPDATE's row count was 0, the read is rejected.",
                    DONE_UNLESS_NULL,
                ],
                code!("sql", "mysql/token-read.sql"),
            ),
            Step::with_code(
                &[
                    "Write the new balance with the same token and attempt.",
                    "If the INSERT's row count is 0, the write is rejected.",
                    DUPLICATE,
                    ANY_ERROR,
                ],
                code!("sql", "mysql/token-write.sql"),
            ),
            Step::prose(&[TOKEN_REJECTED]),
            Step::prose(&[TOKEN_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, TOKEN_ORDER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "A unique key in MySQL".to_owned(),
        change: "Insert each job's ID under a unique key, in the transaction that applies the job.",
        steps: vec![
            Step::with_code(&[DEBITS_TABLE, ACCOUNT_TYPE, DEBIT_ID], code!("sql", "mysql/debits.sql")),
            Step::with_code(
                &[
                    "Record and apply the debit together. Subtract in SQL: a balance that you read may be stale.",
                    NO_TRANSACTION,
                    CASTS,
                    ANY_ERROR,
                ],
                code!("sql", "mysql/key-write.sql"),
            ),
            Step::prose(&[
                "Error 1062 (duplicate entry) means that the debit was already applied, which is success. \
                 MySQL leaves the transaction open, so roll it back. If the INSERT's row count is 0, the account does not exist.",
                NO_RETRY,
            ]),
            Step::prose(&[KEY_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEY_SCOPE, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn row_lock() -> Recipe {
    Recipe {
        title: "A row lock in MySQL".to_owned(),
        change: ROW_LOCK,
        steps: vec![
            Step::with_code(&[DEBITS_TABLE, ACCOUNT_TYPE, DEBIT_ID], code!("sql", "mysql/debits.sql")),
            Step::with_code(
                &[
                    "Lock the row before any other read in a new transaction.",
                    NO_TRANSACTION,
                    CASTS,
                    IDLE_TIMEOUT,
                    "It also closes an idle pooled connection, so restore it when the transaction ends.",
                    NO_ROW_TO_LOCK,
                    COMMIT_IF_APPLIED,
                ],
                code!("sql", "mysql/row-lock-read.sql"),
            ),
            Step::with_code(
                &["Write on the same connection. The debit is applied only once COMMIT succeeds.", DUPLICATE],
                code!("sql", "mysql/lock-write.sql"),
            ),
            Step::prose(&[
                "After any error, roll back and start a new transaction. Error 1205 (lock wait timeout) undoes only \
                 its statement, so the transaction would go on without the lock. Turn off automatic reconnection: a \
                 new connection does not hold the lock.",
            ]),
            Step::prose(&[
                "After a timeout or a lost connection, the COMMIT may have succeeded or may still arrive. Start again \
                 with the same debit ID, which waits for the earlier transaction.",
                RETRY_LIMIT,
            ]),
            Step::prose(&[
                EVERY_WRITER,
                "All must use one server: a row lock does not span the nodes of Galera or another multi-primary cluster.",
                OUTSIDE_EFFECTS,
                FAILOVER,
            ]),
        ],
        evidence: EVIDENCE,
    }
}
