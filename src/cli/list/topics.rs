//! Everything that has a name, by topic.

use clap::ValueEnum;
use fencepost_live::Plan;
use fencepost_live::internal::{adapter_for, adapters};
use fencepost_models::base::aims::CLIENTS;
use fencepost_models::catalogue::{self, ALIASES, FENCES, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::Notation;
use fencepost_scenarios::fault::kinds::{self, CAUSES, End, FaultKindInfo, SHAPES};
use fencepost_scenarios::fault::presets;
use fencepost_scenarios::fault::scene::{PARTS, Scene, shown};
use fencepost_scenarios::internal::fence_label;
use fencepost_scenarios::keys::{Absent, Key, Value};
use fencepost_scenarios::parameters::{KnownParameter, all_known};
use fencepost_scenarios::{Scenario, client};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Topic {
    /// Built-in scenarios, by system
    Scenarios,
    /// Locks and their client variants, by system
    Locks,
    /// Lock libraries, with their behaviour out of the box
    Libraries,
    /// Workloads, and the checks by which a storage rejects stale writes
    Fences,
    /// Fault kinds, targets and triggers for scenario files
    Faults,
    /// Settings for --set, with their defaults and bounds
    Parameters,
}

pub(super) struct Group {
    pub(super) heading: String,
    /// The name of the lock family, which selects the whole group.
    pub(super) family: Option<&'static str>,
    pub(super) entries: Vec<Entry>,
}

pub(super) struct Entry {
    pub(super) name: String,
    pub(super) summary: String,
    /// The paragraphs that are shown on request.
    pub(super) details: Vec<String>,
}

fn group(heading: impl Into<String>, entries: impl IntoIterator<Item = Entry>) -> Group {
    Group { heading: heading.into(), family: None, entries: entries.into_iter().collect() }
}

fn entry(name: impl Into<String>, summary: impl Into<String>) -> Entry {
    Entry { name: name.into(), summary: summary.into(), details: Vec::new() }
}

impl Entry {
    fn with(mut self, details: impl IntoIterator<Item = String>) -> Entry {
        self.details.extend(details);
        self
    }
}

impl Topic {
    pub(super) fn groups(self, builtins: &[Scenario]) -> Vec<Group> {
        // The built-in list opens with the headline scenarios, each of which compares several systems.
        let (headline, others) =
            builtins.split_at(builtins.iter().take_while(|it| system(it).is_none()).count());
        match self {
            Topic::Scenarios => scenarios(headline, others),
            Topic::Locks => locks(headline),
            Topic::Libraries => libraries(),
            Topic::Fences => fences(),
            Topic::Faults => faults(),
            Topic::Parameters => {
                vec![group(
                    "Parameters: --set NAME=VALUE, or NAME = VALUE under [parameters]",
                    all_known().into_iter().map(parameter),
                )]
            }
        }
    }
}

/// Returns the family of a scenario's locks, ignoring the unlocked baseline, or `None` if there are several.
fn system(scenario: &Scenario) -> Option<&'static str> {
    let mut families = scenario.locks.iter().filter(|lock| !lock.is_unlocked()).map(|lock| lock.family.name);
    let first = families.next()?;
    families.all(|family| family == first).then_some(first)
}

fn scenarios(headline: &[Scenario], others: &[Scenario]) -> Vec<Group> {
    let item = |it: &Scenario| {
        let locks = Vec::from_iter(it.locks.iter().map(|lock| lock.name)).join(", ");
        entry(&it.name, it.title())
            .with([it.story().trim().to_owned(), format!("Locks: {locks}.")])
            .with(live_servers(it).map(|servers| format!("`live` runs it on {servers}.")))
    };
    let mut groups = vec![group("Headline scenarios: fencepost scenario NAME", headline.iter().map(item))];
    for family in catalogue::families().map(|family| Some(family.name)).chain([None]) {
        let heading = format!("Scenarios for {}", family.unwrap_or("several systems"));
        groups.push(group(heading, others.iter().filter(|it| system(it) == family).map(item)));
    }
    groups
}

/// Names the values of `--server` with which `fencepost live` accepts a scenario, if there are any.
fn live_servers(scenario: &Scenario) -> Option<String> {
    let servers = Plan::servers_for(scenario);
    let [yes, no] =
        [true, false].map(|runs| Vec::from_iter(servers.iter().filter(|it| it.1 == runs).map(|it| it.0)));
    match (yes.len(), no.len()) {
        (0, _) => None,
        (_, 0) => Some("any server".to_owned()),
        (more, fewer) if more > fewer => Some(format!("any server except {}", no.join(", "))),
        _ => Some(yes.join(", ")),
    }
}

/// Returns a group for each family, starting with the locks that the headline scenarios use.
fn locks(headline: &[Scenario]) -> Vec<Group> {
    let mut locks = catalogue::locks();
    locks.sort_by_key(|lock| !headline.iter().any(|scenario| scenario.locks.contains(lock)));
    let with_aliases = |lock: &'static LockInfo| {
        let renewal = if lock.renews { "renews" } else { "does not renew" };
        let tokens = if lock.tokens { "has" } else { "has no" };
        let aliases = ALIASES.iter().filter(|(_, name)| *name == lock.name);
        [entry(lock.name, lock.summary).with([format!("It {renewal}, and {tokens} fencing tokens.")])]
            .into_iter()
            .chain(aliases.map(|(alias, name)| entry(*alias, format!("an alias of {name}"))))
    };
    let groups = catalogue::families().map(|family| {
        let entries = locks.iter().copied().filter(|lock| lock.family == family).flat_map(with_aliases);
        Group {
            family: Some(family.name),
            ..group(format!("Lock family {}: --lock NAME", family.name), entries)
        }
    });
    groups.collect()
}

fn libraries() -> Vec<Group> {
    let modelled =
        catalogue::libraries().iter().filter_map(|it| catalogue::library(it.lock.name)).map(|it| {
            let names =
                it.lock.own_names().iter().filter(|it| !matches!(it.notation, Notation::Unmodelled(_)));
            let settings =
                Vec::from_iter(names.map(|it| format!("{} ({})", it.name, it.parameter))).join(", ");
            entry(it.lock.name, it.lock.summary)
                .with((!settings.is_empty()).then(|| format!("Its own names for --set: {settings}.")))
                .with([
                    format!("Defaults: {}.", client::out_of_the_box(it).join(", ")),
                    format!("Requests: {}.", it.requests().phrases().join("; ")),
                    format!("Not modelled: {}.", it.omits),
                    format!("{}. The model follows version {} of {}.", it.evidence(), it.version, it.source),
                ])
                .with(
                    adapter_for(it.lock.name)
                        .map(|name| format!("To test the real one: audit --library {name}")),
                )
        });
    let unmodelled = adapters().into_iter().filter(|(name, _)| catalogue::library(name).is_none());
    let unmodelled = unmodelled.map(|(name, it)| {
        entry(
            name,
            format!("{} on {}", if it.is_election { "a leader election" } else { "a lock" }, it.server),
        )
    });
    vec![
        group("Libraries: --library NAME (for other servers, see the parameter deployment)", modelled),
        group("Libraries without a model: audit --library NAME", unmodelled),
    ]
}

fn fences() -> Vec<Group> {
    let workloads = WORKLOADS.iter().map(|it| {
        entry(it.name, it.summary)
            .with([format!("Fences: {}.", Vec::from_iter(it.fences().map(fence_label)).join(", "))])
    });
    vec![
        group(
            "Fence modes of the resource: --fence NAME",
            FENCES.iter().map(|fence| match fence_label(fence.mode) {
                label if label == fence.name => entry(label, fence.summary),
                label => entry(label, format!("{} (also `{}`)", fence.summary, fence.name)),
            }),
        ),
        group("Workloads: --workload NAME", workloads),
    ]
}

fn faults() -> Vec<Group> {
    let (scene, client) = (Scene::everything(), CLIENTS.all.expect("the clients have a role"));
    let presets = presets::all().map(|it| entry(it.name, it.meaning).with([it.written()]));
    let roles = scene
        .roles()
        .into_iter()
        .map(|it| entry(it.name, it.meaning).with([format!("Plural: {}.", it.plural)]));
    let points = scene
        .points()
        .into_iter()
        .map(|it| entry(it.name, it.meaning).with([format!("Each {} reaches it.", it.by)]));
    vec![
        group("Faults: kind = \"NAME\" in a scenario file", kinds::all().map(kind)),
        group("Causes of a pause: cause = \"NAME\"", CAUSES.iter().map(|it| entry(it.0, it.2))),
        group("Shapes of a partition: shape = \"NAME\"", SHAPES.iter().map(|it| entry(it.0, it.2))),
        group("Fault presets: preset = \"NAME\"", presets),
        group("Targets: roles, resolved when the fault begins", roles),
        group(
            "Targets: subsets of a role, such as the clients",
            PARTS.iter().map(|it| entry(it.of(&client), it.meaning)),
        ),
        group("Targets: nodes", scene.nodes().into_iter().map(|it| entry(shown(&it), it.meaning))),
        group("Triggers: at = { point = \"NAME\", occurrence = 1 }", points),
        group("Triggers: at = \"first-NAME + 50ms\"", scene.events().into_iter().map(|it| entry(it.0, it.1))),
    ]
}

fn kind(kind: &FaultKindInfo) -> Entry {
    let end = match kind.end {
        End::IfWanted(effect) => format!("After the optional duration, {effect}."),
        End::Always(effect) => format!("After the required duration, {effect}."),
        End::ByItself(when) => format!("It ends {when}, and takes no duration."),
    };
    entry(kind.name, kind.meaning).with([end]).with(kind.own_keys().iter().map(key))
}

fn key(key: &Key) -> String {
    let values = match key.value {
        Value::Number(bound) => format!(" Values: {}.", bound.kind.within(bound.allowed)),
        _ => String::new(),
    };
    let default = match key.absent {
        Absent::Refused => "Required".to_owned(),
        Absent::Default(value) | Absent::Means(value) => format!("Default: {value}"),
    };
    format!("{} = {}: {}.{values} {default}.", key.name, key.example, key.meaning)
}

fn parameter(known: &KnownParameter) -> Entry {
    let (values, drawn) = (known.kind.within(known.allowed), known.drawn.in_words());
    entry(known.name, format!("{} (default: {})", known.meaning, known.default))
        .with((!known.detail.is_empty()).then(|| known.detail.to_owned()))
        .with([format!("Its value ({values}) is drawn {drawn}.")])
        .with(known.belongs_to().map(|owner| format!("Applies to: {owner}.")))
}
