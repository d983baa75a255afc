//! `fencepost list`: an index of the names that flags and scenario files accept, one topic, or one name.

mod topics;

use std::ffi::OsStr;

use anyhow::bail;
use clap::builder::{NonEmptyStringValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, Command, ValueEnum};
use fencepost_reports::numbers::wrapped;
use fencepost_reports::terminal::listing::{Item, Listing};
use fencepost_scenarios::internal::label_of_fence;
use fencepost_scenarios::nearest::did_you_mean;
use fencepost_scenarios::{Scenario, builtin};

use super::screen::Screen;
use topics::{Entry, Group, Topic};

/// The number of names that the index shows of each topic.
const EXAMPLES: usize = 4;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// One of these topics, any name in one, or a part of a name [default: an index]
    #[arg(value_name = "TOPIC|NAME", value_parser = TopicOrName)]
    query: Option<String>,
    /// Print the details of every name
    #[arg(long, short)]
    verbose: bool,
}

/// Accepts any name, and offers the topics in the help and for completion.
#[derive(Clone)]
struct TopicOrName;

impl TypedValueParser for TopicOrName {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        NonEmptyStringValueParser::new().parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(topics().map(|it| it.1)))
    }
}

fn topics() -> impl Iterator<Item = (Topic, PossibleValue)> {
    Topic::value_variants().iter().filter_map(|it| Some((*it, it.to_possible_value()?)))
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let builtins = builtin::all().iter().map(|it| it.scenario()).collect::<Result<Vec<_>, _>>()?;
    let all = || Vec::from_iter(topics().flat_map(|it| it.0.groups(&builtins)));
    let query = arguments.query.as_deref().map(str::to_lowercase);
    let groups = match &query {
        None if arguments.verbose => all(),
        None => vec![index(&builtins)],
        Some(query) => match Topic::from_str(query, false) {
            Ok(topic) => topic.groups(&builtins),
            Err(_) => matching(all(), label_of_fence(query))?,
        },
    };
    let is_detailed = |it: &Entry| arguments.verbose || query.as_ref().is_none_or(|query| *query == it.name);
    let mut listing = Listing::default();
    for Group { heading, entries, .. } in groups.iter().filter(|it| !it.entries.is_empty()) {
        let item = |it: &Entry| match Item::new(&it.name, &it.summary) {
            item if is_detailed(it) && !it.details.is_empty() => item.with_facts(it.details.join("\n")),
            item => item,
        };
        listing.add(heading, entries.iter().map(item).collect());
    }
    let mut text = listing.text(screen.width, screen.colour);
    let is_brief = query.is_none() || !groups.iter().flat_map(|it| &it.entries).all(is_detailed);
    if is_brief && !arguments.verbose && !screen.is_quiet() {
        let hint =
            format!("`{} list NAME` describes one name, or finds those that contain it.", screen.program);
        text += &format!("\n{}\n", wrapped(&hint, screen.width, "", ""));
    }
    screen.print(&text)?;
    Ok(0)
}

fn index(builtins: &[Scenario]) -> Group {
    let entries = topics().map(|(topic, value)| {
        let names =
            Vec::from_iter(topic.groups(builtins).into_iter().flat_map(|it| it.entries).map(|it| it.name));
        let (first, rest) = names.split_at(EXAMPLES.min(names.len()));
        Entry {
            name: value.get_name().to_owned(),
            summary: format!("{}:", value.get_help().unwrap_or_default()),
            details: vec![format!("{} and {} more", first.join(", "), rest.len())],
        }
    });
    Group { heading: "Topics: list TOPIC".to_owned(), family: None, entries: entries.collect() }
}

/// Keeps the lock family of this name, or else the names or the summaries that contain it. An exact match comes first.
fn matching(mut groups: Vec<Group>, query: &str) -> anyhow::Result<Vec<Group>> {
    let name = query.trim_end_matches('*');
    type Test<'a> = &'a dyn Fn(Option<&str>, &Entry) -> bool;
    let tests: [Test<'_>; 3] =
        [&|family, _| family == Some(name), &|_, it| it.name.contains(name), &|_, it| {
            it.summary.to_lowercase().contains(name)
        }];
    let entries = || groups.iter().flat_map(|group| group.entries.iter().map(|it| (group.family, it)));
    let Some(is_wanted) = tests.iter().find(|test| entries().any(|(family, it)| test(family, it))) else {
        let topics = Vec::from_iter(topics().map(|it| it.1));
        let names = topics.iter().map(PossibleValue::get_name).chain(entries().map(|it| it.1.name.as_str()));
        let nearest = did_you_mean(name, names).map(|it| format!(": {it}")).unwrap_or_default();
        bail!(
            "there is no topic or name `{query}`{nearest}\n`fencepost list` shows the topics, and docs/which-lock.md the nearest model of your lock"
        );
    };
    groups
        .iter_mut()
        .for_each(|group| group.entries.retain(|it| it.name == query || is_wanted(group.family, it)));
    groups.sort_by_key(|group| group.entries.iter().all(|it| it.name != query));
    Ok(groups)
}
