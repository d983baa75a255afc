//! Words the reason why a trial is inconclusive, and the flags that would decide it.
//!
//! The comparison gives an [`Ambiguity`] where a correct job and a broken one could leave the same evidence.
//! Only the user knows which applies, so each text says what was seen and what to do, such as "If the work is
//! idempotent, add --allow repeated-work."

use std::collections::BTreeSet;

use fencepost_input::shell::quoted;

use crate::comparison::rules::Rule;
use crate::comparison::selection::{exact_file, exact_name_of, exact_place_of};
use crate::comparison::verdict::Ambiguity;
use crate::result::Difference;
use crate::settings::Setting;
use crate::settings::file::arguments;

/// The most flags that one message suggests. A run can differ in any number of keys, and the message must
/// stay short.
const FLAGS_MAX: usize = 5;

/// Returns the text for an inconclusive trial. It suggests `--check` only if a check could settle the
/// question.
pub(crate) fn explain_ambiguity(ambiguity: &Ambiguity, differences: &[Difference]) -> String {
    let reason = match ambiguity {
        Ambiguity::SkippedWork => "An instance reported success although its write had no effect or was replaced, so its work may be \
                               lost. Check the result of the write, and retry or fail. If the skip is intended, add --allow skipped-work."
            .to_owned(),
        Ambiguity::RepeatedWork => "Two instances did the same piece of work and left the data of one. If that sells or grants something \
                                twice, it is a race. If the work is idempotent, add --allow repeated-work."
            .to_owned(),
        Ambiguity::PossiblyBenign(Rule::Overtaken) => format!(
            "B did a later item before A did its own, and the data depends on that order. If that is harmless, add {}. \
             If it matters, add {}.",
            flags_for(Setting::Ignore, differences.iter().map(exact_name_of)),
            flags_for(Setting::Only, differences.iter().map(exact_place_of)),
        ),
        Ambiguity::PossiblyBenign(rule) => format!(
            "The data differs only in that {}. If that is harmless, add {}. If it matters, add {}.",
            symptom(*rule),
            flags_for(Setting::Ignore, differences.iter().map(exact_name_of)),
            flags_for(Setting::Only, differences.iter().map(exact_name_of)),
        ),
        Ambiguity::MaskedOverwrite { exact_name: name, is_lifetime: true, .. } => format!(
            "Each run changes the lifetime of {name}. An instance read that, and set it after the other had changed it, so \
             one change may be lost. If the last write may win, add {}.",
            flags_for(Setting::Ignore, [name].into_iter()),
        ),
        Ambiguity::MaskedOverwrite { exact_name: name, .. } => format!(
            "An instance read {name}, and overwrote it after the other had changed it. That value differs between serial runs, so \
             a lost update would not show. If the last write may win, add {}.",
            flags_for(Setting::Ignore, [name].into_iter()),
        ),
        Ambiguity::RepeatedInFile(name) => format!(
            "The data is right, but {name} gets a line more often than in any serial run, so some work may have been done \
             twice. If that file is a log or a cache, add {}.",
            flags_for(Setting::Ignore, [exact_file(name)].into_iter()),
        ),
        Ambiguity::MissingFromFile(name) => format!(
            "The data is right, but {name} lacks a change that a serial run makes, so an update may be lost there. If that \
             file is a log or a cache, add {}.",
            flags_for(Setting::Ignore, [exact_file(name)].into_iter()),
        ),
        Ambiguity::RepeatedAnswer => "Two instances attempted the same work, and each gave the response or the output that only \
                                  one gives in a serial run. If that grants something twice, it is a race. If not, add \
                                  --allow repeated-work."
            .to_owned(),
        Ambiguity::SecondRandomValue => "Two instances did the same piece of work, and each used a random value of its own where serial \
                                     runs share one. Store the value only if there is none, and use the stored one. If the difference \
                                     is harmless, add --allow repeated-work."
            .to_owned(),
        Ambiguity::PendingWork => "One program ran between two writes of the other, which no serial run shows. If those \
                               writes belong together, put them in one transaction. If they are independent, audit one at a time."
            .to_owned(),
        // The user already has a check, so this skips the suggestion below.
        Ambiguity::UnfitCheck => {
            return "A check fails, but it also fails after as many serial runs. Write it so that it holds after any number of runs.".to_owned();
        }
    };
    if ambiguity.can_be_checked(differences) {
        format!("{reason} Or state what must hold with --check.")
    } else {
        reason
    }
}

/// Returns a clause on the difference that a rule explains. It follows "The data differs only in that" for an
/// inconclusive trial, and "In 3 of them," for passes.
pub(crate) fn symptom(rule: Rule) -> &'static str {
    match rule {
        Rule::SkippedToken => "a fencing token skipped a number",
        Rule::CountedClaim => "a takeover was counted as another attempt",
        Rule::SharesAddUp => "the instances logged other shares of the same total",
        Rule::LastStatus => "a status record that the job never reads was not that of the last run",
        Rule::LoggedRefusal => "an instance logged that it was refused the lock",
        Rule::OwnLog => "the instances stored other values in what may be a log, which they never read",
        Rule::CountedAttempt => "a number is higher, which may count attempts or time",
        Rule::Overtaken => "the instances did their items in another order",
        Rule::LoggedTakeover => "a takeover left records of its own",
        Rule::CountedPath => "one count is higher and another lower, which may be metrics",
        Rule::Regrouped => "the same values are spread over the rows or calls in another way",
        Rule::SkippedId => "a series of IDs has a gap",
        Rule::ConflictNote => "an instance wrote something that no serial run writes",
    }
}

/// Returns a flag for each of the first few names, such as `--ignore 'column accounts.balance'`. They must be
/// the exact names that `selection` gives, because a plain one could also match the job's real data.
pub(crate) fn flags_for(setting: Setting, names: impl Iterator<Item = impl Into<String>>) -> String {
    let distinct_names: BTreeSet<String> = names.map(Into::into).collect();
    let settings: Vec<_> = distinct_names.into_iter().take(FLAGS_MAX).map(|name| (setting, name)).collect();
    arguments(None, &settings, quoted)
}
