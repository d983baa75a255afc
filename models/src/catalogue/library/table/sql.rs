//! Libraries that keep a lock in a SQL table.

use super::{Library, SHEDLOCK, SPRING, on};

pub(super) fn all() -> Vec<Library> {
    vec![
        on("postgres-lease-client-clock", SHEDLOCK)
            .named("shedlock-jdbc", "ShedLock on JDBC, timed on the clients' clocks (Java)").corrected_by("shedlock-jdbc-db-time")
            .omits(
                "the release time that ShedLock writes, which keeps a client with a slower clock from repeating a \
                 finished task; databases other than PostgreSQL; and skipping a locked task, except in workload tick",
            ),
        on("postgres-lease-now", SHEDLOCK)
            .named("shedlock-jdbc-db-time", "ShedLock on JDBC with usingDbTime() (Java)")
            .omits("databases other than PostgreSQL, and skipping a locked task, except in workload tick"),
        on("postgres-lease-client-clock", SPRING)
            .named("spring-jdbc", "Spring Integration JdbcLockRegistry (Java)")
            .lease_s(10)
            .default_ms("retry", 100, 100)
            .omits("databases other than PostgreSQL, and the in-process mutex"),
    ]
}
