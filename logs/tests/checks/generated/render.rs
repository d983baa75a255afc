//! Renders a history as the log of an application, in the framing of a collector.

use chrono::{DateTime, FixedOffset};
use fencepost_logs::Options;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use super::{History, Hold, LEASE_MS, Log};
use crate::rivals::WAITS;

/// 2026-03-11T09:00:00Z. The longest history crosses the twelfth day of the month, after which no day could be a month.
const START_MS: i64 = 1_773_219_600_000;
const HOSTS: [&str; 3] = ["billing-red", "billing-blue", "billing-green"];
const LOCKS: [&str; 2] = ["ops/invoices", "ops/reports"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Program {
    ShedLock,
    /// An elector that releases on cancel, and so stops leading some time after its renewal has failed.
    ClientGo,
    Own,
    /// An application in which a pool's thread releases every hold.
    Async,
}

/// How much of a time a layout shows.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Shows {
    Zone,
    Date,
    /// Only the time of day, so the history must fit into one day.
    Clock,
    /// A date in a form that is not read.
    Opaque,
}

const TIMES: &[(&str, Shows)] = &[
    ("%FT%T%.3f%:z", Shows::Zone),
    ("%F %T%.3f %z", Shows::Zone),
    ("[%d/%b/%Y:%T%.3f %z]", Shows::Zone),
    ("%F %T%.3f (%:z)", Shows::Zone),
    ("%F %T%.3f %:::z", Shows::Zone),
    ("%F %T,%3f", Shows::Date),
    ("%Y/%m/%d %T%.6f", Shows::Date),
    ("%b %-d, %Y @ %T%.3f", Shows::Date),
    ("%b %d, %Y %-I:%M:%S%.3f %p", Shows::Date),
    ("%Y%m%d %T%.3f", Shows::Date),
    ("[%F][%T%.3f]", Shows::Date),
    ("[%a %b %e %T%.3f %Y]", Shows::Date),
    ("%d %b %Y %T%.3f", Shows::Date),
    ("%b %e %T%.3f", Shows::Date),
    ("%F %T%.3f +%Sms", Shows::Date),
    ("%T%.3f %F", Shows::Date),
    ("%d/%m/%Y %T%.3f", Shows::Opaque),
    ("%m-%d %T%.3f", Shows::Opaque),
    ("%y%m%d-%T%.3f", Shows::Opaque),
    ("%a %T%.3f", Shows::Opaque),
    ("%d. März %Y %T%.3f", Shows::Opaque),
    ("%T%.3f", Shows::Clock),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Collector {
    FilePerHost,
    /// Hosts in different zones, of which only ShedLock's messages show anything.
    FilePerZone,
    Kubectl,
    KubectlTimestamps,
    Compose,
    Swarm,
    Fluentd,
    CloudLogging,
    Log4j,
    PrettyLog4j,
    Elasticsearch,
    KibanaCsv,
    /// These name the host in a way that is not read.
    Stern,
    UnknownField,
}

#[derive(Clone, Copy, Debug)]
enum Order {
    Time,
    Host,
    NewestFirst,
}

#[derive(Clone, Debug)]
pub(super) struct Layout {
    program: Program,
    time: (&'static str, Shows),
    collector: Collector,
    order: Order,
    level: &'static str,
    has_noise: bool,
    shares_pid: bool,
    /// Whether the collector stamps the lines of one host late.
    stalls: bool,
}

struct Line {
    time: i64,
    host: usize,
    thread: String,
    message: String,
}

fn utc(time: i64) -> String {
    DateTime::from_timestamp_millis(START_MS + time).unwrap().format("%FT%T%.3fZ").to_string()
}

impl Layout {
    pub(super) fn any() -> impl Strategy<Value = Layout> {
        use Collector::*;
        let collectors = vec![
            FilePerHost,
            FilePerHost,
            FilePerZone,
            Kubectl,
            KubectlTimestamps,
            Compose,
            Swarm,
            Fluentd,
            CloudLogging,
            Log4j,
            PrettyLog4j,
            Elasticsearch,
            KibanaCsv,
            Stern,
            UnknownField,
        ];
        (
            select(vec![Program::ShedLock, Program::ClientGo, Program::Own, Program::Async]),
            select(TIMES),
            select(collectors),
            select(vec![Order::Time, Order::Host, Order::NewestFirst]),
            select(vec!["INFO", "[info]", "[DEBUG]", "level=info"]),
            any::<[bool; 2]>(),
            proptest::bool::weighted(0.2),
        )
            .prop_map(|(program, time, collector, order, level, [has_noise, shares_pid], stalls)| {
                Layout { program, time, collector, order, level, has_noise, shares_pid, stalls }
            })
    }

    fn lines(&self, hold: &Hold, history: &History) -> Vec<Line> {
        let (lock, worker) = (LOCKS[hold.lock], format!("worker-{}", hold.thread));
        let line = |time, message: String| Line { time, host: hold.host, thread: worker.clone(), message };
        let mut lines = match self.program {
            Program::ShedLock => vec![
                line(
                    hold.from,
                    format!(
                        "Locked '{lock}', lock will be held at most until {}",
                        utc(hold.from + LEASE_MS - 7)
                    ),
                ),
                line(hold.until, format!("Task finished, lock '{lock}' released")),
            ],
            Program::ClientGo => vec![
                line(hold.from - 50, format!("attempting to acquire leader lease {lock}...")),
                line(hold.from, format!("successfully acquired lease {lock}")),
                line(
                    hold.until - ((hold.until - hold.from) / 2).min(10_000),
                    format!("failed to renew lease {lock}: timed out"),
                ),
                line(hold.until, "leaderelection lost".to_owned()),
            ],
            Program::Own => vec![
                line(hold.from, format!("Obtained lock {lock} after {} ms", hold.from % 3)),
                line(hold.until, format!("Dropped lock {lock} after {} ms", hold.until % 3)),
            ],
            Program::Async => vec![
                line(hold.from, format!("Obtained lock {lock}")),
                Line {
                    thread: format!("pool-{}", hold.until % 2),
                    ..line(hold.until, format!("Dropped lock {lock}"))
                },
            ],
        };
        lines.extend(
            self.has_noise
                .then(|| line(hold.from + 60, format!("Sent 12 invoices, next run at {}", utc(hold.until)))),
        );
        // Another client asks for the lock in vain. The libraries have messages of their own for that.
        if self.has_noise && matches!(self.program, Program::Own | Program::Async) {
            let message = WAITS[hold.until as usize % WAITS.len()].replace("{}", lock);
            let rival = history.holds.iter().find(|other| other.host != hold.host).expect("hosts take turns");
            lines.push(Line { host: rival.host, ..line(hold.from + 90, message) });
        }
        lines
    }

    fn write(&self, line: &Line, has_zones: bool) -> String {
        let Line { time, thread, message, .. } = line;
        let (host, offset) = (
            HOSTS[line.host],
            FixedOffset::east_opt(if has_zones { 3_600 * line.host as i32 } else { 0 }).unwrap(),
        );
        let local = DateTime::from_timestamp_millis(START_MS + time).unwrap().with_timezone(&offset);
        let (stamp, pid) = (local.format(self.time.0), if self.shares_pid { 1 } else { 7 + line.host });
        let text = format!("{stamp} {} {pid} --- [{thread}] c.e.Jobs : {message}", self.level);
        let text =
            if self.shares_pid { format!("{stamp} {} [{thread}] {message}", self.level) } else { text };
        let instant =
            json!({"epochSecond": local.timestamp(), "nanoOfSecond": local.timestamp_subsec_nanos()});
        let log4j = json!({"instant": instant, "thread": thread, "level": "INFO", "message": message, "hostName": host});
        let time = &(time + if self.stalls && line.host == 1 { 45_000 } else { 0 });
        match self.collector {
            Collector::FilePerHost | Collector::FilePerZone => text,
            Collector::Kubectl => format!("[pod/{host}/app] {text}"),
            Collector::KubectlTimestamps => format!("[pod/{host}/app] {} {text}", utc(*time)),
            Collector::Compose => format!("{host:<14}| {text}"),
            Collector::Swarm => format!("billing.1.x{}k2@{host}    | {text}", line.host),
            Collector::Stern => format!("{host} app {text}"),
            Collector::Fluentd => {
                json!({"time": utc(*time), "stream": "stdout", "container_name": "app", "host": host, "log": text}).to_string()
            }
            Collector::CloudLogging => {
                let labels = json!({"pod_name": host, "container_name": "app"});
                json!({"timestamp": utc(*time), "insertId": format!("x{time}"), "resource": {"labels": labels}, "textPayload": text})
                    .to_string()
            }
            Collector::Log4j => log4j.to_string(),
            Collector::PrettyLog4j => format!("{log4j:#}"),
            Collector::Elasticsearch => {
                let source = json!({"@timestamp": utc(*time), "host": {"name": host}, "message": text});
                json!({"_id": format!("x{time}"), "_source": source}).to_string()
            }
            Collector::KibanaCsv => {
                format!("\"{}\",\"{text}\",{host}", local.to_utc().format("%b %-d, %Y @ %T%.3f"))
            }
            Collector::UnknownField => json!({"ts": utc(*time), "origin": {"task": host}, "msg": text}).to_string(),
        }
    }

    pub(super) fn render(&self, history: &History) -> Log {
        let is_long = history.holds.iter().any(|hold| hold.until > 10 * 3_600_000);
        if self.time.1 == Shows::Clock && is_long {
            return Layout { time: TIMES[0], ..self.clone() }.render(history);
        }
        let mut lines: Vec<Line> = history
            .holds
            .iter()
            .flat_map(|hold| self.lines(hold, history))
            .filter(|line| history.shows(line.time))
            .collect();
        match self.order {
            Order::Time => lines.sort_by_key(|line| line.time),
            Order::Host => lines.sort_by_key(|line| (line.host, line.time)),
            Order::NewestFirst => lines.sort_by_key(|line| -line.time),
        }
        // A zone can be inferred only from a grant of a lock that another host has too.
        let hides_zones = self.collector == Collector::FilePerZone
            && (self.program, self.time.1) == (Program::ShedLock, Shows::Date)
            && history.is_whole()
            && history.holds.iter().all(|hold| hold.lock == 0);
        let has_zones = hides_zones || self.time.1 == Shows::Zone;
        let file = |host: Option<usize>| {
            let own = lines.iter().filter(|line| host.is_none_or(|host| line.host == host));
            own.map(|line| self.write(line, has_zones) + "\n").collect::<String>()
        };
        let mut files = match self.collector {
            Collector::FilePerHost | Collector::FilePerZone => {
                [0, 1, 2].map(|host| file(Some(host))).to_vec()
            }
            Collector::KibanaCsv => {
                vec![format!("Exported logs\n\"@timestamp\",message,\"host.name\"\n{}", file(None))]
            }
            _ => vec![file(None)],
        };
        files.retain(|text| !text.is_empty());
        let mut options = Options {
            order: matches!(self.order, Order::Host).then_some(fencepost_logs::Order::Time),
            ..Options::default()
        };
        if matches!(self.program, Program::Own | Program::Async) {
            options.patterns =
                [r"(?<acquire>Obtained) lock (?<lock>\S+)", r"(?<release>Dropped) lock (?<lock>\S+)"]
                    .map(String::from)
                    .to_vec();
            options.ttl_ns = Some(LEASE_MS * 1_000_000);
        }
        // Such a release ends every lease of its process, so it matches only a history of one lock.
        let is_exact = self.program != Program::ClientGo || history.holds.iter().all(|hold| hold.lock == 0);
        let is_ordinary = history.is_whole()
            && is_exact
            && !self.stalls
            && !hides_zones
            && self.time.1 != Shows::Opaque
            && !matches!(self.collector, Collector::Stern | Collector::UnknownField);
        Log { files, options, shows_overlap: history.shows_overlap(), is_ordinary }
    }
}
