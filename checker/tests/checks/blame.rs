//! Blame attribution, and the faults that excuse a holder.
//!
//! In most histories, *A* acquires at 0 s with a 10 s lease, and *B* acquires at 11 s.

mod client;
mod clock;
mod delay;
mod flight;
mod pause;
mod resource;
mod root;
mod service;
mod sets;
mod total;

use fencepost_checker::history::*;

use crate::story::*;

/// *A* believes until `until`, and *B* has the lock from 11 s on.
pub fn overstayer(until: u64) -> Story {
    let mut story = Story::passed_to_b();
    story.checks(until, A, 1, false);
    story.ceases(until, A, 1);
    story
}

pub fn cut(story: &mut Story, from: u64, until: u64, peer: NodeId) {
    let (a, b) = (node_of(A), peer);
    story.nemesis(from, Nemesis::Cut { from: a, to: b });
    story.nemesis(until, Nemesis::Heal { from: a, to: b });
}
