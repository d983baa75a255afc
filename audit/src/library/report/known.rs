//! The known failures of published libraries, each of which is a bug or a documented limit.

use std::sync::LazyLock;

use fencepost_reports::status::Status;
use fencepost_reports::wording::one_line;
use serde::{Deserialize, Serialize};

use crate::library::result::{Audit, CheckResult};

static KNOWN: LazyLock<Known> =
    LazyLock::new(|| toml::from_str(include_str!("known.toml")).expect("a test parses the embedded file"));

#[derive(Deserialize)]
struct Known {
    #[serde(rename = "failure")]
    failures: Vec<KnownFailure>,
}

/// An entry of `known.toml`, which describes the fields.
#[derive(Deserialize)]
pub(super) struct KnownFailure {
    libraries: Vec<String>,
    fallback_for: Option<String>,
    checks: Vec<String>,
    product: String,
    pub(super) version: String,
    pub(super) kind: Kind,
    pub(super) fixed_in: Option<String>,
    pub(super) unfixed_in: Option<String>,
    pub(super) title: String,
    pub(super) basis: String,
    pub(super) sources: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    /// It contradicts the library's documentation or evident intent.
    Bug,
    /// The library or its server documents it.
    Limit,
}

/// The known failure of the audited library for one of its failed checks.
#[derive(Clone, Copy)]
pub(super) struct Classification {
    pub(super) known: &'static KnownFailure,
    /// Whether the audited version is the one in `known.toml`. If not, the check may have failed for another cause.
    pub(super) is_same_version: bool,
}

impl Classification {
    /// Returns `None` unless a shipped adapter has failed a check that its library is known to fail.
    pub(super) fn of(result: &CheckResult, audit: &Audit) -> Option<Classification> {
        let adapter = audit.adapter.as_ref().filter(|_| result.status == Status::Failed)?;
        let known = KNOWN.failures.iter().find(|known| {
            known.libraries.iter().chain(&known.fallback_for).any(|name| name == adapter)
                && known.checks.iter().any(|name| name == result.check.name())
                && audit.library.starts_with(&known.product)
        })?;
        Some(Classification { known, is_same_version: audit.library == known.release() })
    }

    /// Returns the kind of a failure, or `None` if none is recorded for this version of the library.
    pub(super) fn kind_of(result: &CheckResult, audit: &Audit) -> Option<Kind> {
        let Classification { known, is_same_version } = Classification::of(result, audit)?;
        is_same_version.then_some(known.kind)
    }

    /// Returns a label, and the sentences that follow it.
    pub(super) fn note(self) -> (String, String) {
        let known = self.known;
        let label = match known.kind {
            Kind::Bug => "Known bug",
            Kind::Limit => "Documented limit",
        };
        let mut sentences = vec![format!("{}.", known.title), known.basis.clone()];
        sentences.extend(match (&known.fixed_in, &known.unfixed_in) {
            (Some(fixed), Some(unfixed)) => Some(format!("Fixed in {fixed}, but not in {unfixed}.")),
            (Some(fixed), None) => Some(format!("Fixed in {fixed}.")),
            (None, Some(unfixed)) => Some(format!("Not fixed as of {unfixed}.")),
            (None, None) => None,
        });
        if !self.is_same_version {
            sentences
                .push("The audited version was not checked, so its failure may have another cause.".into());
        }
        sentences.push("This classification is model-labelled: see docs/libraries.md.".into());
        // The backticks are Markdown for that page.
        (format!("{label} of {}:", known.release()), one_line(&sentences.join(" ").replace('`', "")))
    }
}

impl KnownFailure {
    fn release(&self) -> String {
        format!("{} {}", self.product, self.version)
    }
}

/// Returns the noun for a failure of that kind, as in `Safety bug`.
pub(super) fn noun(kind: Option<Kind>) -> &'static str {
    match kind {
        Some(Kind::Bug) => "bug",
        Some(Kind::Limit) => "limit",
        None => "defect",
    }
}
