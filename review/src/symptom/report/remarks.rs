//! The end of a diagnosis: what it excludes, what it assumes, and what can be tested next.

use fencepost_input::server::AuditServer;
use fencepost_input::shell::Program;
use fencepost_models::catalogue::Library;
use fencepost_models::client::lock::LockInfo;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::exact;
use fencepost_reports::wording::capitalised;
use fencepost_scenarios::failure::incident::Symptom;
use fencepost_scenarios::failure::sighting::Misfit;
use fencepost_scenarios::file::own_names::own_name;
use fencepost_scenarios::screen::conclusion::either;

use super::cause::CauseText;
use super::time;
use crate::review::report::caveats;
use crate::symptom::shortlist::Shortlist;
use crate::symptom::{Diagnosis, Status};

/// States which causes fit the team's answers but are excluded by its lease, and by which bound.
pub(super) fn ruled_out(shortlist: &Shortlist<'_>) -> Vec<String> {
    let Shortlist { diagnosis, replies, .. } = *shortlist;
    let (mut titles, mut bounds, mut too_long) = (Vec::new(), Vec::new(), Vec::new());
    for suspect in diagnosis.suspects.iter().filter(|suspect| shortlist.is_contradicted(suspect)) {
        if !replies.answers.iter().all(|answer| shortlist.allows(suspect, *answer)) {
            continue;
        }
        let title = CauseText { suspect, diagnosis }.title();
        match suspect.status {
            Status::RuledOut(bound) => {
                titles.push(title);
                bounds.push(bound);
            }
            // It was reproduced, but with a much longer outage.
            _ => too_long.push(title),
        }
    }
    let sentence = |titles: &[String], reason: &str| {
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        (!titles.is_empty()).then(|| format!("{}: {reason}.", capitalised(&either(&titles))))
    };
    // One sentence must hold for all of them, so it gives the weakest bound.
    let reason = match (bounds.iter().min(), bounds.iter().max()) {
        (Some(Misfit::NeedsLonger(ns)), _) => {
            format!("the lease that you gave cannot expire until {} after the first grant", exact(*ns as i64))
        }
        (_, Some(Misfit::EndsSooner(ns))) => {
            format!("with the lease that you gave, work resumes within {}", time(*ns))
        }
        _ => String::new(),
    };
    let longer = sentence(&too_long, "with the lease that you gave, the outage is far longer than yours");
    sentence(&titles, &reason).into_iter().chain(longer).collect()
}

/// States what the team has not said, and would narrow the diagnosis.
pub(super) fn assumed(diagnosis: &Diagnosis) -> Vec<String> {
    let Diagnosis { design, incident, lease_ns, .. } = diagnosis;
    let (lock, is_outage) = (design.row().lock, incident.symptom.is_outage());
    let lease = (*lease_ns > 0 && !design.sets("lease")).then(|| {
        let name = own_name(lock, "lease").unwrap_or("lease");
        format!("A lease of {} (--set {name}=…).", exact(*lease_ns as i64))
    });
    let is_untimed = incident.apart_ns.or(incident.stuck_ns).is_none();
    let releases_on_sigterm =
        design.parameters().get("on_sigterm").is_some_and(|shutdown| shutdown.span.high > 0);
    let conditions = [
        (
            is_untimed && !is_outage && incident.symptom != Symptom::LosesLock,
            "Any time between the two (--apart).",
        ),
        (is_untimed && is_outage, "An outage of any length (--stuck-for)."),
        (!design.sets("work"), "Jobs of any length (--set work=…)."),
        (incident.assumes_schedule(design), "A job that is scheduled often (--set tick_every=…)."),
        (
            releases_on_sigterm && !is_outage,
            "On SIGTERM, your job stops before the lock is released. If it goes on, every deployment can cause this.",
        ),
        (
            incident.symptom == Symptom::NeverRuns,
            "No process could run the job. If a live one kept the lock, also try --symptom stuck.",
        ),
    ];
    let conditions = conditions.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned());
    let servers = caveats::server_defaults(design, *lease_ns > 0).collect::<Vec<_>>().join(", ");
    let servers = (!servers.is_empty()).then(|| format!("Servers with {servers}."));
    let version = Library::of(lock).map(|library| {
        format!("Your version of the library has no bug that the modelled one ({}) lacks.", library.version)
    });
    let sentences: Vec<String> = lease.into_iter().chain(conditions).chain(servers).chain(version).collect();
    (!sentences.is_empty()).then(|| sentences.join(" ")).into_iter().collect()
}

/// Offers the audits that work for this lock. `adapter` is the one that is shipped for its library.
pub(super) fn audits(lock: &LockInfo, program: &Program, adapter: Option<&str>) -> Block {
    // A deployment without a server of its own, such as Patroni, runs the same clients as a single server.
    let server = AuditServer::named(lock.family.name).or_else(|| AuditServer::named(lock.profile().storage?));
    let job = server.filter(|server| server.runs_jobs()).map(|_| {
        ("If no cause is confirmed, test your own code", format!("{program} audit --job 'COMMAND'"))
    });
    let library = match adapter {
        Some(name) => ("Test the real library", format!("{program} audit --library {name}")),
        // Without a server of ours, an adapter brings its own service.
        None => (
            "Test your real client, through an adapter (docs/adapters.md)",
            format!(
                "{program} audit --server {} --client 'COMMAND'",
                server.map_or("none", AuditServer::name)
            ),
        ),
    };
    Block::Commands(job.into_iter().chain([library]).collect())
}
