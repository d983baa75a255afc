//! Recipes for S3, with boto3.

use super::sentences::*;
use super::{Recipe, Step};

pub(super) fn version() -> Recipe {
    Recipe {
        title: "A conditional write in S3".to_owned(),
        change: "Send each PutObject with If-Match and the ETag that was read, and keep a version in the object.",
        steps: vec![
            Step::with_code(
                &[
                    "Keep a version and the applied debits in the object. An ETag is usually a checksum, so without \
                     the version it would miss a change that was reverted (the ABA problem).",
                    DEBIT_ID,
                ],
                code!("json", "s3/version-schema.json"),
            ),
            Step::with_code(
                &[
                    "Acquire the lock, then read. Status 404, here or in the write, means that the account does not exist.",
                    NO_RETRY,
                    DONE_IF_APPLIED,
                ],
                code!("python", "s3/version-read.py.txt"),
            ),
            Step::with_code(
                &[
                    "Write with the ETag that you read. Status 412 or 409 means that the write is rejected.",
                    "The code writes nothing if the object already has the debit ID.",
                ],
                code!("python", "s3/version-write.py.txt"),
            ),
            Step::prose(&[VERSION_REJECTED, RESENT]),
            Step::prose(&[VERSION_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[
                EVERY_WRITER,
                KEEP_FIELDS,
                OUTSIDE_EFFECTS,
                "Check that an S3-compatible store enforces If-Match.",
            ]),
        ],
        evidence: RUN_ON_MOTO,
    }
}

pub(super) fn key() -> Recipe {
    Recipe {
        title: "One object per job in S3".to_owned(),
        change: "Write each job's result to an object named after the job, with If-None-Match so that only the \
                 first write succeeds.",
        steps: vec![
            Step::prose(&[
                "Keep the opening balance in the account's object and each debit in an object of its own, and \
                 compute the balance from these.",
                DEBIT_ID,
            ]),
            Step::with_code(
                &[
                    "Create the debit's object only if it does not exist. Its body names the account and the amount.",
                ],
                code!("python", "s3/key-write.py.txt"),
            ),
            Step::prose(&[
                "Status 412 means that the debit was already applied, which is success. After 409, retry. \
                 Status 404 means that the account does not exist.",
                NO_RETRY,
            ]),
            Step::prose(&[KEY_UNKNOWN, RETRY_LIMIT]),
            Step::prose(&[
                EVERY_WRITER,
                "The name protects only this object. A second object, an email or an API call can still be \
                 duplicated. Check that an S3-compatible store enforces If-None-Match.",
            ]),
        ],
        evidence: RUN_ON_MOTO,
    }
}
