//! Checks the documentation's sample output, timeline and links.

use std::env;
use std::path::Path;
use std::process::Command;

const README: &str = include_str!("../README.md");
const MARK: &str = "<!-- output of: ";

/// Returns the command and the text of each output block in a page.
fn blocks(page: &str) -> Vec<(&str, &str)> {
    let mut blocks = Vec::new();
    for part in page.split(MARK).skip(1) {
        let (command, rest) = part.split_once(" -->\n```text\n").expect("a mark is followed by a text block");
        let (text, _) = rest.split_once("```").expect("a block ends");
        blocks.push((command, text));
    }
    blocks
}

fn printed(command: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
        .args(command.split(' '))
        .env("COLUMNS", "80")
        .output()
        .expect("the program runs");
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn readme_shows_what_the_program_prints() {
    for (page, count) in [("README.md", 1), ("docs/results.md", 4)] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(page);
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(blocks(&text).len(), count);
        let mut updated = text.clone();
        for (command, shown) in blocks(&text) {
            if env::var_os("UPDATE_README").is_some() {
                updated = updated.replace(shown, &printed(command));
                std::fs::write(&path, &updated).unwrap();
            } else {
                assert_eq!(shown, printed(command), "{page}: set UPDATE_README=1 to update `{command}`");
            }
        }
    }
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

#[test]
fn links_between_documents_resolve() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut seen = 0;
    let files =
        [root.to_owned(), root.join("docs")].into_iter().flat_map(|it| std::fs::read_dir(it).unwrap());
    for path in files.map(|it| it.unwrap().path()).filter(|it| it.extension().is_some_and(|it| it == "md")) {
        let page = path.display();
        let text = std::fs::read_to_string(&path).expect("the page is there");
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.starts_with("http") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { path.clone() } else { path.with_file_name("").join(file) };
            assert!(target.exists(), "{page}: {link}");
            if !anchor.is_empty() {
                let target = std::fs::read_to_string(&target).expect("a page");
                assert!(anchors(&target).iter().any(|it| it == anchor), "{page}: {link}");
            }
            seen += 1;
        }
    }
    assert!(seen >= 10, "{seen}");
}

#[test]
fn readme_timeline_is_up_to_date() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/images/gc-pause.svg");
    let new = Path::new(env!("CARGO_TARGET_TMPDIR")).join("gc-pause.svg");
    let command = "replay gc-pause --seed 2 --lock redis --fence write --workload ledger --quiet --svg";
    printed(&format!("{command} {}", new.display()));
    let drawn = std::fs::read_to_string(new).expect("it is written");
    if env::var_os("UPDATE_README").is_some() {
        std::fs::write(&file, &drawn).expect("it can be written");
    }
    let shown = std::fs::read_to_string(file).expect("it is there");
    assert!(shown == drawn, "docs/images/gc-pause.svg: set UPDATE_README=1 to regenerate it");
}
