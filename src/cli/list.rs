//! `fencepost list`: the names that flags and scenario files accept.

use clap::{Args, ValueEnum};
use fencepost_live::Plan;
use fencepost_live::internal::{adapter_for, adapters};
use fencepost_models::base::aims::CLIENTS;
use fencepost_models::catalogue::{self, ALIASES, FENCES, WORKLOADS};
use fencepost_models::internal::is_unlocked;
use fencepost_reports::terminal::listing::{Item, Listing};
use fencepost_scenarios::fault::kinds::{self, FaultKindInfo};
use fencepost_scenarios::fault::presets::{self, Preset};
use fencepost_scenarios::fault::scene::{PARTS, Scene, shown};
use fencepost_scenarios::parameters::{KnownParameter, all_known};
use fencepost_scenarios::{Scenario, builtin, client};

use super::screen::Screen;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Category to list [default: all]
    #[arg(value_enum)]
    category: Option<Category>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Category {
    /// Built-in scenarios, by system
    Scenarios,
    /// Locks and their client variants, by system
    Locks,
    /// Lock libraries, with their behaviour out of the box
    Libraries,
    /// Fault kinds, targets and triggers for scenario files
    Faults,
    /// Workloads and the fence modes of their resource
    Fences,
    /// Scenario parameters, with their defaults and bounds
    Parameters,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let mut listing = Listing::default();
    let wanted = |category| arguments.category.is_none_or(|it| it == category);
    let builtins = builtin::all().iter().map(|it| it.scenario()).collect::<Result<Vec<_>, _>>()?;
    // The built-in list opens with the headline scenarios, each of which compares several systems.
    let (headline, others) = builtins.split_at(builtins.iter().take_while(|it| system(it).is_none()).count());
    if wanted(Category::Scenarios) {
        scenarios(&mut listing, headline, others);
    }
    if wanted(Category::Locks) {
        locks(&mut listing, headline);
    }
    if wanted(Category::Libraries) {
        libraries(&mut listing);
    }
    if wanted(Category::Fences) {
        let items = WORKLOADS.iter().map(|it| Item::new(it.name, it.summary)).collect();
        listing.add("Workloads: --workload NAME", items);
        let items = FENCES.iter().map(|it| Item::new(it.name, it.summary)).collect();
        listing.add("Fence modes of the resource: --fence NAME", items);
    }
    if wanted(Category::Faults) {
        faults(&mut listing);
    }
    if wanted(Category::Parameters) {
        listing.add("Parameters: NAME = VALUE under [parameters], or --set NAME=VALUE", parameters());
    }
    screen.print(&listing.text(screen.width, screen.colour))?;
    Ok(0)
}

/// Returns the family of a scenario's locks, ignoring the unlocked baseline, or `None` if there are several.
fn system(scenario: &Scenario) -> Option<&'static str> {
    let mut families = scenario.locks.iter().filter(|lock| !is_unlocked(lock)).map(|lock| lock.family.name);
    let first = families.next()?;
    families.all(|family| family == first).then_some(first)
}

fn scenarios(listing: &mut Listing, headline: &[Scenario], others: &[Scenario]) {
    let item = |scenario: &Scenario| {
        let item = Item::new(&scenario.name, scenario.title());
        live_servers(scenario).into_iter().fold(item, |item, it| item.with_facts(format!("live: {it}")))
    };
    listing.add("Headline scenarios: fencepost scenario NAME", headline.iter().map(item).collect());
    for family in catalogue::families().map(|family| Some(family.name)).chain([None]) {
        let items: Vec<Item> = others.iter().filter(|it| system(it) == family).map(item).collect();
        if !items.is_empty() {
            listing.add(&format!("Scenarios for {}", family.unwrap_or("several systems")), items);
        }
    }
    let legend = "Those marked `live` also run on real servers: fencepost live NAME --server KIND";
    listing.add(legend, Vec::new());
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

/// Adds a group for each family, starting with the locks that the headline scenarios use.
fn locks(listing: &mut Listing, headline: &[Scenario]) {
    listing.add("Locks: --lock NAME, or --lock 'FAMILY*' for a whole family", Vec::new());
    let mut locks = catalogue::locks();
    locks.sort_by_key(|lock| !headline.iter().any(|scenario| scenario.locks.contains(lock)));
    for family in catalogue::families() {
        let mut items = Vec::new();
        for lock in locks.iter().filter(|lock| lock.family == family) {
            items.push(Item::new(lock.name, lock.summary));
            let aliases = ALIASES.iter().filter(|(_, name)| *name == lock.name);
            items.extend(aliases.map(|(alias, name)| Item::new(*alias, format!("an alias of {name}"))));
        }
        listing.add(&format!("Lock family {}", family.name), items);
    }
}

fn libraries(listing: &mut Listing) {
    let items =
        catalogue::libraries().iter().filter_map(|it| catalogue::library(it.lock.name)).map(|library| {
            let (lock, behaviour) = (library.lock, client::out_of_the_box(library).join(", "));
            let (requests, evidence) = (library.requests().phrases().join("; "), library.evidence());
            let audit = adapter_for(lock.name)
                .map(|it| format!(" To test the real one: audit --library {it}."))
                .unwrap_or_default();
            let text = format!(
                "{}: {behaviour}. Requests: {requests}. Not modelled: {}. {evidence}.{audit}",
                lock.summary, library.omits
            );
            Item::new(lock.name, text)
                .with_facts(format!("version {} of {}", library.version, library.source))
        });
    listing
        .add("Libraries: --library NAME (for other servers, see the parameter deployment)", items.collect());
    let unmodelled = adapters().into_iter().filter(|(name, _)| catalogue::library(name).is_none());
    let items = unmodelled.map(|(name, it)| {
        Item::new(
            name,
            format!("{} on {}", if it.is_election { "a leader election" } else { "a lock" }, it.server),
        )
    });
    listing.add("Libraries without a model: audit --library NAME", items.collect());
}

fn faults(listing: &mut Listing) {
    let kind = |kind: &FaultKindInfo| Item::new(kind.name, kind.meaning);
    listing.add("Faults: kind = \"NAME\" in a scenario file", kinds::all().map(kind).collect());
    let preset = |preset: &Preset| Item::new(preset.name, preset.meaning);
    listing.add("Fault presets: preset = \"NAME\"", presets::all().map(preset).collect());
    let scene = Scene::everything();
    let roles = scene.roles().into_iter().map(|it| Item::new(it.name, it.meaning)).collect();
    listing.add("Targets: roles, resolved when the fault begins", roles);
    let client = CLIENTS.all.expect("the clients have a role");
    let parts = PARTS.iter().map(|part| Item::new(part.of(&client), part.meaning)).collect();
    listing.add("Targets: subsets of a role, such as the clients", parts);
    let nodes = scene.nodes().into_iter().map(|it| Item::new(shown(&it), it.meaning)).collect();
    listing.add("Targets: nodes", nodes);
    let points = scene.points().into_iter().map(|it| Item::new(it.name, it.meaning)).collect();
    listing.add("Triggers: at = { point = \"NAME\", occurrence = 1 }", points);
    let events = scene.events().into_iter().map(|(name, meaning)| Item::new(name, meaning)).collect();
    listing.add("Triggers: at = \"first-NAME + 50ms\"", events);
}

fn parameters() -> Vec<Item> {
    let item = |known: &KnownParameter| {
        let drawn = known.drawn.in_words();
        let owner = known.belongs_to().map_or_else(String::new, |it| format!(" · {it}"));
        let (default, values) = (known.default, known.kind.within(known.allowed));
        let facts = format!("default {default} · {values} · drawn {drawn}{owner}");
        let meaning = if known.detail.is_empty() {
            known.meaning.to_owned()
        } else {
            format!("{}. {}", known.meaning, known.detail)
        };
        Item::new(known.name, meaning).with_facts(facts)
    };
    all_known().into_iter().map(item).collect()
}
