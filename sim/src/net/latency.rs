//! Message latency distributions.
//!
//! Sampling uses only integers, so a seed gives the same latencies on every machine. The long-tailed
//! distribution is log-normal, like round trips in real networks, and takes two figures that operators know:
//! the median and p99.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use super::lognormal;
use crate::clock::nanos;
use crate::rng::RngStream;

/// A distribution of one-way latencies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Latency {
    /// A fixed latency.
    Constant(Duration),
    /// A uniform distribution over the range.
    Uniform(RangeInclusive<Duration>),
    /// A log-normal distribution: most latencies are near the median, and a few are much higher.
    Tail {
        /// The 50th percentile.
        median: Duration,
        /// The 99th percentile.
        p99: Duration,
    },
}

impl Default for Latency {
    /// Returns 100–300 µs, typical within one data centre.
    fn default() -> Self {
        Latency::Uniform(Duration::from_micros(100)..=Duration::from_micros(300))
    }
}

/// A latency distribution prepared for sampling, in nanoseconds.
#[derive(Clone)]
pub(super) enum Sampler {
    Constant(u64),
    /// The minimum and the number of possible values.
    Uniform(u64, u64),
    Tail(Rc<lognormal::Table>),
}

impl Sampler {
    /// # Panics
    /// Panics if the range is empty or `p99` is below the median.
    pub(super) fn new(latency: &Latency) -> Self {
        match latency {
            Latency::Constant(latency) => Sampler::Constant(nanos(*latency)),
            Latency::Uniform(range) => {
                assert!(!range.is_empty(), "empty latency range: {range:?}");
                let (low, high) = (nanos(*range.start()), nanos(*range.end()));
                match high - low {
                    0 => Sampler::Constant(low),
                    width => Sampler::Uniform(low, width.saturating_add(1)),
                }
            }
            Latency::Tail { median, p99 } => {
                assert!(median <= p99, "p99 {p99:?} is below the median {median:?}");
                Sampler::Tail(Rc::new(lognormal::table(nanos(*median), nanos(*p99))))
            }
        }
    }

    /// Draws a latency in nanoseconds. A constant latency consumes no randomness.
    #[inline(always)]
    pub(super) fn draw(&self, stream: &mut RngStream) -> u64 {
        match self {
            Sampler::Constant(latency) => *latency,
            Sampler::Uniform(low, number) => low + stream.below(*number),
            Sampler::Tail(table) => lognormal::draw(table, stream),
        }
    }
}
