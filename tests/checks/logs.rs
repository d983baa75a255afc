//! `fencepost check`, and the other readers of users' files.

mod bad_histories;
mod check_command;
mod pauses;
