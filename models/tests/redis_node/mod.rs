//! A Redis server does what a real one does. Each test names the row of measurements that it repeats: redis-server
//! 7.0.15 on Linux, with stopped processes, stepped clocks and delayed fsyncs. F14 is the fourteenth, M3 one of the
//! series behind them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod stage;

use std::time::Duration;

use fencepost_checker::analyse;
use fencepost_models::base::rpc::NoReply;
use fencepost_models::harness::run::run;
use fencepost_models::systems::redis::{Command, Copies, RedisError, Reply, Script};
use fencepost_sim::fault::{Fault, PauseCause, Target, What, When};
use stage::{Client, Stage, config, set_nx};

const SECOND: i64 = 1_000_000_000;
const STOP: What = What::Pause { cause: PauseCause::Sigstop };
/// What `PTTL` replies of a key that is not there.
const GONE: i64 = -2;

fn step(by_ms: i64) -> What {
    What::ClockStep { by_ns: by_ms * 1_000_000 }
}

/// M12: at its exact deadline a key can be read, with `PTTL` 0; a millisecond later it is gone.
#[test]
fn redis_f01_a_key_lives_through_the_millisecond_of_its_deadline() {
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

/// M2: a lease of 30 s after 0.2 s and a step by 29 s has 799 ms left; after one by 31 s anybody gets the lock.
#[test]
fn redis_f02_a_step_of_the_clock_moves_all_leases_at_once() {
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

/// M2: 91 s back, and a lease of 2 s is held 3 s later, with 89 997 ms left; with the right time it is free at once.
#[test]
fn redis_f03_a_step_back_keeps_a_lock_for_as_long() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 2_000).await);
        redis.at(3_003).await;
        assert_eq!(redis.pttl("key").await, 89_997);
        redis.at(5_001).await;
        assert!(redis.acquires("key", 2_000).await);
    };
    Stage::new("none").fault(step(-91_000), 100, 5_000).client(client).run();
}

/// M1: after 2 s without a process a lease of 60 s has 57.8 s left, and one of 1.5 s is over.
#[test]
fn redis_f04_time_goes_on_while_the_server_is_down() {
    let client = async |redis: Client| {
        assert!(redis.acquires("long", 60_000).await && redis.acquires("short", 1_500).await);
        redis.at(2_200).await;
        let redis = redis.impatient(100);
        assert!((57_700..=57_800).contains(&redis.pttl("long").await));
        assert_eq!(redis.pttl("short").await, GONE);
    };
    Stage::new("always").fault(What::Kill, 150, 2_150).client(client).run();
}

/// M13: a log brings back what had expired, if the clock is an hour behind then: 340 ms after the end of its lease a
/// key has 3 599 660 ms left.
#[test]
fn redis_f05_a_restart_with_an_old_clock_revives_what_had_expired() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 1_000).await);
        redis.at(1_340).await;
        assert_eq!(redis.impatient(100).pttl("key").await, 3_599_660);
    };
    let stage = Stage::new("no").fault(What::Kill, 500, 1_300).fault(step(-3_600_000), 1_200, 1_200);
    stage.client(client).run();
}

/// M1: without a log a killed server has what was in its last snapshot, and that is made after 300 s if there were 100
/// changes.
#[test]
fn redis_f06_a_killed_server_has_nothing_newer_than_its_snapshot() {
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
    Stage::new("rdb").fault(What::Kill, 303_000, 303_050).client(client).run();
}

/// M1: a server that is asked to end (SIGTERM) saves a snapshot first, if it makes any.
#[test]
fn redis_f06_a_server_that_is_asked_to_end_saves_what_it_has() {
    let left = |persistence, what| {
        let client = async |redis: Client| {
            assert!(redis.acquires("key", 60_000).await);
            redis.at(1_000).await;
            redis.tell(redis.impatient(100).pttl("key").await);
        };
        Stage::new(persistence).fault(what, 300, 900).client(client).run().told.take()[0]
    };
    assert!(left("rdb", What::Terminate) > 58_000);
    assert_eq!(left("rdb", What::Kill), GONE);
    assert_eq!(left("none", What::Terminate), GONE);
}

/// `prepareForShutdown`: a log is written and synced, whatever `appendfsync` says, so that not even a loss of power right
/// after it takes anything. Without room for a snapshot the server stays, and all that it has.
#[test]
fn what_a_server_does_last_is_done_when_it_ends() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(1_000).await;
        redis.tell(redis.impatient(100).pttl("key").await);
    };
    for persistence in ["no", "everysec", "always"] {
        let stage = Stage::new(persistence).fault(What::Terminate, 300, 900).fault(What::PowerOff, 400, 500);
        assert!(stage.client(client).run().told.take()[0] > 58_000, "{persistence}");
    }
    let full = || Stage::new("rdb").fault(What::FullDisk, 200, 2_000).fault(What::Terminate, 300, 300);
    assert!(full().client(client).run().told.take()[0] > 58_000);
    let is_gone = async |redis: Client| {
        redis.at(3_000).await;
        assert!(
            redis.impatient(100).try_ask(set_nx("key", 60_000)).await.is_err(),
            "asked once more, it ends"
        );
    };
    full().fault(What::Terminate, 2_500, 2_500).client(is_gone).run();
}

/// Sets one key after the other until the server is killed; tells how many were acknowledged, and how many of them are
/// gone when it is back.
async fn acknowledged_and_lost(redis: &Client) -> (usize, usize) {
    let (mut acknowledged, mut lost) = (0, 0);
    while redis.try_ask(set_nx(&acknowledged.to_string(), 1_000_000)).await.is_ok() {
        acknowledged += 1;
        redis.node.sleep(Duration::from_millis(25)).await;
    }
    redis.node.sleep(Duration::from_secs(1)).await;
    for key in 0..acknowledged {
        lost += usize::from(redis.pttl(&key.to_string()).await == GONE);
    }
    (acknowledged, lost)
}

/// M3: each fsync takes 4 s, one is under way, 40 keys are set within a second, and the process is killed. With
/// `everysec` all 40 are lost, though the disk is well and the kernel, too; with `always` and `no` none.
#[test]
fn redis_f07_a_kill_during_an_fsync_takes_what_was_acknowledged_meanwhile() {
    let slow = |persistence| Stage::new(persistence).fault(What::SlowDisk { by_ns: 4 * SECOND }, 0, 60_000);
    let everysec = async |redis: Client| {
        // This one is written, and the fsync begins.
        redis.at(1_500).await;
        assert!(redis.acquires("first", 1_000_000).await);
        assert_eq!(acknowledged_and_lost(&redis).await, (40, 40));
        assert!(redis.pttl("first").await > 0);
    };
    slow("everysec").fault(What::Kill, 2_490, 2_600).client(everysec).run();
    let no = async |redis: Client| assert_eq!(acknowledged_and_lost(&redis).await, (40, 0));
    slow("no").fault(What::Kill, 990, 1_100).client(no).run();
    let always = async |redis: Client| {
        // One takes 4 s.
        assert_eq!(acknowledged_and_lost(&redis).await, (4, 0));
    };
    slow("always").fault(What::Kill, 17_000, 17_100).client(always).run();
}

/// M4: 160 writes a second and an fsync each second; after a step back by 20 s there is none for 20.73 s.
#[test]
fn redis_f08_everysec_does_not_sync_until_a_clock_that_was_set_back_has_caught_up() {
    let client = async |redis: Client| {
        while redis.node.monotonic_ns() < 35 * SECOND as u64 {
            redis.ask(Command::Set { key: "key".into(), value: "x".into(), px: None }).await;
            redis.node.sleep(Duration::from_micros(6_150)).await;
        }
    };
    let seen = Stage::new("everysec").fault(step(-20_000), 5_300, 5_300).client(client).run();
    let (before, after): (Vec<u64>, Vec<u64>) = seen.fsyncs_ms.take().into_iter().partition(|ms| *ms < 5_300);
    let is_each_second = |row: &[u64]| row.windows(2).all(|two| (1_000..1_020).contains(&(two[1] - two[0])));
    assert!(before.len() == 5 && is_each_second(&before), "{before:?}");
    assert!((20_000..21_020).contains(&(after[0] - 5_300)) && is_each_second(&after), "{after:?}");
}

/// M10: the client has given up, or is dead, before a stopped server runs again. The key is set all the same, and its
/// TTL counts from then on.
#[test]
fn redis_f14_what_has_arrived_is_executed_though_nobody_waits_for_it() {
    let gives_up = async |redis: Client| {
        redis.at(200).await;
        let reply = redis.impatient(100).try_ask(set_nx("given up", 5_000)).await;
        assert_eq!(reply, Err(NoReply::TimedOut));
        redis.at(3_100).await;
        assert_eq!(redis.pttl("given up").await, 4_900);
        assert_eq!(redis.pttl("killed").await, 4_900);
    };
    let is_killed = async |redis: Client| {
        if redis.node.monotonic_ns() < SECOND as u64 / 10 {
            redis.at(200).await;
            redis.ask(set_nx("killed", 5_000)).await;
        }
    };
    let stage = Stage::new("none").fault(STOP, 100, 3_000).client(gives_up).client(is_killed);
    stage.fault_of("client-2", What::Kill, 300, 1_000).run();
}

/// M10: an acquire, and on another connection its release; in 3 of 20 runs the release came first, and the lock was left.
/// Here it does in every other run: a process that runs again finds its connections in any order.
#[test]
fn redis_f15_a_release_on_another_connection_can_overtake_its_acquire() {
    let left = |seed| {
        let client = async |redis: Client| {
            redis.at(200).await;
            let _ = redis.impatient(50).try_ask(set_nx("key", 60_000)).await;
            let release = Command::DelexIfeq { key: "key".into(), value: "x".into() };
            let _ = redis.impatient(50).try_ask(release).await;
            redis.at(600).await;
            redis.tell(redis.pttl("key").await);
        };
        let stage = Stage::of(&config(seed, "redis", &[])).fault(STOP, 100, 500).client(client);
        stage.run().told.take() != [GONE]
    };
    let left = (0..100).filter(|seed| left(*seed)).count();
    assert!((1..100).contains(&left), "{left} of 100");
}

/// Of ten seeds, how many double holders and token faults there are with a client that does not renew.
fn harm(persistence: &str, faults: &[Fault]) -> (u64, u64) {
    let mut harm = (0, 0);
    for seed in 0..10 {
        let mut config = config(seed, "redis-no-renewal", &[("redis_persistence", persistence)]);
        (config.lease, config.timeout) = (Duration::from_secs(30), Duration::from_secs(10));
        config.work = Duration::from_secs(4)..=Duration::from_secs(5);
        config.faults = faults.to_vec();
        let output = run(&config);
        let analysis = analyse(&output.header, &output.entries).unwrap();
        harm.0 += analysis.counts.double_holders;
        harm.1 += analysis.counts.token_faults;
    }
    harm
}

/// The server is gone for a tenth of a second, some time after the third grant.
fn gone(what: What, after_ms: i64) -> Fault {
    Fault {
        what,
        target: Target::Node("redis".to_owned()),
        when: When::Event { name: "grant".to_owned(), occurrence: 3, after_ns: after_ms * 1_000_000 },
        lasts_ns: Some(SECOND / 10),
    }
}

/// M15: a server is killed and started again while somebody holds the lock. Without persistence there are two holders
/// then, with a log there are not.
#[test]
fn redis_f17_a_log_keeps_the_lock_over_a_restart() {
    let (holders, token_faults) = harm("none", &[gone(What::Kill, 250)]);
    assert!(holders > 0 && token_faults > 0, "{holders} and {token_faults}");
    for persistence in ["no", "everysec", "always"] {
        assert_eq!(harm(persistence, &[gone(What::Kill, 250)]), (0, 0), "{persistence}");
    }
}

/// M3 and M4, and what they cost: a process that is killed during an fsync, and a host that loses power after its clock
/// was set back. Under `always` neither costs anything.
#[test]
fn what_everysec_loses_are_locks_and_always_keeps_them() {
    let from_the_start = |what| Fault {
        what,
        target: Target::Node("redis".to_owned()),
        when: When::Time { ns: SECOND },
        lasts_ns: None,
    };
    let busy_disk = from_the_start(What::SlowDisk { by_ns: 3 * SECOND / 2 });
    let clock_back = from_the_start(step(-60_000));
    let killed = [busy_disk, gone(What::Kill, 250)];
    let without_power = [clock_back, gone(What::PowerOff, 2_500)];
    for faults in [&killed, &without_power] {
        assert!(harm("everysec", faults).0 > 0);
        assert_eq!(harm("always", faults), (0, 0));
    }
    // The clock alone is to blame: two seconds after the grant it would have been safe.
    assert_eq!(harm("everysec", &without_power[1..]).0, 0);
}

/// M17: 24 000 refused `SET NX` under `always` cost 3 fsyncs.
#[test]
fn redis_f22_a_refused_set_nx_writes_nothing() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 1_000_000).await);
        for _ in 0..1_000 {
            assert!(!redis.acquires("key", 1_000_000).await);
        }
    };
    assert_eq!(Stage::new("always").client(client).run().fsyncs_ms.borrow().len(), 1);
}

/// M17: one connection gets 341 `SET NX` a second through under `always`, one fsync each; 50 connections share them.
#[test]
fn always_syncs_once_for_all_that_arrived_meanwhile() {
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

/// M1.
#[test]
fn a_restarted_server_knows_its_keys_and_no_scripts() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        let release = || Script::CompareAndDelete { key: "key".into(), value: "x".into() };
        redis.ask(Command::Eval(Script::CompareAndDelete { key: "other".into(), value: "x".into() })).await;
        redis.at(200).await;
        let redis = redis.impatient(100);
        assert_eq!(redis.ask(Command::EvalSha(release())).await, Reply::Error(RedisError::NoScript));
        assert_eq!(redis.ask(Command::Eval(release())).await, Reply::Integer(1));
    };
    Stage::new("everysec").fault(What::Kill, 100, 150).client(client).run();
}

/// A power loss takes what was not synced: under `everysec` that of the last second, under `always` nothing, unless the
/// disk lies.
#[test]
fn what_a_power_loss_takes_is_up_to_the_fsync() {
    let client = async |redis: Client| {
        redis.at(1_300).await;
        assert!(redis.acquires("old", 60_000).await);
        redis.at(1_700).await;
        assert!(redis.acquires("new", 60_000).await);
        redis.at(2_000).await;
        let redis = redis.impatient(100);
        redis.tell(redis.pttl("old").await);
        redis.tell(redis.pttl("new").await);
    };
    // How often each of them was lost.
    let lost = |persistence, lies: bool| {
        let mut lost = [0, 0];
        for seed in 0..30 {
            let stage = Stage::of(&config(seed, "redis", &[("redis_persistence", persistence)]));
            let stage = if lies { stage.fault(What::LyingFsync, 0, 10_000) } else { stage };
            let told = stage.fault(What::PowerOff, 1_800, 1_900).client(client).run().told.take();
            (0..2).for_each(|key| lost[key] += i32::from(told[key] == GONE));
        }
        lost
    };
    assert_eq!(lost("always", false), [0, 0]);
    let [old, new] = lost("everysec", false);
    assert!(old == 0 && new > 0, "{old} and {new}");
    let [old, new] = lost("always", true);
    assert!(0 < old && old <= new, "{old} and {new}");
}

/// Sets a key at 1.5 s, when the last fsync was half a second ago, and waits for the next one with `WAITAOF 1 0 3000`. Tells
/// when it was answered, in milliseconds, and how many copies there were.
fn waitaof(words: &[(&str, &str)]) -> Vec<i64> {
    let client = async |redis: Client| {
        redis.at(1_000).await;
        assert!(redis.acquires("first", 60_000).await);
        redis.at(1_500).await;
        assert!(redis.acquires("key", 60_000).await);
        let copies = Copies::on_disk(1, 0);
        let reply = redis.ask(Command::Wait { copies, timeout: Duration::from_secs(3) }).await;
        redis.tell((redis.node.monotonic_ns() / 1_000_000) as i64);
        redis.tell(match reply {
            Reply::Integers([local, 0]) => local,
            Reply::Error(RedisError::NoAppendonly) => -1,
            reply => panic!("WAITAOF replies {reply:?}"),
        });
    };
    Stage::of(&config(1, "redis", words)).client(client).run().told.take()
}

/// The page on `WAITAOF`, and `waitaofCommand`.
#[test]
fn waitaof_is_answered_when_the_log_is_synced() {
    let with = |persistence| waitaof(&[("redis_persistence", persistence)]);
    assert_eq!(with("rdb"), [1_500, -1], "there is no log");
    assert_eq!(with("no"), [4_500, 0], "nobody syncs it");
    let [at_ms, 1] = with("always")[..] else { panic!() };
    assert!(at_ms < 1_510, "{at_ms}");
    let [at_ms, 1] = with("everysec")[..] else { panic!() };
    assert!((1_990..2_200).contains(&at_ms), "{at_ms}");
    let [at_ms, 1] = waitaof(&[("redis_persistence", "everysec"), ("redis_version", "7.4")])[..] else {
        panic!()
    };
    assert!(at_ms < 1_510, "the bug of 7.4: {at_ms}");
}

/// A server that cannot write its log takes no writes until it can; under `always` it ends itself, and is started
/// again.
#[test]
fn a_full_disk_stops_the_writers() {
    let client = async |redis: Client| {
        assert!(redis.acquires("before", 60_000).await);
        redis.at(200).await;
        // This one is acknowledged, and waits in the server's memory.
        assert!(redis.acquires("unwritten", 60_000).await);
        redis.at(300).await;
        assert_eq!(redis.ask(set_nx("refused", 60_000)).await, Reply::Error(RedisError::Misconf));
        assert!(redis.pttl("unwritten").await > 0);
        redis.at(1_200).await;
        assert!(redis.acquires("after", 60_000).await);
    };
    Stage::new("everysec").fault(What::FullDisk, 100, 1_000).client(client).run();
    let client = async |redis: Client| {
        assert!(redis.acquires("before", 60_000).await);
        redis.at(200).await;
        assert_eq!(redis.try_ask(set_nx("key", 60_000)).await, Err(NoReply::Disconnected));
        redis.at(1_200).await;
        assert!(redis.pttl("before").await > 0);
        assert!(redis.acquires("key", 60_000).await);
    };
    Stage::new("always").fault(What::FullDisk, 100, 1_000).client(client).run();
}

#[test]
fn who_asks_a_server_that_loads_its_data_is_told_so() {
    let mut config = config(1, "redis", &[("redis_persistence", "always")]);
    let loading = config.lock.family.settings.iter().find(|setting| setting.name == "redis_loading").unwrap();
    config.settings.set(loading, 2 * SECOND, 2 * SECOND);
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(1_000).await;
        let redis = redis.impatient(100);
        let get = || Command::Get { key: "key".into() };
        assert_eq!(redis.ask(get()).await, Reply::Error(RedisError::Loading));
        redis.at(2_300).await;
        assert_eq!(redis.ask(get()).await, Reply::Bulk("x".into()));
    };
    Stage::of(&config).fault(What::Kill, 100, 200).client(client).run();
}

/// A stage whose server has this policy, and others that fill its memory once in 10 s.
fn crowded(policy: &str) -> Stage {
    let mut config = config(1, "redis", &[("redis_maxmemory", policy)]);
    let turnover =
        config.lock.family.settings.iter().find(|setting| setting.name == "redis_turnover").unwrap();
    config.settings.set(turnover, 10 * SECOND, 10 * SECOND);
    Stage::of(&config)
}

/// `evict.c`: a lock is a key like all others.
#[test]
fn a_cache_evicts_a_lock_that_nobody_asks_for() {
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

/// `server.c` and `script.c`: what stores nothing is not refused, even by a script, unless that begins with flags.
#[test]
fn a_full_memory_that_evicts_nothing_grants_no_lock_and_takes_one_back() {
    let client = async |redis: Client| {
        assert!(redis.acquires("key", 60_000).await);
        redis.at(11_000).await;
        assert_eq!(redis.ask(set_nx("other", 60_000)).await, Reply::Error(RedisError::Oom));
        let (key, value) = ("key".into(), "x".into());
        let extend = Script::CompareAndExtend { key, value, px: 60_000 };
        assert_eq!(redis.ask(Command::Eval(extend)).await, Reply::Integer(1));
        let release = Script::CompareAndDelete { key: "key".into(), value: "x".into() };
        assert_eq!(redis.ask(Command::Eval(release)).await, Reply::Integer(1));
        assert_eq!(redis.ask(set_nx("key", 60_000)).await, Reply::Error(RedisError::Oom));
    };
    crowded("noeviction").client(client).run();
}
