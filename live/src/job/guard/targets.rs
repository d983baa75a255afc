//! Finds the addresses in settings, and recognises those of Redis, PostgreSQL and MySQL.

use std::fmt;

use fencepost_logs::internal::pattern;
use fencepost_scenarios::internal::job::AddressPattern;

use super::settings::{Setting, Settings, Source};
use crate::intercept::{Address, sockets};
use crate::job::variables::{OUTRANKING, is_replaced};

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
        let found = if is_url { in_urls(name, value) } else { in_connection_string(name, value) };
        let found = if found.is_empty() && !is_url { in_variables(setting, settings) } else { found };
        Vec::from_iter(found.into_iter().map(|(address, database)| Target {
            address,
            database,
            variable: name.clone(),
            source: source.clone(),
            is_url,
            is_replaced: is_replaced(name, &outranking),
        }))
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

/// Reads URLs as drivers do, which a standard parser would refuse: with several hosts, or a raw `#` in a password.
fn in_urls(variable: &str, value: &str) -> Vec<Found> {
    let starts = Vec::from_iter(pattern!(r"[A-Za-z][A-Za-z0-9+:_-]*://").find_iter(value));
    let mut found = Vec::new();
    for (index, start) in starts.iter().enumerate() {
        let scheme = start.as_str().trim_end_matches("://");
        let rest = &value[start.end()..starts.get(index + 1).map_or(value.len(), regex::Match::start)];
        let rest = rest.split([' ', '"']).next().unwrap_or_default();
        // A scheme that names only a transport leaves the product to the variable.
        let is_transport = ["tcp", "tls", "ssl", "unix", "ecto"].contains(&scheme);
        let database =
            Database::named(scheme).or_else(|| Database::of_variable(variable).filter(|_| is_transport));
        let default_port = match scheme {
            "http" | "ws" => Some(80),
            "https" | "wss" => Some(443),
            _ => database.and_then(Database::default_port),
        };
        for location in after_login(rest, database.is_some()) {
            let (hosts, path) = location.split_at(location.find(['/', '?', '#']).unwrap_or(location.len()));
            let hosts = if hosts.is_empty() && (scheme.contains("unix") || scheme.contains("socket")) {
                path.split('?').next().unwrap_or_default().to_owned()
            } else {
                hosts.replace("%2F", "/").replace("%2f", "/")
            };
            found.extend(
                hosts.split([',', ';']).filter_map(|host| Some((with_port(host, default_port)?, database))),
            );
            let in_query = in_connection_string(scheme, path.split_once('?').map_or("", |(_, query)| query));
            found.extend(in_query.into_iter().filter(|_| database.is_some()));
        }
    }
    found
}

/// Takes a URL without its scheme, and returns each reading of what follows the login, the likeliest first.
fn after_login(url: &str, is_database: bool) -> Vec<&str> {
    let after_last_at = |start: &str| &url[start.rfind('@').map_or(0, |at| at + 1)..];
    let authority = url.split(['/', '?']).next().unwrap_or_default();
    let before_query = pattern!(r"\?[A-Za-z0-9_.-]+=").split(url).next().unwrap_or_default();
    let standard = after_last_at(authority);
    // `app:12/ab@db` is either a password with a slash, or a path on port 12 of `app`. Drivers disagree.
    let lenient = after_last_at(before_query);
    let mut readings =
        if with_port(authority, None).is_none() && !before_query.contains('@') && authority.contains(':') {
            // That is no host, so the password goes on into what looks like a query.
            vec![after_last_at(url), standard]
        } else if is_database {
            vec![lenient, standard]
        } else {
            vec![standard, lenient]
        };
    readings.dedup();
    readings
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
