//! Connects adapter processes to a cluster, and reuses them from run to run.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, SystemTime};

use fencepost_servers::process::{Result, lock};
use fencepost_servers::server::{Cluster, Kind};

use crate::adapter::{Adapter, Launch, Ready, Setup};
use crate::live::plan::Plan;

/// The interval at which blocked threads check for cancellation.
pub(crate) const POLL: Duration = Duration::from_millis(20);

/// The adapters of one run at a time.
pub(crate) struct Pool {
    adapters: Vec<Mutex<Option<Arc<Adapter>>>>,
    /// The cluster's index of the first client. It is nonzero if several pools share the cluster.
    pub(crate) offset: usize,
}

impl Pool {
    pub(crate) fn new(clients: usize, offset: usize) -> Pool {
        Pool { adapters: (0..clients).map(|_| Mutex::default()).collect(), offset }
    }

    /// Returns a client's adapter, and starts it if necessary.
    pub(crate) fn adapter(&self, client: usize, launch: &Launch) -> Result<Arc<Adapter>> {
        Ok(match &mut *lock(&self.adapters[client]) {
            Some(adapter) => adapter.clone(),
            empty => empty.insert(Arc::new(Adapter::spawn(launch)?)).clone(),
        })
    }

    pub(crate) fn is_running(&self, client: usize) -> bool {
        lock(&self.adapters[client]).is_some()
    }

    /// Kills a client's adapter, which ends any pending request. The next connection starts a new one.
    pub(crate) fn discard(&self, client: usize) {
        if let Some(adapter) = lock(&self.adapters[client]).take() {
            adapter.kill();
        }
    }
}

/// Runs `work`, and kills the adapters of `pools` once `is_cancelled`, so that no request keeps it waiting.
pub(crate) fn cancellable<T: Send>(
    pools: &[Pool],
    is_cancelled: &dyn Fn() -> bool,
    work: impl FnOnce() -> T + Send,
) -> T {
    thread::scope(|scope| {
        let worker = scope.spawn(work);
        while !worker.is_finished() {
            if is_cancelled() {
                for pool in pools {
                    (0..pool.adapters.len()).for_each(|client| pool.discard(client));
                }
            }
            thread::sleep(POLL);
        }
        worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The servers, adapters and lock of one run.
pub(crate) struct Testbed<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) cluster: Option<&'a Cluster>,
    pub(crate) pool: &'a Pool,
    /// The name of the lock.
    pub(crate) lock: String,
    lease: Duration,
}

impl<'a> Testbed<'a> {
    pub(crate) fn new(plan: &'a Plan, cluster: Option<&'a Cluster>, pool: &'a Pool, lease: Duration) -> Self {
        Testbed { plan, cluster, pool, lock: unused_lock_name(), lease }
    }

    /// Starts a client's adapter if necessary, and points it at this run's servers and lock.
    pub(crate) fn connect(&self, client: usize) -> Result<(Arc<Adapter>, Ready)> {
        let adapter = self.pool.adapter(client, &self.plan.subject.launch)?;
        let ready = adapter.setup(&Setup {
            server: self.plan.subject.server,
            endpoints: self
                .cluster
                .map(|cluster| cluster.endpoints(self.pool.offset + client))
                .unwrap_or_default(),
            client,
            lock: self.lock.clone(),
            lease: self.lease,
            retry: self.plan.duration("retry"),
        })?;
        Ok((adapter, ready))
    }

    /// Returns the time for which one `acquire` may block. An unknown library may sleep through an expiry, so it is
    /// asked again soon, unless that would cost its place in a server's queue.
    pub(crate) fn acquire_wait(&self) -> Duration {
        let subject = &self.plan.subject;
        let has_queue = subject.server.is_some_and(Kind::has_queue);
        if has_queue || subject.is_shipped() { Duration::from_secs(10) } else { self.lease / 4 }
    }

    pub(crate) fn connect_all(&self, clients: usize) -> Result<Vec<Arc<Adapter>>> {
        (0..clients).map(|client| self.connect(client).map(|(adapter, _)| adapter)).collect()
    }
}

/// Returns a lock name that no earlier run has used, even on a service that outlives this process.
pub(crate) fn unused_lock_name() -> String {
    static LOCKS: AtomicU64 = AtomicU64::new(0);
    let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    format!("fencepost-{now_s:x}-{}-{:04}", std::process::id(), LOCKS.fetch_add(1, Ordering::Relaxed))
}

/// Starts the plan's servers, if it has any.
pub(crate) fn start_servers(plan: &Plan, clients: usize) -> Result<Option<Cluster>> {
    plan.server_config(clients).as_ref().map(Cluster::start).transpose()
}
