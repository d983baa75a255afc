//! Tests views and the decisions about writes on real files, without a watch: the test asks, and then writes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fencepost_servers::intercept::change::{Change, Effect, Ruling};
use fencepost_servers::process::entries;
use tempfile::TempDir;

use super::{View, contents, without_views};
use crate::guard::files::{Files, Outcome};

const WRITE: Effect = Effect::Open { creates: true, only_appends: false };
const APPEND: Effect = Effect::Open { creates: true, only_appends: true };

/// A home directory with the project `shop`, and a view in which to run it.
struct Fixture {
    files: Files,
    view: Arc<View>,
    home: PathBuf,
    store: TempDir,
    _scratch: TempDir,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture::allowing(&[])
    }

    /// Takes the paths of `--allow-write`, from the home directory.
    fn allowing(paths: &[&str]) -> Fixture {
        let scratch = tempfile::tempdir().unwrap();
        let home = scratch.path().canonicalize().unwrap();
        for file in [
            "shop/inbox/a.csv",
            "shop/inbox/b.csv",
            "shop/node_modules/pg/index.js",
            "bank/out.csv",
            ".netrc",
        ] {
            fs::create_dir_all(home.join(file).parent().unwrap()).unwrap();
            fs::write(home.join(file), file).unwrap();
        }
        symlink(home.join("bank"), home.join("shop/absolute")).unwrap();
        symlink("../bank", home.join("shop/relative")).unwrap();
        let allowed = Vec::from_iter(paths.iter().map(|path| home.join(path)));
        let mut files = Files::new(contents(&[&home.join("shop")], Some(&home), &allowed), allowed);
        let view = files.unused_view().unwrap();
        view.fill(&files.contents).unwrap();
        Fixture { files, view, home, store: tempfile::tempdir().unwrap(), _scratch: scratch }
    }

    /// Returns a path from the job's directory in the view.
    fn path(&self, relative: &str) -> PathBuf {
        self.view.path_of(&self.home.join("shop")).join(relative)
    }

    /// Returns `None` for a refusal that is reported.
    fn decide(&mut self, path: &Path, effect: Effect) -> Option<Ruling> {
        let change = Change { caller: std::process::id(), path: path.to_owned(), follows_link: true, effect };
        match self.files.decide(&change) {
            Outcome::Ruled(ruling) => Some(ruling),
            Outcome::Reported(_) => None,
        }
    }

    fn write(&mut self, relative: &str, text: &str) {
        let path = self.path(relative);
        assert_eq!(self.decide(&path, WRITE), Some(Ruling::Proceed), "{relative}");
        fs::write(path, text).unwrap();
    }

    fn read(&self, relative: &str) -> String {
        fs::read_to_string(self.path(relative)).unwrap_or("missing".to_owned())
    }

    fn restore(&self) {
        self.view.restore(&self.home.join("shop")).unwrap();
    }
}

/// Returns the text of each file beneath a directory, without following links.
fn texts_in(directory: &Path) -> BTreeMap<PathBuf, String> {
    let of_entry = |path: PathBuf| match path.symlink_metadata().unwrap().file_type() {
        kind if kind.is_dir() => texts_in(&path),
        kind if kind.is_file() => BTreeMap::from([(path.clone(), fs::read_to_string(path).unwrap())]),
        _ => BTreeMap::new(),
    };
    entries(directory).flat_map(of_entry).collect()
}

#[test]
fn a_write_by_any_path_changes_only_the_view_until_it_is_restored() {
    for (relative, original) in [
        ("inbox/a.csv", "shop/inbox/a.csv"),
        ("inbox/new.csv", "missing"),
        ("../bank/out.csv", "bank/out.csv"),
        ("../bank/new.csv", "missing"),
        ("absolute/out.csv", "bank/out.csv"),
        ("relative/out.csv", "bank/out.csv"),
        ("../.netrc", ".netrc"),
    ] {
        let mut fixture = Fixture::new();
        let before = texts_in(&fixture.home);
        assert_eq!(fixture.read(relative), original);
        fixture.write(relative, "changed");
        assert_eq!(fixture.read(relative), "changed");
        fixture.restore();
        assert_eq!(fixture.read(relative), original, "{relative}");
        assert_eq!(texts_in(&fixture.home), before, "{relative}");
    }
}

#[test]
fn only_the_jobs_own_files_are_copied_and_a_cache_outlasts_a_run() {
    let mut fixture = Fixture::new();
    let copied = Vec::from_iter(texts_in(fixture.view.root()).into_values());
    assert_eq!(copied, ["shop/inbox/a.csv", "shop/inbox/b.csv"]);
    fixture.write("node_modules/pg/index.js", "compiled");
    fixture.restore();
    assert_eq!(fixture.read("node_modules/pg/index.js"), "compiled");
    assert_eq!(
        fs::read_to_string(fixture.home.join("shop/node_modules/pg/index.js")).unwrap(),
        "shop/node_modules/pg/index.js"
    );
}

#[test]
fn the_jobs_directory_is_restored_even_if_it_looks_like_a_cache() {
    let mut fixture = Fixture::new();
    fixture.write("pyvenv.cfg", "");
    fixture.write("inbox/a.csv", "changed");
    fixture.restore();
    assert_eq!(fixture.read("inbox/a.csv"), "shop/inbox/a.csv");
}

#[test]
fn a_restored_file_has_its_time_and_mode_and_a_link_is_not_followed() {
    let fixture = Fixture::new();
    let before = texts_in(&fixture.home);
    fixture.view.record_write();
    fs::remove_file(fixture.path("inbox/a.csv")).unwrap();
    fs::hard_link(fixture.home.join("bank/out.csv"), fixture.path("inbox/a.csv")).unwrap();
    fs::remove_file(fixture.path("inbox/b.csv")).unwrap();
    symlink(fixture.home.join(".netrc"), fixture.path("inbox/b.csv")).unwrap();
    symlink(fixture.home.join("bank"), fixture.path("inbox/added")).unwrap();
    fs::set_permissions(fixture.path("inbox"), fs::Permissions::from_mode(0o500)).unwrap();
    fixture.restore();

    assert_eq!(texts_in(&fixture.home), before);
    assert_eq!(entries(&fixture.path("inbox")).count(), 2);
    let attributes = |path: PathBuf| {
        let file = path.symlink_metadata().unwrap();
        (fs::read(path).unwrap(), file.modified().unwrap(), file.permissions())
    };
    for file in ["inbox/a.csv", "inbox/b.csv"] {
        assert_eq!(attributes(fixture.path(file)), attributes(fixture.home.join("shop").join(file)));
    }
}

#[test]
fn the_prepared_files_reach_another_view_and_return_after_a_run() {
    let mut fixture = Fixture::new();
    fixture.write("inbox/a.csv", "prepared");
    symlink(fixture.path("inbox"), fixture.path("current")).unwrap();
    let prepared = fixture.view.save(fixture.store.path()).unwrap();
    fixture.write("inbox/a.csv", "changed by a run");
    let other = fixture.files.unused_view().unwrap();
    other.fill(&prepared).unwrap();
    assert_eq!(
        fs::read_to_string(other.path_of(&fixture.home.join("shop/current/a.csv"))).unwrap(),
        "prepared"
    );
    fixture.restore();
    assert_eq!(fixture.read("inbox/a.csv"), "prepared");
}

#[test]
fn a_change_outside_the_view_is_refused_unless_it_has_no_effect() {
    let mut fixture = Fixture::new();
    // The first refusal may be the fault of a link.
    assert_eq!(fixture.decide(&fixture.home.join("bank/out.csv"), WRITE), Some(Ruling::Refuse));
    assert!(std::mem::take(&mut fixture.files.needs_restart));
    fixture.view.fill(&fixture.files.contents).unwrap();
    assert!(fixture.path("../bank/out.csv").canonicalize().unwrap().starts_with(fixture.view.root()));
    for (path, effect, expected) in [
        ("bank/out.csv", WRITE, None),
        ("bank/out.csv", APPEND, None),
        ("bank/out.csv", Effect::Modify, None),
        ("bank/new.csv", Effect::Replace, None),
        ("shop/inbox/new", Effect::Create, None),
        ("bank/job.log", WRITE, None),
        ("/dev/null", Effect::Modify, None),
        ("bank/job.log", APPEND, Some(Ruling::Discard)),
        ("bank/__pycache__", Effect::Create, Some(Ruling::Refuse)),
        ("bank", Effect::Create, Some(Ruling::Proceed)),
        ("bank/new.csv", Effect::Modify, Some(Ruling::Proceed)),
        ("/dev/null", WRITE, Some(Ruling::Proceed)),
    ] {
        assert_eq!(fixture.decide(&fixture.home.join(path), effect), expected, "{path}: {effect:?}");
    }
}

#[test]
fn an_allowed_path_is_the_real_one_also_in_the_jobs_directory() {
    let mut fixture = Fixture::allowing(&["shop/inbox", "shop/report.csv", "bank/out.csv"]);
    for relative in ["inbox/a.csv", "report.csv", "../bank/out.csv"] {
        fixture.write(relative, "changed");
        fixture.restore();
        assert_eq!(fs::read_to_string(fixture.home.join("shop").join(relative)).unwrap(), "changed");
    }
    fixture.write("../bank/new.csv", "private");
    assert!(!fixture.home.join("bank/new.csv").exists());
}

#[test]
fn a_path_into_a_view_is_shown_as_the_users() {
    let fixture = Fixture::new();
    let message = |path: PathBuf| format!("File \"{}\", line 7", path.display());
    assert_eq!(without_views(&message(fixture.path("load.py"))), message(fixture.home.join("shop/load.py")));
}
