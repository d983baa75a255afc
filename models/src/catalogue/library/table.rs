//! The libraries. Each starts without renewal, deadline check or token, and adds what its source code shows.

use std::time::Duration;

use fencepost_checker::history::CheckDepth;

use super::Library;
use crate::catalogue::LOCKS;
use crate::client::lock::LockInfo;

/// A repository, and the release or commit that was read.
type Source = (&'static str, &'static str);

const REDISSON: Source = ("https://github.com/redisson/redisson", "66863978b, 2026-08-21");
const REDIS_PY: Source = ("https://github.com/redis/redis-py", "8.2.1");
const SHEDLOCK: Source = ("https://github.com/lukas-krecan/ShedLock", "2495b1406, 2026-08-21");
const SPRING: Source = ("https://github.com/spring-projects/spring-integration", "f369e899dd, 2026-08-20");

pub(super) fn all() -> Vec<Library> {
    [redis(), redlock(), consensus(), sql()].into_iter().flatten().collect()
}

fn redis() -> Vec<Library> {
    vec![
        on("redis", REDISSON)
            .named("redisson", "Redisson RLock.lock() on one server (Java)")
            .renews()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, and replicas (see redisson-sentinel)"),
        on("redis", REDISSON)
            .named("redisson-fenced", "Redisson RFencedLock on one server (Java)")
            .renews()
            .has_tokens()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, and replicas"),
        on("redis-sentinel-wait-connected", REDISSON)
            .named("redisson-sentinel", "Redisson RLock.lock() with Sentinel (Java)")
            .renews()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, WAITAOF, and WAIT after a renewal or release"),
        on("redis-command-retry", REDIS_PY)
            .named("redis-py", "redis-py Lock with a timeout (Python)")
            .default_ms("retry", 100, 100)
            .omits(
                "the default of no expiry (see redis-py-no-timeout), and more than 3 resends of a \
                 command",
            ),
        on("redis-no-ttl", REDIS_PY)
            .named(
                "redis-py-no-timeout",
                "redis-py Lock with the default timeout=None, which never expires (Python)",
            )
            .default_ms("retry", 100, 100)
            .omits("resent commands"),
        on("redis-plain-del", SHEDLOCK)
            .named("shedlock-redis", "ShedLock on Redis, which releases with a plain DEL (Java)")
            .omits(
                "skipping a locked task, except in workload tick; the model also sends DEL after an \
                 unanswered acquire",
            ),
        on("redis", SPRING)
            .named("spring-redis", "Spring Integration RedisLockRegistry (Java)")
            .lease_s(60)
            .default_ms("retry", 100, 100)
            .omits("the in-process mutex, and the owner value that a registry shares"),
        on("redis", ("https://github.com/madelson/DistributedLock", "3da3eaf, 2026-02-14"))
            .named("distributedlock-redis", "DistributedLock.Redis on one database (.NET)")
            .renews_after(3, 10)
            .lease_s(30)
            .default_ms("retry", 10, 800)
            .omits("several databases, and loss notification"),
        on("redis", ("https://github.com/bsm/redislock", "76760bd, 2026-05-20"))
            .named("redislock", "bsm/redislock (Go)")
            .omits("giving up after one attempt"),
    ]
}

fn redlock() -> Vec<Library> {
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

fn consensus() -> Vec<Library> {
    vec![
        on("etcd", ("https://github.com/etcd-io/etcd", "c34dc7ee0, 2026-08-20"))
            .named("etcd-concurrency", "etcd concurrency.Mutex (Go)")
            .renews()
            .has_tokens()
            .lease_s(60)
            .omits("reusing a session after an error"),
        on("etcd-jetcd", ("https://github.com/etcd-io/jetcd", "23b61f14, 2026-06-17"))
            .named("jetcd", "jetcd Lock with keepAlive (Java)")
            .renews()
            .has_tokens()
            .omits("keepalive observers"),
        on("zookeeper", ("https://github.com/apache/curator", "88dee99a, 2026-07-20"))
            .named("curator", "Curator InterProcessMutex without a connection listener (Java)")
            .renews()
            // Curator requests 60 s, which a server with the sample configuration caps.
            .lease_s(40)
            .omits("re-entrance and revocation"),
        on("consul-monitor-only", ("https://github.com/hashicorp/consul", "89ef229"))
            .named("consul-api", "Consul api.Lock, whose holder watches the returned channel (Go)")
            .renews()
            .listens()
            .lease_s(15)
            .default_ms("consul_check_fails_after", 8_000, 8_000)
            .omits(
                "Serf (its detection time is an estimate, and a paused client also fails the check), \
                 and the retry schedule of failed renewals",
            ),
        on("kubernetes", ("https://github.com/kubernetes/client-go", "32ce75a7d, 2026-07-24"))
            .named(
                "client-go",
                "client-go leader election, whose leader stops when its context is cancelled (Go)",
            )
            .renews()
            .listens()
            .lease_s(15)
            .omits("work that ignores the context (deadline_check=off)"),
    ]
}

fn sql() -> Vec<Library> {
    vec![
        on("postgres-lease-client-clock", SHEDLOCK)
            .named("shedlock-jdbc", "ShedLock on JDBC, timed on the clients' clocks (Java)")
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

fn on(base: &str, (source, version): Source) -> Library {
    let base = LOCKS.iter().find(|lock| lock.name == base).expect("a library runs on a built-in lock");
    let lock = LockInfo { tokens: false, check: CheckDepth::None, renews: false, ..*base };
    Library { lock, base, defaults: Vec::new(), source, version, omits: "", renewal_interval: None }
}

impl Library {
    fn named(self, name: &'static str, summary: &'static str) -> Self {
        Library { lock: LockInfo { name, summary, ..self.lock }, ..self }
    }

    fn renews(mut self) -> Self {
        self.lock.renews = true;
        self
    }

    /// Renews after this fraction of the lease.
    fn renews_after(self, numerator: u32, denominator: u32) -> Self {
        Library { renewal_interval: Some((numerator, denominator)), ..self.renews() }
    }

    /// Keeps the base lock's reaction to a loss notification.
    fn listens(mut self) -> Self {
        self.lock.check = self.base.check;
        self
    }

    fn has_tokens(mut self) -> Self {
        self.lock.tokens = true;
        self
    }

    fn lease_s(self, seconds: u64) -> Self {
        self.default_ms("lease", seconds * 1_000, seconds * 1_000)
    }

    fn default_ms(mut self, parameter: &'static str, low: u64, high: u64) -> Self {
        self.defaults.push((parameter, Duration::from_millis(low)..=Duration::from_millis(high)));
        self
    }

    fn omits(self, omits: &'static str) -> Self {
        Library { omits, ..self }
    }
}
