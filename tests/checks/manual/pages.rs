//! Checks that the documentation's pages are listed, and that its links resolve.

use std::path::{Path, PathBuf};

use crate::manual::readme::{ROOT, read};
use crate::support::names_in;

/// Returns the anchors of a page's headings.
fn anchors(page: &str) -> Vec<String> {
    let headings = page.lines().filter_map(|line| line.strip_prefix('#'));
    let anchor = |heading: &str| {
        let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
        let text: String = heading.trim_start_matches('#').trim().chars().filter(kept).collect();
        text.to_lowercase().replace(' ', "-")
    };
    let explicit = page.lines().filter_map(|line| line.strip_prefix("<a id=\"")?.split('"').next());
    headings.map(anchor).chain(explicit.map(str::to_owned)).collect()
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
                assert!(anchors(&target).iter().any(|defined| defined == anchor), "{page}: {link}");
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

/// The page shows the output of this file.
#[test]
fn the_page_on_scenario_files_quotes_its_example() {
    let block = format!("```toml\n{}```", read("examples/restart.toml"));
    assert!(read("docs/scenario-files.md").contains(&block), "copy examples/restart.toml into the page");
}
