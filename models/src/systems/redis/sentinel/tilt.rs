//! Whether a Sentinel's own clock can be trusted.
//!
//! Source: `sentinelCheckTiltCondition`. Between two ticks pass 50 to 100 ms. If its clock says that it was less than
//! none or more than two seconds, the clock was stepped, or the process was stopped: who knows then how long the others
//! have really been silent? For half a minute the Sentinel only watches, and says of nobody that he is down.

/// `sentinel_tilt_trigger`.
const TRIGGER_MS: i64 = 2_000;
/// `sentinel_tilt_period`.
const PERIOD_MS: i64 = 30_000;

/// TILT mode.
#[derive(Debug)]
pub(super) struct Tilt {
    last_tick_ms: i64,
    since_ms: Option<i64>,
}

impl Tilt {
    pub(super) fn new(now_ms: i64) -> Self {
        Tilt { last_tick_ms: now_ms, since_ms: None }
    }

    /// A tick begins.
    pub(super) fn look(&mut self, now_ms: i64) {
        if !(0..=TRIGGER_MS).contains(&(now_ms - self.last_tick_ms)) {
            self.since_ms = Some(now_ms);
        } else if self.since_ms.is_some_and(|since_ms| now_ms - since_ms >= PERIOD_MS) {
            self.since_ms = None;
        }
        self.last_tick_ms = now_ms;
    }

    pub(super) fn is_on(&self) -> bool {
        self.since_ms.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_either_way_or_a_pause_stops_it_for_half_a_minute() {
        for jump_ms in [-1, 2_001] {
            let mut tilt = Tilt::new(0);
            tilt.look(100);
            assert!(!tilt.is_on());
            tilt.look(100 + jump_ms);
            for seconds in 1..30 {
                tilt.look(100 + jump_ms + seconds * 1_000);
                assert!(tilt.is_on(), "after {seconds} s");
            }
            tilt.look(100 + jump_ms + PERIOD_MS);
            assert!(!tilt.is_on());
        }
    }
}
