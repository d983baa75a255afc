//! A review as Markdown, for a design document.

use super::{Paragraph, Sizing, Summary, findings, name, sizing, table};

impl Summary<'_> {
    /// Renders the review as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let rows = self.reviews.iter().flat_map(|review| {
            table::rows(review).into_iter().map(|(label, it)| {
                let cells = table::cells(it).into_iter().map(|cell| cell.text);
                let design = format!("{}, {label}", name(&review.original));
                [design].into_iter().chain(cells).chain([table::outage(it.outage)]).collect()
            })
        });
        let mut blocks = vec![
            format!("## Lock review: {}", escaped(&self.title())),
            format!("**{}** {}", escaped(&self.verdict().text), escaped(&self.recommendation())),
            grid(&[vec!["design"], table::header()].concat(), rows),
            escaped(&self.legend()),
            list([self.caveats(), vec![self.omissions()]].concat()),
        ];
        for review in self.reviews {
            let original = &review.original;
            let design = vec![
                ("Design", vec![table::description(original)]),
                findings::injected(original),
                findings::breaks(original),
            ];
            let again =
                ("Repeat these tests", format!("{} review {}", self.program, original.design.flags()));
            let commands = findings::commands(review, self.program).into_iter().chain([again]);
            let commands: String =
                commands.map(|(purpose, command)| format!("# {purpose}\n{command}\n")).collect();
            blocks.push(format!("### {}", escaped(name(original))));
            blocks.push(list([design, findings::details(review), vec![findings::excluded(review)]].concat()));
            blocks.push(format!("```sh\n{commands}```"));
        }
        blocks.extend(self.sizing.into_iter().flat_map(leases));
        blocks.join("\n\n") + "\n"
    }
}

fn leases(sizing: &Sizing) -> Vec<String> {
    let mut blocks = vec!["### Lease".to_owned(), format!("From {}.", escaped(&sizing.source()))];
    for (design, risks) in &sizing.curves {
        blocks.push(format!(
            "**{}**: {}",
            escaped(design.row().lock.name),
            escaped(&sizing.conclusion(design, risks))
        ));
        let rows = risks.iter().map(|it| sizing.cells(design, it).to_vec());
        blocks.extend(sizing::has_table(risks).then(|| grid(&sizing::HEADER, rows)));
    }
    blocks.extend(Some(list(sizing.caveats())).filter(|it| !it.is_empty()));
    blocks
}

fn grid(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let line = |cells: Vec<String>| {
        format!("\n| {} |", Vec::from_iter(cells.iter().map(|it| escaped(it))).join(" | "))
    };
    format!(
        "| {} |\n|{}{}",
        header.join(" | "),
        "---|".repeat(header.len()),
        String::from_iter(rows.map(line))
    )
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

fn escaped(text: &str) -> String {
    let escape = |it: char| r"\`*_[]<>|&#~$".contains(it).then_some('\\').into_iter().chain([it]);
    text.replace('\u{a0}', " ").chars().flat_map(escape).collect()
}
