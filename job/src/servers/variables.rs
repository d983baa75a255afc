//! Sets the environment variables that lead a job to the audit's servers. `docs/jobs.md` lists them.
//!
//! The job is unmodified, so each name that common drivers and frameworks read is replaced: it gets both
//! `DATABASE_URL=postgresql://…@127.0.0.1:41873/fencepost` and `PGPORT=41873`, for example. The testbed calls
//! [`set_variables`] for each command. The guard calls [`is_replaced`] to learn which inherited values the
//! job never sees.

use std::process::Command;

use fencepost_reports::storage::Storage;
use fencepost_servers::process::Result;
use fencepost_servers::server::secret;

use super::{DATABASE_NODE, REDIS_NODE};
use crate::settings::Job;

/// The address of every server and proxy of the audit.
pub(crate) const HOST: &str = "127.0.0.1";

/// A part of a server's address.
#[derive(Clone, Copy)]
enum Part {
    RedisUrl,
    RedisPort,
    Url,
    JdbcUrl,
    Host,
    Port,
    Database,
    User,
    Password,
    SslMode,
}

/// Each part, with the names of the variables that are set to it.
const REPLACED: [(Part, &str); 10] = [
    (Part::RedisUrl, "REDIS_URL SPRING_DATA_REDIS_URL"),
    (Part::RedisPort, "REDIS_PORT"),
    (Part::Url, "DATABASE_URL DB_URL"),
    (Part::JdbcUrl, "JDBC_DATABASE_URL SPRING_DATASOURCE_URL"),
    (Part::Host, "REDIS_HOST PGHOST MYSQL_HOST DB_HOST"),
    (Part::Port, "PGPORT MYSQL_PORT MYSQL_TCP_PORT DB_PORT"),
    (Part::Database, "PGDATABASE MYSQL_DATABASE DB_DATABASE DB_NAME"),
    (Part::User, "PGUSER MYSQL_USER DB_USERNAME DB_USER SPRING_DATASOURCE_USERNAME"),
    (Part::Password, "PGPASSWORD MYSQL_PWD MYSQL_PASSWORD DB_PASSWORD SPRING_DATASOURCE_PASSWORD"),
    (Part::SslMode, "PGSSLMODE DB_SSLMODE"),
];

/// The variables that Prisma's migrations and Rails' databases prefer to `DATABASE_URL`. They are set even if
/// they are not inherited, because a `.env` file would otherwise supply them.
pub(crate) const OUTRANKING: [&str; 5] =
    ["DIRECT_URL", "PRIMARY_DATABASE_URL", "QUEUE_DATABASE_URL", "CACHE_DATABASE_URL", "CABLE_DATABASE_URL"];

/// The variables that are removed. With these, a driver would go to another server whatever its URL says, or
/// use options and credentials that are meant for another server.
const REMOVED: [&str; 9] = [
    "PGHOSTADDR",
    "PGSERVICE",
    "PGOPTIONS",
    "MYSQL_UNIX_PORT",
    "DB_SOCKET",
    "REDIS_PASSWORD",
    "REDIS_USERNAME",
    "REDISCLI_AUTH",
    "SPRING_DATA_REDIS_PASSWORD",
];

/// Returns `true` if the audit sets this variable for every job.
pub(crate) fn is_always_set(name: &str) -> bool {
    REPLACED.iter().flat_map(|(_, names)| names.split(' ')).any(|variable| variable == name)
}

/// Returns `true` if the job does not inherit the address of a server in this variable. `outranking` is the
/// list that [`set_variables`] gets.
pub(crate) fn is_replaced(name: &str, outranking: &[&'static str]) -> bool {
    is_always_set(name) || outranking.contains(&name) || REMOVED.contains(&name)
}

/// Points a command at the `ports` of Redis, the database and each endpoint, in that order.
///
/// The URL has `sslmode=disable` only if `refuses_tls_in_url` is set, because some drivers reject that
/// parameter, and some jobs append to the URL. `outranking` is the part of [`OUTRANKING`] that is set too.
pub(crate) fn set_variables(
    command: &mut Command,
    job: &Job,
    ports: &[u16],
    database: &str,
    refuses_tls_in_url: bool,
    outranking: &[&str],
) -> Result<()> {
    // The secret keeps other local users out. It is the user's name in MySQL, and the password in PostgreSQL.
    let (scheme, user, password) = match job.database {
        Storage::Mysql => ("mysql", secret()?, ""),
        _ => ("postgresql", "postgres", secret()?),
    };
    let (redis_port, port) = (ports[REDIS_NODE], ports[DATABASE_NODE]);
    let login = if password.is_empty() { user.to_owned() } else { format!("{user}:{password}") };
    let query = if refuses_tls_in_url { "?sslmode=disable" } else { "" };
    let value = |part| match part {
        Part::RedisUrl => format!("redis://{HOST}:{redis_port}"),
        Part::RedisPort => redis_port.to_string(),
        Part::Url => format!("{scheme}://{login}@{HOST}:{port}/{database}{query}"),
        Part::JdbcUrl => format!("jdbc:{scheme}://{HOST}:{port}/{database}?user={user}&password={password}"),
        Part::Host => HOST.to_owned(),
        Part::Port => port.to_string(),
        Part::Database => database.to_owned(),
        Part::SslMode => "disable".to_owned(),
        Part::User => user.to_owned(),
        Part::Password => password.to_owned(),
    };
    for name in REMOVED {
        command.env_remove(name);
    }
    for (part, names) in REPLACED {
        command.envs(names.split(' ').map(|name| (name, value(part))));
    }
    command.envs(outranking.iter().map(|name| (name, value(Part::Url))));
    let endpoint_ports = &ports[DATABASE_NODE + 1..];
    for (name, port) in job.endpoints.iter().zip(endpoint_ports) {
        command.env(name, format!("http://{HOST}:{port}"));
    }
    // A call to the endpoint must not go to the user's HTTP proxy.
    let exempt = ["no_proxy", "NO_PROXY"].into_iter().find_map(|name| std::env::var(name).ok());
    let exempt = exempt.map_or(HOST.to_owned(), |others| format!("{HOST},{others}"));
    // The database uses UTC too, so a stored time without a zone means the same to the job and to the audit.
    command.envs([("no_proxy", exempt.as_str()), ("NO_PROXY", &exempt), ("TZ", "UTC")]);
    Ok(())
}
