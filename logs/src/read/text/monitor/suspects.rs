//! Finds the keys that may be locks of a kind that neither `keys` nor `hashes` can read.
//!
//! An overlap on such a key would go unseen, so `monitor` reports one write to it as a gap. Ordinary caches
//! and counters must not be reported, or no log would pass. A key is suspect in these cases:
//!
//! ```text
//! SET lock:orders a                              it is named like a lock
//! HSETNX jobs 7 a, and later HDEL jobs 7         a conditional write is undone
//! a script stores an owner, another compares it  as an acquire and a release do
//! SADD busy 7 and SREM busy 7, twice at once     two connections add and remove it, and overlap
//! ```

use rustc_hash::{FxHashMap, FxHashSet};

use super::keys::expiry_us;
use super::{Command, QuotedLine};
use crate::read::phrase::words;

const LOCK_WORDS: &[&str] = &["lock", "locks", "locked", "redlock", "mutex", "semaphore", "lease", "leader"];
const STRING_WRITES: &[&str] = &["set", "setnx", "setex", "psetex", "getset"];
const OTHER_WRITES: &[&str] = &[
    "mset",
    "msetnx",
    "hset",
    "hsetnx",
    "hmset",
    "hsetex",
    "sadd",
    "zadd",
    "setbit",
    "rename",
    "renamenx",
    "restore",
    "json.set",
    "lpush",
    "rpush",
    "lpop",
    "rpop",
    "blpop",
    "brpop",
    "lmove",
    "blmove",
    "rpoplpush",
    "brpoplpush",
];
/// Writes that also keep statistics, so that a name such as `lock:count` means nothing.
const INCREMENTS: &[&str] = &["incr", "incrby", "hincrby", "zincrby"];
const REMOVALS: &[&str] =
    &["del", "unlink", "getdel", "delex", "delifeq", "hdel", "hgetdel", "srem", "zrem", "lrem"];
/// Number of recent values of conditional writes that are remembered for each key.
const VALUES_MAX: usize = 4;
/// Number of connections that may have written a key and not yet removed it. With more, it is taken for a
/// cache.
const WRITERS_MAX: usize = 4;

/// A write to a key.
struct Write {
    line: u64,
    verb: String,
}

/// A connection that has written a key.
#[derive(PartialEq, Eq)]
struct Writer {
    client: String,
    /// The member of the set, list or hash that it has written. Empty for a string.
    member: String,
}

/// The evidence on one key.
#[derive(Default)]
struct Suspect {
    /// The first write, which is quoted if the key turns out to be suspect.
    first_write: Option<Write>,
    /// The first write that cannot be replayed even on a known lock.
    foreign_write: Option<Write>,
    is_suspect: bool,
    /// Whether a write depended on the state of the key.
    is_conditional: bool,
    /// The values that conditional writes have stored. A client names its own again when it releases.
    values: Vec<String>,
    /// The connections that have written the key and not yet removed it.
    writers: Vec<Writer>,
    /// Whether one of those has removed what another had written too.
    has_overlap: bool,
    /// The first argument of a request that has written an owner on a condition, as an acquire does. It
    /// identifies a script.
    granting_script: Option<String>,
    /// The scripts that were given an owner and read the key, as a release does even if it comes too late.
    comparing_scripts: Vec<String>,
    /// The time at which the last string expires.
    expiry_us: Option<i64>,
}

/// The evidence on all keys.
#[derive(Default)]
pub(super) struct Suspects {
    keys: FxHashMap<String, Suspect>,
    /// The keys that each connection watches.
    watched: FxHashMap<String, Vec<String>>,
}

impl Suspects {
    pub(super) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Observes a client's command, which is followed by those of its script. `hashes` are the keys that it
    /// has used as a lock in a hash is used.
    pub(super) fn observe(&mut self, request: &[Command], hashes: &[String]) {
        let Some((origin, inner)) = request.split_first() else { return };
        match origin.word(0) {
            "watch" => self.watched.entry(origin.client.clone()).or_default().extend(origin.keys()),
            "exec" | "discard" | "unwatch" => {
                self.watched.remove(&origin.client);
            }
            _ => {}
        }
        // The first command with which the script has read each key.
        let mut reads = FxHashMap::<String, &str>::default();
        for command in if inner.is_empty() { request } else { inner } {
            let verb = command.word(0);
            for name in command.keys() {
                if [STRING_WRITES, OTHER_WRITES, INCREMENTS].iter().any(|verbs| verbs.contains(&verb)) {
                    let is_watched =
                        self.watched.get(&origin.client).is_some_and(|keys| keys.contains(&name));
                    // A write is conditional if its script has read the key, or if it sets an expiry under
                    // `WATCH`.
                    let read = reads
                        .get(&name)
                        .copied()
                        .or(expiry_us(command).filter(|_| is_watched).map(|_| "watch"));
                    let key = self.keys.entry(name.clone()).or_default();
                    key.observe_write(&name, command, origin, read);
                    if !STRING_WRITES.contains(&verb) && !hashes.contains(&name) {
                        key.foreign_write
                            .get_or_insert_with(|| Write { line: command.line, verb: verb.to_owned() });
                    }
                } else {
                    if let Some(key) = self.keys.get_mut(&name) {
                        key.observe_read_or_removal(&name, command, origin, !inner.is_empty());
                    }
                    // The grant of that owner may precede the log, so the key need not have been written yet.
                    if ["get", "hget", "hexists"].contains(&verb)
                        && !inner.is_empty()
                        && passes_owner(origin, &name)
                    {
                        self.keys.entry(name.clone()).or_default().observe_comparison(origin.word(1));
                    }
                    if !REMOVALS.contains(&verb) {
                        reads.entry(name).or_insert(verb);
                    }
                }
            }
        }
    }

    /// Returns the line and the text of one write to each suspect key. `is_lock` accepts the keys that were
    /// read as locks, and `companions` belong to those.
    pub(super) fn finish(
        mut self,
        is_lock: impl Fn(&str) -> bool,
        companions: &FxHashSet<String>,
    ) -> Vec<QuotedLine> {
        self.keys.retain(|name, _| !companions.contains(name));
        let writes = self.keys.into_iter().filter_map(|(name, key)| {
            let is_compared =
                |granting: &String| key.comparing_scripts.iter().any(|script| script != granting);
            let is_suspect = key.is_suspect || key.granting_script.as_ref().is_some_and(is_compared);
            let Write { line, verb } =
                if is_lock(&name) { key.foreign_write? } else { key.first_write.filter(|_| is_suspect)? };
            Some(QuotedLine { line, text: format!("{verb} {name}") })
        });
        writes.collect()
    }
}

impl Suspect {
    /// Observes a write. `read` is the command with which the same request has read or watched the key
    /// before.
    fn observe_write(&mut self, name: &str, command: &Command, origin: &Command, read: Option<&str>) {
        let verb = command.word(0);
        self.first_write.get_or_insert_with(|| Write { line: command.line, verb: verb.to_owned() });
        let has_flag = |flag: &str| command.words.iter().skip(2).any(|word| word.eq_ignore_ascii_case(flag));
        let is_conditional = read.is_some() || verb.ends_with("nx") || verb == "getset" || has_flag("nx");
        // Semaphores and variants of Redisson's lock also use a hash.
        let is_hash_lock = matches!((read, verb), (Some("exists" | "hexists"), "hset" | "hincrby"));
        self.is_suspect |= is_hash_lock || (is_named_like_a_lock(name) && !INCREMENTS.contains(&verb));
        if is_conditional {
            self.is_conditional = true;
            let is_owner = |word: &&String| may_be_owner(word) && origin.words.contains(word);
            let owners: Vec<String> =
                command.words.iter().skip(2).filter(is_owner).take(VALUES_MAX).cloned().collect();
            if !owners.is_empty() {
                self.granting_script = Some(origin.word(1).to_owned());
            }
            self.values.extend(owners);
            self.values.drain(..self.values.len().saturating_sub(VALUES_MAX));
        }
        let writer = writer(command, origin);
        let previous_expiry_us = std::mem::replace(&mut self.expiry_us, expiry_us(command));
        let is_live = previous_expiry_us.is_none_or(|expiry_us| command.time_us < expiry_us);
        // Unlike a cache, a lock is not overwritten or written twice, nor do many clients wait to remove it.
        if (is_live && STRING_WRITES.contains(&verb))
            || self.writers.contains(&writer)
            || self.writers.len() == WRITERS_MAX
        {
            (self.writers, self.has_overlap) = (Vec::new(), false);
        }
        self.writers.push(writer);
    }

    /// Observes a script that was given an owner and has read the key.
    fn observe_comparison(&mut self, script: &str) {
        // Of two different scripts, one is certain not to be the granting script.
        if self.comparing_scripts.len() < 2 && !self.comparing_scripts.iter().any(|known| known == script) {
            self.comparing_scripts.push(script.to_owned());
        }
    }

    /// Observes a read or a removal of a key that has been written.
    fn observe_read_or_removal(&mut self, name: &str, command: &Command, origin: &Command, is_script: bool) {
        let is_removal = REMOVALS.contains(&command.word(0));
        // A release that comes too late only reads the key.
        let names_value = is_script && self.values.iter().any(|value| origin.words.contains(value));
        let is_undone = is_removal || command.word(0).starts_with("decr");
        self.is_suspect |=
            (self.is_conditional && (is_removal || names_value)) || (is_undone && is_named_like_a_lock(name));
        if !is_removal {
            return;
        }
        let own = writer(command, origin);
        match self.writers.iter().position(|writer| *writer == own) {
            Some(index) => {
                self.writers.remove(index);
                // The second of two overlapping writers has removed its entry too.
                self.is_suspect |= self.has_overlap;
                self.has_overlap = self.writers.iter().any(|writer| writer.member == own.member);
            }
            // A cache is cleared by any client.
            None => (self.writers, self.has_overlap) = (Vec::new(), false),
        }
    }
}

/// Returns `false` for a number, and for a word that is no longer than `KEEPTTL`, the longest option of
/// `SET`.
fn may_be_owner(word: &str) -> bool {
    word.parse::<f64>().is_err() && word.len() > "keepttl".len()
}

/// Returns `true` if a call of a script has an argument besides the key that may be an owner.
fn passes_owner(call: &Command, key: &str) -> bool {
    call.words.iter().skip(3).any(|argument| argument != key && may_be_owner(argument))
}

/// Returns the connection and the member that a write or a removal concerns.
fn writer(command: &Command, origin: &Command) -> Writer {
    /// A member may be a large payload, of which the start is enough to compare.
    const MEMBER_CHARS_MAX: usize = 64;
    let member = match command.word(0) {
        "sadd" | "srem" | "hset" | "hdel" | "zrem" | "lpush" | "rpush" => command.word(2),
        "zadd" | "lrem" => command.word(3),
        _ => "",
    };
    Writer { client: origin.client.clone(), member: member.chars().take(MEMBER_CHARS_MAX).collect() }
}

/// Returns `true` for a key such as `lock:orders` or `mutex7`.
pub(super) fn is_named_like_a_lock(key: &str) -> bool {
    let words = words(key);
    let has = |list: &[&str]| {
        words.iter().any(|word| list.contains(&word.trim_end_matches(|c: char| c.is_ascii_digit())))
    };
    // python-redis-lock wakes its waiters through a list whose name starts with `lock-signal`.
    has(LOCK_WORDS) && !has(&["signal"])
}
