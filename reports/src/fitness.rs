//! Labels and legends of the matrix, shared by the terminal and HTML views.

use fencepost_checker::history::FenceMode;
use fencepost_scenarios::matrix::advice::{ADVICE, Advice, Purpose};
use fencepost_scenarios::matrix::{Cell, Cost, Fit, Matrix};

use crate::numbers::long_time;

/// The legend of the fault table.
pub(crate) const CELL_LEGEND: &str = "no-loss: no data anomaly under the one schedule tried, even unfenced. \
    Another schedule may still require a fence. tokens: fencing tokens prevented the loss. cas: only version \
    checks did, which need no lock. LOST: no fence did. *: the service itself granted the lock twice, or its \
    tokens did not increase. -: the fault does not apply. ?: inconclusive; its scenario reports why.";

/// The legend of the ratings and costs.
const COLUMN_LEGEND: &str = "Efficiency: one fault causes at most {max} duplicates in 10,000 jobs. Correctness: \
    no LOST, * or ? under any fault except disk. Neither rating is a proof. Round trips and fsyncs are those \
    that one acquire waits for in sequence. Dead-holder wait: the longest wait for the lock after the holder's \
    host died.";

/// Column headers: the lock, two ratings and four costs.
pub(crate) const FITNESS: [&str; 7] = [
    "lock",
    "as efficiency lock",
    "as correctness lock",
    "acquire p50",
    "round trips",
    "fsyncs",
    "dead-holder wait",
];

/// The severity that determines a label's colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain,
    Good,
    Warning,
    Bad,
}

/// The text and severity of a table cell.
#[derive(Clone, Debug)]
pub(crate) struct Label {
    pub(crate) text: String,
    pub(crate) tone: Tone,
}

impl Label {
    fn new(text: impl Into<String>, tone: Tone) -> Label {
        Label { text: text.into(), tone }
    }
}

/// Returns the legend of the ratings and costs for a budget of duplicate jobs.
pub(crate) fn columns(duplicates_max: u64) -> String {
    COLUMN_LEGEND.replace("{max}", &duplicates_max.to_string())
}

/// Returns the label of a cell in the fault table.
pub(crate) fn cell_label(cell: Cell) -> Label {
    match cell {
        Cell::NotThere => Label::new("-", Tone::Plain),
        Cell::Held => Label::new("no-loss", Tone::Plain),
        Cell::Fenced(fence) => Label::new(check_name(fence), Tone::Good),
        Cell::Saved(fence) => Label::new(format!("{}*", check_name(fence)), Tone::Warning),
        Cell::Failed => Label::new("LOST", Tone::Bad),
        Cell::Unknown => Label::new("?", Tone::Warning),
    }
}

/// Names the check that a fence performs.
fn check_name(fence: FenceMode) -> &'static str {
    if fence.promise().versions { "cas" } else { "tokens" }
}

/// Returns a lock's cells for the columns of [`FITNESS`].
pub(crate) fn fitness(fit: &Fit, cost: &Cost, duplicates_max: u64) -> [Label; 7] {
    let plain = |text: String| Label::new(text, Tone::Plain);
    let number = |number: Option<u64>| plain(number.map_or_else(|| "-".to_owned(), |it| it.to_string()));
    let data = match (fit.is_for_correctness(), fit.fence()) {
        (true, Some(fence)) => Label::new(format!("no loss seen with {}", check_name(fence)), Tone::Good),
        (true, None) => Label::new("no loss seen", Tone::Plain),
        (false, _) => Label::new("unsuitable", Tone::Bad),
    };
    let is_for_efficiency = fit.is_for_efficiency(duplicates_max);
    [
        plain(fit.lock.name.to_owned()),
        if is_for_efficiency {
            Label::new("few duplicates", Tone::Good)
        } else {
            Label::new("unsuitable", Tone::Bad)
        },
        data,
        plain(cost.acquire_p50_ns.map_or_else(|| "-".to_owned(), |ns| format!("{:.1} ms", ns as f64 / 1e6))),
        number(cost.round_trips),
        number(cost.fsyncs),
        plain(cost.after_death_ns.map_or_else(|| "-".to_owned(), long_time)),
    ]
}

/// Returns each recommendation with its evidence, omitting those whose locks were not run.
pub(crate) fn advice(matrix: &Matrix, duplicates_max: u64) -> Vec<(String, Label)> {
    let mut all = Vec::new();
    for advice in ADVICE {
        let fits = advice.evidence(matrix);
        if !fits.is_empty() || advice.purpose == Purpose::NoLock {
            let line = format!("{}: {}.", advice.answer, advice.takes);
            all.push((line, evidence(advice, &fits, duplicates_max)));
        }
    }
    all
}

fn evidence(advice: &Advice, fits: &[Fit], duplicates_max: u64) -> Label {
    let against = fits.iter().filter(|fit| !advice.is_borne_out_by(fit, duplicates_max));
    let against: Vec<&str> = against.map(|fit| fit.lock.name).collect();
    let names: Vec<&str> = fits.iter().map(|fit| fit.lock.name).collect();
    match (fits.is_empty(), against.is_empty()) {
        (true, _) => Label::new("", Tone::Plain),
        (false, true) => Label::new(format!(" Supported above ({}).", names.join(", ")), Tone::Plain),
        (false, false) => Label::new(format!(" NOT SUPPORTED above: {}.", against.join(", ")), Tone::Bad),
    }
}
