//! Converts the result of checking one log to its entry in the JSON of `fencepost check`, whose schema is
//! `fencepost.check/1`.

use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_linear::operation::Moment;
use fencepost_logs::check::report::{skipped, verdict};
use fencepost_logs::report::{View, recorded};
use fencepost_logs::skipped::Skipped;
use fencepost_logs::{Hold, Holders, Report, Status};
use serde_json::{Map, Value, json};

/// Builds the entry. Unless `has_details`, it holds only the verdicts.
pub(super) fn of(name: &str, report: &Report, has_details: bool) -> Value {
    let mut document = json!({
        "history": name,
        "verdict": verdict(report).name(),
        "model": report.judgements().map(|judgement| &*judgement.model).collect::<Vec<_>>().join(" and "),
        "events": report.judgements().map(|judgement| judgement.events).sum::<u64>(),
        "operations": report.judgements().map(|judgement| judgement.answered).sum::<u64>(),
        "ttl_ns": report.lock.as_ref().and_then(|judgement| judgement.ttl_ns),
    });
    for (field, judgement) in [("lock", &report.lock), ("data", &report.data)] {
        if let Some(Judgement { verdict, .. }) = judgement {
            document[field] = Status::of(verdict).name().into();
        }
    }
    if let Some(holders) = &report.holders {
        document["grants"] = holders.grants.into();
    }
    if !has_details {
        return document;
    }
    document["why"] = why(name, report).into();
    document["notes"] = json!([&report.notes[..], &report.blind_spots].concat());
    document["assumptions"] = report
        .assumptions
        .iter()
        .map(|assumption| json!({ "topic": assumption.topic, "text": assumption.text }))
        .collect();
    let ignored: Value = report
        .records
        .ignored
        .iter()
        .map(|(reason, count)| json!({ "reason": reason, "count": count }))
        .collect();
    document["records"] =
        json!({ "total": report.records.total(), "used": report.records.used, "ignored": ignored });
    let skipped_line = |Skipped { line, quote, count }: &Skipped| {
        let (line, file) = report.labels.locate(*line);
        // The slice drops the backticks around the quote.
        json!({ "line": line, "file": file, "text": quote[1..quote.len() - 1], "count": count })
    };
    document["records"]["skipped"] = skipped(report).iter().map(skipped_line).collect();
    document["blind_spots"] = json!(report.blind_spots);
    let count = |name: &&str| {
        report
            .count(name)
            .map(|bounds| (name.to_string(), json!({ "min": bounds.start(), "max": bounds.end() })))
    };
    document["counts"] = Report::COUNTS.iter().filter_map(count).collect::<Map<_, _>>().into();
    if let Some(holders) = &report.holders {
        document["silent_holders"] = holders.silent.into();
        document["double_holders"] = overlaps(report, holders);
        document["stale_writes"] = stale_writes(report, holders);
    }
    if let Some(debits) = &report.debits {
        document["lost_debits"] = debits.lost.iter().map(ToString::to_string).collect();
        document["double_debits"] = debits.double.iter().map(ToString::to_string).collect();
    }
    document
}

/// Returns the explanation of a violation or of an unknown verdict, or `None` if there is neither.
fn why(name: &str, report: &Report) -> Option<String> {
    if verdict(report) == Status::Illegal {
        return Some(recorded(name, report, View { width: 200, colour: false, is_short: false }));
    }
    let unknown = report.judgements().find_map(|judgement| match &judgement.verdict {
        Verdict::Unknown(why) => Some(report.labels.resolve(why)),
        _ => None,
    });
    unknown.or_else(|| (report.status() == Status::Unknown).then(|| report.blind_spots.join(" ")))
}

/// Describes a moment of a hold, with its place in the log.
fn event(report: &Report, hold: &Hold, at: Moment) -> Value {
    let (line, file) = report.labels.locate(at.line);
    json!({ "client": hold.client.to_string(), "token": hold.token, "time_ns": at.time_ns, "line": line, "file": file })
}

fn overlaps(report: &Report, holders: &Holders) -> Value {
    let overlaps = holders.overlaps.iter().map(|overlap| {
        let [older, newer] = [overlap.older, overlap.newer].map(|index| &holders.holds[index]);
        json!({
            "lock": older.lock.to_string(),
            "older": event(report, older, older.from),
            "newer": event(report, newer, newer.from),
            "duration_ns": overlap.duration_ns,
            "definite": overlap.is_definite,
        })
    });
    overlaps.collect()
}

fn stale_writes(report: &Report, holders: &Holders) -> Value {
    let stale = report.writes.iter().filter(|write| write.is_stale == Some(true));
    let entries = stale.filter_map(|write| {
        let hold = &holders.holds[write.hold?];
        Some(json!({ "invoked": event(report, hold, write.invoked), "type": write.outcome.name() }))
    });
    entries.collect()
}
