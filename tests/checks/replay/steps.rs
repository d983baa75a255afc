//! `replay --step`, driven by lines on stdin.

use std::io::{ErrorKind, Write};
use std::process::Stdio;

use crate::support::{Ran, fencepost, program};

const RUN: [&str; 6] = ["replay", "gc-pause", "--seed", "2", "--fence", "write"];

fn stepped(arguments: &[&str], columns: &str, lines: &str) -> Ran {
    let mut command = program(&[arguments, &["--step"]].concat());
    command.env("COLUMNS", columns).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let written = child.stdin.take().unwrap().write_all(lines.as_bytes());
    // The process may exit before reading all input.
    assert!(written.is_ok() || written.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe));
    Ran::of(child.wait_with_output().unwrap())
}

#[test]
fn stepping_to_the_end_prints_the_whole_narrative() {
    let ran = stepped(&RUN, "80", &"\n".repeat(200));
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
    assert_eq!(ran.stdout, fencepost(&RUN).stdout);
}

#[test]
fn each_line_shows_one_event_and_b_goes_back() {
    let shown = |lines: &str| stepped(&RUN, "80", lines).stdout;
    let [head, one, two, three] = ["", "\n", "\n\n", "\n\n\n"].map(shown);
    assert!(head.ends_with("What happened: finding 2 of 3, a lost debit\n"), "{head}");
    let (first, second) = (one.strip_prefix(&*head).unwrap(), two.strip_prefix(&*one).unwrap());
    assert!(
        first.trim_start().starts_with("0.119 s") && first.contains("client-2 writes debit 1"),
        "{first}"
    );
    assert_eq!(second.lines().filter(|line| line.contains(" s  client-")).count(), 1, "{second}");
    assert_eq!(shown("\n\nb\n"), format!("{two}{first}"));
    assert_eq!(shown("\n\nb\n\n\n"), format!("{two}{first}{}", three.strip_prefix(&*one).unwrap()));
    assert_eq!(shown("b\nb\n"), head.repeat(3), "nothing comes before the head");
    assert_eq!(shown("\nq\n\n"), one);
}

#[test]
fn the_closing_parts_are_steps_too() {
    let whole = fencepost(&RUN).stdout;
    let (before, _) = whole.split_once("\nOutcome\n").unwrap();
    // Each event begins with its time.
    let seconds = |line: &str| line.get(..10)?.trim().strip_suffix(" s")?.parse::<f64>().ok();
    let events = before.lines().filter_map(seconds).count();
    assert_eq!(stepped(&RUN, "80", &"\n".repeat(events)).stdout, before);
    let titles = ["\nOutcome\n", "\nBlame\n", "\nWhat would have helped\n"];
    for shown in 1..=titles.len() {
        let text = stepped(&RUN, "80", &"\n".repeat(events + shown)).stdout;
        assert_eq!(titles.map(|title| text.contains(title)), [true, shown > 1, shown > 2], "{text}");
    }
}

#[test]
fn steps_fit_the_terminal_width() {
    for columns in ["60", "80"] {
        let ran = stepped(&RUN, columns, &"\n".repeat(200));
        let widest = ran.stdout.lines().map(|line| line.chars().count()).max().unwrap();
        assert!(widest <= columns.parse().unwrap(), "{widest} of {columns}\n{}", ran.stdout);
    }
}

#[test]
fn unknown_keys_and_scenarios_from_stdin_are_reported() {
    let ran = stepped(&RUN, "80", "x\n");
    assert_eq!((ran.code, ran.stdout), (0, stepped(&RUN, "80", "").stdout));
    assert!(ran.stderr.contains("unknown key `x`: an empty line continues"), "{}", ran.stderr);
    let scenario = fencepost(&["scenario", "calm", "--print"]).stdout;
    let ran = stepped(&["replay", "-"], "80", &scenario);
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""));
    assert!(ran.stderr.contains("name its file"), "{}", ran.stderr);
}
