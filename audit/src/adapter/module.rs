//! The Java and Go adapters, which are built into the user's cache on their first use.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, fs, io};

use fencepost_servers::process::{Context, Process, Result, find, java, poll, search_path};
use fencepost_servers::server::Kind;

use super::shipped::{ONE_REDIS, REDLOCK};

/// The first build downloads the library and the build tool's plugins.
const BUILD_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// An adapter in a Maven or Go module. One module can have several, and takes the name as its argument.
#[derive(Debug)]
pub(crate) struct Module {
    pub(crate) name: &'static str,
    /// The kinds of cluster that it supports. The first is the default.
    pub(crate) servers: &'static [Kind],
    pub(crate) is_election: bool,
    /// The module's directory within its language's tree.
    directory: &'static str,
    language: Language,
}

#[derive(Clone, Copy, Debug)]
enum Language {
    Java { main_class: &'static str },
    Go,
}

/// The path and the contents of each file of a tree.
type Files = &'static [(&'static str, &'static str)];

macro_rules! files {
    ($root:literal: $($path:literal)*) => {
        &[$(($path, include_str!(concat!("../../adapters/", $root, "/", $path)))),*]
    };
}

static JAVA_FILES: Files = files! { "java":
    "pom.xml"
    "protocol/pom.xml"
    "protocol/src/main/java/fencepost/Client.java"
    "protocol/src/main/java/fencepost/Protocol.java"
    "curator/pom.xml"
    "curator/src/main/java/fencepost/CuratorAdapter.java"
    "redisson/pom.xml"
    "redisson/src/main/java/fencepost/RedissonAdapter.java"
    "shedlock/pom.xml"
    "shedlock/src/main/java/fencepost/ShedLockAdapter.java"
    "spring-integration/pom.xml"
    "spring-integration/src/main/java/fencepost/SpringIntegrationAdapter.java"
};

static GO_FILES: Files = files! { "go":
    "protocol/go.mod" "protocol/protocol.go"
    "etcd/go.mod" "etcd/main.go"
    "redsync/go.mod" "redsync/main.go"
};

// The directory and the language of each module that has several adapters.
const REDISSON: (&str, Language) = ("redisson", Language::Java { main_class: "RedissonAdapter" });
const SHEDLOCK: (&str, Language) = ("shedlock", Language::Java { main_class: "ShedLockAdapter" });
const SPRING: (&str, Language) =
    ("spring-integration", Language::Java { main_class: "SpringIntegrationAdapter" });
const CURATOR: (&str, Language) = ("curator", Language::Java { main_class: "CuratorAdapter" });

pub(crate) static MODULES: &[Module] = &[
    Module::new("redisson", ONE_REDIS, REDISSON),
    Module::new("redisson-fenced", ONE_REDIS, REDISSON),
    Module::new("shedlock-jdbc", &[Kind::Postgres], SHEDLOCK),
    Module::new("shedlock-jdbc-db-time", &[Kind::Postgres], SHEDLOCK),
    Module::new("shedlock-redis", ONE_REDIS, SHEDLOCK),
    Module::new("shedlock-redis-safe-update", ONE_REDIS, SHEDLOCK),
    Module::new("spring-jdbc", &[Kind::Postgres], SPRING),
    Module::new("spring-redis", ONE_REDIS, SPRING),
    Module::new("spring-redis-renewal", ONE_REDIS, SPRING),
    Module::new("spring-leader", &[Kind::Redis, Kind::Valkey, Kind::Postgres], SPRING).election(),
    Module::new("curator", &[Kind::ZooKeeper], CURATOR),
    Module::new("curator-leader-latch", &[Kind::ZooKeeper], CURATOR).election(),
    Module::new("redsync", REDLOCK, ("redsync", Language::Go)),
    Module::new("etcd-concurrency", &[Kind::Etcd], ("etcd", Language::Go)),
    Module::new("etcd-election", &[Kind::Etcd], ("etcd", Language::Go)).election(),
];

impl Module {
    const fn new(
        name: &'static str,
        servers: &'static [Kind],
        (directory, language): (&'static str, Language),
    ) -> Self {
        Self { name, servers, is_election: false, directory, language }
    }

    const fn election(self) -> Self {
        Self { is_election: true, ..self }
    }

    pub(crate) fn named(name: &str) -> Option<&'static Module> {
        MODULES.iter().find(|module| module.name == name)
    }

    pub(crate) fn is_java(&self) -> bool {
        matches!(self.language, Language::Java { .. })
    }

    /// Returns the main source file, which is the last one of its directory.
    pub(crate) fn source(&self) -> &'static str {
        let own = self.files().iter().rfind(|(path, _)| Path::new(path).starts_with(self.directory));
        let (_, contents) = own.expect("every module is embedded");
        contents
    }

    /// Builds the module, unless the cache has it. Setting `stop` ends the build with an error.
    pub(crate) fn build(&self, stop: &AtomicBool) -> Result<()> {
        let tree = self.tree()?;
        if tree.is_dir() {
            return Ok(());
        }
        let action = format!("write {} (XDG_CACHE_HOME selects another place)", tree.display());
        let mut command = self.build_command()?;
        // Only a finished build gets the final name, so concurrent and failed ones do no harm.
        let draft = self.unpack_beside(&tree).context(&action)?;
        command.current_dir(draft.path());
        let process = Process::spawn(&format!("the build of the adapter for {}", self.name), command, None)?;
        poll(BUILD_TIMEOUT, || process.reap().is_some() || stop.load(Ordering::Relaxed));
        if !process.reap().is_some_and(|status| status.success()) {
            let needs = match self.language {
                Language::Java { .. } => "JDK 17 or newer, and Maven Central or a mirror in settings.xml",
                Language::Go => "a current Go, and the module proxy that GOPROXY names",
            };
            return Err(process.fail(&format!("failed.\nIt needs {needs}.")));
        }
        match fs::rename(draft.path(), &tree) {
            // A concurrent build has finished first.
            Err(_) if tree.is_dir() => Ok(()),
            renamed => renamed.context(action),
        }
    }

    /// Returns the command that starts the built adapter.
    pub(super) fn command(&self) -> Result<Command> {
        let directory = self.tree()?.join(self.directory);
        let mut command = match self.language {
            Language::Go => Command::new(directory.join("adapter")),
            Language::Java { main_class } => {
                let mut command = Command::new(java::find()?);
                command.args(java::QUICK_START).args(["-cp", "target/*:target/dependency/*"]);
                command.arg(format!("fencepost.{main_class}"));
                command
            }
        };
        command.arg(self.name).current_dir(directory);
        Ok(command)
    }

    fn build_command(&self) -> Result<Command> {
        let (program, install, arguments) = match self.language {
            Language::Java { .. } => (
                "mvn",
                "apt install maven default-jdk-headless   # or: brew install maven",
                format!("--batch-mode --quiet --projects {} --also-make package", self.directory),
            ),
            Language::Go => (
                "go",
                "brew install go   # or see https://go.dev/doc/install",
                format!("build -C {} -mod=mod -buildvcs=false -o adapter .", self.directory),
            ),
        };
        let mut command = Command::new(find(program, &search_path(), install)?);
        command.args(arguments.split(' '));
        Ok(command)
    }

    fn files(&self) -> Files {
        match self.language {
            Language::Java { .. } => JAVA_FILES,
            Language::Go => GO_FILES,
        }
    }

    /// Returns the place of the built tree, which differs for each version of the sources.
    fn tree(&self) -> Result<PathBuf> {
        let chosen = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let cache = chosen.or_else(|| Some(env::home_dir()?.join(".cache")));
        let cache =
            cache.ok_or_else(|| io::Error::other("set HOME or XDG_CACHE_HOME")).context("find the cache")?;
        let mut hasher = DefaultHasher::new();
        self.files().hash(&mut hasher);
        Ok(cache.join(format!("fencepost/{}-{:016x}", self.directory, hasher.finish())))
    }

    /// Writes the sources into a temporary directory next to `tree`, from which a rename can move them there.
    fn unpack_beside(&self, tree: &Path) -> io::Result<tempfile::TempDir> {
        let cache = tree.with_file_name("");
        fs::create_dir_all(&cache)?;
        let draft = tempfile::tempdir_in(cache)?;
        for (path, contents) in self.files() {
            let path = draft.path().join(path);
            fs::create_dir_all(path.with_file_name(""))?;
            fs::write(path, contents)?;
        }
        Ok(draft)
    }
}
