//! The Redis recipes, on Redis and on Valkey.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use fencepost_servers::process::START_TIMEOUT;
use fencepost_servers::server::{Cluster, Kind};

use super::explore::{Anomaly, Case, anomaly, assert_safe};
use super::{Procedure, Reply, Store, Values, file, start};

/// A server that executes one command at a time, so that one socket can serve all writers.
struct Redis {
    socket: BufReader<TcpStream>,
    replies: BTreeMap<usize, Reply>,
}

impl Redis {
    fn new(cluster: &Cluster) -> Self {
        let socket = fencepost_servers::proxy::connect(cluster.nodes[0].port()).unwrap();
        socket.set_read_timeout(Some(START_TIMEOUT)).unwrap();
        Self { socket: BufReader::new(socket), replies: BTreeMap::new() }
    }

    /// Executes a command, or a script as its first line says.
    fn call(&mut self, request: &str, parameters: &Values) -> Vec<Option<i64>> {
        let command = request.lines().next().unwrap().trim_start_matches("-- ");
        let mut message = format!("*{}\r\n", command.split(' ').count());
        for word in command.split(' ') {
            let fill = |word: String, (name, value): (_, &i64)| {
                word.replace(&format!("<{name}>"), &value.to_string())
            };
            let word = parameters.iter().fold(word.to_owned(), fill).replace("<script>", request);
            message += &format!("${}\r\n{word}\r\n", word.len());
        }
        self.socket.get_mut().write_all(message.as_bytes()).unwrap();
        self.response()
    }

    /// Reads one RESP value as a list of numbers, with `None` for nil.
    fn response(&mut self) -> Vec<Option<i64>> {
        let line = self.line();
        match line.split_at(1) {
            ("*", count) => (0..count.parse().unwrap()).flat_map(|_: u8| self.response()).collect(),
            ("$", "-1") => vec![None],
            ("$", _) => vec![Some(self.line().parse().unwrap())],
            (":", number) => vec![Some(number.parse().unwrap())],
            _ => panic!("{line}"),
        }
    }

    fn line(&mut self) -> String {
        (&mut self.socket).lines().next().unwrap().unwrap()
    }
}

impl Store for Redis {
    fn reset(&mut self, balance: i64) {
        self.call("DEL account:42", &Values::new());
        self.call(&format!("HSET account:42 balance {balance}"), &Values::new());
    }

    fn balance(&mut self) -> i64 {
        self.call("HGET account:42 balance", &Values::new())[0].unwrap()
    }

    fn send(&mut self, connection: usize, request: &str, parameters: &Values) {
        let values = match self.call(request, parameters)[..] {
            [None | Some(0)] => None,
            [Some(1)] => Some(vec![]),
            [balance, applied] => Some(vec![("balance", balance), ("applied", applied)]),
            [balance, version, applied] => {
                Some(vec![("balance", balance), ("version", version), ("applied", applied)])
            }
            ref other => panic!("{request} returned {other:?}"),
        };
        let named = |(name, value): (&str, Option<i64>)| Some((name.to_owned(), value?));
        let reply = values
            .map_or(Reply::Nothing, |pairs| Reply::Values(pairs.into_iter().filter_map(named).collect()));
        self.replies.insert(connection, reply);
    }

    fn receive(&mut self, connection: usize) -> Option<Reply> {
        self.replies.remove(&connection)
    }
}

/// Returns a control whose write accepts a known debit ID. That check would hide the absence of some others.
fn without_id_check(recipe: &Procedure) -> Procedure {
    recipe.edited("]) == 1 then", "]) == 'never' then")
}

/// Tests a recipe, and controls that must each show an anomaly in some of the given cases.
fn check(recipe: &Procedure, controls: &[(Procedure, Vec<Case>, Anomaly)]) {
    for kind in [Kind::Redis, Kind::Valkey] {
        let cluster = start(kind);
        let mut store = Redis::new(&cluster);
        assert_safe(&mut store, recipe);
        for (control, cases, expected) in controls {
            assert_eq!(anomaly(&mut store, control, cases), Some(*expected), "{control:#?}");
        }
    }
}

#[test]
#[ignore = "needs Redis and Valkey: .ci/full runs it"]
fn real_version_check_applies_each_debit_once() {
    let requests = vec![file("redis/version-read.lua"), file("redis/version-write.lua")];
    let recipe = Procedure::new(vec![], requests);
    check(
        &recipe,
        &[
            (recipe.edited("  return 0\n", ""), vec![Case::OVERLAP], Anomaly::Lost),
            (
                without_id_check(&recipe).retrying_blindly(),
                Case::TWO_DEBITS.timeouts(&recipe),
                Anomaly::Doubled,
            ),
        ],
    );
}

#[test]
#[ignore = "needs Redis and Valkey: .ci/full runs it"]
fn real_fencing_token_applies_each_debit_once() {
    let requests = vec![file("redis/token-read.lua"), file("redis/token-write.lua")];
    let recipe = Procedure::new(vec![], requests);
    let write_only = recipe
        .edited("  return false\n", "")
        .edited("redis.call('HSET', KEYS[1], 'token', ARGV[1], 'attempt', ARGV[2])\n", "")
        .edited("seen[1] ~= ARGV[1] or seen[2] ~= ARGV[2]", "tonumber(ARGV[1]) < tonumber(seen[1] or 0)")
        .edited("'balance', ARGV[3]", "'token', ARGV[1], 'balance', ARGV[3]");
    let timeouts = Case::TWO_DEBITS.timeouts(&recipe);
    check(
        &recipe,
        &[
            (recipe.edited("  return 0\n", ""), vec![Case::OVERLAP], Anomaly::Lost),
            (write_only, vec![Case::OVERLAP], Anomaly::Lost),
            (without_id_check(&recipe).edited(" or seen[2] ~= ARGV[2]", ""), timeouts.clone(), Anomaly::Lost),
            (
                recipe.edited("not less(attempt, ARGV[2])", "less(ARGV[2], attempt)"),
                vec![Case::SAME_TOKEN],
                Anomaly::Lost,
            ),
            (without_id_check(&recipe).retrying_blindly(), timeouts, Anomaly::Doubled),
        ],
    );
}

#[test]
#[ignore = "needs Redis and Valkey: .ci/full runs it"]
fn real_idempotency_key_applies_each_debit_once() {
    let recipe =
        Procedure { is_idempotent: true, ..Procedure::new(vec![], vec![file("redis/key-write.lua")]) };
    let unchecked = recipe.edited("  return 0\n", "");
    check(
        &recipe,
        &[
            (unchecked.clone(), vec![Case::SAME_DEBIT], Anomaly::Doubled),
            (unchecked, Case::TWO_DEBITS.timeouts(&recipe), Anomaly::Doubled),
        ],
    );
}
