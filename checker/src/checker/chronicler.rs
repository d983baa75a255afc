//! Builds a [`Chronicle`] by comparing the checker's state before and after each entry.

use rustc_hash::{FxHashMap, FxHashSet};

use super::Checker;
use crate::chronicle::{BeliefEnd, Believed, Booking, Chronicle, GrantFate, Owned};
use crate::data::debit_of;
use crate::evidence::grants::Slot;
use crate::evidence::moment::Moment;
use crate::history::{Apply, Debit, DebitId, EndCause, Entry, Event, Header, Hold, ResourceId, WorkerId};

/// A checker paired with a copy of its state before the current entry.
struct Chronicler {
    checker: Checker,
    grants: FxHashMap<Hold, GrantFate>,
    owners: Vec<Hold>,
    believers: Vec<(Hold, WorkerId)>,
    /// The previous contents of each ledger.
    ledgers: Vec<Vec<DebitId>>,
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
            owners: Vec::new(),
            believers: Vec::new(),
            ledgers: vec![Vec::new(); header.resources.len()],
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
        self.note_owners(at);
        self.note_believers(&entry.event, at);
        match &entry.event {
            Event::Apply(apply) => self.note_booking(apply, at),
            Event::Recover(recover) => _ = self.note_ledger(recover.resource, at),
            _ => {}
        }
    }

    fn note_owners(&mut self, at: Moment) {
        let owners = self.checker.locks.iter().flat_map(|views| views.owners.current());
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
        let believers = self.checker.locks.iter().flat_map(|views| views.believers.current());
        let now: Vec<(Hold, WorkerId)> = believers.map(|it| (hold(it.slot), it.worker)).collect();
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
        let balance = self.checker.data.account(apply.resource).map_or(0, |account| account.balance);
        self.chronicle.bookings.insert(at.index, Booking { balance, gone, back, settled_by });
    }

    /// Returns the first debit in the ledger that had already settled the invoice of `debit`.
    fn settled_by(&self, resource: ResourceId, debit: Debit) -> Option<DebitId> {
        let others = self.checker.data.debits_for(resource, debit.invoice).filter(|&id| id != debit.id);
        let others: Vec<DebitId> = others.collect();
        let before = self.ledgers.get(resource.0 as usize).filter(|_| !others.is_empty())?;
        before.iter().copied().find(|id| others.contains(id))
    }

    /// Updates the copy of a ledger and returns the debits that were `(removed, restored)`.
    fn note_ledger(&mut self, resource: ResourceId, at: Moment) -> Option<(Vec<DebitId>, Vec<DebitId>)> {
        let before = self.ledgers.get_mut(resource.0 as usize)?;
        let now = self.checker.data.debits_in(resource);
        let had_gone = |id: &DebitId| self.gone.contains_key(id);
        let (mut gone, mut back) = (Vec::new(), Vec::new());
        if let Some(added) = now.strip_prefix(before.as_slice()) {
            back.extend(added.iter().copied().filter(had_gone));
        } else {
            let was_there: FxHashSet<DebitId> = before.iter().copied().collect();
            let is_there: FxHashSet<DebitId> = now.iter().copied().collect();
            back.extend(now.iter().copied().filter(|id| !was_there.contains(id) && had_gone(id)));
            gone.extend(before.iter().copied().filter(|id| !is_there.contains(id)));
        }
        *before = now.to_vec();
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
