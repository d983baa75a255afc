//! The content of `fencepost matrix`, shared by the terminal and HTML views.
//!
//! The matrix runs each lock under each class of fault. The *fault table* shows the weakest fence that protects the
//! data in each case. The *ratings* say whether a lock is fit as an efficiency lock, which only saves duplicate work,
//! and as a correctness lock, which protects data. The *costs* compare the locks' latency and their wait for a dead
//! holder.

pub mod page;
pub mod text;

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{counted, grouped, long_time};
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;
use fencepost_reports::wording::enumeration;
use fencepost_scenarios::definition::fault::families::{FAMILIES, Family};
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::screen::conclusion::{either, listed};
use fencepost_scenarios::screen::grouping::group;

use crate::matrix::advice::{ADVICE, Advice, Purpose};
use crate::matrix::{Cell, Cost, Fit, Matrix, Search};

/// The legend of the fault table.
pub(crate) const CELL_LEGEND: &str = "A ? means that a loss with less than that is possible, but no run reproduced it. A * \
    means that in a run the service itself failed too: it let a second holder in early, or its tokens did not increase. \
    A - does not apply.";

/// The legend of the ratings and costs.
const COLUMN_LEGEND: &str = "An efficiency lock only saves work, so one fault may cause up to {max} duplicates in \
    10,000 jobs. A correctness lock protects data, so it is unsuitable after {lost}. After a *, the fence alone kept \
    the data correct. Disk faults are not rated, and neither is a stuck lock, for which `review` searches. \
    One acquire waits for its round trips and fsyncs \
    in sequence. The dead-holder wait is the longest wait for the lock after the holder's host died.";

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

/// The start of the sentence that replaces each of those columns if all locks have the same value.
const IN_COMMON: [&str; 7] = [
    "",
    "As an efficiency lock, each lock has the same rating:",
    "As a correctness lock, each lock has the same rating:",
    "The median acquire of each lock takes",
    "The number of round trips of each lock is",
    "The number of fsyncs of each lock is",
    "The dead-holder wait of each lock is",
];

/// Returns the legend of the ratings and costs for a budget of duplicate jobs. `lost` is the text of a cell without a
/// remedy.
pub(crate) fn columns(duplicates_max: u64, lost: &str) -> String {
    COLUMN_LEGEND.replace("{max}", &duplicates_max.to_string()).replace("{lost}", lost)
}

/// Describes the size of a matrix.
pub(crate) fn about(matrix: &Matrix) -> String {
    let scripted = matrix.parts.iter().map(|finished| finished.results.runs());
    let runs = grouped(scripted.chain(matrix.searches().map(|search| search.runs)).sum());
    format!(
        "{} under {} classes of fault, in {runs} runs",
        counted(matrix.locks.len() as u64, "lock"),
        FAMILIES.len()
    )
}

/// Says which locks and fences the searches support for protecting data.
pub(crate) fn answer(matrix: &Matrix) -> Label {
    if matrix.interrupted {
        return Label::new("The run was interrupted, so no lock is recommended.", Signal::Unknown);
    }
    let fits = matrix.fits();
    let name = |fit: &Fit| if fit.lock.is_unlocked() { "no lock at all" } else { fit.lock.name };
    let mut options = group(matrix.recommended().into_iter().map(|fit| (fit.fence(), name(&fit))));
    options.sort();
    let option = |(fence, locks): &(Option<FenceMode>, Vec<&str>)| match fence {
        None => format!("{}, writing through the lock to its own store", either(locks)),
        Some(FenceMode::Version) => {
            format!("{} with a version check, in a storage that loses no write", either(locks))
        }
        Some(_) => format!("{} with fencing tokens on reads and writes", either(locks)),
    };
    let signal = if options.is_empty() && fits.iter().any(|fit| fit.loses_data() || fit.fails_without_fault())
    {
        Signal::Fail
    } else if fits.iter().any(Fit::needs_fence) {
        Signal::Warn
    } else {
        Signal::Unknown
    };
    let text = match options.len() {
        0 if fits.iter().any(Fit::is_recommended) => {
            "A fence protects the data, but the lock stays stuck once its holder dies.".to_owned()
        }
        0 => "These searches support none of these locks for protecting data.".to_owned(),
        _ => format!("Disk faults aside, use {}.", Vec::from_iter(options.iter().map(option)).join("; or ")),
    };
    Label::new(text, signal)
}

/// Names the locks that pass a test, or returns `None` if there are none.
pub(crate) fn locks_that(fits: &[Fit], test: fn(&Fit) -> bool) -> Option<String> {
    let names = Vec::from_iter(fits.iter().filter(|fit| test(fit)).map(|fit| listed(&[fit.lock.name])));
    (!names.is_empty()).then(|| enumeration(&names))
}

/// Names the locks that fail without any fault, if there are any.
pub(crate) fn broken(fits: &[Fit]) -> Option<String> {
    let locks = locks_that(fits, Fit::fails_without_fault)?;
    Some(format!("With no fault at all, {locks} failed to let clients work one at a time."))
}

/// Describes the assumption of a fault class and the kinds of fault in it.
pub(crate) fn assumption(family: &Family) -> String {
    format!("{} ({})", family.assumption, family.kinds.join(", "))
}

/// The heading of a line of the fault table, and each cell with its search.
pub(crate) type FaultLine<'a> = (&'static str, Vec<(Label, Option<&'a Search>)>);

/// Returns a line for each lock, followed by one for its client without a deadline check.
pub(crate) fn fault_lines(matrix: &Matrix) -> Vec<FaultLine<'_>> {
    let mut lines = Vec::new();
    for fit in matrix.fits() {
        for (heading, is_unchecked) in [(fit.lock.name, false), ("\u{a0}\u{a0}no deadline check", true)] {
            let searches = FAMILIES.iter().map(|family| matrix.search(fit.lock, family, is_unchecked));
            if !is_unchecked || searches.clone().any(|search| search.is_some()) {
                let cells = searches.map(|search| (cell_label(search, matrix), search));
                lines.push((heading, cells.collect()));
            }
        }
    }
    lines
}

/// Returns the label of a cell in the fault table.
fn cell_label(search: Option<&Search>, matrix: &Matrix) -> Label {
    let unsearched = if matrix.interrupted { Cell::Unknown } else { Cell::NotApplicable };
    let is_only_possible = search.is_some_and(Search::is_only_possible);
    match search.map_or(unsearched, |search| search.cell) {
        Cell::NotApplicable => Label::new("-", None),
        Cell::Held => Label::new("no-loss", Signal::Pass),
        // A column has room for one mark.
        Cell::Fenced(fence) | Cell::Saved(fence) if is_only_possible => {
            Label::new(format!("{}?", fence_name(fence)), Signal::Warn)
        }
        Cell::Fenced(fence) => Label::new(fence_name(fence), Signal::Warn),
        Cell::Saved(fence) => Label::new(format!("{}*", fence_name(fence)), Signal::Warn),
        Cell::Failed => Label::new("LOST", Signal::Fail),
        Cell::Unknown if is_only_possible => Label::new("LOST?", Signal::Warn),
        Cell::Unknown => Label::new("not run", Signal::Unknown),
    }
}

/// Returns a lock's cells for the columns of [`FITNESS`].
pub(crate) fn fitness(fit: &Fit, cost: &Cost, duplicates_max: u64) -> [Label; 7] {
    let plain = |text: String| Label::new(text, None);
    let number =
        |number: Option<u64>| plain(number.map_or_else(|| "-".to_owned(), |count| count.to_string()));
    let data = match (fit.is_for_correctness(), fit.fence()) {
        _ if fit.fails_without_fault() => Label::new("fails with no fault", Signal::Fail),
        (true, Some(fence)) => Label::new(format!("proved with {}", fence_name(fence)), Signal::Pass),
        (true, None) => Label::new("proved", Signal::Pass),
        (false, Some(fence)) if fit.keeps_data() => {
            Label::new(format!("proved with {}*", fence_name(fence)), Signal::Warn)
        }
        (false, _) if !fit.loses_data() => Label::new("not proved", Signal::Unknown),
        (false, _) => Label::new("unsuitable", Signal::Fail),
    };
    let efficiency = match fit.efficiency(duplicates_max) {
        _ if fit.fails_without_fault() => data.clone(),
        Verdict::Pass => Label::new("few duplicates", Signal::Pass),
        Verdict::Unknown => Label::new("inconclusive", Signal::Unknown),
        Verdict::Fail => Label::new("unsuitable", Signal::Fail),
    };
    let wait = match cost.after_death_ns {
        Some(Cost::UNBOUNDED) => Label::new("unbounded", Signal::Fail),
        wait => plain(wait.map_or_else(|| "-".to_owned(), long_time)),
    };
    [
        plain(fit.lock.name.to_owned()),
        efficiency,
        data,
        plain(cost.acquire_p50_ns.map_or_else(|| "-".to_owned(), |ns| format!("{:.1} ms", ns as f64 / 1e6))),
        number(cost.round_trips),
        number(cost.fsyncs),
        wait,
    ]
}

/// Returns each recommendation with its evidence, omitting those whose locks were not run.
pub(crate) fn advice(matrix: &Matrix, duplicates_max: u64) -> Vec<(String, Label)> {
    let mut all = Vec::new();
    for advice in ADVICE {
        let fits = advice.evidence(matrix);
        if !fits.is_empty() || advice.purpose == Purpose::NoLock {
            let line = format!("{}: {}.", advice.use_case, advice.recommendation);
            all.push((line, evidence(advice, &fits, duplicates_max)));
        }
    }
    all
}

/// Returns a sentence with a leading space on whether the results of these locks support a recommendation, or nothing
/// if there are no such locks.
fn evidence(advice: &Advice, fits: &[Fit], duplicates_max: u64) -> Label {
    let against = fits.iter().filter(|fit| !advice.is_confirmed_by(fit, duplicates_max));
    let against: Vec<&str> = against.map(|fit| fit.lock.name).collect();
    let names: Vec<&str> = fits.iter().map(|fit| fit.lock.name).collect();
    match (fits.is_empty(), against.is_empty()) {
        (true, _) => Label::new("", None),
        (false, true) => Label::new(format!(" Supported above ({}).", names.join(", ")), None),
        (false, false) => Label::new(format!(" NOT SUPPORTED above: {}.", against.join(", ")), Signal::Fail),
    }
}

/// Returns the table with the locks and these of the other [`FITNESS`] columns. A column that cannot tell the locks
/// apart becomes a sentence.
pub(crate) fn ratings(matrix: &Matrix, duplicates_max: u64, columns: &[usize]) -> Vec<Block> {
    let fits = matrix.fits();
    let rows =
        Vec::from_iter(fits.iter().zip(&matrix.costs).map(|(fit, cost)| fitness(fit, cost, duplicates_max)));
    let real_locks = rows.iter().zip(&fits).filter(|(_, fit)| !fit.lock.is_unlocked());
    let real_locks = Vec::from_iter(real_locks.map(|(cells, _)| cells));
    // The first column has the names, and is always shown.
    let (mut shown, mut sentences) = (vec![0], Vec::new());
    for &column in columns {
        let is_uniform =
            real_locks.len() > 1 && real_locks.iter().all(|cells| cells[column] == real_locks[0][column]);
        if !is_uniform {
            shown.push(column);
            continue;
        }
        let common = &real_locks[0][column];
        sentences.push(format!("{} {}.", IN_COMMON[column], common.text));
        // Only the unlocked baseline can differ. It has no costs, but it does have ratings, whose cells have a signal.
        let unlocked = rows.iter().map(|cells| &cells[column]).find(|cell| *cell != common);
        if let Some(rating) = unlocked.filter(|cell| cell.signal.is_some()) {
            sentences.push(format!("Without a lock, it is: {}.", rating.text));
        }
    }
    let header = Vec::from_iter(shown.iter().map(|&column| FITNESS[column]));
    let row = |cells: &[Label; 7]| Row::from_iter(shown.iter().map(|&column| cells[column].clone()));
    let table =
        (shown.len() > 1).then(|| Block::table("Ratings and costs", &header, rows.iter().map(row)).tinted());
    table.into_iter().chain((!sentences.is_empty()).then(|| Block::text(sentences.join(" ")))).collect()
}

/// Lists the assumption that each family of faults violates.
pub(crate) fn assumptions() -> Block {
    Block::Terms(FAMILIES.iter().map(|family| (family.name, vec![assumption(family)])).collect())
}
