//! `fencepost list`: what can be named.

use clap::{Args, ValueEnum};
use fencepost_models::base::aims::CLIENTS;
use fencepost_models::catalogue::{self, ALIASES, FENCES, WORKLOADS};
use fencepost_reports::terminal::listing::{Item, Listing};
use fencepost_scenarios::builtin;
use fencepost_scenarios::fault::kinds::{self, FaultKind};
use fencepost_scenarios::fault::presets::{self, Preset};
use fencepost_scenarios::fault::scene::{PARTS, Scene, shown};
use fencepost_scenarios::parameters::{KnownParameter, all_known};

use super::screen::Screen;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// What to list
    #[arg(value_enum)]
    what: Option<What>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum What {
    /// Scenarios that are built in
    Scenarios,
    /// Locks, with the care that their clients take
    Locks,
    /// What a scenario file can let go wrong, where and when
    Faults,
    /// Workloads and the fence modes of their resource
    Fences,
    /// The numbers of every scenario: meaning, default, bounds
    Parameters,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let mut listing = Listing::default();
    let wanted = |what| arguments.what.is_none_or(|it| it == what);
    if wanted(What::Scenarios) {
        let mut items = Vec::new();
        for builtin in builtin::all() {
            items.push(Item::new(builtin.name, builtin.scenario()?.title()));
        }
        listing.add("Scenarios: fencepost scenario NAME", items);
    }
    if wanted(What::Locks) {
        let locks = catalogue::locks().into_iter().map(|it| Item::new(it.name, it.summary));
        let items = locks
            .chain(ALIASES.iter().map(|(alias, name)| Item::new(*alias, format!("an alias of {name}"))))
            .collect();
        listing.add("Locks: --lock NAME, or FAMILY* for all of a family", items);
    }
    if wanted(What::Fences) {
        let items = WORKLOADS.iter().map(|it| Item::new(it.name, it.summary)).collect();
        listing.add("Workloads: --workload NAME", items);
        let items = FENCES.iter().map(|it| Item::new(it.name, it.summary)).collect();
        listing.add("Fence modes of the resource: --fence NAME", items);
    }
    if wanted(What::Faults) {
        faults(&mut listing);
    }
    if wanted(What::Parameters) {
        listing.add("Parameters: NAME = VALUE under [parameters], or --set NAME=VALUE", parameters());
    }
    screen.print(&listing.text(screen.width, screen.colour))?;
    Ok(0)
}

fn faults(listing: &mut Listing) {
    let kind = |kind: &FaultKind| Item::new(kind.name, kind.meaning);
    listing.add("Faults: what = \"NAME\" in a scenario file", kinds::all().map(kind).collect());
    let preset = |preset: &Preset| Item::new(preset.name, preset.meaning);
    listing.add("Faults with values of their own: preset = \"NAME\"", presets::all().map(preset).collect());
    let scene = Scene::everything();
    let roles = scene.roles().into_iter().map(|it| Item::new(it.name, it.meaning)).collect();
    listing.add("Targets: roles, resolved when the fault begins", roles);
    let client = CLIENTS.all.expect("all clients play a role");
    let parts = PARTS.iter().map(|part| Item::new(part.of(&client), part.meaning)).collect();
    listing.add("Targets: some of those who play a role, here of the clients", parts);
    let nodes = scene.nodes().into_iter().map(|it| Item::new(shown(&it), it.meaning)).collect();
    listing.add("Targets: nodes", nodes);
    let points = scene.points().into_iter().map(|it| Item::new(it.name, it.meaning)).collect();
    listing.add("Moments: at = { point = \"NAME\", passing = 1 }", points);
    let events = scene.events().into_iter().map(|(name, meaning)| Item::new(name, meaning)).collect();
    listing.add("Moments: at = \"first-NAME + 50ms\"", events);
}

fn parameters() -> Vec<Item> {
    let item = |known: &KnownParameter| {
        let drawn = known.drawn.in_words();
        let whose = known.belongs_to().map_or_else(String::new, |it| format!(" · {it}"));
        let (default, values) = (known.default, known.kind.within(known.allowed));
        let facts = format!("default {default} · {values} · drawn {drawn}{whose}");
        let meaning = if known.detail.is_empty() {
            known.meaning.to_owned()
        } else {
            format!("{}. {}", known.meaning, known.detail)
        };
        Item::new(known.name, meaning).with_facts(facts)
    };
    all_known().into_iter().map(item).collect()
}
