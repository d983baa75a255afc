//! Loads the scenario that a command names: a built-in one, a file, or `-` for stdin.

use std::path::Path;

use anyhow::bail;
use fencepost_input::load::LoadError;
use fencepost_input::shell;
use fencepost_models::catalogue;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::file::{builtin, folder};

use super::overrides::{to_parameters, with_overrides};
use super::screen::Screen;

/// Loads a scenario and applies the `--set` overrides, which may use the setting names of `libraries`.
/// Parse errors keep their source excerpt.
pub(super) fn load(
    name: &str,
    set: &[String],
    libraries: &[String],
    screen: &Screen,
) -> anyhow::Result<Scenario> {
    let scenario = match builtin::load(name) {
        Err(LoadError::Invalid(error)) => bail!("{}", error.render(screen.error_colour())),
        loaded => loaded?,
    };
    let locks = Vec::from_iter(libraries.iter().filter_map(|library| catalogue::lock(library)));
    let set = to_parameters(&scenario, set, &locks)?;
    with_overrides(scenario, &set)
}

/// Returns the file that a scenario argument reads, or `None` for the name of a built-in scenario.
pub(super) fn file(name: &str) -> Option<&Path> {
    (name == shell::STDIN || folder::is_path(name)).then(|| Path::new(name))
}
