//! The result of a check, from which the command line derives its output and its exit code.
//!
//! A [`Report`] has two separate results. Its [`Status`] says whether the service and the data fit their
//! models. Its counts, such as that of double holders, say what the clients did, and each is a range from the
//! definite cases to the possible ones.

use std::ops::RangeInclusive;

use fencepost_linear::event::Kind;
use fencepost_linear::judge::{Judgement, Verdict};

use super::holders::Holders;
use super::writes::{Debits, Write};
use crate::assumptions::{Assumption, Records};
use crate::labels::Labels;
use crate::read::Library;
use crate::skipped::Skipped;

/// The verdicts, counts and assumptions of one history.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The verdict on the lock service, if the history has lock operations and shows enough of the service.
    pub lock: Option<Judgement>,
    /// The holds and double holders, if the history has lock operations.
    pub holders: Option<Holders>,
    /// The verdict on the other operations, if there are any.
    pub data: Option<Judgement>,
    /// The writes, if the history also has an exclusive lock.
    pub writes: Vec<Write>,
    /// The anomalies of the ledger, if the history has one.
    pub debits: Option<Debits>,
    /// Warnings about lenient defaults that decide the verdict.
    pub notes: Vec<String>,
    /// The reasons for which a double holder may have been missed, each with the flags that settle it.
    pub blind_spots: Vec<String>,
    /// The number of records that were used and ignored.
    pub records: Records,
    /// The ignored lines that mention a lock, by their kind.
    pub(super) skipped: Vec<Skipped>,
    /// Whether a blind spot puts more than the number of double holders in doubt.
    pub(super) lacks_operations: bool,
    /// The library whose messages the history consists of.
    pub(super) library: Option<Library>,
    /// The lease of the grants that state none, in nanoseconds.
    pub(super) ttl_ns: Option<i64>,
    /// Whether the leases that the log states are right only if its times are in UTC.
    pub(super) leases_assume_utc: bool,
    /// Whether a test harness has recorded the history, so that no other file can hold a part of it.
    pub(super) is_whole_test: bool,
    /// Whether the user accepts double holders.
    pub(super) allows_double_holders: bool,
    /// The choices made in reading and checking the history.
    pub assumptions: Vec<Assumption>,
    /// The names behind the process and line numbers in the other fields.
    pub labels: Labels,
}

/// Returns each kind of ignored line that mentions a lock, except one that a blind spot quotes.
pub fn skipped(report: &Report) -> &[Skipped] {
    &report.skipped
}

/// Returns `true` if the history has a definite double holder, and the user has not allowed that.
pub fn fails_on_double_holders(report: &Report) -> bool {
    report.double_holders() > 0 && !report.allows_double_holders
}

/// Returns the verdict of `fencepost check`: the [`Report::status`], unless double holders fail the history.
pub fn verdict(report: &Report) -> Status {
    if fails_on_double_holders(report) { Status::Illegal } else { report.status() }
}

/// A verdict without its evidence, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The history satisfies its models. It may still have double holders.
    Ok,
    /// The check was inconclusive.
    Unknown,
    /// The history violates a model.
    Illegal,
}

impl Status {
    /// Returns the status of a verdict.
    pub fn of(verdict: &Verdict) -> Status {
        match verdict {
            Verdict::Legal => Status::Ok,
            Verdict::Unknown(_) => Status::Unknown,
            Verdict::Illegal(_) => Status::Illegal,
        }
    }

    /// Returns `ok`, `unknown` or `illegal`.
    pub fn name(self) -> &'static str {
        match self {
            Status::Ok => "ok",
            Status::Unknown => "unknown",
            Status::Illegal => "illegal",
        }
    }
}

impl Report {
    /// The names that [`Report::count`] accepts.
    pub const COUNTS: &[&str] = &[
        "double_holders",
        "stale_accepted",
        "stale_rejected",
        "lost_debits",
        "double_debits",
        "phantom_debits",
    ];

    /// Returns the verdict on the lock and that on the data, whichever exist.
    pub fn judgements(&self) -> impl Iterator<Item = &Judgement> {
        self.lock.iter().chain(&self.data)
    }

    /// Returns the worst verdict. Double holders alone do not affect it. A history that seems valid is
    /// unknown if operations may be missing from it.
    pub fn status(&self) -> Status {
        let floor = if self.lacks_operations { Status::Unknown } else { Status::Ok };
        self.status_as_read().max(floor)
    }

    /// Returns `true` if a [blind spot](Report::blind_spots) may hide cases of this count.
    pub fn may_exceed(&self, count: &str) -> bool {
        self.lacks_operations || (count == "double_holders" && !self.blind_spots.is_empty())
    }

    /// Returns the worst verdict on the operations that were read, whatever may be missing.
    pub(super) fn status_as_read(&self) -> Status {
        // A library's log has no verdict on the service, and is conclusive if it shows a grant.
        let has_grants = self.holders.as_ref().is_some_and(|holders| holders.grants > 0);
        let unjudged = if has_grants { Status::Ok } else { Status::Unknown };
        // Two debits for one invoice satisfy the ledger's model, but are a violation too.
        let doubled = self.debits.iter().filter(|debits| !debits.double.is_empty()).map(|_| Status::Illegal);
        self.judgements()
            .map(|judgement| Status::of(&judgement.verdict))
            .chain(doubled)
            .max()
            .unwrap_or(unjudged)
    }

    /// Returns the number of definite double holders.
    pub fn double_holders(&self) -> u64 {
        let overlaps = self.holders.iter().flat_map(|holders| &holders.overlaps);
        overlaps.filter(|overlap| overlap.is_definite).count() as u64
    }

    /// Returns a count, from its definite cases to its possible ones. Returns `None` if the history lacks the
    /// operations to count.
    pub fn count(&self, name: &str) -> Option<RangeInclusive<u64>> {
        let stale = |outcome| {
            let definite =
                self.writes.iter().filter(|write| write.outcome == outcome && write.is_stale == Some(true));
            // An indeterminate write may have been accepted or rejected.
            let possible = self.writes.iter().filter(|write| {
                [outcome, Kind::Info].contains(&write.outcome) && write.is_stale != Some(false)
            });
            (!self.writes.is_empty()).then(|| definite.count() as u64..=possible.count() as u64)
        };
        let debits = |count: fn(&Debits) -> u64| {
            self.debits.as_ref().map(|debits| count(debits)..=count(debits) + debits.unverified)
        };
        match name {
            "double_holders" => {
                self.holders.as_ref().map(|holders| self.double_holders()..=holders.overlaps.len() as u64)
            }
            "stale_accepted" => stale(Kind::Ok),
            "stale_rejected" => stale(Kind::Fail),
            "lost_debits" => debits(|debits| debits.lost.len() as u64),
            // Without invoices, a count of zero would prove nothing.
            "double_debits"
                if self
                    .debits
                    .as_ref()
                    .is_some_and(|debits| !debits.has_invoices && debits.double.is_empty()) =>
            {
                None
            }
            "double_debits" => debits(|debits| debits.double.len() as u64),
            "phantom_debits" => debits(|debits| debits.phantom),
            _ => None,
        }
    }

    /// Summarizes the conclusions that two readings of a history must share.
    pub(super) fn outline(&self) -> String {
        let holders = if self.double_holders() > 0 { ", with double holders" } else { "" };
        format!("{}{holders}", self.status_as_read().name())
    }
}
