//! Finds the addresses in a job's settings, and recognises those of Redis, PostgreSQL and MySQL.
//!
//! `rules` compares each connection with these [`Target`]s, to recognise a database on an unusual port and to
//! name the variable that led there.
//!
//! ```text
//! A=postgres://app:pw@db:7001/app            db:7001          PostgreSQL
//! A='host=db port=7001 dbname=app'           db:7001          some database
//! LEDGER_DB_HOST=db, LEDGER_DB_PORT=7001     db:7001          some database
//! PAY_URL=https://pay.example/v1             pay.example:443  no database
//! ```

use std::fmt;

use fencepost_input::pattern::pattern;
use fencepost_input::secrets::RawUrl;
use fencepost_servers::intercept::Address;
use fencepost_servers::intercept::sockets::{self, Candidate};

use super::settings::{Setting, Settings, Source};
use crate::servers::variables::{OUTRANKING, is_replaced};
use crate::settings::address::AddressPattern;

/// A server that a job must never reach, unless the audit has started it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Database {
    Redis,
    Postgres,
    Mysql,
    /// A setting such as `DB_HOST` does not say which.
    Unknown,
}

/// The signs by which one kind of database is recognised.
struct Product {
    database: Database,
    /// The starts of the words by which schemes, variables, sockets and programs name it.
    stems: &'static [&'static str],
    /// Its usual ports. The first is the default, and the others are those of TLS, Sentinel, a second server
    /// or PgBouncer.
    ports: &'static [u16],
}

const PRODUCTS: [Product; 3] = [
    Product { database: Database::Redis, stems: &["redis", "valkey"], ports: &[6379, 6380, 26379] },
    Product {
        database: Database::Postgres,
        stems: &["postgres", "postgis", "postmaster", "pg", "psql"],
        ports: &[5432, 5433, 6432],
    },
    Product { database: Database::Mysql, stems: &["mysql", "mariadb", "trilogy"], ports: &[3306, 3307] },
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
/// The products' own clients. They speak no other protocol, so any server that they connect to is a database.
const CLIENTS: [&str; 6] = ["redis-cli", "valkey-cli", "psql", "pg_restore", "mysql", "mariadb"];
/// The words in the name of a variable that holds a host. The first match counts, so each comes before any
/// word that it contains.
const HOST_WORDS: [&str; 9] =
    ["HOSTNAME", "HOSTADDR", "HOSTS", "HOST", "ADDRESS", "ADDR", "SERVER", "ENDPOINT", "SOCKET"];

impl Database {
    /// Returns the product that a scheme, a variable or a file is named after.
    fn named(name: &str) -> Option<Database> {
        let name = name.to_lowercase();
        let words: Vec<&str> = name.split(|character: char| !character.is_ascii_alphabetic()).collect();
        let is_named =
            |stems: &[&str]| words.iter().any(|word| stems.iter().any(|stem| word.starts_with(stem)));
        PRODUCTS.iter().find(|product| is_named(product.stems)).map(|product| product.database)
    }

    /// Returns the database that a variable's name indicates, if any.
    ///
    /// A name such as `PGHOST` or `CACHE_REDIS_URL` gives the product. One such as `REDIS_EXPORTER_HOST` or
    /// `SEARCH_DB_HOST` may belong to another kind of server. It gives [`Database::Unknown`], which the user
    /// can overrule.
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

    /// Returns the variable with the URL of the audit's own server of this kind.
    pub(super) fn audit_variable(self) -> &'static str {
        if self == Database::Redis { "REDIS_URL" } else { "DATABASE_URL" }
    }

    fn default_port(self) -> Option<u16> {
        PRODUCTS.iter().find(|product| product.database == self).map(|product| product.ports[0])
    }

    /// Returns the product that usually has this port, or after which this socket is named. The socket's
    /// directory does not count: `/srv/redis-app/puma.sock` is no database.
    pub(super) fn usually_at(address: &Address) -> Option<Database> {
        match address {
            Address::Ip(address) => PRODUCTS
                .iter()
                .find(|product| product.ports.contains(&address.port()))
                .map(|product| product.database),
            Address::Unix(path) => Database::named(path.rsplit('/').next()?),
        }
    }

    /// Returns the product whose own client this program is.
    pub(super) fn of_client(program: &str) -> Option<Database> {
        Database::named(program).filter(|_| CLIENTS.contains(&program))
    }

    /// Returns the product that this program serves.
    pub(super) fn of_server(program: &str) -> Option<Database> {
        Database::named(program).filter(|_| SERVERS.contains(&program))
    }

    /// Returns the product whose server listens at an address of this machine. Unless a server is seen
    /// to have that address, every program that may be listening there must be one.
    pub(super) fn listening_at(address: &Address) -> Option<Database> {
        let candidates = sockets::candidates_at(address);
        let is_server = |candidate: &&Candidate| SERVERS.contains(&candidate.program.as_str());
        let server = candidates.iter().filter(is_server).max_by_key(|server| server.has_address)?;
        Database::named(&server.program)
            .filter(|_| server.has_address || candidates.iter().all(|candidate| is_server(&candidate)))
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
    /// The kind of database there, or `None` if the setting does not suggest one.
    pub(super) database: Option<Database>,
    /// The variable, which is empty for an argument.
    pub(super) variable: String,
    pub(super) source: Source,
    pub(super) is_url: bool,
    pub(super) is_http: bool,
    /// Whether the host may really be a part of a password, which must be neither printed nor looked up.
    pub(super) may_be_secret: bool,
    /// Whether the audit sets or removes the variable in the job's environment.
    pub(super) is_replaced: bool,
}

impl Target {
    /// Returns `true` if it names a port or a socket, and not only a host.
    pub(super) fn is_exact(&self) -> bool {
        self.address.port.is_some() || self.address.is_socket()
    }

    /// Returns `true` if the host needs no name server, or may be sent to one.
    pub(super) fn may_be_resolved(&self) -> bool {
        // A command is split at each space, even in a password. Its processes show the whole words.
        let is_public = !self.may_be_secret && self.source != Source::Command;
        is_public || !self.address.needs_lookup()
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

/// Returns every address that the settings name, in their order. A value is read as URLs if it has any, or
/// else as a connection string, or else as a host or a port.
pub(super) fn of(settings: &Settings) -> Vec<Target> {
    let outranking = outranking(settings);
    let targets = |setting: &Setting| {
        let Setting { name, value, source } = setting;
        let is_url = value.contains("://");
        let target = |(address, database): Found| Target {
            may_be_secret: may_be_secret(&address, setting),
            address,
            database,
            variable: name.clone(),
            source: source.clone(),
            is_url,
            is_http: value.starts_with("http://") || value.starts_with("https://"),
            is_replaced: is_replaced(name, &outranking),
        };
        if !is_url {
            let found = in_connection_string(name, value);
            let found = if found.is_empty() { in_variables(setting, settings) } else { found };
            return found.into_iter().map(target).collect();
        }
        let mut targets = Vec::new();
        for url in RawUrl::all_in(value) {
            // Drivers disagree about a password with a raw `/` or `?`. In `app:12/ab@db`, some connect to `db` and
            // others to `app:12`, so the guard must know both.
            let mut locations = vec![url.location(), url.standard_location()];
            locations.dedup();
            targets.extend(
                locations.into_iter().flat_map(|location| in_url(name, url.scheme, location)).map(target),
            );
        }
        targets
    };
    settings.all.iter().flat_map(targets).collect()
}

/// Returns the variables of [`OUTRANKING`] that the audit points at its own database. The job keeps any that
/// it uses for something else, such as `DIRECT_URL=https://cdn.example`.
pub(super) fn outranking(settings: &Settings) -> Vec<&'static str> {
    OUTRANKING.into_iter().filter(|name| !has_other_use(settings, name)).collect()
}

/// Returns `true` if the job's own value of a variable is the URL of something other than an SQL server.
pub(super) fn has_other_use(settings: &Settings, variable: &str) -> bool {
    let assignments = settings.all.iter().filter(|setting| setting.name == variable);
    let schemes: Vec<&str> =
        assignments.filter_map(|setting| setting.value.split_once(':')).map(|(scheme, _)| scheme).collect();
    !schemes.is_empty()
        && schemes
            .iter()
            .all(|scheme| !matches!(Database::named(scheme), Some(Database::Postgres | Database::Mysql)))
}

/// Parses `host`, `host:port` or the path of a socket. A host without a port gets the `default`.
fn with_port(host: &str, default: Option<u16>) -> Option<AddressPattern> {
    let address: AddressPattern = host.trim().parse().ok()?;
    Some(AddressPattern { port: address.port.or(default).filter(|_| !address.is_socket()), ..address })
}

/// Returns the addresses in the `location` of a URL, which is the part after its login. Drivers accept
/// several hosts there, or a host in the query: `one:7001,two:7002/app` or `/app?host=/cloudsql/main`.
fn in_url(variable: &str, scheme: &str, location: &str) -> Vec<Found> {
    // A scheme that names only a transport leaves the product to the variable, as in
    // `REDIS=tcp://cache:7001`.
    let is_transport = ["tcp", "tls", "ssl", "unix", "ecto"].contains(&scheme);
    let database =
        Database::named(scheme).or_else(|| Database::of_variable(variable).filter(|_| is_transport));
    let default_port = match scheme {
        "http" | "ws" => Some(80),
        "https" | "wss" => Some(443),
        _ => database.and_then(Database::default_port),
    };
    let (hosts, path) = location.split_at(location.find(['/', '?', '#']).unwrap_or(location.len()));
    // A socket is either the path, as in `redis+socket:///run/a.sock`, or a host with encoded slashes.
    let hosts = if hosts.is_empty() && (scheme.contains("unix") || scheme.contains("socket")) {
        path.split('?').next().unwrap_or_default().to_owned()
    } else {
        hosts.replace("%2F", "/").replace("%2f", "/")
    };
    let listed = hosts.split([',', ';']).filter_map(|host| Some((with_port(host, default_port)?, database)));
    let in_query = in_connection_string(scheme, path.split_once('?').map_or("", |(_, query)| query));
    listed.chain(in_query.into_iter().filter(|_| database.is_some())).collect()
}

/// Returns `true` unless a host is named where no reading of the setting could put a password: after its last `@`,
/// before any key such as `password=`, and not in a variable such as `DB_PASSWORD`.
fn may_be_secret(address: &AddressPattern, Setting { name, value, .. }: &Setting) -> bool {
    let after_login = value.rsplit('@').next().unwrap_or_default();
    let public = pattern!(r"(?i)(?:password|passwd|pwd)\s*=").split(after_login).next().unwrap_or_default();
    let is_named = pattern!(r"[\w.-]+").find_iter(public).any(|word| word.as_str() == address.host);
    // A variable that holds only a port stands for `localhost`.
    let is_implied = address.host == "localhost" || public.contains(&format!("[{}]", address.host));
    let is_socket = address.is_socket() && public.replace("%2F", "/").contains(&address.host);
    let is_password =
        pattern!(r"(?i)(?:pass|password|passwd|passphrase|pwd|secret|token|key)$").is_match(name);
    // The user's name can recur as that of the database, and the password can begin like a port.
    let is_in_login = value.contains(&address.to_string()) && !public.contains(&address.to_string());
    is_password || is_in_login || !(is_named || is_implied || is_socket)
}

/// Returns the addresses in a connection string of libpq, PDO, .NET or Go: `host=db port=5432`,
/// `pgsql:host=db`, `Server=db;Port=3306` or `app@tcp(db:3306)/app`.
fn in_connection_string(variable: &str, value: &str) -> Vec<Found> {
    // This form belongs to Go's driver for MySQL.
    let go_form = pattern!(r"(?:tcp|unix)\(([^)]+)\)/").captures(value);
    if let Some(address) =
        go_form.and_then(|captures| with_port(&captures[1], Database::Mysql.default_port()))
    {
        return vec![(address, Some(Database::Mysql))];
    }
    // PDO begins with the name of its driver.
    let (prefix, pairs) =
        value.split_once(':').filter(|(prefix, _)| !prefix.contains('=')).unwrap_or(("", value));
    let pairs: Vec<(&str, &str)> =
        pairs.split([' ', ';', '&']).filter_map(|pair| pair.split_once('=')).collect();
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

/// Returns the addresses of a variable that holds a host or a port: `DB_HOST` with each value of `DB_PORT`,
/// `REDIS_ADDR=cache:7000`, or a `REDIS_PORT` that has no host.
fn in_variables(setting: &Setting, settings: &Settings) -> Vec<Found> {
    let (name, database) = (setting.name.to_uppercase(), Database::of_variable(&setting.name));
    let siblings =
        |name: String| settings.all.iter().filter(move |other| other.name.eq_ignore_ascii_case(&name));
    let is_nearby = |other: &Setting| other.source == setting.source;
    let host_word = HOST_WORDS.iter().find(|word| name.contains(**word));
    let ports: Vec<&Setting> =
        host_word.into_iter().flat_map(|word| siblings(name.replacen(word, "PORT", 1))).collect();
    // Drivers connect to `localhost` if they are given only a port.
    let is_lone_port = name.ends_with("PORT") && !siblings(name.replace("PORT", "HOST")).any(is_nearby);
    let hosts = if is_lone_port { format!("localhost:{}", setting.value) } else { setting.value.clone() };
    let port_numbers = ports.iter().filter_map(|port| port.value.parse().ok()).map(Some);
    // A port from another source may not belong to this host, which then also counts without a port.
    let port_numbers = port_numbers.chain((!ports.iter().any(|port| is_nearby(port))).then_some(None));
    let addresses =
        port_numbers.flat_map(|port| hosts.split(',').filter_map(move |host| with_port(host, port)));
    // Without a port, a value needs a name that ends in a word such as HOST: `DB_SERVER_MODE=local` is no
    // address.
    let is_host = host_word.is_some_and(|word| name.ends_with(word));
    let is_address = |address: &AddressPattern| match address.port {
        Some(_) => database.is_some() || host_word.is_some(),
        None => is_host && (database.is_some() || address.is_socket()),
    };
    addresses.filter(is_address).map(|address| (address, database)).collect()
}
