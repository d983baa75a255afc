//! `--set`: translates a library's own names into parameters, and errors about those back into the user's words.

use std::collections::BTreeMap;
use std::fmt::Display;

use anyhow::bail;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::internal::{is_overridden, translate};

/// Replaces each setting that is spelled as one of the libraries spells it. A parameter of the scenario takes precedence.
pub(super) fn in_own_names(
    scenario: &Scenario,
    set: &[String],
    locks: &[&'static LockInfo],
) -> anyhow::Result<Vec<String>> {
    let keys = keys(set);
    let mut all = Vec::new();
    for flag in set {
        let pair = flag.split_once('=').filter(|(key, _)| {
            scenario.parameters.get(key.trim()).is_none_or(|parameter| parameter.known().is_some())
        });
        let flags = pair.and_then(|(key, value)| translate(locks, key.trim(), value)).transpose();
        let flags = flags.map_err(|why| anyhow::anyhow!("--set {flag}: {why}"))?;
        if pair.is_some_and(|(key, _)| is_overridden(locks, key.trim(), &keys)) {
            continue;
        }
        all.extend(
            flags.unwrap_or_else(|| vec![flag.clone()]).into_iter().map(|translated| (translated, flag)),
        );
    }
    let mut seen = BTreeMap::new();
    for (flag, typed) in &all {
        if let Some(other) = seen.insert(flag.split('=').next().unwrap_or_default().trim(), typed) {
            bail!("--set {other} and --set {typed} set the same parameter: leave one of them out");
        }
    }
    Ok(all.into_iter().map(|(translated, _)| translated).collect())
}

/// Rewords an error about parameters, so that it names the flags of a library that the user typed for them.
pub(super) fn as_typed(error: impl Display, set: &[String], locks: &[&'static LockInfo]) -> anyhow::Error {
    let keys = keys(set);
    let (mut message, mut sources) = (error.to_string(), String::new());
    for typed in set {
        let pair = typed.split_once('=').filter(|(key, _)| !is_overridden(locks, key.trim(), &keys));
        let flags = pair.and_then(|(key, value)| translate(locks, key.trim(), value)?.ok());
        for flag in flags.unwrap_or_default() {
            let parameter = flag.split('=').next().unwrap_or_default();
            let mut words = message.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            if message.contains(&flag) {
                message = message.replace(&flag, typed);
            } else if words.any(|word| word == parameter) {
                sources += &format!("\n--set {typed} sets {parameter}");
            }
        }
    }
    anyhow::anyhow!(message + &sources)
}

/// Applies the flags that [`in_own_names`] has returned.
pub(super) fn with_overrides(mut scenario: Scenario, set: &[String]) -> anyhow::Result<Scenario> {
    for flag in set {
        scenario.set(flag)?;
    }
    Ok(scenario)
}

fn keys(set: &[String]) -> Vec<&str> {
    set.iter().filter_map(|flag| flag.split_once('=')).map(|(key, _)| key.trim()).collect()
}
