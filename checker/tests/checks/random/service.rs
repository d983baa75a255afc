//! Random lock service behaviour, correct or faulty.

use std::collections::BTreeSet;

use fencepost_checker::history::*;

use super::{Dice, Said, Tenancy, World};
use crate::story::{LEASE_MS, MS};

impl World {
    /// Grants a pending or past acquire.
    pub(super) fn grant(&mut self, dice: &mut Dice) {
        let Some(sent) = self.last_sent(F::Acquire, dice) else { return };
        let server = Self::server(dice);
        self.grant_to(&sent.op, server, dice);
    }

    pub(super) fn grant_to(&mut self, op: &Op, server: NodeId, dice: &mut Dice) {
        let (Some(hold), Some(lock)) = (op.hold, op.lock) else { return };
        let token = self.next_token(lock, dice);
        let by = self.by(op, dice);
        let ttl_ns = dice.of(&[Some(LEASE_MS * MS), None, Some(LEASE_MS * MS / 2)]);
        let (worker, executed_ns) = (op.worker, self.now_ns);
        let place = self.tenancies.iter().position(|tenancy| tenancy.hold == hold);
        let tenancy = place.map_or_else(
            || {
                let (servers, ended) = (BTreeSet::new(), BTreeSet::new());
                Tenancy { hold, lock, worker, token, servers, ended, executed_ns }
            },
            |place| self.tenancies.remove(place),
        );
        // A second grant with the same ID does not mint a second token.
        let token = tenancy.token;
        self.record(Event::Grant(Tenure { server, lock, hold, token, ttl_ns, by }));
        let mut tenancy = Tenancy { executed_ns, ..tenancy };
        tenancy.servers.insert(server);
        tenancy.ended.remove(&server);
        self.tenancies.push(tenancy);
        self.say(op.op, Said::Yes(None));
    }

    fn next_token(&mut self, lock: LockId, dice: &mut Dice) -> Option<u64> {
        if self.header.locks[lock.0 as usize].tokens == TokenOrigin::None {
            return None;
        }
        self.tokens += 1;
        let repeated = self.tokens.saturating_sub(1).max(1);
        let fallen = self.tokens.saturating_sub(2).max(1);
        let rising = Some(self.tokens);
        dice.of(&[rising, rising, rising, rising, Some(repeated), Some(fallen), None])
    }

    pub(super) fn renew(&mut self, dice: &mut Dice) {
        let Some(sent) = self.last_sent(F::Renew, dice) else { return };
        self.renew_for(&sent.op, dice);
    }

    /// Extends the requested grant or, without an owner check, the current one.
    pub(super) fn renew_for(&mut self, op: &Op, dice: &mut Dice) {
        let own = self.tenancies.iter().position(|tenancy| Some(tenancy.hold) == op.hold);
        let is_unchecked = dice.rarely(8);
        let place = if is_unchecked { self.owned(dice) } else { own };
        let Some(place) = place else { return };
        let server = Self::server(dice);
        let ttl_ns = dice.of(&[Some(LEASE_MS * MS), None, Some(MS)]);
        let by = self.by(op, dice);
        let now_ns = self.now_ns;
        let tenancy = &mut self.tenancies[place];
        tenancy.servers.insert(server);
        tenancy.ended.remove(&server);
        tenancy.executed_ns = now_ns;
        let (lock, hold) = (tenancy.lock, tenancy.hold);
        self.record(Event::Renew(Tenure { server, lock, hold, token: None, ttl_ns, by }));
        self.say(op.op, Said::Yes(None));
    }

    /// Expires a tenure at its deadline.
    pub(super) fn runs_out(&mut self, dice: &mut Dice) {
        let Some(place) = self.owned(dice) else { return };
        let late_ns = dice.of(&[0, 1, MS]);
        self.run_out(place, late_ns);
    }

    /// Expires all other tenures of a lock.
    pub(super) fn all_run_out(&mut self, lock: Option<LockId>, but: Option<Hold>) {
        for place in 0..self.tenancies.len() {
            let tenancy = &self.tenancies[place];
            if Some(tenancy.lock) == lock && Some(tenancy.hold) != but && !tenancy.servers.is_empty() {
                self.run_out(place, 0);
            }
        }
    }

    fn run_out(&mut self, place: usize, late_ns: u64) {
        let Tenancy { hold, lock, executed_ns, .. } = self.tenancies[place];
        self.now_ns = self.now_ns.max(executed_ns + LEASE_MS * MS + late_ns);
        let servers = std::mem::take(&mut self.tenancies[place].servers);
        for server in servers {
            let cause = EndCause::Expired;
            self.record(Event::End(End { server, lock, hold, cause, by: By::default() }));
            self.tenancies[place].ended.insert(server);
        }
    }

    /// Ends a tenure, for a random cause or a release in flight.
    pub(super) fn end(&mut self, dice: &mut Dice) {
        let cause = dice.of(&[
            EndCause::Forgotten,
            EndCause::Expired,
            EndCause::Clock,
            EndCause::Evicted,
            EndCause::Deleted,
            EndCause::Extended,
            EndCause::Released,
        ]);
        let Some(place) = self.owned(dice) else { return };
        let by = match (cause, dice.last_of(&mut self.sent).map(|sent| sent.op.clone())) {
            (EndCause::Deleted | EndCause::Extended | EndCause::Released, Some(op)) => self.by(&op, dice),
            _ => By::default(),
        };
        self.end_at(place, cause, by);
    }

    /// Releases the named grant or, as a plain delete, the current one.
    pub(super) fn release_for(&mut self, op: &Op, dice: &mut Dice) {
        let owned = |tenancy: &Tenancy| Some(tenancy.hold) == op.hold && !tenancy.servers.is_empty();
        let own = self.tenancies.iter().position(owned);
        let is_plain = dice.rarely(6);
        let by = self.by(op, dice);
        if is_plain {
            let Some(place) = self.owned(dice) else { return };
            self.end_at(place, EndCause::Deleted, by);
        } else {
            let Some(place) = own else { return self.say(op.op, Said::No) };
            self.end_at(place, EndCause::Released, by);
        }
        self.say(op.op, Said::Yes(None));
    }

    fn end_at(&mut self, place: usize, cause: EndCause, by: By) {
        let tenancy = &mut self.tenancies[place];
        let Some(server) = tenancy.servers.pop_first() else { return };
        tenancy.ended.insert(server);
        let (lock, hold) = (tenancy.lock, tenancy.hold);
        self.record(Event::End(End { server, lock, hold, cause, by }));
    }

    /// Returns the causing operation, which not every service records.
    fn by(&self, op: &Op, dice: &mut Dice) -> By {
        let (op, hold) = (Some(op.op), op.hold);
        dice.of(&[
            By { op, hold },
            By { op, hold },
            By { op: None, hold },
            By { op, hold: None },
            By::default(),
        ])
    }

    /// Picks the index of a grant that some server has.
    fn owned(&self, dice: &mut Dice) -> Option<usize> {
        let mut owned: Vec<usize> =
            (0..self.tenancies.len()).filter(|&place| !self.tenancies[place].servers.is_empty()).collect();
        dice.last_of(&mut owned).copied()
    }

    pub(super) fn revive(&mut self, dice: &mut Dice) {
        let ended = |tenancy: &&mut Tenancy| !tenancy.ended.is_empty();
        let Some(tenancy) = self.tenancies.iter_mut().rev().find(ended) else { return };
        let Some(server) = tenancy.ended.pop_first() else { return };
        tenancy.servers.insert(server);
        let (lock, hold, token) = (tenancy.lock, tenancy.hold, tenancy.token);
        let ttl_ns = dice.of(&[Some(LEASE_MS * MS), None]);
        self.record(Event::Revive(Tenure { server, lock, hold, token, ttl_ns, by: By::default() }));
    }

    pub(super) fn authority(&mut self, dice: &mut Dice) {
        let (server, acknowledges) = (Self::server(dice), !dice.rarely(2));
        let Some(tenancy) = dice.last_of(&mut self.tenancies) else { return };
        if acknowledges {
            tenancy.servers.insert(server);
            tenancy.ended.remove(&server);
        } else if tenancy.servers.remove(&server) {
            tenancy.ended.insert(server);
        }
        let (lock, hold) = (tenancy.lock, tenancy.hold);
        self.record(Event::Authority(Authority { server, lock, hold, acknowledges }));
    }

    pub(super) fn block(&mut self, dice: &mut Dice) {
        let (server, lock) = (Self::server(dice), self.lock(dice));
        let blocked = !dice.rarely(2);
        self.record(Event::Block(Block { server, lock, blocked }));
    }
}
