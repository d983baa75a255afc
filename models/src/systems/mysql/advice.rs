//! The advice on the settings of MySQL.

use super::replicated::{SEMI_SYNC, SEMI_SYNC_TIMEOUT};
use super::{FLUSH, ISOLATION, KEEPALIVE, WAIT_TIMEOUT};
use crate::harness::advice::{ANY, Advice, Hazard};

/// The modes of semi-synchronous replication that stop waiting after their timeout.
pub(super) const TIMED_MODES: &[&str] = &["after-sync", "after-commit"];

pub(crate) const TABLE: &[Advice] = &[
    Advice::on(&WAIT_TIMEOUT)
        .apply(&[(ANY, "set wait_timeout to {} on the MySQL sessions that hold the lock")]),
    Advice::on(&KEEPALIVE).apply(&[(ANY, "set net.ipv4.tcp_keepalive_time to {} on the MySQL host")]),
    Advice::on(&ISOLATION).apply(&[("read-committed", "run the transaction at READ COMMITTED")]),
    Advice::on(&FLUSH)
        .safe(&[(Hazard::Crash, &["sync"])])
        .apply(&[("sync", "set innodb_flush_log_at_trx_commit to 1 in MySQL")]),
    Advice::on(&SEMI_SYNC).safe(&[(Hazard::AsyncReplication, &["strict"])]).apply(&[(
        "strict",
        "turn on semi-synchronous replication (AFTER_SYNC, the largest timeout, sync_relay_log=1)",
    )]),
    Advice::on(&SEMI_SYNC_TIMEOUT).needs(&SEMI_SYNC, TIMED_MODES),
];
