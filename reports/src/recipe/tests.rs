//! The recipes agree with `Storage::fences`, with their files and with `docs/storage.md`.
//!
//! `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-reports --lib recipe` regenerates the code on the page.

use std::path::{Path, PathBuf};
use std::{env, fs};

use super::*;

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

fn recipes(storage: Storage) -> Vec<Recipe> {
    let fences = storage.fences().iter().map(|&fence| Recipe::fence(storage, fence).unwrap());
    fences
        .chain([true, false].into_iter().filter_map(|is_row_lock| Recipe::lock(storage, is_row_lock)))
        .collect()
}

fn markdown(recipe: &Recipe) -> String {
    crate::render::markdown::render(
        &[vec![Block::Title(recipe.title.clone())], recipe.document()].concat(),
        1,
    )
}

#[test]
fn exactly_the_offered_fences_have_a_recipe() {
    for &storage in Storage::ALL {
        for fence in FenceMode::ALL {
            let is_offered = storage.fences().contains(&fence);
            assert_eq!(Recipe::fence(storage, fence).is_some(), is_offered, "{storage:?} {fence:?}");
        }
    }
}

/// The tests on real servers execute the files, so a recipe must show those and nothing else.
#[test]
fn the_code_of_each_storage_is_its_directory() {
    for &storage in Storage::ALL {
        let steps = recipes(storage).into_iter().flat_map(|recipe| recipe.steps);
        let mut shown: Vec<String> = steps.filter_map(|step| Some(step.code?.text.to_owned())).collect();
        let directory = fs::read_dir(path("recipes").join(storage.name())).unwrap();
        let mut files: Vec<_> =
            directory.map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap()).collect();
        // One file's text can be a part of another's.
        files.sort_by_key(|file| std::cmp::Reverse(file.len()));
        for file in files {
            assert!(file.lines().all(|line| line.len() < 80), "too wide: {file}");
            assert!(shown.iter().any(|code| code.contains(file.trim_end())), "not shown: {file}");
            shown.iter_mut().for_each(|code| *code = code.replace(file.trim_end(), ""));
        }
        assert_eq!(shown.concat().trim(), "");
    }
}

#[test]
fn only_postgres_mysql_and_redis_claim_a_real_server() {
    for &storage in Storage::ALL {
        for recipe in recipes(storage) {
            let is_run = matches!(storage, Storage::Postgres | Storage::Mysql | Storage::Redis);
            assert_eq!(recipe.evidence.contains("on a real"), is_run, "{}", recipe.title);
        }
    }
}

#[test]
fn every_recipe_limits_its_retries_and_recognises_a_missing_account() {
    for recipe in Storage::ALL.iter().flat_map(|&storage| recipes(storage)) {
        let text = markdown(&recipe);
        assert!(
            text.contains("after 5 tries")
                && text.replace("that does", "does").contains("account does not exist"),
            "{text}"
        );
    }
}

#[test]
fn prose_needs_no_escaping_in_markdown() {
    for recipe in Storage::ALL.iter().flat_map(|&storage| recipes(storage)) {
        let steps = recipe.steps.iter().map(|step| &*step.text);
        for text in steps.chain([&*recipe.title, recipe.change, recipe.evidence]) {
            assert!(!text.contains(['`', '*', '<', '[', '\\', '\n']) && !text.contains(" _"), "{text}");
        }
    }
}

/// The files of `recipes/postgres` in each SQL block of the page.
const SQL_BLOCKS: &[&[&str]] = &[
    &["debits"],
    &["version-schema", "version-read", "version-write"],
    &["token-schema"],
    &["token-read"],
    &["token-write"],
    &["key-write"],
    &["row-lock-read"],
    &["advisory-lock-read"],
    &["lock-write"],
];

fn with_current_sql(page: &str) -> String {
    const OPENING: &str = "```sql\n";
    let read = |name: &&str| fs::read_to_string(path(&format!("recipes/postgres/{name}.sql"))).unwrap();
    let mut parts: Vec<String> = page.split(OPENING).map(str::to_owned).collect();
    assert_eq!(parts.len() - 1, SQL_BLOCKS.len(), "SQL_BLOCKS must list every block");
    for (part, names) in parts[1..].iter_mut().zip(SQL_BLOCKS) {
        let end = part.find("```").unwrap();
        part.replace_range(..end, &Vec::from_iter(names.iter().map(read)).join("\n"));
    }
    parts.join(OPENING)
}

#[test]
fn the_page_shows_or_links_the_code_of_every_recipe() {
    let page = fs::read_to_string(path("../docs/storage.md")).unwrap();
    let current = with_current_sql(&page);
    if env::var_os("FENCEPOST_WRITE_DOCS").is_some() {
        fs::write(path("../docs/storage.md"), &current).unwrap();
    } else {
        assert!(page == current, "run `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-reports --lib recipe`");
    }
    for &storage in Storage::ALL {
        for file in fs::read_dir(path("recipes").join(storage.name())).unwrap() {
            let name = format!("recipes/{}/{}", storage.name(), file.unwrap().file_name().to_string_lossy());
            let expected = match storage {
                Storage::Postgres => fs::read_to_string(path(&name)).unwrap(),
                _ => format!("](../reports/{name})"),
            };
            assert!(current.contains(&expected), "docs/storage.md lacks {name}");
        }
    }
}
