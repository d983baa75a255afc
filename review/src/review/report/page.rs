//! The HTML page for a review: the decision, the table, the lease, and a failing run of each lock above its fix.

mod lease_chart;

use fencepost_input::shell::Program;
use fencepost_reports::document::Block;
use fencepost_reports::page::parts::{Headline, Page};
use fencepost_scenarios::example::shrink::Case;
use fencepost_scenarios::page::pair::{Pair, Simulation};

use crate::review::report::{Sizing, Summary, answer, changes, table};
use crate::review::{self, Failure, Review};

/// Renders a review.
pub fn page(summary: &Summary<'_>) -> String {
    let mut blocks = Vec::from(summary.results());
    blocks.extend(summary.sizing.map(leases));
    let chosen = review::recommended(summary.reviews).unwrap_or(&summary.reviews[0]);
    // The figure beside the headline shows the recommended design, or else the first.
    let mut preview = None;
    blocks.push(summary.designs(|review, number| {
        let (section, figure) = failing_run(review, number, summary.program).unzip();
        if std::ptr::eq(review, chosen) {
            preview = figure.flatten();
        }
        Vec::from_iter(section)
    }));
    let mut page = Page::new(headline(summary, chosen), &blocks);
    page.preview = preview;
    // A flag must stay usable when it is copied.
    page.framed(format!("Review: {}", summary.title())).to_string().replace('\u{a0}', " ")
}

/// Returns the section on choosing a lease, with a chart beside the table of each design.
fn leases(sizing: &Sizing) -> Block {
    let mut blocks = Vec::new();
    for (design, risks) in &sizing.curves {
        let table = sizing.table(design, risks);
        // The headline already has the conclusion on a single table.
        if sizing.curves.len() > 1 || table.is_none() {
            blocks.push(Block::led(format!("{}:", design.name()), sizing.conclusion(design, risks)));
        }
        let Some(table) = table else { continue };
        let caption = "<figcaption>Each point is a lease. Both axes are logarithmic.</figcaption>";
        let chart = lease_chart::draw(sizing, design, risks);
        let figure = chart.map(|svg| Block::Figure(format!("<figure>{svg}{caption}</figure>")));
        blocks.push(Block::Columns(figure.into_iter().chain([table]).collect()));
    }
    sizing.section(blocks)
}

fn headline(summary: &Summary<'_>, chosen: &Review) -> Headline {
    let lease = summary.sizing.and_then(|sizing| {
        let index = summary.reviews.iter().position(|review| std::ptr::eq(review, chosen))?;
        let (design, risks) = sizing.curves.get(index)?;
        let lock = (summary.reviews.len() > 1).then(|| format!(" That applies to {}.", design.name()));
        Some(format!(" {}{}", sizing.conclusion(design, risks), lock.unwrap_or_default()))
    });
    let (answer, reason) = match summary.reviews {
        [only] => (verdict(only), answer::fix(only).map(|fix| format!("Fix: {fix}")).unwrap_or_default()),
        _ => summary.choice(),
    };
    let pause = table::tested_pause(&chosen.original).map(|length| {
        format!("The test of {} paused the holder for {length}.", chosen.original.design.name())
    });
    let limit = match chosen.best().proof().theorem() {
        Some(_) => {
            "The proof concerns the design and its data. Availability comes from simulated runs, and your code was not tested."
        }
        None => "The runs are simulated and aimed at each fault. Clean runs are evidence, not proof.",
    };
    Headline {
        kind: "Design review".to_owned(),
        title: summary.title(),
        question: "Does the data survive a pause, a clock jump, a failover and a power loss?".to_owned(),
        signal: summary.signal(),
        answer,
        reason: reason + &lease.unwrap_or_default(),
        notes: pause.into_iter().chain([limit.to_owned()]).collect(),
    }
}

fn verdict(review: &Review) -> String {
    format!("{}. {}", answer::status(&review.original).text, answer::problem(review))
}

/// Returns the section with a failing run of a design above the same run with its fix, and a preview of that run.
fn failing_run(review: &Review, number: usize, program: &Program) -> Option<(Block, Option<String>)> {
    let Failure { scenario, row, example, .. } = review.original.failures().next()?;
    let file = (!scenario.is_builtin()).then(|| Block::scenario_file(&scenario.argument, &scenario.source));
    let case = Case { scenario, row, example };
    // Only the run of a built-in scenario is shrunk. Any other is shown as its file describes it.
    let case = if file.is_some() { case } else { case.shrunk() };
    // The run's own advice may be a change that the review rejected.
    let fix = review.fix.as_ref().map_or(&[][..], |fix| &fix.changes);
    let simulation = Simulation::of(&case);
    let pair = simulation.as_ref().map(|run| run.pair(fix, |_| false, &format!("r{number}"), program));
    let remedy = review.fix.iter().map(|fix| changes::instructions(&review.original, fix)).collect();
    let figure = pair.map(|pair| Block::Figure(Pair { remedy, ..pair }.to_string()));
    let blocks = Vec::from_iter(figure.into_iter().chain(file));
    if blocks.is_empty() {
        return None;
    }
    let preview = simulation.map(|run| run.preview(&format!("One run of {}, as given", case.row.lock.name)));
    Some((Block::section("A failing run", blocks), preview))
}
