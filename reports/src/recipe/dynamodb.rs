//! Recipes for DynamoDB, with boto3.

use super::sentences::*;
use super::{Recipe, Step};

const ITEM_SIZE: &str = "An item holds at most 400 KB, so remove IDs that no worker can still send.";

const REJECTION: &str = "ConditionalCheckFailedException means that the request is rejected.";

const NO_ACCOUNT: &str = "LookupError means that the account does not exist.";

const ONE_REGION: &str =
    "Write in one Region: by default, a global table checks conditions locally and the last writer wins.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in DynamoDB".to_owned(),
        change: "Add a version attribute, and give each update a condition on the version that was read.",
        steps: vec![
            Step::prose(&[
                "The first write adds a version and a set of applied debits to the item.",
                DEBIT_ID,
                ITEM_SIZE,
            ]),
            Step::with_code(
                &["Acquire the lock, then read.", NO_ACCOUNT, NO_RETRY, DONE_IF_APPLIED],
                code!("python", "dynamodb/version-read.py.txt"),
            ),
            Step::with_code(
                &["Write the new balance with the version that you read.", REJECTION, KNOWN_ID],
                code!("python", "dynamodb/version-write.py.txt"),
            ),
            Step::prose(&[VERSION_REJECTED, RESENT]),
            Step::prose(&[VERSION_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, OUTSIDE_EFFECTS, ONE_REGION]),
        ],
        evidence: RUN_ON_MOTO,
    }
}

pub(super) fn token() -> Recipe {
    Recipe {
        title: "A fencing token in DynamoDB".to_owned(),
        change: "Store the lock's fencing token in the item when you read it, and give each update a condition on \
                 that token.",
        steps: vec![
            Step::prose(&[
                "These updates add the token and a set of applied debits to the item.",
                DEBIT_ID,
                ITEM_SIZE,
            ]),
            Step::with_code(
                &[
                    "Read with an update, which shuts out earlier holders.",
                    TOKEN,
                    REJECTION,
                    NO_ACCOUNT,
                    NO_RETRY,
                    DONE_IF_APPLIED,
                ],
                code!("python", "dynamodb/token-read.py.txt"),
            ),
            Step::with_code(
                &["Write the new balance with the same token and attempt.", REJECTION, KNOWN_ID],
                code!("python", "dynamodb/token-write.py.txt"),
            ),
            Step::prose(&[TOKEN_REJECTED, RESENT]),
            Step::prose(&[TOKEN_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, TOKEN_ORDER, OUTSIDE_EFFECTS, ONE_REGION]),
        ],
        evidence: RUN_ON_MOTO,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "An idempotency key in DynamoDB".to_owned(),
        change: "Put an item with each job's ID, on condition that it is new, in the transaction that applies the job.",
        steps: vec![
            Step::prose(&["Create a table named debits, with the string id as its partition key.", DEBIT_ID]),
            Step::with_code(
                &[
                    "Record and apply the debit together. A ClientRequestToken is no substitute, because it expires \
                   after 10 minutes.",
                ],
                code!("python", "dynamodb/key-write.py.txt"),
            ),
            Step::prose(&[
                "After TransactionCanceledException, check its CancellationReasons. Retry if any is \
                 TransactionConflict. If the first is ConditionalCheckFailed, the debit was already applied, which \
                 is success. If only the second is, the account does not exist.",
                NO_RETRY,
            ]),
            Step::prose(&[KEY_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEY_SCOPE, ONE_REGION]),
        ],
        evidence: RUN_ON_MOTO,
    }
}
