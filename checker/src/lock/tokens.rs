//! Checks that the fencing tokens of one lock increase, both as granted and as returned to workers.
//!
//! The first check counts token faults, and compares tokens by *rank*, the position of their grant in true grant
//! order. The second is guarantee 2. It is weaker, because concurrent acquires may get their tokens in any order.

use std::collections::BTreeSet;

use crate::history::{Hold, OpId};

/// Maximum number of out-of-order tokens tracked individually. Beyond this, they are folded into their
/// maximum.
const MAX_OUT_OF_ORDER: usize = 256;

/// The tokens of one lock.
#[derive(Debug, Default)]
pub(crate) struct Tokens {
    /// Grants whose token does not exceed the tokens of all earlier grants.
    pub(crate) faults: u64,
    /// Whether a returned token repeats, or is not larger than one returned before its acquire was invoked.
    pub(crate) is_broken: bool,
    /// Number of tokens returned to workers.
    pub(crate) returned: u64,

    /// The highest token among the grants whose token is settled.
    highest_granted: Option<u64>,
    /// Grants whose token will only be known from the response, as `(rank, hold)`.
    unknown: Vec<(u64, Hold)>,
    /// Tokens learnt while a grant of lower rank still had none, as `(rank, token)`.
    out_of_order: Vec<(u64, u64)>,

    /// Pending acquires, each with its *floor*: the highest token returned before its invocation.
    open: Vec<(OpId, Option<u64>)>,
    highest_returned: Option<u64>,
    /// Returned tokens above the floor of some pending acquire. Only these could repeat without failing the
    /// floor check.
    recent: BTreeSet<u64>,
}

impl Tokens {
    /// Records a grant and the token minted with it, if any. The caller must skip re-entrant grants that
    /// reuse the holder's token.
    pub(crate) fn granted(&mut self, hold: Hold, rank: u64, token: Option<u64>) {
        match token {
            Some(token) => self.place(rank, token),
            None => self.unknown.push((rank, hold)),
        }
    }

    /// Records that an acquire has won the lock again before it responded. The token that it returns belongs to this
    /// grant.
    pub(crate) fn granted_again(&mut self, hold: Hold, rank: u64) {
        if let Some((known_rank, _)) = self.unknown.iter_mut().find(|(_, other)| *other == hold) {
            *known_rank = rank;
            self.settle();
        }
    }

    /// Stops waiting for the token of an evicted grant.
    pub(crate) fn forget(&mut self, hold: Hold) {
        self.unknown.retain(|&(_, other)| other != hold);
        self.settle();
    }

    pub(crate) fn start_acquire(&mut self, op: OpId) {
        self.open.push((op, self.highest_returned));
    }

    /// Records the completion of an acquire and checks the token it returned, if any.
    pub(crate) fn complete_acquire(&mut self, op: OpId, hold: Option<Hold>, token: Option<u64>) {
        let position = self.open.iter().position(|&(other, _)| other == op);
        let acquire = position.map(|at| self.open.swap_remove(at));
        if let (Some(token), Some((_, floor))) = (token, acquire) {
            self.returned += 1;
            self.is_broken |= floor.is_some_and(|floor| token <= floor) || self.recent.contains(&token);
            self.highest_returned = self.highest_returned.max(Some(token));
            self.recent.insert(token);
        }
        let unknown = self.unknown.iter().position(|&(_, other)| Some(other) == hold);
        if let Some(at) = unknown {
            // If the response has no token, the grant will never have one.
            let (rank, _) = self.unknown.swap_remove(at);
            if let Some(token) = token {
                self.place(rank, token);
            }
            self.settle();
        }
        self.prune_recent();
    }

    /// Drops the tokens that no pending acquire could return again without failing the check of its floor.
    fn prune_recent(&mut self) {
        match self.open.iter().map(|&(_, floor)| floor).min() {
            None => self.recent.clear(),
            Some(None) => {}
            Some(Some(floor)) => {
                while self.recent.first().is_some_and(|&lowest| lowest <= floor) {
                    self.recent.pop_first();
                }
            }
        }
    }

    /// Compares a token with those of earlier and of later grants.
    fn place(&mut self, rank: u64, token: u64) {
        let is_misordered = |&(other_rank, other_token): &(u64, u64)| {
            if other_rank < rank { token <= other_token } else { token >= other_token }
        };
        let is_fault = self.highest_granted.is_some_and(|highest| token <= highest)
            || self.out_of_order.iter().any(is_misordered);
        self.faults += u64::from(is_fault);
        self.out_of_order.push((rank, token));
        self.settle();
    }

    /// Folds tokens into `highest_granted` once no grant of lower rank is waiting for its token.
    fn settle(&mut self) {
        let mut first_unknown = self.unknown.iter().map(|&(rank, _)| rank).min().unwrap_or(u64::MAX);
        if self.out_of_order.len() > MAX_OUT_OF_ORDER {
            first_unknown = u64::MAX;
        }
        for (_, token) in self.out_of_order.extract_if(.., |&mut (rank, _)| rank < first_unknown) {
            self.highest_granted = self.highest_granted.max(Some(token));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn falling_and_equal_tokens_are_faults() {
        let mut tokens = Tokens::default();
        for (rank, token) in [1, 2, 1, 2, 3].into_iter().enumerate() {
            tokens.granted(Hold(rank as u64), rank as u64, Some(token));
        }
        assert_eq!(tokens.faults, 2);
    }

    #[test]
    fn a_token_that_is_fetched_late_is_compared_in_grant_order() {
        let mut tokens = Tokens::default();
        tokens.granted(Hold(1), 1, None);
        tokens.granted(Hold(2), 2, None);
        tokens.start_acquire(OpId(1));
        tokens.start_acquire(OpId(2));
        tokens.complete_acquire(OpId(2), Some(Hold(2)), Some(10));
        tokens.complete_acquire(OpId(1), Some(Hold(1)), Some(11));
        assert_eq!(tokens.faults, 1, "the older grant has the larger token");
        assert!(!tokens.is_broken, "the acquires were concurrent");
    }

    #[test]
    fn the_token_of_an_acquire_that_won_twice_is_compared_with_its_second_grant() {
        for (token, faults) in [(11, 0), (9, 1)] {
            let mut tokens = Tokens::default();
            tokens.start_acquire(OpId(1));
            tokens.granted(Hold(1), 1, None);
            tokens.granted(Hold(2), 2, Some(10));
            tokens.granted_again(Hold(1), 3);
            tokens.complete_acquire(OpId(1), Some(Hold(1)), Some(token));
            assert_eq!(tokens.faults, faults, "{token}");
        }
    }

    #[test]
    fn a_returned_token_must_exceed_what_was_returned_before_it_was_asked_for() {
        let mut tokens = Tokens::default();
        tokens.start_acquire(OpId(1));
        tokens.complete_acquire(OpId(1), Some(Hold(1)), Some(5));
        tokens.start_acquire(OpId(2));
        tokens.complete_acquire(OpId(2), Some(Hold(2)), Some(5));
        assert!(tokens.is_broken);
    }

    #[test]
    fn a_token_returned_twice_at_the_same_time_is_broken() {
        let mut tokens = Tokens::default();
        tokens.start_acquire(OpId(1));
        tokens.start_acquire(OpId(2));
        tokens.complete_acquire(OpId(1), Some(Hold(1)), Some(5));
        tokens.complete_acquire(OpId(2), Some(Hold(2)), Some(5));
        assert!(tokens.is_broken);
    }

    #[test]
    fn what_was_returned_meanwhile_is_not_returned_again() {
        let mut tokens = Tokens::default();
        for (op, token) in [(1, 5), (2, 7), (3, 7)] {
            tokens.start_acquire(OpId(op));
            if op == 1 {
                tokens.complete_acquire(OpId(1), Some(Hold(1)), Some(token));
            }
        }
        tokens.complete_acquire(OpId(2), Some(Hold(2)), Some(7));
        assert!(!tokens.is_broken);
        tokens.complete_acquire(OpId(3), Some(Hold(3)), Some(7));
        assert!(tokens.is_broken, "7 exceeds 5, but is a duplicate");
    }

    #[test]
    fn tokens_are_compared_by_rank_while_an_earlier_one_is_not_known() {
        for (first, later, faults) in [(10, 11, 0), (10, 10, 1), (10, 9, 1)] {
            let mut tokens = Tokens::default();
            tokens.granted(Hold(0), 0, None);
            tokens.granted(Hold(1), 1, Some(first));
            tokens.granted(Hold(2), 2, Some(later));
            assert_eq!(tokens.faults, faults, "{first}, then {later}");
        }
    }

    #[test]
    fn an_unknown_token_prevents_folding_until_its_grant_is_evicted() {
        let mut tokens = Tokens::default();
        for hold in [0, 1] {
            tokens.granted(Hold(hold), hold, None);
        }
        tokens.granted(Hold(2), 2, Some(5));
        assert_eq!((tokens.unknown.len(), tokens.out_of_order.len()), (2, 1));
        tokens.forget(Hold(1));
        assert_eq!(
            (&tokens.unknown[..], tokens.out_of_order.len()),
            (&[(0, Hold(0))][..], 1),
            "0 may still have one"
        );
        tokens.forget(Hold(0));
        assert_eq!((tokens.unknown.len(), tokens.out_of_order.len()), (0, 0));
        tokens.granted(Hold(3), 3, Some(5));
        assert_eq!(tokens.faults, 1, "compacted grants are compared too");
    }

    #[test]
    fn only_what_comes_before_every_unknown_token_is_folded() {
        let mut tokens = Tokens::default();
        for (rank, token) in [(0, None), (1, Some(5)), (2, None), (3, Some(9))] {
            tokens.granted(Hold(rank), rank, token);
        }
        tokens.forget(Hold(0));
        assert_eq!((tokens.highest_granted, &tokens.out_of_order[..]), (Some(5), &[(3, 9)][..]));
        tokens.complete_acquire(OpId(2), Some(Hold(2)), Some(6));
        assert_eq!(tokens.faults, 0, "5, 6, 9");
    }

    #[test]
    fn out_of_order_tokens_are_bounded() {
        let mut tokens = Tokens::default();
        tokens.granted(Hold(0), 0, None);
        for rank in 1..=MAX_OUT_OF_ORDER as u64 {
            tokens.granted(Hold(rank), rank, Some(rank));
        }
        assert_eq!(tokens.out_of_order.len(), MAX_OUT_OF_ORDER);
        tokens.granted(Hold(1_000), 1_000, Some(1_000));
        assert_eq!((tokens.out_of_order.len(), tokens.faults), (0, 0));
    }
}
