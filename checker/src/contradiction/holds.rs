//! Validates grants: each belongs to one lock, and can end only at a server that had it.

use rustc_hash::FxHashMap;

use super::retention::RetentionQueue;
use super::{Conflict, Found, Place};
use crate::history::{Authority, End, EndCause, Hold, LockId, NodeId, Tenure};

/// The service's records of one grant.
#[derive(Clone, Debug)]
struct Granted {
    lock: LockId,
    /// The first entry that names the grant.
    first: Place,
    token: Token,
    servers: Vec<AtServer>,
    /// Whether the grant is queued for eviction.
    is_queued: bool,
}

/// The state of a grant at one server.
#[derive(Clone, Copy, Debug)]
struct AtServer {
    server: NodeId,
    /// The entry since which the server would acknowledge a renewal, or `None` if it would not.
    active_since: Option<Place>,
}

/// The token that was minted with a grant.
#[derive(Clone, Copy, Debug)]
enum Token {
    Unknown,
    One(u64, Place),
    /// Several servers, or repeated grants to one holder, minted different tokens. The worker may receive any
    /// of them.
    Several,
}

/// Active and recently ended grants.
#[derive(Debug, Default)]
pub(super) struct Holds {
    known: FxHashMap<Hold, Granted>,
    ended: RetentionQueue<Hold>,
}

impl Holds {
    pub(super) fn grant(&mut self, tenure: &Tenure, token: Option<u64>, here: Place) -> Result<(), Found> {
        let granted = self.of_lock(tenure.hold, tenure.lock, here)?;
        granted.begin(tenure.server, here);
        granted.token = match (granted.token, token) {
            (known, None) => known,
            (Token::Unknown, Some(token)) => Token::One(token, here),
            (Token::One(before, at), Some(token)) if before == token => Token::One(before, at),
            (Token::One(..) | Token::Several, Some(_)) => Token::Several,
        };
        Ok(())
    }

    pub(super) fn renew(&mut self, tenure: &Tenure, here: Place) -> Result<(), Found> {
        if !self.may_know(tenure.hold) {
            return Err((Conflict::RenewalWithoutGrant { hold: tenure.hold }, None));
        }
        self.of_lock(tenure.hold, tenure.lock, here)?.begin(tenure.server, here);
        Ok(())
    }

    pub(super) fn revive(&mut self, tenure: &Tenure, here: Place) -> Result<(), Found> {
        let (hold, server) = (tenure.hold, tenure.server);
        let may_have_forgotten = self.ended.may_be_evicted(hold);
        let granted = self.of_lock(hold, tenure.lock, here)?;
        match granted.at(server) {
            Some(AtServer { active_since: Some(since), .. }) => {
                Err((Conflict::RevivalWithoutEnd { hold, server }, Some(since)))
            }
            None if !may_have_forgotten => Err((Conflict::RevivalWithoutEnd { hold, server }, None)),
            _ => {
                granted.begin(server, here);
                Ok(())
            }
        }
    }

    pub(super) fn end(&mut self, end: &End) -> Result<(), Found> {
        let End { server, hold, cause, .. } = *end;
        let Some(granted) = self.known.get_mut(&hold) else {
            // A history without the service's grants may still record that a client removed another's lock.
            let is_lone_removal = self.known.is_empty()
                && matches!(cause, EndCause::Deleted | EndCause::Extended)
                && end.by.hold.is_some_and(|by| by != hold);
            if is_lone_removal || self.ended.may_be_evicted(hold) {
                return Ok(());
            }
            return Err((Conflict::EndWithoutGrant { hold, server }, None));
        };
        match granted.servers.iter_mut().find(|at| at.server == server) {
            Some(at) => at.active_since = None,
            // A service that loses a grant entirely may attribute the loss to any of its servers.
            None if cause == EndCause::Forgotten || self.ended.may_be_evicted(hold) => {}
            None => return Err((Conflict::EndWithoutGrant { hold, server }, None)),
        }
        self.close_if_over(hold);
        Ok(())
    }

    pub(super) fn set_authority(&mut self, authority: &Authority, here: Place) {
        let Authority { server, lock, hold, acknowledges } = *authority;
        let granted = self.known.entry(hold).or_insert_with(|| Granted::new(lock, here));
        if acknowledges {
            granted.begin(server, here);
        } else {
            granted.stop(server);
            self.close_if_over(hold);
        }
    }

    /// Checks that the token a worker received is the one minted with its grant.
    pub(super) fn check_token(&self, hold: Hold, told: u64) -> Result<(), Found> {
        match self.known.get(&hold).map(|granted| granted.token) {
            Some(Token::One(granted, at)) if granted != told => {
                Err((Conflict::OtherToken { hold, granted, told }, Some(at)))
            }
            _ => Ok(()),
        }
    }

    #[cfg(test)]
    pub(super) fn retained(&self) -> usize {
        self.known.len()
    }

    fn may_know(&self, hold: Hold) -> bool {
        self.known.contains_key(&hold) || self.ended.may_be_evicted(hold)
    }

    /// Returns the state of `hold`, creating it if needed. Fails if it belongs to another lock.
    fn of_lock(&mut self, hold: Hold, lock: LockId, here: Place) -> Result<&mut Granted, Found> {
        let granted = self.known.entry(hold).or_insert_with(|| Granted::new(lock, here));
        if granted.lock != lock {
            return Err((Conflict::TwoLocks { hold, before: granted.lock, now: lock }, Some(granted.first)));
        }
        Ok(granted)
    }

    /// Queues `hold` for eviction if it no longer owns the lock. If the queue overflows, evicts its oldest grant,
    /// unless that has regained ownership.
    fn close_if_over(&mut self, hold: Hold) {
        let Some(granted) = self.known.get_mut(&hold) else { return };
        if granted.is_owned() || std::mem::replace(&mut granted.is_queued, true) {
            return;
        }
        let Some(old) = self.ended.push(hold) else { return };
        let Some(granted) = self.known.get_mut(&old) else { return };
        granted.is_queued = false;
        if !granted.is_owned() {
            self.known.remove(&old);
            self.ended.forget(old);
        }
    }
}

impl Granted {
    fn new(lock: LockId, here: Place) -> Self {
        Granted { lock, first: here, token: Token::Unknown, servers: Vec::new(), is_queued: false }
    }

    fn at(&self, server: NodeId) -> Option<AtServer> {
        self.servers.iter().copied().find(|at| at.server == server)
    }

    fn is_owned(&self) -> bool {
        self.servers.iter().any(|at| at.active_since.is_some())
    }

    fn begin(&mut self, server: NodeId, here: Place) {
        match self.servers.iter_mut().find(|at| at.server == server) {
            Some(at) => {
                at.active_since.get_or_insert(here);
            }
            None => self.servers.push(AtServer { server, active_since: Some(here) }),
        }
    }

    fn stop(&mut self, server: NodeId) {
        match self.servers.iter_mut().find(|at| at.server == server) {
            Some(at) => at.active_since = None,
            None => self.servers.push(AtServer { server, active_since: None }),
        }
    }
}
