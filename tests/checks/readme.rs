//! Runs the commands in README and the guide, and checks the documentation's sample output, timeline and links.
//!
//! `UPDATE_README=1` rewrites the output. CONTRIBUTING.md describes the markup.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs};

use crate::support::{Ran, fencepost, names_in, scratch, shell};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const README: &str = include_str!("../../README.md");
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

    fn run(&self, dir: &Path) -> String {
        // The program suggests `cargo run` in its output only if it starts in the checkout, by its path.
        let ran = match self.line.strip_prefix(CARGO_RUN) {
            Some(arguments) => fencepost(&Vec::from_iter(arguments.split(' '))),
            None => Ran::of(shell(&self.line).current_dir(dir).output().unwrap()),
        };
        assert_eq!(ran.code, self.code, "{}\n{}{}", self.line, ran.stdout, ran.stderr);
        ran.stdout
    }
}

/// Returns the lines of a page's `sh` blocks and its inline `fencepost` commands, in order. A line states an exit code
/// other than 0 in a comment.
fn examples(text: &str) -> Vec<Example> {
    let one_line = |command: &str| Vec::from_iter(command.split_whitespace()).join(" ");
    let mut examples = Vec::new();
    for (index, part) in text.split("```").enumerate() {
        if index % 2 == 0 {
            let spans = part.split('`').skip(1).step_by(2).map(one_line);
            for line in spans.filter(|span| span.starts_with("fencepost ") || span.starts_with(CARGO_RUN)) {
                examples.push(Example { code: 0, line });
            }
        } else if let Some(script) = part.strip_prefix("sh\n") {
            for line in script.replace("\\\n", "").lines() {
                let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
                let code = comment.strip_prefix("exits with ").map_or(0, |code| code.parse().unwrap());
                examples.push(Example { line: one_line(command), code });
            }
        } else {
            assert!(
                part.starts_with("text\n") || !part.contains("fencepost "),
                "no test runs this block: {part}"
            );
        }
    }
    examples.retain(|example| !SETUP.iter().any(|setup| example.line.starts_with(setup)));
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

fn read(page: impl AsRef<Path>) -> String {
    let _guard = PAGES.lock().unwrap();
    fs::read_to_string(Path::new(ROOT).join(page)).expect("the page is there")
}

fn printed(arguments: &str) -> String {
    Example { line: format!("{CARGO_RUN}{arguments}"), code: 0 }.run(Path::new(ROOT))
}

/// Runs one tier of the commands in README and the guide. Each page starts in a directory with only `examples/`.
fn run_examples(tier: Tier) {
    let guide = names_in(&Path::new(ROOT).join("docs/guide"));
    let mut count = 0;
    for page in guide.iter().map(|name| format!("docs/guide/{name}")).chain(["README.md".to_owned()]) {
        let text = read(&page);
        let (examples, blocks) = (examples(&text), blocks(&text));
        assert_eq!(blocks.len(), text.matches("```text").count(), "{page}: a text block has no mark");
        for block in &blocks {
            let is_shown = examples.iter().any(|example| example.arguments() == block.arguments);
            assert!(is_shown, "{page} does not show the command `{}`", block.arguments);
        }
        let dir = scratch(&format!("readme-{}", tier as u8));
        assert!(
            Command::new("cp")
                .arg("-R")
                .arg(Path::new(ROOT).join("examples"))
                .arg(&dir)
                .status()
                .unwrap()
                .success()
        );
        for example in examples.iter().filter(|example| example.tier(&page) == tier) {
            let output = example.run(&dir);
            for block in blocks.iter().filter(|block| block.arguments == example.arguments()) {
                block.check(&page, &output, tier);
            }
            count += 1;
        }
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
fn reference_shows_what_the_program_prints() {
    let page = "docs/matrix.md";
    let text = read(page);
    assert_eq!(blocks(&text).len(), 1);
    blocks(&text).iter().for_each(|block| block.check(page, &printed(block.arguments), Tier::Quick));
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

/// Returns the anchors of a page's headings.
fn anchors(page: &str) -> Vec<String> {
    let headings = page.lines().filter_map(|line| line.strip_prefix('#'));
    let anchor = |heading: &str| {
        let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
        let text: String = heading.trim_start_matches('#').trim().chars().filter(kept).collect();
        text.to_lowercase().replace(' ', "-")
    };
    headings.map(anchor).collect()
}

fn pages_in(dir: &Path) -> Vec<PathBuf> {
    names_in(dir).iter().filter(|name| name.ends_with(".md")).map(|name| dir.join(name)).collect()
}

fn pages_below(dir: &Path) -> Vec<PathBuf> {
    let subdirectories = names_in(dir).into_iter().map(|name| dir.join(name)).filter(|path| path.is_dir());
    subdirectories.flat_map(|path| pages_below(&path)).chain(pages_in(dir)).collect()
}

/// mdBook silently omits a page that its summary does not list.
#[test]
fn the_book_lists_every_page() {
    let (docs, summary) = (Path::new(ROOT).join("docs"), read("docs/SUMMARY.md"));
    for path in pages_below(&docs).iter().filter(|path| !path.ends_with("SUMMARY.md")) {
        let page = path.strip_prefix(&docs).unwrap().display();
        assert!(summary.contains(&format!("]({page})")), "add {page} to docs/SUMMARY.md");
    }
}

#[test]
fn links_between_documents_resolve() {
    let root = Path::new(ROOT);
    let mut seen = 0;
    for path in [pages_in(root), pages_below(&root.join("docs"))].concat() {
        let page = path.display();
        let text = read(&path);
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.starts_with("http") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { path.clone() } else { path.with_file_name("").join(file) };
            assert!(target.exists(), "{page}: {link}");
            if !anchor.is_empty() {
                let target = read(&target);
                assert!(anchors(&target).iter().any(|it| it == anchor), "{page}: {link}");
            }
            seen += 1;
        }
    }
    assert!(seen >= 10, "{seen}");
}

/// Messages of the program, and of its releases, send users to these pages.
#[test]
fn the_pages_that_the_program_names_exist() {
    for page in "adapters custom-locks jobs libraries storage validation which-lock".split(' ') {
        assert!(read(format!("docs/{page}.md")).starts_with("# "), "{page}");
    }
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
