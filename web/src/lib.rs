//! The engine of the playground: a JSON request in, a JSON response out.
//!
//! A `setup` becomes a scenario file, which `play` passes through the same parser, runner, checker and narrator as
//! `fencepost replay`. `menu` lists what the page may offer, and `challenge` judges goals. The page's scripts only
//! edit the setup and show the response.

mod challenge;
mod exports;
mod menu;
mod play;
mod setup;
#[cfg(test)]
mod tests;
mod verdict;

use serde_json::json;

/// Returns the locks, fences, challenges and limits that the page offers, and its first setup.
pub fn catalogue() -> String {
    menu::catalogue().to_string()
}

/// Simulates and checks the setup in `request`, which is untrusted. A refusal is returned as `{"error": TEXT}`.
pub fn respond(request: &str) -> String {
    match setup::Setup::parse(request).and_then(play::Run::of) {
        Ok(run) => run.response(),
        Err(error) => json!({ "error": error }),
    }
    .to_string()
}
