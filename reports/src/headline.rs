//! The first screen of a headline scenario: one run's story, five locks over the same seeds, and the conclusion.

mod lineup;

use fencepost_checker::analyse;
use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_models::harness::run;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::runner::{Options, run_scenario};
use fencepost_scenarios::selection::Selection;
use fencepost_scenarios::verdict::{Case, Claim, LockVerdict, Standing, Verdicts};
use fencepost_scenarios::{Results, Row, RowResult, Scenario, command_line};

use crate::document::{Block, Column, Grid};
use crate::numbers::{grouped, with_units};
use crate::render::terminal::render;
use crate::signal::{Label, Signal};
use crate::story::synopsis::Synopsis;
use crate::story::wording::enumeration;
use crate::terminal::summary::View;
use lineup::Lineup;

const TOKEN: FenceMode = FenceMode::ReadWrite;
const VERSION: FenceMode = FenceMode::Cas;
const FENCES: [(&str, FenceMode); 3] = [("no fence", FenceMode::Off), ("token", TOKEN), ("version", VERSION)];

const FENCES_DEFINED: &str = "A fence is a check by which the storage rejects a stale write. It compares the data's \
    version, or a token: a number that the lock server raises for each holder.";

/// One row of the table.
struct System<'a> {
    title: &'static str,
    /// The verdict on all of the lock's runs.
    verdict: &'a LockVerdict<'a>,
    /// The results of [`FENCES`] over the seeds that all systems have in common.
    sample: Vec<RowResult>,
}

impl System<'_> {
    fn row(&self, fence: FenceMode) -> Option<&RowResult> {
        self.sample.iter().find(|it| it.row.fence == fence)
    }

    /// Returns `true` if the counts need no caveat: every fault fires, every failure shows, and every zero is a
    /// guarantee.
    fn is_plain(&self) -> bool {
        self.sample.iter().all(|it| {
            let shown = if it.tally(Count::LostDebits).total > 0 { Claim::Fails } else { Claim::Withstands };
            self.verdict.basis(it.row.fence).claim() == shown
                && it.faults.iter().all(|fault| !fault.applies || fault.runs == it.seeds)
                && it.linearizability.ledger.unknown + it.linearizability.lock.unknown == 0
        })
    }
}

/// Renders the first screen from all runs of a headline scenario that has met its expectations. Returns `None` for
/// another scenario, for results that need the marks and caveats of the full table, and if a repeated run does not
/// finish. `results` is complete in each case, so the caller can show that table.
pub fn first_screen(
    scenario: &Scenario,
    results: &Results,
    options: &Options,
    view: View<'_>,
) -> Option<String> {
    let lineup = Lineup::of(scenario)?;
    let locks = Verdicts::of(scenario, results).of_workload(scenario.workloads.first()?);
    let (systems, runs) = systems(scenario, lineup, &locks, options)?;
    let row = systems[0].row(FenceMode::Off)?.row;
    let (check, fence) = FENCES.into_iter().find(|it| systems[0].verdict.supports(it.1))?;
    let stories = (0..runs).filter_map(|seed| Some((seed, synopsis(scenario, row, fence, seed)?)));
    let (seed, story) = stories.min_by_key(|(_, it)| it.unfenced.len())?;

    let setting = format!(
        "Clients take a lock, read a ledger, and write it back with one more debit. This is one simulated run, with \
         the lock on {}:",
        systems[0].title
    );
    let fenced = format!("{FENCES_DEFINED} With a {check} check, the same run ends like this:");
    let sections = [
        vec![Block::Title(with_units(&format!("{}: {}", scenario.name, scenario.title())))],
        vec![Block::text(setting), Block::Narrative(story.unfenced)],
        vec![Block::text(fenced), Block::Narrative(story.fenced)],
        vec![table(&systems, runs), Block::Note(format!("Every run has the fault. {}", lineup.conditions))],
        [conclusion(scenario, lineup, &systems)?, vec![linearizability(&systems)]].concat(),
        vec![
            Block::text("--all shows the other locks and fences. Next, step through the run above:"),
            Block::Command(command_line::short_replay(view.program, scenario, row, seed)),
        ],
    ];
    Some(render(&sections.join(&Block::Gap), view.width, view.colour))
}

/// Returns the rows of the table and their number of runs. A lock that had more seeds runs the first ones again.
fn systems<'a>(
    scenario: &Scenario,
    lineup: &Lineup,
    locks: &'a [LockVerdict<'a>],
    options: &Options,
) -> Option<(Vec<System<'a>>, u64)> {
    let find = |&(title, name)| Some((title, locks.iter().find(|it| it.lock.name == name)?));
    let verdicts: Vec<_> = lineup.systems.iter().map(find).collect::<Option<_>>()?;
    let runs = verdicts.iter().map(|(_, it)| it.rows[0].seeds).min()?;
    let mut systems = Vec::new();
    for (title, verdict) in verdicts {
        let rows = FENCES.iter().filter_map(|it| verdict.row(it.1));
        let sample = if verdict.rows[0].seeds == runs {
            rows.cloned().collect()
        } else {
            let selection = Selection { rows: rows.map(|it| (it.row, runs)).collect(), first_seed: 0 };
            run_scenario(scenario, &selection, options, &|| {}).ok().filter(|it| !it.interrupted)?.rows
        };
        systems.push(System { title, verdict, sample });
    }
    systems.iter().all(System::is_plain).then_some((systems, runs))
}

fn synopsis(scenario: &Scenario, row: Row, fence: FenceMode, seed: u64) -> Option<Synopsis> {
    let [first, second] = [row, Row { fence, ..row }].map(|row| {
        let output = run::run_compact(&scenario.run_config(row, seed));
        Some((analyse(&output.header, &output.entries).ok()?, output))
    });
    let runs = [first?, second?];
    let [unfenced, fenced] =
        runs.each_ref().map(|(analysis, it)| Case::recorded(row.workload, &it.header, &it.entries, analysis));
    Synopsis::of(unfenced, fenced)
}

fn table(systems: &[System<'_>], runs: u64) -> Block {
    // Fences share their seeds, so a column for several has the highest count, and not the sum.
    let column = |title, fences: &[FenceMode], count, signal| {
        let cell = |system: &System<'_>| match fences
            .iter()
            .filter_map(|it| system.row(*it))
            .map(|it| it.tally(count).total)
            .max()
        {
            Some(total) => Label::new(grouped(total), (total > 0).then_some(signal)),
            None => "no token".into(),
        };
        Column::new(title, systems.iter().map(cell))
    };
    let holders = [("no fence", &[FenceMode::Off][..]), ("any fence", &[TOKEN, VERSION])]
        .map(|(title, fences)| column(title, fences, Count::DoubleHolders, Signal::Warn));
    let debits = FENCES.map(|(title, fence)| column(title, &[fence], Count::LostDebits, Signal::Fail));
    Block::Grid(Grid {
        title: format!("Totals of {runs} runs each"),
        names: Column::new("", systems.iter().map(|it| it.title)),
        groups: vec![("double holders", holders.into()), ("lost debits", debits.into())],
        remarks: Column::new("", systems.iter().map(|_| "")),
    })
}

/// States what each system needs. Returns `None` if one has a standing that these sentences do not cover.
fn conclusion(scenario: &Scenario, lineup: &Lineup, systems: &[System<'_>]) -> Option<Vec<Block>> {
    let (fenced, others): (Vec<_>, Vec<_>) = systems.iter().partition(|it| it.verdict.supports(VERSION));
    let with_tokens = || fenced.iter().filter_map(|it| Some((it.verdict, it.verdict.row(TOKEN)?)));
    let fix = if with_tokens().all(|(verdict, _)| verdict.supports(TOKEN)) {
        "Check the version on each write, or a token on each read and write."
    } else if with_tokens().all(|(_, row)| row.contract.tokens == Line::Broken) {
        "Check the version on each write. Tokens fail here: the server reissues them."
    } else {
        return None;
    };
    let titles = enumeration(&Vec::from_iter(fenced.iter().map(|it| it.title.to_owned())));
    let mut blocks = vec![Block::Title(format!("{titles} need a fence. {fix}"))];
    for System { title, verdict, .. } in others {
        blocks.push(Block::line(match verdict.standing {
            Standing::Withstands => {
                format!("{title} withstands this fault: {}.", scenario.explanation_of(verdict.lock)?.reason)
            }
            Standing::Unprotected if verdict.has_lost_commits() => format!(
                "Only {title} has the ledger on the failed server here. Whatever the lock or fence, data on that server needs {}.",
                lineup.durability?.0
            ),
            _ => return None,
        }));
    }
    Some(blocks)
}

fn linearizability(systems: &[System<'_>]) -> Block {
    let [unfenced, fenced]: [u64; 2] = [FenceMode::Off, VERSION].map(|fence| {
        systems.iter().filter_map(|it| it.row(fence)).map(|it| it.linearizability.ledger.illegal).sum()
    });
    let runs: u64 = systems.iter().map(|it| it.sample[0].seeds).sum();
    let titles = |fence, is_wanted: fn(&RowResult) -> bool| {
        let wanted = systems.iter().filter(|it| it.row(fence).is_some_and(is_wanted));
        Vec::from_iter(wanted.map(|it| it.title.to_owned()))
    };
    let exceptions = match &titles(VERSION, |it| it.linearizability.ledger.illegal > 0)[..] {
        [] => String::new(),
        some => format!(" (all on {})", enumeration(some)),
    };
    let locks = match &titles(FenceMode::Off, |it| it.linearizability.lock.illegal == 0)[..] {
        [] => "No lock stayed linearizable.".to_owned(),
        all if all.len() == systems.len() => {
            "Every lock server stayed linearizable, which does not stop a stale holder.".to_owned()
        }
        some => format!("The lock stayed linearizable only on {}.", enumeration(some)),
    };
    Block::line(format!(
        "The ledger was not linearizable (no serial order explains what clients saw) in {unfenced} of {runs} runs \
         without a fence, and in {fenced} with a version check{exceptions}. {locks}"
    ))
}
