//! Executes the files in `reports/recipes` on real servers, at every interleaving of two writers' requests.
//!
//! Each recipe also has controls: edits that remove one of its checks, and must then corrupt the balance.
//! [`conditions`] complements these tests with real drivers and awkward inputs.

mod conditions;
mod explore;
mod mysql;
mod postgres;
mod redis;
mod writer;

use std::collections::BTreeMap;
use std::path::Path;

use fencepost_servers::server::{Cluster, Config, Kind};

/// The parameters of a request, or the values of a response, by name.
type Values = BTreeMap<String, i64>;

/// The response to a request.
#[derive(Debug)]
enum Reply {
    Values(Values),
    /// A row count of 0, or its equivalent.
    Nothing,
    /// A duplicate key, after which the transaction is still open.
    Duplicate,
    /// A serialization failure or a deadlock.
    Conflict,
}

/// A server with one account, and a connection for each of three writers.
trait Store {
    /// Restores the account to `balance`, without any debit.
    fn reset(&mut self, balance: i64);

    fn balance(&mut self) -> i64;

    fn send(&mut self, connection: usize, request: &str, parameters: &Values);

    /// Waits for the response. Returns `None` if the request waits for another connection's lock.
    fn receive(&mut self, connection: usize) -> Option<Reply>;
}

/// A recipe as its user runs it.
#[derive(Clone, Debug)]
struct Procedure {
    schema: Vec<String>,
    /// The requests that apply one debit.
    requests: Vec<String>,
    /// Whether [`Reply::Nothing`] means that the debit was already applied, rather than a rejection.
    is_idempotent: bool,
    /// Whether the writer stops once it reads that its debit is applied.
    checks_debit: bool,
}

impl Procedure {
    fn new(schema: Vec<String>, requests: Vec<String>) -> Self {
        Self { schema, requests, is_idempotent: false, checks_debit: true }
    }

    /// Returns a control in which `to` replaces `from`.
    #[track_caller]
    fn edited(&self, from: &str, to: &str) -> Self {
        let mut control = self.clone();
        assert!(self.schema.iter().chain(&self.requests).any(|text| text.contains(from)), "no `{from}`");
        for text in control.schema.iter_mut().chain(&mut control.requests) {
            *text = text.replace(from, to);
        }
        control
    }

    /// Returns a control that retries with a fresh read, but ignores whether the debit is applied.
    fn retrying_blindly(&self) -> Self {
        Self { checks_debit: false, ..self.clone() }
    }

    fn has_transactions(&self) -> bool {
        let mut lines = self.requests.iter().flat_map(|request| request.lines());
        lines.any(|line| line.starts_with("BEGIN") || line.starts_with("START"))
    }
}

/// Splits SQL into statements. The start of a transaction and `SET` take no lock or snapshot, so they join
/// the next statement.
fn requests(sql: &str) -> Vec<String> {
    let (mut requests, mut request) = (Vec::new(), String::new());
    for statement in sql.split_inclusive(";\n") {
        request += statement;
        if !["BEGIN", "START", "SET"].iter().any(|word| statement.starts_with(word)) {
            requests.push(std::mem::take(&mut request).trim_end().to_owned());
        }
    }
    requests
}

fn values<const N: usize>(pairs: [(&str, i64); N]) -> Values {
    pairs.map(|(name, value)| (name.to_owned(), value)).into()
}

fn file(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../reports/recipes").join(name);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Starts one server. The tests bypass its proxy, and crash nothing, so commits need not wait for the disk.
fn start(kind: Kind) -> Cluster {
    Cluster::start(&Config { synchronous_commit: false, ..Config::new(kind, 0) }).unwrap()
}
