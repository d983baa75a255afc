//! `fencepost list`: an index of the names that flags and scenario files accept, one topic, or one name.

mod topics;

use std::ffi::OsStr;

use anyhow::bail;
use clap::builder::{NonEmptyStringValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, Command, ValueEnum};
use fencepost_input::nearest::did_you_mean;
use fencepost_reports::listing::{Item, Listing};
use fencepost_reports::numbers::wrapped;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::file::builtin;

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
        Some(Box::new(topics().map(|(_, value)| value)))
    }
}

fn topics() -> impl Iterator<Item = (Topic, PossibleValue)> {
    Topic::value_variants().iter().filter_map(|topic| Some((*topic, topic.to_possible_value()?)))
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let builtins = builtin::all().iter().map(|builtin| builtin.scenario()).collect::<Result<Vec<_>, _>>()?;
    let all = || Vec::from_iter(topics().flat_map(|(topic, _)| topic.groups(&builtins)));
    let query = arguments.query.as_deref().map(str::to_lowercase);
    let groups = match &query {
        None if arguments.verbose => all(),
        None => vec![index(&builtins)],
        Some(query) => match Topic::from_str(query, false) {
            Ok(topic) => topic.groups(&builtins),
            Err(_) => matching(all(), query)?,
        },
    };
    // Details are shown for a name that was asked for exactly, and in the index, where they are the examples.
    let is_detailed =
        |entry: &Entry| arguments.verbose || query.as_ref().is_none_or(|query| *query == entry.name);
    let mut listing = Listing::default();
    for Group { heading, entries, .. } in groups.iter().filter(|group| !group.entries.is_empty()) {
        let item = |entry: &Entry| {
            let item = Item::new(&entry.name, &entry.summary);
            let has_facts = is_detailed(entry) && !entry.details.is_empty();
            if has_facts { item.with_facts(entry.details.join("\n")) } else { item }
        };
        listing.add(heading, entries.iter().map(item).collect());
    }
    let mut text = listing.text(screen.width, screen.colour);
    let is_brief = query.is_none() || !groups.iter().flat_map(|group| &group.entries).all(is_detailed);
    if is_brief && !arguments.verbose && !screen.is_quiet() {
        let hint =
            format!("`{} list NAME` describes one name, or finds those that contain it.", screen.program);
        text += &format!("\n{}\n", wrapped(&hint, screen.width, "", ""));
    }
    screen.print(&text)?;
    Ok(0)
}

/// Returns one entry for each topic, with its first few names.
fn index(builtins: &[Scenario]) -> Group {
    let entries = topics().map(|(topic, value)| {
        let names = Vec::from_iter(
            topic.groups(builtins).into_iter().flat_map(|group| group.entries).map(|entry| entry.name),
        );
        let (first, rest) = names.split_at(EXAMPLES.min(names.len()));
        Entry {
            name: value.get_name().to_owned(),
            summary: format!("{}:", value.get_help().unwrap_or_default()),
            details: vec![format!("{} and {} more", first.join(", "), rest.len())],
        }
    });
    Group { heading: "Topics: list TOPIC".to_owned(), family: None, entries: entries.collect() }
}

/// The part of an entry in which a query is sought.
#[derive(Clone, Copy)]
enum Field {
    Family,
    Name,
    Summary,
}

impl Field {
    fn matches(self, query: &str, family: Option<&str>, entry: &Entry) -> bool {
        match self {
            Field::Family => family == Some(query),
            Field::Name => entry.name.contains(query),
            Field::Summary => entry.summary.to_lowercase().contains(query),
        }
    }
}

/// Keeps the lock family of this name, or else the names or the summaries that contain it. An exact match comes first.
fn matching(mut groups: Vec<Group>, query: &str) -> anyhow::Result<Vec<Group>> {
    // `redis*` names a family, as it does for --lock.
    let name = query.trim_end_matches('*');
    let entries = || groups.iter().flat_map(|group| group.entries.iter().map(move |entry| (group, entry)));
    let has_match = |field: &Field| entries().any(|(group, entry)| field.matches(name, group.family, entry));
    let Some(field) = [Field::Family, Field::Name, Field::Summary].into_iter().find(has_match) else {
        let topics = Vec::from_iter(topics().map(|(_, value)| value));
        let names =
            topics.iter().map(PossibleValue::get_name).chain(entries().map(|(_, entry)| entry.name.as_str()));
        let nearest =
            did_you_mean(name, names).map(|suggestion| format!(": {suggestion}")).unwrap_or_default();
        bail!(
            "there is no topic or name `{query}`{nearest}\n`fencepost list` shows the topics, and docs/which-lock.md the nearest model of your lock"
        );
    };
    for group in &mut groups {
        group.entries.retain(|entry| entry.name == query || field.matches(name, group.family, entry));
    }
    groups.sort_by_key(|group| group.entries.iter().all(|entry| entry.name != query));
    Ok(groups)
}
