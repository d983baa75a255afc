//! Replays the Redis commands of locks that use `SET NX`, to learn their results, which `MONITOR` does not
//! show.
//!
//! A `SET NX` succeeded if its key was absent. That is a guess before the key has been deleted once, and near
//! an expiry. A script that compares the key's value is evidence, and corrects the guess:
//!
//! ```text
//! client a: SET k va NX PX 30000        granted, as a guess: a holder from before the log may have the key
//! client b: SET k vb NX PX 30000        refused, because a's key is live
//! client b: EVALSHA … k vb, get, del    the key had b's value, so b was granted after all and a was not
//! ```
//!
//! `monitor` passes in every request, and takes the operations from [`Keys::finish`].

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::{Command, Operation, QuotedLine};

/// The distance from an expiry within which the result of a `SET NX` is a guess. Redis expires keys by the
/// millisecond, and prints a command after it has run, so this margin must be well above 1 ms.
const EXPIRY_MARGIN_US: i64 = 5_000;

/// The place of a request in the output.
#[derive(Clone, Copy)]
struct Position {
    line: u64,
    time_us: i64,
}

impl Position {
    fn of(command: &Command) -> Self {
        Position { line: command.line, time_us: command.time_us }
    }
}

/// A release of a grant that the log lacks.
struct StrayRelease {
    at: Position,
    client: String,
}

impl StrayRelease {
    fn of(origin: &Command) -> Self {
        StrayRelease { at: Position::of(origin), client: origin.client.clone() }
    }
}

/// A request for a lock, and what has followed it.
struct Claim {
    line: u64,
    time_us: i64,
    client: String,
    /// The value that the client has tried to store, which identifies it in a release script.
    value: String,
    is_granted: bool,
    /// Whether `is_granted` may be wrong.
    is_guess: bool,
    /// The last renewal, or the release.
    last: Option<Position>,
    is_released: bool,
    /// Whether the release is a guess, because a `DEL` came from another connection of the same host.
    is_pooled: bool,
    /// The lease, if the request set an expiry, so that only a holder has reason to set another.
    lease_us: Option<i64>,
}

impl Claim {
    /// Notes a release or a renewal that names this claim's value, which overrides a guess.
    fn note(&mut self, origin: &Command, is_release: bool) {
        // A client that repeats a failed release has stopped working at the first.
        if !self.is_released || std::mem::take(&mut self.is_pooled) {
            (self.last, self.is_released) = (Some(Position::of(origin)), is_release);
        }
    }
}

/// The replayed state of one key. The indices refer to `claims`.
#[derive(Default)]
struct Key {
    /// The number of its database, once it has a claim.
    database: String,
    claims: Vec<Claim>,
    /// The latest claim with each value, and the latest unreleased grant on each connection.
    by_value: FxHashMap<String, usize>,
    by_client: FxHashMap<String, usize>,
    /// The claim whose value the key has, if it exists.
    holder: Option<usize>,
    expiry_us: Option<i64>,
    /// Whether the key's state is known, rather than left over from before the log.
    is_known: bool,
    /// Whether a client has tried to set the key if absent. Scripts also compare the values of ordinary keys.
    is_lock: bool,
    strays: Vec<StrayRelease>,
}

/// The replayed state of all keys.
#[derive(Default)]
pub(super) struct Keys {
    keys: FxHashMap<String, Key>,
    /// Whether each script, by its source or its digest, releases a lock rather than renewing it.
    releases: FxHashMap<String, bool>,
    /// Number of commands that have been applied to a key, as a measure of the memory in use.
    items: usize,
    /// The commands on a tracked key that the replay cannot interpret. They become gaps.
    pub(super) unread: Vec<QuotedLine>,
}

impl Keys {
    /// Returns the number of attempts, operations and unread lines that are kept.
    pub(super) fn len(&self) -> usize {
        self.items + self.unread.len()
    }

    /// Returns `true` if the commands on a key have been replayed as those of a lock.
    pub(super) fn is_lock(&self, name: &str) -> bool {
        self.keys.get(name).is_some_and(|key| key.is_lock)
    }

    /// Applies a client's command, which is followed by those of its script.
    pub(super) fn apply(&mut self, request: &[Command]) {
        let Some((outer, inner)) = request.split_first() else { return };
        if inner.is_empty() {
            self.apply_command(outer, outer, false);
        }
        let mut by_key = BTreeMap::<String, Vec<&Command>>::new();
        for call in inner {
            by_key.entry(call.key(1)).or_default().push(call);
        }
        for (name, calls) in by_key {
            self.apply_script(outer, &calls, name);
        }
    }

    /// Returns a key for a command that changes it, and counts that command.
    fn key(&mut self, name: String) -> &mut Key {
        self.items += 1;
        self.keys.entry(name).or_default()
    }

    /// Applies one command. `origin` is the client's own: the same command, or the script that has called it.
    /// If `is_absent`, that script has just found that the key does not exist.
    fn apply_command(&mut self, command: &Command, origin: &Command, is_absent: bool) {
        let (name, is_tracked) = (command.key(1), self.keys.contains_key(&command.key(1)));
        let has = |flag: &str| command.words.iter().skip(3).any(|word| word.eq_ignore_ascii_case(flag));
        let compares_own_value =
            |pair: &[String]| pair[0].eq_ignore_ascii_case("ifeq") && pair[1] == command.word(2);
        match command.word(0) {
            "set" | "setnx" if is_absent || has("nx") || command.word(0) == "setnx" => {
                self.key(name).claim(origin, command.word(2), expiry_us(command), is_absent);
            }
            "del" | "unlink" | "getdel" => {
                for index in 1..command.words.len() {
                    if self.keys.contains_key(&command.key(index)) {
                        self.key(command.key(index)).delete(origin);
                    }
                }
            }
            "flushall" | "flushdb" => {
                let is_flushed =
                    |key: &&mut Key| command.word(0) == "flushall" || key.database == command.database;
                self.keys.values_mut().filter(is_flushed).for_each(|key| key.holder = None);
            }
            _ if !is_tracked => {}
            "expire" | "pexpire" | "expireat" | "pexpireat" | "persist" => {
                if self.keys[&name].seems_refused(origin) {
                    self.unread.push(QuotedLine { line: origin.line, text: command.words.join(" ") });
                }
                self.key(name).expire(command, origin)
            }
            // `DELEX k IFEQ v` deletes the key only if it has that value, as a release script does.
            "delex" if command.word(2).eq_ignore_ascii_case("ifeq") => {
                self.key(name).compare(origin, command.word(3), None, true);
            }
            // Valkey's name for the same command.
            "delifeq" => self.key(name).compare(origin, command.word(2), None, true),
            // `SET k v IFEQ v` renews the key only if it has that value, as a renewal script does.
            "set" if command.words.get(3..).unwrap_or_default().windows(2).any(compares_own_value) => {
                let key = self.key(name);
                let is_held = key.has_value(command.word(2)) && key.is_live(origin.time_us);
                key.compare(origin, command.word(2), None, false);
                if is_held && !has("keepttl") {
                    key.expiry_us = expiry_us(command);
                }
            }
            // A `SET` of an existing key or of the holder's value is a renewal.
            "set" if has("xx") || self.keys[&name].has_value(command.word(2)) => {
                let key = self.key(name);
                key.expiry_us = expiry_us(command);
                let own = key.by_value.get(command.word(2)).map(|index| &mut key.claims[*index]);
                if let Some(claim) = own.filter(|claim| claim.is_granted) {
                    claim.note(origin, false);
                }
            }
            // Any other write may have taken the lock by force.
            "set" | "setex" | "psetex" | "getset" | "rename" | "delex" => {
                self.unread.push(QuotedLine { line: origin.line, text: command.words.join(" ") })
            }
            _ => {}
        }
    }

    /// Applies the commands that a script has called on one key.
    fn apply_script(&mut self, origin: &Command, calls: &[&Command], name: String) {
        let called = |names: &[&str]| calls.iter().copied().find(|call| names.contains(&call.word(0)));
        let (deletes, extends) =
            (called(&["del", "unlink"]).is_some(), called(&["pexpire", "expire", "set", "pexpireat"]));
        // `EVALSHA script numkeys key… argument…`
        let first_argument =
            origin.word(2).parse::<usize>().map_or(usize::MAX, |keys| keys.saturating_add(3));
        let arguments = origin.words.get(first_argument..).unwrap_or_default();
        let is_claim = |call: &&Command| {
            call.word(0) == "setnx" || call.words.iter().skip(3).any(|word| word.eq_ignore_ascii_case("nx"))
        };
        if let ([call], Some(value)) = (calls, arguments.first())
            && call.word(0) == "exists"
        {
            // Redlock's script stops here if the key exists.
            self.key(name).add(origin, value, false);
            return;
        }
        if calls[0].word(0) != "get" || calls.iter().any(is_claim) {
            for call in calls {
                self.apply_command(call, origin, calls[0].word(0) == "exists");
            }
            return;
        }
        // The script compares the key's value, and deletes or extends the key only if that is its caller's.
        // After a mismatch it calls nothing more, so its purpose must be remembered from a call that matched.
        if deletes || extends.is_some() {
            self.releases.insert(origin.word(1).to_owned(), deletes);
        }
        let is_release = self.releases.get(origin.word(1)).copied();
        let known = self
            .keys
            .get(&name)
            .and_then(|key| arguments.iter().find(|argument| key.by_value.contains_key(*argument)));
        let Some(value) = known.or(arguments.first()) else { return };
        // If the script has never matched, its arguments decide: a renewal has a duration beside the value.
        let is_release = is_release.unwrap_or(arguments.len() == 1);
        let key = self.key(name);
        key.compare(origin, value, Some(deletes || extends.is_some()), is_release);
        key.expiry_us = extends.map_or(key.expiry_us, expiry_us);
    }

    /// Returns the operations, and the number of refused requests.
    pub(super) fn finish(mut self) -> (Vec<Operation>, u64) {
        let (mut operations, mut refused) = (Vec::new(), 0);
        self.keys.retain(|_, key| key.is_lock);
        for (name, key) in self.keys {
            let mut add = |Position { line, time_us }, client: &String, f, lease_us| {
                operations.push(Operation {
                    line,
                    time_us,
                    client: client.clone(),
                    f,
                    key: name.clone(),
                    lease_us,
                });
            };
            for stray in &key.strays {
                add(stray.at, &stray.client, "released", None);
            }
            for claim in &key.claims {
                refused += u64::from(!claim.is_granted);
                if claim.is_granted {
                    // One connection may serve several holders at once, so each grant gets a client of its
                    // own.
                    let client = format!("{}#{}", claim.client, claim.line);
                    add(
                        Position { line: claim.line, time_us: claim.time_us },
                        &client,
                        "acquired",
                        claim.lease_us,
                    );
                    if let Some(at) = claim.last {
                        add(at, &client, if claim.is_released { "released" } else { "renewed" }, None);
                    }
                }
            }
        }
        (operations, refused)
    }
}

impl Key {
    fn has_value(&self, value: &str) -> bool {
        self.holder.is_some_and(|holder| self.claims[holder].value == value)
    }

    /// Returns `true` if the key exists and has not expired at this time.
    fn is_live(&self, time_us: i64) -> bool {
        self.holder.is_some() && self.expiry_us.is_none_or(|expiry_us| time_us <= expiry_us)
    }

    /// Returns `true` if the replay has refused a connection's latest request. If it then renews, the key was
    /// lost in a way that the output does not show, such as an eviction.
    fn seems_refused(&self, origin: &Command) -> bool {
        /// Number of recent requests among which that of the connection is sought.
        const RECENT: usize = 64;
        let own = self.claims.iter().rev().take(RECENT).find(|claim| claim.client == origin.client);
        let is_foreign =
            self.holder.is_none_or(|holder| host(&self.claims[holder].client) != host(&origin.client));
        own.is_some_and(|claim| !claim.is_granted && claim.lease_us.is_some() && claim.line != origin.line)
            && is_foreign
    }

    /// Takes back the holder's grant if it was a guess.
    fn retract(&mut self) {
        if let Some(holder) = self.holder.take_if(|holder| self.claims[*holder].is_guess) {
            self.claims[holder].is_granted = false;
        }
    }

    fn grant(&mut self, index: usize) {
        self.claims[index].is_granted = true;
        self.by_client.insert(self.claims[index].client.clone(), index);
        self.holder = Some(index);
    }

    /// Adds a claim that is not granted, and returns its index.
    fn add(&mut self, origin: &Command, value: &str, is_guess: bool) -> usize {
        self.database.clone_from(&origin.database);
        self.by_value.insert(value.to_owned(), self.claims.len());
        let (line, time_us, client, value) =
            (origin.line, origin.time_us, origin.client.clone(), value.to_owned());
        self.claims.push(Claim {
            line,
            time_us,
            client,
            value,
            is_granted: false,
            is_guess,
            last: None,
            is_released: false,
            is_pooled: false,
            lease_us: None,
        });
        self.claims.len() - 1
    }

    /// Applies a `SET NX`. If `is_absent`, a script has shown that it succeeds. Otherwise the replayed state
    /// decides.
    fn claim(&mut self, origin: &Command, value: &str, expiry_us: Option<i64>, is_absent: bool) {
        self.is_lock = true;
        // A client that asks again with the same value has been refused, so a grant that was only guessed is
        // wrong.
        let is_retry = self.has_value(value)
            && self.holder.is_some_and(|holder| self.claims[holder].client == origin.client);
        let was_guess = is_retry
            && self.is_live(origin.time_us)
            && self.holder.is_some_and(|holder| self.claims[holder].is_guess);
        if was_guess {
            self.retract();
        }
        let is_near_expiry = self
            .expiry_us
            .is_some_and(|expiry_us| expiry_us.abs_diff(origin.time_us) <= EXPIRY_MARGIN_US as u64);
        // The key may exist from before the log.
        let is_first = !self.is_known && self.holder.is_none();
        let index = self.add(origin, value, !is_absent && (is_first || is_near_expiry || was_guess));
        self.claims[index].lease_us = expiry_us.map(|end_us| end_us.saturating_sub(origin.time_us));
        if is_absent || !self.is_live(origin.time_us) {
            self.grant(index);
            self.expiry_us = expiry_us;
        }
    }

    /// Applies an `EXPIRE`, which renews the hold of its connection.
    fn expire(&mut self, command: &Command, origin: &Command) {
        let (old_us, new_us) = (self.expiry_us, expiry_us(command));
        // The options of `EXPIRE` make it depend on the current expiry.
        let is_met = |condition: &String| match &*condition.to_ascii_lowercase() {
            "nx" => old_us.is_none(),
            "xx" => old_us.is_some(),
            "gt" => old_us.is_some() && new_us > old_us,
            "lt" => old_us.is_none() || new_us < old_us,
            _ => true,
        };
        if self.is_live(origin.time_us) && command.words.iter().skip(3).all(is_met) {
            self.expiry_us = new_us;
        }
        let own = self.by_client.get(&origin.client).map(|index| &mut self.claims[*index]);
        if let Some(claim) = own.filter(|claim| claim.is_granted && !claim.is_released) {
            claim.last = Some(Position::of(origin));
        }
    }

    /// Applies a `DEL`, which names no holder. It ends the hold of its connection, or else the current one if
    /// that is on the same host, because a pool may release on another connection than it has acquired on.
    fn delete(&mut self, origin: &Command) {
        let is_open = |index: &usize| self.claims[*index].is_granted && !self.claims[*index].is_released;
        let pooled = self
            .holder
            .filter(|holder| is_open(holder) && host(&self.claims[*holder].client) == host(&origin.client));
        match self.by_client.remove(&origin.client).filter(is_open).or(pooled) {
            Some(index) => {
                let claim = &mut self.claims[index];
                claim.note(origin, true);
                claim.is_pooled = claim.client != origin.client;
            }
            None => self.strays.push(StrayRelease::of(origin)),
        }
        (self.holder, self.is_known) = (None, true);
    }

    /// Applies a release or a renewal that takes effect only if the key has `value`. `matched` is its result,
    /// if shown.
    fn compare(&mut self, origin: &Command, value: &str, matched: Option<bool>, is_release: bool) {
        let is_expected = self.has_value(value) && self.is_live(origin.time_us);
        let (matched, claim) = (matched.unwrap_or(is_expected), self.by_value.get(value).copied());
        // The script contradicts the replay.
        if matched != is_expected {
            self.retract();
        }
        match claim {
            // Even a release that comes too late shows that its client was working until now.
            Some(index) if matched || self.claims[index].is_granted => {
                if matched {
                    self.grant(index);
                    self.claims[index].is_guess = false;
                }
                self.claims[index].note(origin, is_release);
            }
            // Redlock releases after every refusal.
            Some(_) => {}
            // The client has held the lock since before the log, and others are refused from here on.
            None if matched && !is_release => {
                let index = self.add(origin, value, false);
                self.grant(index);
            }
            None => {
                // A refused claim, so that a repetition of the release counts for nothing.
                self.add(origin, value, false);
                self.strays.push(StrayRelease::of(origin));
            }
        }
        self.is_known |= matched;
        self.holder.take_if(|_| matched && is_release);
    }
}

/// Returns the host of an address such as `10.0.0.1:4000`.
pub(super) fn host(client: &str) -> Option<&str> {
    client.rsplit_once(':').map(|(host, _port)| host)
}

/// Returns the time at which a command makes its key expire, or `None` if it sets no expiry.
pub(super) fn expiry_us(command: &Command) -> Option<i64> {
    // The unit is an option in `SET k v NX PX 30000`, and the command itself in `PEXPIRE k 30000`.
    let from_option = |pair: &[String]| Some((pair[0].to_ascii_lowercase(), pair[1].parse::<i64>().ok()?));
    let from_command = || Some((command.word(0).to_owned(), command.word(2).parse::<f64>().ok()? as i64));
    let (unit, amount) = command.words.get(3..)?.windows(2).find_map(from_option).or_else(from_command)?;
    let (base_us, unit_us) = match &*unit {
        "ex" | "expire" | "setex" => (command.time_us, 1_000_000),
        "px" | "pexpire" | "psetex" => (command.time_us, 1_000),
        "exat" | "expireat" => (0, 1_000_000),
        "pxat" | "pexpireat" => (0, 1_000),
        _ => return None,
    };
    Some(base_us.saturating_add(amount.saturating_mul(unit_us)))
}
