//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

pub use crate::batch::review::Stage;
pub use crate::batch::review::design::default_workload;
pub use crate::batch::review::diagnosis::{DataHarm, LockDefect, cause_of, data_harm, harm_of, lock_defect};
pub use crate::batch::review::events::Events;
pub use crate::definition::design::{Test, behind_pooler, server_of};
pub use crate::definition::focus::Focus;
pub use crate::definition::server::AuditServer;
pub use crate::execution::rerun::Rerun;
pub use crate::experiment::builder::Builder;
pub use crate::experiment::expectations::missed_expectations;
pub use crate::experiment::recurrence::nearby_runs;
pub use crate::failure::views::{JobWording, cure, describe};
pub use crate::failure::{Failure, Removal};
pub use crate::file::own_names::{as_literal, is_overridden, own_name, settings_for, translate};
pub use crate::output::command_line::replayable_file;
pub use crate::syntax::fence_names::{fence_label, fence_labels, label_of_fence, labelled};
pub use crate::syntax::shell::quoted;
pub use crate::verdict::attribution::{Attribution, NeededSetting};
pub use crate::verdict::audit::checks::is_election_check;
pub use crate::verdict::design::server_loss::{Fate, ServerLoss, Victim, replicated};
pub use crate::verdict::run::{RunVerdict, exit_of_history, has_data};
pub use crate::verdict::stall::disabled_node;
pub use crate::verdict::symptom::Symptom;

/// The results of a scenario with and without its `--set` values.
pub mod comparison {
    pub use crate::verdict::comparison::{Anomaly, Comparison, Condition, Effect, Line};
}

/// The settings and results of `audit --job`.
pub mod job {
    pub use crate::definition::address::AddressPattern;
    pub use crate::definition::job::{
        Allowance, CannedResponse, Condition, Job, Preparation, Schedule, Setting, Switches, Trigger,
        fill_placeholders, is_query,
    };
    pub use crate::file::job::arguments;
    pub use crate::verdict::contact::{Access, Actor, Contact};
    pub use crate::verdict::fix::{Anomaly, Cycle, Fix, FixStatus};
    pub use crate::verdict::job::{
        ConditionResult, Difference, Event, EventKind, Finding, Harm, JobAudit, Location, Mistake, Obstacle,
        StaleValue, Variety, advice_on_write,
    };
}

/// The results of the exhaustive search of a small model.
pub mod proof {
    pub use crate::verdict::proof::{Gap, Narration, Premise, Proof, Theorem};
}

/// The diagnosis of an incident from its symptom.
pub mod incident {
    pub use crate::advice::incident::{Effect, Fix, Reproduction};
    pub use crate::batch::incident::shortlist::{Replies, Shortlist};
    pub use crate::batch::incident::{Diagnosis, Status, Suspect};
    pub use crate::definition::incident::{Incident, Symptom};
    pub use crate::failure::question::{Answer, LockState, Question};
    pub use crate::failure::wording::{Context, Wording};
    pub use crate::verdict::incident::{Misfit, Sighting};
}

/// Returns at most `width` characters, of which the last is an ellipsis if any are missing.
pub fn shorten(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}
