//! The report on a history that clients recorded: the service, the holders, the data and the assumptions.

use std::ops::RangeInclusive;

use fencepost_linear::event::{Kind, Name};
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_linear::operation::Moment;
use fencepost_logs::{Holders, Labels, Overlap, Report, Status};

use super::{View, counted, explanation, model, resolved, size};
use crate::numbers::{grouped, wrapped};
use crate::scene::Scene;
use crate::story::wording::{instant, span};
use crate::terminal::lanes;
use crate::terminal::paint::Paint;

/// Number of double holders or stale writes listed.
const EXAMPLES_MAX: usize = 5;

/// Renders a report. With `view.is_short`, renders only the verdict and the notes that qualify it.
pub fn recorded(name: &str, report: &Report, view: View) -> String {
    render(name, report, view, Scene::recorded(report))
}

pub(crate) fn render(name: &str, report: &Report, view: View, timeline: Option<(Scene, String)>) -> String {
    let mut page = Page { report, view, text: String::new() };
    page.headline(name);
    report.notes.iter().chain(&report.blind_spots).for_each(|note| page.line(1, &format!("Note: {note}")));
    if view.is_short {
        return page.text;
    }
    if let Some(holders) = &report.holders {
        match &report.lock {
            Some(lock) => page.verdict(Some("Lock service"), lock),
            None => page.line(1, "Lock service: not checked, because this log shows only who held the lock"),
        }
        page.holders(holders);
    }
    if let Some(data) = &report.data {
        page.verdict((report.lock.is_some() && report.debits.is_none()).then_some("Data"), data);
    }
    page.stale_writes();
    page.blame();
    timeline.iter().for_each(|(scene, caption)| page.timeline(scene, caption));
    page.records();
    page.assumptions();
    page.text
}

struct Page<'r> {
    report: &'r Report,
    view: View,
    text: String,
}

impl Page<'_> {
    fn line(&mut self, depth: usize, line: &str) {
        let (first, rest) = ("  ".repeat(depth), "  ".repeat(depth.max(1) + 1));
        self.text += &(wrapped(&resolved(line, &self.report.labels), self.view.width, &first, &rest) + "\n");
    }

    fn headline(&mut self, name: &str) {
        let (report, paint) = (self.report, Paint::new(self.view.colour));
        let overlaps = report.count("double_holders").filter(|it| *it.end() > 0);
        let word = match report.status() {
            Status::Ok if overlaps.is_some() || !report.blind_spots.is_empty() => paint.doubt("WARNING"),
            Status::Ok => paint.good("ok"),
            Status::Illegal => paint.harm("ILLEGAL"),
            _ => paint.doubt("unknown"),
        };
        let models = report.judgements().map(model).collect::<Vec<_>>().join(" and ");
        let size = size(
            report.judgements().map(|it| it.events).sum(),
            report.judgements().map(|it| it.answered).sum(),
        );
        let mut line = match report.holders.as_ref().filter(|_| models.is_empty()) {
            Some(holders) => format!("{word}  {name}: {}", counted(holders.grants, "grant")),
            None => format!("{word}  {name}: {models}, {size}"),
        };
        for judgement in report.judgements() {
            if let Verdict::Unknown(why) = &judgement.verdict {
                line += &format!(": {why}");
            }
        }
        line.extend(
            overlaps.filter(|_| self.view.is_short).map(|it| format!("; double holders: {}", bounds(&it))),
        );
        if let Some(holders) = report.holders.as_ref().filter(|it| self.view.is_short && it.silent > 0) {
            line += &format!("; {} taken over without a release", counted(holders.silent, "hold"));
        }
        self.line(0, &line);
    }

    fn verdict(&mut self, subject: Option<&str>, judgement: &Judgement) {
        let property = if judgement.model == "set-full" { "consistent" } else { "linearizable" };
        match (subject, &judgement.verdict) {
            (None, _) => self.debits(),
            (Some(subject), Verdict::Legal) => self.line(1, &format!("{subject}: {property}")),
            (Some(subject), Verdict::Illegal(_)) => self.line(1, &format!("{subject}: not {property}")),
            (Some(subject), Verdict::Unknown(_)) => self.line(1, &format!("{subject}: unknown")),
        }
        if let Verdict::Illegal(why) = &judgement.verdict {
            let indent = if subject.is_some() || self.report.debits.is_some() { "  " } else { "" };
            let text = explanation(why, self.view.width.saturating_sub(indent.len()), &self.report.labels);
            self.text += &textwrap::indent(&text, indent);
        }
    }

    fn holders(&mut self, holders: &Holders) {
        let count = bounds(&(self.report.double_holders()..=holders.overlaps.len() as u64));
        let (grants, locks) = (counted(holders.grants, "grant"), counted(holders.locks as u64, "lock"));
        self.line(1, &format!("Double holders: {count} in {grants} of {locks}"));
        let (definite, possible): (Vec<&Overlap>, Vec<_>) =
            holders.overlaps.iter().partition(|it| it.is_definite);
        self.examples(
            definite.into_iter().chain(possible).map(|it| overlap(holders, it)),
            holders.overlaps.len(),
        );
        if !holders.is_shared {
            self.line(2, "not tested: no lock was granted to two clients");
        }
        if holders.silent > 0 {
            let holds = counted(holders.silent, "hold");
            self.line(2, &format!("not counted: {holds} taken over from a client that logged no release"));
        }
    }

    fn examples(&mut self, lines: impl Iterator<Item = String>, total: usize) {
        lines.take(EXAMPLES_MAX).for_each(|line| self.line(2, &line));
        if total > EXAMPLES_MAX {
            self.line(2, &format!("and {} more (--json lists all)", grouped((total - EXAMPLES_MAX) as u64)));
        }
    }

    fn debits(&mut self) {
        let Some(debits) = &self.report.debits else { return };
        let [lost, double, phantom] =
            [debits.lost.len() as u64, debits.double.len() as u64, debits.phantom].map(grouped);
        self.line(1, &format!("Debits: {lost} lost, {double} double, {phantom} phantom"));
        self.examples(
            debits.double.iter().map(|id| format!("debit {id} is a second charge")),
            debits.double.len(),
        );
        if !debits.has_invoices {
            self.line(2, "not checked: second charges, because no debit's value has an `invoice`");
        }
        if debits.unverified > 0 {
            let unverified = counted(debits.unverified, "debit");
            self.line(
                2,
                &format!("not checked: {unverified} after the last read; end the history with a read"),
            );
        }
    }

    fn stale_writes(&mut self) {
        let report = self.report;
        let (Some(holders), Some(accepted), Some(rejected)) =
            (&report.holders, report.count("stale_accepted"), report.count("stale_rejected"))
        else {
            return;
        };
        self.line(
            1,
            &format!("Stale writes: {} accepted, {} rejected", bounds(&accepted), bounds(&rejected)),
        );
        let stale = report.writes.iter().filter(|it| it.is_stale == Some(true) && it.outcome == Kind::Ok);
        let lines = stale.filter_map(|write| {
            let who = client(&holders.holds[write.hold?].client);
            let what = write.debit.as_ref().map_or("a write".to_owned(), |id| format!("debit {id}"));
            Some(format!(
                "{who} sent {what}{} on line {}, after the next grant",
                when(" at", write.invoked),
                write.invoked.line
            ))
        });
        self.examples(lines, *accepted.start() as usize);
        let unlocked = report.writes.iter().filter(|it| it.hold.is_none()).count() as u64;
        if unlocked > 0 {
            self.line(
                2,
                &format!("{} by a process that had not acquired a lock", counted(unlocked, "write")),
            );
        }
    }

    /// States what the clients' records prove about the cause of the double holders.
    fn blame(&mut self) {
        let Some(lock) = self.report.lock.as_ref().filter(|_| self.report.double_holders() > 0) else {
            return;
        };
        let blame = match (&lock.verdict, lock.ttl_ns) {
            (Verdict::Illegal(_), Some(_)) => {
                "the lock service or its client library, for the violation above."
            }
            (Verdict::Illegal(_), None) => {
                "the lock service or its client library, unless grants expire (--ttl)."
            }
            (Verdict::Legal, Some(_)) => {
                "unknown. The older holder's lease may have ended while it still worked. The history \
                 does not show whether it was paused, slow or careless."
            }
            _ => "unknown.",
        };
        self.line(1, &format!("Blame: {blame}"));
    }

    fn timeline(&mut self, scene: &Scene, caption: &str) {
        self.line(1, &format!("{caption}:"));
        let picture = lanes::picture(scene, self.view.width.saturating_sub(4), Paint::new(self.view.colour));
        self.text += &textwrap::indent(&picture, "    ");
        if scene.lanes.iter().any(|lane| !lane.writes.is_empty()) {
            self.line(2, "+ write accepted   ! stale write accepted");
        }
    }

    fn records(&mut self) {
        let records = &self.report.records;
        let reasons: Vec<String> =
            records.ignored.iter().map(|(reason, count)| format!("{} {reason}", grouped(*count))).collect();
        let fate = match records.total() - records.used {
            0 => "all used".to_owned(),
            ignored => format!(
                "{} used, {} ignored ({})",
                grouped(records.used),
                grouped(ignored),
                reasons.join(", ")
            ),
        };
        self.line(1, &format!("Records: {} read, {fate}", grouped(records.total())));
    }

    fn assumptions(&mut self) {
        self.line(1, "Assumed:");
        for assumption in &self.report.assumptions {
            let topic = format!("    {:<8} ", assumption.topic);
            self.text +=
                &(wrapped(&assumption.text, self.view.width, &topic, &" ".repeat(topic.len())) + "\n");
        }
    }
}

/// Formats a count from its definite to its possible cases.
fn bounds(count: &RangeInclusive<u64>) -> String {
    match count.end() - count.start() {
        0 => grouped(*count.start()),
        possible => format!("{} (and {} possible)", grouped(*count.start()), grouped(possible)),
    }
}

fn client(name: &Name) -> String {
    if matches!(name, Name::Int(_)) { format!("client {name}") } else { name.to_string() }
}

/// Returns the time after a preposition, or nothing if there is no timestamp.
fn when(preposition: &str, at: Moment) -> String {
    let relative = |ns: i64| format!("{}{}", if ns < 0 { "-" } else { "" }, instant(ns.unsigned_abs()));
    at.time_ns
        .map(|ns| format!("{preposition} {}", Labels::date(ns).unwrap_or_else(|| relative(ns))))
        .unwrap_or_default()
}

fn overlap(holders: &Holders, overlap: &Overlap) -> String {
    let (older, newer) = (&holders.holds[overlap.older], &holders.holds[overlap.newer]);
    let lock = match &older.lock {
        Name::Int(0) => "the lock".to_owned(),
        Name::Int(number) => format!("lock {number}"),
        name => name.to_string(),
    };
    let is_exact = if older.until < newer.until { older.is_released } else { newer.is_released };
    let length = match overlap.duration_ns {
        Some(ns @ 1..) => {
            format!(" for {}{}", if is_exact { "" } else { "at least " }, span(ns.unsigned_abs()))
        }
        _ => String::new(),
    };
    let verb = if overlap.is_definite { "held" } else { "may both have held" };
    let (first, second, from) = (client(&older.client), client(&newer.client), when(" from", newer.from));
    format!(
        "{first} and {second} {verb} {lock}{length}{from}: line {} and line {}",
        older.from.line, newer.from.line
    )
}
