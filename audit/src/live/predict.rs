//! Simulates the rows that were measured on real servers, and compares the model's rates with the real ones.

use fencepost_input::quantity;
use fencepost_models::catalogue::{self, Library, behaviour};
use fencepost_scenarios::definition::fault::Template;
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::measurement::{Comparison, Measurement};
use fencepost_scenarios::definition::parameters;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, RunError, run_scenario};
use fencepost_scenarios::{Results, Row, Scenario};
use fencepost_servers::server::Kind;
use fencepost_sim::fault::FaultKind;

use crate::live::plan::Plan;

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
    let Some(driver) = plan.subject.driver() else {
        measurement.notes.push("No model is compared: none has the settings of this adapter.".to_owned());
        return Ok(());
    };
    if let Some((name, _)) = driver.iter().find(|(name, _)| catalogue::is_taken_over(name)) {
        measurement.notes.push(format!(
            "The model is not compared: it needs the built-in {name}, which a custom lock has replaced."
        ));
        return Ok(());
    }
    let rows: Vec<_> = real.rows.iter().map(|result| (Row { lock: model, ..result.row }, SEEDS)).collect();
    let simulate = |scenario: &Scenario, rows: &[(Row, u64)]| {
        run_scenario(
            &as_shipped(scenario, driver),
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
    // This compares the model with itself: at the scaled times, and at the scenario's own.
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

/// Configures a library's model like its adapter, whose timeouts are not scaled. A general model instead loses the
/// safeguards that the adapters with a model do not have.
fn as_shipped(scenario: &Scenario, driver: &[(&'static str, &'static str)]) -> Scenario {
    let model = scenario.locks[0];
    let safeguards =
        [behaviour::RENEW, behaviour::DEADLINE_CHECK, behaviour::TOKENS].map(|setting| (setting.name, "off"));
    let settings = if Library::of(model).is_some() { driver } else { &safeguards };
    let parsed = |&(name, value)| Some((name, quantity::parse(parameters::known(name)?.kind, value).ok()?));
    let values: Vec<_> = settings.iter().map(|setting| parsed(setting).expect("a valid parameter")).collect();
    scenario.rescaled(model, &values, &Vec::from_iter(scenario.faults.iter().map(as_injected)), |span| span)
}

/// A live power loss is a SIGKILL, which closes the server's connections. If the server never returns, that is all
/// there is to it, and no client waits for a timeout as it would behind a silent host.
fn as_injected(fault: &Template) -> Template {
    let is_kill =
        fault.kind == FaultKind::PowerOff && fault.duration_ns.is_none() && !is_client(&fault.target);
    Template { kind: if is_kill { FaultKind::Kill } else { fault.kind.clone() }, ..fault.clone() }
}
