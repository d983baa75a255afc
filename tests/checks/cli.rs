//! Command-line output and exit codes.

mod action;
mod hints;
mod json_schema;
mod limits;
mod output_files;
mod silent_flags;
mod suite_command;
mod user_text;

use std::fs;
use std::process::{Command, Stdio};

use crate::support::{fencepost, refused, scratch};

const ONE_ROW: [&str; 6] = ["--lock", "redis", "--fence", "off", "--workload", "ledger"];

fn one_row<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    [arguments, &ONE_ROW].concat()
}

#[test]
fn no_command_prints_the_introduction() {
    let ran = fencepost(&[]);
    assert_eq!(ran.code, 0);
    insta::assert_snapshot!(ran.stdout);
}

#[test]
fn list_shows_everything_that_has_a_name() {
    use fencepost_models::catalogue;
    use fencepost_scenarios::definition::fault::kinds;
    use fencepost_scenarios::file::builtin;

    let ran = fencepost(&["list", "--verbose"]);
    assert_eq!(ran.code, 0);
    let entry = |name: &str| {
        let starts_it =
            |line: &&str| line.strip_prefix("  ").and_then(|rest| rest.split(' ').next()) == Some(name);
        let mut lines = ran.stdout.lines().skip_while(|line| !starts_it(line));
        let first = lines.next().unwrap_or_else(|| panic!("{name} is not listed"));
        let lines: Vec<&str> =
            [first].into_iter().chain(lines.take_while(|line| line.starts_with("   "))).collect();
        lines.join("\n")
    };
    let names = (builtin::all().iter().map(|scenario| scenario.name))
        .chain(catalogue::locks().into_iter().map(|lock| lock.name))
        .chain(catalogue::libraries().iter().map(|library| library.lock.name))
        .chain(kinds::all().map(|kind| kind.name));
    for name in names {
        assert_ne!(entry(name).trim(), name, "it has no description");
    }

    // The headings, and one scenario, lock, library, fence, workload, fault, target and parameter.
    let headings: Vec<&str> =
        ran.stdout.lines().filter(|line| line.starts_with(char::is_uppercase)).collect();
    let samples =
        ["calm", "redis-no-ttl", "redis-py", "version", "invoice", "flush", "holder", "lease"].map(entry);
    insta::assert_snapshot!(format!("{}\n\n{}", headings.join("\n"), samples.join("\n\n")));
}

#[test]
fn list_prints_an_index_and_looks_up_names() {
    let queries = [&[][..], &["Redisson"], &["shedlock-j"], &["redlock*"], &["partition"], &["pgbouncer"]];
    insta::assert_snapshot!(
        queries.map(|query| fencepost(&[&["list"], query].concat()).stdout).join("\n=====\n")
    );
    refused(&["list", "redison"], &["did you mean `redisson`"]);
}

#[test]
fn list_groups_every_scenario_and_lock_once_with_the_headline_ones_first() {
    fn names(text: &str) -> Vec<&str> {
        let names = text.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        names.filter(|name| !name.is_empty()).collect()
    }
    let text = fencepost(&["list", "scenarios"]).stdout;
    assert_eq!(
        names(text.split("\n\n").next().unwrap()),
        ["gc-pause", "clock-step", "failover", "lost-fsync"]
    );
    for builtin in fencepost_scenarios::file::builtin::all() {
        assert_eq!(names(&text).iter().filter(|name| **name == builtin.name).count(), 1, "{}", builtin.name);
    }
    let text = fencepost(&["list", "locks"]).stdout;
    for lock in fencepost_models::catalogue::locks() {
        let groups = text.split("\n\n").filter(|group| names(group).contains(&lock.name));
        let headings: Vec<&str> = groups.filter_map(|group| group.lines().next()).collect();
        let heading = match lock.is_defective() {
            true => format!("Deliberately defective, to reproduce known bugs: {}", lock.family.name),
            false => format!("Lock family {}: --lock NAME", lock.family.name),
        };
        assert_eq!(headings, [heading]);
    }
}

#[test]
fn picture_is_an_alias_of_svg() {
    let dir = scratch("svg");
    let [svg, picture] = ["svg", "picture"].map(|flag| {
        let file = dir.join(flag);
        let ran = fencepost(&["replay", "gc-pause", &format!("--{flag}"), file.to_str().unwrap()]);
        assert_eq!(ran.code, 0, "{}", ran.stderr);
        fs::read_to_string(file).unwrap()
    });
    assert!(svg.starts_with("<svg"), "{svg}");
    assert_eq!(svg, picture);
}

#[test]
fn help_is_stable() {
    for command in [&["--help"][..], &["scenario", "--help"], &["replay", "--help"], &["suite", "--help"]] {
        let ran = fencepost(command);
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
        insta::assert_snapshot!(command.join(" ").replace("--", ""), ran.stdout);
    }
}

#[test]
fn invalid_arguments_get_a_suggestion() {
    refused(&["scenario", "gc-puase"], &["gc-puase", "did you mean `gc-pause`?"]);
    refused(&["scenaro", "gc-pause"], &["scenaro", "scenario"]);
    refused(&["scenario", "gc-pause", "--lock", "reddis"], &["no lock `reddis`", "did you mean `redis`, "]);
    refused(&["scenario", "gc-pause", "--fence", "wirte"], &["did you mean `write`?"]);
    refused(&["scenario", "gc-pause", "--workload", "invoices"], &["did you mean `invoice`?"]);
    refused(&["scenario", "gc-pause", "--set", "pauze=1s"], &["did you mean `pause`?"]);
    refused(&["scenario", "gc-pause", "--set", "pause=1"], &["no unit"]);
    refused(&["scenario", "gc-pause", "--set", "pause"], &["key=value"]);
    refused(&["scenario", "gc-pause", "--require", "lost=0"], &["did you mean `lost_debits`?"]);
    refused(&["scenario", "gc-pause", "--require", "lost_debits=few"], &["few"]);
    refused(&["scenario", "gc-pause", "--set=lease=1ms..0s"], &["--set lease=1ms..0s"]);
    refused(&["scenario", "gc-pause", "--lock", "none", "--fence", "write"], &["nothing to test", "tokens"]);
    refused(&["scenario", "./nowhere.toml"], &["./nowhere.toml", "no such file"]);
    refused(&["suite", "./nowhere"], &["./nowhere"]);
    refused(&["replay", "./nowhere.json"], &["./nowhere.json"]);
    refused(
        &["replay", "gc-pause", "--lock", "redis", "--lock", "none"],
        &["--lock", "cannot be used multiple times"],
    );
}

#[test]
fn invalid_numbers_report_the_expected_form() {
    for number in ["-1", "1.5", "x", "", "9007199254740992", "99999999999999999999"] {
        for command in ["scenario", "replay"] {
            let seed = format!("--seed={number}");
            refused(&[command, "gc-pause", &seed], &["a seed is a whole number from 0 to 9007199254740991"]);
        }
    }
    refused(&["scenario", "gc-pause", "--seed", "-1"], &["invalid value '-1' for '--seed", "a seed is"]);
    for number in ["0", "-3", "many"] {
        refused(&["scenario", "gc-pause", "--seeds", number], &["expected a seed count"]);
    }
    refused(&["suite", "--threads", "-2"], &["expected a thread count"]);
}

#[test]
fn an_error_of_a_flag_shows_the_flag_and_no_line_of_the_file() {
    for flag in ["pause=-3s", "pause=-3s..1s", "clients=0", "lease=0s", "work=1", "work=2s..1s"] {
        let message = refused(&["scenario", "gc-pause", "--set", flag], &[&format!("--set {flag}: ")]);
        assert!(!message.contains("gc-pause.toml") && !message.contains('^'), "{message}");
    }
    refused(
        &["scenario", "gc-pause", "--set", "pause=-3s"],
        &["`-3s` is too small: `duration` is at least 0s", "the scenario says: duration = \"$pause\""],
    );
}

#[test]
fn a_directory_argument_gets_a_hint_based_on_its_contents() {
    let dir = scratch("folder");
    let path = dir.to_str().unwrap().to_owned();
    let error =
        || refused(&["scenario", &path], &["this is a directory, not a scenario file"]).replace(&path, "DIR");
    let mut messages = vec![error()];
    fs::write(dir.join("notes.txt"), "").unwrap();
    fs::write(dir.join("Cargo.toml"), "[package]\nname = \"x\"\n").unwrap();
    messages.push(error());
    let calm = fencepost(&["scenario", "calm", "--print"]).stdout;
    fs::create_dir(dir.join("more")).unwrap();
    fs::write(dir.join("more/calm.toml"), &calm).unwrap();
    messages.push(error());
    fs::write(dir.join("calm.toml"), &calm).unwrap();
    fs::write(dir.join("broken.toml"), calm.replacen("locks", "lokcs", 1)).unwrap();
    messages.push(error());
    fs::write(dir.join("run.json"), "{}").unwrap();
    messages.push(error());
    insta::assert_snapshot!(messages.join("\n"));
    refused(&["scenario", dir.join("Cargo.toml").to_str().unwrap()], &["this is not a scenario file"]);
}

#[test]
fn scenario_errors_show_their_location() {
    let dir = scratch("broken");
    let file = dir.join("broken.toml");
    let good = fencepost(&["scenario", "calm", "--print"]).stdout;
    fs::write(&file, good.replacen("locks", "lokcs", 1)).unwrap();
    let path = file.to_str().unwrap();
    refused(&["scenario", path], &["broken.toml:", "lokcs", "did you mean `locks`?", "^^^^^"]);
    let ran = fencepost(&["--color", "always", "scenario", path]);
    assert!(ran.stderr.contains("\u{1b}["), "colour where it is asked for");
}

#[test]
fn a_scenario_without_its_own_seeds_is_not_judged() {
    let ran = fencepost(&one_row(&["scenario", "gc-pause", "--seeds", "20", "--all"]));
    assert_eq!(ran.code, 0);
    assert!(ran.stdout.contains("Expectations not judged"));
    assert!(ran.stdout.contains("cargo run -- replay gc-pause --seed"));
    assert_eq!(ran.stderr, "", "no progress without a terminal");
}

#[test]
fn a_requirement_decides_the_exit_code() {
    let with = |requirement| {
        fencepost(&one_row(&["scenario", "gc-pause", "--seeds", "20", "--require", requirement]))
    };
    assert_eq!(with("double_holders=>0").code, 0);
    let broken = with("lost_debits=0");
    assert_eq!(broken.code, 1);
    assert!(broken.stdout.contains("NOT AS REQUIRED: redis, fence off, ledger: lost_debits 0"));
    assert_eq!(with("blocked_ms=0").code, 3, "only liveness is broken");
    assert_eq!(with("blocked_ms=0,lost_debits=0").code, 1, "safety counts more");
    let inconclusive = with("token_faults<5%");
    assert_eq!(inconclusive.code, 5, "20 seeds say no more than below 16 %");
    assert!(inconclusive.stdout.contains("INCONCLUSIVE (too few seeds)"), "{}", inconclusive.stdout);
    assert_eq!((with("token_faults<20%").code, with("lost_debits<20%").code), (0, 1));
}

#[test]
fn a_run_without_writes_is_inconclusive() {
    let dir = scratch("vacuous");
    let file = dir.join("vacuous.toml");
    let calm = fencepost(&["scenario", "calm", "--set", "limit=1ms", "--print"]).stdout;
    fs::write(&file, calm.split("[[expect]]").next().unwrap()).unwrap();
    let ran = fencepost(&["scenario", file.to_str().unwrap(), "--seeds", "3"]);
    assert_eq!(ran.code, 5, "{}", ran.stdout);
    assert!(ran.stdout.contains("untested") && ran.stdout.contains("There is no story"), "{}", ran.stdout);
}

/// No job can finish if the lease is shorter than the work.
#[test]
fn a_lock_that_finishes_no_job_does_not_pass() {
    let arguments =
        ["--lock", "redis-no-renewal", "--workload", "invoice", "--set", "lease=1s", "--set", "work=3s"];
    let arguments = [&["scenario", "gc-pause", "--seeds", "5", "--verbose"][..], &arguments].concat();
    let ran = fencepost(&arguments);
    assert_eq!(ran.code, 5, "{}", ran.stdout);
    let words = ran.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(!words.contains("held here") && !words.contains("withstands"), "{}", ran.stdout);
    for expected in [
        "[1] The runs could not have shown a failure",
        "INCONCLUSIVE: the fault never fired",
        "the work takes 3 s, the lease is 1 s, and nothing renews it",
        "none of the 20 jobs was finished",
        "jobs: 0 of 100 finished; ",
    ] {
        assert!(words.contains(expected), "{expected:?} is missing in\n{}", ran.stdout);
    }
    let json = fencepost(&[&arguments[..], &["--json", "-"]].concat()).stdout;
    let document: serde_json::Value = serde_json::from_str(&json).unwrap();
    let row = &document["rows"][0];
    assert_eq!((&row["verdicts"]["data"], &row["verdicts"]["liveness"]), (&"unknown".into(), &"fail".into()));
    let jobs = ["planned", "finished", "given_up", "unknown", "unfinished"];
    let [planned, finished, given_up, unknown, unfinished] =
        jobs.map(|what| row[format!("jobs_{what}")].as_u64().unwrap());
    assert_eq!((planned, finished, unknown, given_up + unfinished), (20, 0, 0, 20));
}

#[test]
fn json_is_the_same_on_any_number_of_threads() {
    let json = |threads| {
        let rows = ["--lock", "redis", "--lock", "etcd", "--lock", "none"];
        let arguments = ["scenario", "gc-pause", "--seeds", "30", "--json", "-", "--threads", threads];
        let ran = fencepost(&[&arguments[..], &rows].concat());
        assert_eq!(ran.code, 0);
        ran.stdout
    };
    assert_eq!(json("1"), json("2"));
}

#[test]
fn json_is_written_whole_beside_the_table() {
    let dir = scratch("json");
    let file = dir.join("out.json");
    let ran =
        fencepost(&one_row(&["scenario", "gc-pause", "--seeds", "3", "--json", file.to_str().unwrap()]));
    assert_eq!(ran.code, 0);
    assert!(ran.stdout.contains("lost debits"));
    let document: serde_json::Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!(document["schema"], "fencepost.scenario/2");
    let acquire_ms = document["rows"][0]["acquire_ms"]["p99"].as_f64().unwrap();
    assert!((100.0..60_000.0).contains(&acquire_ms), "{acquire_ms} ms to acquire a contended lock");
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 1, "no temporary file is left");
}

#[test]
fn a_changed_parameter_is_printed_run_and_reproduced() {
    let printed = fencepost(&["scenario", "gc-pause", "--set", "pause=15s", "--print"]);
    assert!(printed.stdout.contains("pause = \"15s\""));
    let ran = fencepost(&one_row(&["scenario", "gc-pause", "--seeds", "3", "--set", "pause=15s"]));
    let command = ran.stdout.lines().find(|line| line.contains("replay gc-pause")).unwrap();
    assert!(command.ends_with("--set pause=15s"), "{command}");
    let pasted: Vec<&str> = command.trim().split(' ').skip(3).collect();
    let replayed = fencepost(&pasted);
    assert_eq!(replayed.code, 0);
    assert!(replayed.stdout.contains("RESUMES after 15"), "{}", replayed.stdout);
}

#[test]
fn replay_narrates_the_selected_finding() {
    let run = one_row(&["replay", "gc-pause", "--seed", "2"]);
    let narrate = |finding: &str| fencepost(&[&run[..], &["--finding", finding]].concat());
    let worst = fencepost(&run).stdout;
    let number = worst.split_once(": finding ").unwrap().1.split(' ').next().unwrap();
    assert_eq!(narrate(number).stdout, worst);
    let all: usize =
        worst.split_once(": finding ").unwrap().1.split([' ', ',']).nth(2).unwrap().parse().unwrap();
    for number in 1..=all {
        let ran = narrate(&number.to_string());
        assert!(
            ran.stdout.contains(&format!("What happened: finding {number} of {all}, ")),
            "{}",
            ran.stdout
        );
    }
    refused(
        &[&run[..], &["--finding", "99"]].concat(),
        &["--finding 99: this run has only these", "  1  at "],
    );
    refused(&[&run[..], &["--finding", "0"]].concat(), &["counted from 1"]);
    refused(&one_row(&["replay", "calm", "--finding", "1"]), &["this run has no findings"]);
}

/// The first two scenarios violate a guarantee without causing a data anomaly.
#[test]
fn replay_defaults_to_a_failing_run() {
    let backup = fencepost(&["replay", "restored-backup"]).stdout;
    for expected in ["IS RESTORED from a backup taken", "no debit is wrong, but"] {
        assert!(backup.contains(expected), "{expected}: {backup}");
    }
    let failover = fencepost(&["replay", "slow-failover"]).stdout;
    assert!(failover.contains("no debit is wrong, but a token did not exceed"), "{failover}");
    assert!(fencepost(&["replay", "gc-pause"]).stdout.contains("is LOST"));
}

#[test]
fn a_saved_run_is_replayed_and_its_digest_is_checked() {
    let dir = scratch("saved");
    let arguments =
        one_row(&["scenario", "gc-pause", "--seed", "3", "--quiet", "--save", dir.to_str().unwrap()]);
    assert_eq!(fencepost(&arguments).code, 0);
    let run = dir.join("gc-pause-redis-off-ledger-3");
    let from_dir = fencepost(&["replay", run.to_str().unwrap()]);
    assert_eq!(from_dir.code, 0, "{}", from_dir.stderr);
    assert!(from_dir.stdout.contains("as saved"));
    let file = run.join("run.json");
    assert_eq!(fencepost(&["replay", file.to_str().unwrap()]).stdout, from_dir.stdout);

    for flag in ["--seed=3", "--lock=redis", "--fence=off", "--workload=ledger", "--set=pause=9s"] {
        let name = flag.split('=').next().unwrap();
        refused(&["replay", run.to_str().unwrap(), flag], &[name, "cannot be used with a saved run"]);
    }

    let text = fs::read_to_string(&file).unwrap();
    let broken = |name: &str, text: String| {
        let path = dir.join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let other_digest = text.replacen("\"digest\": \"", "\"digest\": \"0", 1);
    let mut edited: serde_json::Value = serde_json::from_str(&text).unwrap();
    edited["faults"][0]["lasts_ns"] = serde_json::json!(9_000_000_000_u64);
    let ran = fencepost(&["replay", &broken("edited.json", edited.to_string())]);
    assert_eq!(ran.code, 70, "a schedule that was edited gives another history");
    assert!(ran.stderr.contains("remove its `digest`"));
    edited.as_object_mut().unwrap().remove("digest");
    let ran = fencepost(&["replay", &broken("edited.json", edited.to_string())]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stdout.contains("for 9s"));

    let mut messages = refused(&["replay", &broken("digest.json", other_digest)], &["64 hexadecimal digits"]);
    let once = |from: &str, to: &str| text.replacen(from, to, 1);
    for (name, text, expected) in [
        ("truncated.json", text[..text.len() / 2].to_owned(), "not a run file"),
        ("foreign.json", "{\"hello\": 1}".to_owned(), "not a run file"),
        ("empty.json", String::new(), "not a run file"),
        ("schema.json", once("fencepost.run/1", "fencepost.run/9"), "fencepost.run/9"),
        (
            "version.json",
            once("\"version\": \"", "\"new\": 1, \"version\": \"0.0.9-"),
            "in a form that version",
        ),
        ("lock.json", once("\"lock\": \"redis\"", "\"lock\": \"reddis\""), "reddis"),
        ("node.json", once("\"role\": \"holder\"", "\"node\": \"reddis\""), "did you mean `redis`?"),
        ("point.json", once("before-write\"", "before-wirte\""), "did you mean `before-write`?"),
        ("passing.json", once("\"passing\": 2", "\"passing\": 0"), "`occurrence` is at least 1"),
        ("misspelt.json", once("\"lasts_ns\"", "\"last_ns\""), "unknown field `last_ns`"),
        ("seed.json", once("\"seed\": 3", "\"seed\": 1152921504606846976"), "below 2^53"),
        ("scenario.json", once("format = 1", "format = 7"), "format"),
    ] {
        messages += &refused(&["replay", &broken(name, text)], &[name, expected]);
    }
    let messages = messages.replace(&format!("{}/", dir.display()), "");
    insta::assert_snapshot!("broken_run_files", messages.replace(env!("CARGO_PKG_VERSION"), "VERSION"));
}

#[test]
fn a_saved_history_is_what_the_checker_reads() {
    let dir = scratch("history");
    let arguments =
        one_row(&["scenario", "gc-pause", "--seed", "3", "--quiet", "--save", dir.to_str().unwrap()]);
    assert_eq!(fencepost(&arguments).code, 0);
    let file = dir.join("gc-pause-redis-off-ledger-3/history.jsonl");
    let bytes = fs::read(&file).unwrap();
    let (header, entries) = fencepost_checker::jsonl::read(&bytes[..]).unwrap();
    let analysis = fencepost_checker::analyse(&header, &entries).unwrap();
    assert!(analysis.counts.double_holders > 0);
    let digest = fencepost_checker::digest(&header, &entries);
    assert_eq!(digest, fencepost_checker::Digest::of(&bytes), "the digest is that of the file");
    let saved = fs::read_to_string(dir.join("gc-pause-redis-off-ledger-3/run.json")).unwrap();
    assert!(saved.contains(&digest.to_string()));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_suite_fails_if_a_scenario_in_the_directory_fails() {
    let dir = scratch("suite");
    let calm = fencepost(&["scenario", "calm", "--print"]).stdout;
    let calm = calm.replace("seeds = { default = 100, redis = 300 }", "seeds = 10");
    fs::write(dir.join("calm.toml"), &calm).unwrap();
    let ran = fencepost(&["suite", dir.to_str().unwrap()]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.ends_with("1 passed, 0 failed\n"), "{}", ran.stdout);
    let wrong = calm + "\n[[expect]]\nlock = \"redis\"\ndouble_holders = \">0\"\n";
    fs::write(dir.join("wrong.toml"), wrong).unwrap();
    let ran = fencepost(&["suite", dir.to_str().unwrap()]);
    assert_eq!(ran.code, 1);
    assert!(ran.stdout.contains("FAIL  wrong"));
    assert!(ran.stdout.contains("double_holders >0 expected, 0 found"));
    assert!(ran.stdout.ends_with("1 passed, 1 failed\n"));
    let empty = scratch("suite-empty");
    refused(&["suite", empty.to_str().unwrap()], &["no scenario"]);
}

#[test]
fn a_closed_pipe_is_no_error() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(["scenario", "calm", "--print"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_lines_fit_80_and_120_columns() {
    for (columns, arguments) in [
        ("80", &["scenario", "gc-pause", "--seeds", "3"][..]),
        ("120", &["scenario", "gc-pause", "--seeds", "3"]),
        ("80", &["replay", "gc-pause"]),
        ("120", &["replay", "gc-pause"]),
        ("80", &["list"]),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
            .args(arguments)
            .env("COLUMNS", columns)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        for line in text.lines().filter(|line| !line.contains("cargo run")) {
            let width = line.chars().count();
            assert!(width <= columns.parse().unwrap(), "{arguments:?} at {columns}: {width}: {line}");
        }
        assert!(!text.contains('\u{1b}'), "no colours in a pipe");
    }
}

/// Strips ANSI escape sequences.
fn plain(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + part.split_once('m').map_or("", |(_, rest)| rest))
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_colours_do_not_change_the_layout() {
    for arguments in [&["scenario", "gc-pause", "--seeds", "3"][..], &["replay", "gc-pause"], &["list"]] {
        let coloured = fencepost(&[&["--color", "always"], arguments].concat()).stdout;
        let without_time = |text: &str| -> Vec<String> {
            text.lines().filter(|line| !line.contains("simulated")).map(str::to_owned).collect()
        };
        let never = fencepost(&[&["--color", "never"], arguments].concat()).stdout;
        assert_eq!(without_time(&plain(&coloured)), without_time(&never), "{arguments:?}");
    }
}

#[test]
fn a_server_fault_does_not_apply_to_the_unlocked_baseline() {
    let dir = scratch("no-server");
    let file = dir.join("no-server.toml");
    let text = fencepost(&["scenario", "calm", "--print"]).stdout;
    let fault =
        "[[faults]]\nwhat = \"kill\"\ntarget = \"redis\"\nat = \"first-grant + 250ms\"\nlasts = \"1s\"\n";
    fs::write(&file, format!("controls = 'none'\n{}\n{fault}", text.split("[[expect]]").next().unwrap()))
        .unwrap();
    let ran = fencepost(&["scenario", file.to_str().unwrap(), "--seeds", "5", "--verbose"]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.contains("lost a grant"), "{}", ran.stdout);
}

#[test]
fn a_variant_runs_on_its_own_deployment() {
    let file = scratch("variant-deployment").join("kill.toml");
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'redis'\nworkloads = 'ledger'\nfences = 'off'\n\
                seeds = 2\npublished = 'p'\nvariants = 'deployment=sentinel'\n";
    fs::write(&file, text).unwrap();
    let ran = fencepost(&["scenario", file.to_str().unwrap(), "--verbose"]);
    let (_, variant) = ran.stdout.split_once("Variant with deployment=sentinel:").expect(&ran.stderr);
    assert!(variant.contains("redis-sentinel, fence off"), "{variant}");
}

#[test]
fn a_variant_that_cannot_run_or_changes_nothing_is_named() {
    let file = scratch("variant-without-rows").join("kill.toml");
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'redis'\nworkloads = 'leader'\nfences = 'off'\n\
                seeds = 2\npublished = 'p'\nvariants = ['restart=redo', 'deployment=mysql', 'etcd_servers=5', 'lease=5s']\n";
    fs::write(&file, text).unwrap();
    let ran = fencepost(&["scenario", file.to_str().unwrap(), "--verbose"]);
    let warnings = Vec::from_iter(ran.stderr.split_whitespace()).join(" ");
    for refused in ["restart=redo", "deployment=mysql"] {
        assert!(warnings.contains(&format!("the variant with {refused} is left out")), "{warnings}");
        assert!(!ran.stdout.contains(&format!("Variant with {refused}")), "{}", ran.stdout);
    }
    assert!(
        warnings.contains("etcd_servers has no effect here") && !warnings.contains("lease=5s"),
        "{warnings}"
    );
    assert!(ran.stdout.contains("Variant with lease=5s:"), "{}", ran.stdout);
}

#[test]
fn color_flag_controls_escape_sequences() {
    let always = fencepost(&one_row(&["--color", "always", "scenario", "gc-pause", "--seeds", "3"]));
    assert!(always.stdout.contains("\u{1b}["));
    let never = fencepost(&one_row(&["--color", "never", "scenario", "gc-pause", "--seeds", "3"]));
    assert!(!never.stdout.contains('\u{1b}'));
}

#[test]
fn completions_and_manual_pages_cover_the_flags() {
    for shell in ["bash", "zsh", "fish"] {
        assert!(fencepost(&["completions", shell]).stdout.contains("print-config"), "{shell}");
    }
    assert!(fencepost(&["man"]).stdout.contains(".TH fencepost 1"));
    assert!(fencepost(&["man", "scenario"]).stdout.contains("require"));
    refused(&["man", "scenery"], &["there is no command"]);
}

#[test]
fn replay_picks_a_run_if_the_only_lock_is_none() {
    let file = scratch("only-none").join("none.toml");
    fs::write(&file, "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'none'\n").unwrap();
    assert!(fencepost(&["replay", file.to_str().unwrap()]).stdout.starts_with("none, seed 0: lock none"));
}
