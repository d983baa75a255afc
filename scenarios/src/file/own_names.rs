//! Translates a library's own setting names and value spellings, such as `lockAtMostFor=PT10M`, into parameters.

use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::catalogue::{Library, libraries};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::{Notation, OwnName};

use crate::definition::parameters::{KnownParameter, all_known, known};
use crate::syntax::distinct::distinct;
use crate::syntax::nearest::did_you_mean;
use crate::syntax::quantity::{self, Kind, SECOND, nanos, written_duration};

/// The words that builders and command lines put before the name of a setting.
const PREFIXES: [&str; 4] = ["with", "set", "leaderelect", "leaderelection"];

/// Returns the `key=value` overrides that a library's setting stands for, or `None` if no lock has one of this name.
///
/// # Errors
/// A message, if the value is not one that the setting takes.
pub fn translate(locks: &[&'static LockInfo], key: &str, value: &str) -> Option<Result<Vec<String>, String>> {
    let value = value.trim().trim_matches(['"', '\'']);
    // A parameter of the same name takes precedence, with every value that it accepts.
    let is_own = |it: &OwnName| match known(key) {
        None => is_spelling_of(key, it.name),
        Some(_) => {
            it.name.rsplit_once('.').is_some_and(|it| it.1 == key)
                && quantity::parse(Kind::Duration, value).is_err()
        }
    };
    let (lock, own) =
        locks.iter().find_map(|lock| Some((lock, lock.own_names().iter().find(|it| is_own(it))?)))?;
    if !matches!(own.notation, Notation::Unmodelled(_))
        && ["none", "null", "nil", "-1"].contains(&&*value.to_lowercase())
    {
        return Some(Err(without(lock, own)));
    }
    let implied = own.implies.map(|(name, value)| format!("{name}={value}"));
    let flag = converted(own, value).map(|it| format!("{}={it}", own.parameter));
    Some(flag.map(|flag| [flag].into_iter().chain(implied).collect()))
}

/// Says how to state that a setting is not passed.
fn without(lock: &LockInfo, own: &OwnName) -> String {
    let is_sibling = |it: &&Library| Library::of(lock).is_some_and(|own| own.source == it.source);
    let endless = libraries().iter().filter(is_sibling).find(|it| !has_lease(&it.lock));
    match endless.filter(|_| own.parameter == "lease") {
        Some(it) => format!(
            "a lock without {} never expires: leave it out, and select the library {}",
            own.name, it.lock.name
        ),
        None => format!("this value means that {} is not set: leave it out", own.name),
    }
}

/// Ignores case and separators, so that one name serves code, YAML and flags.
fn is_spelling_of(key: &str, name: &str) -> bool {
    let bare = |text: &str| {
        let folded = text.to_lowercase().replace(['-', '_', '.'], "");
        let rests = PREFIXES.iter().filter_map(|prefix| folded.strip_prefix(prefix));
        Vec::from_iter(rests.chain([&*folded]).map(str::to_owned))
    };
    bare(key).iter().any(|it| bare(name).contains(it))
}

fn converted(own: &OwnName, value: &str) -> Result<String, String> {
    let unit = match (own.notation, &*value.to_lowercase()) {
        (Notation::Switch(on, _), "true" | "on") => return Ok(on.to_owned()),
        (Notation::Switch(_, off), "false" | "off") => return Ok(off.to_owned()),
        (Notation::Switch(..), _) => return Err(format!("{} is true or false", own.name)),
        (Notation::Unmodelled(instead), _) => return Err(format!("{} is not modelled: {instead}", own.name)),
        (Notation::Duration(unit), _) => unit,
    };
    let seconds = |text: &str| quantity::parse(Kind::Duration, &format!("{text}s")).ok().map(|it| it.high);
    let is_number = |text: &str| !text.is_empty() && text.chars().all(|it| it.is_ascii_digit() || it == '.');
    let ns = match (Vec::from_iter(value.split(':')).as_slice(), unit) {
        ([number], Some(unit)) if is_number(number) && !number.contains("..") => {
            // Multiplying first could overflow, and a unit is at most a second.
            seconds(number).map(|ns| ns / (SECOND / nanos(unit)))
        }
        ([number], None) if is_number(number) => {
            return Err(format!("{} needs a unit, such as {number}s or {number}ms", own.name));
        }
        // A `TimeSpan`.
        ([hours, min, rest @ ..], _) if rest.len() <= 1 => {
            let (days, hours) = hours.split_once('.').unwrap_or(("0", hours));
            let parts = [(days, 86_400), (hours, 3_600), (min, 60), (rest.first().unwrap_or(&"0"), 1)];
            parts
                .into_iter()
                .try_fold(0_i64, |sum, (part, unit)| sum.checked_add(seconds(part)?.checked_mul(unit)?))
        }
        _ => value
            .strip_suffix('d')
            .filter(|it| is_number(it))
            .and_then(seconds)
            .and_then(|ns| ns.checked_mul(86_400)),
    };
    Ok(ns.map_or_else(|| value.to_owned(), written_duration))
}

/// Returns the name that a lock's users know a parameter by.
pub fn own_name(lock: &LockInfo, parameter: &str) -> Option<&'static str> {
    lock.own_names().iter().find(|it| it.parameter == parameter).map(|it| it.name)
}

/// Returns the reply to an unknown name: the nearest one, and the few that most designs with these locks set.
pub fn settings_for(locks: &[&'static LockInfo], unknown: &str) -> String {
    let of_lock = |lock: &&'static LockInfo| {
        let scheduled = lock.is_scheduler().then_some("tick_every");
        let general =
            has_lease(lock).then_some("lease").into_iter().chain(["work", "clients"]).chain(scheduled);
        let modelled = lock.own_names().iter().filter(|it| !matches!(it.notation, Notation::Unmodelled(_)));
        let own = modelled.map(|it| own_name(lock, it.parameter).unwrap_or(it.name));
        let is_decisive = |name: &&str| {
            lock.profile().decisive_settings.contains(name) || lock.profile().expiry_setting == Some(name)
        };
        let server = lock.family.settings.iter().map(|it| it.name).filter(is_decisive);
        Vec::from_iter(own.chain(general.chain(server).filter(|it| own_name(lock, it).is_none())))
    };
    let usual = distinct(locks.iter().flat_map(of_lock));
    let applies = |it: &&'static KnownParameter| locks.iter().any(|lock| it.is_set_by(lock.family));
    let all = all_known().into_iter().filter(applies).map(|it| it.name);
    let nearest =
        did_you_mean(unknown, usual.iter().copied().chain(all)).map(|it| it + "\n").unwrap_or_default();
    format!("{nearest}the usual settings are {}\n`fencepost list parameters` shows all", usual.join(", "))
}

#[cfg(test)]
mod tests {
    use fencepost_models::catalogue;

    use super::*;
    use crate::batch::review::Design;

    fn translated(library: &str, flag: &str) -> Option<Result<String, String>> {
        let (key, value) = flag.split_once('=').unwrap();
        Some(translate(&[catalogue::lock(library).unwrap()], key, value)?.map(|it| it.join(" ")))
    }

    #[test]
    fn a_library_s_spelling_becomes_a_parameter() {
        for (library, flag, expected) in [
            ("shedlock-jdbc", "lockAtMostFor=PT10M", "lease=PT10M"),
            ("shedlock-jdbc@mysql", "lock-at-least-for=30000", "lock_at_least=30s"),
            ("shedlock-redis", "lockAtMostFor=\"1d\"", "lease=24h"),
            ("redisson", "setLockWatchdogTimeout=600000", "lease=10min"),
            ("redisson", "leaseTime=5s", "lease=5s renew=off"),
            ("redis-py", "Lock.timeout=1.5", "lease=1.5s"),
            ("client-go", "leader-elect-lease-duration=15s", "lease=15s"),
            ("client-go", "ReleaseOnCancel=true", "on_sigterm=release"),
            ("client-go", "leaseDurationSeconds=137", "lease=137s"),
            ("redsync", "expiry=8s", "lease=8s"),
            ("distributedlock-redis", "Expiry=00:01:30", "lease=90s"),
            ("distributedlock-redis", "Expiry=1.00:00:00", "lease=24h"),
            ("distributedlock-redis", "Expiry=00:10", "lease=10min"),
            ("redis-py", "timeout=5", "lease=5s"),
        ] {
            assert_eq!(translated(library, flag), Some(Ok(expected.to_owned())), "{flag}");
            expected.split(' ').for_each(|it| Design::defaults().set(it).unwrap());
        }
    }

    #[test]
    fn a_number_whose_unit_the_library_does_not_fix_is_refused() {
        assert!(
            translated("dynamodb-lock-client", "leaseDuration=10")
                .unwrap()
                .unwrap_err()
                .contains("needs a unit")
        );
    }

    #[test]
    fn a_value_that_stands_for_none_is_explained() {
        assert!(
            translated("redis-py", "timeout=None").unwrap().unwrap_err().ends_with("redis-py-no-timeout")
        );
        assert!(translated("redisson", "leaseTime=-1").unwrap().unwrap_err().ends_with("leave it out"));
    }

    #[test]
    fn a_setting_that_is_not_modelled_is_refused_with_what_to_do() {
        assert!(
            translated("shedlock-jdbc", "cron=0 0 * * * *").unwrap().unwrap_err().ends_with("tick_every=1h")
        );
        assert!(
            translated("redsync", "tries=1").unwrap().unwrap_err().starts_with("WithTries is not modelled")
        );
    }

    #[test]
    fn another_library_s_name_and_a_parameter_are_left_alone() {
        assert_eq!(translated("redisson", "lockAtMostFor=10s"), None);
        assert_eq!(translated("redis-py", "timeout=10s"), None);
    }

    #[test]
    fn every_name_sets_a_parameter_of_its_library() {
        for library in catalogue::placed_libraries() {
            assert!(own_name(&library.lock, "lease").is_some(), "{}", library.lock.name);
            for own in library.lock.own_names() {
                let is_set = known(own.parameter).is_some_and(|it| it.is_set_by(library.lock.family));
                assert_ne!(is_set, matches!(own.notation, Notation::Unmodelled(_)), "{own:?}");
                assert!(known(own.name).is_none(), "{own:?}");
            }
        }
    }
}
