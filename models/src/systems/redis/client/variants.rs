//! The lock clients of the field: the documentation's, and those that are known for what they get wrong. One row each.

use fencepost_checker::history::{CheckDepth, TokenOrigin};

use super::departures::Departure;
use crate::client::lock::{Data, LockInfo, Slip};
use crate::systems::redis::FAMILY;

/// A client of this family.
#[derive(Clone, Copy, Debug)]
struct Variant {
    info: LockInfo,
    algorithm: Algorithm,
}

/// How a client takes the lock and gives it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Algorithm {
    /// As the documentation says.
    Documented,
    /// The same, but the grant counts only once the server's log has it, and is synced (`WAITAOF 1 0`).
    Synced,
    /// The same, except for one thing.
    Departs(Departure),
    /// `SETNX`, then `EXPIRE`.
    Setnx {
        /// Whether a client gives a key a deadline that it finds without one.
        repairs: bool,
    },
    /// The value is the deadline, and `GETSET` takes the lock over.
    Getset {
        /// Whether a client takes the lock for its own if it finds the value that it would write.
        recognises: bool,
    },
    /// The lock counts how often its holder has entered it.
    Reentrant,
}

use Algorithm::{Departs, Documented, Getset, Reentrant, Setnx, Synced};
use Departure::{
    CancelledRelease, CommandRetry, DelRetry, EvalSha, ExtendCreates, ExtendSeconds, FirstTry, GetThenSet,
    NoCleanup, NoTtl, OrphanRenewal, Pexpire, PlainDel, Provisional, Script, SharedValue, TokenApart,
    TokenClock, TokenExpires,
};

const VARIANTS: &[Variant] = &[
    // The documentation's client, in the hands of users of different care.
    documented("redis", "SET NX PX with renewal; checks its deadline before each write"),
    documented("redis-unchecked", "SET NX PX with renewal; never checks its deadline")
        .checks(CheckDepth::None),
    documented("redis-timer", "SET NX PX with renewal; a timer stops the work at the deadline")
        .checks(CheckDepth::Timer),
    documented("redis-no-renewal", "SET NX PX once; checks its deadline before each write").never_renews(),
    documented("redis-naive", "SET NX PX once; neither renews nor checks")
        .never_renews()
        .checks(CheckDepth::None),
    documented("redis-renews-until-error", "one renewal that fails is the last one of that grant")
        .slips(Slip::ErrorEndsRenewal)
        .checks(CheckDepth::None),
    documented("redis-renews-never-again", "one renewal that fails is the last one of that client")
        .slips(Slip::ErrorEndsAllRenewals)
        .checks(CheckDepth::None),
    documented("redis-wall-clock", "measures its deadline by the wall clock").slips(Slip::WallClock),
    documented("redis-other-name", "one client takes a lock of another name").slips(Slip::AnotherName),
    client("redis-waitaof", "has the lock once the server's log is synced (WAITAOF 1 0)", Synced),
    // It gives the lock back in another way.
    departs("redis-script", "releases by the script that compares and deletes", Script),
    departs("redis-evalsha", "releases by EVALSHA, and knows no way on after NOSCRIPT", EvalSha),
    departs("redis-plain-del", "releases by DEL, whoever has the lock by then", PlainDel),
    departs("redis-del-retry", "the same; its library sends a command again that got no reply", DelRetry),
    departs("redis-shared-value", "all clients write the same value, so each compares equal", SharedValue),
    departs("redis-cancelled-release", "sends no release once its request was cancelled", CancelledRelease),
    // It extends the lock in another way.
    departs("redis-pexpire", "extends by PEXPIRE, whoever has the lock by then", Pexpire),
    departs("redis-get-then-set", "extends by GET, a look at the value, and SET PX", GetThenSet),
    departs("redis-extend-creates", "an extension takes the lock again if it is free", ExtendCreates),
    departs("redis-extend-seconds", "extends by 1000 times the lease: ms taken for seconds", ExtendSeconds),
    // It takes the lock in another way.
    departs("redis-token-apart", "takes its token from a counter after it has the lock", TokenApart)
        .checks(CheckDepth::None),
    departs("redis-token-clock", "takes the time of its own clock for a token", TokenClock),
    departs("redis-token-expires", "the counter of its tokens expires with the lock", TokenExpires),
    departs("redis-command-retry", "its library sends a command again that got no reply", CommandRetry),
    departs("redis-no-cleanup", "forgets an attempt that got no reply", NoCleanup),
    departs("redis-orphan-renewal", "renews what an attempt without a reply may have taken", OrphanRenewal),
    departs("redis-first-try", "counts its lease from its first attempt", FirstTry),
    departs("redis-provisional", "gives the lock its lease by PEXPIRE, once it has it", Provisional),
    departs("redis-no-ttl", "SET NX without PX: the lock never expires", NoTtl)
        .never_renews()
        .checks(CheckDepth::None)
        .has_no_token(),
    // Older algorithms, and one with more to it.
    client("redis-setnx", "SETNX, then PEXPIRE", Setnx { repairs: false }).has_no_token(),
    client("redis-setnx-repair", "the same; repairs a key that has no deadline", Setnx { repairs: true })
        .has_no_token(),
    client("redis-getset", "the value is the deadline; GETSET takes over", Getset { recognises: false })
        .has_no_token()
        .never_renews(),
    client("redis-getset-mine", "the same; knows its lock by that deadline", Getset { recognises: true })
        .has_no_token()
        .never_renews(),
    client("redis-reentrant", "counts how often its holder has entered it", Reentrant).has_no_token(),
];

const fn documented(name: &'static str, summary: &'static str) -> Variant {
    client(name, summary, Documented)
}

const fn departs(name: &'static str, summary: &'static str, departure: Departure) -> Variant {
    client(name, summary, Departs(departure))
}

/// A client whose user renews the lease and checks its deadline before each write.
const fn client(name: &'static str, summary: &'static str, algorithm: Algorithm) -> Variant {
    let (tokens, check, renews, slip) = (true, CheckDepth::BeforeWrite, true, None);
    Variant {
        info: LockInfo { name, family: &FAMILY, summary, tokens, check, renews, slip, data: Data::Elsewhere },
        algorithm,
    }
}

impl Variant {
    const fn checks(mut self, check: CheckDepth) -> Self {
        self.info.check = check;
        self
    }

    const fn never_renews(mut self) -> Self {
        self.info.renews = false;
        self
    }

    const fn has_no_token(mut self) -> Self {
        self.info.tokens = false;
        self
    }

    const fn slips(mut self, slip: Slip) -> Self {
        self.info.slip = Some(slip);
        self
    }
}

/// What the catalogue lists.
pub(in crate::systems::redis) const fn infos() -> [LockInfo; VARIANTS.len()] {
    let mut infos = [VARIANTS[0].info; VARIANTS.len()];
    let mut row = 1;
    while row < VARIANTS.len() {
        infos[row] = VARIANTS[row].info;
        row += 1;
    }
    infos
}

/// The algorithm of a lock of this family.
pub(super) fn algorithm(lock: &LockInfo) -> Algorithm {
    let variant = VARIANTS.iter().find(|variant| variant.info.name == lock.name);
    variant.map_or(Documented, |variant| variant.algorithm)
}

/// Where the fencing tokens of a lock come from.
pub(in crate::systems::redis) fn token_origin(lock: &LockInfo) -> TokenOrigin {
    match algorithm(lock) {
        _ if !lock.tokens => TokenOrigin::None,
        Departs(TokenApart) => TokenOrigin::Apart,
        Departs(TokenClock) => TokenOrigin::Clock,
        _ => TokenOrigin::WithGrant,
    }
}
