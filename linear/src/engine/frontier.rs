//! The search frontier: no configuration in it dominates another.
//!
//! Two configurations share a *key* if they differ only in the indeterminate operations they have consumed.
//! One then dominates the other if it has consumed a subset, because it allows every continuation of the
//! other.

use rustc_hash::FxHashMap;

/// Up to this many entries, a linear scan is faster than a hash lookup.
const SCAN_LIMIT: usize = 12;

const NONE: u32 = u32::MAX;

/// A model state and the set of pending operations that are already linearized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Configuration<const W: usize> {
    pub(super) state: u32,
    /// A bitset: first the slots of operations with a known outcome, then the indeterminate operations.
    pub(super) linearized: [u64; W],
    /// The last node of the linearization that led here, if the search records paths.
    pub(super) path: u32,
}

impl<const W: usize> Configuration<W> {
    pub(super) fn has(&self, bit: usize) -> bool {
        self.linearized[bit / 64] >> (bit % 64) & 1 == 1
    }

    pub(super) fn with(mut self, bit: usize) -> Self {
        self.linearized[bit / 64] |= 1 << (bit % 64);
        self
    }

    pub(super) fn without(mut self, bit: usize) -> Self {
        self.linearized[bit / 64] &= !(1 << (bit % 64));
        self
    }
}

#[derive(Clone, Copy, Debug)]
struct Entry<const W: usize> {
    configuration: Configuration<W>,
    /// Index of the next older entry with the same key, or `NONE`.
    next: u32,
    /// Whether a later entry dominates this one. It stays in place, because `next` and `heads` hold indices.
    is_dominated: bool,
}

/// A set of configurations, pruned by dominance.
#[derive(Debug)]
pub(super) struct Frontier<const W: usize> {
    /// Mask of the bits that belong to operations with a known outcome.
    slot_mask: [u64; W],
    entries: Vec<Entry<W>>,
    /// The newest entry for each key. Empty until the frontier exceeds `SCAN_LIMIT`.
    heads: FxHashMap<(u32, [u64; W]), u32>,
}

impl<const W: usize> Frontier<W> {
    pub(super) fn new(slots: usize) -> Self {
        let mut slot_mask = [0; W];
        (0..slots).for_each(|bit| slot_mask[bit / 64] |= 1 << (bit % 64));
        Frontier { slot_mask, entries: Vec::new(), heads: FxHashMap::default() }
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
        self.heads.clear();
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.entries.capacity() * size_of::<Entry<W>>() + self.heads.capacity() * (8 * W + 12)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Configuration<W>> {
        self.entries.iter().filter(|entry| !entry.is_dominated).map(|entry| &entry.configuration)
    }

    /// Modifies every configuration. Keys may change, so an indexed frontier is rebuilt.
    pub(super) fn update(&mut self, mut update: impl FnMut(&mut Configuration<W>)) {
        self.entries.iter_mut().for_each(|entry| update(&mut entry.configuration));
        if self.entries.len() > SCAN_LIMIT {
            let all: Vec<Configuration<W>> = self.iter().copied().collect();
            self.clear();
            for configuration in all {
                self.insert(configuration);
            }
        }
    }

    fn key(&self, configuration: &Configuration<W>) -> (u32, [u64; W]) {
        let mut linearized = configuration.linearized;
        linearized.iter_mut().zip(self.slot_mask).for_each(|(word, mask)| *word &= mask);
        (configuration.state, linearized)
    }

    /// Inserts `new` unless an entry dominates it. Returns `true` if it was inserted.
    pub(super) fn insert(&mut self, new: Configuration<W>) -> bool {
        let key = self.key(&new);
        let is_small = self.entries.len() < SCAN_LIMIT;
        let mut next = NONE;
        if is_small {
            for index in 0..self.entries.len() {
                if self.key(&self.entries[index].configuration) == key && !self.prune_against(index, &new) {
                    return false;
                }
            }
        } else {
            if self.heads.is_empty() {
                self.build_index();
            }
            next = self.heads.get(&key).copied().unwrap_or(NONE);
            let mut index = next;
            while index != NONE {
                if !self.prune_against(index as usize, &new) {
                    return false;
                }
                index = self.entries[index as usize].next;
            }
            self.heads.insert(key, self.entries.len() as u32);
        }
        self.entries.push(Entry { configuration: new, next, is_dominated: false });
        true
    }

    /// Compares `new` with an entry that has the same key, and marks the entry if `new` dominates it. Returns
    /// `false` if the entry equals or dominates `new`.
    fn prune_against(&mut self, index: usize, new: &Configuration<W>) -> bool {
        let entry = &mut self.entries[index];
        if entry.is_dominated {
            return true;
        }
        let old = &entry.configuration.linearized;
        if old.iter().zip(&new.linearized).all(|(old, new)| old & !new == 0) {
            return false;
        }
        entry.is_dominated = new.linearized.iter().zip(old).all(|(new, old)| new & !old == 0);
        true
    }

    fn build_index(&mut self) {
        for index in 0..self.entries.len() {
            let key = self.key(&self.entries[index].configuration);
            self.entries[index].next = self.heads.insert(key, index as u32).unwrap_or(NONE);
        }
    }
}
