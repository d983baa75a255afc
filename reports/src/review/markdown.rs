//! A review as Markdown, for a design document.

use fencepost_scenarios::review::{self, Review};

use super::{Paragraph, Sizing, Summary, answer, caveats, changes, findings, sizing, table, title};
use crate::markdown::{escaped, grid};

impl Summary<'_> {
    /// Renders the review as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let ranked = review::ranked(self.reviews);
        let rows = ranked.iter().flat_map(|review| {
            table::rows(review).into_iter().map(|(label, it)| {
                let cells = table::cells(it).into_iter().map(|cell| cell.short.text);
                let design = format!("{}, {label}", review.original.design.name());
                [design].into_iter().chain(cells).chain(table::outages(it)).collect()
            })
        });
        let mut blocks = vec![format!("## Lock review: {}", escaped(&self.title()))];
        if let [only] = self.reviews {
            blocks.extend(answer(only));
        } else {
            let (choice, reason) = self.choice();
            blocks.push(format!("**{}** {}", escaped(&choice), escaped(&reason)).trim_end().to_owned());
        }
        blocks.extend([grid(&[&["design"], &self.header()[..]].concat(), rows), escaped(&self.legend())]);
        for review in ranked {
            if self.reviews.len() > 1 {
                blocks.push(format!("### {}", escaped(&title(review))));
                blocks.extend(answer(review));
            }
            blocks.extend(self.details(review, if self.reviews.len() > 1 { 4 } else { 3 }));
        }
        blocks.extend(self.sizing.into_iter().flat_map(leases));
        blocks.join("\n\n") + "\n"
    }

    fn details(&self, review: &Review, level: usize) -> Vec<String> {
        let heading = |text: &str| format!("{} {text}", "#".repeat(level));
        let advice = vec![findings::insufficient(review), findings::alternatives(review)];
        let mut blocks = vec![list([advice, caveats::all(review)].concat())];
        let recipes = [changes::recipes(review), changes::other_recipes(review)].concat();
        blocks.extend(recipes.iter().map(|it| it.markdown(level).trim_end().to_owned()));
        blocks.extend(changes::storage_note(review).map(escaped));
        let file = format!("```toml\n{}```", review.best().design.text());
        blocks.extend([heading("Keep it in CI"), escaped(&super::gate_note(review)), file]);
        let again =
            ("Repeat these tests", format!("{} review {}", self.program, review.original.design.flags()));
        let commands = findings::commands(review, self.program).into_iter().chain([again]);
        let commands =
            String::from_iter(commands.map(|(purpose, command)| format!("# {purpose}\n{command}\n")));
        let design = vec![("Design", vec![table::description(&review.original)])];
        let evidence = list([design, findings::evidence(review)].concat());
        blocks.extend([heading("Evidence"), evidence, format!("```sh\n{commands}```")]);
        blocks
    }
}

fn answer(review: &Review) -> Vec<String> {
    let it = &review.original;
    let verdict = format!("**{}.** {}", answer::status(it).text, escaped(&answer::problem(it)));
    [verdict].into_iter().chain(answer::fix(review).map(|it| format!("**Fix:** {}", escaped(&it)))).collect()
}

fn leases(sizing: &Sizing) -> Vec<String> {
    let mut blocks = vec!["### Lease".to_owned(), format!("From {}.", escaped(&sizing.source()))];
    for (design, risks) in &sizing.curves {
        blocks.push(format!(
            "**{}**: {}",
            escaped(design.name()),
            escaped(&sizing.conclusion(design, risks))
        ));
        let rows = risks.iter().map(|it| sizing.cells(design, it).to_vec());
        blocks.extend(sizing::has_table(risks).then(|| grid(&sizing::HEADER, rows)));
    }
    blocks.extend(Some(list(sizing.caveats())).filter(|it| !it.is_empty()));
    blocks
}

fn list(paragraphs: Vec<Paragraph>) -> String {
    let item = |(label, sentences): Paragraph| {
        let separator = if sentences.len() == 1 { " " } else { "\n  - " };
        format!(
            "- **{label}:**{}",
            String::from_iter(sentences.iter().map(|it| format!("{separator}{}", escaped(it))))
        )
    };
    Vec::from_iter(paragraphs.into_iter().filter(|it| !it.1.is_empty()).map(item)).join("\n")
}
