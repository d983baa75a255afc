//! Catalogue entries for the failures in which the application reads or writes its data in a way that no lock makes
//! safe.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix.

use crate::failure::Failure;

pub(crate) static WRONG_KEY: Failure = Failure::new(
    "wrong-key",
    "The idempotency key is missing, or does not identify the invoice.",
    "Derive the idempotency key from the invoice, so that all clients and attempts share it.",
);

pub(crate) static UNSAFE_RETRY: Failure = Failure::new(
    "unsafe-retry",
    "The client repeats a request whose outcome is unknown, and the receiver cannot detect the duplicate.",
    "Retry a request only if the receiver can detect duplicates. After a restart, first check whether the job is already done.",
);

pub(crate) static SEPARATE_TOKEN: Failure = Failure::new(
    "separate-token",
    "The client's tokens are not issued with its grants, so they do not order them.",
    "Use a token that is issued atomically with the grant.",
);

pub(crate) static BLIND_WRITE: Failure = Failure::new(
    "blind-write",
    "The client changes the data without reading it under the lock.",
    "Read the current state under the lock before changing it.",
);

pub(crate) static OLD_READ: Failure = Failure::new(
    "old-read",
    "The client computes a write from a read that predates one of its own writes.",
    "Read again before each write: the previous write outdates the read.",
);

pub(crate) static REPEATED_CHARGE: Failure = Failure::new(
    "repeated-charge",
    "The client charges an invoice that its own read showed as charged.",
    "Skip the charge if the read shows that it was already made.",
);

pub(crate) static WRONG_RECORD: Failure = Failure::new(
    "wrong-record",
    "The client writes a record that does not follow from the one that it read.",
    "Compute the new record from the one that was read.",
);
