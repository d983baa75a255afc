//! Recognises counters, averages and quantiles. A counter overstates every pause, and the others hide the longest.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;

pub(super) const ADVICE: &str = "export each pause, or the maximum of each interval";
/// Independent pauses rise this many times in a row in one of 40,320 lists.
const RISES: usize = 7;

/// Returns a name in lower case, with underscores between the words of `pauseTotalNs`.
pub(super) fn snake_case(name: &str) -> String {
    pattern!("([a-z])([A-Z])").replace_all(name, "${1}_$2").to_lowercase()
}

/// Returns whether a name in snake case is that of a statistic other than the maximum.
pub(super) fn is_statistic(name: &str) -> bool {
    // Quantile 1 is the maximum, and the `min` of `5min` or `per_min` is a minute.
    let name = pattern!(r#"quantile="*1(?:\.0+)?(?:["},]|$)|[0-9] ?min|per.min"#).replace_all(name, " ");
    name.split(|character: char| !character.is_alphanumeric()).any(|word| {
        pattern!(
            r"^(?:avg|average|mean|median|min|minimum|stddev|p[0-9]+|[0-9]+(?:th|p)|[0-9a-z]*(?:quantile|percentile)s?|pctl?[0-9]*|bucket|i?rate|increase|sum|count|counter|cum|cumulative|accumulated)$"
        )
        .is_match(word)
    })
}

/// The values of each series in a list, with their times.
#[derive(Default)]
pub(super) struct Series(BTreeMap<String, Vec<Sample>>);

struct Sample {
    time_ns: Option<i64>,
    value_ns: i64,
}

impl Series {
    pub fn push(&mut self, labels: String, time_ns: Option<i64>, value_ns: i64) {
        self.0.entry(labels).or_default().push(Sample { time_ns, value_ns });
    }

    /// Returns whether the values grow like a counter, which falls only at a restart.
    ///
    /// A `total` may also be that of one pause's phases, but then it falls about as often as it rises.
    pub fn is_counter(&mut self, heading: &str) -> bool {
        let (mut rises, mut falls, mut has_times) = (0, 0, true);
        for samples in self.0.values_mut() {
            has_times &= samples.iter().all(|sample| sample.time_ns.is_some());
            samples.sort_by_key(|sample| sample.time_ns);
            for pair in samples.windows(2) {
                let (earlier, later) = (&pair[0], &pair[1]);
                // A list without times, or with equal ones, may be sorted by duration.
                if earlier.time_ns.is_none() || earlier.time_ns != later.time_ns {
                    rises += usize::from(earlier.value_ns < later.value_ns);
                    falls += usize::from(earlier.value_ns > later.value_ns);
                }
            }
        }
        if heading.contains("total") { rises >= 3 * falls } else { has_times && rises >= RISES * (falls + 1) }
    }
}
