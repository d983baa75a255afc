//! Finds the interval of a cron expression in Spring's dialect, whose first field is the second.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use crate::quantity::{SECOND, written_duration};

const DAY_S: i64 = 86_400;
const WEEK_S: i64 = 7 * DAY_S;
const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Returns the time between two runs, in nanoseconds. Daylight saving time is ignored.
///
/// # Errors
/// A message, if the expression is malformed or its runs are not evenly spaced.
pub fn interval_ns(expression: &str) -> Result<i64, String> {
    let lowercase = expression.to_lowercase();
    let expanded = match &*lowercase {
        "@hourly" => "0 0 * * * *",
        "@daily" | "@midnight" => "0 0 0 * * *",
        "@weekly" => "0 0 0 * * 0",
        "@monthly" => "0 0 0 1 * *",
        "@yearly" | "@annually" => "0 0 0 1 1 *",
        fields => fields,
    };
    let [second, minute, hour, day, month, weekday] = match Vec::from_iter(expanded.split_whitespace())[..] {
        [second, minute, hour, day, month, weekday] => [second, minute, hour, day, month, weekday],
        [_, _, _, _, _] => {
            return Err(format!(
                "Spring's cron starts with a field for the second: write \"0 {expression}\""
            ));
        }
        _ => return Err("expected six fields in quotes, such as \"0 */5 * * * *\"".to_owned()),
    };
    let (seconds, minutes, hours) = (values(second, 0..=59)?, values(minute, 0..=59)?, values(hour, 0..=23)?);
    // The calendar decides on which days such a job runs, so only the gaps within a day are known.
    let follows_calendar = ![day, month].iter().all(|field| ["*", "?", "*/1", "1/1"].contains(field))
        // `L` and `#` select the last or the nth such weekday of a month.
        || weekday.contains(['l', '#']);
    let days = if follows_calendar { BTreeSet::from_iter(0..7) } else { weekdays(weekday)? };
    // List every run of one week, in seconds from its start and in ascending order.
    let mut runs_s = vec![0];
    for (field, unit_s) in [(days, DAY_S), (hours, 3_600), (minutes, 60), (seconds, 1)] {
        runs_s =
            runs_s.iter().flat_map(|at_s| field.iter().map(move |value| at_s + value * unit_s)).collect();
    }
    // The last gap ends with the first run of the next week.
    runs_s.push(runs_s[0] + WEEK_S);
    let gaps_s = BTreeSet::from_iter(runs_s.windows(2).map(|pair| pair[1] - pair[0]));
    let shortest_ns = gaps_s.first().expect("every field has a value") * SECOND;
    if follows_calendar || gaps_s.len() > 1 {
        return Err(format!(
            "the model needs evenly spaced runs, and these are not\nset tick_every={} instead, since no two are closer",
            written_duration(shortest_ns)
        ));
    }
    Ok(shortest_ns)
}

/// Returns `true` if some expression has this interval. A step starts again in each minute, hour or day.
pub fn has_interval(ns: i64) -> bool {
    let steps_s = [(1, 60), (60, 3_600), (3_600, DAY_S), (DAY_S, WEEK_S)];
    // The interval must be a whole number of one field's unit, and must divide the period of that field.
    steps_s.into_iter().any(|(unit_s, period_s)| ns % (unit_s * SECOND) == 0 && period_s * SECOND % ns == 0)
}

/// Returns the days since Sunday, which is written as either 0 or 7.
fn weekdays(field: &str) -> Result<BTreeSet<i64>, String> {
    // Sunday is 0 at the start of a range, and 7 elsewhere, so that both `sun-sat` and `mon-sun` ascend.
    let field = field.replace(['?', '*'], "1-7").replace("sun-", "0-");
    let numbered =
        WEEKDAYS.iter().zip(1..).fold(field, |text, (name, day)| text.replace(name, &day.to_string()));
    Ok(values(&numbered, 0..=7)?.iter().map(|day| day % 7).collect())
}

/// Returns the values of a list whose items are `*`, `a` or `a-b`, each with an optional `/step`.
fn values(field: &str, allowed: RangeInclusive<i64>) -> Result<BTreeSet<i64>, String> {
    let (lowest, highest) = (*allowed.start(), *allowed.end());
    let number = |text: &str| text.parse().ok().filter(|number| allowed.contains(number));
    let item = |item: &str| {
        let (range, step) = item.split_once('/').map_or((item, None), |(range, step)| (range, Some(step)));
        let (first, last) = match range.split_once('-') {
            _ if range == "*" => (lowest, highest),
            Some((first, last)) => (number(first)?, number(last)?),
            // `a/step` continues to the end of the field.
            None => (number(range)?, if step.is_some() { highest } else { number(range)? }),
        };
        let step: usize = step.unwrap_or("1").parse().ok()?;
        (first <= last && step > 0).then(|| (first..=last).step_by(step))
    };
    let items: Option<Vec<_>> = field.split(',').map(item).collect();
    let items =
        items.ok_or(format!("`{field}` is not a cron field with values from {lowest} to {highest}"))?;
    Ok(items.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evenly_spaced_runs_have_an_interval() {
        for (expression, seconds) in [
            ("* * * * * *", 1),
            ("*/10 * * * * ?", 10),
            ("0 0/15 * * * *", 900),
            ("0 5,35 * ? * MON-SUN", 1_800),
            ("@hourly", 3_600),
            ("0 30 1-23/2 * * *", 7_200),
            ("0 0 2 * * SUN-SAT", DAY_S),
            ("0 0 9 * * WED", WEEK_S),
            ("0 0 9 * * 0,7", WEEK_S),
        ] {
            assert_eq!(interval_ns(expression), Ok(seconds * SECOND), "{expression}");
            assert!(has_interval(seconds * SECOND), "{expression}");
        }
        assert!(![SECOND / 2, 45 * SECOND, 90 * SECOND, 2 * DAY_S * SECOND].into_iter().any(has_interval));
    }

    #[test]
    fn other_expressions_are_refused_with_what_to_write() {
        for (expression, help) in [
            ("0 */7 * * * *", "tick_every=4min"),
            ("0 0 9-17 * * MON-FRI", "tick_every=1h"),
            ("0 0 0 L * *", "tick_every=24h"),
            ("@monthly", "tick_every=24h"),
            ("*/5 * * * *", "\"0 */5 * * * *\""),
            ("0 60 * * * *", "`60` is not a cron field"),
            ("0 */0 * * * *", "`*/0` is not a cron field"),
            ("0 9-5 * * * *", "`9-5` is not a cron field"),
            ("-", "six fields"),
        ] {
            let message = interval_ns(expression).unwrap_err();
            assert!(message.contains(help), "{expression}: {message}");
        }
    }
}
