//! Recipes for MySQL with InnoDB.

use super::sentences::*;
use super::{Recipe, Step};

const EVIDENCE: &str = "Fencepost's tests run these statements on a real MySQL server, with a stale writer at every interleaving.";

const ANY_ERROR: &str = "Roll back after any error. Error 1205 (lock wait timeout) undoes only its statement, so a \
    COMMIT would record a debit that was not applied.";

const ROW_COUNT: &str = "If the UPDATE's row count is 0, the write is rejected.";

const FAILOVER: &str = "A failover to an asynchronous replica can still lose committed debits.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in MySQL".to_owned(),
        change: "Add a version column, and make each UPDATE conditional on the version that was read.",
        steps: vec![
            Step::with_code(
                &["Add the column, and a table that records which debits are applied.", DEBIT_ID],
                code!("sql", "mysql/version-schema.sql", "mysql/debits.sql"),
            ),
            Step::with_code(
                &["Acquire the lock, then read.", DONE_IF_APPLIED],
                code!("sql", "mysql/version-read.sql"),
            ),
            Step::with_code(
                &["Write the new balance with the version that you read.", ROW_COUNT, ANY_ERROR],
                code!("sql", "mysql/version-write.sql"),
            ),
            Step::prose(&[
                VERSION_REJECTED,
                "Read in a new transaction: under REPEATABLE READ, the default, the old one keeps returning the old \
                 version.",
            ]),
            Step::prose(&[VERSION_UNKNOWN]),
            Step::prose(&[EVERY_WRITER, OUTSIDE_EFFECTS, FAILOVER]),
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
                &["Add two columns to the row that holds the data, and a table of applied debits.", DEBIT_ID],
                code!("sql", "mysql/token-schema.sql", "mysql/debits.sql"),
            ),
            Step::with_code(
                &[
                    "Begin the read with an UPDATE, which shuts out earlier holders.",
                    TOKEN,
                    "If the UPDATE's row count is 0, the read is rejected.",
                    DONE_IF_APPLIED,
                ],
                code!("sql", "mysql/token-read.sql"),
            ),
            Step::with_code(
                &[
                    "Write the new balance with the same token and attempt.",
                    ROW_COUNT,
                    ANY_ERROR,
                    "Connect with CLIENT_FOUND_ROWS, as Connector/J does. Otherwise MySQL counts changed rather than \
                     matched rows, and an unchanged balance looks like a rejection.",
                ],
                code!("sql", "mysql/token-write.sql"),
            ),
            Step::prose(&[TOKEN_REJECTED]),
            Step::prose(&[TOKEN_UNKNOWN]),
            Step::prose(&[EVERY_WRITER, TOKEN_ORDER, OUTSIDE_EFFECTS, FAILOVER]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "A unique key in MySQL".to_owned(),
        change: "Insert each job's ID under a unique key, in the transaction that applies the job.",
        steps: vec![
            Step::with_code(&[DEBITS_TABLE, DEBIT_ID], code!("sql", "mysql/debits.sql")),
            Step::with_code(
                &[
                    "Record and apply the debit together. Subtract in SQL: a balance that you read may be stale.",
                    ANY_ERROR,
                ],
                code!("sql", "mysql/key-write.sql"),
            ),
            Step::prose(&[
                "Error 1062 (duplicate entry) means that the debit was already applied, which is success. \
                 MySQL leaves the transaction open, so roll it back. After error 1205 or 1213 (deadlock), retry.",
            ]),
            Step::prose(&[KEY_UNKNOWN]),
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
            Step::with_code(&[DEBITS_TABLE, DEBIT_ID], code!("sql", "mysql/debits.sql")),
            Step::with_code(
                &[
                    "Lock the row in the first statement of a new transaction. The row must already exist.",
                    IDLE_TIMEOUT,
                    "It also closes an idle pooled connection, so restore it when the transaction ends.",
                    ROLL_BACK_IF_APPLIED,
                ],
                code!("sql", "mysql/row-lock-read.sql"),
            ),
            Step::with_code(
                &["Write on the same connection. The debit is applied only once COMMIT succeeds."],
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
