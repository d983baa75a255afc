//! Fence modes and their guarantees.

use serde::{Deserialize, Serialize};

/// The validation that a resource performs before it accepts a request.
///
/// The serialized names are part of the history format, so some differ from those that users see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FenceMode {
    /// Accepts every request.
    Off,
    /// Rejects a write whose token is below the highest token seen. Reads carry no token.
    Write,
    /// Like [`Write`](Self::Write), but reads also carry a token and raise the highest token seen.
    #[serde(rename = "read-write")]
    Token,
    /// Claims the guarantee of [`Token`](Self::Token), but keeps the highest token in memory and
    /// loses it in a crash.
    #[serde(rename = "read-write-in-memory")]
    TokenInMemory,
    /// Claims the guarantee of [`Token`](Self::Token), but responds to a read before its token is
    /// durable.
    #[serde(rename = "read-write-lazy")]
    TokenLazy,
    /// Claims the guarantee of [`Token`](Self::Token), but lets requests with the same token overtake
    /// each other.
    #[serde(rename = "read-write-unnumbered")]
    TokenUnnumbered,
    /// Compare-and-set: rejects a write unless it names the current version.
    #[serde(rename = "cas")]
    Version,
    /// Rejects a charge with a known idempotency key. The key is stored atomically with the charge.
    Idempotency,
}

/// The guarantees of a fence mode.
///
/// Code that checks or describes a resource should use this instead of matching on [`FenceMode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FencePromise {
    /// The requests whose token must not be below the highest token seen.
    pub tokens: Compared,
    /// Whether a write must have been computed from the current version.
    pub versions: bool,
    /// Whether each charge must carry a unique idempotency key.
    pub keys: bool,
    /// Whether the resource rejects a change once the lock has been granted to another worker. This requires
    /// the lock and the data to share a store.
    pub owner: bool,
}

/// The requests whose fencing tokens a resource validates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compared {
    /// No requests.
    Nothing,
    /// Writes and charges.
    Writes,
    /// Reads, writes and charges.
    ReadsAndWrites,
}

impl FenceMode {
    /// All fence modes, in display order.
    pub const ALL: [FenceMode; 8] = [
        FenceMode::Off,
        FenceMode::Write,
        FenceMode::Token,
        FenceMode::TokenInMemory,
        FenceMode::TokenLazy,
        FenceMode::TokenUnnumbered,
        FenceMode::Version,
        FenceMode::Idempotency,
    ];

    /// Returns the guarantees of this mode.
    pub const fn promise(self) -> FencePromise {
        let nothing = FencePromise::NOTHING;
        match self {
            FenceMode::Off => nothing,
            FenceMode::Write => FencePromise { tokens: Compared::Writes, ..nothing },
            FenceMode::Token
            | FenceMode::TokenInMemory
            | FenceMode::TokenLazy
            | FenceMode::TokenUnnumbered => FencePromise { tokens: Compared::ReadsAndWrites, ..nothing },
            FenceMode::Version => FencePromise { versions: true, ..nothing },
            FenceMode::Idempotency => FencePromise { keys: true, ..nothing },
        }
    }
}

impl FencePromise {
    /// No guarantees: the resource accepts every request.
    pub const NOTHING: FencePromise =
        FencePromise { tokens: Compared::Nothing, versions: false, keys: false, owner: false };

    /// Returns `true` if the resource validates the token of a read (`is_read`), or else of a write or
    /// charge.
    pub fn compares_tokens(self, is_read: bool) -> bool {
        match self.tokens {
            Compared::Nothing => false,
            Compared::Writes => !is_read,
            Compared::ReadsAndWrites => true,
        }
    }

    /// Returns `true` if the resource must remember the highest token seen.
    pub fn has_bar(self) -> bool {
        self.tokens != Compared::Nothing
    }
}
