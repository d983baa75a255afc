//! Decides what results mean. Every command and output format takes its claims, rankings and fixes from here.
//!
//! A zero is not a pass. A design *withstands* a fault only if the fault was put to the test and a known
//! mechanism explains why the data survived it.
//!
//! The input is a [`RowResult`](crate::RowResult): the counts of one lock, workload and fence, summed over
//! all seeds. Each row gets a [`Basis`], which is the evidence, and the [`Claim`] that follows from it. Take
//! three rows of one lock, in a scenario that pauses the holder beyond its lease:
//!
//! ```text
//! fence  double holders  lost debits      basis       claim
//! off    some            some         ->  corrupted   fails
//! write  some            0            ->  weak-fence  none-seen    this fence has a known gap
//! token  some            0            ->  fenced      withstands
//! ```
//!
//! Together they give the lock the standing [`Standing::Fenced`], with `token` as the fence to recommend. If
//! the pause had never fired, every count would be zero and every claim would be `not-tested`.
//!
//! The other items apply the same principle to other inputs: [`Case`] and [`Stall`] describe a single run,
//! and [`Phase`] is one cell of a sweep.

mod application;
pub mod attribution;
mod case;
mod choice;
mod claim;
pub mod comparison;
pub mod judge;
pub mod nature;
mod phase;
pub mod progress;
pub mod requirement;
mod row;
pub mod run;
pub mod safeguards;
pub mod server_loss;
pub mod stall;
mod standing;
pub mod symptom;
pub mod trial;

pub use application::application_cause;
pub use case::Case;
pub use case::{is_late_grant, is_retaken, operation_kind};
pub use choice::{Choice, common_fences};
pub use claim::Facts;
pub use claim::{Basis, Claim, has_failed, sound_fences};
pub use phase::Phase;
pub use progress::{efficiency, is_broken, is_stalled, never_recovers, stuck_runs, unfinished_runs};
pub use stall::{Blocker, Keeper, Lapse, Stall};
pub use standing::{LockVerdict, Standing, Verdicts};
