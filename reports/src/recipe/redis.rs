//! Recipes for Redis and Valkey.
//!
//! The balance, the fence's state and the debit IDs share one hash, so that Redis cannot lose one without the others.

use super::sentences::*;
use super::{Recipe, Step};

const EVIDENCE: &str =
    "Fencepost's tests run this code on a real Redis server, with a stale writer at every interleaving.";

const RESULT: &str = "The script returns 1 if the write is applied, and 0 if it is rejected.";

/// Nil rather than 0, which counts as true in Ruby and Lua.
const LAST_VALUE: &str =
    "If the last value is the integer 1 rather than nil, the debit is already done: stop here.";

const NO_ACCOUNT: &str = "The error NOACCOUNT means that the account does not exist.";

const DURABILITY: &str = "A failover, a restart or an eviction can lose acknowledged debits together with the \
    fields that guard them. Set appendonly yes, appendfsync always and maxmemory-policy noeviction. No setting \
    makes a failover safe.";

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A version check in Redis".to_owned(),
        change: "Keep a version beside the data, and write through a Lua script that checks the version that was \
                 read.",
        steps: vec![
            Step::prose(&[
                "The scripts add a version and the applied debits to the hash that holds the balance.",
                DEBIT_ID,
            ]),
            Step::with_code(
                &["Acquire the lock, then read.", NO_ACCOUNT, NO_RETRY, LAST_VALUE],
                code!("lua", "redis/version-read.lua"),
            ),
            Step::with_code(
                &["Write the new balance with the version that you read.", RESULT, KNOWN_ID],
                code!("lua", "redis/version-write.lua"),
            ),
            Step::prose(&[VERSION_REJECTED]),
            Step::prose(&[VERSION_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, OUTSIDE_EFFECTS, DURABILITY]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn token() -> Recipe {
    Recipe {
        title: "A fencing token in Redis".to_owned(),
        change: "Read and write through Lua scripts that store the lock's fencing token and reject older ones.",
        steps: vec![
            Step::prose(&[
                "The scripts add the token and the applied debits to the hash that holds the balance.",
                DEBIT_ID,
            ]),
            Step::with_code(
                &[
                    "Read with this script, which shuts out earlier holders.",
                    TOKEN,
                    "Pass both as decimal integers without leading zeros.",
                    NO_ACCOUNT,
                    NO_RETRY,
                    "If the script returns nil instead of a list, the read is rejected.",
                    LAST_VALUE,
                ],
                code!("lua", "redis/token-read.lua"),
            ),
            Step::with_code(
                &["Write the new balance with the same token and attempt.", RESULT, KNOWN_ID],
                code!("lua", "redis/token-write.lua"),
            ),
            Step::prose(&[TOKEN_REJECTED, TOKEN_ORDER]),
            Step::prose(&[TOKEN_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEEP_FIELDS, OUTSIDE_EFFECTS, DURABILITY]),
        ],
        evidence: EVIDENCE,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "An idempotency key in Redis".to_owned(),
        change: "Apply each job through a Lua script that records the job's ID and skips an ID that it has seen.",
        steps: vec![
            Step::prose(&["Keep the balance in a hash, which also records the applied debits.", DEBIT_ID]),
            Step::with_code(
                &[
                    "Record and apply the debit together. Pass the change as an integer, such as -30, and leave the \
                   arithmetic to HINCRBY: Lua rounds numbers above 2^53.",
                ],
                code!("lua", "redis/key-write.lua"),
            ),
            Step::prose(&[
                "The script returns 1 if you applied the debit, and 0 if it was already applied. Both are \
                 success.",
                NO_ACCOUNT,
                NO_RETRY,
            ]),
            Step::prose(&[KEY_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[EVERY_WRITER, KEY_SCOPE, DURABILITY]),
        ],
        evidence: EVIDENCE,
    }
}
