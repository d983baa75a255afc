//! Applies `--set` flags, which may use a library's own name for a setting, such as `lockAtMostFor=PT10M`.
//!
//! Such a flag is translated into Fencepost's parameters, and an error about those is reworded with the flag as
//! typed.

use std::collections::BTreeMap;
use std::fmt::Display;

use anyhow::bail;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::file::own_names::{is_overridden, translate};

/// Returns the flags in the names of Fencepost's parameters. Fails if two of them set the same one.
pub(super) fn to_parameters(
    scenario: &Scenario,
    set: &[String],
    locks: &[&'static LockInfo],
) -> anyhow::Result<Vec<String>> {
    let keys = keys(set);
    // Each translated flag, with the one that the user typed for it.
    let mut all = Vec::new();
    for typed in set {
        // A parameter that the scenario itself defines takes precedence over a library's setting of that name.
        let pair = typed.split_once('=').filter(|(key, _)| {
            scenario.parameters.get(key.trim()).is_none_or(|parameter| parameter.known().is_some())
        });
        let Some((key, value)) = pair else {
            all.push((typed.clone(), typed));
            continue;
        };
        let translated = match translate(locks, key.trim(), value) {
            Some(Ok(translated)) => translated,
            Some(Err(why)) => bail!("--set {typed}: {why}"),
            None => vec![typed.clone()],
        };
        // A library's default, such as `defaultLockAtMostFor`, yields to the setting that replaces it.
        if !is_overridden(locks, key.trim(), &keys) {
            all.extend(translated.into_iter().map(|flag| (flag, typed)));
        }
    }
    let mut typed_by_parameter = BTreeMap::new();
    for (flag, typed) in &all {
        let parameter = flag.split('=').next().unwrap_or_default().trim();
        if let Some(other) = typed_by_parameter.insert(parameter, typed) {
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
        let Some((key, value)) = typed.split_once('=') else { continue };
        if is_overridden(locks, key.trim(), &keys) {
            continue;
        }
        let Some(Ok(translated)) = translate(locks, key.trim(), value) else { continue };
        for flag in translated {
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

/// Applies the flags that [`to_parameters`] has returned.
pub(super) fn with_overrides(mut scenario: Scenario, set: &[String]) -> anyhow::Result<Scenario> {
    for flag in set {
        scenario.set(flag)?;
    }
    Ok(scenario)
}

fn keys(set: &[String]) -> Vec<&str> {
    set.iter().filter_map(|flag| flag.split_once('=')).map(|(key, _)| key.trim()).collect()
}
