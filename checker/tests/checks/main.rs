//! Scripted and random histories with their expected analyses.

mod blame;
mod boundaries;
mod brute_force;
mod contract;
mod contradictions;
mod counts;
mod data;
mod formats;
mod lock;
mod memory;
mod random;
mod silent;
mod story;
mod verdict;
