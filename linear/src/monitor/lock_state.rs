//! The monitor's state for one lock: its holders and each client's unresolved operations.

use rustc_hash::FxHashMap;

use super::{Hold, ViolationKind};
use crate::event::Name;
use crate::models::{LockOp, Locks};
use crate::operation::Moment;

/// A reason to stop monitoring a lock.
#[derive(Debug)]
pub(super) enum Problem {
    Violation(Box<ViolationKind>),
    Undecided,
}

#[derive(Debug)]
pub(super) struct LockState {
    pub(super) name: Name,
    rules: Locks,
    holders: Vec<Holder>,
    /// The grant that most recently took the last free permit.
    full_since: Moment,
    owners: Vec<ClientState>,
    ids: FxHashMap<Name, u32>,
    /// The hold with the highest token so far.
    highest: Option<Holder>,
    pub(super) is_undecided: bool,
}

#[derive(Clone, Copy, Debug)]
struct Holder {
    owner: u32,
    /// The invocation and completion of the acquire.
    acquired: [Moment; 2],
    token: Option<i64>,
}

/// A client's unresolved operations on this lock.
#[derive(Debug)]
struct ClientState {
    name: Name,
    /// Number of indeterminate acquires not yet consumed.
    indeterminate_acquires: u32,
    /// Number of indeterminate releases not yet consumed.
    indeterminate_releases: u32,
    acquiring: bool,
    releasing: Option<PendingRelease>,
}

#[derive(Clone, Copy, Debug)]
struct PendingRelease {
    /// The hold that this in-flight release must already have ended, and the hold that followed it.
    handover: Option<(Holder, Holder)>,
}

const NEVER: Moment = Moment { index: 0, line: 0, time_ns: None };

impl LockState {
    pub(super) fn new(name: Name, rules: Locks) -> Self {
        LockState {
            name,
            rules,
            holders: Vec::new(),
            full_since: NEVER,
            owners: Vec::new(),
            ids: FxHashMap::default(),
            highest: None,
            is_undecided: false,
        }
    }

    pub(super) fn intern_owner(&mut self, name: &Name) -> u32 {
        if let Some(&owner) = self.ids.get(name) {
            return owner;
        }
        let owner = self.owners.len() as u32;
        self.ids.insert(name.clone(), owner);
        let name = name.clone();
        self.owners.push(ClientState {
            name,
            indeterminate_acquires: 0,
            indeterminate_releases: 0,
            acquiring: false,
            releasing: None,
        });
        owner
    }

    fn client(&mut self, owner: u32) -> &mut ClientState {
        &mut self.owners[owner as usize]
    }

    fn hold(&self, holder: Holder) -> Hold {
        let Holder { owner, acquired: [invoked, granted], token } = holder;
        Hold { client: self.owners[owner as usize].name.clone(), invoked, granted, token }
    }

    /// Records an invocation. Returns `false` if the client now has concurrent acquires or releases, which
    /// the monitor cannot decide. Renewals never conflict.
    pub(super) fn record_invocation(&mut self, owner: u32, deed: LockOp) -> bool {
        let client = self.client(owner);
        let was_idle = !client.acquiring && client.releasing.is_none();
        match deed {
            LockOp::Acquire => client.acquiring = true,
            LockOp::Renew => return true,
            LockOp::Release => client.releasing = Some(PendingRelease { handover: None }),
        }
        was_idle
    }

    /// Returns `true` if the client has a hold that is not known to have ended.
    pub(super) fn is_held_by(&self, owner: u32) -> bool {
        self.holders.iter().any(|holder| holder.owner == owner)
    }

    fn is_full(&self) -> bool {
        self.holders.len() >= self.rules.permits
    }

    pub(super) fn record_acquire(
        &mut self,
        owner: u32,
        acquired: [Moment; 2],
        token: Option<i64>,
    ) -> Result<(), Problem> {
        self.client(owner).acquiring = false;
        let new = Holder { owner, acquired, token };
        if self.is_full() {
            let could_leave = |holder: &Holder| {
                let client = &self.owners[holder.owner as usize];
                client.indeterminate_releases > 0
                    || client.releasing.is_some_and(|release| release.handover.is_none())
            };
            let leaving: Vec<usize> =
                (0..self.holders.len()).filter(|index| could_leave(&self.holders[*index])).collect();
            // The client may have held the lock before the current holders and left through an indeterminate
            // release.
            let was_before = self.owners[owner as usize].indeterminate_releases > 0
                && self.full_since.index > acquired[0].index
                && self.holders.iter().all(|holder| holder.owner != owner);
            match leaving[..] {
                [] if was_before => {
                    self.client(owner).indeterminate_releases -= 1;
                    // Its token would have to fit among the earlier ones, of which only the highest is kept.
                    return if self.rules.fenced { Err(Problem::Undecided) } else { Ok(()) };
                }
                [] => {
                    let (had, got) = (self.hold(self.holders[0]), self.hold(new));
                    return Err(Problem::Violation(Box::new(ViolationKind::Overlap { had, got })));
                }
                [index] if !was_before => self.hand_over(index, new),
                _ => return Err(Problem::Undecided),
            }
        }
        if self.rules.fenced && token.is_some() {
            if let Some(highest) = self.highest.filter(|highest| highest.token >= token) {
                // The client may have held the lock before `highest` and left through an indeterminate
                // release.
                if self.owners[owner as usize].indeterminate_releases > 0 {
                    return Err(Problem::Undecided);
                }
                let (before, after) = (self.hold(highest), self.hold(new));
                return Err(Problem::Violation(Box::new(ViolationKind::Token { before, after })));
            }
            self.highest = Some(new);
        }
        self.holders.push(new);
        if self.is_full() {
            self.full_since = acquired[1];
        }
        Ok(())
    }

    /// Ends a hold to make room for `next`, consuming the holder's in-flight or indeterminate release.
    fn hand_over(&mut self, index: usize, next: Holder) {
        let holder = self.holders.swap_remove(index);
        let client = self.client(holder.owner);
        // The in-flight release goes first, because an indeterminate one stays usable. If it then fails,
        // `record_unconfirmed_release` revisits the handover.
        match &mut client.releasing {
            Some(releasing) if releasing.handover.is_none() => releasing.handover = Some((holder, next)),
            _ => client.indeterminate_releases -= 1,
        }
    }

    /// Records an acquire that failed or, if `is_unknown`, is indeterminate.
    pub(super) fn record_unconfirmed_acquire(&mut self, owner: u32, is_unknown: bool) -> Result<(), Problem> {
        let client = self.client(owner);
        client.acquiring = false;
        client.indeterminate_acquires += u32::from(is_unknown);
        Ok(())
    }

    pub(super) fn record_release(&mut self, owner: u32, released: [Moment; 2]) -> Result<(), Problem> {
        let handover = self.client(owner).releasing.take().and_then(|release| release.handover);
        if handover.is_some() {
            return Ok(());
        }
        if let Some(index) = self.holders.iter().position(|holder| holder.owner == owner) {
            self.holders.swap_remove(index);
            return Ok(());
        }
        let was_free = !self.is_full() || self.full_since.index > released[0].index;
        if self.owners[owner as usize].indeterminate_acquires == 0 {
            let client = self.owners[owner as usize].name.clone();
            return Err(Problem::Violation(Box::new(ViolationKind::NotHeld { client, released })));
        }
        // The monitor cannot determine whether a holder left temporarily.
        if !was_free {
            return Err(Problem::Undecided);
        }
        self.client(owner).indeterminate_acquires -= 1;
        Ok(())
    }

    /// Records a release that failed or, if `is_unknown`, is indeterminate.
    pub(super) fn record_unconfirmed_release(&mut self, owner: u32, is_unknown: bool) -> Result<(), Problem> {
        let client = self.client(owner);
        let handover = client.releasing.take().and_then(|release| release.handover);
        match handover {
            None => client.indeterminate_releases += u32::from(is_unknown),
            Some(_) if is_unknown => {}
            // This release failed, but an earlier indeterminate one may explain the handover.
            Some(_) if client.indeterminate_releases > 0 => return Err(Problem::Undecided),
            Some((had, got)) => {
                let (had, got) = (self.hold(had), self.hold(got));
                return Err(Problem::Violation(Box::new(ViolationKind::Overlap { had, got })));
            }
        }
        Ok(())
    }
}
