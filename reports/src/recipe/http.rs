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
                code!("python", "http/key-write.py.txt"),
            ),
            Step::prose(&[
                "A duplicate usually receives the first request's response, which you handle as your own. \
                 Status 409 usually means that the first request is still running. Any other 4xx status but 429, \
                 such as for a decline or an account that does not exist, is final.",
                "Only a 2xx status is success. After a redirect, correct the URL and send the same key again.",
            ]),
            Step::prose(&[
                "After a timeout, a lost connection or a 5xx status, the request may have been applied. \
                 The code sends it again with the same key, but stops after 5 tries: an API such as Stripe's \
                 replays a saved 500 for as long as it keeps the key. Then look up the charge by its invoice, and \
                 raise an alert if you find none. Never switch to a new key, which can charge twice.",
            ]),
            Step::prose(&[
                "APIs forget keys: Stripe may do so after 24 hours, whereas the simulated keys never expire. For an \
                 older job, look up the charge instead of sending it again.",
                EVERY_WRITER,
            ]),
        ],
        evidence: "Fencepost's tests run this code on a mock that saves responses as Stripe documents. Test it \
                   with your API before you rely on it.",
    }
}
