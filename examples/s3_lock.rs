//! A lock on an object store with conditional writes, such as Amazon S3.
//!
//! The lock is one object that names its owner.
//!
//! 1. **Acquire.** If there is no object, `PUT` it with `If-None-Match: *`. Only one client succeeds.
//! 2. **Take over.** If the object is older than the lease plus a grace period, `PUT` it with
//!    `If-Match: <ETag>`. This fails if the holder renewed or another waiter was faster.
//! 3. **Renew.** `PUT` with `If-Match`, which resets the object's age.
//! 4. **Release.** `DELETE` with `If-Match`, so that a late release cannot remove a successor's lock.
//!
//! The age is the response's `Date` minus `Last-Modified`. Both come from the server, so the clients' wall
//! clocks do not matter, but a forward step of the server's clock ends a lease early. In real S3 both have a
//! resolution of one second, hence the grace period. Put a nonce in the body, too: an ETag may be a content hash.
//!
//! ETags have no order, so this lock has no fencing tokens. To survive a paused holder, the resource needs
//! conditional writes of its own: the `version` fence.
//!
//! ```text
//! cargo run --example s3_lock -- scenario gc-pause --lock s3-lock --set s3_grace=2s
//! ```

use std::process::ExitCode;
use std::time::Duration;

use fencepost::prelude::*;

const GRACE: Setting =
    Setting::duration("s3_grace", Duration::from_secs(1), "extra wait before taking over an expired lock");

#[derive(Default)]
struct S3Lock;

impl KvLock for S3Lock {
    const NAME: &str = "s3-lock";
    const SUMMARY: &str = "conditional PUT and DELETE; expires by Last-Modified";
    const TOKENS: bool = false;
    const SETTINGS: &[Setting] = &[GRACE];

    type Value = ();

    async fn acquire(&self, kv: &Kv) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await? else {
            return Ok(kv.put_if_absent(()).await?.is_some());
        };
        let expired = kv.age(&item) >= kv.lease() + kv.settings().duration(&GRACE);
        Ok(expired && kv.put_if_version(item.version, ()).await?.is_some())
    }

    async fn renew(&self, kv: &Kv) -> Result<bool, NoReply> {
        // Retry on a conflict: an earlier renewal that timed out may have changed the version.
        while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
            if kv.put_if_version(item.version, ()).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn release(&self, kv: &Kv) -> Result<bool, NoReply> {
        while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
            if kv.delete_if_version(item.version).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

const LOCK: LockInfo = kv_lock::<S3Lock>();

fn main() -> Result<ExitCode, CatalogueError> {
    Ok(fencepost::cli::run(Catalogue::builtin().with(LOCK)?))
}

#[test]
fn the_lock_has_no_defect() {
    fencepost::assert_no_defects(LOCK);
}

#[test]
fn the_lock_works_without_faults() {
    fencepost::assert_safe(LOCK, "calm", "off");
}

#[test]
#[should_panic(expected = "lost debits")]
fn a_paused_holder_loses_debits_without_a_fence() {
    fencepost::assert_safe(LOCK, "gc-pause", "off");
}

#[test]
fn a_fence_rejects_the_paused_holder() {
    fencepost::assert_safe(LOCK, "gc-pause", "version");
}
