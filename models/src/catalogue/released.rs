//! The built-in names of the first release with custom locks (7fe7864), which no custom lock can ever have had.
//!
//! These lists never change. Every other built-in name is one that a custom lock [takes over](super::takeover).

const FAMILIES: &str = "\
    redis redis-sentinel redlock etcd etcd-jepsen zookeeper consul chubby kubernetes postgres \
    postgres-patroni none";

const LOCKS: &str = "\
    redis redis-unchecked redis-timer redis-no-renewal redis-naive redis-renews-until-error \
    redis-renews-never-again redis-wall-clock redis-other-name redis-waitaof redis-script redis-evalsha \
    redis-plain-del redis-del-retry redis-shared-value redis-cancelled-release redis-pexpire \
    redis-get-then-set redis-extend-creates redis-extend-seconds redis-token-apart redis-token-clock \
    redis-token-expires redis-command-retry redis-no-cleanup redis-orphan-renewal redis-first-try \
    redis-provisional redis-no-ttl redis-setnx redis-setnx-repair redis-getset redis-getset-mine \
    redis-reentrant redis-sentinel redis-sentinel-wait redis-sentinel-waitaof redis-sentinel-stale \
    redis-sentinel-wait-connected redlock redlock-rb redlock-py redlock-node redlock-node-quorum etcd \
    etcd-unchecked etcd-no-keepalive etcd-3.4.3 etcd-jetcd etcd-is-owner etcd-waits-for-one \
    etcd-counts-old-terms etcd-unlock-retry etcd-jepsen etcd-jepsen-3.4.3 zookeeper \
    zookeeper-ignores-suspended zookeeper-herd zookeeper-sequence zookeeper-old-session \
    zookeeper-no-cleanup consul consul-no-delay consul-lock-index consul-late-index consul-monitor-retry \
    consul-monitor-only consul-slow-stop chubby chubby-no-delay kubernetes kubernetes-2017 \
    kubernetes-slow-stop postgres-for-update postgres-for-update-pool postgres-for-update-elsewhere \
    postgres-advisory-xact postgres-advisory-xact-pool postgres-advisory-xact-elsewhere postgres-advisory \
    postgres-advisory-pool postgres-advisory-elsewhere postgres-advisory-unchecked \
    postgres-advisory-early-unlock postgres-advisory-pgbouncer postgres-advisory-xact-pgbouncer \
    postgres-lease postgres-lease-here postgres-lease-no-renewal postgres-lease-now \
    postgres-lease-client-clock postgres-lease-renews-any postgres-lease-releases-any \
    postgres-lease-hostname postgres-patroni-for-update postgres-patroni-advisory postgres-patroni-lease \
    postgres-patroni-lease-timeline postgres-lease-by-id postgres-lease-reads-first postgres-flag none";

const SETTINGS: &str = "\
    redis_persistence redis_version redis_fsync redis_loading redis_maxmemory redis_turnover \
    sentinel_down_after sentinel_failover_timeout redis_min_replicas redis_replica_lag redlock_servers \
    redlock_timeout etcd_servers etcd_fsync etcd_batch etcd_version etcd_without_keepalive \
    zookeeper_servers zookeeper_fsync consul_servers consul_fsync consul_lock_delay \
    consul_check_fails_after chubby_lock_delay kubernetes_fsync postgres_idle_timeout \
    postgres_keepalives_idle postgres_user_timeout postgres_fsync postgres_synchronous_commit \
    pgbouncer_pool_mode pgbouncer_tcp_keepidle patroni_ttl patroni_synchronous_mode patroni_watchdog";

pub(super) fn has_family(name: &str) -> bool {
    FAMILIES.split(' ').any(|family| family == name)
}

pub(super) fn has_lock(name: &str) -> bool {
    LOCKS.split(' ').any(|lock| lock == name)
}

pub(super) fn has_setting(name: &str) -> bool {
    SETTINGS.split(' ').any(|setting| setting == name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue;

    #[test]
    fn every_released_name_is_still_built_in() {
        let all = || catalogue::LOCKS.iter();
        for name in LOCKS.split(' ') {
            assert!(all().any(|lock| lock.name == name && has_family(lock.family.name)), "{name}");
        }
        for name in FAMILIES.split(' ') {
            assert!(all().any(|lock| lock.family.name == name), "{name}");
        }
        for name in SETTINGS.split(' ') {
            assert!(
                all().flat_map(|lock| lock.family.settings).any(|setting| setting.name == name),
                "{name}"
            );
        }
    }
}
