//! Runs the commands in README and the manual, and checks their sample output and the guide's timeline.
//!
//! `UPDATE_README=1` rewrites the output. CONTRIBUTING.md describes the markup.

use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs};

use crate::support::{Ran, fencepost, names_in, scratch, shell};

pub const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const README: &str = include_str!("../../../README.md");
const MARK: &str = "<!-- output of: ";
const BLOCK_START: &str = " -->\n```text\n";
const CARGO_RUN: &str = "cargo run -- ";

/// The only commands that are not run. They build or install software, which `.ci/run` and `.ci/full` cover.
const SETUP: [&str; 7] = [
    "cargo install ",
    "cargo test ",
    "web/build",
    "sudo apt-get install ",
    "npm install ",
    "pip install ",
    "python3 -m venv ",
];

/// Guards the pages, because several tests update different blocks of the same one.
static PAGES: Mutex<()> = Mutex::new(());

/// The test that runs a command.
#[derive(Clone, Copy, PartialEq)]
enum Tier {
    Quick,
    Slow,
    Exhaustive,
    RealServers,
}

/// A shell command on a page, and its expected exit code.
#[derive(Debug, PartialEq)]
struct Example {
    line: String,
    code: i32,
}

impl Example {
    /// Returns the command as a mark names it.
    fn arguments(&self) -> &str {
        self.line.trim_start_matches("fencepost ").trim_start_matches(CARGO_RUN)
    }

    fn tier(&self, page: &str) -> Tier {
        match self.arguments().split(' ').next() {
            Some("audit" | "live") => Tier::RealServers,
            Some("review") if page == "README.md" => Tier::Exhaustive,
            // The commands on one page of the guide can depend on each other's files.
            _ if page == "README.md" => Tier::Quick,
            _ => Tier::Slow,
        }
    }

    /// Returns the command's output, or its error message if it is expected to exit with 2.
    fn run(&self, dir: &Path) -> String {
        // The program suggests `cargo run` in its output only if it starts in the checkout, by its path.
        let ran = match self.line.strip_prefix(CARGO_RUN) {
            Some(arguments) => fencepost(&Vec::from_iter(arguments.split(' '))),
            None => Ran::of(shell(&self.line).current_dir(dir).output().unwrap()),
        };
        assert_eq!(ran.code, self.code, "{}\n{}{}", self.line, ran.stdout, ran.stderr);
        if self.code == 2 { ran.stderr } else { ran.stdout }
    }
}

fn one_line(command: &str) -> String {
    Vec::from_iter(command.split_whitespace()).join(" ")
}

/// Returns the lines of an `sh` block. A line states an exit code other than 0 in a comment.
fn commands(script: &str) -> Vec<Example> {
    let mut commands = Vec::new();
    for line in script.replace("\\\n", "").lines() {
        let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
        let code = comment.strip_prefix("exits with ").map_or(0, |code| code.parse().unwrap());
        commands.push(Example { line: one_line(command), code });
    }
    commands.retain(|command| !SETUP.iter().any(|setup| command.line.starts_with(setup)));
    commands
}

/// Returns the lines of a page's `sh` blocks and its inline `fencepost` commands, in order.
fn examples(text: &str) -> Vec<Example> {
    let mut examples = Vec::new();
    for (index, part) in text.split("```").enumerate() {
        if index % 2 == 0 {
            let spans = part.split('`').skip(1).step_by(2).map(one_line);
            for line in spans.filter(|span| span.starts_with("fencepost ") || span.starts_with(CARGO_RUN)) {
                examples.push(Example { code: 0, line });
            }
        } else if let Some(script) = part.strip_prefix("sh\n") {
            examples.extend(commands(script));
        } else {
            assert!(
                part.starts_with("text\n") || !part.contains("fencepost "),
                "no test runs this block: {part}"
            );
        }
    }
    examples
}

/// A block of sample output.
struct Block<'a> {
    mark: &'a str,
    arguments: &'a str,
    /// The shell command that selects the excerpt.
    filter: &'a str,
    shown: &'a str,
}

impl Block<'_> {
    /// Compares the block with the output of its command, or updates it.
    fn check(&self, page: &str, output: &str, tier: Tier) {
        let mut filter = shell(&format!("printf %s \"$OUTPUT\" | {}", self.filter));
        let ran = Ran::of(filter.env("OUTPUT", output).output().unwrap());
        assert!(
            ran.code == 0 && !ran.stdout.is_empty(),
            "{page}: `{}` selects nothing in\n{output}{}",
            self.mark,
            ran.stderr
        );
        let excerpt = format!("{}\n", ran.stdout.trim_end());
        let comparable = if tier == Tier::RealServers { without_numbers } else { str::to_owned };
        if comparable(self.shown) == comparable(&excerpt) {
            return;
        }
        assert!(
            env::var_os("UPDATE_README").is_some(),
            "{page}: set UPDATE_README=1 to update `{}` from\n{}\nto\n{excerpt}",
            self.mark,
            self.shown
        );
        let block = |text| format!("{MARK}{}{BLOCK_START}{text}```", self.mark);
        let path = Path::new(ROOT).join(page);
        let _guard = PAGES.lock().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        fs::write(path, text.replace(&block(self.shown), &block(&excerpt))).unwrap();
    }
}

/// Removes what varies between real runs: the digits of times and versions, and the line breaks that they move.
fn without_numbers(text: &str) -> String {
    text.replace(|c: char| c.is_ascii_digit() || c.is_whitespace(), "")
}

fn blocks(text: &str) -> Vec<Block<'_>> {
    let mut blocks = Vec::new();
    for part in text.split(MARK).skip(1) {
        let (mark, rest) = part.split_once(BLOCK_START).expect("a mark is followed by a text block");
        let (arguments, filter) = mark.split_once(" | ").unwrap_or((mark, "cat"));
        let (shown, _) = rest.split_once("```").expect("a block ends");
        blocks.push(Block { mark, arguments, filter, shown });
    }
    blocks
}

pub fn read(page: impl AsRef<Path>) -> String {
    let _guard = PAGES.lock().unwrap();
    fs::read_to_string(Path::new(ROOT).join(page)).expect("the page is there")
}

fn printed(arguments: &str) -> String {
    Example { line: format!("{CARGO_RUN}{arguments}"), code: 0 }.run(Path::new(ROOT))
}

/// Returns each `sh` block up to its last command whose output is shown. The rest of a reference page is not run,
/// because it holds synopses and placeholders.
fn samples(text: &str) -> Vec<Vec<Example>> {
    let blocks = blocks(text);
    let has_block = |example: &Example| blocks.iter().any(|block| block.arguments == example.arguments());
    let mut samples = Vec::new();
    for script in text.split("```").skip(1).step_by(2).filter_map(|part| part.strip_prefix("sh\n")) {
        let mut sample = commands(script);
        if let Some(last) = sample.iter().rposition(has_block) {
            sample.truncate(last + 1);
            samples.push(sample);
        }
    }
    samples
}

fn assert_commands_are_shown(page: &str, text: &str, examples: &[&Example]) {
    for block in blocks(text) {
        let is_shown = examples.iter().any(|example| example.arguments() == block.arguments);
        assert!(is_shown, "{page} does not show the command `{}`", block.arguments);
    }
}

/// Runs a page's commands in a new directory with only `examples/`, and checks the blocks that show their output.
fn run_page(page: &str, text: &str, examples: &[&Example], tier: Tier) {
    if examples.is_empty() {
        return;
    }
    let dir = scratch(&format!("readme-{}-{}", tier as u8, page.replace('/', "-")));
    let copied = Command::new("cp").arg("-R").arg(Path::new(ROOT).join("examples")).arg(&dir).status();
    assert!(copied.unwrap().success());
    let blocks = blocks(text);
    for example in examples {
        let output = example.run(&dir);
        for block in blocks.iter().filter(|block| block.arguments == example.arguments()) {
            block.check(page, &output, tier);
        }
    }
}

/// Runs one tier of the commands in README and the guide.
fn run_examples(tier: Tier) {
    let guide = names_in(&Path::new(ROOT).join("docs/guide"));
    let mut count = 0;
    for page in guide.iter().map(|name| format!("docs/guide/{name}")).chain(["README.md".to_owned()]) {
        let text = read(&page);
        assert_eq!(blocks(&text).len(), text.matches("```text").count(), "{page}: a text block has no mark");
        let examples = examples(&text);
        assert_commands_are_shown(&page, &text, &Vec::from_iter(&examples));
        let due = Vec::from_iter(examples.iter().filter(|example| example.tier(&page) == tier));
        run_page(&page, &text, &due, tier);
        count += due.len();
    }
    assert!(count > 0);
}

/// Runs one tier of the samples on the reference pages. The last command of a sample decides its tier.
fn run_samples(tier: Tier) {
    let names = names_in(&Path::new(ROOT).join("docs"));
    let mut count = 0;
    for page in names.iter().filter(|name| name.ends_with(".md")).map(|name| format!("docs/{name}")) {
        let text = read(&page);
        let samples = samples(&text);
        assert_commands_are_shown(&page, &text, &Vec::from_iter(samples.iter().flatten()));
        let due = samples.iter().filter(|sample| sample.last().is_some_and(|last| last.tier(&page) == tier));
        let due = Vec::from_iter(due.flatten());
        run_page(&page, &text, &due, tier);
        count += due.len();
    }
    assert!(count > 0);
}

#[test]
fn readme_shows_what_the_program_prints() {
    run_examples(Tier::Quick);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_guide_shows_what_the_program_prints() {
    run_examples(Tier::Slow);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_reviews_in_readme_exit_as_documented() {
    run_examples(Tier::Exhaustive);
}

#[test]
#[ignore = "needs Redis, PostgreSQL, redis-py, psycopg and npm's redis-lock"]
fn real_commands_print_what_is_shown() {
    run_examples(Tier::RealServers);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_reference_shows_what_the_program_prints() {
    run_samples(Tier::Slow);
}

#[test]
#[ignore = "needs Redis, PostgreSQL, redis-py and psycopg"]
fn real_commands_in_the_reference_print_what_is_shown() {
    run_samples(Tier::RealServers);
}

#[test]
fn a_sample_is_a_block_up_to_its_marked_command() {
    let text = "```sh\nfencepost review FILE\n```\n\
        ```sh\ntouch a\nfencepost check a  # exits with 2\nfencepost check FILE\n```\n\
        <!-- output of: check a | head -n 1 -->\n```text\nerror\n```\n";
    let expected = [("touch a", 0), ("fencepost check a", 2)];
    let expected = expected.map(|(line, code)| Example { line: line.to_owned(), code });
    assert_eq!(samples(text), vec![Vec::from(expected)]);
}

#[test]
fn commands_are_found_across_line_breaks() {
    let text = "Run `fencepost\nlist` or `suite`.\n```sh\npip install a\nfencepost hunt \\\n  -q  # exits with 2\n```\n";
    let expected = [("fencepost list", 0), ("fencepost hunt -q", 2)];
    assert_eq!(examples(text), expected.map(|(line, code)| Example { line: line.to_owned(), code }));
}

#[test]
fn readme_begins_with_the_command_and_the_tests() {
    let first_screen: Vec<&str> = README.lines().take(20).collect();
    assert!(first_screen.iter().any(|line| line.starts_with("cargo run -- scenario gc-pause")));
    assert!(first_screen.iter().any(|line| line.starts_with("cargo test --workspace")));
}

#[test]
fn guide_timeline_is_up_to_date() {
    let file = Path::new(ROOT).join("docs/images/gc-pause.svg");
    let new = Path::new(env!("CARGO_TARGET_TMPDIR")).join("gc-pause.svg");
    let command = "replay gc-pause --seed 2 --lock redis --fence write --workload ledger --quiet --svg";
    printed(&format!("{command} {}", new.display()));
    let drawn = fs::read_to_string(new).expect("it is written");
    if env::var_os("UPDATE_README").is_some() {
        fs::write(&file, &drawn).expect("it can be written");
    }
    let shown = fs::read_to_string(file).expect("it is there");
    assert!(shown == drawn, "docs/images/gc-pause.svg: set UPDATE_README=1 to regenerate it");
}
