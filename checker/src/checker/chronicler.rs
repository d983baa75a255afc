//! Builds a [`Chronicle`] by comparing the checker's state before and after each entry.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::Checker;
use crate::chronicle::{BeliefEnd, Believed, Booking, Chronicle, GrantFate, Owned};
use crate::data::debit_of;
use crate::evidence::grants::Slot;
use crate::evidence::moment::Moment;
use crate::history::debit_lists::IndexedList;
use crate::history::{Apply, Debit, DebitId, EndCause, Entry, Event, F, Header, Hold, ResourceId, WorkerId};

/// A checker paired with a copy of its state before the current entry.
struct Chronicler {
    checker: Checker,
    grants: FxHashMap<Hold, GrantFate>,
    /// The indices of the locks that may have an owner or a believer. A batch has thousands of others.
    active: BTreeSet<usize>,
    owners: Vec<Hold>,
    believers: Vec<(Hold, WorkerId)>,
    /// The previous contents of each ledger.
    ledgers: Vec<IndexedList>,
    /// The moment at which each debit was last removed from its ledger.
    gone: FxHashMap<DebitId, Moment>,
    chronicle: Chronicle,
}

impl Chronicle {
    /// Builds the chronicle of a history. If that is inconsistent, rely only on the entries before the
    /// first contradiction.
    pub fn of<'a>(header: &Header, entries: impl IntoIterator<Item = &'a Entry>) -> Chronicle {
        let mut chronicler = Chronicler {
            checker: Checker::new(header),
            grants: FxHashMap::default(),
            active: BTreeSet::new(),
            owners: Vec::new(),
            believers: Vec::new(),
            ledgers: vec![IndexedList::default(); header.resources.len()],
            gone: FxHashMap::default(),
            chronicle: Chronicle::default(),
        };
        for entry in entries {
            chronicler.take(entry);
        }
        chronicler.finish()
    }
}

impl Chronicler {
    fn take(&mut self, entry: &Entry) {
        self.checker.push(entry);
        let at = Moment::of(entry);
        self.note_active(&entry.event);
        self.note_owners(at);
        self.note_believers(&entry.event, at);
        match &entry.event {
            Event::Apply(apply) => self.note_booking(apply, at),
            Event::Recover(recover) => _ = self.note_ledger(recover.resource, at),
            _ => {}
        }
    }

    fn note_active(&mut self, event: &Event) {
        let locks = &self.checker.locks;
        let named = match event {
            Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => Some(tenure.lock),
            Event::Authority(authority) => Some(authority.lock),
            Event::Believe(belief) => Some(belief.lock),
            Event::Ok(op) if matches!(op.f, F::Acquire | F::Renew) => op.lock,
            _ => return,
        };
        self.active.extend(named.map_or(0..locks.len(), |lock| lock.0 as usize..lock.0 as usize + 1));
        self.active.retain(|&lock| {
            locks.get(lock).is_some_and(|views| {
                !views.owners.current().is_empty() || !views.believers.current().is_empty()
            })
        });
    }

    fn note_owners(&mut self, at: Moment) {
        let owners = self.active.iter().flat_map(|&lock| self.checker.locks[lock].owners.current());
        let now: Vec<Hold> = owners.map(|&slot| self.checker.grants[slot].hold).collect();
        for hold in self.owners.iter().filter(|hold| !now.contains(hold)) {
            let ended = self.checker.grants.find(*hold).and_then(|grant| grant.ended);
            let cause = ended.map_or(EndCause::Forgotten, |(_, cause)| cause);
            if let Some(owned) = self.grants.get_mut(hold).and_then(|grant| grant.owned.last_mut()) {
                owned.to = Some((at, cause));
            }
        }
        for &hold in &now {
            let is_new = !self.owners.contains(&hold);
            if let Some(grant) = self.fate(hold, at).filter(|_| is_new) {
                grant.owned.push(Owned { from: at, to: None });
            }
        }
        self.owners = now;
    }

    fn note_believers(&mut self, event: &Event, at: Moment) {
        let hold = |slot: Slot| self.checker.grants[slot].hold;
        let believers = self.active.iter().flat_map(|&lock| self.checker.locks[lock].believers.current());
        let now: Vec<(Hold, WorkerId)> =
            believers.map(|believer| (hold(believer.slot), believer.worker)).collect();
        let how = match event {
            Event::Cease(cease) => BeliefEnd::Ceases(cease.reason),
            Event::Nemesis(_) => BeliefEnd::Dies,
            _ => BeliefEnd::GivesBack,
        };
        for &(hold, worker) in self.believers.iter().filter(|believer| !now.contains(believer)) {
            let grant = self.grants.get_mut(&hold);
            if let Some(believed) = grant.and_then(|grant| grant.last_belief(worker)) {
                believed.to = Some((at, how));
            }
        }
        for &(hold, worker) in &now {
            let is_new = !self.believers.contains(&(hold, worker));
            let holding = self.checker.grants.find(hold).and_then(|grant| grant.holding(worker));
            let learnt = holding.and_then(|holding| holding.learnt).map(|(learnt, _)| learnt);
            let Some(grant) = self.fate(hold, at) else { continue };
            if is_new {
                let is_concluded = matches!(event, Event::Believe(_));
                grant.believed.push(Believed { worker, from: at, is_concluded, learnt, to: None });
            } else if let Some(believed) = grant.last_belief(worker) {
                believed.learnt = learnt;
            }
        }
        self.believers = now;
    }

    /// Returns the record of a live grant, updated with its current worker and token.
    fn fate(&mut self, hold: Hold, at: Moment) -> Option<&mut GrantFate> {
        let grant = self.checker.grants.find(hold)?;
        let (lock, worker, token) = (grant.lock?, grant.worker, grant.token);
        let new =
            || GrantFate { hold, lock, worker, tokens: Vec::new(), owned: Vec::new(), believed: Vec::new() };
        let fate = self.grants.entry(hold).or_insert_with(new);
        fate.worker = worker;
        let known = fate.tokens.last().map(|&(_, token)| token);
        fate.tokens.extend(token.filter(|_| token != known).map(|token| (at, token)));
        Some(fate)
    }

    fn note_booking(&mut self, apply: &Apply, at: Moment) {
        let Some(debit) = apply.value.as_ref().and_then(debit_of) else { return };
        let settled_by = self.settled_by(apply.resource, debit);
        let Some((gone, mut back)) = self.note_ledger(apply.resource, at) else { return };
        back.retain(|&id| id != debit.id);
        let balance = self.checker.data.balance_of(apply.resource);
        self.chronicle.bookings.insert(at.index, Booking { balance, gone, back, settled_by });
    }

    /// Returns the first debit in the ledger that had already settled the invoice of `debit`.
    fn settled_by(&self, resource: ResourceId, debit: Debit) -> Option<DebitId> {
        let others = self.checker.data.debits_for(resource, debit.invoice).filter(|&id| id != debit.id);
        let before = self.ledgers.get(resource.0 as usize)?;
        others.filter(|&id| before.contains(id)).min_by_key(|&id| before.position(id))
    }

    /// Updates the copy of a ledger and returns the debits that were `(removed, restored)`.
    fn note_ledger(&mut self, resource: ResourceId, at: Moment) -> Option<(Vec<DebitId>, Vec<DebitId>)> {
        let ledger = self.ledgers.get_mut(resource.0 as usize)?;
        let (lists, now) = (&self.checker.data.lists, self.checker.data.debits_in(resource));
        let mut back = lists.difference(ledger.id(), now).added;
        back.retain(|&id| !ledger.contains(id) && self.gone.contains_key(&id));
        let mut gone = ledger.change_to(now, lists).removed;
        gone.retain(|&id| !ledger.contains(id));
        self.gone.extend(gone.iter().map(|&id| (id, at)));
        gone.sort_unstable();
        back.sort_unstable();
        Some((gone, back))
    }

    fn finish(self) -> Chronicle {
        let Chronicler { checker, grants, gone, mut chronicle, .. } = self;
        chronicle.set_grants(grants.into_values().collect());
        let resources = (0..).map(ResourceId).take(checker.header.resources.len());
        chronicle.accounts = resources.filter_map(|resource| checker.data.account(resource)).collect();
        chronicle.debits = checker.data.debits(&gone).map(|fate| (fate.debit.id, fate)).collect();
        chronicle
    }
}
