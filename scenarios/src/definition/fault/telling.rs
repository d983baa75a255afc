//! Short descriptions of faults: `pause of the holder at before-write, occurrence 2`.

use fencepost_input::quantity::{Kind, written_duration};
use fencepost_models::base::fault_targets::is_message_event;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::kinds::{self, FaultKindInfo};
use super::scene::Scene;
use super::{Number, keys};

/// A number that can appear in a description.
pub trait Figure {
    /// Formats the number for display.
    fn format(&self, kind: Kind) -> String;
}

impl Figure for Number {
    fn format(&self, kind: Kind) -> String {
        self.written(kind)
    }
}

impl Figure for i64 {
    /// Truncates durations of a second or more to milliseconds. A saved run keeps the exact value.
    fn format(&self, kind: Kind) -> String {
        match kind {
            Kind::Duration if self.abs() >= 1_000_000_000 => written_duration(self - self % 1_000_000),
            _ => kind.written(*self),
        }
    }
}

/// Describes the kind, target and trigger of a fault.
pub fn in_words<N: Figure>(fault: &Fault<N>) -> String {
    format!("{} {}", describe_kind(fault), describe_trigger(&fault.trigger))
}

/// Describes a fault and its duration.
pub fn in_full<N: Figure>(fault: &Fault<N>) -> String {
    let lasts = match &fault.duration_ns {
        Some(lasts_ns) => {
            let how = if matches!(fault.kind, FaultKind::RestoreBackup) { "restored after" } else { "for" };
            format!(", {how} {}", lasts_ns.format(Kind::Duration))
        }
        None if kinds::of(&fault.kind).end.duration().is_none() => String::new(),
        None => ", forever".to_owned(),
    };
    in_words(fault) + &lasts
}

/// The maximum number of distinct faults listed for a schedule.
const LINES_MAX: usize = 8;

/// Describes a schedule with one line per distinct fault.
pub fn schedule_in_words(faults: &[Fault]) -> Vec<String> {
    let mut counted: Vec<(String, usize)> = Vec::new();
    for fault in faults {
        let line = in_full(fault);
        match counted.iter_mut().find(|(earlier, _)| *earlier == line) {
            Some((_, times)) => *times += 1,
            None => counted.push((line, 1)),
        }
    }
    let rest = counted.len().saturating_sub(LINES_MAX);
    let line = |(line, times): &(String, usize)| match times {
        1 => line.clone(),
        times => format!("{line} ({times} times)"),
    };
    let mut lines: Vec<String> = counted.iter().take(LINES_MAX).map(line).collect();
    if rest > 0 {
        lines.push(format!("… and {rest} more"));
    }
    lines
}

/// Fills the template of a fault's kind with its numbers and targets.
fn describe_kind<N: Figure>(fault: &Fault<N>) -> String {
    let kind = kinds::of(&fault.kind);
    let mut text = match fault.kind {
        FaultKind::Cut { both_ways: false, .. } => "cut from {target} to {to}".to_owned(),
        _ => kind.template.to_owned(),
    };
    for (name, value) in values(kind, &fault.kind) {
        text = text.replace(&format!("{{{name}}}"), &value);
    }
    if let Some(to) = fault.kind.other() {
        text = text.replace("{to}", &describe_target(to));
    }
    text.replace("{target}", &describe_target(&fault.target))
}

/// Returns the formatted numbers of a fault with their key names.
fn values<N: Figure>(kind: &FaultKindInfo, what: &FaultKind<N>) -> Vec<(&'static str, String)> {
    let mut keys = kind.numbers().into_iter();
    let mut values = Vec::new();
    what.map(&mut |number| {
        let key = keys.next().expect("the table has a key for each number");
        let bound = key.bound();
        values.push((key.name, number.format(bound.kind)));
    });
    values
}

fn describe_trigger<N: Figure>(when: &Trigger<N>) -> String {
    match when {
        Trigger::Time { ns } => format!("at {}", ns.format(keys::TIME.kind)),
        Trigger::Point { name, passing } => format!("at {name}, occurrence {}", passing.format(Kind::Count)),
        Trigger::Event { name, occurrence, after_ns } => {
            let name = if is_message_event(name) { name.replace('-', " ") } else { name.clone() };
            let event = match occurrence.format(Kind::Count) {
                first if first == "1" => format!("first {name}"),
                nth => format!("{name} {nth}"),
            };
            match after_ns.format(Kind::Duration) {
                none if none == "0s" => format!("at the {event}"),
                after => format!("{after} after the {event}"),
            }
        }
    }
}

/// Formats a target: `redis`, `the holder`, `a minority of the clients`.
fn describe_target(target: &Target) -> String {
    let (role, share) = match target {
        Target::Node(name) => return name.clone(),
        Target::Role(role) => return format!("the {role}"),
        Target::Some { role, share } => (role, share),
    };
    let roles = Scene::everything().roles();
    let plural = roles.iter().find(|known| known.name == role).map_or(role.as_str(), |known| known.plural);
    match share {
        Share::One => format!("one of the {plural}"),
        Share::Minority => format!("a minority of the {plural}"),
        Share::MinorityThird => format!("less than a third of the {plural}"),
        Share::Majority => format!("a majority of the {plural}"),
        Share::All => format!("all {plural}"),
    }
}

#[cfg(test)]
mod tests {
    use super::in_words;
    use crate::Scenario;

    fn said(fault: &str) -> String {
        let head = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\n[parameters]\nd = \"1s..2s\"";
        let text = format!("{head}\n[[faults]]\n{fault}duration = \"$d\"\n");
        in_words(&Scenario::parse("x", "x.toml", &text).unwrap().faults[0])
    }

    #[test]
    fn descriptions_use_the_terms_of_the_file() {
        let pause = "kind = \"pause\"\ntarget = \"holder\"\nat = { point = \"before-write\", occurrence = \"1..3\" }\n";
        assert_eq!(said(pause), "pause of the holder at before-write, occurrence 1..3");
        let cut = "kind = \"cut\"\ntarget = \"waiter\"\nto = \"redis\"\nat = \"first-grant + 50ms\"\n";
        assert_eq!(said(cut), "cut between the waiter and redis 50ms after the first grant");
        let one_way = format!("{cut}bidirectional = false\n");
        assert_eq!(said(&one_way), "cut from the waiter to redis 50ms after the first grant");
        let kill = "kind = \"kill\"\ntarget = \"redis\"\nat = { event = \"release\", occurrence = 2 }\n";
        assert_eq!(said(kill), "kill of redis at the release 2");
        let step = "kind = \"clock-step\"\nby = [\"-2s\", \"2s\"]\ntarget = \"redis\"\nat = \"9h\"\n";
        assert_eq!(said(step), "clock-step of redis by -2s or 2s at 9h");
        let loss =
            "kind = \"lose-packets\"\npercent = \"5..20\"\ntarget = \"minority of clients\"\nat = \"9h\"\n";
        assert_eq!(said(loss), "loss of 5..20 % of the packets of a minority of the clients at 9h");
    }
}
