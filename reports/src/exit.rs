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
    InternalError = 70,
    /// 130: the user interrupted the run.
    Interrupted = 130,
}

impl Exit {
    const BY_PRECEDENCE: [Exit; 7] = [
        Exit::Interrupted,
        Exit::InternalError,
        Exit::BadInput,
        Exit::Safety,
        Exit::Liveness,
        Exit::Inconclusive,
        Exit::AsExpected,
    ];

    /// Returns the code with the higher precedence.
    #[must_use]
    pub fn and(self, other: Exit) -> Exit {
        Exit::BY_PRECEDENCE.into_iter().find(|exit| [self, other].contains(exit)).unwrap_or(self)
    }

    pub fn from_code(code: u8) -> Option<Exit> {
        Exit::BY_PRECEDENCE.into_iter().find(|exit| exit.code() == code)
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
        let all = [Interrupted, InternalError, BadInput, Safety, Liveness, Inconclusive, AsExpected];
        for (index, worse) in all.iter().enumerate() {
            for better in &all[index..] {
                assert_eq!(worse.and(*better), *worse);
                assert_eq!(better.and(*worse), *worse);
            }
        }
        assert_eq!(all.map(|exit| exit.code()), [130, 70, 2, 1, 3, 5, 0]);
    }
}
