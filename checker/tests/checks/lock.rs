//! Analysis of lock ownership, belief and their divergence.

mod again;
mod availability;
mod meetings;
mod servers;
mod sleepers;
mod tenures;
mod waiting;
