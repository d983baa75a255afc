//! Assertions that a scenario file makes about its rows.

use std::fmt;

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::workload::WorkloadInfo;

/// One `[[expect]]` table: a row selector and the checks for each selected row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// The rows to check.
    pub selector: Selector,
    /// The assertions, except those on a [`Measure`]: see `Scenario::bounds_of`.
    pub checks: Vec<Check>,
    /// The 1-based line in the file.
    pub line: usize,
}

impl Expectation {
    /// Returns `true` if the expectation applies to this row.
    pub fn matches(&self, lock: &LockInfo, fence: FenceMode, workload: &WorkloadInfo) -> bool {
        self.selector.matches(lock, fence, workload)
    }
}

/// The row filter of an expectation. An empty list matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    /// Only rows of these locks.
    pub locks: Vec<&'static LockInfo>,
    /// Only rows with these fences.
    pub fences: Vec<FenceMode>,
    /// Only rows with these workloads.
    pub workloads: Vec<&'static WorkloadInfo>,
}

impl Selector {
    /// Returns `true` if the row is selected.
    pub fn matches(&self, lock: &LockInfo, fence: FenceMode, workload: &WorkloadInfo) -> bool {
        let lock_fits = self.locks.is_empty() || self.locks.iter().any(|listed| listed.name == lock.name);
        let fence_fits = self.fences.is_empty() || self.fences.contains(&fence);
        let workload_fits =
            self.workloads.is_empty() || self.workloads.iter().any(|listed| listed.name == workload.name);
        lock_fits && fence_fits && workload_fits
    }
}

/// One assertion of an expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// The total over all seeds satisfies the comparison.
    Count(Count, Comparison),
    /// Only these parties are blamed. See [`blame_holds`].
    Blame(Vec<Party>),
    /// The contract has this outcome over all seeds.
    Contract(Contract),
}

impl Check {
    /// Returns the key of the check in a scenario file.
    pub fn key(&self) -> &'static str {
        match self {
            Check::Count(count, _) => count.name(),
            Check::Blame(_) => "blame",
            Check::Contract(_) => "contract",
        }
    }

    /// Returns the class of property that the check tests.
    pub fn property(&self) -> Property {
        match self {
            Check::Count(count, _) => count.property(),
            Check::Blame(_) | Check::Contract(_) => Property::Safety,
        }
    }

    /// Formats the expected value: `>0`, `holder`, `kept`.
    pub fn expected(&self) -> String {
        match self {
            Check::Count(_, comparison) => comparison.to_string(),
            Check::Blame(parties) if parties.is_empty() => "nobody".to_owned(),
            Check::Blame(parties) => parties.iter().map(|party| party.name()).collect::<Vec<_>>().join(", "),
            Check::Contract(contract) => contract.name().to_owned(),
        }
    }
}

/// A class of correctness property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// Something bad never happens.
    Safety,
    /// Something good eventually happens.
    Liveness,
}

macro_rules! names {
    ($(#[$doc:meta])* $type:ident { $($variant:ident $name:literal $meaning:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $type {
            $(#[doc = $meaning] $variant,)+
        }

        impl $type {
            /// Every variant, in declaration order.
            pub const ALL: &[$type] = &[$($type::$variant,)+];

            /// Returns the name used in scenario files.
            pub const fn name(self) -> &'static str {
                match self { $($type::$variant => $name,)+ }
            }

            /// Returns a one-line description.
            pub const fn meaning(self) -> &'static str {
                match self { $($type::$variant => $meaning,)+ }
            }

            /// Looks up a variant by name.
            pub fn named(name: &str) -> Option<$type> {
                $type::ALL.iter().copied().find(|variant| variant.name() == name)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

names! {
    /// A quantity summed over all seeds of a row.
    Count {
        DoubleHolders "double_holders" "grants that reach a client while another client believes that it holds the lock",
        DoubleHoldersActing "double_holders_acting" "double holders where the older holder acted before checking its lease",
        DoubleGrants "double_grants" "grants issued while the service had another owner (split brain)",
        DuplicateRuns "duplicate_runs" "starts of a job after its first",
        StaleAccepted "stale_accepted" "stale writes that the resource accepted",
        StaleRejected "stale_rejected" "stale writes that the resource rejected",
        Conflicts "conflicts" "rejected requests that were not stale",
        LostDebits "lost_debits" "debits that were acknowledged or read but are missing from the final ledger",
        DestroyedUpdates "destroyed_updates" "versions overwritten by a write computed from an older read",
        DestroyedConfirmed "destroyed_confirmed" "destroyed updates whose debit was acknowledged or read",
        DoubleDebits "double_debits" "debits after the first for the same invoice",
        PhantomDebits "phantom_debits" "debits in the ledger that were never requested or were rejected",
        TokenFaults "token_faults" "grants whose token does not exceed all earlier tokens",
        Unfinished "unfinished" "clients still waiting for the lock at the end of the run",
        JobsFinished "jobs_finished" "jobs that are known to be done",
        JobsGivenUp "jobs_given_up" "jobs that a client abandoned and no client finished",
        JobsUnknown "jobs_unknown" "abandoned jobs that may be done, because a write is indeterminate",
        JobsUnfinished "jobs_unfinished" "jobs that were neither finished nor abandoned",
        JobsMissed "jobs_missed" "jobs that no client started, such as missed ticks",
        AcquireAttempts "acquire_attempts" "requests and polls that clients made until they obtained the lock",
        StuckMs "stuck_ms" "milliseconds spent waiting for a lock that no client is using, above the tolerance",
        BlockedMs "blocked_ms" "milliseconds spent waiting for a paused holder, above the tolerance",
    }
}

impl Count {
    /// Returns whether the count measures safety or liveness.
    pub const fn property(self) -> Property {
        match self {
            Count::Unfinished
            | Count::JobsFinished
            | Count::JobsGivenUp
            | Count::JobsUnknown
            | Count::JobsUnfinished
            | Count::JobsMissed
            | Count::AcquireAttempts
            | Count::StuckMs
            | Count::BlockedMs => Property::Liveness,
            _ => Property::Safety,
        }
    }
}

names! {
    /// A measure of a row's availability. All are liveness properties.
    Measure {
        OutageP50Ms "outage_p50_ms" "median over the runs of the longest time in which no client could get the lock, in milliseconds",
        OutageMaxMs "outage_max_ms" "longest time in any run in which no client could get the lock, in milliseconds",
        LocksLost "locks_lost" "grants that a live holder lost or had to step down from, over all runs",
        StuckRuns "stuck_runs" "runs in which no client got the lock again after all faults had healed",
    }
}

/// The assertions of one expectation on measures.
pub(crate) type Bounds = Vec<(Measure, Comparison)>;

names! {
    /// A party that a finding can be blamed on.
    Party {
        Service "service" "the lock service violated its guarantees",
        Token "token" "the fencing tokens repeat or decrease",
        Resource "resource" "the resource violated the guarantee of its fence mode",
        Client "client" "the client's code has a bug",
        Holder "holder" "no bug: the holder was paused, its clock was wrong, or a message was delayed",
    }
}

names! {
    /// The outcome of the contract.
    Contract {
        Kept "kept" "every applicable guarantee held",
        Broken "broken" "at least one guarantee was violated",
    }
}

/// Returns `true` if the blamed parties match the expectation.
///
/// Every blamed party must be expected. If `expected` is not empty and there are findings, at least one party must
/// be blamed.
pub fn blame_holds(expected: &[Party], blamed: &[Party], findings: u64) -> bool {
    let only_expected = blamed.iter().all(|party| expected.contains(party));
    only_expected && (expected.is_empty() || findings == 0 || !blamed.is_empty())
}

/// A condition on a count or a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// The operator.
    pub relation: Relation,
    /// The right-hand operand.
    pub number: u64,
}

impl Comparison {
    /// Parses `0`, `>0`, `>=3` or `<10`.
    ///
    /// # Errors
    /// Returns a message and, if possible, a suggested correction.
    pub fn parse(text: &str) -> Result<Comparison, (String, Option<String>)> {
        let text = text.trim();
        let digits_at = text.find(|c: char| c.is_ascii_digit()).unwrap_or(text.len());
        let (sign, digits) = text.split_at(digits_at);
        let number = match digits.parse::<u64>() {
            Ok(number) if digits.bytes().all(|b| b.is_ascii_digit()) => number,
            _ => return Err((format!("cannot parse `{text}`"), None)),
        };
        let relation = match sign.trim() {
            "" | "=" => Relation::Equal,
            ">" => Relation::Above,
            ">=" => Relation::AtLeast,
            "<" => Relation::Below,
            "<=" => Relation::AtMost,
            "==" => return Err((format!("cannot parse `{text}`"), Some(format!("write `{digits}`")))),
            "!=" | "<>" if number == 0 => {
                return Err((format!("cannot parse `{text}`"), Some("write `>0`".to_owned())));
            }
            _ => return Err((format!("cannot parse `{text}`"), None)),
        };
        match (relation, number) {
            (Relation::Below, 0) => Err(("no count is below 0".to_owned(), None)),
            (Relation::AtLeast, 0) => {
                Err(("every count is at least 0, so this expects nothing".to_owned(), None))
            }
            _ => Ok(Comparison { relation, number }),
        }
    }

    /// Returns `true` if the count satisfies the condition.
    pub const fn holds(self, count: u64) -> bool {
        match self.relation {
            Relation::Equal => count == self.number,
            Relation::Above => count > self.number,
            Relation::AtLeast => count >= self.number,
            Relation::Below => count < self.number,
            Relation::AtMost => count <= self.number,
        }
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.relation {
            Relation::Equal => "",
            Relation::Above => ">",
            Relation::AtLeast => ">=",
            Relation::Below => "<",
            Relation::AtMost => "<=",
        };
        write!(f, "{sign}{}", self.number)
    }
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// `=`
    Equal,
    /// `>`
    Above,
    /// `>=`
    AtLeast,
    /// `<`
    Below,
    /// `<=`
    AtMost,
}
