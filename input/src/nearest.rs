//! "Did you mean" suggestions.

/// Returns the candidate nearest to `name`, or `None` if none is close.
///
/// Case and separators are ignored, and about one edit per three characters is allowed. Ties go to the first
/// candidate.
pub fn nearest<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    let typed = folded(name);
    let allowed = (typed.chars().count() / 3).max(1);
    candidates
        .into_iter()
        .filter_map(|candidate| {
            let wanted = folded(candidate);
            let distance = strsim::damerau_levenshtein(&typed, &wanted);
            // A prefix matches regardless of the edit distance.
            let is_prefix = typed.chars().count() >= 3 && wanted.starts_with(&typed);
            // So does a server's own name for a setting, such as `synchronous_commit`.
            let is_suffix = typed.contains('-') && wanted.ends_with(&format!("-{typed}"));
            // A name of one or two letters is within one letter of nearly everything.
            let short = wanted.chars().count() <= distance;
            (is_prefix || is_suffix || (distance <= allowed && !short)).then_some((distance, candidate))
        })
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Formats the [`nearest`] candidate as a suggestion.
pub fn did_you_mean<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<String> {
    nearest(name, candidates).map(|candidate| format!("did you mean `{candidate}`?"))
}

/// Formats a suggestion to follow an error message on the same line. It is empty if there is none.
pub fn after_colon(suggestion: &Option<String>) -> String {
    suggestion.as_ref().map(|suggestion| format!(": {suggestion}")).unwrap_or_default()
}

/// Sorts candidates by their similarity to `name`: the [`nearest`] first, then those that contain it, then the others.
pub fn closest<'c>(name: &str, mut candidates: Vec<&'c str>) -> Vec<&'c str> {
    let typed = folded(name);
    let best = nearest(name, candidates.iter().copied());
    let similarity = |candidate: &str| match candidate {
        _ if Some(candidate) == best => f64::INFINITY,
        _ => f64::from(candidate.contains(&typed)) + strsim::jaro_winkler(&typed, candidate),
    };
    candidates.sort_by(|a, b| similarity(b).total_cmp(&similarity(a)));
    candidates
}

/// Returns a name in lower case, with `-` as its only separator.
pub fn folded(name: &str) -> String {
    name.to_lowercase().replace(['_', ' '], "-")
}

#[cfg(test)]
mod tests {
    use super::nearest;

    const NAMES: [&str; 4] = ["gc-pause", "calm", "slow-downstream", "delayed-packet"];

    #[test]
    fn corrects_typos_and_prefixes() {
        for (typed, meant) in [
            ("gcpause", "gc-pause"),
            ("GC_PAUSE", "gc-pause"),
            ("gc-puase", "gc-pause"),
            ("clam", "calm"),
            ("slow", "slow-downstream"),
            ("delayd-paket", "delayed-packet"),
        ] {
            assert_eq!(nearest(typed, NAMES), Some(meant), "{typed}");
        }
    }

    #[test]
    fn completes_a_setting_without_its_server() {
        let names = ["lease", "postgres_synchronous_commit"];
        assert_eq!(nearest("synchronous_commit", names), Some(names[1]));
    }

    #[test]
    fn ignores_distant_candidates() {
        for typed in ["", "x", "redlock", "pause-before-everything"] {
            assert_eq!(nearest(typed, NAMES), None, "{typed}");
        }
    }

    #[test]
    fn ties_go_to_the_first_candidate() {
        assert_eq!(nearest("abd", ["abc", "abe"]), Some("abc"));
    }
}
