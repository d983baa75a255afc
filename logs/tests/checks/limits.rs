//! Input limits, search limits and streaming.

use std::io::{self, Read, Write};
use std::time::Duration;

use fencepost_input::source::Source;
use fencepost_logs::{Options, Status, check};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::{assert_refused, overlaps, report, try_check};

#[test]
fn an_endless_record_is_refused_in_every_format() {
    for start in
        ["{\"a\":1}\n{\"a\":\"", "[{\"a\":\"", "{:a \"", "1\t:invoke\t:read\tnil\n", "owner,start,end\n\""]
    {
        let source = Source::new("endless", || Ok(start.as_bytes().chain(io::repeat(b'x'))));
        let error = check(&[source], &Options::default()).unwrap_err().to_string();
        assert!(error.contains("limit of 4 MiB"), "{start}: {error}");
    }
}

#[test]
fn deep_nesting_is_refused() {
    assert_refused(format!("{{\"value\":{}}}", "[".repeat(100_000)), "nested more than 127 deep");
    assert_refused(format!("1\t:invoke\t:write\t{}", "[".repeat(100_000)), "nested more than 64 deep");
}

#[test]
fn gzip_must_be_complete_and_of_bounded_size() {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all((" ".repeat(200_000) + "\n").as_bytes()).unwrap();
    let member = encoder.finish().unwrap();
    assert_refused(member.repeat(10_000), "200 times its size");
    assert_refused(&member[..member.len() - 4], "invalid gzip");
}

fn operation(process: usize, f: &str, second: usize) -> String {
    let event = |kind| {
        format!(
            r#"{{"process":{process},"type":"{kind}","f":"{f}","lock":"l","time":{}}}"#,
            second * 1_000_000_000
        )
    };
    format!("{}\n{}\n", event("invoke"), event("ok"))
}

/// Hold `n` lasts from `4n` to `4n + 3` seconds.
fn holds(count: usize) -> String {
    (0..count).map(|n| operation(n % 5, "acquire", 4 * n) + &operation(n % 5, "release", 4 * n + 3)).collect()
}

#[test]
fn a_sorted_history_is_checked_in_flat_memory() {
    let [short, long] = [holds(500), holds(5_000)]
        .map(|text| allocation_counter::measure(|| assert_eq!(report(&text).status(), Status::Ok)).bytes_max);
    assert_eq!(short, long);
}

#[test]
fn streaming_misses_nothing_that_appears_late() {
    let inner = |from| operation(8, "acquire", from) + &operation(8, "release", from + 1);
    let overlap =
        holds(500) + &operation(7, "acquire", 3_000) + &inner(3_001) + &operation(7, "release", 3_009);
    let streamed = try_check(&overlap, |options| options.budget.memory = 600_000).unwrap();
    assert_eq!((streamed.status(), &*overlaps(&streamed).concat()), (Status::Illegal, "7 8 1000"));
    assert_refused(holds(500) + &inner(1), "--order time: illegal");
    assert_refused(holds(500) + &inner(3_000).replace('}', ",\"ttl\":\"1s\"}"), "missing lease duration");
    assert_refused(holds(500) + &inner(3_000).replace('}', ",\"token\":1}"), "this grant has no token");
}

#[test]
fn the_budget_also_limits_an_easy_search() {
    let text = "1 :invoke :write 1\n1 :ok :write 1\n".repeat(3_000);
    assert_eq!(report(&text).status(), Status::Ok);
    assert_eq!(
        try_check(&text, |options| options.budget.time = Duration::ZERO).unwrap().status(),
        Status::Unknown
    );
    assert!(try_check(&text, |options| options.budget.memory = 1 << 20).unwrap_err().contains("--memory"));
}

#[test]
fn monitor_output_is_held_within_the_memory_limit() {
    for command in
        [r#""SET" "k" "{n}" "NX""#, r#""SET" "cache:{n}" "1""#, r#""DEL" "k""#, r#""MSET" "k{n}" "1""#]
    {
        let line =
            |n: usize| format!("1741078800.{n:06} [0 a:1] {}\n", command.replace("{n}", &n.to_string()));
        let text = format!(
            "1741078799.000000 [0 a:1] \"SET\" \"k\" \"v\" \"NX\"\n{}",
            (0..3_000).map(line).collect::<String>()
        );
        let error = try_check(&text, |options| options.budget.memory = 1 << 20).unwrap_err();
        assert!(error.contains("--memory"), "{command}: {error}");
        assert!(try_check(&text, |options| options.budget.memory = 4 << 20).is_ok(), "{command}");
    }
}
