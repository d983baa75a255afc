//! Process exit codes.

/// An exit code, as documented in `docs/cli.md`. The order of precedence is 130, 70, 2, 1, 3, 5.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// 0: everything is as expected.
    AsExpected = 0,
    /// 1: a safety expectation or requirement failed.
    Safety = 1,
    /// 2: the input is invalid.
    BadInput = 2,
    /// 3: only liveness expectations or requirements failed.
    Liveness = 3,
    /// 5: the result is inconclusive.
    Inconclusive = 5,
    /// 70: an internal error, such as nondeterminism, an unexplained finding or a contradictory simulated history.
    #[doc(alias = "InternalError")]
    OurFault = 70,
    /// 130: the user interrupted the run.
    Interrupted = 130,
}

impl Exit {
    /// Returns the code with the higher precedence.
    #[must_use]
    pub fn and(self, other: Exit) -> Exit {
        let rank = |exit: Exit| match exit {
            Exit::Interrupted => 0,
            Exit::OurFault => 1,
            Exit::BadInput => 2,
            Exit::Safety => 3,
            Exit::Liveness => 4,
            Exit::Inconclusive => 5,
            Exit::AsExpected => 6,
        };
        if rank(self) <= rank(other) { self } else { other }
    }

    /// Returns the numeric code.
    pub fn code(self) -> u8 {
        self as u8
    }
}

#[cfg(test)]
mod tests {
    use super::Exit::*;

    #[test]
    fn the_more_severe_code_wins() {
        let all = [Interrupted, OurFault, BadInput, Safety, Liveness, Inconclusive, AsExpected];
        for (index, worse) in all.iter().enumerate() {
            for better in &all[index..] {
                assert_eq!(worse.and(*better), *worse);
                assert_eq!(better.and(*worse), *worse);
            }
        }
        assert_eq!(all.map(|exit| exit.code()), [130, 70, 2, 1, 3, 5, 0]);
    }
}
