//! The control run, which precedes the measured runs. Two clients show that the lock excludes, is released and expires.
//!
//! A client that fails one of these would make the runs under faults meaningless.

mod release;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_checker::history::CheckDepth;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_servers::server::Kind;

use crate::adapter::{Adapter, Grant, Launch, RequestOutcome};
use crate::error::Error;
use crate::live::plan::Plan;
use crate::testbed::{POLL, Pool, Testbed, cancellable, start_servers};

/// The time within which a client must obtain a free lock.
const GRANT_TIMEOUT: Duration = Duration::from_secs(3);

/// The observed behaviour of a client that passed the control.
#[derive(Debug)]
pub struct Control {
    /// The server's name and version, if Fencepost started it.
    pub(crate) server: Option<String>,
    /// The library's name and version, if the adapter reports them.
    pub(crate) library: Option<String>,
    pub(crate) has_tokens: bool,
    pub(crate) can_check: bool,
    pub(crate) expiry: Expiry,
    /// Whether a release was seen to free the lock. If not, the machine was too slow to tell.
    pub(crate) is_release_proven: bool,
    /// The duration of the control run, which counts towards a batch's time budget.
    pub(crate) took: Duration,
}

/// The end of a grant that is not released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    /// It expires while the holder runs.
    Fixed,
    /// It expires only while the holder is paused.
    Renewed,
    /// It outlasts a pause of two leases, as the adapter declares.
    Never,
}

impl Control {
    /// Describes the client as a lock of the model's family.
    pub(crate) fn lock(&self, model: &LockInfo) -> LockInfo {
        LockInfo {
            summary: "a real client",
            tokens: self.has_tokens,
            check: if self.can_check { CheckDepth::BeforeWrite } else { CheckDepth::None },
            renews: self.expiry == Expiry::Renewed,
            misuse: None,
            data: DataPlacement::Separate,
            ..*model
        }
    }
}

impl Plan {
    /// Passes the lock between two clients without a fault, then holds it beyond its lease.
    ///
    /// # Errors
    /// Fails if a server or library is missing, if the lock does not behave like a lease, or if `stop` is set.
    pub fn control(&self, stop: &AtomicBool) -> Result<Control, Error> {
        let pools = [Pool::new(2, 0)];
        let is_stopped = || stop.load(Ordering::Relaxed);
        let control = cancellable(&pools, &is_stopped, || {
            if let Launch::Module(module) = self.subject.launch {
                module.build(stop)?;
            }
            run(self, &pools[0])
        });
        if is_stopped() { Err(Error::Interrupted) } else { control }
    }
}

fn run(plan: &Plan, pool: &Pool) -> Result<Control, Error> {
    let (started, lease) = (Instant::now(), plan.control_lease());
    plan.server_config(2).map_or(Ok(()), |config| config.find_libraries())?;
    let server = plan.subject.server.map(Kind::version).transpose()?;
    let cluster = start_servers(plan, 2)?;
    let new_lock = || Testbed::new(plan, cluster.as_ref(), pool, lease);
    let (testbed, other_lock) = (&new_lock(), &new_lock());
    let ((first, ready), (second, _)) = (testbed.connect(0)?, other_lock.connect(1)?);
    if ready.is_election {
        let problem =
            "this adapter is for a leader election, which cannot run a scenario\nuse `fencepost audit`";
        return Err(Error::Refused(problem.to_owned()));
    }

    let grant = must_acquire(testbed, &first, "a client could not acquire a free lock")?;
    if let Some(granted) = grant.lease.filter(|granted| *granted > lease * 5 / 4) {
        return Err(Error::Refused(format!(
            "the client obtained a lease of {granted:?} instead of {lease:?}, which the scaled faults \
             would not outlast\n\
             add --lease {}ms",
            granted.as_millis()
        )));
    }
    if ready.can_check && !matches!(first.check()?, RequestOutcome::Ok(())) {
        return Err(Error::NoGrant("`check` failed right after a grant".to_owned()));
    }
    probe_other_lock(other_lock, &second, lease)?;
    first.release()?;
    let is_release_proven = release::probe(new_lock, lease)?;

    let testbed = &new_lock();
    testbed.connect_all(2)?;
    must_acquire(testbed, &second, "a second client could not acquire a free lock")?;
    let expiry = probe_expiry(testbed, &second, &first, lease)?;
    // An adapter declares a lock without a lease by a lease of 0. Otherwise, the lease may be in the wrong unit.
    if expiry == Expiry::Never && grant.lease != Some(Duration::ZERO) {
        return Err(Error::NoExpiry);
    }
    let (has_tokens, took) = (grant.token.is_some(), started.elapsed());
    Ok(Control {
        server,
        library: ready.library,
        has_tokens,
        can_check: ready.can_check,
        expiry,
        is_release_proven,
        took,
    })
}

/// Checks that a lock of another name is free before the lease that was just granted expires. With a fixed name,
/// parallel runs would share one lock, and hide each other's takeovers.
fn probe_other_lock(testbed: &Testbed<'_>, adapter: &Adapter, lease: Duration) -> Result<(), Error> {
    let (started, limit) = (Instant::now(), lease * 4 / 5);
    if acquire(testbed, adapter, limit)?.is_err() || started.elapsed() > limit {
        return Err(Error::FixedName);
    }
    Ok(adapter.release().map(drop)?)
}

/// Lets `waiter` contend for the lock that `holder` has just acquired: for two leases while the holder runs, and
/// then for two while it is paused.
fn probe_expiry(
    testbed: &Testbed<'_>,
    holder: &Adapter,
    waiter: &Adapter,
    lease: Duration,
) -> Result<Expiry, Error> {
    let granted = Instant::now();
    if acquire(testbed, waiter, lease * 2)?.is_ok() {
        let held = granted.elapsed();
        waiter.release()?;
        // A takeover within half the lease is too early to be an expiry.
        return if held < lease / 2 { Err(Error::NoExclusion) } else { Ok(Expiry::Fixed) };
    }
    holder.pause();
    let has_expired = acquire(testbed, waiter, lease * 2)?.is_ok();
    holder.resume();
    if !has_expired {
        holder.release()?;
        must_acquire(testbed, waiter, "a waiting client could not acquire the lock after its release")?;
    }
    waiter.release()?;
    Ok(if has_expired { Expiry::Renewed } else { Expiry::Never })
}

fn must_acquire(testbed: &Testbed<'_>, adapter: &Adapter, problem: &str) -> Result<Grant, Error> {
    acquire(testbed, adapter, GRANT_TIMEOUT)?.map_err(|error| {
        Error::NoGrant(if error.is_empty() { problem.to_owned() } else { format!("{problem}: {error}") })
    })
}

/// Tries to acquire the lock for `wait`. The inner error is the adapter's last message.
fn acquire(testbed: &Testbed<'_>, adapter: &Adapter, wait: Duration) -> Result<Result<Grant, String>, Error> {
    let started = Instant::now();
    loop {
        // A library may sleep through the end of the wait, so the last attempt starts after it.
        let is_last = started.elapsed() >= wait;
        match adapter.acquire(wait.saturating_sub(started.elapsed()).clamp(POLL, testbed.acquire_wait()))? {
            RequestOutcome::Ok(grant) => return Ok(Ok(grant)),
            RequestOutcome::Fail(error) | RequestOutcome::Info(error) if is_last => {
                return Ok(Err(error));
            }
            _ => thread::sleep(POLL),
        }
    }
}
