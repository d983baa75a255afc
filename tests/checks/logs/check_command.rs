//! `fencepost check`: verdicts, exit codes and counterexamples.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::support::{Ran, program};

fn check(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencepost"));
    command.arg("check").args(arguments).env("COLUMNS", "80").env_remove("NO_COLOR").output().unwrap()
}

fn scratch() -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("check");
    fs::create_dir_all(&dir).unwrap();
    dir
}

/// Checks an EDN history by relative path, and returns the exit code and stdout.
fn check_edn(name: &str, text: &str, flags: &[&str]) -> (i32, String) {
    let file = scratch().join(format!("{name}.edn"));
    fs::write(&file, text).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .current_dir(scratch())
        .args(["check", &format!("{name}.edn")])
        .args(flags)
        .env("COLUMNS", "80")
        .output()
        .unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

/// Converts lines of `process type function value` to EDN.
fn edn(lines: &str) -> String {
    let line = |line: &str| {
        let [process, kind, f, value] = line.trim().splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
    };
    lines.trim().lines().map(line).collect()
}

/// Invalid histories, as name, flags and events.
const INVALID: &[(&str, &[&str], &str)] = &[
    (
        "double holder",
        &["--model", "owner-mutex"],
        "1 invoke acquire nil\n2 invoke acquire nil\n1 ok acquire nil\n2 ok acquire nil\n1 invoke release nil\n1 ok release nil",
    ),
    (
        "release by a non holder",
        &["--model", "owner-mutex"],
        "1 invoke acquire nil\n1 ok acquire nil\n2 invoke release nil\n2 ok release nil",
    ),
    (
        "decreasing token",
        &["--model", "fenced-mutex"],
        "1 invoke acquire nil\n1 ok acquire {:token 34}\n1 invoke release nil\n1 ok release nil\n2 invoke acquire nil\n2 ok acquire {:token 33}",
    ),
    (
        "three holders of two permits",
        &["--model", "semaphore"],
        "1 invoke acquire nil\n1 ok acquire nil\n2 invoke acquire nil\n2 ok acquire nil\n3 invoke acquire nil\n3 ok acquire nil",
    ),
    (
        "mutex acquired twice",
        &["--model", "mutex"],
        "9 invoke acquire nil\n9 ok acquire nil\n9 invoke release nil\n9 ok release nil\n1 invoke acquire nil\n1 ok acquire nil\n2 invoke acquire nil\n2 ok acquire nil\n1 invoke release nil\n1 ok release nil\n2 invoke release nil\n2 ok release nil",
    ),
    (
        "stale read",
        &["--initial", "0"],
        "1 invoke write 1\n1 ok write 1\n2 invoke write 2\n2 ok write 2\n3 invoke read nil\n3 ok read 2\n4 invoke read nil\n4 ok read 1",
    ),
    (
        "lost append",
        &["--model", "kv"],
        "1 invoke append \"a\"\n1 ok append \"a\"\n2 invoke append \"b\"\n2 ok append \"b\"\n3 invoke get nil\n3 ok get \"b\"",
    ),
    (
        "fractured read",
        &["--initial", "{:x 0 :y 0}"],
        "1 invoke txn [[:write :x 1] [:write :y 1]]\n1 ok txn [[:write :x 1] [:write :y 1]]\n2 invoke txn [[:read :x nil] [:read :y nil]]\n2 ok txn [[:read :x 1] [:read :y 0]]",
    ),
    (
        "lost element",
        &[],
        "1 invoke add 1\n1 ok add 1\n1 invoke add 2\n1 ok add 2\n1 invoke read nil\n1 ok read [1 2]\n1 invoke read nil\n1 ok read [2 2 7]",
    ),
    (
        "lost debit",
        &["--initial", "1000"],
        "1 invoke debit {:id 1 :amount 120}\n1 ok debit nil\n2 invoke debit {:id 2 :amount 50}\n2 ok debit nil\n3 invoke read nil\n3 ok read {:balance 950 :debits [2]}",
    ),
];

#[test]
fn invalid_histories_get_counterexamples() {
    let mut all = String::new();
    for (name, flags, lines) in INVALID {
        let (code, text) = check_edn(&name.replace(' ', "-"), &edn(lines), flags);
        assert_eq!(code, 1, "{name}: {text}");
        all += &(text + "\n");
    }
    insta::assert_snapshot!(all);
}

/// The line numbers of the failing operation, then those of the counterexample.
const COUNTEREXAMPLE_LINES: &str = "\
knossos-edn/mutex/bad/etcd.edn: 1096 to 1120, 1095 to 1110, 1096 to 1120
knossos-edn/cas-register/bad/bad-analysis.edn: 17 to 18, 1 to 2, 8 to 9, 17 to 18
knossos-edn/cas-register/bad/cas-failure.edn: 499 to 503, 449 to 453, 466, 468 to 481, 499 to 503
knossos-edn/cas-register/bad/mongodb-v0-ack-rollback-6.edn: 777 to 813, 101, 338 to 339, 378 to 379, 435 to 437, 438 to 439, 532 to 533, 553, 777 to 813
knossos-edn/cas-register/bad/rethink-fail.edn: 317 to 319, 160, 161 to 162, 177 to 178, 317 to 319
porcupine-jepsen-etcd/etcd_000.log: 85 to 86, 54, 56, 65 to 69, 72, 74 to 75, 85 to 86
porcupine-jepsen-etcd/etcd_099.log: 135 to 136, 45, 59, 60, 69 to 70, 73, 75, 77 to 78, 83 to 84, 86, 87, 88, 95 to 101, 96 to 97, 98 to 102, 99 to 100, 105 to 106, 109 to 112, 122 to 124, 133 to 134, 135 to 136
porcupine-kv/c10-bad.txt: 90 to 91, 2, 7 to 19, 22 to 25, 48 to 51, 90 to 91
porcupine-kv/c50-bad.txt: 442 to 443, 70 to 309, 80, 90, 178 to 191, 184 to 187, 188 to 209, 232 to 237, 246 to 263, 262 to 267, 338 to 357, 355 to 375, 376 to 391, 382 to 395, 422 to 439, 442 to 443
generated-mutex/i_r0.04_c5_n1000_seed7_bad.jsonl: 2005 to 2006, 1038 to 1041, 1045, 1047 to 1049, 1298 to 1303, 1306, 1309 to 1311, 1974 to 1980, 1979 to 1981, 1982 to 1983, 2005 to 2006
";

/// Only line numbers of the third-party histories are stored here.
#[test]
#[ignore = "needs FENCEPOST_DATA: .ci/run runs it if that is set"]
fn third_party_counterexamples_are_minimized() {
    let dir = PathBuf::from(std::env::var_os("FENCEPOST_DATA").expect("FENCEPOST_DATA is set"));
    let files = [
        "knossos-edn/mutex/bad/etcd.edn",
        "knossos-edn/cas-register/bad/bad-analysis.edn",
        "knossos-edn/cas-register/bad/cas-failure.edn",
        "knossos-edn/cas-register/bad/mongodb-v0-ack-rollback-6.edn",
        "knossos-edn/cas-register/bad/rethink-fail.edn",
        "porcupine-jepsen-etcd/etcd_000.log",
        "porcupine-jepsen-etcd/etcd_099.log",
        "porcupine-kv/c10-bad.txt",
        "porcupine-kv/c50-bad.txt",
        "generated-mutex/i_r0.04_c5_n1000_seed7_bad.jsonl",
    ];
    let mut all = String::new();
    for file in files {
        let flags: &[&str] = match file {
            _ if file.contains("cas-register") => &["--initial", "0"],
            _ if file.starts_with("generated-mutex") => &["--model", "owner-mutex"],
            _ => &[],
        };
        let path = dir.join(file);
        let output = check(&[&[path.to_str().unwrap()], flags].concat());
        assert_eq!(output.status.code(), Some(1), "{file}");
        let text = String::from_utf8(output.stdout).unwrap();
        let text = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        let numbers: Vec<&str> =
            text.split("(line ").skip(1).filter_map(|rest| rest.split([')', ',']).next()).collect();
        all += &format!("{file}: {}\n", numbers.join(", "));
    }
    assert_eq!(all, COUNTEREXAMPLE_LINES);
}

#[test]
fn exit_codes_distinguish_verdicts() {
    let legal = edn("1 invoke write 1\n1 ok write 1\n2 invoke read nil\n2 ok read 1");
    assert_eq!(check_edn("legal", &legal, &[]).0, 0);
    assert_eq!(check_edn("empty", "", &[]).0, 5);
    assert_eq!(check_edn("broken", "{:process 1 :type :what}", &[]).0, 2);
    assert_eq!(check_edn("legal", &legal, &["--model", "mutex"]).0, 2, "a mutex has no write operation");
    let output = check(&["--model", "mutx", "-"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && message.contains("did you mean mutex"), "{message}");
    let output = check(&["there-is-no-such-file"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && message.ends_with("there is no such file\n"), "{message}");
    for wrong in ["--permits=0", "--ttl=-10", "--ttl=0", "--ttl=NaN"] {
        assert_eq!(check(&["-", wrong]).status.code(), Some(2), "{wrong}");
    }
}

/// As in `fencepost check logs/ | head -1`.
#[test]
fn a_closed_pipe_hides_no_verdict() {
    let text = edn("1 invoke release nil\n1 ok release nil");
    let file = scratch().join("closed.edn");
    fs::write(&file, text).unwrap();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencepost"));
    let status = command.arg("check").args([&file, &file]).stdout(writer).status().unwrap();
    assert_eq!(status.code(), Some(1));
}

#[test]
fn failed_release_semantics_are_configurable() {
    let text = edn(
        "1 invoke acquire nil\n1 ok acquire nil\n1 invoke release nil\n1 fail release nil\n2 invoke acquire nil\n2 ok acquire nil",
    );
    assert_eq!(check_edn("failed", &text, &["--model", "mutex"]).0, 1);
    assert_eq!(check_edn("failed", &text, &["--model", "mutex", "--failed-release", "ends-tenure"]).0, 0);
}

#[test]
fn export_round_trips_between_formats() {
    let text = edn("1 invoke acquire nil\n1 ok acquire {:token 3}\n1 invoke release nil\n1 info release nil");
    assert_eq!(check_edn("exported", &text, &["--export", "exported.jsonl"]).0, 0);
    let (json, back) = (scratch().join("exported.jsonl"), scratch().join("back.edn"));
    assert_eq!(fs::read_to_string(&json).unwrap().lines().count(), 4);
    let output = check(&[json.to_str().unwrap(), "--export", back.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
    let same = |text: &str| text.replace([',', ' '], "");
    let back = fs::read_to_string(&back).unwrap();
    let (operations, _) = back.rsplit_once(":fencepost-checksum").unwrap();
    assert_eq!(same(&operations.replace(":lock 0, ", "")) + "}\n", same(&text));
}

/// A simulated history can be checked against the contract or against a model.
#[test]
fn saved_histories_can_be_checked() {
    let dir = scratch().join("saved");
    let _ = fs::remove_dir_all(&dir);
    let run = [
        "scenario",
        "gc-pause",
        "--seed",
        "3",
        "--lock",
        "redis-naive",
        "--fence",
        "off",
        "--workload",
        "ledger",
        "--quiet",
    ];
    let saved =
        Command::new(env!("CARGO_BIN_EXE_fencepost")).args(run).arg("--save").arg(&dir).output().unwrap();
    assert!(saved.status.success(), "{}", String::from_utf8_lossy(&saved.stderr));
    // The saved directory is accepted as it is.
    let all = check(&[dir.to_str().unwrap()]);
    assert_eq!((all.status.code(), &all.stderr[..]), (Some(1), &b""[..]));
    let history = fs::read_dir(&dir).unwrap().next().unwrap().unwrap().path().join("history.jsonl");
    let history = history.to_str().unwrap();
    let own = check(&[history]);
    let text = String::from_utf8(own.stdout).unwrap();
    assert!(own.status.code() == Some(1) && text.contains("blame: a client"), "{text}");
    // The history is valid for a lease, but not for a mutex, which never expires.
    let code = |model| check(&[history, "--allow", "double-holders", "--model", model]).status.code();
    assert_eq!(["lease-lock", "owner-mutex"].map(code), [Some(0), Some(1)]);
}

/// Checks files in `tests/histories`. Those under `recorded` come from real Redis and etcd servers.
fn check_sample(arguments: &[&str]) -> Ran {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories");
    Ran::of(program(&["check"]).args(arguments).current_dir(directory).output().unwrap())
}

/// Each case is an exit code, the arguments, and a part of the output.
#[test]
fn sample_histories_get_the_right_verdict_and_explanation() {
    let mut failures = String::new();
    for case in include_str!("../../histories/cases.txt").lines() {
        let (command, expected) = case.split_once(" => ").unwrap();
        let words: Vec<&str> = command.split(' ').collect();
        let Ran { code, stdout, stderr } = check_sample(&words[1..]);
        let is_narrow = stdout.lines().all(|line| line.chars().count() <= 80);
        let text = (stdout + &stderr).split_whitespace().collect::<Vec<_>>().join(" ");
        if code.to_string() != words[0] || !text.contains(expected) || !is_narrow {
            failures += &format!("{case}\n  exit {code}: {text}\n");
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn a_lock_and_its_ledger_are_reported_together() {
    let [json, page] =
        ["both.json", "both.html"].map(|name| scratch().join(name).to_str().unwrap().to_owned());
    let ran = check_sample(&[
        "recorded/pause-both.jsonl",
        "--require=lost_debits=0",
        "--json",
        &json,
        "--report",
        &page,
    ]);
    insta::assert_snapshot!(ran.stdout);
    let document: serde_json::Value = serde_json::from_slice(&fs::read(json).unwrap()).unwrap();
    jsonschema::validate(
        &serde_json::from_str(include_str!("../../../docs/schemas/check.schema.json")).unwrap(),
        &document,
    )
    .unwrap();
    let history = &document["histories"][0];
    assert_eq!([&history["lock"], &history["data"], &history["lost_debits"][0]], ["ok", "illegal", "1"]);
    assert_eq!(history["double_holders"][0]["duration_ns"], 1_309_206_167 - 1_040_507_763);
    assert!(
        fs::read_to_string(page)
            .unwrap()
            .contains("w0 believes that it holds the lock from 0.013 s to 1.647 s")
    );
}

#[test]
fn the_documented_native_history_is_valid() {
    let manual = include_str!("../../../docs/checking.md");
    let example = manual.rsplit_once("```json\n").unwrap().1.split_once("```").unwrap().0;
    let (code, text) = check_edn("documented", example, &[]);
    assert!(code == 0 && text.contains("1 completed operation, 0 findings; kept: exclusion"), "{text}");
    assert_eq!(check_edn("header-only", example.lines().next().unwrap(), &[]).0, 5);
}

#[test]
fn a_requirement_on_several_files_does_not_silently_check_each_alone() {
    let dir = crate::support::scratch("check-per-host");
    for (host, start, end) in [("a", "00", "40"), ("b", "31", "50")] {
        let hold =
            format!("host,lock,start,end\n{host},x,2026-03-01T10:00:{start}Z,2026-03-01T10:00:{end}Z\n");
        std::fs::write(dir.join(format!("{host}.csv")), hold).unwrap();
    }
    let gate = [dir.to_str().unwrap(), "--ttl=30s", "--require=double_holders=0"];
    let code = |flag| check(&[&gate[..], &[flag]].concat()).status.code();
    assert_eq!(["--quiet", "--merge", "--no-merge"].map(code), [Some(2), Some(1), Some(5)]);
}

#[test]
fn files_are_checked_one_by_one_only_if_they_cannot_be_one_history() {
    let dir = crate::support::scratch("check-separate");
    let hold = |lock| format!("host,lock,start,end\nh,{lock},2026-03-01T10:00:00Z,2026-03-01T10:00:40Z\n");
    let unnamed = "host,start,end\nh,2026-03-01T10:00:00Z,2026-03-01T10:00:40Z\n".to_owned();
    let turn = |client| {
        ["invoke acquire", "ok acquire", "invoke release", "ok release"]
            .map(|step| format!("{client} {step} nil\n"))
    };
    let (client, jepsen) = (edn(&turn(1).concat()), edn(&[turn(1), turn(2)].concat().concat()));
    for (files, code) in [
        ([hold("orders"), hold("orders")], 2),
        ([hold("order-sync"), hold("Order_Sync")], 2),
        ([unnamed.clone(), unnamed], 2),
        ([client.clone(), client], 2),
        ([hold("orders"), hold("reports")], 0),
        ([jepsen.clone(), jepsen], 0),
    ] {
        fs::write(dir.join("a"), &files[0]).unwrap();
        fs::write(dir.join("b"), &files[1]).unwrap();
        let ran = Ran::of(check(&[dir.to_str().unwrap()]));
        assert_eq!(ran.code, code, "{files:?}: {}", ran.stderr);
        assert_eq!([ran.stdout.is_empty(), ran.stderr.contains("--no-merge")], [code == 2; 2], "{files:?}");
    }
}

#[test]
fn a_double_holder_fails_in_every_output_unless_it_is_allowed() {
    let [json, page] = ["holders.json", "holders.html"].map(|name| scratch().join(name));
    let outputs = ["--json", json.to_str().unwrap(), "--report", page.to_str().unwrap()];
    for (flag, code, word, verdict, is_suggested) in [
        ("--threads=1", 1, "FAILED", "illegal", true),
        ("--require=double_holders=0", 1, "FAILED", "illegal", false),
        ("--allow=double-holders", 0, "WARNING", "ok", false),
    ] {
        let ran = crate::support::fencepost(
            &[&["check", "examples/shedlock", "--merge", flag], &outputs[..]].concat(),
        );
        assert!(ran.code == code && ran.stdout.starts_with(word), "{flag}: {}", ran.stdout);
        assert_eq!(ran.stdout.contains("double-holders"), is_suggested, "{}", ran.stdout);
        let document: serde_json::Value = serde_json::from_slice(&fs::read(&json).unwrap()).unwrap();
        assert_eq!(document["histories"][0]["verdict"], verdict, "{flag}");
        assert!(fs::read_to_string(&page).unwrap().contains("Double holders"));
    }
}
