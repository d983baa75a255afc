//! Keeps a file's custom parameter when a later version predefines one of the same name.
//!
//! Suppose that a file declares `x` under `[parameters]` and uses `"$x"` in a fault, and that a later version adds a
//! setting `x`. The file's value must not start to configure the lock, so before the text is parsed, `x` becomes
//! `custom-x`. A fault must refer to every custom parameter, which distinguishes it from the predefined one.

use std::borrow::Cow;
use std::slice;

use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::definition::keys;
use crate::definition::keys::per_lock::{FOR_LOCK, SETUPS};
use crate::definition::lock_names::locks_named;
use crate::definition::parameters::{DEPLOYMENT, Parameters, builtin};

/// The predefined parameters of release 0d65a3e, to which a fault has been able to refer since. This list never changes.
const RELEASED: &str = "\
    amount attempts balance chubby_lock_delay clients clock_offset consul_check_fails_after consul_fsync \
    consul_lock_delay consul_servers drift_ppm etcd_batch etcd_fsync etcd_servers etcd_version \
    etcd_without_keepalive fsync give_up_after jobs kubernetes_fsync latency lease limit lock_at_least \
    patroni_synchronous_mode patroni_ttl patroni_watchdog pgbouncer_pool_mode postgres_fsync \
    postgres_idle_timeout postgres_keepalives_idle postgres_synchronous_commit postgres_user_timeout \
    redis_fsync redis_loading redis_maxmemory redis_min_replicas redis_persistence redis_replica_lag \
    redis_turnover redis_version redlock_servers redlock_timeout renewals restart retry retry_writes \
    sentinel_down_after sentinel_failover_timeout tick_every timeout work zookeeper_fsync \
    zookeeper_servers";
/// The families of the releases whose files may use the name of a newer family's setting. This list never changes.
const RELEASED_FAMILIES: &str = "\
    redis redis-sentinel redlock etcd etcd-jepsen zookeeper consul chubby kubernetes postgres postgres-patroni none";

/// The prefix of a renamed custom parameter.
const PREFIX: &str = "custom-";

/// Prefixes the name of each such custom parameter, in its definition and in all references.
pub(super) fn rename_collisions(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    // Only built-in names can collide: the setting of a custom lock had its name when the file was written.
    for name in builtin().map(|known| known.name).filter(|name| was_free(name)) {
        let Some(defined_at) = custom_definition(&text, name) else { continue };
        let mut positions: Vec<usize> =
            ['$', '{'].iter().flat_map(|sigil| references(&text, *sigil, name)).collect();
        positions.push(defined_at);
        positions.sort_unstable();
        positions.dedup();
        // Back to front, so that earlier positions stay valid.
        for at in positions.into_iter().rev() {
            text.to_mut().insert_str(at, PREFIX);
        }
    }
    text
}

/// Returns the name of the parameter that `--set name=…` addresses.
pub(crate) fn current_name<'a>(parameters: &Parameters, name: &'a str) -> Cow<'a, str> {
    let renamed = format!("{PREFIX}{name}");
    if was_free(name) && parameters.get(&renamed).is_some() { renamed.into() } else { name.into() }
}

/// Returns `true` if a value for the predefined parameter `name` could turn it into a custom one.
pub(super) fn may_rename(text: &str, name: &str) -> bool {
    was_free(name) && builtin().any(|known| known.name == name) && !references(text, '$', name).is_empty()
}

/// Returns `true` if the release did not predefine `name`, so that a file may use it for a custom parameter.
fn was_free(name: &str) -> bool {
    RELEASED.split(' ').all(|released| released != name)
}

/// Returns the position of `name` under `[parameters]`, if a fault refers to it and the file can be an older one.
fn custom_definition(text: &str, name: &str) -> Option<usize> {
    // This test of the text spares most files the parsing.
    if references(text, '$', name).is_empty() {
        return None;
    }
    let file = DeTable::parse(text).ok()?.into_inner();
    if !refers_to(file.get(keys::FAULTS.name)?.get_ref(), name) {
        return None;
    }
    let (key, _) = file.get(keys::PARAMETERS.name)?.get_ref().as_table()?.get_key_value(name)?;
    // The span of a quoted key includes its quotes.
    let position = key.span().start + text[key.span()].find(name)?;
    (!means_recent_setting(&file, name)).then_some(position)
}

/// Returns `true` if `name` is a setting only of families that are newer than the release, and the file selects such
/// a family or a deployment. No release could read that file, so it means the setting.
fn means_recent_setting(file: &DeTable<'_>, name: &str) -> bool {
    let declares = |lock: &&LockInfo| lock.family.settings.iter().any(|setting| setting.name == name);
    let is_recent = |lock: &LockInfo| {
        catalogue::is_built_in(lock.family)
            && RELEASED_FAMILIES.split(' ').all(|name| name != lock.family.name)
    };
    let owners: Vec<_> = catalogue::built_in_locks().filter(declares).collect();
    if owners.is_empty() || !owners.into_iter().all(is_recent) {
        return false;
    }
    let setups = items(file.get(SETUPS.name)).filter_map(DeValue::as_table);
    let lists = setups.map(|setup| setup.get(FOR_LOCK.name)).chain([file.get(keys::LOCKS.name)]);
    let mut locks = lists.flat_map(items).filter_map(DeValue::as_str).flat_map(locks_named);
    // A custom parameter is a number, whereas the choice of a deployment is a word.
    let deployment =
        file.get(keys::PARAMETERS.name).and_then(|parameters| parameters.get_ref().get(DEPLOYMENT));
    let is_word = |text: &str| text.starts_with(char::is_alphabetic);
    locks.any(is_recent) || deployment.and_then(|value| value.get_ref().as_str()).is_some_and(is_word)
}

/// Returns the items of a list, or else the value itself.
fn items<'v, 't>(value: Option<&'v Spanned<DeValue<'t>>>) -> impl Iterator<Item = &'v DeValue<'t>> {
    let all = value.map(|value| match value.get_ref().as_array() {
        Some(list) => &list[..],
        None => slice::from_ref(value),
    });
    all.into_iter().flatten().map(Spanned::get_ref)
}

/// Returns `true` if a string anywhere in `value` contains `$name`.
fn refers_to(value: &DeValue<'_>, name: &str) -> bool {
    match value {
        DeValue::String(text) => !references(text, '$', name).is_empty(),
        DeValue::Array(items) => items.iter().any(|element| refers_to(element.get_ref(), name)),
        DeValue::Table(table) => table.values().any(|value| refers_to(value.get_ref(), name)),
        _ => false,
    }
}

/// Returns the positions at which the whole word `name` follows `sigil`.
pub(super) fn references(text: &str, sigil: char, name: &str) -> Vec<usize> {
    let continues =
        |at: usize| text[at + name.len()..].starts_with(|c: char| c.is_alphanumeric() || "_-".contains(c));
    text.match_indices(name)
        .map(|(at, _)| at)
        .filter(|at| text[..*at].ends_with(sigil) && !continues(*at))
        .collect()
}
