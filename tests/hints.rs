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

/// A shell in a folder, with `fencepost` in its PATH, as somebody has it who installed the program.
fn shell(folder: &Path, line: &str) -> Ran {
    let mut shell = Command::new("sh");
    shell.env_remove("CARGO_MANIFEST_DIR").env_remove("CARGO_PKG_NAME");
    ran(&mut shell, folder, line)
}

/// A shell that Cargo started, for a package.
fn shell_of_cargo(folder: &Path, package: &str, line: &str) -> Ran {
    let mut shell = Command::new("sh");
    shell.env("CARGO_MANIFEST_DIR", env!("CARGO_MANIFEST_DIR")).env("CARGO_PKG_NAME", package);
    ran(&mut shell, folder, line)
}

fn ran(shell: &mut Command, folder: &Path, line: &str) -> Ran {
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let shell = shell.args(["-c", line]).current_dir(folder).env("PATH", path).env("COLUMNS", "80");
    let output = shell.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ran { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// A folder with a space in its name, and the program in it.
fn installed(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hints of").join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_fencepost"), folder.join("fencepost")).unwrap();
    folder
}

const ONE_ROW: &str = "scenario gc-pause --seed 0 --lock redis --fence off --workload ledger --verbose";

/// The command of a text that tells a run.
fn hint(text: &str) -> &str {
    text.lines().find(|line| line.contains(" replay ")).expect("a command to paste").trim()
}

#[test]
fn what_is_pasted_runs_under_the_name_that_was_typed() {
    let folder = installed("names");
    let absolute = format!("'{}/fencepost'", folder.display());
    for name in ["fencepost", "./fencepost", &absolute] {
        let told = shell(&folder, &format!("{name} {ONE_ROW}"));
        let command = hint(&told.stdout);
        assert!(command.starts_with(&format!("{name} replay gc-pause --seed 0 ")), "{command}");
        let pasted = shell(&folder, command);
        assert_eq!(pasted.code, Some(0), "{command}: {}", pasted.stderr);

        let json = shell(&folder, &format!("{name} {ONE_ROW} --json -"));
        let document: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
        assert_eq!(document["rows"][0]["reproduce"], command);
    }
}

#[test]
fn so_do_the_first_screen_the_suite_and_what_errors_advise() {
    let folder = installed("screens");
    let first = shell(&folder, "./fencepost").stdout;
    for line in [
        "  ./fencepost scenario gc-pause   what",
        "  ./fencepost list                what",
        "`./fencepost help`",
    ] {
        assert!(first.contains(line), "{line:?} is missing in\n{first}");
    }
    let error = shell(&folder, "./fencepost scenario gc-pauze").stderr;
    assert!(error.contains("`./fencepost list scenarios` shows all"), "{error}");
    let wrong = "./fencepost scenario calm --print | sed 's/^seeds = .*/seeds = 3/' > wrong.toml; \
                 printf '[[expect]]\nlock = \"none\"\ndouble_holders = 0\n' >> wrong.toml; \
                 ./fencepost suite wrong.toml";
    let suite = shell(&folder, wrong);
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
    let folder = installed("cargo");
    let elsewhere = format!("cd '{}'; '{}/fencepost' {ONE_ROW}", here.display(), folder.display());
    begins(&shell_of_cargo(here, "fencepost", &elsewhere), &format!("'{}/fencepost'", folder.display()));
}

#[test]
fn a_scenario_from_stdin_is_run_replayed_and_hinted_as_such() {
    let folder = installed("stdin");
    shell(&folder, "fencepost scenario gc-pause --print > mine.toml");
    let rest = "--seed 0 --lock redis --fence off --workload ledger";
    for before in ["<mine.toml", "cat mine.toml |"] {
        let line = format!("{before} fencepost scenario - {rest} --verbose");
        let told = shell(&folder, &line);
        assert_eq!(told.code, Some(0), "{line}: {}", told.stderr);
        let command = hint(&told.stdout);
        assert_eq!(command, format!("fencepost replay - {rest} < FILE"));
        let words = told.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            words.contains("the scenario came from stdin: put the name of its file in place of FILE"),
            "{words}"
        );
        let pasted = shell(&folder, &command.replace("FILE", "mine.toml"));
        assert_eq!(pasted.code, Some(0), "{}", pasted.stderr);
        assert!(pasted.stdout.starts_with("stdin, seed 0: lock redis"), "{}", pasted.stdout);
    }
    let named = shell(&folder, &format!("cat mine.toml | fencepost scenario /dev/stdin {rest} --verbose"));
    assert_eq!(hint(&named.stdout), format!("fencepost replay - {rest} < FILE"), "a pipe with a name");
    let broken = shell(&folder, "echo 'lokcs = 1' | fencepost scenario -");
    assert_eq!(broken.code, Some(2));
    assert!(!broken.stderr.contains("there is no scenario `-`"), "{}", broken.stderr);
    let suite = shell(&folder, "fencepost scenario calm --print --lock redis | fencepost suite -");
    assert!(suite.stdout.contains("  stdin "), "{}{}", suite.stdout, suite.stderr);
}
