//! Output paths of every file type. Only an empty regular file or an earlier output may be replaced.

#![cfg(unix)]
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, symlink};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use crate::support::{Ran, fencepost, names_in, program, refused, scratch};

/// The least that `--json` takes for an earlier output.
const OLD: &str = r#"{"schema": "fencepost.check/1"}"#;

/// Returns the arguments of a short scenario that writes JSON to `file`.
fn arguments(file: &str) -> Vec<&str> {
    let row = ["--lock", "redis", "--fence", "off", "--workload", "ledger"];
    [&["scenario", "gc-pause", "--seeds", "2", "--json", file][..], &row].concat()
}

#[track_caller]
fn written(file: &Path) -> Ran {
    let ran = fencepost(&arguments(file.to_str().unwrap()));
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stdout.contains("lost debits"), "the table is printed too");
    ran
}

#[track_caller]
fn assert_document(text: &str) {
    let document: serde_json::Value = serde_json::from_str(text).unwrap();
    assert_eq!(document["schema"], "fencepost.scenario/2");
}

#[test]
fn a_regular_file_is_replaced_atomically_and_keeps_its_permissions() {
    let dir = scratch("plain");
    let file = dir.join("out.json");
    written(&file);
    assert_document(&fs::read_to_string(&file).unwrap());
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let usual = dir.join("usual");
    fs::write(&usual, "").unwrap();
    assert_eq!(mode(&file), mode(&usual), "like any new file");
    fs::remove_file(&usual).unwrap();

    fs::write(&file, OLD).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    let before = fs::metadata(&file).unwrap();
    written(&file);
    assert_document(&fs::read_to_string(&file).unwrap());
    assert_eq!(mode(&file), 0o640);
    assert_ne!(fs::metadata(&file).unwrap().ino(), before.ino(), "it was written beside and renamed");
    assert_eq!(names_in(&dir), ["out.json"]);
}

#[test]
fn a_link_is_followed_and_stays() {
    let dir = scratch("links");
    fs::create_dir(dir.join("there")).unwrap();
    let is_link = |name: &str| fs::symlink_metadata(dir.join(name)).unwrap().is_symlink();

    fs::write(dir.join("there/old.json"), OLD).unwrap();
    symlink("there/old.json", dir.join("first")).unwrap();
    symlink(dir.join("first"), dir.join("second")).unwrap();
    written(&dir.join("second"));
    assert!(is_link("first") && is_link("second"));
    assert_document(&fs::read_to_string(dir.join("there/old.json")).unwrap());

    symlink("there/new.json", dir.join("dangling")).unwrap();
    written(&dir.join("dangling"));
    assert!(is_link("dangling"));
    assert_document(&fs::read_to_string(dir.join("there/new.json")).unwrap());
    assert_eq!(names_in(&dir.join("there")), ["new.json", "old.json"]);

    symlink("nowhere/new.json", dir.join("to-no-folder")).unwrap();
    symlink("round", dir.join("about")).unwrap();
    symlink("about", dir.join("round")).unwrap();
    for (name, expected) in [("to-no-folder", "there is no directory"), ("round", "links")] {
        let path = dir.join(name);
        refused(&arguments(path.to_str().unwrap()), &["--json", name, expected]);
        assert!(is_link(name));
    }
}

#[test]
fn a_pipe_is_written_into_and_stays() {
    let dir = scratch("pipe");
    let pipe = dir.join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let link = dir.join("link");
    symlink("pipe", &link).unwrap();
    for path in [&pipe, &link] {
        let from = pipe.clone();
        let reader = thread::spawn(move || fs::read_to_string(from).unwrap());
        written(path);
        assert!(fs::symlink_metadata(&pipe).unwrap().file_type().is_fifo());
        assert_document(&reader.join().unwrap());
    }
    assert_eq!(names_in(&dir), ["link", "pipe"]);
}

#[test]
fn a_socket_is_written_into_and_stays() {
    // The name of a socket must be short.
    let dir = std::env::temp_dir().join(format!("fencepost-{}", std::process::id()));
    fs::create_dir_all(&dir).unwrap();
    let path = dir.join("socket");
    let listener = UnixListener::bind(&path).unwrap();
    let reader = thread::spawn(move || {
        let mut text = String::new();
        listener.accept().unwrap().0.read_to_string(&mut text).unwrap();
        text
    });
    written(&path);
    assert!(fs::symlink_metadata(&path).unwrap().file_type().is_socket());
    assert_document(&reader.join().unwrap());
    fs::remove_dir_all(&dir).unwrap();
}

/// Uses private device nodes if possible. A user who cannot create them cannot replace the system's either.
#[cfg(target_os = "linux")]
#[test]
fn a_device_stays_and_a_full_one_is_an_error() {
    let dir = scratch("devices");
    let device = |name: &str, minor: &str, of_system: &str| -> PathBuf {
        let path = dir.join(name);
        let works =
            make_node(&path, &["c", "1", minor]).is_some() && File::options().write(true).open(&path).is_ok();
        if works { path } else { of_system.into() }
    };
    let is_device = |path: &Path| fs::symlink_metadata(path).unwrap().file_type().is_char_device();
    let null = device("null", "3", "/dev/null");
    written(&null);
    let export = fencepost(&[
        "check",
        "tests/histories/recorded/ledger-clean.jsonl",
        "--export",
        null.to_str().unwrap(),
    ]);
    assert_eq!(export.code, 0, "{}", export.stderr);
    assert!(is_device(&null));
    let full = device("full", "7", "/dev/full");
    let ran = fencepost(&arguments(full.to_str().unwrap()));
    assert_eq!(ran.code, 2, "{}", ran.stderr);
    assert!(ran.stdout.contains("lost debits"), "the table is there all the same");
    assert!(ran.stderr.contains(&format!("--json {}: No space left", full.display())), "{}", ran.stderr);
    assert!(is_device(&full));
}

#[cfg(target_os = "linux")]
#[test]
fn open_descriptors_of_any_type_are_written_to() {
    let dir = scratch("open");
    // Private equivalents of /dev/stdout and /dev/stderr, so that a bug cannot replace the real ones.
    let links = scratch("open-links");
    let [stdout, stderr] = [("stdout", "1"), ("stderr", "2")].map(|(name, number)| {
        symlink(format!("/proc/self/fd/{number}"), links.join(name)).unwrap();
        links.join(name)
    });
    for name in [stdout.to_str().unwrap(), "/proc/self/fd/1", "/dev/fd/1"] {
        // The table is kept whether stdout is a pipe or a regular file.
        let ran = fencepost(&arguments(name));
        let file = dir.join("stdout");
        let stdout = File::create(&file).unwrap();
        let of_file = Ran::of(program(&arguments(name)).stdout(stdout).output().unwrap());
        assert_eq!((ran.code, of_file.code), (0, 0), "{name}: {}{}", ran.stderr, of_file.stderr);
        for text in [ran.stdout, fs::read_to_string(&file).unwrap()] {
            let (_, rest) = text.split_once("{\n").unwrap_or_else(|| panic!("{name}: {text}"));
            let (document, _) = rest.split_once("\n}\n").unwrap_or_else(|| panic!("{name}: {text}"));
            assert_document(&format!("{{\n{document}\n}}"));
            assert!(text.replace(document, "").contains("lost debits"));
        }
    }
    let ran = fencepost(&arguments(stderr.to_str().unwrap()));
    assert_document(&ran.stderr);
    assert!([stdout, stderr].iter().all(|link| link.is_symlink()));

    let log = dir.join("log");
    let script = format!(
        "exec 3>'{log}'; echo begin >&3; '{program}' {arguments} 3>&3 >'{table}'; echo \"code $?\"",
        log = log.display(),
        program = env!("CARGO_BIN_EXE_fencepost"),
        arguments = arguments("/proc/self/fd/3").join(" "),
        table = dir.join("table").display(),
    );
    let ran = Ran::of(Command::new("sh").args(["-c", &script]).output().unwrap());
    assert_eq!(ran.stdout, "code 0\n", "{}", ran.stderr);
    let log = fs::read_to_string(log).unwrap();
    assert_document(log.strip_prefix("begin\n").unwrap());
    assert_eq!(names_in(&dir), ["log", "stdout", "table"]);
}

#[test]
fn unwritable_paths_are_rejected_before_anything_runs() {
    let dir = scratch("refused");
    let path_of = |name: &str| dir.join(name).to_str().unwrap().to_owned();
    fs::write(path_of("file"), "").unwrap();
    for (path, expected) in [
        (path_of(""), "expected a file, found a directory"),
        (path_of("."), "expected a file, found a directory"),
        (path_of("new/"), "expected a file, found a directory"),
        (path_of("no/out.json"), "there is no directory"),
        (path_of("file/out.json"), "Not a directory"),
    ] {
        refused(&arguments(&path), &[&format!("--json {path}: "), expected]);
    }
    refused(&["scenario", "gc-pause", "--save", &path_of("file")], &["--save", "exists"]);
    assert_eq!(names_in(&dir), ["file"]);
    // Not even root can create files in /proc.
    if Path::new("/proc/self/task").exists() {
        refused(&arguments("/proc/out.json"), &["--json /proc/out.json: "]);
        refused(&["scenario", "gc-pause", "--save", "/proc/self"], &["--save /proc/self"]);
    }
}

#[test]
fn a_file_of_a_saved_run_replaces_plain_files_only() {
    let dir = scratch("foreign");
    let run = dir.join("gc-pause-redis-off-ledger-3");
    fs::create_dir(&run).unwrap();
    fs::write(dir.join("precious"), "precious").unwrap();
    let save = || {
        let save = ["--seed", "3", "--save", dir.to_str().unwrap()];
        let row = ["--lock", "redis", "--fence", "off", "--workload", "ledger"];
        fencepost(&[&["scenario", "gc-pause"][..], &save, &row].concat())
    };
    for name in ["history.jsonl", "run.json"] {
        symlink("../precious", run.join(name)).unwrap();
        let ran = save();
        assert_eq!(ran.code, 2, "{}", ran.stderr);
        assert!(
            ran.stderr.contains(&format!("{name}: the path exists and is not a regular file")),
            "{}",
            ran.stderr
        );
        assert!(ran.stdout.contains("lost debits"));
        fs::remove_file(run.join(name)).unwrap();
    }
    // Earlier versions used this name for the temporary file.
    symlink("../precious", run.join("history.part")).unwrap();
    assert_eq!(save().code, 0);
    assert_eq!(fs::read_to_string(dir.join("precious")).unwrap(), "precious");
    assert_eq!(names_in(&run), ["history.jsonl", "history.part", "run.json"]);
}

/// Simulates a full disk with a file size limit of 512 bytes.
#[test]
fn a_failed_write_keeps_the_old_file() {
    let dir = scratch("full");
    let file = dir.join("out.json");
    fs::write(&file, OLD).unwrap();
    let save = dir.join("saved");
    let script = format!(
        "trap '' XFSZ; ulimit -f 1; exec '{program}' {arguments} --seed 3 --save '{save}'",
        program = env!("CARGO_BIN_EXE_fencepost"),
        arguments = arguments(file.to_str().unwrap()).join(" ").replace("--seeds 2", ""),
        save = save.display(),
    );
    let ran = Ran::of(Command::new("sh").args(["-c", &script]).output().unwrap());
    assert_eq!(ran.code, 2, "{}", ran.stderr);
    for failed in [file.display().to_string(), "history.jsonl".to_owned()] {
        assert!(ran.stderr.contains(&format!("{failed}: File too large")), "{}", ran.stderr);
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), OLD);
    assert_eq!(names_in(&dir), ["out.json", "saved"]);
    assert_eq!(names_in(&save), [""; 0], "no part of the run is left");

    let line = format!("{} --seed 3 --save saved", arguments("-").join(" ").replace(" --seeds 2", ""));
    assert_eq!(run_in(&dir, &format!("{line} --set pause=20s")).code, 0);
    let run = save.join("gc-pause-redis-off-ledger-3");
    let before = contents(&run);
    assert_eq!(Command::new("sh").args(["-c", &script]).output().unwrap().status.code(), Some(2));
    assert_eq!(contents(&run), before);
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_stdout_is_an_error_whatever_is_printed() {
    let full = File::options().write(true).open("/dev/full").unwrap();
    for printed in [&["--help"][..], &["list"], &["scenario", "calm", "--print"], &arguments("-")] {
        let ran = Ran::of(program(printed).stdout(full.try_clone().unwrap()).output().unwrap());
        assert_eq!(ran.code, 2, "{printed:?}: {}", ran.stderr);
    }
}

#[test]
fn a_closed_pipe_affects_neither_the_file_nor_the_exit_code() {
    let dir = scratch("closed");
    let file = dir.join("out.json");
    let mut all = arguments(file.to_str().unwrap());
    all.extend(["--require", "lost_debits=0"]);
    let mut child = program(&all).stdout(std::process::Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_document(&fs::read_to_string(&file).unwrap());
}

/// Each command that writes files, with its output flags. `INPUT` stands for a file that it reads.
const COMMANDS: &[(&str, &str, &[&str])] = &[
    ("scenario INPUT", "calm.toml", &["--json", "--report", "--save"]),
    ("scenario INPUT --vary lease=5s,6s", "calm.toml", &["--csv", "--report"]),
    ("hunt INPUT --lock redis", "calm.toml", &["--json", "--junit", "--report", "--save"]),
    ("live INPUT --library redis-py", "calm.toml", &["--json", "--junit", "--report", "--save"]),
    ("suite INPUT", "calm.toml", &["--json", "--junit"]),
    ("replay INPUT", "calm.toml", &["--trace", "--svg", "--perfetto"]),
    ("replay run", "run/history.jsonl", &["--trace", "--svg", "--perfetto"]),
    ("report run", "run/run.json", &["--output"]),
    ("check INPUT", "run/history.jsonl", &["--json", "--report", "--export"]),
    ("merge INPUT", "hunt.json", &["--json", "--junit", "--report", "--save"]),
    ("review --lock redis --pauses INPUT --observed 1h", "pauses.txt", &["--report", "--markdown", "--json"]),
    ("matrix", "", &["--json", "--report", "--save"]),
    ("teach", "", &["--report"]),
];

fn run_in(dir: &Path, line: &str) -> Ran {
    Ran::of(program(&Vec::from_iter(line.split(' '))).current_dir(dir).output().unwrap())
}

#[test]
fn no_command_lets_an_output_replace_another_or_an_input() {
    let dir = scratch("collisions");
    fs::write(dir.join("calm.toml"), run_in(&dir, "scenario calm --print").stdout).unwrap();
    fs::write(dir.join("pauses.txt"), "1s\n2s\n").unwrap();
    fs::write(dir.join("notes"), "mine").unwrap();
    run_in(&dir, "hunt --lock redis --seeds 1 --json hunt.json");
    run_in(&dir, "scenario gc-pause --lock redis --fence off --workload ledger --seed 3 --save .");
    fs::rename(dir.join("gc-pause-redis-off-ledger-3"), dir.join("run")).unwrap();
    symlink(".", dir.join("here")).unwrap();
    let before = names_in(&dir);
    for (command, input, flags) in COMMANDS {
        let refuses = |outputs: String, expected: &str| {
            let line = format!("{} {outputs}", command.replace("INPUT", input));
            let ran = run_in(&dir, &line);
            assert_eq!((ran.code, &*ran.stdout), (2, ""), "{line}: {}", ran.stderr);
            assert!(ran.stderr.contains(expected), "{line}: {}", ran.stderr);
            assert_eq!(names_in(&dir), before, "{line}");
        };
        for (index, flag) in flags.iter().enumerate().filter(|(_, flag)| **flag != "--save") {
            refuses(format!("{flag} missing/x"), "there is no directory");
            refuses(format!("{flag} notes"), "does not recognise as its own");
            if !input.is_empty() {
                refuses(format!("{flag} here/{input}"), "would replace a file that the command reads");
            }
            for other in &flags[index + 1..] {
                if *other == "--save" {
                    refuses(format!("{flag} x --save x/runs"), "needs a directory there");
                } else {
                    refuses(format!("{flag} x {other} here/x"), "name the same file");
                    refuses(format!("{flag} - {other} -"), "name the same file");
                }
            }
        }
    }
}

#[test]
fn a_flag_without_its_file_does_not_replace_the_first_input() {
    let dir = scratch("swallowed");
    let history = "{\"process\":1,\"f\":\"acquire\",\"type\":\"invoke\"}\n".repeat(2);
    let log = "2026-03-02T09:00:00Z Obtained lock\n";
    let design = "# The lock of the nightly job.\nformat = 'fencepost.design/1'\nlock = 'redis'\n";
    let cases = [
        ("check --json", ["a.log", "b.log"], log),
        ("check --json", ["app.log", "app.log.1"], log),
        ("check --json", ["host-a", "host-b"], log),
        ("check --json", ["a.json", "b.json"], &history),
        ("check --json", ["app.log.1", "app.log.2"], log),
        ("check --export", ["web-1.jsonl", "web-2.jsonl"], &history),
        ("check --report", ["a.log", "b.log"], log),
        ("suite --junit", ["a.toml", "b.toml"], design),
        ("review --markdown", ["a.toml", "b.toml"], design),
    ];
    for (command, files, content) in cases {
        files.iter().for_each(|file| fs::write(dir.join(file), content).unwrap());
        let ran = run_in(&dir, &format!("{command} {}", files.join(" ")));
        assert_eq!((ran.code, &*ran.stdout), (2, ""), "{command}: {}", ran.stderr);
        for expected in [files[0], "does not recognise as its own", "name another file after --"] {
            assert!(ran.stderr.contains(expected), "{command}: {}", ran.stderr);
        }
        assert_eq!(fs::read_to_string(dir.join(files[0])).unwrap(), content, "{command}");
    }
}

const HOLDS: &str = "owner,start,end\na,2026-03-02T09:00:00Z,2026-03-02T09:00:05Z\n";

/// A command that ends with an output flag, its file, and a file of that format from another writer.
const FORMATS: &[(&str, &str, &str)] = &[
    ("check holds.csv --json", "a.json", r#"{"schema": "orders/1", "tool": "fencepost.check/1"}"#),
    (
        "check holds.csv --report",
        "a.html",
        "<!doctype html>\n<p>Notes</p>\n<footer><p>Fencepost 0.1</p></footer>",
    ),
    ("check holds.csv --export", "a.jsonl", "{\"process\":1,\"type\":\"invoke\",\"f\":\"acquire\"}\n"),
    ("check holds.csv --export", "a.edn", "{:process 1, :type :invoke, :f :acquire, :value nil}\n"),
    (
        "hunt --lock redis --seeds 1 --junit",
        "a.xml",
        "<?xml version=\"1.0\"?>\n<testsuites name=\"fencepost tests\" />",
    ),
    (
        "scenario calm --lock redis --seeds 1 --vary lease=5s,6s --csv",
        "a.csv",
        "lease,lock,fence\n5s,redis,off\n",
    ),
    ("replay calm --seed 0 --svg", "a.svg", "<svg class=\"picture wide\" viewBox=\"0 0 1 1\"></svg>"),
    ("replay calm --seed 0 --trace", "a.trace", "{\"at_ns\":1,\"kind\":\"timer\"}\n"),
    ("replay calm --seed 0 --perfetto", "a.perfetto", r#"{"displayTimeUnit":"ms","traceEvents":[]}"#),
    ("review --lock redis --symptom two-holders --markdown", "a.md", "## Audit of our locks\n\n**Draft**\n"),
];

/// Returns the name and the text of each file in a directory.
fn contents(dir: &Path) -> Vec<(String, String)> {
    let read = |name: String| (name.clone(), fs::read_to_string(dir.join(name)).unwrap());
    names_in(dir).into_iter().map(read).collect()
}

/// Asserts that a command, which ends with an output flag, refuses a file with this text.
#[track_caller]
fn assert_kept(dir: &Path, command: &str, name: &str, text: &str, cause: &str) {
    fs::write(dir.join(name), text).unwrap();
    let ran = run_in(dir, &format!("{command} {name}"));
    assert_eq!((ran.code, &*ran.stdout), (2, ""), "{command}: {}", ran.stderr);
    assert!(ran.stderr.contains(name) && ran.stderr.contains(cause), "{command}: {}", ran.stderr);
    assert_eq!(fs::read_to_string(dir.join(name)).unwrap(), text, "{command}");
}

/// Asserts that a command, which ends with an output flag, replaces a file with this text. Returns the new text.
#[track_caller]
fn assert_replaced(dir: &Path, command: &str, name: &str, text: &str) -> String {
    let file = dir.join(name);
    fs::write(&file, text).unwrap();
    let before = fs::metadata(&file).unwrap().ino();
    let ran = run_in(dir, &format!("{command} {name}"));
    assert_ne!(fs::metadata(&file).unwrap().ino(), before, "{command}: {}", ran.stderr);
    fs::read_to_string(file).unwrap()
}

#[test]
fn each_flag_replaces_only_an_empty_file_or_its_own_kind_of_document() {
    let dir = scratch("kinds");
    fs::write(dir.join("holds.csv"), HOLDS).unwrap();
    let own =
        Vec::from_iter(FORMATS.iter().map(|(command, name, _)| assert_replaced(&dir, command, name, "")));
    for ((command, name, foreign), text) in FORMATS.iter().zip(&own) {
        assert_replaced(&dir, command, name, &text.replace('\n', "\r\n"));
        let others = FORMATS.iter().zip(&own).filter(|((other, ..), _)| other != command);
        for other in others.map(|(_, text)| text.as_str()).chain([*foreign]) {
            assert_kept(&dir, command, name, other, "does not recognise as its own");
        }
        if command.ends_with("--export") || command.ends_with("--markdown") {
            assert_kept(&dir, command, name, &format!("{text}{foreign}"), "was edited");
        }
    }
    let run = include_str!("../../released/dd15b93/gc-pause-redis-write-ledger-2/run.json");
    assert_kept(&dir, "check holds.csv --json", "a.json", run, "does not recognise as its own");
}

#[test]
fn outputs_without_a_checksum_are_recognised() {
    let dir = scratch("unsealed");
    fs::write(dir.join("holds.csv"), HOLDS).unwrap();
    let export = include_str!("../../released/88e8ccf/exported.jsonl");
    assert_replaced(&dir, "check holds.csv --export", "a.jsonl", export);
    assert_replaced(
        &dir,
        "check holds.csv --json",
        "a.json",
        include_str!("../../released/7fe7864/hunt-1.json"),
    );
    let command = "review --lock redis --symptom two-holders --markdown";
    let audit = include_str!("../../../audit/tests/checks/snapshots/checks__audit__audit_markdown.snap");
    assert_replaced(&dir, command, "a.md", &audit[audit.find("## ").unwrap()..]);
    assert_replaced(&dir, command, "a.md", &run_in(&dir, &format!("{command} -")).stdout);
}

#[test]
fn a_saved_run_is_replaced_unless_it_was_edited() {
    let dir = scratch("saved-again");
    let save = "scenario gc-pause --lock redis --fence off --workload ledger --seed 3 --save .";
    let run = dir.join("gc-pause-redis-off-ledger-3");
    run_in(&dir, &format!("{save} --set pause=20s"));
    fs::write(run.join("notes"), "mine").unwrap();
    let other = contents(&run);
    assert!(run_in(&dir, save).stderr.contains("saved ./gc-pause"));
    let saved = contents(&run);
    assert!(saved != other && saved[1] == other[1]);

    let description: serde_json::Value = serde_json::from_str(&saved[2].1).unwrap();
    let (mut shorter, mut without_digest) = (description.clone(), description);
    shorter["faults"][0]["lasts_ns"] = 9_000_000_000_u64.into();
    without_digest.as_object_mut().unwrap().remove("digest");
    for (name, text) in [
        ("run.json", shorter.to_string()),
        ("run.json", without_digest.to_string()),
        ("run.json", "{}".to_owned()),
        ("history.jsonl", saved[0].1.replacen("\"token\":1", "\"token\":7", 1)),
    ] {
        fs::write(run.join(name), text).unwrap();
        let (before, ran) = (contents(&run), run_in(&dir, save));
        assert!(ran.code == 0 && ran.stderr.contains("kept ./gc-pause"), "{}", ran.stderr);
        assert_eq!(contents(&run), before);
        // The other file is what an interruption can leave.
        fs::remove_file(run.join(name)).unwrap();
        run_in(&dir, save);
        assert_eq!(contents(&run), saved);
    }
}

#[test]
fn a_diagnosis_keeps_a_saved_file_that_it_did_not_write() {
    let dir = scratch("saved-causes-kept");
    let diagnose = "review --lock redis --symptom two-holders --save .";
    run_in(&dir, diagnose);
    let (name, _) = &contents(&dir)[0];
    fs::write(dir.join(name), run_in(&dir, "scenario calm --print").stdout).unwrap();
    let (before, ran) = (contents(&dir), run_in(&dir, diagnose));
    assert!(ran.code == 1 && ran.stderr.contains(&format!("kept ./{name}")), "{}", ran.stderr);
    assert_eq!(contents(&dir), before);
}

#[test]
fn an_output_can_be_in_the_new_directory_of_save() {
    let dir = scratch("beside-saved");
    let ran = run_in(&dir, "scenario calm --lock redis --seeds 1 --save new --json new/out.json");
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert_document(&fs::read_to_string(dir.join("new/out.json")).unwrap());
}

#[test]
fn any_document_on_stdout_replaces_the_text() {
    for line in ["scenario calm --lock redis --seeds 1 --report -", "replay calm --seed 0 --svg -"] {
        let ran = run_in(Path::new("."), line);
        assert!(
            ran.stdout.starts_with('<') && ran.stdout.trim_end().ends_with('>'),
            "{line}: {}",
            ran.stderr
        );
    }
}

/// Runs `mknod`. Returns `None` if that fails, as it does without permission.
#[cfg(target_os = "linux")]
fn make_node(path: &Path, kind: &[&str]) -> Option<()> {
    let made = Command::new("mknod").arg(path).args(kind).output().ok()?;
    made.status.success().then_some(())
}
