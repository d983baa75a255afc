//! The advice on the settings of PostgreSQL, PgBouncer and Patroni.

use super::replicated::{SYNCHRONOUS, WATCHDOG};
use super::{COMMIT, IDLE, KEEPALIVE, POOL_MODE, POOLER_KEEPALIVE, USER_TIMEOUT};
use crate::client::lock::LockInfo;
use crate::client::profile::HasProfile;
use crate::harness::advice::{ANY, Advice, Hazard};

const DIRECT_LOCKS: &str = "locks that connect without PgBouncer";

fn is_direct(lock: &LockInfo) -> bool {
    !lock.declared_profile().has_pooler
}

pub(crate) const TABLE: &[Advice] = &[
    Advice::on(&IDLE).apply(&[
        ("0s", "turn off the idle timeouts of PostgreSQL"),
        (ANY, "have PostgreSQL end an idle session after {}"),
    ]),
    Advice::on(&KEEPALIVE).apply(&[(ANY, "set tcp_keepalives_idle to {} in PostgreSQL")]),
    Advice::on(&USER_TIMEOUT)
        .safe(&[(Hazard::Retransmission, &["30s"])])
        .apply(&[(ANY, "set tcp_user_timeout to {} in PostgreSQL")]),
    Advice::on(&COMMIT)
        .safe(&[
            (Hazard::Crash, &["on", "remote_apply", "remote_write", "local"]),
            (Hazard::UnsyncedReplica, &["on", "remote_apply"]),
        ])
        .apply(&[(ANY, "set synchronous_commit to {} in PostgreSQL")]),
    Advice::on(&POOL_MODE)
        .safe(&[(Hazard::SharedSession, &["session"])])
        .apply(&[(ANY, "set pool_mode to {} in PgBouncer")])
        .except(DIRECT_LOCKS, is_direct),
    Advice::on(&POOLER_KEEPALIVE)
        .apply(&[(ANY, "set tcp_keepidle to {} in PgBouncer")])
        .except(DIRECT_LOCKS, is_direct),
    Advice::on(&SYNCHRONOUS)
        .safe(&[(Hazard::AsyncReplication, &["on", "strict"]), (Hazard::LonePrimary, &["strict"])])
        .apply(&[
            ("on", "turn on synchronous_mode in Patroni"),
            ("strict", "turn on synchronous_mode_strict in Patroni"),
        ]),
    Advice::on(&WATCHDOG).safe(&[(Hazard::SplitBrain, &["on"])]),
];
