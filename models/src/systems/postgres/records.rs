//! Records the tenures of a PostgreSQL server in the history.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use fencepost_checker::history::{self, By, EndCause, Hold, LockId, Tenure, WorkerId};
use fencepost_sim::{FaultEvent, Node, NodeId};

use super::database::Database;
use super::locks::{Lockable, RowId};
use super::observer::{Commit, Observer};
use super::table::{Row, TransactionId};
use super::value::Value;
use crate::base::rpc::Traced;
use crate::client::owner::OwnerId;
use crate::recording::authority::Grants;
use crate::recording::inspection::{AtGrant, Expiry, ServerState};
use crate::recording::tenures::Tenures;

/// The schema index of the `account` table, which is used for row locks.
const ACCOUNT: usize = 0;

/// The schema index of the `lease` table.
const LEASE: usize = 1;

/// The highest grant that fits in an [`owner_value`].
pub(super) const LAST_HOLD: Hold = Hold(u32::MAX as u64);

/// Encodes an owner and its grant for the `owner` column.
pub(super) fn owner_value(owner: Option<OwnerId>, hold: Hold) -> i64 {
    owner.map_or(0, |OwnerId(id)| i64::from(id) << 32) | hold.0 as i64
}

/// The tenure recorder of one server. Row and advisory locks end with their transaction or session, whereas
/// lease rows persist.
#[derive(Debug)]
pub(super) struct Records {
    tenures: Rc<Tenures>,
    server: NodeId,
    /// The minimum session lifetime of a silent client.
    ttl_ns: u64,
    leases: RefCell<BTreeMap<LockId, Lease>>,
    /// The releases that are in the log but have not committed, each with what it leaves in the row.
    releases: RefCell<BTreeMap<LockId, (Option<Lease>, By)>>,
    /// The row and advisory locks that were granted since the pooler last died, or at any time if it has not.
    connected: RefCell<BTreeSet<LockId>>,
    /// The latest client to take each row lock or advisory lock.
    lockers: RefCell<BTreeMap<LockId, WorkerId>>,
}

/// The contents of a lease row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Lease {
    owner: Hold,
    /// The owner that outlasts the grant, if there is one.
    client: Option<OwnerId>,
    /// The expiry time on the server's wall clock. `None` means no expiry.
    until_ns: Option<i64>,
    token: Option<u64>,
}

impl Lease {
    fn of(row: &Row) -> Option<Self> {
        let &[_, Value::Int(owner), ref expires, ref token] = &**row else { return None };
        let until_ns = if let Value::Time(until_ns) = expires { Some(*until_ns) } else { None };
        let token = if let Value::Int(token) = token { Some(token.unsigned_abs()) } else { None };
        let client = Some(OwnerId((owner >> 32) as u32)).filter(|id| id.0 != 0);
        Some(Lease { owner: Hold(owner.unsigned_abs() & LAST_HOLD.0), client, until_ns, token })
    }

    fn until_ms(self) -> Option<i64> {
        self.until_ns.map(|until_ns| until_ns.div_euclid(1_000_000))
    }
}

impl Records {
    pub(super) fn new(tenures: Rc<Tenures>, server: NodeId, ttl_ns: u64) -> Self {
        Records {
            tenures,
            server,
            ttl_ns,
            leases: RefCell::default(),
            releases: RefCell::default(),
            connected: RefCell::default(),
            lockers: RefCell::default(),
        }
    }

    fn server(&self) -> history::NodeId {
        history::NodeId(self.server.0)
    }

    pub(super) fn on_fault(&self, notice: &FaultEvent) {
        match *notice {
            FaultEvent::Exit { node } | FaultEvent::Kill { node } | FaultEvent::PowerOff { node }
                if node == self.server =>
            {
                self.has_only_leases();
            }
            FaultEvent::ClockStep { node, .. } if node == self.server => {
                let in_row = |lock| self.leases.borrow().get(&lock).map(|lease| lease.owner);
                self.tenures.clock_stepped(self.server(), in_row);
            }
            _ => {}
        }
    }

    /// Records the death of the pooler. Its connections close, although their clients have released nothing.
    pub(super) fn on_pooler_lost(&self) {
        self.connected.borrow_mut().clear();
    }

    /// Ends every tenure except unexpired leases, because no session remains.
    fn has_only_leases(&self) {
        let now_ms = self.tenures.wall_ms(self.server());
        let leases = self.leases.borrow();
        let living =
            leases.iter().filter(|(_, lease)| lease.until_ms().is_none_or(|until_ms| now_ms <= until_ms));
        let held: Vec<_> = living.map(|(&lock, &lease)| (lock, lease.owner, lease.until_ms())).collect();
        self.tenures.replace_grants(self.server(), &held);
    }

    /// Records a committed change to a lease row. The clock may have jumped since the statement read it, and the client
    /// answers only for what the statement saw.
    fn lease_changes(&self, lock: LockId, new: Option<Lease>, commit: Commit<'_>) {
        let by = commit.by.map_or(By::default(), Traced::by);
        let (server, wall_ms) = (self.server(), self.tenures.wall_ms(self.server()));
        let old = match new {
            Some(new) => self.leases.borrow_mut().insert(lock, new),
            None => self.leases.borrow_mut().remove(&lock),
        };
        let owner = self.tenures.owner(server, lock);
        if let Some(owner) = owner.filter(|owner| new.is_none_or(|new| new.owner != *owner)) {
            let is_over = old.and_then(Lease::until_ms).is_some_and(|until_ms| until_ms <= wall_ms);
            let was_over = old
                .and_then(|lease| lease.until_ns)
                .zip(commit.read)
                .is_some_and(|(until_ns, read)| until_ns < read.wall_ns);
            let is_resumed =
                old.zip(new).is_some_and(|(old, new)| OwnerId::is_same_client(old.client, new.client));
            let cause = match new {
                _ if by.hold == Some(owner) => EndCause::Released,
                Some(_) if is_over => EndCause::Expired,
                Some(_) if was_over => EndCause::Clock,
                Some(_) if is_resumed => EndCause::Released,
                Some(_) => EndCause::Extended,
                None => EndCause::Deleted,
            };
            let by = if matches!(cause, EndCause::Expired | EndCause::Clock) || is_resumed {
                By::default()
            } else {
                by
            };
            self.tenures.end(server, lock, owner, cause, by);
        }
        let Some(new) = new else { return };
        // The lease started when the statement read the clock, which was before the commit.
        let left_ns = new.until_ns.map(|until_ns| until_ns - self.tenures.wall_ns(server));
        let is_past = left_ns.is_some_and(|left_ns| left_ns <= 0);
        let meant_ns =
            new.until_ns.zip(commit.read).map(|(until_ns, read)| until_ns - read.continued_to(commit.now));
        let skipped_ns = meant_ns.filter(|&meant_ns| is_past && meant_ns > 0);
        // Unless the clock skipped the lease, an expiry time in the past grants nothing. As a renewal, it ends the
        // owner's lease at once.
        if is_past && skipped_ns.is_none() && owner != Some(new.owner) {
            return;
        }
        let (hold, ttl_ns) = (new.owner, skipped_ns.or(left_ns).map(|left_ns| left_ns.max(1).unsigned_abs()));
        let tenure = Tenure { server, lock, hold, token: new.token, ttl_ns, by };
        if owner == Some(hold) {
            self.tenures.renew(Tenure { token: None, ..tenure }, new.until_ms());
        } else {
            self.tenures.grant(tenure, new.until_ms());
        }
        if skipped_ns.is_some() {
            self.tenures.end(server, lock, hold, EndCause::Clock, By::default());
        }
    }
}

/// Exposes a server's role and its lease row, or else the row lock or advisory lock in its memory.
pub(super) fn expose(node: &Node, database: &Rc<Database>, is_replicated: bool) {
    let (clock, lsn) = (node.clone(), AtGrant::default());
    node.expose(database, move |database, state: &mut ServerState| {
        state.leads = is_replicated && !database.is_standby.get();
        state.role = Some(if state.leads {
            "primary"
        } else if is_replicated {
            database.dialect.replica
        } else {
            "server"
        });
        let row = database.tables.borrow().get(LEASE).and_then(|table| {
            let (_, row) = table.newest(u64::from(state.lock.0) + 1, TransactionId(0));
            row
        });
        let lease = row.as_ref().and_then(Lease::of);
        match lease.filter(|lease| lease.until_ms().is_none_or(|until_ms| clock.wall_ms() <= until_ms)) {
            Some(Lease { owner, until_ns, .. }) => {
                let is_synced =
                    lsn.first(owner, database.wal.length() as u64) <= database.wal.flushed() as u64;
                (state.owner, state.expiry) = (Some(owner), until_ns.map(Expiry::Wall));
                state.synced = Some(is_synced);
            }
            None => state.owner = database.observer.holder(state.lock),
        }
    });
}

/// Maps an advisory key or an `account` row to its lock.
fn lock_of(what: Lockable) -> Option<LockId> {
    match what {
        Lockable::Advisory(key, None) => u32::try_from(key - 1).ok().map(LockId),
        Lockable::Row(RowId { table: ACCOUNT, row }) => u32::try_from(row - 1).ok().map(LockId),
        _ => None,
    }
}

impl Grants for Records {
    fn count(&self) {
        self.has_only_leases();
    }

    fn on_fault(&self, notice: &FaultEvent) {
        Records::on_fault(self, notice);
    }
}

impl Observer for Records {
    fn locked(&self, what: Lockable, traced: &Traced<()>) {
        if let (Some(lock), Some(hold)) = (lock_of(what), traced.hold) {
            let (server, ttl_ns) = (self.server(), Some(self.ttl_ns));
            self.connected.borrow_mut().insert(lock);
            self.tenures.grant(Tenure { server, lock, hold, token: None, ttl_ns, by: traced.by() }, None);
            self.lockers.borrow_mut().insert(lock, traced.worker);
        }
    }

    /// Passes the tenure to the client's new hold. Another client that shares the session gets no tenure.
    fn reentered(&self, what: Lockable, traced: &Traced<()>) {
        let Some(lock) = lock_of(what) else { return };
        let is_own = self.lockers.borrow().get(&lock) == Some(&traced.worker);
        let is_new = traced.hold.is_some() && traced.hold != self.tenures.owner(self.server(), lock);
        if is_own && is_new {
            self.freed(what, EndCause::Released, None);
            self.locked(what, traced);
        }
    }

    fn confirmed(&self, what: Lockable, traced: &Traced<()>) {
        let (server, ttl_ns) = (self.server(), Some(self.ttl_ns));
        if let (Some(lock), Some(hold)) = (lock_of(what), traced.hold)
            && self.tenures.owner(server, lock) == Some(hold)
        {
            self.tenures.renew(Tenure { server, lock, hold, token: None, ttl_ns, by: traced.by() }, None);
        }
    }

    fn freed(&self, what: Lockable, why: EndCause, by: Option<&Traced<()>>) {
        let Some(lock) = lock_of(what) else { return };
        if let Some(hold) = self.tenures.owner(self.server(), lock) {
            let (why, by) = match by {
                Some(request) => (why, request.by()),
                None if why == EndCause::Released && !self.connected.borrow().contains(&lock) => {
                    (EndCause::Forgotten, By::default())
                }
                // A release by disconnection is attributed to the holder.
                None => (why, By { op: None, hold: Some(hold) }),
            };
            self.tenures.end(self.server(), lock, hold, why, by);
        }
    }

    /// A pooler closes a session if its current client disconnects, even if the lock was taken in it by another client,
    /// or by the same one on a later connection.
    fn disconnected(&self, what: Lockable, last: &Traced<()>) {
        let Some(lock) = lock_of(what).filter(|lock| self.connected.borrow().contains(lock)) else { return };
        let is_own = self.lockers.borrow().get(&lock) == Some(&last.worker);
        if let Some(hold) = self
            .tenures
            .owner(self.server(), lock)
            .filter(|hold| !is_own || last.hold.is_some_and(|last_hold| last_hold < *hold))
        {
            self.tenures.end(self.server(), lock, hold, EndCause::Released, By { op: None, hold: last.hold });
        }
    }

    fn logged(&self, at: RowId, new: Option<&Row>, by: Option<&Traced<()>>) {
        let (LEASE, Ok(lock), Some(request)) = (at.table, u32::try_from(at.row - 1), by) else { return };
        let (new, now_ms) = (new.and_then(Lease::of), self.tenures.wall_ms(self.server()));
        if new.is_none_or(|lease| lease.until_ms().is_some_and(|until_ms| until_ms <= now_ms)) {
            self.releases.borrow_mut().insert(LockId(lock), (new, request.by()));
        }
    }

    fn written(&self, at: RowId, new: Option<&Row>, commit: Commit<'_>) {
        if let (LEASE, Ok(lock)) = (at.table, u32::try_from(at.row - 1)) {
            self.releases.borrow_mut().remove(&LockId(lock));
            self.lease_changes(LockId(lock), new.and_then(Lease::of), commit);
        }
    }

    fn holder(&self, lock: LockId) -> Option<Hold> {
        self.tenures.owner(self.server(), lock)
    }

    fn found(&self, rows: &BTreeMap<RowId, Row>) {
        let leases = rows.iter().filter(|(at, _)| at.table == LEASE);
        let lease = |(at, row): (&RowId, &Row)| Some((LockId(at.row as u32 - 1), Lease::of(row)?));
        let found: BTreeMap<LockId, Lease> = leases.filter_map(lease).collect();
        for (lock, (left, by)) in self.releases.take() {
            if let Some(hold) = by.hold.filter(|_| found.get(&lock) == left.as_ref()) {
                self.tenures.end(self.server(), lock, hold, EndCause::Released, by);
            }
        }
        if self.leases.replace(found.clone()) != found {
            self.has_only_leases();
        }
    }
}
