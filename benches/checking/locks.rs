//! Histories of one lock that many clients want.

use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};

/// What happens.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// Questions that are answered.
    pub operations: usize,
    /// Who want the lock.
    pub clients: usize,
    /// How many releases are indeterminate.
    pub unknown: usize,
    /// Whether two have the lock at once, near the end.
    pub is_bad: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Plan { operations: 1_000, clients: 50, unknown: 0, is_bad: false }
    }
}

/// What a client is at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum At {
    Rest,
    Waits,
    Has,
    GivesBack,
}

impl Plan {
    /// The history. The next one who gets the lock is drawn.
    pub fn events(self) -> Vec<Event> {
        let Plan { operations, clients, unknown, is_bad } = self;
        let (mut events, mut at) = (Vec::with_capacity(2 * operations), vec![At::Rest; clients]);
        let mut process: Vec<i64> = (0..clients as i64).collect();
        let (mut random, mut token, mut owner, mut done, mut lost) =
            (88_172_645_463_325_252_u64, 0, None, 0, 0);
        let mut bad_left = is_bad;
        while done < operations {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            let client = (random >> 20) as usize % clients;
            let lock = Lock { owner: Some(Name::Int(client as i64)), ..Lock::default() };
            let is_violated =
                bad_left && done > operations * 99 / 100 && owner.is_some_and(|holder| at[holder] == At::Has);
            let (kind, f, value) = match at[client] {
                At::Rest => {
                    at[client] = At::Waits;
                    (Kind::Invoke, F::Acquire, lock)
                }
                At::Waits if owner.is_none() || is_violated => {
                    bad_left &= owner.is_none();
                    (at[client], owner, token) = (At::Has, Some(client), token + 1);
                    (Kind::Ok, F::Acquire, Lock { token: Some(token), ..lock })
                }
                At::Waits => continue,
                At::Has => {
                    at[client] = At::GivesBack;
                    (Kind::Invoke, F::Release, lock)
                }
                At::GivesBack => {
                    at[client] = At::Rest;
                    owner = owner.filter(|owner| *owner != client);
                    let is_lost = lost < unknown && done > operations * lost / unknown.max(1);
                    lost += usize::from(is_lost);
                    (if is_lost { Kind::Info } else { Kind::Ok }, F::Release, lock)
                }
            };
            done += usize::from(kind != Kind::Invoke);
            let line = events.len() as u64 + 1;
            events.push(Event {
                process: Process::Client(process[client]),
                kind,
                f,
                key: None,
                value: Value::Lock(value),
                error: None,
                time_ns: Some(line as i64 * 1_000),
                line,
            });
            process[client] += if kind == Kind::Info { clients as i64 } else { 0 };
        }
        events
    }
}
