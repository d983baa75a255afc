//! The options of a check. Messages refer to them by the flags of `fencepost check`.

use std::fmt;
use std::str::FromStr;

use fencepost_linear::engine::Budget;
use fencepost_linear::event::Value;
use fencepost_linear::lease::LeaseStart;

/// Options for [`check`](crate::check()). `None` leaves a choice to be inferred. An option that is set but does not
/// apply to the history is an error.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Columns to read fields from. An empty name means that the history does not have the field. A name may be a
    /// path into nested JSON (`lock.name`), or join several columns (`host+pid`).
    pub fields: Vec<(Field, String)>,
    /// Regular expressions for lines of text. Their named groups are the columns, and the first match applies.
    pub patterns: Vec<String>,
    /// Whether lock names that look alike denote one lock.
    pub lock_names: Option<LockNames>,
    /// The gaps that the user has declared harmless.
    pub allowed: Vec<Gap>,
    /// Whether the user accepts double holders, as when a fence makes them harmless.
    pub allows_double_holders: bool,
    /// The unit of numeric timestamps.
    pub time_unit: Option<Unit>,
    /// The layout of timestamps, as a `strftime` format such as `%d/%m/%Y %T%.f`.
    pub time_format: Option<String>,
    /// The timestamp that applies, if a collector has added one to a program's own.
    pub time_source: Option<TimeSource>,
    /// Files, hosts or containers whose timestamps name no zone, each with its offset from UTC in seconds.
    pub zones: Vec<(String, i32)>,
    /// The unit of TTLs that have none.
    pub ttl_unit: Option<Unit>,
    /// The decimal mark of a table. With a comma, `4.500` is 4500.
    pub decimal_mark: Option<DecimalMark>,
    /// The order of the events.
    pub order: Option<Order>,
    /// The largest difference between any two clocks, in nanoseconds.
    pub clock_skew_ns: Option<i64>,
    /// Whether each value is a `[key value]` pair.
    pub by_key: Option<bool>,
    /// A name from [`MODELS`](fencepost_linear::judge::MODELS).
    pub model: Option<String>,
    /// The initial value of a register, or the initial balance of a ledger.
    pub initial: Option<Value>,
    /// Number of permits of a semaphore.
    pub permits: Option<usize>,
    /// TTL of leases that do not record their own, in nanoseconds.
    pub ttl_ns: Option<i64>,
    /// The earliest start of a lease.
    pub lease_start: Option<LeaseStart>,
    /// Whether a failed release counts as successful, unless its error is `not-held`.
    pub failed_release_ends: Option<bool>,
    /// Whether a read of `nil` observes an empty register, instead of matching any value.
    pub strict_nil_reads: Option<bool>,
    /// The limits of each search. The memory limit also bounds a history that cannot be streamed.
    pub budget: Budget,
}

impl Options {
    /// Returns `true` if `fields` settles the column of `field`.
    pub(crate) fn maps(&self, field: Field) -> bool {
        self.fields.iter().any(|(mapped, _)| *mapped == field)
    }

    /// Returns `true` if `fields` says that the history lacks `field`.
    pub(crate) fn omits(&self, field: Field) -> bool {
        self.fields.iter().any(|(mapped, column)| *mapped == field && column.is_empty())
    }

    pub(crate) fn allows(&self, gap: Gap) -> bool {
        self.allowed.contains(&gap)
    }

    /// Returns a copy that reads `field`, and no other, from `column`.
    pub(crate) fn with_field(&self, field: Field, column: &str) -> Options {
        let others =
            self.fields.iter().filter(|(_, other)| column.is_empty() || !other.eq_ignore_ascii_case(column));
        Options { fields: others.cloned().chain([(field, column.to_owned())]).collect(), ..self.clone() }
    }
}

/// Defines an enum whose variants are parsed from, and displayed as, the words that a flag takes.
macro_rules! named {
    ($(#[$doc:meta])* $type:ident { $($variant:ident $name:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $type {
            $(#[doc = concat!("`", $name, "`")] $variant,)+
        }

        impl $type {
            pub(crate) const ALL: &[$type] = &[$($type::$variant,)+];

            pub(crate) fn name(self) -> &'static str {
                match self { $($type::$variant => $name,)+ }
            }
        }

        impl FromStr for $type {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let found = $type::ALL.iter().copied().find(|variant| variant.name() == text);
                found.ok_or_else(|| format!("expected one of: {}", [$($name,)+].join(", ")))
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

named! {
    /// A field of a record.
    Field {
        Process "process",
        Type "type",
        F "f",
        Key "key",
        Value "value",
        Error "error",
        Time "time",
        Start "start",
        End "end",
        Lock "lock",
        Owner "owner",
        Token "token",
        Ttl "ttl",
        Held "held",
    }
}

named! {
    /// Something in a log that may hide a double holder, and that only the log's owner can declare harmless.
    Gap {
        EmptyFiles "empty-files",
        UnreadLines "unread-lines",
        UnmatchedReleases "unmatched-releases",
        UnreleasedHolds "unreleased-holds",
        Reentry "reentry",
        Handovers "handovers",
        Zones "zones",
        RefusedGrants "refused-grants",
    }
}

named! {
    /// The comparison of lock names. `loose` ignores letter case, spaces and punctuation.
    LockNames {
        Exact "exact",
        Loose "loose",
    }
}

named! {
    /// The order in which events happened: that of their timestamps, or that of the input.
    Order {
        Time "time",
        Lines "lines",
    }
}

named! {
    /// The writer of a timestamp: the program that logged the line, or the collector that received it.
    TimeSource {
        Program "program",
        Collector "collector",
    }
}

named! {
    /// The character between the whole part of a number and its fraction.
    DecimalMark {
        Point "point",
        Comma "comma",
    }
}

named! {
    /// The unit of a number that denotes a time or a duration.
    Unit {
        Nanoseconds "ns",
        Microseconds "us",
        Milliseconds "ms",
        Seconds "s",
    }
}

impl Unit {
    /// Reads the word by which a heading such as `ttl_ms` names its unit.
    pub(crate) fn of_word(word: &str) -> Option<Unit> {
        Some(match word {
            "ns" | "nanos" | "nanoseconds" => Unit::Nanoseconds,
            "us" | "µs" | "micros" | "microseconds" => Unit::Microseconds,
            "ms" | "millis" | "milliseconds" => Unit::Milliseconds,
            "s" | "sec" | "secs" | "seconds" => Unit::Seconds,
            _ => return None,
        })
    }

    pub(crate) fn ns(self) -> i64 {
        match self {
            Unit::Nanoseconds => 1,
            Unit::Microseconds => 1_000,
            Unit::Milliseconds => 1_000_000,
            Unit::Seconds => 1_000_000_000,
        }
    }
}
