//! Commands that are printed can be pasted, however the program was started.

#![cfg(unix)]
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

struct Ran {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

/// Runs a shell command in `dir`, with `dir` on the PATH as if the program were installed there.
fn shell(dir: &Path, line: &str) -> Ran {
    let mut shell = Command::new("sh");
    shell.env_remove("CARGO_MANIFEST_DIR").env_remove("CARGO_PKG_NAME");
    ran(&mut shell, dir, line)
}

/// Runs a shell command with the environment that Cargo sets for `package`.
fn shell_of_cargo(dir: &Path, package: &str, line: &str) -> Ran {
    let mut shell = Command::new("sh");
    shell.env("CARGO_MANIFEST_DIR", env!("CARGO_MANIFEST_DIR")).env("CARGO_PKG_NAME", package);
    ran(&mut shell, dir, line)
}

fn ran(shell: &mut Command, dir: &Path, line: &str) -> Ran {
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    let shell = shell.args(["-c", line]).current_dir(dir).env("PATH", path).env("COLUMNS", "80");
    let output = shell.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ran { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// Links the program into a directory whose path contains a space.
fn installed(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hints of").join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_fencepost"), dir.join("fencepost")).unwrap();
    dir
}

const ONE_ROW: &str = "scenario gc-pause --seed 0 --lock redis --fence off --workload ledger --verbose";

/// Returns the first replay command in `text`.
fn hint(text: &str) -> &str {
    text.lines().find(|line| line.contains(" replay ")).expect("a command to paste").trim()
}

#[test]
fn replay_hints_use_the_invoked_name() {
    let dir = installed("names");
    let absolute = format!("'{}/fencepost'", dir.display());
    for name in ["fencepost", "./fencepost", &absolute] {
        let output = shell(&dir, &format!("{name} {ONE_ROW}"));
        let command = hint(&output.stdout);
        assert!(command.starts_with(&format!("{name} replay gc-pause --seed 0 ")), "{command}");
        let pasted = shell(&dir, command);
        assert_eq!(pasted.code, Some(0), "{command}: {}", pasted.stderr);

        let json = shell(&dir, &format!("{name} {ONE_ROW} --json -"));
        let document: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
        assert_eq!(document["rows"][0]["reproduce"], command);
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_reports_to_share_do_not_contain_the_path_of_the_program() {
    let dir = installed("shared");
    let path = format!("{}/fencepost", dir.display());
    for command in [
        &format!("{ONE_ROW} --report a.out"),
        "scenario gc-pause --lock redis --seeds 2 --vary pause=15s,20s --report a.out",
        "review --lock redis --fence version --report a.out --markdown b.out",
        "review --lock redis --symptom two-holders --report a.out --markdown b.out",
        "matrix --lock redis --seeds 2 --report a.out",
    ] {
        let reports = shell(&dir, &format!("rm -f *.out; '{path}' {command} >/dev/null; cat *.out")).stdout;
        assert!(reports.contains(">fencepost ") && !reports.contains(&path), "{command}");
    }
}

#[test]
fn introduction_suite_and_errors_use_the_invoked_name() {
    let dir = installed("screens");
    let first = shell(&dir, "./fencepost").stdout;
    for line in ["  ./fencepost scenario gc-pause\n", "`./fencepost list`", "`./fencepost help`"] {
        assert!(first.contains(line), "{line:?} is missing in\n{first}");
    }
    let error = shell(&dir, "./fencepost scenario gc-pauze").stderr;
    assert!(error.contains("`./fencepost list scenarios` shows all"), "{error}");
    let wrong = "./fencepost scenario calm --print | sed 's/^seeds = .*/seeds = 3/' > wrong.toml; \
                 printf '[[expect]]\nlock = \"none\"\ndouble_holders = 0\n' >> wrong.toml; \
                 ./fencepost suite wrong.toml";
    let suite = shell(&dir, wrong);
    assert_eq!(suite.code, Some(1), "{}{}", suite.stdout, suite.stderr);
    assert!(hint(&suite.stdout).starts_with("./fencepost replay wrong.toml "), "{}", suite.stdout);
}

#[test]
fn cargo_run_is_named_only_where_it_would_work() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let program = env!("CARGO_BIN_EXE_fencepost");
    let built = format!("'{program}' {ONE_ROW}");
    let begins = |ran: &Ran, name: &str| {
        let command = hint(&ran.stdout);
        assert!(command.starts_with(&format!("{name} replay ")), "{name}: {command}");
    };
    begins(&shell_of_cargo(here, "fencepost", &built), "cargo run --");
    begins(&shell_of_cargo(here, "another", &built), program);
    begins(&shell_of_cargo(&here.join("sim"), "fencepost", &built), program);
    begins(&shell(here, &built), program);
    let dir = installed("cargo");
    let elsewhere = format!("cd '{}'; '{}/fencepost' {ONE_ROW}", here.display(), dir.display());
    begins(&shell_of_cargo(here, "fencepost", &elsewhere), &format!("'{}/fencepost'", dir.display()));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_scenario_from_stdin_is_run_replayed_and_hinted_as_such() {
    let dir = installed("stdin");
    shell(&dir, "fencepost scenario gc-pause --print > mine.toml");
    let rest = "--seed 0 --lock redis --fence off --workload ledger";
    for before in ["<mine.toml", "cat mine.toml |"] {
        let line = format!("{before} fencepost scenario - {rest} --verbose");
        let output = shell(&dir, &line);
        assert_eq!(output.code, Some(0), "{line}: {}", output.stderr);
        let command = hint(&output.stdout);
        assert_eq!(command, format!("fencepost replay - {rest} < FILE"));
        let words = output.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            words.contains("the scenario came from stdin: put the name of its file in place of FILE"),
            "{words}"
        );
        let pasted = shell(&dir, &command.replace("FILE", "mine.toml"));
        assert_eq!(pasted.code, Some(0), "{}", pasted.stderr);
        assert!(pasted.stdout.starts_with("stdin, seed 0: lock redis"), "{}", pasted.stdout);
    }
    let named = shell(&dir, &format!("cat mine.toml | fencepost scenario /dev/stdin {rest} --verbose"));
    assert_eq!(hint(&named.stdout), format!("fencepost replay - {rest} < FILE"), "a pipe with a name");
    let broken = shell(&dir, "echo 'lokcs = 1' | fencepost scenario -");
    assert_eq!(broken.code, Some(2));
    assert!(!broken.stderr.contains("there is no scenario `-`"), "{}", broken.stderr);
    let suite = shell(&dir, "fencepost scenario calm --print --lock redis | fencepost suite -");
    assert!(suite.stdout.contains("  stdin "), "{}{}", suite.stdout, suite.stderr);
}
