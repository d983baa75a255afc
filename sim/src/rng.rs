//! Independent ChaCha8 random streams derived from one seed.
//!
//! The streams share a key and differ in ChaCha's stream number, so adding a fault, a latency draw or a
//! client does not shift the draws of other streams.

use std::cell::Cell;
use std::rc::Rc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// The purpose of a random stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RngDomain {
    /// The order in which a resuming process handles its backlog.
    Schedule,
    /// Packet latency and loss.
    Network,
    /// Draws by node code, with one stream per node.
    Workload,
    /// Fault parameters that the scenario gives as ranges.
    Faults,
    /// Disk latency, and the data that survives a power loss.
    Disks,
    /// Clock offsets and drift.
    Clocks,
    /// The selection of a fault's target nodes.
    Victims,
}

/// A deterministic stream of random numbers.
#[derive(Clone, Debug)]
pub struct RngStream {
    rng: ChaCha8Rng,
    /// The world's current salt and the salt last applied to `rng`, or `None` for a standalone stream. The
    /// field's name is part of the public `Debug` output.
    luck: Option<(Rc<Cell<u64>>, u64)>,
}

/// The source of a world's random streams: its seed, and a shared salt that is 0 until the world is reseeded.
#[derive(Clone, Debug)]
pub(crate) struct SeedSource {
    seed: u64,
    salt: Rc<Cell<u64>>,
}

impl SeedSource {
    pub(crate) fn new(seed: u64) -> SeedSource {
        SeedSource { seed, salt: Rc::default() }
    }

    pub(crate) fn seed(&self) -> u64 {
        self.seed
    }

    /// Reseeds all existing and future streams with the salt `to`.
    pub(crate) fn reseed(&self, to: u64) {
        self.salt.set(to);
    }

    pub(crate) fn stream(&self, concern: RngDomain, part: u32) -> RngStream {
        RngStream { luck: Some((self.salt.clone(), 0)), ..RngStream::new(self.seed, concern, part) }
    }
}

impl RngStream {
    /// Creates the stream for `seed` and `concern`. `part`, such as a node ID, distinguishes streams within a
    /// concern.
    pub fn new(seed: u64, concern: RngDomain, part: u32) -> Self {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&seed.to_le_bytes());
        key[8..17].copy_from_slice(b"fencepost");
        let mut rng = ChaCha8Rng::from_seed(key);
        rng.set_stream((concern as u64) << 32 | u64::from(part));
        RngStream { rng, luck: None }
    }

    #[inline(always)]
    fn next(&mut self) -> u64 {
        if let Some((salt, applied)) = &self.luck
            && salt.get() != *applied
        {
            self.reseed(salt.get());
        }
        self.rng.next_u64()
    }

    #[cold]
    fn reseed(&mut self, to: u64) {
        let (mut key, stream) = (self.rng.get_seed(), self.rng.get_stream());
        key[24..].copy_from_slice(&to.to_le_bytes());
        self.rng = ChaCha8Rng::from_seed(key);
        self.rng.set_stream(stream);
        self.luck.iter_mut().for_each(|(_, applied)| *applied = to);
    }

    /// Draws a uniform number in `0..bound`, using Lemire's method.
    ///
    /// # Panics
    /// Panics if `bound` is 0.
    #[inline(always)]
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "the bound must be positive");
        let mut product = u128::from(self.next()) * u128::from(bound);
        // Divide only when the draw might be rejected, which is rare.
        if (product as u64) < bound {
            let threshold = bound.wrapping_neg() % bound;
            while (product as u64) < threshold {
                product = u128::from(self.next()) * u128::from(bound);
            }
        }
        (product >> 64) as u64
    }

    /// Draws a uniform number in `low..=high`. Equal bounds consume no randomness.
    ///
    /// # Panics
    /// Panics if `low > high`.
    #[inline(always)]
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        assert!(low <= high, "empty range: {low}..{high}");
        match high - low {
            0 => low,
            u64::MAX => self.next(),
            width => low + self.below(width + 1),
        }
    }

    /// Draws a uniform signed number in `low..=high`.
    ///
    /// # Panics
    /// Panics if `low > high`.
    pub fn between_signed(&mut self, low: i64, high: i64) -> i64 {
        assert!(low <= high, "empty range: {low}..{high}");
        low.wrapping_add(self.between(0, high.wrapping_sub(low) as u64) as i64)
    }

    /// Shuffles `items` uniformly.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u64 + 1) as usize);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_are_independent_and_repeatable() {
        let draw = |seed, concern, part| {
            let mut stream = RngStream::new(seed, concern, part);
            [stream.below(1 << 40), stream.below(1 << 40)]
        };
        assert_eq!(draw(7, RngDomain::Faults, 0), draw(7, RngDomain::Faults, 0));
        assert_ne!(draw(7, RngDomain::Faults, 0), draw(8, RngDomain::Faults, 0));
        assert_ne!(draw(7, RngDomain::Faults, 0), draw(7, RngDomain::Clocks, 0));
        assert_ne!(draw(7, RngDomain::Workload, 0), draw(7, RngDomain::Workload, 1));
    }

    #[test]
    fn reseeding_changes_only_later_draws() {
        let draw = |reseed: Option<u64>| {
            let seeds = SeedSource::new(7);
            let mut stream = seeds.stream(RngDomain::Workload, 3);
            let before = stream.below(1 << 40);
            reseed.inspect(|to| seeds.reseed(*to));
            [before, stream.below(1 << 40), seeds.stream(RngDomain::Faults, 0).below(1 << 40)]
        };
        let own = draw(None);
        assert_eq!(own[0], RngStream::new(7, RngDomain::Workload, 3).below(1 << 40));
        assert_eq!(draw(Some(1)), draw(Some(1)));
        for (one, other) in [(own, draw(Some(1))), (draw(Some(1)), draw(Some(2)))] {
            assert_eq!(one[0], other[0]);
            assert!(one[1] != other[1] && one[2] != other[2]);
        }
    }

    #[test]
    fn ranges_include_both_ends() {
        let mut stream = RngStream::new(1, RngDomain::Workload, 0);
        let draws: Vec<i64> = (0..200).map(|_| stream.between_signed(-1, 1)).collect();
        assert!((-1..=1).all(|value| draws.contains(&value)));
        assert!(draws.iter().all(|value| (-1..=1).contains(value)));
        assert_eq!(stream.between(5, 5), 5);
        stream.between_signed(i64::MIN, i64::MAX);
    }
}
