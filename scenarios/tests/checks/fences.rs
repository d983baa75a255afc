//! Failure modes of fencing tokens, and the fences that prevent them.
//!
//! Cases that need two resources or a concurrent resource are in `models/tests/checks/fences.rs`.

use crate::support::is_as_expected;

#[test]
fn a_stale_write_before_the_next_read_is_accepted_and_harmless() {
    is_as_expected("fences/f01-a-late-write-before-the-next-read");
}

#[test]
fn a_stale_write_after_the_next_read_is_lost_despite_valid_tokens() {
    is_as_expected("fences/f02-a-late-write-after-the-next-read");
}

#[test]
fn fenced_reads_prevent_the_lost_update() {
    is_as_expected("fences/f03-reads-show-their-token");
}

#[test]
fn equal_tokens_admit_two_holders() {
    is_as_expected("fences/f06-equal-tokens");
}

#[test]
fn losing_the_highest_token_admits_stale_writes() {
    is_as_expected("fences/f07-the-highest-token-is-forgotten");
}

#[test]
fn decreasing_tokens_block_the_current_holder() {
    is_as_expected("fences/f08-tokens-from-a-clock-that-falls");
}

#[test]
fn a_token_from_the_future_blocks_all_other_clients() {
    is_as_expected("fences/f09-a-token-from-the-future");
}

#[test]
fn a_delayed_write_is_rejected() {
    is_as_expected("fences/f10-a-delayed-copy");
}
