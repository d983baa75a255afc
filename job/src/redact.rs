//! Masks the secrets in the results of an audit, before any format is rendered from them.

use fencepost_input::secrets::Secrets;
use fencepost_servers::wire::http::Parsed;

use crate::result::contact::Contact;
use crate::result::fix::{Cycle, Fix};
use crate::result::{
    ConditionResult, Difference, Event, Finding, JobAudit, Location, Mistake, Obstacle, StaleValue,
};
use crate::settings::{Job, Preparation, Trigger};

/// Learns the secrets in the commands, requests and headers of a job.
pub(crate) fn learn_job(job: &Job, secrets: &mut Secrets) {
    learn_headers(&job.headers, secrets);
    job.triggers().for_each(|request| learn_request(request, secrets));
    // The list of texts is made for redaction, so it needs a mutable copy.
    job_texts(&mut job.clone()).into_iter().for_each(|text| secrets.learn(text));
}

/// Learns the secrets in the path, headers and body of a request.
pub(crate) fn learn_request(request: &Trigger, secrets: &mut Secrets) {
    learn_headers(&request.headers, secrets);
    // Without its method, the path would pass for a file's.
    secrets.learn(&request.name());
    request_texts(&mut request.clone()).for_each(|text| secrets.learn(text));
}

/// Learns the secrets in the body and headers of a response. Every cookie's value is treated like a password.
pub(crate) fn learn_response(response: &Parsed, secrets: &mut Secrets) {
    secrets.learn(&response.text);
    let lines = Vec::from_iter(response.headers.iter().map(|(name, value)| format!("{name}: {value}")));
    learn_headers(&lines, secrets);
    lines.iter().for_each(|line| secrets.learn(line));
    response.cookies().for_each(|(_, value)| secrets.learn_field("password", value));
}

/// Learns each `name: value` header as a setting.
fn learn_headers(lines: &[String], secrets: &mut Secrets) {
    let headers = lines.iter().filter_map(|header| header.split_once(':'));
    let headers = headers.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()));
    // A value with a space, such as `Bearer …`, is only read as text, because its scheme is no secret.
    secrets.learn_settings(&Vec::from_iter(headers.filter(|(_, value)| !value.contains(' '))));
}

fn request_texts(
    Trigger { path, headers, body, method: _, language: _ }: &mut Trigger,
) -> impl Iterator<Item = &mut String> {
    [path, body].into_iter().chain(headers)
}

/// Redacts every text of a job's audit. The patterns name each field, so that a new one cannot be forgotten.
///
/// `rewrite` comes first, and takes the audit's own temporary names out of a text.
pub(crate) fn job_audit(audit: &mut JobAudit, secrets: &mut Secrets, rewrite: fn(&str) -> String) {
    let JobAudit {
        job,
        obstacle,
        results,
        trace,
        compared,
        excluded,
        masked,
        notes,
        contacts,
        refused_writes,
        fixes,
        variety: _,
        servers: _,
        only: _,
        requests: _,
        interrupted: _,
        is_out_of_budget: _,
        untried: _,
        has_deadlock: _,
        unwatched: _,
    } = audit;
    secrets.keep_readable([compared.as_slice(), excluded].concat());
    let (mut texts, mut all_differences) = (job_texts(job), Vec::new());
    let mut all_events = Vec::from_iter(trace);
    // The texts of the runs, in which a reader compares values. Each has the name of its column or key, if any.
    let mut values = Vec::<(String, &mut String)>::new();
    texts.extend([compared, excluded, masked, notes, refused_writes].into_iter().flatten());
    for Fix { change, sql, locations, consequence, evidence, status: _ } in fixes {
        texts.extend(locations.iter_mut().flat_map(location_texts));
        texts.extend([change, consequence, evidence].into_iter().chain(sql));
    }
    for Contact {
        address,
        host,
        sources,
        is_udp: _,
        endpoint: _,
        http_variable: _,
        is_telemetry: _,
        actor: _,
        access: _,
    } in contacts
    {
        texts.extend([address].into_iter().chain(host).chain(sources));
    }
    if let Some(Obstacle { problem, advice, differences, output }) = obstacle {
        texts.extend([problem, advice].into_iter().chain(output));
        all_differences.extend(differences);
    }
    for ConditionResult {
        explanation,
        finding,
        condition: _,
        status: _,
        schedules: _,
        is_moot: _,
        is_absent: _,
    } in results
    {
        texts.push(explanation);
        if let Some(Finding {
            differences,
            message,
            events,
            cycle,
            mistake,
            schedule: _,
            harm: _,
            defect: _,
            no_line: _,
            is_certain: _,
            skips_time: _,
        }) = finding
        {
            all_differences.extend(differences);
            all_events.extend(events);
            texts.push(message);
            texts.extend(
                cycle
                    .iter_mut()
                    .flat_map(|Cycle { story, data, anomaly: _, storage: _, misses_row: _ }| [story, data]),
            );
            texts.extend(mistake.iter_mut().flat_map(mistake_texts));
        }
    }
    for event in all_events {
        let Event {
            action,
            result,
            stale_values,
            location,
            time: _,
            instance: _,
            kind: _,
            cycle_step: _,
            is_key: _,
            is_responsible: _,
        } = event;
        texts.extend(location.iter_mut().flat_map(location_texts));
        values.extend([action, result].map(|text| (String::new(), text)));
        for StaleValue { name, actual, serial } in stale_values {
            values.extend([actual, serial].map(|value| (name.clone(), value)));
            texts.push(name);
        }
    }
    for Difference {
        place,
        name,
        row,
        actual,
        expected,
        is_count,
        is_link: _,
        is_message: _,
        storage: _,
        harm: _,
    } in all_differences
    {
        let field = if *is_count { String::new() } else { name.clone() };
        values.extend([(field.clone(), actual), (field, expected), (String::new(), row)]);
        texts.extend([place, name]);
    }
    for (name, value) in &mut values {
        **value = rewrite(value);
        secrets.learn_field(name, value);
        secrets.learn(value);
    }
    texts.iter_mut().for_each(|text| **text = rewrite(text));
    secrets.redact_all(texts);
    secrets.redact_numbered(values);
}

fn location_texts(
    Location { file, short_file, function, source, line: _ }: &mut Location,
) -> [&mut String; 4] {
    [file, short_file, function, source]
}

fn job_texts(job: &mut Job) -> Vec<&mut String> {
    let Job {
        command,
        rival,
        setup,
        setup_step,
        checks,
        headers,
        request,
        rival_request,
        preparations,
        responses,
        ..
    } = job;
    let mut texts =
        Vec::from_iter([command].into_iter().chain(rival).chain(setup).chain(checks).chain(headers));
    texts.extend([request, rival_request].into_iter().flatten().flat_map(request_texts));
    texts.extend(responses.iter_mut().map(|response| &mut response.body));
    for step in preparations.iter_mut().chain(setup_step) {
        match step {
            Preparation::Request(_, request) => texts.extend(request_texts(request)),
            Preparation::Sql(sql) => texts.push(sql),
        }
    }
    texts
}

fn mistake_texts(mistake: &mut Mistake) -> Vec<&mut String> {
    match mistake {
        Mistake::ReadBeforeLock(name)
        | Mistake::ReleaseBeforeCommit(name)
        | Mistake::WriteAfterRelease(name)
        | Mistake::OneSidedLock(name)
        | Mistake::IgnoredRefusal(name)
        | Mistake::SharedLock(name)
        | Mistake::LockWithoutTransaction(name)
        | Mistake::LockOfNoRow(name)
        | Mistake::EarlyInvalidation(name)
        | Mistake::OtherConnection(name)
        | Mistake::IgnoredRowCount(name)
        | Mistake::EarlySnapshot(name)
        | Mistake::ChangeOutsideLock(name)
        | Mistake::DeleteAfterRead(name)
        | Mistake::NoFence(name) => vec![name],
        Mistake::DifferentLocks(first, second) => vec![first, second],
        Mistake::NoLock | Mistake::NoIdempotencyKey => Vec::new(),
    }
}
