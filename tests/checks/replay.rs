//! `fencepost replay` and `fencepost teach`: the narrative of one run.

mod causes;
mod outages;
mod saved_runs;
mod steps;
mod teach;
mod trace;
