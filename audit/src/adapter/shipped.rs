//! The Python, Node.js and PHP adapters, whose source is embedded in the binary and passed to an interpreter.

use std::process::Command;

use fencepost_servers::process::{Error, Result, find, search_path};
use fencepost_servers::server::Kind;

/// A self-contained adapter for a published library.
#[derive(Debug)]
pub struct Shipped {
    /// The name of the library.
    pub name: &'static str,
    /// The kinds of cluster that it supports. The first is the default.
    pub(crate) servers: &'static [Kind],
    /// The source code.
    pub source: &'static str,
    /// The values in which the adapter configures its driver, as parameters of the model. `None` if no model behaves
    /// like this client.
    pub driver: Option<&'static [(&'static str, &'static str)]>,
    interpreter: Interpreter,
    /// The command that installs the library.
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

const PHP: Interpreter = Interpreter {
    program: "php",
    flag: "-r",
    install: "apt install php-cli   # or: brew install php",
    missing: &["Failed opening required", "\" not found", "PHP Redis extension"],
};

pub(super) const ONE_REDIS: &[Kind] = &[Kind::Redis, Kind::Valkey];
pub(super) const REDLOCK: &[Kind] = &[Kind::Redlock, Kind::Redis, Kind::Valkey];

/// An audit of `etcd-concurrency` prefers the Go module of that name, so this adapter also has a name of its own.
const ETCDCTL: Shipped = Shipped {
    name: "etcdctl",
    servers: &[Kind::Etcd],
    source: include_str!("../../adapters/etcdctl_lock.py"),
    driver: None,
    interpreter: PYTHON,
    install: "apt install etcd-client   # or: brew install etcd",
};

/// Every shipped adapter that needs no build.
pub static SHIPPED: &[Shipped] = &[
    Shipped {
        name: "redis-py",
        servers: &[Kind::Redis, Kind::Valkey, Kind::Sentinel, Kind::RedisCluster],
        source: include_str!("../../adapters/redis_py.py"),
        driver: Some(&[("request_timeout", "5s")]),
        interpreter: PYTHON,
        install: "python3 -m pip install redis",
    },
    Shipped {
        name: "pottery",
        servers: &[Kind::Redlock],
        source: include_str!("../../adapters/pottery_redlock.py"),
        driver: Some(&[("request_timeout", "500ms"), ("driver_resends", "off")]),
        interpreter: PYTHON,
        install: "python3 -m pip install pottery",
    },
    Shipped {
        name: "node-redlock",
        servers: REDLOCK,
        source: include_str!("../../adapters/node_redlock.cjs"),
        driver: Some(&[("request_timeout", "500ms")]),
        interpreter: NODE,
        install: "npm install redlock@5.0.0-beta.2 ioredis@5",
    },
    Shipped { name: "etcd-concurrency", driver: Some(&[]), ..ETCDCTL },
    Shipped {
        name: "psycopg",
        servers: &[Kind::Postgres, Kind::PostgresStandby],
        source: include_str!("../../adapters/psycopg_advisory.py"),
        driver: Some(&[]),
        interpreter: PYTHON,
        install: "python3 -m pip install 'psycopg[binary]'",
    },
    Shipped {
        name: "pymysql",
        servers: &[Kind::Mysql],
        source: include_str!("../../adapters/pymysql_get_lock.py"),
        driver: Some(&[]),
        interpreter: PYTHON,
        install: "python3 -m pip install pymysql",
    },
    Shipped {
        name: "python-redis-lock",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/python_redis_lock.py"),
        driver: None,
        interpreter: PYTHON,
        install: "python3 -m pip install python-redis-lock",
    },
    Shipped {
        name: "redlock-py",
        servers: REDLOCK,
        source: include_str!("../../adapters/redlock_py.py"),
        driver: None,
        interpreter: PYTHON,
        install: "python3 -m pip install redlock-py",
    },
    Shipped {
        name: "django-pglock",
        servers: &[Kind::Postgres],
        source: include_str!("../../adapters/django_pglock.py"),
        driver: None,
        interpreter: PYTHON,
        install: "python3 -m pip install django-pglock 'psycopg[binary]'",
    },
    Shipped {
        name: "etcd3gw",
        servers: &[Kind::Etcd],
        source: include_str!("../../adapters/etcd3gw_lock.py"),
        driver: None,
        interpreter: PYTHON,
        install: "python3 -m pip install etcd3gw",
    },
    Shipped {
        name: "node-redlock-4",
        servers: REDLOCK,
        source: include_str!("../../adapters/node_redlock_4.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install redlock4@npm:redlock@4 ioredis@5",
    },
    Shipped {
        name: "sesamecare-redlock",
        servers: REDLOCK,
        source: include_str!("../../adapters/sesamecare_redlock.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install @sesamecare-oss/redlock ioredis@5",
    },
    Shipped {
        name: "redis-semaphore",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/redis_semaphore.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install redis-semaphore ioredis@5",
    },
    Shipped {
        name: "redis-lock",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/redis_lock.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install redis-lock redis4@npm:redis@4",
    },
    Shipped {
        name: "simple-redis-mutex",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/simple_redis_mutex.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install simple-redis-mutex redis",
    },
    Shipped {
        name: "node-etcd3",
        servers: &[Kind::Etcd],
        source: include_str!("../../adapters/node_etcd3.cjs"),
        driver: None,
        interpreter: NODE,
        install: "npm install etcd3",
    },
    Shipped {
        name: "symfony-lock",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/symfony_lock.php"),
        driver: None,
        interpreter: PHP,
        install: "apt install php-symfony-lock php-redis",
    },
    Shipped {
        name: "laravel",
        servers: ONE_REDIS,
        source: include_str!("../../adapters/laravel_lock.php"),
        driver: None,
        interpreter: PHP,
        install: "apt install php-illuminate-cache php-illuminate-redis php-redis",
    },
    ETCDCTL,
];

impl Shipped {
    pub(super) fn command(&self) -> Result<Command> {
        let Interpreter { program, flag, install, .. } = self.interpreter;
        let mut command = Command::new(find(program, &search_path(), install)?);
        // `php -r` takes code without the opening tag.
        command.args([flag, self.source.trim_start_matches("<?php")]);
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
