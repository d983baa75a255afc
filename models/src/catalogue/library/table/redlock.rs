//! Redlock libraries.

use super::{Library, on};

pub(super) fn all() -> Vec<Library> {
    vec![
        on("redlock", ("https://github.com/brainix/pottery", "3.0.1"))
            .named("pottery", "pottery Redlock (Python)")
            .lease_s(10)
            .default_ms("retry", 1, 200)
            .omits("proceeding as soon as a majority responds, and the limit of 3 manual extensions"),
        on("redlock", ("https://github.com/go-redsync/redsync", "5560bd2, 2026-07-23"))
            .named("redsync", "redsync Mutex (Go)")
            .lease_s(8)
            .default_ms("retry", 50, 250)
            .default_ms("redlock_timeout", 400, 400)
            .omits("giving up after 32 attempts, and scaling the server timeout with the lease"),
        on("redlock-node-quorum", ("https://github.com/mike-marcacci/node-redlock", "5.0.0-beta.2"))
            .named("node-redlock", "node-redlock acquire() (Node.js)")
            .omits("using(), which renews, and giving up after 10 retries"),
        on("redlock", ("https://github.com/leandromoreira/redlock-rb", "f176e57, 2023-10-30"))
            .named("redlock-gem", "leandromoreira/redlock-rb (Ruby)")
            .default_ms("retry", 200, 250)
            .default_ms("redlock_timeout", 100, 100)
            .omits("sequential requests, and giving up after 3 retries"),
        on("redlock-rb", ("https://github.com/antirez/redlock-rb", "2af803d, 2021-04-30"))
            .omits("giving up after 3 attempts"),
        on("redlock-py", ("https://github.com/SPSCommerce/redlock-py", "42ef491, 2016-03-08"))
            .omits("giving up after 3 attempts"),
    ]
}
