//! Who is in the story, and by which rules they play.

use fencepost_checker::history::{CheckDepth, Event, FencePromise, Header, TokenOrigin, WorkerId};
use fencepost_models::resources::fence;
use fencepost_models::workload::Words;

use super::Section;
use super::plot::Plot;
use super::wording::{capitalised, enumeration, in_words, span};

/// More workers than this are not named one by one.
const NAMED_MAX: usize = 4;

pub(super) fn section(plot: &Plot<'_>) -> Section {
    let header = plot.cast.header();
    let paragraphs = vec![
        job(plot, header),
        lock(plot, header),
        format!("{} {}", habits(plot, header), fence(plot)).trim().to_owned(),
    ];
    Section { title: "The setting".to_owned(), paragraphs }
}

/// What the workers are there for.
fn job(plot: &Plot<'_>, header: &Header) -> String {
    let workers: Vec<WorkerId> = (0..).map(WorkerId).take(header.workers.len()).collect();
    let who = match workers.len() {
        0 => "Some workers".to_owned(),
        1 => format!("One worker, {},", plot.cast.workers(&workers)),
        number if number <= NAMED_MAX => {
            format!("{} workers, {},", capitalised(&in_words(number)), plot.cast.workers(&workers))
        }
        number => format!("{} workers", capitalised(&in_words(number))),
    };
    let Words { task: [of_one, of_several], way, .. } = plot.words();
    let task = if workers.len() == 1 { of_one } else { of_several };
    format!("{who} {task}. {way}").replace("{ledger}", &plot.cast.resource(None))
}

/// What should keep them apart.
fn lock(plot: &Plot<'_>, header: &Header) -> String {
    let Some(lock) = header.locks.first().filter(|lock| lock.service) else {
        return "Nothing keeps them apart: there is no lock.".to_owned();
    };
    let (service, servers) = (plot.cast.service(None), plot.cast.servers(None));
    let servers = if servers.len() > 1 { format!(" ({})", enumeration(&servers)) } else { String::new() };
    let lease = match lock.ttl_ns {
        0 => String::new(),
        ttl_ns if lock.by_session => format!(
            " It is no lease: it lasts until its holder gives it back, or its session ends. Only if nothing at all comes \
             from a client for {} or more may {service} end its session.",
            span(ttl_ns)
        ),
        ttl_ns if is_granted_without_end(plot) => match is_renewed(plot) {
            true => format!(
                " The lock is a lease, but in two steps: a worker takes it without a deadline, and sets one with a \
                 second command. From then on it ends by itself after {}.",
                span(ttl_ns)
            ),
            false => format!(
                " {} gives it no deadline: it stays taken until somebody gives it back, or takes it over.",
                capitalised(&service)
            ),
        },
        ttl_ns => format!(
            " The lock is a lease: it ends by itself {} after it was granted or renewed, so that a worker \
             that died does not block the others for ever.",
            span(ttl_ns)
        ),
    };
    let tokens = match lock.tokens {
        TokenOrigin::None => "",
        TokenOrigin::WithGrant => " Each grant comes with a token: a number that grows from grant to grant.",
        _ => " Each grant has a token: a number that should grow from grant to grant.",
    };
    format!("So each takes a lock first, from {service}{servers}.{lease}{tokens}")
}

/// Whether a lock that should be a lease has no deadline when it is granted.
fn is_granted_without_end(plot: &Plot<'_>) -> bool {
    plot.entries.iter().any(|entry| matches!(&entry.event, Event::Grant(tenure) if tenure.ttl_ns.is_none()))
}

/// Whether its holders set one.
fn is_renewed(plot: &Plot<'_>) -> bool {
    plot.entries.iter().any(|entry| matches!(&entry.event, Event::Renew(tenure) if tenure.ttl_ns.is_some()))
}

/// How careful they are.
fn habits(plot: &Plot<'_>, header: &Header) -> String {
    let Some(worker) = header.workers.first().filter(|_| plot.cast.has_service(None)) else {
        return String::new();
    };
    let act = plot.words().act;
    if header.locks.first().is_some_and(|lock| lock.by_session) {
        return format!("A worker looks whether its session is still there before it {act}s.");
    }
    let lease_ns = header.locks.first().map(|lock| lock.ttl_ns).filter(|&ttl_ns| ttl_ns > 0);
    let renewal = match worker.renew_every_ns {
        Some(every_ns) if lease_ns.is_some_and(|lease_ns| every_ns >= lease_ns) => {
            format!("renews its lease only every {}, when it is over already", span(every_ns))
        }
        Some(every_ns) => format!("renews its lease every {} while it works", span(every_ns)),
        None => "does not renew its lease".to_owned(),
    };
    let check = match worker.check {
        CheckDepth::None => format!("never looks whether it still holds the lock before it {act}s"),
        CheckDepth::Timer => "has a timer that should stop it in time".to_owned(),
        CheckDepth::BeforeWrite => {
            format!("looks at its clock before it {act}s, whether its lease still lasts")
        }
    };
    let and =
        if worker.renew_every_ns.is_some() == (worker.check != CheckDepth::None) { "and" } else { "but" };
    format!("A worker {renewal}, {and} {check}.")
}

/// What the resource checks.
fn fence(plot: &Plot<'_>) -> String {
    let ledger = capitalised(&format!("the {}", plot.cast.resource(None)));
    let fence = fence::info(plot.cast.fence(None));
    let rule = match plot.cast.promise() {
        FencePromise { owner: true, .. } => {
            "is kept by the lock's own service, which carries out a change only for who has the lock"
        }
        // It could compare no tokens: there are none.
        FencePromise::NOTHING if !plot.cast.has_tokens(None) => {
            "accepts whatever comes: it has no fence (fence off)"
        }
        _ => fence.rule,
    };
    let Words { job, act, .. } = plot.words();
    let rule = rule.replace("{job}", job).replace("{act}", act);
    format!("{ledger} {rule}.")
}
