//! Writes a story's opening `Setup` section. It introduces the clients, the lock and the fence, and mentions the
//! faults that are missing from the steps because they had no effect or never fired.

use std::collections::BTreeSet;

use fencepost_checker::history::{CheckDepth, Event, FencePromise, Header, Nemesis, TokenOrigin, WorkerId};
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::resources::fence;
use fencepost_models::workload::Words;
use fencepost_reports::wording::{capitalised, count, enumeration, in_words, span};

use super::Section;
use super::plot::Plot;
use crate::definition::fault::telling::in_full;

/// The maximum number of clients to list by name.
const NAMED_MAX: usize = 4;

pub(super) fn section(plot: &Plot<'_>) -> Section {
    let header = plot.cast.header();
    let mut paragraphs = vec![
        job(plot, header),
        lock(plot, header),
        format!("{} {}", policy(plot, header), fence(plot)).trim().to_owned(),
    ];
    paragraphs.extend(idle_target(plot));
    paragraphs.extend(unfired(plot));
    if plot.cast.is_measured() {
        paragraphs.push(
            "This is a real run. The times of its steps were measured, but the end of each lease is an estimate."
                .to_owned(),
        );
    }
    Section { title: "Setup".to_owned(), paragraphs }
}

/// Names the nodes whose faults are missing from the steps, because they take no part in the run.
///
/// Partitions do not count: one cuts the links to idle nodes among others, and is still shown.
fn idle_target(plot: &Plot<'_>) -> Option<String> {
    let is_link = |fault: &Nemesis| matches!(fault, Nemesis::Cut { .. } | Nemesis::Heal { .. });
    let faults = plot.case.faults_until(u64::MAX).filter(|fault| !is_link(fault));
    let idle = Vec::from_iter(faults.filter_map(|fault| Some((fault, plot.case.idle_target(fault)?))));
    let nodes = BTreeSet::from_iter(idle.iter().map(|(_, node)| *node));
    let names = Vec::from_iter(nodes.into_iter().map(|node| format!("`{}`", plot.cast.machine(node))));
    let is_of_clock =
        |fault: &Nemesis| matches!(fault, Nemesis::ClockStep { .. } | Nemesis::ClockRate { .. });
    let reason = match idle.iter().all(|(fault, _)| is_of_clock(fault)) {
        true => "nothing there reads the clock",
        false => "this run sends no request there",
    };
    (!names.is_empty())
        .then(|| format!("The faults of {} have no effect and are left out: {reason}.", enumeration(&names)))
}

/// Names the faults of the schedule that never fired, so that a clean run is not taken for a test of them.
fn unfired(plot: &Plot<'_>) -> Option<String> {
    let run = plot.case.run?;
    let faults = run.config.faults.iter().zip(&run.result.fired);
    let unfired = Vec::from_iter(faults.filter(|&(_, &has_fired)| !has_fired));
    let text = match unfired[..] {
        [] => return None,
        [(fault, _)] => format!("One fault never fired in this run: the {}.", in_full(fault)),
        _ => format!("{} never fired in this run.", capitalised(&count(unfired.len(), "fault"))),
    };
    Some(text)
}

/// Describes the clients and their workload.
fn job(plot: &Plot<'_>, header: &Header) -> String {
    let workers: Vec<WorkerId> = (0..).map(WorkerId).take(header.workers.len()).collect();
    let who = match workers.len() {
        0 => "Some clients".to_owned(),
        1 => format!("One client, {},", plot.cast.workers(&workers)),
        number if number <= NAMED_MAX => {
            format!("{} clients, {},", capitalised(&in_words(number)), plot.cast.workers(&workers))
        }
        number => format!("{} clients", capitalised(&in_words(number))),
    };
    let Words { task: [of_one, of_several], procedure, .. } = plot.words();
    let task = if workers.len() == 1 { of_one } else { of_several };
    format!("{who} {task}. {procedure}").replace("{ledger}", &plot.cast.resource(None))
}

/// Describes the lock, its expiry and its tokens.
fn lock(plot: &Plot<'_>, header: &Header) -> String {
    let Some(lock) = header.locks.first().filter(|lock| lock.service) else {
        return "There is no lock, so nothing enforces mutual exclusion.".to_owned();
    };
    let (service, servers) = (plot.cast.service(None), plot.cast.servers(None));
    let source = match &plot.servers {
        Some(observed) => observed.introduction(&plot.cast),
        None if servers.len() > 1 => format!("{service} ({}).", enumeration(&servers)),
        None => format!("{service}."),
    };
    let lease = match lock.ttl_ns {
        0 => String::new(),
        ttl_ns if plot.cast.is_measured() => format!(
            " It asks for a lease of {}, so that a crashed client cannot block the others forever.",
            span(ttl_ns)
        ),
        ttl_ns if lock.by_session => format!(
            " The lock has no lease: it lasts until its holder releases it or its session ends. Only \
             after a client has been silent for at least {} may {service} end its session.",
            span(ttl_ns)
        ),
        ttl_ns if is_granted_without_ttl(plot) => match is_renewed(plot) {
            true => format!(
                " The lock is a lease that takes two steps: a client acquires it without an expiry, then \
                 sets one with a second command. It expires {} after that.",
                span(ttl_ns)
            ),
            false => format!(
                " {} sets no expiry: the lock stays held until a client releases it or takes it over.",
                capitalised(&service)
            ),
        },
        ttl_ns => format!(
            " The lock is a lease: it expires {} after it was granted or renewed, so that a crashed \
             client cannot block the others forever.",
            span(ttl_ns)
        ),
    };
    let tokens = match lock.tokens {
        TokenOrigin::None => "",
        TokenOrigin::WithGrant => {
            " Each grant carries a fencing token: a number that increases with every grant."
        }
        _ => " Each grant has a fencing token: a number that should increase with every grant.",
    };
    format!("To prevent this, each first acquires a lock from {source}{lease}{tokens}")
}

/// Returns `true` if any grant lacks a TTL.
fn is_granted_without_ttl(plot: &Plot<'_>) -> bool {
    plot.entries.iter().any(|entry| matches!(&entry.event, Event::Grant(tenure) if tenure.ttl_ns.is_none()))
}

/// Returns `true` if any renewal sets a TTL.
fn is_renewed(plot: &Plot<'_>) -> bool {
    plot.entries.iter().any(|entry| matches!(&entry.event, Event::Renew(tenure) if tenure.ttl_ns.is_some()))
}

/// Describes how clients renew and check their leases.
fn policy(plot: &Plot<'_>, header: &Header) -> String {
    let Some(worker) = header.workers.first().filter(|_| plot.cast.has_service(None)) else {
        return String::new();
    };
    let act = plot.words().act;
    if header.locks.first().is_some_and(|lock| lock.by_session) {
        let checks = if worker.check == CheckDepth::None { "does not check" } else { "checks" };
        return format!("A client {checks} that its session is alive before it {act}s.");
    }
    if is_granted_without_ttl(plot) && !is_renewed(plot) && worker.check == CheckDepth::None {
        return format!("A client does not check that it still holds the lock before it {act}s.");
    }
    if plot.cast.is_measured() {
        let renewal = match worker.renew_every_ns {
            Some(_) => "keeps its lock beyond one lease, by renewals that are not recorded",
            None => "was not seen to renew its lease",
        };
        let check = if worker.check == CheckDepth::None { "does not check" } else { "asks its library" };
        return format!("A client {renewal}. It {check} whether it still holds the lock before it {act}s.");
    }
    let lease_ns = header.locks.first().map(|lock| lock.ttl_ns).filter(|&ttl_ns| ttl_ns > 0);
    let renewal = match worker.renew_every_ns {
        Some(every_ns) if lease_ns.is_some_and(|lease_ns| every_ns >= lease_ns) => {
            format!("renews its lease only every {}, when it has already expired", span(every_ns))
        }
        Some(every_ns) => format!("renews its lease every {} while it works", span(every_ns)),
        None => "does not renew its lease".to_owned(),
    };
    let check = match worker.check {
        CheckDepth::None => format!("does not check that it still holds the lock before it {act}s"),
        _ if plot.case.misuse() == Some(ClientMisuse::OnlyListens) => {
            "works until it is notified that the lock is lost".to_owned()
        }
        _ if plot.case.misuse() == Some(ClientMisuse::FinishesFirst) => {
            "finishes its job even if it loses the lock".to_owned()
        }
        CheckDepth::Timer => "sets a timer to abort its work at its deadline".to_owned(),
        CheckDepth::BeforeWrite => {
            format!("checks the lease against its own clock before it {act}s")
        }
    };
    // "But" marks a client that does only one of the two.
    let conjunction =
        if worker.renew_every_ns.is_some() == (worker.check != CheckDepth::None) { "and" } else { "but" };
    format!("A client {renewal}, {conjunction} {check}.")
}

/// Describes the resource's fence.
fn fence(plot: &Plot<'_>) -> String {
    let ledger = capitalised(&format!("the {}", plot.cast.resource(None)));
    let fence = fence::info(plot.cast.fence(None));
    let rule = match plot.cast.promise() {
        FencePromise { owner: true, .. } => {
            "is stored in the lock service itself, which accepts changes only from the current holder"
        }
        // The usual text mentions tokens, which this lock lacks.
        FencePromise::NOTHING if !plot.cast.has_tokens(None) => {
            "does not check for stale requests: it accepts them all (fence off)"
        }
        _ => fence.rule,
    };
    let Words { job, act, .. } = plot.words();
    let rule = rule.replace("{job}", job).replace("{act}", act);
    format!("{ledger} {rule}.")
}
