//! Renders a history as the output of Redis's `MONITOR`.

use fencepost_logs::Options;
use proptest::prelude::*;
use proptest::sample::select;

use super::{History, Hold, LEASE_MS, Log};

/// The commands of a lock, with `K` for its key, `V` for the holder's value and `T` for the lease. Those after the first
/// run in a script, whose arguments the first lists.
#[derive(Clone, Copy, Debug)]
struct Algorithm {
    acquire: &'static [&'static str],
    release: &'static [&'static str],
    /// Whether `check` replays it.
    is_read: bool,
}

const COMPARE_AND_DELETE: &[&str] = &["EVALSHA 51 1 K V", "get K", "del K"];

const ALGORITHMS: &[Algorithm] = &[
    Algorithm { acquire: &["SET K V NX PX T"], release: COMPARE_AND_DELETE, is_read: true },
    Algorithm {
        acquire: &["EVALSHA a1 1 K V T", "exists K", "set K V PX T"],
        release: COMPARE_AND_DELETE,
        is_read: true,
    },
    Algorithm {
        acquire: &["EVALSHA a2 1 K V T", "msetnx K V", "pexpire K T"],
        release: &["EVALSHA 52 1 K V", "mget K", "del K"],
        is_read: true,
    },
    Algorithm {
        acquire: &["EVALSHA a8 1 K T V", "exists K", "hincrby K V 1", "pexpire K T"],
        release: &["EVALSHA 58 1 K V", "hexists K V", "del K"],
        is_read: true,
    },
    Algorithm {
        acquire: &["EVALSHA a3 1 K V T", "get K", "set K V px T"],
        release: COMPARE_AND_DELETE,
        is_read: false,
    },
    Algorithm {
        acquire: &["EVALSHA a4 2 K K:2 V T", "msetnx K V K:2 V", "pexpire K T"],
        release: &["EVALSHA 54 2 K K:2 V", "mget K K:2", "del K K:2"],
        is_read: false,
    },
    Algorithm {
        acquire: &["EVALSHA a5 1 K V T", "zremrangebyscore K 0 1", "zcard K", "zadd K 2 V"],
        release: &["ZREM K V"],
        is_read: false,
    },
    Algorithm {
        acquire: &["HSETNX K owner V"],
        release: &["EVALSHA 56 1 K V", "hget K owner", "del K"],
        is_read: false,
    },
    Algorithm {
        acquire: &["EVALSHA a7 1 K T V", "hget K mode", "hset K mode write", "hset K V 1"],
        release: &["EVALSHA 57 1 K V", "hexists K V", "del K"],
        is_read: false,
    },
];

/// The other traffic of an application: a cache, a counter, a session, a rate limiter and a queue.
const NOISE: &[&[&str]] = &[
    &["GET user:7"],
    &["SET user:7 V EX 60"],
    &["DEL user:7"],
    &["INCR hits"],
    &["HSET session:V seen 1"],
    &["EVALSHA b1 1 rate:7 V-call", "zremrangebyscore rate:7 0 1", "zcard rate:7", "zadd rate:7 1 V-call"],
    &["LPUSH mail V"],
    &["BRPOP mail 1"],
];

#[derive(Clone, Debug)]
pub(super) struct Client {
    algorithm: Algorithm,
    key: &'static str,
    has_noise: bool,
}

fn request(commands: &[&str], time: i64, host: usize, key: &str, value: &str) -> (i64, String) {
    let line = |(index, command): (usize, &&str)| {
        let spell = |word: &str| match word {
            "T" => LEASE_MS.to_string(),
            _ if word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase()) => word.to_owned(),
            _ => word.replace('V', value).replace('K', key),
        };
        let words: Vec<String> = command.split(' ').map(spell).collect();
        let client = if index == 0 { format!("10.0.0.{host}:4000") } else { "lua".to_owned() };
        let micros = (1_773_219_600_000 + time) * 1_000 + index as i64;
        format!("{}.{:06} [0 {client}] \"{}\"\n", micros / 1_000_000, micros % 1_000_000, words.join("\" \""))
    };
    (time, commands.iter().enumerate().map(line).collect())
}

impl Client {
    pub(super) fn any() -> impl Strategy<Value = Client> {
        (select(ALGORITHMS), select(vec!["lock:job", "billing:run"]), any::<bool>())
            .prop_map(|(algorithm, key, has_noise)| Client { algorithm, key, has_noise })
    }

    fn requests(&self, hold: &Hold) -> Vec<(i64, String)> {
        let (key, value) = (format!("{}:{}", self.key, hold.lock), format!("f11e9ecf{}", hold.from));
        let Algorithm { acquire, release, .. } = self.algorithm;
        // A script that finds its lease expired stops after its first call.
        let is_late = hold.until - hold.from > LEASE_MS;
        let release = &release[..release.len().min(if is_late { 2 } else { 3 })];
        let noise = (1..)
            .zip(NOISE)
            .filter(|_| self.has_noise)
            .map(|(delay, commands)| (*commands, hold.from + delay));
        let all = [(acquire, hold.from), (release, hold.until)].into_iter().chain(noise);
        all.map(|(commands, time)| request(commands, time, hold.host, &key, &value)).collect()
    }

    pub(super) fn render(&self, history: &History) -> Log {
        let sent = history.holds.iter().flat_map(|hold| self.requests(hold));
        let mut requests: Vec<_> = sent.filter(|(time, _)| history.shows(*time)).collect();
        // One ordinary lock beside it lets the log pass if the other is dropped.
        for (host, time) in [(1, history.tail + 1_000), (2, history.tail + 2_000)] {
            let value = format!("0998078fd3f{host}");
            requests.push(request(ALGORITHMS[0].acquire, time, host, "lock:other", &value));
            requests.push(request(COMPARE_AND_DELETE, time + 500, host, "lock:other", &value));
        }
        requests.sort();
        Log {
            files: vec![requests.into_iter().map(|(_, lines)| lines).collect()],
            options: Options::default(),
            shows_overlap: history.shows_overlap(),
            is_ordinary: history.is_whole() && self.algorithm.is_read,
        }
    }
}
