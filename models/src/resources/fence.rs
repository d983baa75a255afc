//! What a resource checks before it accepts a request: one file a mode, and one for those with a bug.
//!
//! A fence decides; the [`Ledger`](crate::resources::ledger::Ledger) acts. What it must remember lies with the data, in
//! [`Memory`], and is as durable as the data.

mod cas;
mod flawed;
mod idempotency;
mod off;
mod read_write;
mod write;

use std::collections::BTreeSet;

use fencepost_checker::history::{FenceMode, RefuseReason};
use serde::{Deserialize, Serialize};

/// All fence modes, in the order in which tables show them.
pub const FENCES: &[FenceInfo] = &[
    off::INFO,
    write::INFO,
    read_write::INFO,
    flawed::IN_MEMORY,
    flawed::LAZY,
    flawed::UNNUMBERED,
    cas::INFO,
    idempotency::INFO,
];

/// A fence mode as users name it.
#[derive(Clone, Copy, Debug)]
pub struct FenceInfo {
    /// What users call it.
    pub name: &'static str,
    /// What histories call it.
    pub mode: FenceMode,
    /// What it does, in one line.
    pub summary: &'static str,
    /// What a story says of a resource that has it; `{job}` and `{act}` are the workload's
    /// [words](crate::workload::Words).
    pub rule: &'static str,
    /// Whether it has a bug of the field. Only who names it gets it.
    pub is_flawed: bool,
    /// Makes one; what it remembers is kept with the data.
    pub(crate) make: fn() -> Box<dyn Fence>,
}

/// What a fence remembers, kept with the data that it protects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memory {
    /// The highest token seen.
    pub bar: Option<u64>,
    /// The highest [`Proof::serial`] that came with it.
    #[serde(default, skip_serializing_if = "is_first")]
    pub serial: u64,
    /// The idempotency keys of what was accepted.
    pub keys: BTreeSet<u64>,
}

fn is_first(serial: &u64) -> bool {
    *serial == 0
}

/// What a fence sees of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proof {
    /// The fencing token; absent if the lock has none.
    pub token: Option<u64>,
    /// How often its sender had begun anew with this token: a request that takes the place of another one has a larger
    /// number.
    pub serial: u64,
    /// The version that the request was computed from.
    pub base_version: Option<u64>,
    /// The idempotency key; absent where the fence looks at none.
    pub key: Option<u64>,
}

/// A rule by which requests are accepted.
pub trait Fence {
    /// Looks at a read before it is answered.
    ///
    /// # Errors
    /// Why it is refused.
    fn admit_read(&self, memory: &mut Memory, proof: Proof) -> Result<(), RefuseReason>;

    /// Looks at a write or charge before it is carried out; `version` is the current one.
    ///
    /// # Errors
    /// Why it is refused.
    fn admit_write(&self, memory: &mut Memory, proof: Proof, version: u64) -> Result<(), RefuseReason>;

    /// Whether what a read has changed in the memory is on the disk before the read is answered.
    fn keeps_reads(&self) -> bool {
        true
    }

    /// What the resource remembers when it is back after a crash, of what is on its disk.
    fn recovers(&self, stored: Memory) -> Memory {
        stored
    }
}

/// What is known of a mode.
pub fn info(mode: FenceMode) -> &'static FenceInfo {
    FENCES.iter().find(|info| info.mode == mode).expect("every fence mode is in the list")
}

/// The fence of a mode.
pub fn fence(mode: FenceMode) -> Box<dyn Fence> {
    (info(mode).make)()
}

impl Memory {
    /// What a request must not be below.
    pub(crate) fn bar(&self) -> (Option<u64>, u64) {
        (self.bar, self.serial)
    }

    /// Refuses a token below the highest seen, and raises the bar to it otherwise.
    fn pass_bar(&mut self, token: Option<u64>) -> Result<(), RefuseReason> {
        let token = token.ok_or(RefuseReason::NoToken)?;
        if self.bar.is_some_and(|bar| token < bar) {
            return Err(RefuseReason::StaleToken);
        }
        if self.bar < Some(token) {
            (self.bar, self.serial) = (Some(token), 0);
        }
        Ok(())
    }

    /// The same; and of what comes with one token, refuses what something newer has overtaken.
    fn pass_bar_in_order(&mut self, proof: Proof) -> Result<(), RefuseReason> {
        self.pass_bar(proof.token)?;
        if proof.serial < self.serial {
            return Err(RefuseReason::Overtaken);
        }
        self.serial = proof.serial;
        Ok(())
    }
}
