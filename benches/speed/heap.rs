//! The least that a simulation does: take the next event from a heap, and put another one there.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;

/// `events` times, with so many on the heap.
pub fn run(width: u64, events: u64) {
    let mut heap: BinaryHeap<Reverse<(u64, u64, u64)>> =
        (0..width).map(|index| Reverse((index, index, index))).collect();
    let mut random = 1_u64;
    for place in width..events {
        let Some(Reverse((time, _, event))) = heap.pop() else { return };
        random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        heap.push(Reverse((time + 100_000 + (random >> 47), place, black_box(event))));
    }
}
