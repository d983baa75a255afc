//! Tells a job's own source files from those of its dependencies, by the place in which they are installed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use fencepost_input::pattern::pattern;
use fencepost_servers::process::entries;

/// The owner of a source file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Own,
    /// An installed package, with its directory.
    Package(PathBuf),
    /// The language's library, a launcher such as `gunicorn`, or something that is no file.
    Runtime,
}

/// The origins of the files that have been looked at.
pub(super) struct Origins {
    /// The directory in which the job runs. Nothing in its own path marks a dependency.
    directory: PathBuf,
    known: BTreeMap<PathBuf, Origin>,
}

impl Origins {
    pub(super) fn new(directory: &Path) -> Origins {
        Origins { directory: directory.canonicalize().unwrap_or_default(), known: BTreeMap::new() }
    }

    pub(super) fn of(&mut self, file: &Path) -> Origin {
        if !self.known.contains_key(file) {
            self.known.insert(file.to_owned(), self.find(file));
        }
        self.known[file].clone()
    }

    fn find(&self, file: &Path) -> Origin {
        let Some(file) = file.canonicalize().ok().filter(|real| file.is_absolute() && real.is_file()) else {
            return Origin::Runtime;
        };
        let base = if file.starts_with(&self.directory) { &self.directory } else { Path::new("/") };
        let path = format!("/{}", file.strip_prefix(base).unwrap_or(&file).display());
        // These are the directories of pip, npm, RubyGems, Composer, Go and Debian, each with a package's name.
        let package = pattern!(
            r"^/((?:.*/)?(?:(?:site-packages|dist-packages|gems|vendor_ruby|share/php|share/nodejs)/[^/]+|node_modules/(?:@[^/]+/)?[^/]+|(?:pkg/mod|gocode/src)/[^/]+/[^/]+/[^/]+)|(?:.*/)?vendor/[^/]+/[^/]+)"
        );
        if let Some(found) = package.captures(&path) {
            return Origin::Package(base.join(&found[1]));
        }
        // `pip install --target` fills any directory, and leaves its records there.
        let has_records = |directory: &Path| {
            directory != self.directory
                && entries(directory).any(|path| path.extension() == Some("dist-info".as_ref()))
        };
        if let Some(package) = file.ancestors().find(|package| package.parent().is_some_and(has_records)) {
            return Origin::Package(package.to_owned());
        }
        let is_launcher = file.parent().is_some_and(|bin| {
            bin.ends_with("bin") && (base != self.directory || bin.with_file_name("pyvenv.cfg").exists())
        });
        let is_library = pattern!(r"/lib(64)?/(python\d[\d.]*t?|pypy[\d.]*|(.*/)?ruby)/").is_match(&path);
        if is_launcher || is_library { Origin::Runtime } else { Origin::Own }
    }
}

#[test]
fn only_the_path_beneath_the_job_marks_a_dependency() {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path().canonicalize().unwrap().join("vendor/acme/shop");
    for (file, origin) in [
        ("stock.py", Origin::Own),
        ("bin/charge", Origin::Own),
        ("env/pyvenv.cfg", Origin::Own),
        ("env/bin/gunicorn", Origin::Runtime),
        ("env/lib/python3.13/threading.py", Origin::Runtime),
        (
            "env/lib/python3.13/site-packages/orm/db.py",
            Origin::Package(root.join("env/lib/python3.13/site-packages/orm")),
        ),
        (
            "node_modules/a/node_modules/@b/c/d.js",
            Origin::Package(root.join("node_modules/a/node_modules/@b/c")),
        ),
        (
            "vendor/bundle/ruby/3.1.0/gems/pg-1.5/pg.rb",
            Origin::Package(root.join("vendor/bundle/ruby/3.1.0/gems/pg-1.5")),
        ),
        ("vendor/acme/orm/src/Db.php", Origin::Package(root.join("vendor/acme/orm"))),
        ("deps/orm-1.dist-info/RECORD", Origin::Package(root.join("deps/orm-1.dist-info"))),
        ("deps/orm/db.py", Origin::Package(root.join("deps/orm"))),
    ] {
        let path = root.join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, "").unwrap();
        assert_eq!(Origins::new(&root).of(&path), origin, "{file}");
    }
    assert_eq!(Origins::new(&root).of(&root.join("<string>")), Origin::Runtime);
}
