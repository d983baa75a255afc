//! The families of faults under which the decision matrix rates each lock.

use crate::design::Test;

/// A family of faults that violate one assumption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Family {
    /// The column heading.
    pub name: &'static str,
    /// The violated assumption.
    pub assumption: &'static str,
    /// The kinds of fault that violate it, on clients and on servers.
    pub kinds: &'static [&'static str],
    /// The scripted scenarios. Each covers some of the locks.
    pub scenarios: &'static [&'static str],
    /// The test of a review that belongs here, even if it needs other faults or settings to prepare its own.
    pub test: Option<Test>,
    /// Whether the family affects a lock's ratings. `disk` does not: a disk that loses acknowledged writes loses the
    /// data under any lock.
    pub counts: bool,
}

/// The fault families, in column order.
pub const FAMILIES: &[Family] = &[
    Family {
        name: "pause",
        test: Some(Test::Pause),
        kinds: &["pause"],
        assumption: "no process is paused for longer than a lease",
        scenarios: &["matrix-pause", "matrix-long-pause"],
        counts: true,
    },
    Family {
        name: "delay",
        test: None,
        kinds: &["hold-message", "slow-link", "lose-packets"],
        assumption: "no message is delayed for longer than a lease",
        scenarios: &["matrix-delay", "matrix-long-delay", "matrix-delay-in-database"],
        counts: true,
    },
    Family {
        name: "clock",
        test: Some(Test::ClockStep),
        kinds: &["clock-step", "clock-slew", "clock-strobe"],
        assumption: "no clock jumps",
        scenarios: &["matrix-clock"],
        counts: true,
    },
    Family {
        name: "crash",
        test: Some(Test::Failover),
        kinds: &["terminate", "kill", "power-off"],
        assumption: "no server loses a grant",
        scenarios: &[
            "matrix-crash",
            "matrix-crash-of-the-leader",
            "matrix-crash-of-the-primary",
            "matrix-failover",
        ],
        counts: true,
    },
    Family {
        name: "cut",
        test: None,
        kinds: &["cut", "isolate", "flap", "partition"],
        assumption: "clients, lock servers and the data can reach each other",
        scenarios: &["matrix-cut"],
        counts: true,
    },
    Family {
        name: "disk",
        test: Some(Test::PowerLoss),
        kinds: &["lying-fsync", "power-off"],
        assumption: "a disk keeps the writes that it has acknowledged",
        scenarios: &["matrix-disk"],
        counts: false,
    },
];
