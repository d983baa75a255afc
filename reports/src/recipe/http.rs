//! The recipe for an HTTP API that another party operates.

use super::sentences::*;
use super::{Recipe, Step};

pub(super) fn key() -> Recipe {
    Recipe {
        title: "An idempotency key for an HTTP API".to_owned(),
        change: "Send an idempotency key that is derived from the job with each request, if the API supports one.",
        steps: vec![
            Step::prose(&[
                "Find the header's name in the API's documentation. An API without this feature ignores \
                 the header, and then no lock can rule out a duplicate request.",
            ]),
            Step::with_code(
                &[
                    "Derive the key from the job, so that every retry and every worker sends the same key and body. \
                   The random key that an SDK generates covers only its own retries.",
                ],
                code!("http", "http/key-write.http"),
            ),
            Step::prose(&[
                "A duplicate usually receives the first request's response, which you handle as your own. \
                 Status 409 usually means that the first request is still running: wait and send it again.",
            ]),
            Step::prose(&[
                "After a timeout, a lost connection or a 5xx status, the request may have been applied. \
                 Send it again with the same key. A new key can charge twice.",
            ]),
            Step::prose(&[
                "APIs forget keys: Stripe may do so after 24 hours, whereas the simulated keys never expire. For an \
                 older job, look up the charge instead of sending it again.",
                EVERY_WRITER,
            ]),
        ],
        evidence: NOT_RUN,
    }
}
