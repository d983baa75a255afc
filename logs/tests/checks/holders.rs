//! Double holders, stale writes and debits.

use fencepost_input::source::Source;
use fencepost_logs::{Options, Report, Status, check};

use crate::{overlaps, report, try_check};

/// Checks operations with a lease of 2 s. Each line has a process, a function, a start, an end, a type and a value.
fn leased(lines: &str) -> Report {
    try_check(format!("process;f;start_s;end_s;type;value\n{lines}"), |options| {
        options.ttl_ns = Some(2_000_000_000)
    })
    .unwrap()
}

const TAKEOVER: &str = "a;acquire;0;1;ok;\nb;acquire;4;5;ok;\nb;release;9;10;ok;\n";

#[test]
fn a_former_holder_counts_only_while_it_shows_belief() {
    for (later, expected) in [
        ("", ""),
        ("a;acquire;11;12;ok;\na;release;13;14;ok;", ""),
        ("a;release;5;6;fail;", ""),
        ("a;release;7;8;fail;", "a b 2000"),
        ("a;release;7;8;ok;", "a b 2000"),
        ("a;renew;6;7;info;\na;renew;8;9;fail;", "a b 3000"),
        ("a;write;20;21;ok;1", "a b 4000"),
    ] {
        let report = leased(&format!("{TAKEOVER}{later}"));
        assert_eq!((report.status(), &*overlaps(&report).concat()), (Status::Ok, expected), "{later}");
    }
    assert_eq!(leased(TAKEOVER).holders.unwrap().silent, 1);
}

#[test]
fn a_write_is_stale_if_it_follows_the_next_grant() {
    for (write, accepted, rejected) in [
        ("2;3;ok", 0..=0, 0..=0),
        ("3;6;ok", 0..=1, 0..=0),
        ("6;7;ok", 1..=1, 0..=0),
        ("6;7;fail", 0..=0, 1..=1),
    ] {
        let report = leased(&format!("{TAKEOVER}a;write;{write};1"));
        assert_eq!(
            ["stale_accepted", "stale_rejected"].map(|name| report.count(name).unwrap()),
            [accepted, rejected]
        );
    }
}

#[test]
fn debits_are_judged_by_the_last_read() {
    let debits = "b;debit;6;7;ok;{:id 1 :invoice 7 :amount 10}\na;debit;7;8;ok;{:id 2 :invoice 7 :amount 10}";
    for (read, lost, double) in [
        ("11;12;ok;{:balance 80 :debits [1 2]}", 0..=0, 1..=1),
        ("11;12;ok;{:balance 90 :debits [2]}", 1..=1, 0..=0),
        ("1;2;ok;{:balance 100 :debits []}", 0..=2, 1..=3),
    ] {
        let report = leased(&format!("{TAKEOVER}{debits}\nc;read;{read}"));
        assert_eq!(["lost_debits", "double_debits"].map(|name| report.count(name).unwrap()), [lost, double]);
        assert_eq!(report.status(), Status::Illegal);
    }
}

#[test]
fn clock_skew_separates_definite_overlaps_from_possible_ones() {
    for (second, status, count) in [
        ("b,2200,3000", Status::Ok, 0..=0),
        ("b,2050,3000", Status::Ok, 0..=1),
        ("a,2050,3000", Status::Ok, 0..=0),
        ("b,1950,3000", Status::Unknown, 0..=1),
        ("b,1010,1020", Status::Unknown, 0..=1),
        ("b,1500,1510", Status::Illegal, 1..=1),
        ("b,1800,3000", Status::Illegal, 1..=1),
    ] {
        let text = format!("owner,start_ms,end_ms\na,1000,2000\n{second}");
        let report = try_check(text, |options| options.clock_skew_ns = Some(100_000_000)).unwrap();
        assert_eq!((report.status(), report.count("double_holders")), (status, Some(count)), "{second}");
    }
}

/// Tries every three holds on a coarse clock, so that most timestamps tie.
#[test]
fn holds_conflict_exactly_if_their_intervals_overlap() {
    let spans: Vec<(usize, usize)> =
        (0..4).flat_map(|start| (start..4).map(move |end| (start, end))).collect();
    for case in 0..1_000 {
        let [a, b, c] = [1, 10, 100].map(|place| spans[case / place % 10]);
        let pairs = [(a, b), (a, c), (b, c)].map(|(one, other)| one.0 < other.1 && other.0 < one.1);
        let rows =
            [("a", a), ("b", b), ("c", c)].map(|(owner, (start, end))| format!("{owner},{start},{end}\n"));
        for (permits, expected) in [(1, pairs.contains(&true)), (2, !pairs.contains(&false))] {
            let report = try_check(format!("owner,start,end\n{}", rows.concat()), |options| {
                options.permits = Some(permits)
            })
            .unwrap();
            assert_eq!(
                [report.status() == Status::Illegal, report.double_holders() > 0],
                [expected; 2],
                "{permits} {rows:?}"
            );
        }
    }
}

#[test]
fn simultaneous_holds_follow_their_tokens() {
    assert_eq!(report("owner,start,end,token\na,1,1,3\nb,1,1,2\nc,1,2,4\na,1,1,1").status(), Status::Ok);
}

#[test]
fn merged_hosts_may_use_the_same_process_number() {
    let host = |name, hold: &str| Source::bytes(name, format!("process,start_s,end_s\n1,{hold}"));
    let report = check(&[host("a.csv", "1,9"), host("b.csv", "3,6")], &Options::default()).unwrap();
    assert_eq!(overlaps(&report), ["1@a.csv 1@b.csv 3000"]);
    assert_eq!(report.labels.line(report.holders.unwrap().holds[1].from.line), "2 of b.csv");
}

#[test]
fn two_holds_of_one_owner_can_overlap() {
    assert_eq!(overlaps(&report("owner,start_s,end_s,ttl\na,1,5,1s\na,3,9,1s")), ["a a 2000"]);
}

#[test]
fn lock_names_that_look_alike_are_listed_first() {
    let report = report("owner,start,end,lock\na,1,2,orders\nb,3,9,Orders.\nc,1,2,jobs");
    assert!(
        report
            .assumptions
            .iter()
            .any(|assumption| assumption.text.ends_with(r#""Orders.", "orders", "jobs""#))
    );
}
