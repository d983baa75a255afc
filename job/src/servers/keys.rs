//! Saves, reads, restores and ages the keys of a job's Redis server, on behalf of `Servers`.
//!
//! Keys are read as rows, so that the comparison treats Redis and SQL alike:
//!
//! ```text
//! SET stock 5          place stock    no member    value 5
//! HSET user:1 age 30   place user:1   member age   value 30
//! SADD seen 7          place seen     member 7     no value
//! ```
//!
//! Each operation on all keys is one Lua script, which Redis runs atomically. Such a script is put together
//! from the constants below: [`FUNCTIONS`] if needed, a part that defines `out` and `visit`, and
//! [`EACH_KEY`].

use std::time::Duration;

use fencepost_servers::process::{Error, Result};
use fencepost_servers::wire::redis::{Frame, Redis};

use crate::record::exchange::Server;
use crate::record::mask::Mask;
use crate::record::now;
use crate::record::serial::ClockAdvance;
use crate::record::state::{Cell, Place, Row, Rows, State};

/// Calls `visit` for each key in each of Redis's 16 default databases, and returns `out`.
const EACH_KEY: &str = "
for db = 0, 15 do
    redis.call('select', db)
    for _, key in ipairs(redis.call('keys', '*')) do visit(db, key) end
end
return out";

/// Defines `pending`, which returns the ID, consumer, idle time and group of each unacknowledged entry of a
/// stream, and `expiring_fields`, which returns each field of a hash that expires, followed by its time to
/// live (Redis 7.4).
const FUNCTIONS: &str = "
local function pending(key)
    local found = {}
    for _, group in ipairs(redis.call('type', key).ok == 'stream' and redis.call('xinfo', 'groups', key) or {}) do
        for _, entry in ipairs(redis.call('xpending', key, group[2], '-', '+', group[6])) do
            table.insert(found, {id = entry[1], consumer = entry[2], idle = entry[3], group = group[2]})
        end
    end
    return found
end
local function expiring_fields(key)
    local found = {}
    for _, field in ipairs(redis.call('type', key).ok == 'hash' and redis.call('hkeys', key) or {}) do
        local ttl = redis.pcall('hpttl', key, 'fields', 1, field)[1]
        if not ttl then break end
        if ttl >= 0 then table.insert(found, field) table.insert(found, ttl) end
    end
    return found
end";

/// Returns the database, name, type, time to live and content of each key, and the time to live of each
/// field.
///
/// The unacknowledged entries of a stream appear as a hash of claims. An idle time would differ in each
/// reading, so the argument stands for the time of their delivery.
const READ: &str = "
local out = {}
local function visit(db, key)
    local kind, items = redis.call('type', key).ok, {}
    if kind == 'string' then items = {redis.call('get', key)}
    elseif kind == 'hash' then items = redis.call('hgetall', key)
    elseif kind == 'zset' then items = redis.call('zrange', key, 0, -1, 'withscores')
    elseif kind == 'set' then items = redis.call('smembers', key)
    elseif kind == 'list' then items = redis.call('lrange', key, 0, -1)
    elseif kind == 'stream' then
        for i, entry in ipairs(redis.call('xrange', key, '-', '+')) do items[i] = table.concat(entry[2], ' ') end
    elseif kind ~= 'none' then items = {redis.sha1hex(redis.call('dump', key))} end
    out[#out + 1] = {db, key, kind, redis.call('pttl', key), items, expiring_fields(key)}
    for _, entry in ipairs(pending(key)) do
        out[#out + 1] = {db, 'pending ' .. key, 'hash', -1, {entry.group .. ' ' .. entry.id, ARGV[1]}, {}}
    end
end";

/// Returns `db,key,ttl,dump` for each key, which [`RESTORE`] takes. The key and the dump are in hexadecimal,
/// because they can be binary. A time to live of 0 means that the key does not expire.
const SAVE: &str = "
local out = {}
local function hex(text) return (text:gsub('.', function(c) return string.format('%02x', c:byte()) end)) end
local function visit(db, key)
    out[#out + 1] = db .. ',' .. hex(key) .. ',' .. math.max(redis.call('pttl', key), 0) .. ',' .. hex(redis.call('dump', key))
end";

/// Replaces all keys by those in the argument, which is the joined output of [`SAVE`].
const RESTORE: &str = "
local function raw(text) return (text:gsub('..', function(c) return string.char(tonumber(c, 16)) end)) end
redis.call('flushall')
for db, key, ttl, value in ARGV[1]:gmatch('(%d+),(%x*),(%d+),(%x+)') do
    redis.call('select', db)
    redis.call('restore', raw(key), ttl, raw(value))
end
return 0";

/// Lets the argument's number of milliseconds pass for everything that can be a lease: the lifetimes of keys
/// and hash fields shrink, and the idle times of a stream's pending entries grow.
const SHORTEN_LIFETIMES: &str = "
local out = 0
local function visit(db, key)
    local ttl = redis.call('pttl', key)
    if ttl >= 0 then redis.call('pexpire', key, string.format('%d', ttl - ARGV[1])) end
    local fields = expiring_fields(key)
    for i = 1, #fields, 2 do
        redis.call('hpexpire', key, string.format('%d', math.max(fields[i + 1] - ARGV[1], 0)), 'fields', 1, fields[i])
    end
    for _, entry in ipairs(pending(key)) do
        redis.call('xclaim', key, entry.group, entry.consumer, 0, entry.id, 'idle', string.format('%d', entry.idle + ARGV[1]), 'justid')
    end
end";

/// Replaces the value of a string, of a hash's field, or the score of a sorted set's member. The key keeps
/// its lifetime.
const REWRITE: &str = "
local db, key, member, value = unpack(ARGV)
redis.call('select', db)
local kind = redis.call('type', key).ok
if kind == 'string' then redis.call('set', key, value, 'keepttl')
elseif kind == 'hash' then redis.call('hset', key, member, value)
elseif kind == 'zset' then redis.call('zadd', key, value, member) end
return 0";

/// A direct connection to the job's Redis, and the prepared data.
pub(crate) struct Keys {
    wire: Redis,
    /// The prepared data as rows, which [`Keys::read`] subtracts.
    initial: Rows,
    /// The prepared data in the form of [`SAVE`].
    saved: String,
    /// The start of the audit, in seconds since the Unix epoch. [`READ`] gives it as the time at which each
    /// pending entry was delivered.
    origin: String,
}

/// The prepared keys of one server, for another.
pub(crate) struct SavedKeys {
    saved: String,
    origin: String,
}

impl Keys {
    pub(crate) fn new(port: u16) -> Keys {
        Keys {
            wire: Redis::new([port].into_iter(), None),
            initial: Rows::default(),
            saved: String::new(),
            origin: now().as_secs().to_string(),
        }
    }

    /// Runs a script, and returns the items of its result, or none if that is not a list.
    fn run(&self, script: &str, arguments: &[&str]) -> Result<Vec<Frame>> {
        let failure =
            |reason: &str| Error::Unsupported(format!("cannot read or reset the job's Redis: {reason}"));
        match self.wire.call(0, &[&["EVAL", script, "0"], arguments].concat()) {
            Some(Frame::List(items)) => Ok(items),
            Some(Frame::Error(error)) => Err(failure(&error)),
            Some(_) => Ok(Vec::new()),
            None => Err(failure("it did not respond within 1 s\nprepare fewer keys")),
        }
    }

    /// Makes the current keys those that [`Keys::restore`] returns to.
    pub(crate) fn save(&mut self) -> Result<()> {
        let dumps = self.run(&[SAVE, EACH_KEY].concat(), &[])?;
        self.saved = dumps.iter().map(Frame::to_string).collect::<Vec<_>>().join(" ");
        self.initial = self.read_all()?.rows;
        Ok(())
    }

    pub(crate) fn saved(&self) -> SavedKeys {
        SavedKeys { saved: self.saved.clone(), origin: self.origin.clone() }
    }

    /// Makes the prepared keys of another server those of this one.
    pub(crate) fn adopt(&mut self, SavedKeys { saved, origin }: &SavedKeys) -> Result<()> {
        (self.saved, self.origin) = (saved.clone(), origin.clone());
        self.restore()?;
        self.initial = self.read_all()?.rows;
        Ok(())
    }

    /// Puts the prepared keys back, with the lifetimes that they had when they were saved.
    pub(crate) fn restore(&self) -> Result<()> {
        self.run(RESTORE, &[&self.saved]).map(drop)
    }

    pub(crate) fn clear(&self) -> Result<()> {
        self.run(RESTORE, &[""]).map(drop)
    }

    /// Returns the rows that differ from the prepared data, and the lifetimes of all keys.
    pub(crate) fn read(&self) -> Result<State> {
        let state = self.read_all()?;
        Ok(State { rows: state.rows.minus(&self.initial), ..state })
    }

    /// Returns every key as rows, with the lifetimes of keys and hash fields. A key outside database 0 is
    /// named as in `db3 stock`.
    pub(crate) fn read_all(&self) -> Result<State> {
        let mut state = State::default();
        for key in self.run(&[FUNCTIONS, READ, EACH_KEY].concat(), &[&self.origin])? {
            let Frame::List(key) = key else { continue };
            let [
                Frame::Number(db),
                name,
                kind,
                Frame::Number(ttl_ms),
                Frame::List(items),
                Frame::List(fields),
            ] = &key[..]
            else {
                continue;
            };
            let name = if *db == 0 { name.to_string() } else { format!("db{db} {name}") };
            // The time to live is negative if the key does not expire.
            if let Ok(ms) = u64::try_from(*ttl_ms) {
                state.lifetimes.insert(name.clone(), Duration::from_millis(ms));
            }
            for field in fields.chunks(2) {
                if let [field, Frame::Number(ms)] = field {
                    state
                        .lifetimes
                        .insert(format!("{name} {field}"), Duration::from_millis(ms.unsigned_abs()));
                }
            }
            let place = Place { server: Server::Redis, name };
            let cell = |column: &str, value: &Frame| vec![Cell::new(column, value.to_string())];
            let kind = kind.to_string();
            // Hashes and sorted sets come as pairs of a member and its value or score.
            let frames_per_item = if matches!(kind.as_str(), "hash" | "zset") { 2 } else { 1 };
            // The order of a list is left out: it is no damage if two instances append in turn.
            for item in items.chunks(frames_per_item) {
                let (key, cells) = match (kind.as_str(), item) {
                    (_, [member, value]) => (cell("member", member), cell("value", value)),
                    ("string", _) => (Vec::new(), cell("value", &item[0])),
                    _ => (cell("member", &item[0]), Vec::new()),
                };
                state.rows.add(Row { place: place.clone(), key, cells }, 1);
            }
        }
        Ok(state)
    }

    /// Shortens the life of every key, and moves back the times in the keys whose patterns are among the
    /// places of the advance.
    pub(crate) fn age(&self, clock_advance: &ClockAdvance, mask: &Mask) -> Result<()> {
        let (by, places) = (clock_advance.length, &clock_advance.places);
        let milliseconds = clock_advance.for_keys().as_millis().to_string();
        self.run(&[FUNCTIONS, SHORTEN_LIFETIMES, EACH_KEY].concat(), &[&milliseconds])?;
        let is_timed = |row: &&Row| places.contains(&row.place.generalised());
        for row in self.read()?.rows.added().filter(is_timed) {
            // Binary data has been escaped, and cannot be written back.
            let Some(value) = row.value("value").filter(|value| !value.contains('\\')) else { continue };
            let (name, aged) = (&row.place.name, mask.aged(value, by));
            if aged == value {
                continue;
            }
            // This undoes the naming of `read_all`: `db3 stock` is the key `stock` in database 3.
            let in_db = name
                .strip_prefix("db")
                .and_then(|rest| rest.split_once(' '))
                .filter(|(number, _)| number.parse::<u8>().is_ok());
            let (db, key) = in_db.unwrap_or(("0", name));
            self.run(REWRITE, &[db, key, row.value("member").unwrap_or_default(), &aged])?;
        }
        Ok(())
    }
}
