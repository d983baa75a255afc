//! Compares the Redis server model with measurements of redis-server 7.0.15 on Linux, taken with paused
//! processes, stepped clocks and delayed fsyncs.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod stage;

use std::time::Duration;

use fencepost_models::base::rpc::NoReply;
use fencepost_models::systems::redis::{Command, Copies, RedisError, Reply, Script};
use fencepost_sim::fault::{Fault, FaultKind};
use stage::{Client, Stage, config, set_nx};

use crate::support::faults::{MS, SECOND, SIGSTOP, after_event, at_time, node, permanent, temporary};
use crate::support::runs::analysed;

/// The `PTTL` of a missing key.
const GONE: i64 = -2;

fn step(by_ms: i64) -> FaultKind {
    FaultKind::ClockStep { by_ns: by_ms * 1_000_000 }
}

/// Measured: a key is readable at its exact deadline, with `PTTL` 0, and gone a millisecond later.
#[test]
fn a_key_lives_through_the_millisecond_of_its_deadline() {
    let client = async |redis: Client| {
        redis.at(10).await;
        assert!(redis.acquires("key", 500).await);
        redis.at(510).await;
        assert_eq!(redis.pttl("key").await, 0);
        redis.at(511).await;
        assert_eq!(redis.pttl("key").await, GONE);
        assert!(redis.acquires("key", 500).await);
    };
    Stage::new("none").client(client).run();
}

/// Measured: after 0.2 s and a 29 s step, a 30 s lease has 799 ms left. After a 31 s step, the lock is free.
#[test]
fn a_step_of_the_clock_moves_all_leases_at_once() {
    let held = async |redis: Client| {
        assert!(redis.acquires("key", 30_000).await);
        redis.at(201).await;
        assert_eq!(redis.pttl("key").await, 799);
        assert!(!redis.acquires("key", 30_000).await);
    };
    Stage::new("none").fault(step(29_000), 100, 100).client(held).run();
    let free = async |redis: Client| {
        assert!(redis.acquires("key", 30_000).await);
        redis.at(201).await;
        assert!(redis.acquires("key", 30_000).await);
    };
    Stage::new("none").fault(step(31_000), 100, 100).client(free).run();
}

/// Measured: after a 91 s step back, a 2 s lease still has 89,997 ms left 3 s later. Correcting the clock
/// frees it immediately.
#[test]
fn a_backward_step_extends_a_lock_by_the_same_amount() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 2_000).await);
        redis.at(3_003).await;
        assert_eq!(redis.pttl("key").await, 89_997);
        redis.at(5_001).await;
        assert!(redis.acquires("key", 2_000).await);
    };
    Stage::new("none").fault(step(-91_000), 100, 5_000).client(client).run();
}

/// Measured: after 2 s of downtime, a 60 s lease has 57.8 s left and a 1.5 s lease has expired.
#[test]
fn leases_elapse_while_the_server_is_down() {
    let client = async |redis: Client| {
        assert!(redis.acquires("long", 60_000).await && redis.acquires("short", 1_500).await);
        redis.at(2_200).await;
        let redis = redis.impatient(100);
        assert!((57_700..=57_800).contains(&redis.pttl("long").await));
        assert_eq!(redis.pttl("short").await, GONE);
    };
    Stage::new("always").fault(FaultKind::Kill, 150, 2_150).client(client).run();
}

/// Measured: loading the AOF with the clock an hour behind revives expired keys. 340 ms after its expiry, a
/// key has 3,599,660 ms left.
#[test]
fn a_restart_with_an_old_clock_revives_expired_keys() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 1_000).await);
        redis.at(1_340).await;
        assert_eq!(redis.impatient(100).pttl("key").await, 3_599_660);
    };
    let stage = Stage::new("no").fault(FaultKind::Kill, 500, 1_300).fault(step(-3_600_000), 1_200, 1_200);
    stage.client(client).run();
}

/// Measured: without an AOF, a killed server recovers its last snapshot, which is taken after 300 s and 100
/// changes.
#[test]
fn a_killed_server_has_nothing_newer_than_its_snapshot() {
    let client = async |redis: Client| {
        for number in 0..100 {
            assert!(redis.acquires(&format!("old-{number}"), 1_000_000).await);
        }
        redis.at(290_000).await;
        assert!(redis.acquires("in time", 1_000_000).await);
        redis.at(302_000).await;
        assert!(redis.acquires("late", 1_000_000).await);
        redis.at(303_100).await;
        let redis = redis.impatient(100);
        assert_eq!(redis.pttl("late").await, GONE);
        assert!(redis.pttl("in time").await > 0 && redis.pttl("old-99").await > 0);
    };
    Stage::new("rdb").fault(FaultKind::Kill, 303_000, 303_050).client(client).run();
}

/// Measured: on SIGTERM, a server first saves a snapshot if snapshots are enabled.
#[test]
fn sigterm_saves_a_snapshot() {
    let left = |persistence, what| {
        let client = async |redis: Client| {
            assert!(redis.acquires("key", 60_000).await);
            redis.at(1_000).await;
            redis.report(redis.impatient(100).pttl("key").await);
        };
        Stage::new(persistence).fault(what, 300, 900).client(client).run().reported.take()[0]
    };
    assert!(left("rdb", FaultKind::Terminate) > 58_000);
    assert_eq!(left("rdb", FaultKind::Kill), GONE);
    assert_eq!(left("none", FaultKind::Terminate), GONE);
}

/// `prepareForShutdown` writes and syncs the AOF regardless of `appendfsync`, so even an immediate power loss
/// is harmless. If there is no space for a snapshot, the server keeps running with its data.
#[test]
fn shutdown_makes_data_durable_before_exit() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(1_000).await;
        redis.report(redis.impatient(100).pttl("key").await);
    };
    for persistence in ["no", "everysec", "always"] {
        let stage = Stage::new(persistence).fault(FaultKind::Terminate, 300, 900).fault(
            FaultKind::PowerOff,
            400,
            500,
        );
        assert!(stage.client(client).run().reported.take()[0] > 58_000, "{persistence}");
    }
    let full =
        || Stage::new("rdb").fault(FaultKind::FullDisk, 200, 2_000).fault(FaultKind::Terminate, 300, 300);
    assert!(full().client(client).run().reported.take()[0] > 58_000);
    let is_gone = async |redis: Client| {
        redis.at(3_000).await;
        assert!(
            redis.impatient(100).try_call(set_nx("key", 60_000)).await.is_err(),
            "asked once more, it ends"
        );
    };
    full().fault(FaultKind::Terminate, 2_500, 2_500).client(is_gone).run();
}

/// Sets keys until the server is killed. Reports how many were acknowledged, and how many of those are
/// missing after the restart.
async fn acknowledged_and_lost(redis: &Client) -> (usize, usize) {
    let (mut acknowledged, mut lost) = (0, 0);
    while redis.try_call(set_nx(&acknowledged.to_string(), 1_000_000)).await.is_ok() {
        acknowledged += 1;
        redis.node.sleep(Duration::from_millis(25)).await;
    }
    redis.node.sleep(Duration::from_secs(1)).await;
    for key in 0..acknowledged {
        lost += usize::from(redis.pttl(&key.to_string()).await == GONE);
    }
    (acknowledged, lost)
}

/// Measured: during a 4 s fsync, 40 keys are set within a second and the process is killed. `everysec` loses
/// all 40, although the disk and kernel are healthy. `always` and `no` lose none.
#[test]
fn a_kill_during_an_fsync_loses_writes_acknowledged_meanwhile() {
    let slow =
        |persistence| Stage::new(persistence).fault(FaultKind::SlowDisk { by_ns: 4 * SECOND }, 0, 60_000);
    let everysec = async |redis: Client| {
        // This one is written, and the fsync begins.
        redis.at(1_500).await;
        assert!(redis.acquires("first", 1_000_000).await);
        assert_eq!(acknowledged_and_lost(&redis).await, (40, 40));
        assert!(redis.pttl("first").await > 0);
    };
    slow("everysec").fault(FaultKind::Kill, 2_490, 2_600).client(everysec).run();
    let no = async |redis: Client| assert_eq!(acknowledged_and_lost(&redis).await, (40, 0));
    slow("no").fault(FaultKind::Kill, 990, 1_100).client(no).run();
    let always = async |redis: Client| {
        // One takes 4 s.
        assert_eq!(acknowledged_and_lost(&redis).await, (4, 0));
    };
    slow("always").fault(FaultKind::Kill, 17_000, 17_100).client(always).run();
}

/// Measured at 160 writes and one fsync per second: after a 20 s step back, there is no fsync for 20.73 s.
#[test]
fn everysec_does_not_sync_until_a_clock_that_was_set_back_has_caught_up() {
    let client = async |redis: Client| {
        while redis.node.monotonic_ns() < 35 * SECOND as u64 {
            redis.call(Command::Set { key: "key".into(), value: "x".into(), px: None }).await;
            redis.node.sleep(Duration::from_micros(6_150)).await;
        }
    };
    let seen = Stage::new("everysec").fault(step(-20_000), 5_300, 5_300).client(client).run();
    let (before, after): (Vec<u64>, Vec<u64>) = seen.fsyncs_ms.take().into_iter().partition(|ms| *ms < 5_300);
    let is_each_second = |row: &[u64]| row.windows(2).all(|two| (1_000..1_020).contains(&(two[1] - two[0])));
    assert!(before.len() == 5 && is_each_second(&before), "{before:?}");
    assert!((20_000..21_020).contains(&(after[0] - 5_300)) && is_each_second(&after), "{after:?}");
}

/// Measured: if the client times out or dies before a paused server resumes, the key is still set, and its
/// TTL starts at the resume.
#[test]
fn a_buffered_command_executes_after_its_client_is_gone() {
    let gives_up = async |redis: Client| {
        redis.at(200).await;
        let reply = redis.impatient(100).try_call(set_nx("given up", 5_000)).await;
        assert_eq!(reply, Err(NoReply::TimedOut));
        redis.at(3_100).await;
        assert_eq!(redis.pttl("given up").await, 4_900);
        assert_eq!(redis.pttl("killed").await, 4_900);
    };
    let is_killed = async |redis: Client| {
        if redis.node.monotonic_ns() < SECOND as u64 / 10 {
            redis.at(200).await;
            redis.call(set_nx("killed", 5_000)).await;
        }
    };
    let stage = Stage::new("none").fault(SIGSTOP, 100, 3_000).client(gives_up).client(is_killed);
    stage.fault_of("client-2", FaultKind::Kill, 300, 1_000).run();
}

/// Measured: a release on another connection overtook its acquire in 3 of 20 runs, orphaning the lock. In the
/// model it does so in half of the runs, because a resumed process reads its connections in random order.
#[test]
fn a_release_on_another_connection_can_overtake_its_acquire() {
    let left = |seed| {
        let client = async |redis: Client| {
            redis.at(200).await;
            let _ = redis.impatient(50).try_call(set_nx("key", 60_000)).await;
            let release = Command::DelexIfeq { key: "key".into(), value: "x".into() };
            let _ = redis.impatient(50).try_call(release).await;
            redis.at(600).await;
            redis.report(redis.pttl("key").await);
        };
        let stage = Stage::of(&config(seed, "redis", &[])).fault(SIGSTOP, 100, 500).client(client);
        stage.run().reported.take() != [GONE]
    };
    let left = (0..100).filter(|seed| left(*seed)).count();
    assert!((1..100).contains(&left), "{left} of 100");
}

/// Counts double holders and token faults over ten seeds, with a client that does not renew.
fn harm(persistence: &str, faults: &[Fault]) -> (u64, u64) {
    let mut harm = (0, 0);
    for seed in 0..10 {
        let mut config = config(seed, "redis-no-renewal", &[("redis_persistence", persistence)]);
        (config.lease, config.timeout) = (Duration::from_secs(30), Duration::from_secs(10));
        config.work = Duration::from_secs(4)..=Duration::from_secs(5);
        config.faults = faults.to_vec();
        let (_, analysis) = analysed(&config);
        harm.0 += analysis.counts.double_holders;
        harm.1 += analysis.counts.token_faults;
    }
    harm
}

/// Takes the server down for 0.1 s, some time after the third grant.
fn gone(what: FaultKind, after_ms: i64) -> Fault {
    temporary(what, node("redis"), after_event("grant", 3, after_ms * MS), SECOND / 10)
}

/// Measured: restarting a server while the lock is held causes a double holder without persistence, but not
/// with an AOF.
#[test]
fn a_log_keeps_the_lock_over_a_restart() {
    let (holders, token_faults) = harm("none", &[gone(FaultKind::Kill, 250)]);
    assert!(holders > 0 && token_faults > 0, "{holders} and {token_faults}");
    for persistence in ["no", "everysec", "always"] {
        assert_eq!(harm(persistence, &[gone(FaultKind::Kill, 250)]), (0, 0), "{persistence}");
    }
}

/// Covers a kill during an fsync, and a power loss after a backward clock step. Neither loses data under
/// `always`.
#[test]
fn everysec_loses_locks_and_always_keeps_them() {
    let from_the_start = |what| permanent(what, node("redis"), at_time(SECOND));
    let busy_disk = from_the_start(FaultKind::SlowDisk { by_ns: 3 * SECOND / 2 });
    let clock_back = from_the_start(step(-60_000));
    let killed = [busy_disk, gone(FaultKind::Kill, 250)];
    let without_power = [clock_back, gone(FaultKind::PowerOff, 2_500)];
    for faults in [&killed, &without_power] {
        assert!(harm("everysec", faults).0 > 0);
        assert_eq!(harm("always", faults), (0, 0));
    }
    // The clock alone is to blame: two seconds after the grant it would have been safe.
    assert_eq!(harm("everysec", &without_power[1..]).0, 0);
}

/// Measured: 24,000 rejected `SET NX` commands under `always` cost 3 fsyncs.
#[test]
fn a_refused_set_nx_writes_nothing() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 1_000_000).await);
        for _ in 0..1_000 {
            assert!(!redis.acquires("key", 1_000_000).await);
        }
    };
    assert_eq!(Stage::new("always").client(client).run().fsyncs_ms.borrow().len(), 1);
}

/// Measured under `always`: one connection achieves 341 `SET NX` per second, with one fsync each. 50
/// connections share their fsyncs.
#[test]
fn always_batches_concurrent_writes_into_one_fsync() {
    let client = async |redis: Client| {
        for number in 0..100 {
            let key = format!("{}-{number}", redis.node.name());
            assert!(redis.acquires(&key, 1_000_000).await);
        }
    };
    let alone = Stage::new("always").client(client).run();
    assert_eq!(alone.fsyncs_ms.borrow().len(), 100);
    let mut ten = Stage::new("always");
    for _ in 0..10 {
        ten = ten.client(client);
    }
    let fsyncs = ten.run().fsyncs_ms.borrow().len();
    assert!((100..300).contains(&fsyncs), "{fsyncs} for 1 000 keys");
}

/// Observed on the real server.
#[test]
fn a_restart_keeps_keys_but_not_scripts() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        let release = || Script::CompareAndDelete { key: "key".into(), value: "x".into() };
        redis.call(Command::Eval(Script::CompareAndDelete { key: "other".into(), value: "x".into() })).await;
        redis.at(200).await;
        let redis = redis.impatient(100);
        assert_eq!(redis.call(Command::EvalSha(release())).await, Reply::Error(RedisError::NoScript));
        assert_eq!(redis.call(Command::Eval(release())).await, Reply::Integer(1));
    };
    Stage::new("everysec").fault(FaultKind::Kill, 100, 150).client(client).run();
}

/// A power loss discards unsynced writes: the last second's under `everysec`, and none under `always` unless
/// fsync lies.
#[test]
fn the_fsync_policy_determines_what_a_power_loss_discards() {
    let client = async |redis: Client| {
        redis.at(1_300).await;
        assert!(redis.acquires("old", 60_000).await);
        redis.at(1_700).await;
        assert!(redis.acquires("new", 60_000).await);
        redis.at(2_000).await;
        let redis = redis.impatient(100);
        redis.report(redis.pttl("old").await);
        redis.report(redis.pttl("new").await);
    };
    // How often each of them was lost.
    let lost = |persistence, lies: bool| {
        let mut lost = [0, 0];
        for seed in 0..30 {
            let stage = Stage::of(&config(seed, "redis", &[("redis_persistence", persistence)]));
            let stage = if lies { stage.fault(FaultKind::LyingFsync, 0, 10_000) } else { stage };
            let reported =
                stage.fault(FaultKind::PowerOff, 1_800, 1_900).client(client).run().reported.take();
            (0..2).for_each(|key| lost[key] += i32::from(reported[key] == GONE));
        }
        lost
    };
    assert_eq!(lost("always", false), [0, 0]);
    let [old, new] = lost("everysec", false);
    assert!(old == 0 && new > 0, "{old} and {new}");
    let [old, new] = lost("always", true);
    assert!(0 < old && old <= new, "{old} and {new}");
}

/// Sets a key at 1.5 s, half a second after an fsync, and waits for the next with `WAITAOF 1 0 3000`. Returns
/// the response time in milliseconds and the number of copies.
fn waitaof(words: &[(&str, &str)]) -> Vec<i64> {
    let client = async |redis: Client| {
        redis.at(1_000).await;
        assert!(redis.acquires("first", 60_000).await);
        redis.at(1_500).await;
        assert!(redis.acquires("key", 60_000).await);
        let copies = Copies::on_disk(1, 0);
        let reply = redis.call(Command::Wait { copies, timeout: Duration::from_secs(3) }).await;
        redis.report((redis.node.monotonic_ns() / 1_000_000) as i64);
        redis.report(match reply {
            Reply::Integers([local, 0]) => local,
            Reply::Error(RedisError::NoAppendonly) => -1,
            reply => panic!("WAITAOF replies {reply:?}"),
        });
    };
    Stage::of(&config(1, "redis", words)).client(client).run().reported.take()
}

/// Sources: the `WAITAOF` documentation and `waitaofCommand`.
#[test]
fn waitaof_returns_when_the_log_is_synced() {
    let with = |persistence| waitaof(&[("redis_persistence", persistence)]);
    assert_eq!(with("rdb"), [1_500, -1], "there is no log");
    assert_eq!(with("no"), [4_500, 0], "the log is never synced");
    let [at_ms, 1] = with("always")[..] else { panic!() };
    assert!(at_ms < 1_510, "{at_ms}");
    let [at_ms, 1] = with("everysec")[..] else { panic!() };
    assert!((1_990..2_200).contains(&at_ms), "{at_ms}");
    let [at_ms, 1] = waitaof(&[("redis_persistence", "everysec"), ("redis_version", "7.4")])[..] else {
        panic!()
    };
    assert!(at_ms < 1_510, "the bug of 7.4: {at_ms}");
}

/// A server rejects writes while it cannot write its AOF. Under `always`, it exits and is restarted.
#[test]
fn a_full_disk_stops_the_writers() {
    let client = async |redis: Client| {
        assert!(redis.acquires("before", 60_000).await);
        redis.at(200).await;
        // This one is acknowledged, and waits in the server's memory.
        assert!(redis.acquires("unwritten", 60_000).await);
        redis.at(300).await;
        assert_eq!(redis.call(set_nx("refused", 60_000)).await, Reply::Error(RedisError::Misconf));
        assert!(redis.pttl("unwritten").await > 0);
        redis.at(1_200).await;
        assert!(redis.acquires("after", 60_000).await);
    };
    Stage::new("everysec").fault(FaultKind::FullDisk, 100, 1_000).client(client).run();
    let client = async |redis: Client| {
        assert!(redis.acquires("before", 60_000).await);
        redis.at(200).await;
        assert_eq!(redis.try_call(set_nx("key", 60_000)).await, Err(NoReply::Disconnected));
        redis.at(1_200).await;
        assert!(redis.pttl("before").await > 0);
        assert!(redis.acquires("key", 60_000).await);
    };
    Stage::new("always").fault(FaultKind::FullDisk, 100, 1_000).client(client).run();
}

#[test]
fn a_loading_server_returns_an_error() {
    let mut config = config(1, "redis", &[("redis_persistence", "always")]);
    let loading = config.lock.family.settings.iter().find(|setting| setting.name == "redis_loading").unwrap();
    config.settings.set(loading, 2 * SECOND, 2 * SECOND);
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(1_000).await;
        let redis = redis.impatient(100);
        let get = || Command::Get { key: "key".into() };
        assert_eq!(redis.call(get()).await, Reply::Error(RedisError::Loading));
        redis.at(2_300).await;
        assert_eq!(redis.call(get()).await, Reply::Bulk("x".into()));
    };
    Stage::of(&config).fault(FaultKind::Kill, 100, 200).client(client).run();
}

/// Creates a server with this eviction policy, whose memory other clients fill every 10 s.
fn crowded(policy: &str) -> Stage {
    let mut config = config(1, "redis", &[("redis_maxmemory", policy)]);
    let turnover =
        config.lock.family.settings.iter().find(|setting| setting.name == "redis_turnover").unwrap();
    config.settings.set(turnover, 10 * SECOND, 10 * SECOND);
    Stage::of(&config)
}

/// `evict.c`: a lock is a key like all others.
#[test]
fn a_cache_evicts_an_idle_lock() {
    let client = async |redis: Client| {
        assert!(redis.acquires("alone", 60_000).await && redis.acquires("wanted", 60_000).await);
        redis.at(6_000).await;
        assert!(!redis.acquires("wanted", 60_000).await);
        redis.at(11_000).await;
        assert!(redis.acquires("alone", 60_000).await);
        assert!(!redis.acquires("wanted", 60_000).await);
    };
    crowded("allkeys-lru").client(client).run();
}

/// `server.c` and `script.c`: commands that store nothing are allowed, even in a script, unless it declares
/// flags.
#[test]
fn full_memory_without_eviction_rejects_acquires_but_allows_releases() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(11_000).await;
        assert_eq!(redis.call(set_nx("other", 60_000)).await, Reply::Error(RedisError::Oom));
        let (key, value) = ("key".into(), "x".into());
        let extend = Script::CompareAndExtend { key, value, px: 60_000 };
        assert_eq!(redis.call(Command::Eval(extend)).await, Reply::Integer(1));
        let release = Script::CompareAndDelete { key: "key".into(), value: "x".into() };
        assert_eq!(redis.call(Command::Eval(release)).await, Reply::Integer(1));
        assert_eq!(redis.call(set_nx("key", 60_000)).await, Reply::Error(RedisError::Oom));
    };
    crowded("noeviction").client(client).run();
}
