//! Analysis of lock ownership, belief and their divergence.

mod again;
mod meetings;
mod servers;
mod sleepers;
mod tenures;
mod waiting;
