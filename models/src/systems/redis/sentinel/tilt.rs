//! TILT mode, in which a Sentinel distrusts its own clock.
//!
//! Source: `sentinelCheckTiltCondition`. Ticks are 50 to 100 ms apart. A negative gap, or one above 2 s,
//! indicates a clock step or a pause, which makes timeouts unreliable. For the next 30 s, the Sentinel keeps
//! monitoring but reports no server as down.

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

    /// Enters or leaves TILT mode at the start of a tick.
    pub(super) fn update(&mut self, now_ms: i64) {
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
    fn clock_step_or_pause_enters_tilt_for_30_seconds() {
        for jump_ms in [-1, 2_001] {
            let mut tilt = Tilt::new(0);
            tilt.update(100);
            assert!(!tilt.is_on());
            tilt.update(100 + jump_ms);
            for seconds in 1..30 {
                tilt.update(100 + jump_ms + seconds * 1_000);
                assert!(tilt.is_on(), "after {seconds} s");
            }
            tilt.update(100 + jump_ms + PERIOD_MS);
            assert!(!tilt.is_on());
        }
    }
}
