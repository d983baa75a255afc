//! Builds the designs that `fencepost review` tests, from design files or from `--lock` and `--library`.
//!
//! The other flags, such as `--fence` and `--set`, apply to every design, and override the values of a file.

use anyhow::{anyhow, bail};
use fencepost_input::load::LoadError;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::request::default_workload;
use fencepost_scenarios::file::own_names::settings_for;
use fencepost_scenarios::{Scenario, SetError};

use super::Arguments;
use crate::cli::overrides;
use crate::cli::screen::Screen;

/// Returns the designs that the arguments describe, and prints the notes on their settings.
pub(super) fn select(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Vec<Design>> {
    let designs = if arguments.files.is_empty() {
        from_flags(arguments, screen)?
    } else {
        arguments
            .files
            .iter()
            .map(|path| from_file(path, arguments, screen))
            .collect::<anyhow::Result<_>>()?
    };
    for design in &designs {
        screen.notes(&design.notes());
    }
    designs.into_iter().map(|design| with_limit_and_storage(design, arguments)).collect()
}

/// Returns a design for each lock that `--lock` and `--library` select.
fn from_flags(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Vec<Design>> {
    let Arguments { fence, workload, storage, set, .. } = arguments;
    let names = [&arguments.locks[..], &arguments.libraries].concat();
    // This leaves out a family, such as `redis*`, and an unknown name, which `Design::select` reports.
    let locks = Vec::from_iter(names.iter().filter_map(|name| catalogue::lock(name)));
    let (_, settings) = settings(set, &locks)?;
    let fence = fence.as_deref().unwrap_or("off");
    let is_diagnosis = arguments.incident.is_diagnosis();
    // A diagnosis runs each cause under the workload that shows it.
    let is_usable = |name: &&str| {
        let pair = catalogue::workload(name).zip(catalogue::fence(fence));
        !is_diagnosis || pair.is_some_and(|(workload, fence)| workload.supports(fence))
    };
    let implied = default_workload(&settings, &locks, *storage).filter(is_usable);
    let filter = RowFilter {
        locks: names,
        fences: vec![fence.to_owned()],
        workloads: Vec::from_iter(workload.as_deref().or(implied).map(str::to_owned)),
        ..RowFilter::default()
    };
    let select = if is_diagnosis { Design::select_for_diagnosis } else { Design::select };
    let designs = select(&settings, &filter).map_err(|error| overrides::as_typed(error, set, &locks))?;
    let selected = Vec::from_iter(designs.iter().map(|design| design.row().lock));
    screen.notes(&settings.setting_notes(&selected));
    Ok(designs)
}

/// Loads a design file, and applies `--fence`, `--workload` and `--set` to it.
fn from_file(path: &str, arguments: &Arguments, screen: &Screen) -> anyhow::Result<Design> {
    let Arguments { fence, workload, storage, set, .. } = arguments;
    let design = load(path, screen)?;
    let locks = [design.row().lock];
    let (parameters, _) = settings(set, &locks)?;
    let amended = design.amended_for(*storage, fence.as_deref(), workload.as_deref(), &parameters);
    amended.map_err(|error| overrides::as_typed(error, set, &locks))
}

/// Applies the flags that limit outages and that say where the data is.
fn with_limit_and_storage(mut design: Design, arguments: &Arguments) -> anyhow::Result<Design> {
    if let Some(ns) = arguments.max_outage {
        design = design.with_max_outage(ns.unsigned_abs());
    }
    if arguments.accept_server_loss {
        design = design.accepting_server_loss()?;
    }
    if arguments.separate_storage {
        design = design.with_separate_storage()?;
    }
    if let Some(storage) = arguments.storage {
        design = design.with_storage(storage)?;
    }
    Ok(design)
}

/// Returns the `--set` flags in Fencepost's own names, and the scenario that has them.
fn settings(set: &[String], locks: &[&'static LockInfo]) -> anyhow::Result<(Vec<String>, Scenario)> {
    let set = overrides::to_parameters(&Design::defaults(), set, locks)?;
    let scenario =
        overrides::with_overrides(Design::defaults(), &set).map_err(|error| match error.downcast_ref() {
            Some(SetError::UnknownKey { flag, key, .. }) if !locks.is_empty() => {
                anyhow!("--set {flag}: there is no setting `{key}`\n{}", settings_for(locks, key))
            }
            _ => error,
        })?;
    Ok((set, scenario))
}

/// Loads a design file. Parse errors keep their source excerpt.
fn load(path: &str, screen: &Screen) -> anyhow::Result<Design> {
    match Design::load(path) {
        Err(LoadError::Invalid(error)) => bail!("{}", error.render(screen.error_colour())),
        Err(error @ LoadError::NotFound { .. }) if !path.contains(['/', '.']) => {
            bail!("{error}\nto name a lock or library, use --lock {path} or --library {path}")
        }
        loaded => Ok(loaded?),
    }
}
