//! A lease that needs no synchronised clocks, after awslabs/amazon-dynamodb-lock-client.
//!
//! The lock is one item with an owner, a lease *duration*, and a record version number (RVN) that changes on
//! every write. It contains no timestamp.
//!
//! 1. **Acquire.** If there is no item, create it. Otherwise note its RVN and start a local timer.
//! 2. **Take over.** If the RVN is unchanged after a full lease, the holder has stopped renewing. Replace the
//!    item, on condition that it still has that RVN, so that only one waiter wins.
//! 3. **Renew.** Rewrite the item conditionally. The new RVN restarts every waiter's timer.
//! 4. **Release.** Delete the item conditionally.
//!
//! The holder counts its lease from before its write, and a waiter from after it. The holder's lease therefore
//! ends first, provided that their clocks run at the same *rate*. A holder that is paused after its last check
//! can still write late, and only a fence stops that.
//!
//! An RVN is random, so it cannot be a fencing token. Unlike the original, this model also has a counter that
//! grows with each change of owner. To test the real client's behaviour, use `--library dynamodb-lock-client`.
//!
//! ```text
//! cargo run --example dynamodb_lease -- scenario gc-pause --lock dynamodb-lease
//! ```

use std::cell::Cell;
use std::process::ExitCode;
use std::time::Duration;

use fencepost::prelude::*;

#[derive(Default)]
struct DynamoDbLease {
    /// The latest RVN, and the monotonic time in nanoseconds at which this client first saw it.
    observed: Cell<Option<(Version, u64)>>,
}

impl KvLock for DynamoDbLease {
    const NAME: &str = "dynamodb-lease";
    const SUMMARY: &str = "takes over once the record version number is unchanged for a full lease";

    /// The holder's lease duration.
    type Value = Duration;

    async fn acquire(&self, kv: &Kv<Duration>) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await? else {
            return Ok(kv.put_if_absent(kv.lease()).await?.is_some());
        };
        let now_ns = kv.node().monotonic_ns();
        let since_ns = match self.observed.get() {
            Some((version, since_ns)) if version == item.version => since_ns,
            _ => now_ns,
        };
        self.observed.set(Some((item.version, since_ns)));
        let expired = Duration::from_nanos(now_ns - since_ns) >= item.value;
        Ok(expired && kv.put_if_version(item.version, kv.lease()).await?.is_some())
    }

    async fn renew(&self, kv: &Kv<Duration>) -> Result<bool, NoReply> {
        // Retry on a conflict: an earlier renewal that timed out may have changed the version.
        while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
            if kv.put_if_version(item.version, kv.lease()).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn release(&self, kv: &Kv<Duration>) -> Result<bool, NoReply> {
        while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
            if kv.delete_if_version(item.version).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

const LOCK: LockInfo = kv_lock::<DynamoDbLease>();

fn main() -> Result<ExitCode, CatalogueError> {
    let mut profile = Profile::new(Lifetime::Renewable);
    profile.is_timed_by_waiters = true;
    Ok(fencepost::cli::run(Catalogue::builtin().with_profile(LOCK, profile)?))
}

#[test]
fn the_lock_has_no_defect() {
    fencepost::assert_no_defects(LOCK);
}

#[test]
fn clock_steps_are_harmless() {
    fencepost::assert_safe(LOCK, "clock-step", "off");
}

#[test]
#[should_panic(expected = "lost debits")]
fn a_paused_holder_loses_debits_without_a_fence() {
    fencepost::assert_safe(LOCK, "gc-pause", "off");
}

#[test]
fn a_fence_rejects_the_paused_holder() {
    fencepost::assert_safe(LOCK, "gc-pause", "token");
}
