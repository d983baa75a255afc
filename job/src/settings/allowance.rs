//! The values of `allow` that accept one kind of behaviour, under whichever condition it occurs.

/// A behaviour that keeps a job from passing, unless the user accepts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Allowance {
    /// An instance reports success although its write was rejected.
    SkippedWork,
    /// Two instances do one piece of work, and leave the data of one.
    RepeatedWork,
    /// Two instances commit after reading the same value of something that each run changes.
    StaleRead,
    /// An instance fails because the database has ended a deadlock.
    Deadlock,
    /// A crash leaves a lock that nothing frees.
    StuckLock,
}

impl Allowance {
    pub(super) const ALL: [Allowance; 5] =
        [Self::SkippedWork, Self::RepeatedWork, Self::StaleRead, Self::Deadlock, Self::StuckLock];

    /// Returns its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::SkippedWork => "skipped-work",
            Self::RepeatedWork => "repeated-work",
            Self::StaleRead => "stale-read",
            Self::Deadlock => "deadlock",
            Self::StuckLock => "stuck-lock",
        }
    }
}
