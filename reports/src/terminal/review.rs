//! The output of `fencepost review`. A comparison or a lease table takes the place of the details, to fit a screen.

use super::columns::in_columns;
use super::matrix::painted;
use super::paint::Paint;
use crate::fitness::Label;
use crate::numbers::wrapped;
use crate::review::{Paragraph, Sizing, Summary, findings, name, sizing, table};

/// The width of a paragraph's label.
const INDENT: usize = 12;
/// The length of the bar for the highest rate.
const BAR: f64 = 16.0;

/// Renders a review.
pub fn text(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let (view, verdict) = (View { width, paint: Paint::new(colour) }, summary.verdict());
    let mut lines = vec![
        view.paint.strong(&view.wrap(&format!("Review: {}", summary.title()))),
        painted(&Label { text: view.wrap(&verdict.text), ..verdict }, view.paint),
        view.wrap(&summary.recommendation()),
        String::new(),
    ];
    lines.extend(view.results(summary));
    lines.extend([view.paint.faint(&view.wrap(&summary.legend())), String::new()]);
    if let ([review], None) = (summary.reviews, summary.sizing) {
        lines.extend(
            view.paragraphs(
                [findings::details(review), summary.caveats(), vec![summary.omissions()]].concat(),
            ),
        );
        let commands = findings::commands(review, summary.program);
        let purposes = Vec::from_iter(commands.iter().map(|(purpose, _)| purpose.to_lowercase()));
        lines.push(view.paint.faint(&format!("To {}:", purposes.join(", and "))));
        lines.extend(commands.iter().map(|(_, command)| format!("  {command}")));
    } else {
        lines.extend(view.paragraphs(Vec::from_iter((summary.reviews.len() > 1).then(|| summary.fixes()))));
        lines.extend(view.paragraphs(summary.caveats()));
        lines.extend(summary.sizing.iter().flat_map(|it| view.leases(it)));
        lines
            .push(view.paint.faint(
                &view.wrap("Add --report FILE or --markdown FILE for causes, coverage and commands."),
            ));
    }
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
        in_columns(header, rows, 2, self.paint).iter().map(|it| it.trim_end().to_owned()).collect()
    }

    fn results(&self, summary: &Summary<'_>) -> Vec<String> {
        let rows = summary.reviews.iter().flat_map(table::rows).map(|(label, it)| {
            let cells = table::cells(it).into_iter().map(|cell| painted(&cell, self.paint));
            [format!("  {label}")].into_iter().chain(cells).chain([table::outage(it.outage)]).collect()
        });
        let mut grid = self.columns(&[vec![""], table::header()].concat(), rows).into_iter();
        let mut lines = Vec::from_iter(grid.next());
        for review in summary.reviews {
            let lock = self.paint.strong(name(&review.original));
            lines.push(self.wrap(&format!("{lock}: {}", table::description(&review.original))));
            lines.extend(grid.by_ref().take(table::rows(review).len()));
        }
        lines
    }

    fn paragraphs(&self, paragraphs: Vec<Paragraph>) -> Vec<String> {
        let (mut lines, indent) = (Vec::new(), " ".repeat(INDENT));
        for (label, sentences) in paragraphs {
            let label = self.paint.strong(&format!("{label:INDENT$}"));
            let rest = if sentences.len() > 1 { format!("{indent}  ") } else { indent.clone() };
            let margins = [&label].into_iter().chain(std::iter::repeat(&indent));
            lines.extend(
                sentences.iter().zip(margins).map(|(text, first)| wrapped(text, self.width, first, &rest)),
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
                format!("\n{}: ", self.paint.strong(design.row().lock.name))
            } else {
                String::new()
            };
            lines.push(self.wrap(&(lock + &sizing.conclusion(design, risks))));
            let rows = risks.iter().map(|risk| {
                let [lease, rate, basis, outage] = sizing.cells(design, risk);
                let bar =
                    sizing.per_day(risk).map(|it| "#".repeat((it / highest * BAR).ceil() as usize) + " ");
                vec![lease, self.paint.doubt(&bar.unwrap_or_default()) + &rate, basis, outage]
            });
            lines.extend(self.columns(&sizing::HEADER, rows).iter().map(|it| format!("  {it}")));
        }
        lines.push(self.paint.faint(&self.wrap(sizing::LEGEND)));
        lines.extend(self.paragraphs(sizing.caveats()));
        lines
    }
}
