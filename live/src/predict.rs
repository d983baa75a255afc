//! Simulates the rows that were measured.

use fencepost_models::catalogue::{Library, behaviour};
use fencepost_scenarios::measurement::{Comparison, Measurement};
use fencepost_scenarios::runner::{Options, RunError, run_scenario};
use fencepost_scenarios::selection::Selection;
use fencepost_scenarios::{Results, Row, Scenario, parameters, quantity};

use crate::plan::Plan;
use crate::server::Kind;

/// The number of simulated seeds per row.
const SEEDS: u64 = 200;

/// Adds the model's rates to `measurement`, and a note if scaling makes double holders rarer.
pub(crate) fn compare(
    plan: &Plan,
    real: &Results,
    options: &Options,
    measurement: &mut Measurement,
) -> Result<(), RunError> {
    let model = plan.subject.model();
    let rows: Vec<_> = real.rows.iter().map(|it| (Row { lock: model, ..it.row }, SEEDS)).collect();
    let simulate = |scenario: &Scenario, rows: &[(Row, u64)]| {
        run_scenario(
            &as_shipped(scenario),
            &Selection { rows: rows.to_vec(), first_seed: 0 },
            options,
            &|| {},
        )
    };
    // Like Patroni, its model raises `ttl` to 20 s. The harness scales the whole failover.
    let is_unscalable = plan.subject.server == Some(Kind::PostgresStandby);
    let predicted = simulate(if is_unscalable { &plan.unscaled } else { &plan.scenario }, &rows)?;
    let unscaled = simulate(&plan.unscaled, &rows[..1])?;
    if unscaled.interrupted {
        return Ok(());
    }
    measurement.comparisons =
        real.rows.iter().zip(&predicted.rows).flat_map(|(real, model)| real.compared_with(model)).collect();
    if Library::of(model).is_none() {
        let times = if is_unscalable { ", at the scenario's own times" } else { "" };
        measurement
            .notes
            .push(format!("The model is {} without renewal or deadline check{times}.", model.name));
    }
    let [Comparison { real: scaled, model: full, agrees, .. }, _] =
        predicted.rows[0].compared_with(&unscaled.rows[0]);
    if !agrees && scaled.hits < full.hits {
        measurement.notes.push(format!(
            "Scaling hides anomalies: the model has double holders in {} of {SEEDS} runs at the scenario's own times, \
             and in {} at these. Raise --lease.",
            full.hits, scaled.hits
        ));
    }
    Ok(())
}

/// Turns off the safeguards of a general model, which the shipped adapters that use one do not have.
fn as_shipped(scenario: &Scenario) -> Scenario {
    let model = scenario.locks[0];
    let off = |name| Some((name, quantity::parse(parameters::known(name)?.kind, "off").ok()?));
    let safeguards = [behaviour::RENEW.name, behaviour::DEADLINE_CHECK.name, behaviour::TOKENS.name];
    let values: Vec<_> =
        safeguards.into_iter().filter(|_| Library::of(model).is_none()).filter_map(off).collect();
    scenario.rescaled(model, &values, &scenario.faults, |span| span)
}
