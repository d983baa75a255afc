//! The adapters that are embedded in the binary.

use std::process::Command;

use crate::process::{Error, Result, find, search_path};
use crate::server::Kind;

/// A self-contained adapter for a published library.
#[derive(Debug)]
pub struct Shipped {
    /// The name of the library.
    pub name: &'static str,
    /// The kinds of cluster that it supports. The first is the default.
    pub(crate) servers: &'static [Kind],
    /// The source code.
    pub source: &'static str,
    /// The values in which the adapter configures its driver, as parameters of the model.
    pub(crate) driver: &'static [(&'static str, &'static str)],
    interpreter: Interpreter,
    install: &'static str,
}

#[derive(Debug)]
struct Interpreter {
    program: &'static str,
    /// The flag that precedes source code.
    flag: &'static str,
    install: &'static str,
    /// Text on stderr that indicates a missing dependency.
    missing: &'static [&'static str],
}

const PYTHON: Interpreter = Interpreter {
    program: "python3",
    flag: "-c",
    install: "apt install python3   # or: brew install python",
    missing: &["ModuleNotFoundError", "ImportError", "FileNotFoundError"],
};

const NODE: Interpreter = Interpreter {
    program: "node",
    flag: "-e",
    install: "apt install nodejs npm   # or: brew install node",
    missing: &["MODULE_NOT_FOUND"],
};

/// Every shipped adapter.
pub static SHIPPED: &[Shipped] = &[
    Shipped {
        name: "redis-py",
        servers: &[Kind::Redis, Kind::Valkey, Kind::Sentinel],
        source: include_str!("../../adapters/redis_py.py"),
        driver: &[("request_timeout", "5s")],
        interpreter: PYTHON,
        install: "python3 -m pip install redis",
    },
    Shipped {
        name: "pottery",
        servers: &[Kind::Redlock],
        source: include_str!("../../adapters/pottery_redlock.py"),
        driver: &[("request_timeout", "500ms"), ("driver_resends", "off")],
        interpreter: PYTHON,
        install: "python3 -m pip install pottery",
    },
    Shipped {
        name: "node-redlock",
        servers: &[Kind::Redlock, Kind::Redis, Kind::Valkey],
        source: include_str!("../../adapters/node_redlock.cjs"),
        driver: &[("request_timeout", "500ms")],
        interpreter: NODE,
        install: "npm install redlock@5.0.0-beta.2 ioredis@5",
    },
    Shipped {
        name: "etcd-concurrency",
        servers: &[Kind::Etcd],
        source: include_str!("../../adapters/etcdctl_lock.py"),
        driver: &[],
        interpreter: PYTHON,
        install: "apt install etcd-client   # or: brew install etcd",
    },
    Shipped {
        name: "psycopg",
        servers: &[Kind::Postgres, Kind::PostgresStandby],
        source: include_str!("../../adapters/psycopg_advisory.py"),
        driver: &[],
        interpreter: PYTHON,
        install: "python3 -m pip install 'psycopg[binary]'",
    },
];

impl Shipped {
    pub(super) fn command(&self) -> Result<Command> {
        let Interpreter { program, flag, install, .. } = self.interpreter;
        let mut command = Command::new(find(program, &search_path(), install)?);
        command.args([flag, self.source]);
        Ok(command)
    }

    /// Replaces `error` with the install command if `stderr` shows that the library is missing.
    pub(super) fn diagnose(&self, error: Error, stderr: &str) -> Error {
        if self.interpreter.missing.iter().any(|text| stderr.contains(text)) {
            return Error::Missing { name: self.name.to_owned(), install: self.install.to_owned() };
        }
        error
    }
}
