//! Sentences that hold for more than one storage system.

pub(super) const DEBIT_ID: &str = "Give each debit an ID that is unique across accounts and tenants, and the same in every \
    retry and on every worker, such as the invoice number. IDs are compared as exact text, so never hold one in a \
    floating-point number.";

pub(super) const ACCOUNT_TYPE: &str = "Give the column named account the type of your account IDs.";

pub(super) const NO_ROW: &str = "If the SELECT from accounts returns no row, the account does not exist.";

pub(super) const NO_ROW_TO_LOCK: &str = "If the first SELECT returns no row, the account does not exist: roll back \
    and report an error, because a retry cannot help.";

pub(super) const NO_RETRY: &str = "Report that as an error, because a retry cannot help.";

pub(super) const RETRY_LIMIT: &str = "Whatever the reason for the retries, stop after 5 tries with a growing \
    delay. Then raise an alert and keep the job, whose debit may or may not be applied.";

pub(super) const DEBITS_TABLE: &str = "Create a table that records which debits are applied.";

pub(super) const DONE_IF_APPLIED: &str =
    "If the value named applied is true, the debit is already done: stop here.";

/// SQL returns NULL rather than false, because a driver can return false as the text `f` or `0`, which counts as true.
pub(super) const DONE_UNLESS_NULL: &str =
    "If the value named applied is not NULL, the debit is already done: stop here.";

pub(super) const KNOWN_ID: &str = "The write also rejects a debit ID that is already applied.";

pub(super) const TOKEN: &str = "Use the fencing token that the lock returned with this grant, and count your \
    reads under it as attempt 1, 2, 3 and so on.";

pub(super) const TOKEN_ORDER: &str = "Tokens must increase with every grant, so never derive them from a clock. \
    If a failover resets the lock's counter, new holders are rejected until it catches up.";

pub(super) const VERSION_REJECTED: &str =
    "After a rejection, discard the result, acquire the lock again and start from the read.";

pub(super) const TOKEN_REJECTED: &str = "After a rejection, discard the result, acquire the lock again and start from the read with the new token.";

pub(super) const VERSION_UNKNOWN: &str = "After a timeout or a lost connection, the write may have been applied \
    or may still arrive. Start from the read with the same debit ID.";

pub(super) const TOKEN_UNKNOWN: &str = "After a timeout or a lost connection, the write may have been applied or \
    may still arrive. Start from the read with the same debit ID and the next attempt number, which shuts out the \
    earlier write.";

pub(super) const KEY_UNKNOWN: &str = "After a timeout or a lost connection, send the same write with the same \
    debit ID. Never delete an ID that a worker could still send.";

pub(super) const EVERY_WRITER: &str =
    "Every writer must follow these steps, including scripts and admin tools.";

pub(super) const KEEP_FIELDS: &str =
    "One that replaces a record must carry over the fields that these steps add.";

pub(super) const OUTSIDE_EFFECTS: &str =
    "A retry repeats any other effect of the work, such as an email or an API call.";

pub(super) const KEY_SCOPE: &str = "The ID protects only the changes that are committed with it. An email or an API call can still happen twice.";

pub(super) const RUN_ON_MOTO: &str = "Fencepost's tests run this code with boto3 on moto, which imitates AWS. They do not run it on AWS itself.";

pub(super) const RESENT: &str =
    "The SDK resends requests, so even a rejection can follow your own successful write.";

pub(super) const ROW_LOCK: &str =
    "Replace the lock with SELECT ... FOR UPDATE on the row, in the transaction that writes it.";

pub(super) const IDLE_TIMEOUT: &str =
    "The timeout frees the lock of a paused holder, so set it above your longest job.";

pub(super) const COMMIT_IF_APPLIED: &str =
    "If the value named applied is not NULL, the debit is already done: commit without writing.";
