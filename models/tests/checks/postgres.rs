//! Interactions between PostgreSQL sessions. Expected values come from the same statements on PostgreSQL
//! 15.18.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{OpId, WorkerId};
use fencepost_models::base::rpc::Traced;
use fencepost_models::systems::postgres::{Command, Reply, Rows, SERVICE, add_pair, add_server};
use fencepost_sim::fault::{Fault, FaultKind};
use fencepost_sim::{Connection, NodeId, World};

use crate::support::faults::{MS, SECOND, at_time, cut_to, node, permanent, temporary};

const SCHEMA: &[&str] = &[
    "CREATE TABLE acct (id bigint PRIMARY KEY, bal bigint, f bigint)",
    "INSERT INTO acct (id, bal, f) VALUES (1, 100, 5), (2, 100, 5)",
    "CREATE TABLE fence (id bigint PRIMARY KEY, tok bigint)",
    "INSERT INTO fence (id, tok) VALUES (1, 5)",
    "CREATE TABLE lease (name text PRIMARY KEY, owner text, exp timestamptz)",
    "INSERT INTO lease (name, owner, exp) VALUES ('job', null, null)",
    "CREATE TABLE job (id bigint PRIMARY KEY, st text)",
    "INSERT INTO job (id, st) VALUES (1, 'q'), (2, 'q')",
    "CREATE TABLE paid (invoice bigint PRIMARY KEY, amount bigint)",
    "CREATE SEQUENCE tok",
];

/// Statements, each with its session and earliest start in milliseconds. A session runs its statements in
/// order.
type Script<'a> = &'a [(u64, char, &'static str)];

/// Runs a script and returns the responses in order, formatted as `2.0s A: 70`.
fn psql(script: Script, faults: &[Fault]) -> Vec<String> {
    let mut world = World::new(1);
    let server = add_server(&mut world, "postgres", SCHEMA);
    answers(world, |_| server, script, faults)
}

/// Runs a script against a primary and a standby. Sessions from `S` onwards connect to the standby.
fn psql_on_two(script: Script, faults: &[Fault]) -> Vec<String> {
    let mut world = World::new(1);
    let [primary, standby] = add_pair(&mut world, SCHEMA);
    answers(world, |session| if session < 'S' { primary } else { standby }, script, faults)
}

fn answers(
    mut world: World,
    server_of: impl Fn(char) -> NodeId,
    script: Script,
    faults: &[Fault],
) -> Vec<String> {
    let mut sessions: BTreeMap<char, Vec<(u64, &str)>> = BTreeMap::new();
    for (at_ms, session, sql) in script {
        sessions.entry(*session).or_default().push((*at_ms, sql));
    }
    let answers = Rc::new(RefCell::new(Vec::new()));
    for (session, lines) in sessions {
        let (answers, probe, server) = (answers.clone(), world.probe(), server_of(session));
        world.add_node(&format!("session-{session}"), move |node| {
            let (answers, probe, lines) = (answers.clone(), probe.clone(), lines.clone());
            async move {
                node.sleep(Duration::from_millis(lines[0].0)).await;
                let connected: Result<Connection<Traced<Command>, Reply>, _> =
                    node.connect(server, SERVICE).await;
                let Ok(connection) = connected else { return };
                for (at_ms, sql) in lines {
                    let left_ns = (at_ms * 1_000_000).saturating_sub(node.monotonic_ns());
                    node.sleep(Duration::from_nanos(left_ns)).await;
                    let request = Command::Sql { sql, parameters: Vec::new() };
                    connection.send(Traced { op: OpId(1), worker: WorkerId(0), hold: None, request });
                    let answer = match connection.recv().await {
                        Ok(Reply::Rows(rows)) => told(&rows),
                        Ok(Reply::Error(error)) => error.code.to_owned(),
                        Ok(Reply::Ledger(_)) => unreachable!("there is no ledger"),
                        Err(_) => "connection lost".to_owned(),
                    };
                    let at = probe.now_ns() / 100_000_000;
                    answers.borrow_mut().push(format!("{}.{}s {session}: {answer}", at / 10, at % 10));
                }
                std::future::pending::<()>().await;
            }
        });
    }
    world.add_faults(faults);
    world.run(Duration::from_secs(10_000));
    drop(world);
    Rc::into_inner(answers).expect("the world is gone").into_inner()
}

/// Formats the returned rows or the affected row count.
fn told(rows: &Rows) -> String {
    if rows.rows.is_empty() {
        return format!("({})", rows.count);
    }
    let line = |row: &Vec<_>| row.iter().map(ToString::to_string).collect::<Vec<String>>().join(",");
    rows.rows.iter().map(line).collect::<Vec<_>>().join(" ")
}

/// Returns the last response of a session.
fn last(answers: &[String], session: char) -> &str {
    let of_session = |answer: &&String| answer.contains(&format!("s {session}: "));
    answers.iter().rfind(of_session).expect("the session has a response")
}

fn step(by_s: i64) -> Fault {
    permanent(FaultKind::ClockStep { by_ns: by_s * SECOND }, node("postgres"), at_time(500 * MS))
}

/// Cuts the power of the server for 0.1 s, at 0.5 s.
fn crash() -> Fault {
    temporary(FaultKind::PowerOff, node("postgres"), at_time(500 * MS), 100 * MS)
}

#[test]
fn pg_a_row_is_read_again_after_a_wait() {
    let wait = |condition: &'static str, end: &'static str| -> Vec<String> {
        let script = [
            (0, 'A', "BEGIN"),
            (0, 'A', "UPDATE acct SET bal = bal - 30 WHERE id = 1"),
            (100, 'B', condition),
            (1_000, 'A', end),
            (2_000, 'C', "SELECT bal FROM acct WHERE id = 1"),
        ];
        psql(&script, &[])
    };
    const AT_LEAST_80: &str = "UPDATE acct SET bal = bal - 50 WHERE id = 1 AND bal >= 80";
    const AT_LEAST_60: &str = "UPDATE acct SET bal = bal - 50 WHERE id = 1 AND bal >= 60";
    let one = wait(AT_LEAST_80, "COMMIT");
    assert_eq!((last(&one, 'B'), last(&one, 'C')), ("1.0s B: (0)", "2.0s C: 70"));
    let two = wait(AT_LEAST_60, "COMMIT");
    assert_eq!((last(&two, 'B'), last(&two, 'C')), ("1.0s B: (1)", "2.0s C: 20"));
    let three = wait(AT_LEAST_80, "ROLLBACK");
    assert_eq!((last(&three, 'B'), last(&three, 'C')), ("1.0s B: (1)", "2.0s C: 50"));
}

#[test]
fn pg_row_locks_conflict_as_table_13_3_says() {
    const STRENGTHS: [&str; 4] = ["KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"];
    let conflicts = |held: &str, wanted: &str| {
        let select = |strength, more| -> &'static str {
            format!("SELECT bal FROM acct WHERE id = 1 FOR {strength}{more}").leak()
        };
        let script = [(0, 'A', "BEGIN"), (0, 'A', select(held, "")), (100, 'B', select(wanted, " NOWAIT"))];
        last(&psql(&script, &[]), 'B') == "0.1s B: 55P03"
    };
    let table = STRENGTHS.map(|held| STRENGTHS.map(|wanted| conflicts(held, wanted)));
    let expected = [
        [false, false, false, true],
        [false, false, true, true],
        [false, true, true, true],
        [true, true, true, true],
    ];
    assert_eq!(table, expected);
}

#[test]
fn pg_a_snapshot_from_before_the_wait_spends_the_money_twice() {
    let script: Script = &[
        (0, 'A', "SELECT pg_advisory_lock(1)"),
        (100, 'B', "BEGIN ISOLATION LEVEL REPEATABLE READ"),
        (100, 'B', "SELECT pg_advisory_xact_lock(1)"),
        (500, 'A', "UPDATE acct SET bal = 0 WHERE id = 1"),
        (600, 'A', "SELECT pg_advisory_unlock(1)"),
        (700, 'B', "SELECT bal FROM acct WHERE id = 1"),
        (700, 'B', "UPDATE acct SET bal = bal - 1 WHERE id = 1"),
    ];
    let answers = psql(script, &[]);
    assert!(answers.contains(&"0.7s B: 100".to_owned()), "{answers:?}");
    assert_eq!(last(&answers, 'B'), "0.7s B: 40001");
}

#[test]
fn pg_only_serializable_notices_write_skew() {
    let skew = |begin: &'static str| {
        let script = [
            (0, 'A', begin),
            (0, 'A', "SELECT sum(bal) FROM acct"),
            (0, 'B', begin),
            (0, 'B', "SELECT sum(bal) FROM acct"),
            (100, 'A', "UPDATE acct SET bal = bal - 150 WHERE id = 1"),
            (100, 'B', "UPDATE acct SET bal = bal - 150 WHERE id = 2"),
            (200, 'A', "COMMIT"),
            (300, 'B', "COMMIT"),
            (400, 'C', "SELECT sum(bal) FROM acct"),
        ];
        let answers = psql(&script, &[]);
        (last(&answers, 'B').to_owned(), last(&answers, 'C').to_owned())
    };
    let both = ("0.3s B: (1)".to_owned(), "0.4s C: -100".to_owned());
    assert_eq!(skew("BEGIN ISOLATION LEVEL REPEATABLE READ"), both);
    let one = ("0.3s B: 40001".to_owned(), "0.4s C: 50".to_owned());
    assert_eq!(skew("BEGIN ISOLATION LEVEL SERIALIZABLE"), one);
}

#[test]
fn pg_advisory_locks_count_and_queue() {
    let script: Script = &[
        (0, 'A', "SELECT pg_advisory_lock_shared(1)"),
        (0, 'A', "SELECT pg_advisory_lock_shared(1)"),
        (100, 'B', "SELECT pg_advisory_lock(1)"),
        (200, 'C', "SELECT pg_try_advisory_lock_shared(1)"),
        (300, 'A', "SELECT pg_advisory_unlock_shared(1)"),
        (400, 'A', "SELECT pg_advisory_unlock_shared(1)"),
        (500, 'A', "SELECT pg_advisory_unlock_shared(1)"),
    ];
    let answers = psql(script, &[]);
    assert_eq!(last(&answers, 'C'), "0.2s C: false", "a queued waiter has priority");
    assert_eq!(last(&answers, 'B'), "0.4s B: null", "two locks need two unlocks");
    assert_eq!(last(&answers, 'A'), "0.5s A: false");
}

#[test]
fn pg_an_error_releases_transaction_locks_but_not_session_locks() {
    let script: Script = &[
        (0, 'A', "BEGIN"),
        (0, 'A', "SELECT pg_advisory_xact_lock(1)"),
        (0, 'A', "SELECT pg_advisory_lock(2)"),
        (100, 'A', "SELECT no_such_column"),
        (200, 'B', "SELECT pg_try_advisory_lock(1)"),
        (300, 'C', "SELECT pg_try_advisory_lock(2)"),
    ];
    let answers = psql(script, &[]);
    assert_eq!((last(&answers, 'B'), last(&answers, 'C')), ("0.2s B: true", "0.3s C: false"));
}

#[test]
fn pg_a_waiter_detects_a_deadlock_after_one_second() {
    let deadlock = |second_waits_at: u64| {
        let script = [
            (0, 'A', "BEGIN"),
            (0, 'A', "UPDATE acct SET bal = 1 WHERE id = 1"),
            (0, 'B', "BEGIN"),
            (0, 'B', "UPDATE acct SET bal = 1 WHERE id = 2"),
            (1_000, 'A', "UPDATE acct SET bal = 1 WHERE id = 2"),
            (second_waits_at, 'B', "UPDATE acct SET bal = 1 WHERE id = 1"),
        ];
        let answers = psql(&script, &[]);
        (last(&answers, 'A').to_owned(), last(&answers, 'B').to_owned())
    };
    assert_eq!(deadlock(1_300), ("2.0s A: 40P01".to_owned(), "2.0s B: (1)".to_owned()));
    assert_eq!(deadlock(2_500), ("3.5s A: (1)".to_owned(), "3.5s B: 40P01".to_owned()));
}

#[test]
fn pg_the_victim_of_a_deadlock_keeps_its_session_locks() {
    let script: Script = &[
        (0, 'A', "SELECT pg_advisory_lock(1)"),
        (0, 'B', "SELECT pg_advisory_lock(2)"),
        (1_000, 'A', "SELECT pg_advisory_lock(2)"),
        (1_300, 'B', "SELECT pg_advisory_lock(1)"),
        (5_000, 'A', "SELECT pg_advisory_unlock_all()"),
    ];
    let answers = psql(script, &[]);
    assert!(answers.contains(&"2.0s A: 40P01".to_owned()), "{answers:?}");
    assert_eq!(last(&answers, 'B'), "5.0s B: null");
}

#[test]
fn pg_server_timers_use_the_wall_clock() {
    let wait = |faults: &[Fault]| {
        let script: Script = &[
            (0, 'A', "SELECT pg_advisory_lock(1)"),
            (0, 'B', "SET lock_timeout = '2s'"),
            (10, 'B', "SELECT pg_advisory_lock(1)"),
        ];
        last(&psql(script, faults), 'B').to_owned()
    };
    assert_eq!(wait(&[]), "2.0s B: 55P03");
    assert_eq!(wait(&[step(-15)]), "17.0s B: 55P03");
    assert_eq!(wait(&[step(60)]), "1.0s B: 55P03", "with the next alarm");
}

#[test]
fn pg_a_fence_in_another_table_is_as_old_as_the_command() {
    let stale_write = |sql: &'static str| {
        let script = [
            (0, 'B', "BEGIN"),
            (0, 'B', "UPDATE fence SET tok = 6 WHERE id = 1"),
            (0, 'B', "UPDATE acct SET bal = 60, f = 6 WHERE id = 1"),
            (100, 'A', sql),
            (500, 'B', "COMMIT"),
        ];
        last(&psql(&script, &[]), 'A').to_owned()
    };
    let same_row = "UPDATE acct SET bal = 999, f = 5 WHERE id = 1 AND f <= 5";
    assert_eq!(stale_write(same_row), "0.5s A: (0)");
    let subquery = "UPDATE acct SET bal = 999 WHERE id = 1 AND 5 >= (SELECT tok FROM fence WHERE id = 1)";
    assert_eq!(stale_write(subquery), "0.5s A: (1)", "it overwrites 60 by 999");
    let join = "UPDATE acct SET bal = 999 FROM fence WHERE acct.id = 1 AND fence.tok <= 5";
    assert_eq!(stale_write(join), "0.5s A: (1)");
    let locked =
        "UPDATE acct SET bal = 999 WHERE id = 1 AND 5 >= (SELECT tok FROM fence WHERE id = 1 FOR SHARE)";
    assert_eq!(stale_write(locked), "0.5s A: (0)");
}

#[test]
fn pg_a_lease_computed_before_a_wait_starts_expired() {
    let acquired_twice = |acquire: &'static str, blocker: &'static str| {
        let script = [
            (0, 'X', "BEGIN"),
            (0, 'X', blocker),
            (100, 'A', acquire),
            (3_000, 'X', "COMMIT"),
            (3_100, 'B', acquire),
        ];
        last(&psql(&script, &[]), 'B') == "3.1s B: (1)"
    };
    const FREE: &str = "SELECT name FROM lease WHERE name = 'job' FOR UPDATE";
    const TOUCHES: &str = "UPDATE lease SET owner = null WHERE name = 'job'";
    const NOW: &str = "UPDATE lease SET owner = 'me', exp = now() + interval '2s' \
                       WHERE name = 'job' AND (exp IS NULL OR exp < clock_timestamp())";
    const CLOCK: &str = "UPDATE lease SET owner = 'me', exp = clock_timestamp() + interval '2s' \
                         WHERE name = 'job' AND (exp IS NULL OR exp < clock_timestamp())";
    const LOCKS_FIRST: &str = "WITH it AS MATERIALIZED (SELECT name, exp FROM lease WHERE name = 'job' FOR UPDATE) \
                               UPDATE lease SET owner = 'me', exp = clock_timestamp() + interval '2s' FROM it \
                               WHERE lease.name = it.name AND (it.exp IS NULL OR it.exp < clock_timestamp())";
    assert!(acquired_twice(NOW, FREE) && acquired_twice(NOW, TOUCHES), "two owners");
    assert!(acquired_twice(CLOCK, FREE) && !acquired_twice(CLOCK, TOUCHES));
    assert!(!acquired_twice(LOCKS_FIRST, FREE));
}

#[test]
fn pg_a_job_is_claimed_twice_unless_the_claim_checks_the_row_itself() {
    let claims = |sql: &'static str| {
        let script = [(0, 'A', "BEGIN"), (0, 'A', sql), (100, 'B', sql), (500, 'A', "COMMIT")];
        last(&psql(&script, &[]), 'B').split(": ").last().unwrap_or_default().to_owned()
    };
    let by_id = "UPDATE job SET st = 'r' WHERE id = (SELECT id FROM job WHERE st = 'q' ORDER BY id LIMIT 1) RETURNING id";
    assert_eq!(claims(by_id), "1");
    let looks = "UPDATE job SET st = 'r' \
                 WHERE id = (SELECT id FROM job WHERE st = 'q' ORDER BY id LIMIT 1) AND st = 'q' RETURNING id";
    assert_eq!(claims(looks), "(0)");
    let skips = "UPDATE job SET st = 'r' \
                 WHERE id = (SELECT id FROM job WHERE st = 'q' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id";
    assert_eq!(claims(skips), "2");
}

#[test]
fn pg_an_insert_waits_for_an_uncommitted_duplicate_key() {
    let second = |sql: &'static str, end: &'static str| {
        let insert = "INSERT INTO paid (invoice, amount) VALUES (7, 120)";
        let script = [(0, 'A', "BEGIN"), (0, 'A', insert), (100, 'B', sql), (500, 'A', end)];
        last(&psql(&script, &[]), 'B').to_owned()
    };
    let insert = "INSERT INTO paid (invoice, amount) VALUES (7, 120)";
    let or_nothing = "INSERT INTO paid (invoice, amount) VALUES (7, 120) ON CONFLICT DO NOTHING";
    assert_eq!(second(insert, "COMMIT"), "0.5s B: 23505");
    assert_eq!(second(or_nothing, "COMMIT"), "0.5s B: (0)");
    assert_eq!(second(insert, "ROLLBACK"), "0.5s B: (1)");
}

#[test]
fn pg_a_sequence_jumps_after_a_crash_and_repeats_what_was_not_flushed() {
    let after_crash = |before: &'static str| {
        let script =
            [(0, 'A', before), (0, 'A', "SELECT nextval('tok')"), (1_000, 'B', "SELECT nextval('tok')")];
        let answers = psql(&script, &[crash()]);
        assert_eq!(last(&answers, 'A'), "0.0s A: 1");
        last(&answers, 'B').to_owned()
    };
    assert_eq!(after_crash("SELECT 1"), "1.0s B: 34");
    assert_eq!(after_crash("BEGIN"), "1.0s B: 1", "two holders have token 1");
    assert_eq!(after_crash("SET synchronous_commit = off"), "1.0s B: 1");
}

#[test]
fn pg_a_dead_clients_statement_still_executes() {
    let kill = permanent(FaultKind::Kill, node("session-B"), at_time(300 * MS));
    let left = |setting: &'static str| {
        let script = [
            (0, 'A', "BEGIN"),
            (0, 'A', "SELECT bal FROM acct WHERE id = 1 FOR UPDATE"),
            (0, 'B', setting),
            (100, 'B', "UPDATE acct SET bal = bal - 10 WHERE id = 1"),
            (1_800, 'A', "COMMIT"),
            (2_000, 'C', "SELECT bal FROM acct WHERE id = 1"),
        ];
        last(&psql(&script, std::slice::from_ref(&kill)), 'C').to_owned()
    };
    assert_eq!(left("SELECT 1"), "2.0s C: 90");
    assert_eq!(left("SET client_connection_check_interval = 500"), "2.0s C: 100");
    assert_eq!(left("BEGIN"), "2.0s C: 100");
}

#[test]
fn pg_an_idle_session_is_ended_and_its_locks_with_it() {
    let freed = |setting: &'static str| {
        let script = [
            (0, 'A', setting),
            (0, 'A', "SELECT pg_advisory_lock(1)"),
            (100, 'B', "SET lock_timeout = '9s'"),
            (100, 'B', "SELECT pg_advisory_lock(1)"),
        ];
        last(&psql(&script, &[]), 'B').to_owned()
    };
    assert_eq!(freed("SET idle_session_timeout = '2s'"), "2.0s B: null");
    let only_in_transactions = "SET idle_in_transaction_session_timeout = '2s'";
    assert_eq!(freed(only_in_transactions), "9.1s B: 55P03", "this one is about open transactions");
}

#[test]
fn pg_a_prepared_transaction_keeps_its_locks_over_a_restart() {
    let after = |end: &'static str| {
        let script = [
            (0, 'A', "BEGIN"),
            (0, 'A', "UPDATE acct SET bal = 70 WHERE id = 1"),
            (0, 'A', "SELECT pg_advisory_xact_lock(7)"),
            (0, 'A', "PREPARE TRANSACTION 'p'"),
            (1_000, 'B', "SELECT pg_try_advisory_lock(7)"),
            (1_000, 'B', "SELECT bal FROM acct WHERE id = 1 FOR UPDATE SKIP LOCKED"),
            (1_000, 'B', "SELECT bal FROM acct WHERE id = 1"),
            (2_000, 'C', end),
            (2_000, 'C', "SELECT pg_try_advisory_lock(7)"),
            (2_000, 'C', "SELECT bal FROM acct WHERE id = 1"),
        ];
        psql(&script, &[crash()]).split_off(4)
    };
    let committed = after("COMMIT PREPARED 'p'");
    assert_eq!(committed[..3], ["1.0s B: false", "1.0s B: (0)", "1.0s B: 100"]);
    assert_eq!(committed[3..], ["2.0s C: (0)", "2.0s C: true", "2.0s C: 70"]);
    assert_eq!(after("ROLLBACK PREPARED 'p'")[3..], ["2.0s C: (0)", "2.0s C: true", "2.0s C: 100"]);
}

#[test]
fn pg_a_session_that_is_terminated_loses_its_lock_at_once() {
    let script = [
        (0, 'A', "SELECT pg_advisory_lock(1)"),
        (100, 'B', "SELECT pg_try_advisory_lock(1)"),
        (200, 'B', "SELECT pg_terminate_backend(1)"),
        (300, 'B', "SELECT pg_try_advisory_lock(1)"),
        (400, 'A', "SELECT 1"),
    ];
    let answers = psql(&script, &[]);
    assert_eq!(answers[1..], ["0.1s B: false", "0.2s B: true", "0.3s B: true", "0.4s A: 57P01"]);
}

/// Partitions the standby from its primary at 0.5 s.
fn cut_off() -> Fault {
    permanent(cut_to("primary"), node("standby"), at_time(500 * MS))
}

#[test]
fn pg_a_cancelled_commit_that_waits_for_the_standby_is_still_committed() {
    let outcome = |interrupt: &'static str| {
        let script = [
            (0, 'A', "SELECT 1"),
            (1_000, 'A', "UPDATE acct SET bal = 70 WHERE id = 1"),
            (1_500, 'B', "SELECT bal FROM acct WHERE id = 1"),
            (1_500, 'B', "SELECT bal FROM acct WHERE id = 1 FOR UPDATE SKIP LOCKED"),
            (2_000, 'C', interrupt),
            (2_500, 'D', "SELECT bal FROM acct WHERE id = 1"),
        ];
        psql_on_two(&script, &[cut_off()]).split_off(1)
    };
    let waits = ["1.5s B: 100", "1.5s B: (0)"];
    let cancelled = outcome("SELECT pg_cancel_backend(1)");
    assert_eq!(cancelled[..2], waits, "a waiting commit is invisible and keeps its locks");
    assert!(cancelled.contains(&"2.0s A: (1)".to_owned()), "the commit reports success: {cancelled:?}");
    assert_eq!(last(&cancelled, 'D'), "2.5s D: 70");
    let terminated = outcome("SELECT pg_terminate_backend(1)");
    assert!(terminated.contains(&"2.0s A: 57P01".to_owned()), "{terminated:?}");
    assert_eq!(last(&terminated, 'D'), "2.5s D: 70");
}

#[test]
fn pg_a_standby_has_advisory_locks_of_its_own_and_a_session_keeps_them_when_it_is_promoted() {
    let script = [
        (0, 'A', "SELECT pg_advisory_lock(1)"),
        (100, 'S', "SELECT pg_try_advisory_lock(1)"),
        (200, 'S', "SELECT bal FROM acct WHERE id = 1 FOR UPDATE"),
        (200, 'S', "SELECT nextval('tok')"),
        (300, 'S', "SELECT pg_promote()"),
        (400, 'S', "UPDATE acct SET bal = 93 WHERE id = 1"),
        (500, 'T', "SELECT pg_try_advisory_lock(1)"),
        (600, 'A', "UPDATE acct SET bal = 65 WHERE id = 2"),
    ];
    let answers = psql_on_two(&script, &[]);
    let on_standby: Vec<&String> = answers.iter().filter(|answer| !answer.contains("s A:")).collect();
    let expected =
        ["0.1s S: true", "0.2s S: 25006", "0.2s S: 25006", "0.3s S: true", "0.4s S: (1)", "0.5s T: false"];
    assert_eq!(on_standby, expected);
}

#[test]
fn pg_a_sequence_resumes_from_its_replicated_value() {
    // 32 values are logged in advance. The 34th writes a new WAL record, which the standby does not receive.
    let mut script = vec![(0, 'A', "SET synchronous_commit = local"), (0, 'A', "SELECT nextval('tok')")];
    script.extend((0..64).map(|_| (1_000, 'A', "SELECT nextval('tok')")));
    script.extend([(2_000, 'S', "SELECT pg_promote()"), (2_000, 'S', "SELECT nextval('tok')")]);
    let answers = psql_on_two(&script, &[cut_off()]);
    assert!(last(&answers, 'A').ends_with("A: 65"), "{answers:?}");
    assert!(last(&answers, 'S').ends_with("S: 34"), "{answers:?}");
}

/// `live` runs the same statements on a real primary and standby.
#[test]
fn pg_a_commit_waits_for_the_standby_after_a_row_lock_but_not_after_an_advisory_lock() {
    let committed = |lock: &'static str| {
        let script = [
            (1_000, 'A', "BEGIN"),
            (1_000, 'A', lock),
            (2_000, 'A', "COMMIT"),
            (5_000, 'B', "SELECT pg_cancel_backend(1)"),
        ];
        last(&psql_on_two(&script, &[cut_off()]), 'A')[..4].to_owned()
    };
    assert_eq!(committed("SELECT bal FROM acct WHERE id = 1 FOR UPDATE"), "5.0s");
    assert_eq!(committed("SELECT pg_advisory_xact_lock(1)"), "2.0s");
    assert_eq!(committed("SELECT bal FROM acct WHERE id = 1"), "2.0s");
}
