//! The debit lists of a history, interned in a prefix tree so that comparing two costs only their difference.

use rustc_hash::FxHashMap;

use super::compact::{self, ELLIPSIS, LONGEST};
use super::{DebitId, Event, Header, Value};

/// An interned list. Equal lists have equal IDs, and the default is the empty list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListId(pub(crate) usize);

const EMPTY: ListId = ListId(0);

#[derive(Debug)]
pub(crate) struct DebitLists {
    /// Indexed by [`ListId`]. A parent precedes its children.
    nodes: Vec<Node>,
    /// The children after the first of each node. Few nodes have any.
    branches: FxHashMap<(usize, DebitId), ListId>,
    /// The list of the write that added each debit, or `None` if the format has no abbreviations.
    written: Option<FxHashMap<DebitId, ListId>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Node {
    parent: ListId,
    last: DebitId,
    /// [`EMPTY`] for a leaf.
    first_child: ListId,
}

/// The remainders of two lists after their common prefix, in list order.
#[derive(Debug, Default)]
pub(crate) struct Difference {
    pub(crate) removed: Vec<DebitId>,
    pub(crate) added: Vec<DebitId>,
}

impl DebitLists {
    pub(crate) fn new(header: &Header) -> Self {
        DebitLists {
            nodes: vec![Node::default()],
            branches: FxHashMap::default(),
            written: (header.schema == compact::SCHEMA).then(FxHashMap::default),
        }
    }

    /// Interns the list in the next event, if it has one. Later abbreviations can refer to it.
    pub(crate) fn observe(&mut self, event: &Event) -> Option<ListId> {
        let list = self.intern(compact::debits_of(event)?);
        if let (Some(written), Some(Value::Write(write))) = (&mut self.written, compact::value_of(event)) {
            written.entry(write.debit.id).or_insert(list);
        }
        Some(list)
    }

    /// Interns a list. An abbreviation that refers to no write is taken literally, so it has a phantom debit.
    pub(crate) fn intern(&mut self, debits: &[DebitId]) -> ListId {
        let (start, rest) = self.resolve(debits).unwrap_or((EMPTY, debits));
        rest.iter().fold(start, |list, &debit| self.append(list, debit))
    }

    /// Splits a valid abbreviation into the list that it refers to and the debits that follow.
    pub(crate) fn resolve<'a>(&self, debits: &'a [DebitId]) -> Option<(ListId, &'a [DebitId])> {
        let (debit, rest) = compact::tail(debits)?.split_first()?;
        Some((*self.written.as_ref()?.get(debit)?, rest))
    }

    /// Returns the abbreviation of a list that is long and extends an earlier write by one debit.
    pub(crate) fn abbreviate(&mut self, debits: &[DebitId]) -> Option<Vec<DebitId>> {
        let &[previous, last] = debits.last_chunk().filter(|_| debits.len() > LONGEST)?;
        let short = vec![ELLIPSIS, previous, last];
        (self.intern(&short) == self.intern(debits)).then_some(short)
    }

    /// Returns the ID of `list` followed by `debit`.
    pub(crate) fn append(&mut self, list: ListId, debit: DebitId) -> ListId {
        let (new, first) = (ListId(self.nodes.len()), self.nodes[list.0].first_child);
        let child = if first == EMPTY {
            self.nodes[list.0].first_child = new;
            new
        } else if self.nodes[first.0].last == debit {
            first
        } else {
            *self.branches.entry((list.0, debit)).or_insert(new)
        };
        if child == new {
            self.nodes.push(Node { parent: list, last: debit, first_child: EMPTY });
        }
        child
    }

    /// Walks up the tree from both lists to their common prefix.
    pub(crate) fn difference(&self, mut from: ListId, mut to: ListId) -> Difference {
        let Difference { mut removed, mut added } = Difference::default();
        while from != to {
            // A parent precedes its children, so the larger ID cannot be that prefix.
            let (later, debits) = if from > to { (&mut from, &mut removed) } else { (&mut to, &mut added) };
            debits.push(self.nodes[later.0].last);
            *later = self.nodes[later.0].parent;
        }
        removed.reverse();
        added.reverse();
        Difference { removed, added }
    }

    /// Returns `list` without its last debit if that is `debit`, and unchanged otherwise.
    pub(crate) fn without_last(&self, list: ListId, debit: DebitId) -> ListId {
        if self.nodes[list.0].last == debit { self.nodes[list.0].parent } else { list }
    }

    pub(crate) fn to_vec(&self, list: ListId) -> Vec<DebitId> {
        self.difference(EMPTY, list).added
    }
}

/// A changing list, indexed by debit.
#[derive(Clone, Debug, Default)]
pub(crate) struct IndexedList {
    id: ListId,
    len: usize,
    /// The position of each debit's first occurrence.
    positions: FxHashMap<DebitId, usize>,
}

impl IndexedList {
    pub(crate) fn id(&self) -> ListId {
        self.id
    }

    pub(crate) fn position(&self, debit: DebitId) -> Option<usize> {
        self.positions.get(&debit).copied()
    }

    pub(crate) fn contains(&self, debit: DebitId) -> bool {
        self.positions.contains_key(&debit)
    }

    /// Changes the list to `to`. A debit that moved is both removed and added.
    pub(crate) fn change_to(&mut self, to: ListId, lists: &DebitLists) -> Difference {
        let difference = lists.difference(std::mem::replace(&mut self.id, to), to);
        self.len -= difference.removed.len();
        for debit in &difference.removed {
            // A repeated debit stays if its first occurrence is in the common prefix.
            if self.position(*debit) >= Some(self.len) {
                self.positions.remove(debit);
            }
        }
        for debit in &difference.added {
            self.positions.entry(*debit).or_insert(self.len);
            self.len += 1;
        }
        difference
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_indexed_list_behaves_like_a_vector(steps in vec(vec((0..3u64).prop_map(DebitId), 0..6), 0..20)) {
            let mut lists = DebitLists { nodes: vec![Node::default()], branches: FxHashMap::default(), written: None };
            let (mut indexed, mut before) = (IndexedList::default(), Vec::new());
            for now in steps {
                let id = lists.intern(&now);
                prop_assert_eq!(id == indexed.id(), now == before);
                let Difference { removed, added } = indexed.change_to(id, &lists);
                let common = before.iter().zip(&now).take_while(|(a, b)| a == b).count();
                prop_assert_eq!((&removed[..], &added[..]), (&before[common..], &now[common..]));
                for debit in (0..3).map(DebitId) {
                    prop_assert_eq!(indexed.position(debit), now.iter().position(|other| *other == debit));
                }
                before = now;
            }
        }
    }
}
