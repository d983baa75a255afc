//! The recipes agree with `Storage::fences`, with their files and with `docs/storage.md`.
//!
//! `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-reports --lib recipe` regenerates the page.

use std::path::{Path, PathBuf};
use std::{env, fs};

use fencepost_models::catalogue;

use super::*;

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

fn recipes(storage: Storage) -> Vec<Recipe> {
    let fences = storage.fences().iter().map(|&fence| Recipe::fence(storage, fence).unwrap());
    let locks = ["postgres-for-update", "postgres-advisory-xact", "mysql-for-update"].into_iter();
    let locks = locks.filter(|name| name.starts_with(storage.name()));
    fences.chain(locks.map(|name| Recipe::lock(catalogue::lock(name).unwrap()).unwrap())).collect()
}

fn markdown(recipe: &Recipe, level: usize) -> String {
    crate::render::markdown::render(
        &[vec![Block::Title(recipe.title.clone())], recipe.document()].concat(),
        level,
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
        let mut files: Vec<_> = directory.map(|it| fs::read_to_string(it.unwrap().path()).unwrap()).collect();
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
        let text = markdown(&recipe, 1);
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

#[test]
fn the_page_shows_every_recipe() {
    const MARKER: &str = "<!-- recipes -->";
    let mut generated = "\n".to_owned();
    for &storage in Storage::ALL {
        generated += &format!("\n## Recipes for {}\n", storage.title());
        generated.extend(recipes(storage).iter().map(|recipe| format!("\n{}", markdown(recipe, 3))));
    }
    generated += "\n";
    let page = fs::read_to_string(path("../docs/storage.md")).unwrap();
    let mut parts: Vec<&str> = page.split(MARKER).collect();
    if env::var_os("FENCEPOST_WRITE_DOCS").is_some() {
        parts[1] = &generated;
        fs::write(path("../docs/storage.md"), parts.join(MARKER)).unwrap();
    }
    assert!(
        parts[1] == generated,
        "run `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-reports --lib recipe`"
    );
}
