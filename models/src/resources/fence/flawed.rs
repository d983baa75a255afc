//! Flawed variants of the `token` fence.
//!
//! That fence is safe only if it persists the highest token, does so before a read returns, and orders
//! requests with the same token. Each variant drops one of these conditions. The fourth, unique tokens, is up
//! to the lock.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::token::TokenFence;
use super::{Fence, FenceInfo, Memory, Proof};

/// The condition that a variant violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    Volatile,
    LazyPersistence,
    Unordered,
}

struct Flawed(Flaw);

pub(super) const IN_MEMORY: FenceInfo = FenceInfo {
    name: "token-in-memory",
    mode: FenceMode::TokenInMemory,
    summary: "checks tokens, with a bug: a restart loses the highest token",
    rule: "has a fence with a bug (fence token-in-memory): reads and writes carry a token, and it \
           rejects any token below the highest it has seen. But it keeps that token only in memory, so a \
           restart loses it",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::Volatile)),
};

pub(super) const LAZY: FenceInfo = FenceInfo {
    name: "token-lazy",
    mode: FenceMode::TokenLazy,
    summary: "checks tokens, with a bug: a read returns before its token is durable",
    rule: "has a fence with a bug (fence token-lazy): reads and writes carry a token, and it rejects \
           any token below the highest it has seen. But a read's token becomes durable only with the next \
           {act}, so an earlier crash loses it",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::LazyPersistence)),
};

pub(super) const UNNUMBERED: FenceInfo = FenceInfo {
    name: "token-unnumbered",
    mode: FenceMode::TokenUnnumbered,
    summary: "checks tokens, but not the order within one: unsafe if a holder writes twice",
    rule: "has a fence (fence token-unnumbered): reads and writes carry a token, and it rejects any \
           token below the highest it has seen. It cannot order two requests with the same token",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::Unordered)),
};

impl Flawed {
    /// Clears the sequence number if this variant ignores it.
    fn mask(&self, proof: Proof) -> Proof {
        if self.0 == Flaw::Unordered { Proof { serial: 0, ..proof } } else { proof }
    }
}

impl Fence for Flawed {
    fn admit_read(&self, memory: &mut Memory, proof: Proof) -> Result<(), RefuseReason> {
        TokenFence.admit_read(memory, self.mask(proof))
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, version: u64) -> Result<(), RefuseReason> {
        TokenFence.admit_write(memory, self.mask(proof), version)
    }

    fn persists_reads(&self) -> bool {
        self.0 != Flaw::LazyPersistence
    }

    fn recovers(&self, stored: Memory) -> Memory {
        if self.0 == Flaw::Volatile { Memory { highest_token: None, serial: 0, ..stored } } else { stored }
    }
}
