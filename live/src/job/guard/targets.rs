//! Finds the addresses in settings, and recognises those of Redis, PostgreSQL and MySQL.

use std::fmt;
use std::net::IpAddr;

use fencepost_logs::internal::{RawUrl, pattern};
use fencepost_scenarios::internal::job::AddressPattern;

use super::settings::{Setting, Settings, Source};
use crate::intercept::{Address, sockets};
use crate::job::servers::variables::{OUTRANKING, is_replaced};

/// A server that a job must never reach, unless the audit has started it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Database {
    Redis,
    Postgres,
    Mysql,
    /// A setting such as `DB_HOST` does not say which.
    Unknown,
}

/// Each product, the starts of the words by which schemes, variables, sockets and programs name it, and its usual ports.
/// The first port is the default, and the others are those of TLS, Sentinel, a second server and PgBouncer.
const PRODUCTS: [(Database, &[&str], &[u16]); 3] = [
    (Database::Redis, &["redis", "valkey"], &[6379, 6380, 26379]),
    (Database::Postgres, &["postgres", "postgis", "postmaster", "pg", "psql"], &[5432, 5433, 6432]),
    (Database::Mysql, &["mysql", "mariadb", "trilogy"], &[3306, 3307]),
];
/// The programs that serve those products.
const SERVERS: [&str; 8] = [
    "redis-server",
    "redis-sentinel",
    "valkey-server",
    "postgres",
    "postmaster",
    "pgbouncer",
    "mysqld",
    "mariadbd",
];
/// Their own clients, which speak no other protocol.
const CLIENTS: [&str; 6] = ["redis-cli", "valkey-cli", "psql", "pg_restore", "mysql", "mariadb"];
/// The words in the name of a variable that holds a host.
const HOST_WORDS: [&str; 9] =
    ["HOSTNAME", "HOSTADDR", "HOSTS", "HOST", "ADDRESS", "ADDR", "SERVER", "ENDPOINT", "SOCKET"];

impl Database {
    /// Returns the product that a scheme, a variable or a file is named after.
    fn named(name: &str) -> Option<Database> {
        let name = name.to_lowercase();
        let words = Vec::from_iter(name.split(|character: char| !character.is_ascii_alphabetic()));
        let is_named =
            |stems: &[&str]| words.iter().any(|word| stems.iter().any(|stem| word.starts_with(stem)));
        PRODUCTS.iter().find(|(_, stems, _)| is_named(stems)).map(|(database, ..)| *database)
    }

    /// A name such as `REDIS_EXPORTER_HOST` or `SEARCH_DB_HOST` only suggests a database.
    fn of_variable(name: &str) -> Option<Database> {
        let exact = pattern!(
            r"(?:^|[_.])(?:REDIS|VALKEY|POSTGRES|POSTGRESQL|PG|MYSQL|MARIADB)[_.]?(?:HOST[A-Z]*|PORT|ADDR[A-Z]*|SOCKET|URL|DSN)?$"
        );
        let name = name.to_uppercase();
        let is_general =
            |word: &str| ["DB", "DBHOST", "DBPORT", "DATABASE", "DATASOURCE", "SQL"].contains(&word);
        match Database::named(&name) {
            Some(product) if exact.is_match(&name) => Some(product),
            product => {
                (product.is_some() || name.split(['_', '.']).any(is_general)).then_some(Database::Unknown)
            }
        }
    }

    fn default_port(self) -> Option<u16> {
        PRODUCTS.iter().find(|(database, ..)| *database == self).map(|(.., ports)| ports[0])
    }

    /// Recognises a usual port or socket.
    pub(super) fn usually_at(address: &Address) -> Option<Database> {
        match address {
            Address::Ip(address) => PRODUCTS
                .iter()
                .find(|(.., ports)| ports.contains(&address.port()))
                .map(|(database, ..)| *database),
            Address::Unix(path) => Database::named(path.rsplit('/').next()?),
        }
    }

    /// Recognises the program that connects.
    pub(super) fn of_client(program: &str) -> Option<Database> {
        Database::named(program).filter(|_| CLIENTS.contains(&program))
    }

    /// Recognises the program behind an address of this machine.
    pub(super) fn listening_at(address: &Address) -> Option<Database> {
        let programs = sockets::programs_at(address);
        Database::named(programs.first()?)
            .filter(|_| programs.iter().all(|name| SERVERS.contains(&name.as_str())))
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Database::Redis => "Redis",
            Database::Postgres => "PostgreSQL",
            Database::Mysql => "MySQL",
            Database::Unknown => "database",
        })
    }
}

/// An address that a setting names.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) address: AddressPattern,
    pub(super) database: Option<Database>,
    /// The variable, which is empty for an argument.
    pub(super) variable: String,
    pub(super) source: Source,
    pub(super) is_url: bool,
    /// Whether this is a second reading of a URL, and so may be part of its password.
    pub(super) is_in_login: bool,
    /// Whether the audit sets or removes the variable in the job's environment.
    pub(super) is_replaced: bool,
}

impl Target {
    /// Returns `true` unless it names only a host.
    pub(super) fn is_exact(&self) -> bool {
        self.address.port.is_some() || self.address.is_socket()
    }

    /// Returns a phrase such as `DIRECT_URL in .env`.
    pub(super) fn origin(&self) -> String {
        match &self.source {
            Source::Process(program) if self.variable.is_empty() => format!("an argument of {program}"),
            Source::Process(program) => format!("{} in the environment of {program}", self.variable),
            Source::File(path) if self.variable.is_empty() => path.clone(),
            _ if self.variable.is_empty() => "the command".to_owned(),
            Source::Environment => format!("{} in your environment", self.variable),
            Source::File(path) => format!("{} in {path}", self.variable),
            Source::Command => format!("{} in the command", self.variable),
        }
    }
}

/// An address, and the product that its own text names.
type Found = (AddressPattern, Option<Database>);

pub(super) fn of(settings: &Settings) -> Vec<Target> {
    let outranking = outranking(settings);
    let targets = |setting: &Setting| {
        let Setting { name, value, source } = setting;
        let is_url = value.contains("://");
        let target = |(address, database): Found| Target {
            address,
            database,
            variable: name.clone(),
            source: source.clone(),
            is_url,
            is_in_login: false,
            is_replaced: is_replaced(name, &outranking),
        };
        if !is_url {
            let found = in_connection_string(name, value);
            let found = if found.is_empty() { in_variables(setting, settings) } else { found };
            return found.into_iter().map(target).collect();
        }
        let mut targets = Vec::new();
        for url in RawUrl::all_in(value) {
            targets.extend(in_url(name, url.scheme, url.location()).into_iter().map(target));
            targets.extend(
                in_login(name, &url).into_iter().map(|found| Target { is_in_login: true, ..target(found) }),
            );
        }
        targets
    };
    settings.all.iter().flat_map(targets).collect()
}

/// Returns those of [`OUTRANKING`] that the audit points at its own database. The job keeps the others.
pub(super) fn outranking(settings: &Settings) -> Vec<&'static str> {
    OUTRANKING.into_iter().filter(|name| !has_other_use(settings, name)).collect()
}

/// Returns `true` if the job's own value of a variable is the URL of something other than an SQL server.
pub(super) fn has_other_use(settings: &Settings, variable: &str) -> bool {
    let mut own = settings.all.iter().filter(|setting| setting.name == variable);
    let schemes = Vec::from_iter(own.by_ref().filter_map(|setting| Some(setting.value.split_once(':')?.0)));
    !schemes.is_empty()
        && schemes
            .iter()
            .all(|scheme| !matches!(Database::named(scheme), Some(Database::Postgres | Database::Mysql)))
}

fn with_port(host: &str, default: Option<u16>) -> Option<AddressPattern> {
    let address: AddressPattern = host.trim().parse().ok()?;
    Some(AddressPattern { port: address.port.or(default).filter(|_| !address.is_socket()), ..address })
}

/// Reads the part of a URL that follows its login. Drivers accept several hosts there, or a host in the query.
fn in_url(variable: &str, scheme: &str, location: &str) -> Vec<Found> {
    // A scheme that names only a transport leaves the product to the variable.
    let is_transport = ["tcp", "tls", "ssl", "unix", "ecto"].contains(&scheme);
    let database =
        Database::named(scheme).or_else(|| Database::of_variable(variable).filter(|_| is_transport));
    let default_port = match scheme {
        "http" | "ws" => Some(80),
        "https" | "wss" => Some(443),
        _ => database.and_then(Database::default_port),
    };
    let (hosts, path) = location.split_at(location.find(['/', '?', '#']).unwrap_or(location.len()));
    let hosts = if hosts.is_empty() && (scheme.contains("unix") || scheme.contains("socket")) {
        path.split('?').next().unwrap_or_default().to_owned()
    } else {
        hosts.replace("%2F", "/").replace("%2f", "/")
    };
    let listed = hosts.split([',', ';']).filter_map(|host| Some((with_port(host, default_port)?, database)));
    let in_query = in_connection_string(scheme, path.split_once('?').map_or("", |(_, query)| query));
    listed.chain(in_query.into_iter().filter(|_| database.is_some())).collect()
}

/// Returns the addresses that a strict driver finds in what others take for a login: `app:12` in `app:12/ab@db`.
fn in_login(variable: &str, url: &RawUrl<'_>) -> Vec<Found> {
    let location = url.standard_location();
    if location == url.location() {
        return Vec::new();
    }
    let user = url.rest.split(':').next().unwrap_or_default();
    let mut found = in_url(variable, url.scheme, location);
    // Looking up the `ss` of `app:p@ss/word@db` would send part of a password to a name server.
    found.retain(|(AddressPattern { host, port }, _)| {
        let has_port = port.is_some_and(|port| location.contains(&format!("{host}:{port}")));
        has_port || user.ends_with(host) || host == "localhost" || host.parse::<IpAddr>().is_ok()
    });
    found
}

/// Reads the forms of libpq, PDO, .NET and Go: `host=db port=5432`, `Server=db;Port=3306` and `app@tcp(db:3306)/app`.
fn in_connection_string(variable: &str, value: &str) -> Vec<Found> {
    let go = pattern!(r"(?:tcp|unix)\(([^)]+)\)/").captures(value);
    if let Some(address) = go.and_then(|go| with_port(&go[1], Database::Mysql.default_port())) {
        return vec![(address, Some(Database::Mysql))];
    }
    let (prefix, pairs) =
        value.split_once(':').filter(|(prefix, _)| !prefix.contains('=')).unwrap_or(("", value));
    let pairs = Vec::from_iter(pairs.split([' ', ';', '&']).filter_map(|pair| pair.split_once('=')));
    let value_of = |keys: &[&str]| {
        let pair = pairs.iter().find(|(key, _)| keys.contains(&key.to_lowercase().as_str()));
        pair.map(|(_, value)| value.trim_matches('\''))
    };
    let database = Database::named(prefix)
        .or(Database::of_variable(variable))
        .or(value_of(&["dbname", "database"]).map(|_| Database::Unknown));
    let port = value_of(&["port"]).and_then(|port| port.parse().ok());
    let hosts = value_of(&["hostaddr", "host", "server", "socket", "unix_socket"]).unwrap_or_default();
    hosts.split(',').filter_map(|host| Some((with_port(host, port)?, database))).collect()
}

/// Reads `DB_HOST` with each value of `DB_PORT`, `REDIS_ADDR=cache:7000`, or a `REDIS_PORT` that has no host.
fn in_variables(setting: &Setting, settings: &Settings) -> Vec<Found> {
    let (name, database) = (setting.name.to_uppercase(), Database::of_variable(&setting.name));
    let siblings =
        |name: String| settings.all.iter().filter(move |other| other.name.eq_ignore_ascii_case(&name));
    let is_nearby = |other: &Setting| other.source == setting.source;
    let host_word = HOST_WORDS.iter().find(|word| name.contains(**word));
    let ports =
        Vec::from_iter(host_word.into_iter().flat_map(|word| siblings(name.replacen(word, "PORT", 1))));
    let is_lone_port = name.ends_with("PORT") && !siblings(name.replace("PORT", "HOST")).any(is_nearby);
    let hosts = if is_lone_port { format!("localhost:{}", setting.value) } else { setting.value.clone() };
    let numbers = ports.iter().filter_map(|port| port.value.parse().ok()).map(Some);
    let numbers = numbers.chain((!ports.iter().any(|port| is_nearby(port))).then_some(None));
    let addresses = numbers.flat_map(|port| hosts.split(',').filter_map(move |host| with_port(host, port)));
    // Without a port, a value needs a name that ends in a word such as HOST: `DB_SERVER_MODE=local` is no address.
    let is_host = host_word.is_some_and(|word| name.ends_with(word));
    let is_address = |address: &AddressPattern| match address.port {
        Some(_) => database.is_some() || host_word.is_some(),
        None => is_host && (database.is_some() || address.is_socket()),
    };
    addresses.filter(is_address).map(|address| (address, database)).collect()
}
