//! A log-normal distribution in integer arithmetic.
//!
//! `log(latency)` is normal, so a latency is `median × (p99 / median)^t`, where `t` is a normal variate
//! scaled to be 1 at the 99th percentile. The quantiles of `t` are tabulated and the powers are precomputed
//! in fixed point, so a draw costs one random number and one interpolation.

use crate::rng::RngStream;

/// Number of quantiles per octave. Each octave halves the remaining tail probability.
const STEPS: usize = 4;
/// Number of octaves. Each side of the distribution is truncated at its outermost 1/65,536.
const OCTAVES: usize = 16;
const QUANTILES: usize = OCTAVES * STEPS + 1;

/// Distances of the normal quantiles from the median, scaled so that the 99th percentile is 65,536.
#[rustfmt::skip]
const DISTANCES: [u64; QUANTILES] = [
    0, 4432, 8976, 13769, 19001, 21873, 24992, 28453, 32407, 34647, 37130, 39941,
    43218, 45102, 47213, 49628, 52475, 54127, 55988, 58132, 60677, 62162, 63842, 65786,
    68106, 69464, 71006, 72795, 74937, 76196, 77627, 79292, 81292, 82469, 83810, 85373,
    87254, 88363, 89628, 91106, 92886, 93937, 95138, 96542, 98236, 99237, 100383, 101722,
    103341, 104299, 105396, 106679, 108232, 109151, 110204, 111438, 112932, 113817, 114832, 116021,
    117462, 118316, 119296, 120445, 121838,
];

/// Latencies below and above the median, in nanoseconds, at each quantile.
pub(super) type Table = [[u64; QUANTILES]; 2];

/// One, in fixed point.
const ONE: u128 = 1 << 62;

pub(super) fn table(median: u64, p99: u64) -> Table {
    let distance_p99 = log2(u128::from(p99.max(1)) * ONE / u128::from(median.max(1)));
    let factor = |index: usize| exp2((distance_p99 * u128::from(DISTANCES[index])) >> 16);
    let below = |index| (u128::from(median) * ONE / factor(index)) as u64;
    let above = |index| u64::try_from((u128::from(median) * factor(index)) >> 62).unwrap_or(u64::MAX);
    [std::array::from_fn(below), std::array::from_fn(above)]
}

#[inline(never)]
pub(super) fn draw(table: &Table, stream: &mut RngStream) -> u64 {
    let random = stream.between(0, u64::MAX);
    let side = &table[(random >> 63) as usize];
    // Treat the remaining bits as a tail probability: leading zeros select the octave, the rest a position in
    // it.
    let rest = random << 1;
    let octave = (rest.leading_zeros() as usize).min(OCTAVES - 1);
    let inward = (rest << octave << 1) >> 32;
    let position = ((1 << 32) - inward) * STEPS as u64;
    let (index, part) = (octave * STEPS + (position >> 32) as usize, u128::from(position as u32));
    let (here, next) = (side[index], side[(index + 1).min(QUANTILES - 1)]);
    let width = ((u128::from(here.abs_diff(next)) * part) >> 32) as u64;
    if here <= next { here + width } else { here - width }
}

/// Returns the fixed-point binary logarithm of `number`, treating values below one as one.
fn log2(number: u128) -> u128 {
    let whole = number.max(ONE).ilog2() - 62;
    let (mut rest, mut result) = (number.max(ONE) >> whole, u128::from(whole) << 62);
    for bit in (22..62).rev() {
        rest = (rest * rest) >> 62;
        if rest >= 2 * ONE {
            rest >>= 1;
            result += 1 << bit;
        }
    }
    result
}

/// Returns two to the power of `number` in fixed point. The exponent's integer part is capped at 32.
fn exp2(number: u128) -> u128 {
    let (mut result, mut root) = (ONE, 2 * ONE);
    for bit in (22..62).rev() {
        root = (root << 62).isqrt();
        if number >> bit & 1 == 1 {
            result = (result * root) >> 62;
        }
    }
    result << (number >> 62).min(32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::RngDomain;

    #[test]
    fn half_are_below_the_median_and_one_of_a_hundred_above_the_99th_percentile() {
        let table = table(1_000_000, 20_000_000);
        let mut stream = RngStream::new(1, RngDomain::Network, 0);
        let mut draws: Vec<u64> = (0..100_000).map(|_| draw(&table, &mut stream)).collect();
        draws.sort_unstable();
        let share = |limit| draws.partition_point(|draw| *draw <= limit);
        assert!((49_500..50_500).contains(&share(1_000_000)), "{}", share(1_000_000));
        assert!((98_900..99_100).contains(&share(20_000_000)), "{}", share(20_000_000));
        // Symmetric in the logarithm.
        assert!((900..1_100).contains(&share(50_000)), "{}", share(50_000));
        assert!(draws[99_999] < 300_000_000);
    }

    #[test]
    fn the_same_on_every_machine() {
        let table = table(1_000_000, 20_000_000);
        assert_eq!([table[0][24], table[1][24], table[1][64]], [44_458, 22_493_135, 262_268_003]);
        let mut stream = RngStream::new(7, RngDomain::Network, 3);
        let draws: Vec<u64> = (0..4).map(|_| draw(&table, &mut stream)).collect();
        assert_eq!(draws, [1_948_314, 1_398_047, 2_283_652, 170_001]);
    }

    #[test]
    fn no_spread_is_a_constant() {
        let table = table(5, 5);
        assert!(table.iter().flatten().all(|latency| *latency == 5));
    }
}
