//! Writes an audited client as a design file for `fencepost review`, which `audit --print-design` prints.
//!
//! `model` chooses the nearest simulated lock, and `settings` gives it the measured values. The file's comments list
//! every point in which the model differs from the client, because a review says nothing about those.

mod model;
mod settings;

use fencepost_input::server::AuditServer;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::status::Status;
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::failure::checks::Check;

use super::{Card, measured};
use crate::library::result::Audit;
use model::Model;

/// The width at which the file's comments are wrapped.
const WIDTH: usize = 100;

/// A design that simulates an audited client.
#[derive(Clone, Debug)]
pub struct DesignFile {
    /// The contents of the file.
    pub text: String,
    /// The audit's conclusion, and each way in which the model differs from the client. The file has them as comments.
    pub warnings: Vec<String>,
}

fn modelled_server(kind: &str) -> Result<AuditServer, String> {
    AuditServer::named(kind).ok_or_else(|| {
        format!(
            "--print-design needs a model of the lock service, and there is none for --server {kind}\n\
             start from the nearest one in `fencepost list locks`, with `fencepost review --lock NAME --print`"
        )
    })
}

impl DesignFile {
    /// Checks that the models cover a value of `--server`.
    ///
    /// # Errors
    /// A message with the cause and a suggestion.
    pub fn check_server(kind: &str) -> Result<(), String> {
        modelled_server(kind).map(drop)
    }

    /// Selects the nearest model, and gives it the measured settings.
    ///
    /// # Errors
    /// Fails if no model covers the server, or if the audit ended before it had measured the client.
    pub fn new(audit: &Audit) -> Result<DesignFile, String> {
        let server = modelled_server(&audit.server_kind)?;
        if audit.is_election {
            return Err("no design was printed, because the audit does not measure an election's settings\n\
                        start from the nearest one in `fencepost list libraries`"
                .into());
        }
        if !measured::is_measured(audit) {
            return Err(
                "no design was printed, because the audit ended before it had measured the client".into()
            );
        }
        let model = Model::nearest(audit, server);
        let filter =
            RowFilter { locks: vec![model.lock.into()], fences: vec!["off".into()], ..RowFilter::default() };
        let mut design =
            Design::select(&Design::defaults(), &filter).map_err(|error| error.to_string())?.remove(0);
        if let Some(setting) = model.setting {
            design = design.amended(None, None, &[setting.to_owned()]).map_err(|error| error.to_string())?;
        }
        let draft = settings::apply(design, &model, audit);

        let card = Card::new(audit);
        let conclusion = card.conclusion.text();
        let differences = [unmodelled_checks(audit, &model), draft.differences].concat();
        let mut comments = vec![format!("{}. {conclusion}", card.title()), card.behaviour];
        comments.extend(model.covers.iter().filter(|check| has_failed(audit, **check)).map(|check| {
            format!("{} stands for the finding {}.", model.setting.unwrap_or(model.lock), check.name())
        }));
        comments.extend(draft.instructions);
        let mut text =
            String::from_iter(comments.iter().map(|comment| wrapped(comment, WIDTH, "# ", "# ") + "\n#\n"));
        if !differences.is_empty() {
            text +=
                "# The model differs from the client, so a review that passes does not cover these points:\n";
            text.extend(
                differences.iter().map(|difference| wrapped(difference, WIDTH, "# - ", "#   ") + "\n"),
            );
            text += "#\n";
        }
        let differences = differences
            .iter()
            .map(|difference| format!("not in the design: {}", difference.replace('\u{a0}', " ")));
        let warnings = [conclusion].into_iter().chain(differences).collect();
        Ok(DesignFile { text: text + &draft.design.text(), warnings })
    }
}

fn status(audit: &Audit, check: Check) -> Option<Status> {
    audit.results.iter().find(|result| result.check == check).map(|result| result.status)
}

/// Ignores `--allow`: an accepted defect is still part of the design.
fn has_failed(audit: &Audit, check: Check) -> bool {
    status(audit, check) == Some(Status::Failed)
}

fn unmodelled_checks(audit: &Audit, model: &Model) -> Vec<String> {
    let is_modelled = |check| model.covers.contains(&check) || settings::COVERED.contains(&check);
    let unmodelled = audit.results.iter().filter(|result| !is_modelled(result.check));
    let difference = |check: Check, status| match status {
        Status::Passed | Status::NotTested => None,
        Status::Failed => {
            Some(format!("The client fails the check {}, and this model may not.", check.name()))
        }
        _ => Some(format!("The check {} was inconclusive, and the model assumes a pass.", check.name())),
    };
    unmodelled.filter_map(|result| difference(result.check, result.status)).collect()
}
