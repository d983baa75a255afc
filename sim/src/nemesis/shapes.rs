//! Partition topologies.
//!
//! The shapes follow `jepsen.nemesis`: `split-one`, `bisect`, `bridge` and `majorities-ring`.

use crate::fault::Shape;
use crate::ids::NodeId;
use crate::rng::RngStream;

/// Returns the directed links that a partition cuts.
pub(super) fn cuts(shape: Shape, group: &[NodeId], stream: &mut RngStream) -> Vec<(NodeId, NodeId)> {
    let mut order = group.to_vec();
    stream.shuffle(&mut order);
    match shape {
        Shape::One => between(&order[..order.len().min(1)], order.get(1..).unwrap_or_default()),
        Shape::Halves => {
            let (minority, majority) = order.split_at(order.len() / 2);
            between(minority, majority)
        }
        Shape::Bridge => {
            let (minority, majority) = order.split_at(order.len() / 2);
            between(minority, majority.get(1..).unwrap_or_default())
        }
        Shape::Ring => ring(&order),
    }
}

fn between(some: &[NodeId], others: &[NodeId]) -> Vec<(NodeId, NodeId)> {
    some.iter().flat_map(|one| others.iter().flat_map(|other| [(*one, *other), (*other, *one)])).collect()
}

/// Returns cuts such that each node receives only from the majority centred on it.
fn ring(order: &[NodeId]) -> Vec<(NodeId, NodeId)> {
    let (all, majority) = (order.len(), order.len() / 2 + 1);
    let hears = |receiver: usize, sender: usize| {
        let first = (receiver + all - majority / 2) % all;
        (sender + all - first) % all < majority
    };
    let pairs = (0..all).flat_map(|receiver| (0..all).map(move |sender| (sender, receiver)));
    pairs.filter(|&(sender, receiver)| !hears(receiver, sender)).map(|(a, b)| (order[a], order[b])).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::rng::RngDomain;

    const SHAPES: [Shape; 4] = [Shape::One, Shape::Halves, Shape::Bridge, Shape::Ring];

    /// Returns, for each node, the nodes it can still receive from, including itself.
    fn heard(shape: Shape, size: u32, seed: u64) -> Vec<BTreeSet<u32>> {
        let group: Vec<NodeId> = (0..size).map(NodeId).collect();
        let cuts = &cuts(shape, &group, &mut RngStream::new(seed, RngDomain::Victims, 0));
        let hears = |to: u32| (0..size).filter(move |from| !cuts.contains(&(NodeId(*from), NodeId(to))));
        (0..size).map(|to| hears(to).collect()).collect()
    }

    proptest! {
        #[test]
        fn reachability_matches_the_shape(size in 3u32..10, seed in 0u64..1_000) {
            let counts = |shape| {
                let mut counts: Vec<usize> = heard(shape, size, seed).iter().map(BTreeSet::len).collect();
                counts.sort_unstable();
                counts
            };
            let (all, half) = (size as usize, size as usize / 2);
            prop_assert_eq!(counts(Shape::One), [vec![1], vec![all - 1; all - 1]].concat());
            prop_assert_eq!(counts(Shape::Halves), [vec![half; half], vec![all - half; all - half]].concat());
            prop_assert_eq!(counts(Shape::Bridge).last().copied(), Some(all));
            prop_assert_eq!(counts(Shape::Ring), vec![half + 1; all]);
            let majorities: BTreeSet<_> = heard(Shape::Ring, size, seed).into_iter().collect();
            prop_assert_eq!(majorities.len(), all, "each node reaches a different majority");
        }

        #[test]
        fn shapes_handle_groups_of_up_to_two(seed in 0u64..100) {
            for shape in SHAPES {
                prop_assert_eq!(heard(shape, 0, seed).len(), 0);
                prop_assert_eq!(heard(shape, 1, seed), [BTreeSet::from([0])]);
            }
            prop_assert_eq!(heard(Shape::Halves, 2, seed), [BTreeSet::from([0]), BTreeSet::from([1])]);
        }
    }
}
