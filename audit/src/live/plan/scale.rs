//! Shortens a scenario's times, so that a run takes seconds.

use std::time::Duration;

use fencepost_input::quantity::{self, Span};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::Template;
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::parameters::Parameter;
use fencepost_servers::server::Kind;
use fencepost_sim::fault::FaultKind;

use super::nanos;
use crate::error::Error;
use crate::subject::Subject;

const MS: i64 = 1_000_000;
const SECOND: i64 = 1_000 * MS;

/// The longest default lease, unless it must outlast a restart or an election.
pub(super) const LEASE_MAX: Duration = Duration::from_secs(2);
/// The shortest mean polling interval. Faster polling would load the machine enough to distort the runs.
const RETRY_MIN_NS: i64 = 25 * MS;
/// The time that Sentinel needs from detection until clients find the new primary. It cannot be configured.
const SENTINEL_ELECTION_NS: i64 = 2 * SECOND;
/// The time that Redis Cluster needs from detection until clients find the new primary.
const CLUSTER_ELECTION_NS: i64 = SECOND;
/// With a shorter `down-after-milliseconds` or `cluster-node-timeout`, a busy machine causes failovers.
const DOWN_AFTER_MIN_NS: i64 = 500 * MS;

/// The ratio of the real lease to the scenario's.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scale {
    /// The scenario's lease.
    pub(crate) from_ns: i64,
    /// The real lease.
    pub(crate) to_ns: i64,
}

impl Scale {
    /// Chooses the real lease: `lease` if the user gave one, or else a short one that the server can grant.
    pub(super) fn choose(
        scenario: &Scenario,
        subject: &Subject,
        lease: Option<Duration>,
    ) -> Result<Scale, Error> {
        let from_ns = scenario.parameters.lease().low;
        let (min_ns, step_ns, rule) = match subject.server {
            Some(Kind::Etcd) => (2 * SECOND, SECOND, "etcd grants leases of whole seconds, and at least 2s"),
            Some(Kind::Mysql) => {
                (SECOND, SECOND, "MySQL's wait_timeout, which is the lease, takes whole seconds")
            }
            _ => (
                SECOND,
                MS,
                "use whole milliseconds and at least 1s, since scheduling delays distort shorter leases",
            ),
        };
        let max_ns = LEASE_MAX.as_nanos() as i64;
        let has_slow_recovery = scenario.faults.iter().any(|fault| recovers_slowly(fault, subject));
        let default_ns = if from_ns <= max_ns {
            from_ns
        } else if has_slow_recovery {
            (from_ns / 3).clamp(5 * SECOND, 10 * SECOND).min(from_ns)
        } else {
            (from_ns / 10).min(max_ns)
        };
        let to_ns = lease.map_or(default_ns.max(min_ns) / step_ns * step_ns, |lease| lease.as_nanos() as i64);
        if to_ns < min_ns || to_ns % step_ns != 0 {
            return Err(Error::Refused(format!("--lease {}: {rule}", quantity::written_duration(to_ns))));
        }
        Ok(Scale { from_ns, to_ns })
    }

    pub(crate) fn factor(self) -> f64 {
        self.to_ns as f64 / self.from_ns as f64
    }

    pub(super) fn lease(self) -> Duration {
        nanos(self.to_ns)
    }

    /// Returns the scenario with its parameters and the times of its faults scaled.
    pub(super) fn apply(self, scenario: &Scenario, server: Option<Kind>) -> Scenario {
        // A Redlock client needs long random delays to avoid split votes.
        let is_fixed = |parameter: &Parameter| parameter.name == "retry" && server == Some(Kind::Redlock);
        let values: Vec<_> = scenario
            .parameters
            .iter()
            .filter(|parameter| !is_fixed(parameter))
            .filter_map(|parameter| Some((parameter.name.as_str(), self.parameter(parameter)?)))
            .collect();
        scenario.rescaled(scenario.locks[0], &values, &scenario.faults, |span| self.span(span))
    }

    /// Scales a parameter. Returns `None` for one that the hardware or the server fixes, such as a latency.
    fn parameter(self, parameter: &Parameter) -> Option<Span> {
        let span = parameter.span;
        match parameter.name.as_str() {
            "retry" => {
                let mean_ns = span.low.midpoint(span.high);
                let scaled_mean_ns = self.time(mean_ns).max(RETRY_MIN_NS.min(mean_ns));
                Some(Scale { from_ns: mean_ns, to_ns: scaled_mean_ns }.span(span))
            }
            "sentinel_down_after" => Some(self.detection(span, SENTINEL_ELECTION_NS)),
            "cluster_node_timeout" => Some(self.detection(span, CLUSTER_ELECTION_NS)),
            "lease"
            | "work"
            | "timeout"
            | "limit"
            | "give_up_after"
            | "postgres_idle_timeout"
            | "mysql_wait_timeout"
            | "patroni_ttl" => Some(self.span(span)),
            // A duration that the scenario itself defines, such as the length of a pause.
            _ => (parameter.known().is_none() && parameter.kind == quantity::Kind::Duration)
                .then(|| self.span(span)),
        }
    }

    /// Scales the time to detect a failure. The election that follows takes `election_ns` at any scale, so
    /// detection is shortened further, until their sum is to scale.
    fn detection(self, span: Span, election_ns: i64) -> Span {
        Span::exactly((self.time(span.low + election_ns) - election_ns).max(DOWN_AFTER_MIN_NS))
    }

    fn span(self, span: Span) -> Span {
        Span { low: self.time(span.low), high: self.time(span.high) }
    }

    /// Scales a time to whole milliseconds. Only zero becomes zero.
    fn time(self, ns: i64) -> i64 {
        let ms = (ns.abs() as f64 * self.factor() / MS as f64).round() as i64;
        ns.signum() * ms.clamp(1, quantity::DURATION_MAX / MS) * MS
    }
}

/// Returns `true` if a restart, an election or Redlock's retries follow the fault. They take as long at any scale, and
/// a job that ended sooner would hide a lost grant.
fn recovers_slowly(fault: &Template, subject: &Subject) -> bool {
    match subject.server {
        _ if is_client(&fault.target) => false,
        Some(
            Kind::Sentinel
            | Kind::RedisCluster
            | Kind::RedisShards
            | Kind::Redlock
            | Kind::Etcd
            | Kind::ZooKeeper,
        ) => true,
        Some(Kind::Redis | Kind::Valkey | Kind::Postgres | Kind::Mysql) => {
            matches!(fault.kind, FaultKind::Kill | FaultKind::PowerOff)
        }
        // The harness times this failover, so it scales.
        Some(Kind::PostgresStandby) | None => false,
    }
}
