//! The output of `fencepost review`. A ranking or a lease table takes the place of the details, to fit a screen.

use fencepost_scenarios::review::{self, Review};
use textwrap::core::display_width;

use super::columns::in_columns;
use super::paint::Paint;
use crate::numbers::wrapped;
use crate::review::{Paragraph, Sizing, Summary, answer, caveats, findings, sizing, table, title};
use crate::signal::Label;

/// The height of a screen, in lines.
const SCREEN: usize = 40;
/// The width of a paragraph's label.
const INDENT: usize = 12;
/// The length of the bar for the highest rate.
const BAR: f64 = 16.0;

/// Renders the conclusions of a review.
pub fn text(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let view = View { width, paint: Paint::new(colour) };
    let mut lines = match summary.reviews {
        [review] if summary.sizing.is_some() => view.answer(review),
        [review] => view.screen(summary, review),
        _ => view.ranking(summary),
    };
    lines.extend(summary.sizing.map(|it| view.leases(it)).unwrap_or_default());
    joined(&lines)
}

/// Renders the conclusions of a review, followed by all evidence for each design.
pub fn verbose(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let view = View { width, paint: Paint::new(colour) };
    let mut blocks = Vec::from_iter((summary.reviews.len() > 1).then(|| view.ranking(summary)));
    for review in review::ranked(summary.reviews) {
        let paragraphs =
            [vec![findings::alternatives(review)], caveats::all(review), findings::evidence(review)];
        let details = [
            view.paragraphs(paragraphs.concat()),
            view.commands(findings::commands(review, summary.program)),
        ];
        blocks.extend([view.answer(review), view.results(review), details.concat()]);
    }
    let mut lines = blocks.join(&String::new());
    lines.extend(summary.sizing.map(|it| view.leases(it)).unwrap_or_default());
    joined(&lines)
}

fn joined(lines: &[String]) -> String {
    lines.join("\n").replace('\u{a0}', " ") + "\n"
}

struct View {
    width: usize,
    paint: Paint,
}

impl View {
    fn wrap(&self, text: &str) -> String {
        wrapped(text, self.width, "", "")
    }

    fn columns(&self, header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> Vec<String> {
        let rows = Vec::from_iter(rows);
        let fits = in_columns(header, &rows, 2, self.paint)
            .iter()
            .all(|it| display_width(it.trim_end()) <= self.width);
        in_columns(header, &rows, if fits { 2 } else { 1 }, self.paint)
            .iter()
            .map(|it| it.trim_end().to_owned())
            .collect()
    }

    fn verdict(&self, review: &Review) -> String {
        let it = &review.original;
        format!("{}. {}", self.paint.label(&answer::status(it)), answer::problem(it))
    }

    fn fix(&self, review: &Review) -> Option<String> {
        answer::fix(review).map(|it| format!("{} {it}", self.paint.strong("Fix:")))
    }

    fn answer(&self, review: &Review) -> Vec<String> {
        let mut lines = vec![
            self.paint.strong(&self.wrap(&format!("Review of {}", title(review)))),
            self.paint.faint(&self.wrap(&table::description(&review.original))),
            String::new(),
            self.wrap(&self.verdict(review)),
        ];
        lines.extend(self.fix(review).into_iter().flat_map(|it| [String::new(), self.wrap(&it)]));
        lines
    }

    fn results(&self, review: &Review) -> Vec<String> {
        let (labels, designs): (Vec<_>, Vec<_>) = table::rows(review).into_iter().unzip();
        let column = |it| {
            let cells = table::cells(it).into_iter();
            let cells = cells.map(|it| self.paint.label(&Label::new(it.long, it.short.signal)));
            Vec::from_iter(cells.chain(table::outages(it)))
        };
        let tests = table::tests(&designs);
        let columns = Vec::from_iter(designs.into_iter().map(column));
        let row = |(index, test): (usize, &&str)| {
            [(*test).to_owned()].into_iter().chain(columns.iter().map(|it| it[index].clone())).collect()
        };
        self.columns(&[vec![""], labels].concat(), tests.iter().enumerate().map(row))
    }

    /// Renders one design. The optional paragraphs give way, from the last, until it fits, and then the blank
    /// lines around the table.
    fn screen(&self, summary: &Summary<'_>, review: &Review) -> Vec<String> {
        let optional = [findings::insufficient(review), findings::alternatives(review)];
        let command = findings::commands(review, summary.program).into_iter().take(1);
        let render = |count: usize| {
            let paragraphs = [&optional[..count], &caveats::essential(review)].concat();
            let ending = [self.paragraphs(paragraphs), self.commands(command.clone())].concat();
            [self.answer(review), self.results(review), ending]
        };
        // One line is left for a hint or the prompt.
        let fits = |lines: &Vec<String>| lines.join("\n").lines().count() < SCREEN;
        let spaced = (0..=optional.len()).rev().map(|count| render(count).join(&String::new()));
        let dense = std::iter::once_with(|| render(0).concat());
        spaced.chain(dense).find(fits).unwrap_or_else(|| render(0).join(&String::new()))
    }

    fn ranking(&self, summary: &Summary<'_>) -> Vec<String> {
        let (choice, reason) = summary.choice();
        let mut lines = vec![self.wrap(format!("{} {reason}", self.paint.strong(&choice)).trim_end())];
        for (place, review) in (1..).zip(review::ranked(summary.reviews)) {
            let outage = caveats::dead_holder(review.best()).filter(|_| review.best().outage.is_some());
            let sentences = [Some(self.verdict(review)), self.fix(review), outage].into_iter().flatten();
            lines.extend([
                String::new(),
                self.paint.strong(&self.wrap(&format!("{place}. {}", title(review)))),
            ]);
            lines.extend(sentences.map(|it| wrapped(&it, self.width, "   ", "   ")));
        }
        lines
    }

    fn commands(&self, commands: impl IntoIterator<Item = (&'static str, String)>) -> Vec<String> {
        let lines = |(purpose, command)| [self.paint.faint(&format!("{purpose}:")), format!("  {command}")];
        commands.into_iter().flat_map(lines).collect()
    }

    fn paragraphs(&self, paragraphs: Vec<Paragraph>) -> Vec<String> {
        let (mut lines, indent) = (Vec::new(), " ".repeat(INDENT));
        for (label, sentences) in paragraphs {
            let label = self.paint.strong(&format!("{label:INDENT$}"));
            let margins = [&label].into_iter().chain(std::iter::repeat(&indent));
            lines.extend(
                sentences.iter().zip(margins).map(|(text, first)| wrapped(text, self.width, first, &indent)),
            );
        }
        lines
    }

    fn leases(&self, sizing: &Sizing) -> Vec<String> {
        let mut lines =
            vec![String::new(), self.paint.strong(&self.wrap(&format!("Lease: {}", sizing.source())))];
        let rates = sizing.curves.iter().flat_map(|(_, risks)| risks).filter_map(|it| sizing.per_day(it));
        let highest = rates.fold(0.0, f64::max);
        for (design, risks) in &sizing.curves {
            let lock = if sizing.curves.len() > 1 {
                format!("\n{}: ", self.paint.strong(design.name()))
            } else {
                String::new()
            };
            lines.push(self.wrap(&(lock + &sizing.conclusion(design, risks))));
            if !sizing::has_table(risks) {
                continue;
            }
            let rows = risks.iter().map(|risk| {
                let [lease, rate, basis, outage] = sizing.cells(design, risk);
                let bar =
                    sizing.per_day(risk).map(|it| "#".repeat((it / highest * BAR).ceil() as usize) + " ");
                vec![lease, self.paint.doubt(&bar.unwrap_or_default()) + &rate, basis, outage]
            });
            lines.extend(self.columns(&sizing::HEADER, rows).iter().map(|it| format!("  {it}")));
        }
        lines.extend(self.paragraphs(sizing.caveats()));
        lines
    }
}
