//! Translates a library's own setting names and value spellings, such as `lockAtMostFor=PT10M`, into parameters.

mod literal;
mod value;

use fencepost_input::distinct::distinct;
use fencepost_input::nearest::did_you_mean;
use fencepost_input::quantity::{self, Kind};
use fencepost_input::source_code;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::catalogue::library::{Notation, OwnName};
use fencepost_models::catalogue::{Library, libraries};
use fencepost_models::client::lock::LockInfo;

use crate::definition::parameters::{KnownParameter, all_known, known};

pub use literal::as_literal;

/// The words that builders and command lines put before the name of a setting.
const PREFIXES: [&str; 4] = ["with", "set", "leaderelect", "leaderelection"];

/// The values with which code leaves a setting unset.
const UNSET_VALUES: [&str; 4] = ["none", "null", "nil", "-1"];

/// Returns the `key=value` overrides that a library's setting stands for, or `None` if no lock has one of this name.
///
/// # Errors
/// A message, if the value is not one that the setting takes, or if the libraries disagree on its meaning.
pub fn translate(locks: &[&'static LockInfo], key: &str, value: &str) -> Option<Result<Vec<String>, String>> {
    // The value may have been pasted from source code, with its quotes and the end of its statement.
    let value = value.trim().trim_end_matches([',', ';']).trim_matches(['"', '\'']);
    // A parameter of the same name takes precedence, with every value that it accepts.
    if known(key).is_some() && quantity::parse(Kind::Duration, value).is_ok() {
        return None;
    }
    let mut readings = Vec::new();
    for (lock, own) in settings_named(locks, key) {
        match overrides_for(lock, own, key, value) {
            Ok(flags) => readings.push(flags),
            Err(message) => return Some(Err(message)),
        }
    }
    match distinct(readings).as_slice() {
        // No library has this name. Fencepost's own parameters accept source code too, but not a number without a unit.
        [] => {
            known(key).filter(|parameter| parameter.kind == Kind::Duration)?;
            let span = source_code::duration(value, None).ok()?;
            Some(Ok(vec![format!("{key}={}", span.written(Kind::Duration))]))
        }
        [flags] => Some(Ok(flags.clone())),
        [first, second, ..] => Some(Err(format!(
            "the libraries read this differently, as {} and as {}\nset the one that you mean instead",
            first[0], second[0]
        ))),
    }
}

/// Returns the overrides that one lock's setting stands for: that of its parameter, and then any that it implies.
fn overrides_for(lock: &LockInfo, own: &OwnName, key: &str, value: &str) -> Result<Vec<String>, String> {
    let is_modelled = !matches!(own.notation, Notation::Unmodelled(_));
    if is_modelled && UNSET_VALUES.contains(&&*value.to_lowercase()) {
        return Err(how_to_unset(lock, own, key));
    }
    let flag = format!("{}={}", own.parameter, value::converted(own, key, value)?);
    let implied = own.implies.map(|(name, value)| format!("{name}={value}"));
    Ok(Vec::from_iter([flag].into_iter().chain(implied)))
}

/// Returns `true` if `key` names a library's default, such as `defaultLockAtMostFor`, and one of `keys` replaces it.
pub fn is_overridden(locks: &[&'static LockInfo], key: &str, keys: &[&str]) -> bool {
    let setting = |key: &str| settings_named(locks, key).next().map(|(_, own)| own);
    let Some(default) = setting(key).filter(|own| own.is_fallback) else { return false };
    let replaces = |own: &OwnName| own.parameter == default.parameter && !own.is_fallback;
    keys.iter().any(|other| *other == default.parameter || setting(other).is_some_and(replaces))
}

/// Returns the setting that `key` names in each lock that has one.
fn settings_named<'a>(
    locks: &'a [&'static LockInfo],
    key: &'a str,
) -> impl Iterator<Item = (&'static LockInfo, &'static OwnName)> + 'a {
    // A setting whose name is also a parameter's is listed with its class.
    let is_named = move |own: &&OwnName| match known(key) {
        None => is_spelling_of(key, own.name),
        Some(_) => own.name.rsplit_once('.').is_some_and(|(_, member)| member == key),
    };
    locks.iter().filter_map(move |lock| Some((*lock, lock.own_names().iter().find(is_named)?)))
}

/// Returns the error for one of the [`UNSET_VALUES`]. For a lease, it names the variant of the library that has none.
fn how_to_unset(lock: &LockInfo, own: &OwnName, key: &str) -> String {
    let is_sibling = |library: &&Library| Library::of(lock).is_some_and(|own| own.source == library.source);
    let endless = libraries().iter().filter(is_sibling).find(|library| !has_lease(&library.lock));
    match endless.filter(|_| own.parameter == "lease") {
        Some(library) => format!(
            "a lock without {key} never expires: leave it out, and select the library {}",
            library.lock.name
        ),
        None => format!("this value means that {key} is not set: leave it out"),
    }
}

/// Returns `true` if `key` spells `name`. Case, separators and [`PREFIXES`] are ignored, so that one name serves code,
/// YAML and flags.
fn is_spelling_of(key: &str, name: &str) -> bool {
    let forms = |text: &str| {
        let folded = text.to_lowercase().replace(['-', '_', '.'], "");
        let unprefixed = PREFIXES.iter().filter_map(|prefix| folded.strip_prefix(prefix));
        Vec::from_iter(unprefixed.chain([&*folded]).map(str::to_owned))
    };
    forms(key).iter().any(|form| forms(name).contains(form))
}

/// Returns the name that a lock's users know a parameter by.
pub fn own_name(lock: &LockInfo, parameter: &str) -> Option<&'static str> {
    lock.own_names().iter().find(|own| own.parameter == parameter).map(|own| own.name)
}

/// Returns the reply to an unknown name: the nearest one, and the few that most designs with these locks set.
pub fn settings_for(locks: &[&'static LockInfo], unknown: &str) -> String {
    let usual = distinct(locks.iter().flat_map(|lock| usual_settings(lock)));
    let applies =
        |parameter: &&'static KnownParameter| locks.iter().any(|lock| parameter.is_set_by(lock.family));
    let all = all_known().into_iter().filter(applies).map(|parameter| parameter.name);
    let nearest = did_you_mean(unknown, usual.iter().copied().chain(all))
        .map(|suggestion| suggestion + "\n")
        .unwrap_or_default();
    format!("{nearest}the usual settings are {}\n`fencepost list parameters` shows all", usual.join(", "))
}

/// Returns the settings that most designs with this lock set, by the library's own names where it has any.
fn usual_settings(lock: &'static LockInfo) -> Vec<&'static str> {
    let mut names = Vec::new();
    for own in lock.own_names() {
        // A name such as `fixedRateString` only repeats `fixedRate`.
        if matches!(own.notation, Notation::Unmodelled(_)) || own.name.ends_with("String") {
            continue;
        }
        names.push(match own.parameter {
            // The ways to schedule a job set one parameter, but are not synonyms.
            "tick_every" => own.name,
            parameter => own_name(lock, parameter).unwrap_or(own.name),
        });
    }
    let general = has_lease(lock).then_some("lease").into_iter().chain(["work", "clients"]);
    let is_decisive = |name: &&str| {
        lock.profile().decisive_settings.contains(name) || lock.profile().expiry_setting == Some(name)
    };
    let of_server = lock.family.settings.iter().map(|setting| setting.name).filter(is_decisive);
    names.extend(general.chain(of_server).filter(|parameter| own_name(lock, parameter).is_none()));
    names
}

#[cfg(test)]
mod tests {
    use fencepost_input::quantity::{SECOND, Span};
    use fencepost_models::catalogue;

    use super::*;
    use crate::design::Design;

    fn translated(library: &str, flag: &str) -> Option<Result<String, String>> {
        let (key, value) = flag.split_once('=').unwrap();
        Some(translate(&[catalogue::lock(library).unwrap()], key, value)?.map(|flags| flags.join(" ")))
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
            ("redis-py", "timeout=5 * 60", "lease=5min"),
            ("redisson", "timeout=3000", "request_timeout=3s"),
            ("redisson", "leaseTime=10, TimeUnit.MINUTES", "lease=10min renew=off"),
            ("client-go", "LeaseDuration=15 * time.Second,", "lease=15s"),
            ("spring-jdbc", "expireAfter=Duration.ofSeconds(30)", "lease=30s"),
            ("spring-jdbc", "work=55*time.Second", "work=55s"),
            ("spring-jdbc", "timeToLive=60000", "lease=1min"),
            ("spring-redis", "idleBetweenTries=50ms", "retry=50ms"),
            ("etcd-concurrency", "ttl=10", "lease=10s"),
            ("shedlock-jdbc", "fixedRate=3600000", "tick_every=1h schedule=fixed-rate"),
            ("shedlock-jdbc", "fixedDelayString=\"PT5M\"", "tick_every=PT5M schedule=fixed-delay"),
            ("shedlock-jdbc", "cron=\"0 */15 * * * *\"", "tick_every=15min schedule=cron"),
        ] {
            assert_eq!(translated(library, flag), Some(Ok(expected.to_owned())), "{flag}");
            expected.split(' ').for_each(|flag| Design::defaults().set(flag).unwrap());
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
            translated("shedlock-jdbc", "timeUnit=MINUTES").unwrap().unwrap_err().ends_with("such as 5min")
        );
        assert!(translated("redsync", "tries=1").unwrap().unwrap_err().starts_with("tries is not modelled"));
    }

    #[test]
    fn a_refusal_has_its_cause_and_the_name_as_it_was_typed() {
        for (library, flag, cause) in [
            ("shedlock-jdbc", "lock-at-most-for=0", "`lock-at-most-for` is at least"),
            ("shedlock-jdbc", "lockAtMostFor=${lock.max:PT5M}", "lockAtMostFor is a placeholder"),
            ("shedlock-jdbc", "lockAtMostFor=10 minutes", "write `10min`"),
            ("redsync", "expiry=8", "expiry needs a unit"),
            ("redsync", "expiry=ttl * time.Second", "cannot evaluate `ttl`"),
            ("redlock-gem", "ttl=5.minutes", "ttl takes milliseconds, but this counts in units of 1s"),
        ] {
            let message = translated(library, flag).unwrap().unwrap_err();
            assert!(message.contains(cause), "{flag}: {message}");
        }
    }

    #[test]
    fn a_number_that_two_libraries_read_differently_is_refused() {
        let locks = ["jetcd", "redlock-py"].map(|name| catalogue::lock(name).unwrap());
        assert!(
            translate(&locks, "ttl", "30").unwrap().unwrap_err().contains("as lease=30s and as lease=30ms")
        );
        assert_eq!(translate(&locks, "ttl", "30s"), Some(Ok(vec!["lease=30s".to_owned()])));
    }

    #[test]
    fn every_value_that_advice_prints_reads_back() {
        for library in libraries() {
            for own in library.lock.own_names() {
                let Notation::Duration(literal) = own.notation else { continue };
                // A lock-delay is at most a minute.
                let seconds = if own.parameter.ends_with("lock_delay") { 45 } else { 90 };
                let printed = as_literal(literal, Span::exactly(seconds * SECOND)).replace(" with", ",");
                let flags = translate(&[&library.lock], own.name, &printed).unwrap().unwrap();
                assert_eq!(flags[0], format!("{}={seconds}s", own.parameter), "{}={printed}", own.name);
            }
        }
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
                let is_set =
                    known(own.parameter).is_some_and(|parameter| parameter.is_set_by(library.lock.family));
                assert_ne!(is_set, matches!(own.notation, Notation::Unmodelled(_)), "{own:?}");
                assert!(known(own.name).is_none(), "{own:?}");
            }
        }
    }
}
