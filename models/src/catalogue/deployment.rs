//! Places a client on a deployment other than its own: `redisson` on `cluster` is the lock `redisson@cluster`.
//!
//! The pairs are derived from what each family declares in its [`Deployment`]. A pair has a name, like any other lock, so
//! that tables, saved runs and commands identify it without further parameters.

use std::sync::LazyLock;

use super::library::{Library, libraries};
use super::{LOCKS, lock, takeover};
use crate::client::lock::LockInfo;
use crate::client::profile::{Deployment, Profile, SEPARATOR};

/// Returns the deployments, in catalogue order.
pub fn deployments() -> Vec<&'static Deployment> {
    standards().map(|(deployment, ..)| deployment).collect()
}

/// Returns `client` on the named deployment, or `None` if it is not modelled there.
pub fn place(client: &'static LockInfo, deployment: &str) -> Option<&'static LockInfo> {
    let own = client.profile().deployment?;
    let (target, ..) = standards().find(|(known, ..)| known.name == deployment)?;
    let named = own.equivalents.iter().find(|(_, here)| *here == client.name).map(|(home, _)| *home);
    let origin = named.unwrap_or(client.client_name());
    let is_there = |candidate: &&LockInfo| candidate.profile().deployment == Some(target);
    Some(client)
        .filter(is_there)
        .or_else(|| lock(origin).filter(is_there))
        .or_else(|| lock(target.equivalent(origin).unwrap_or(&name(origin, target))).filter(is_there))
}

/// Returns the documented lock of the deployment on which a placed client runs. Returns any other lock unchanged.
pub fn standard_lock(placed: &LockInfo) -> &LockInfo {
    let is_placed = placed.client_name() != placed.name;
    let standard = standards().find(|(_, standard)| is_placed && standard.family == placed.family);
    standard.map_or(placed, |(_, lock)| lock)
}

/// Returns the derived lock or library with this name. If the pair has an entry of its own, returns that.
pub(super) fn find(name: &str) -> Option<&'static LockInfo> {
    let (client, deployment) = name.split_once(SEPARATOR)?;
    let mut locks = PLACED_LOCKS.iter().chain(PLACED_LIBRARIES.iter().map(|library| &library.lock));
    let known = locks.find(|lock| lock.name == name && !takeover::is_hidden(lock));
    known.or_else(|| {
        let client = lock(client)?;
        let (target, ..) = standards().find(|(candidate, ..)| candidate.name == deployment)?;
        let is_there = client.profile().deployment == Some(target);
        if is_there { Some(client) } else { lock(target.equivalent(client.name)?) }
    })
}

/// The locks on other deployments, for which the catalogue has no entry of their own.
static PLACED_LOCKS: LazyLock<Vec<LockInfo>> = LazyLock::new(derive_locks);
/// The same for the libraries.
pub(super) static PLACED_LIBRARIES: LazyLock<Vec<Library>> = LazyLock::new(derive_libraries);

/// Returns each deployment with the first lock that declares it, whose profile describes its servers.
fn standards() -> impl Iterator<Item = (&'static Deployment, &'static LockInfo)> {
    static ALL: LazyLock<Vec<(&Deployment, &LockInfo)>> = LazyLock::new(|| {
        let mut all =
            Vec::from_iter(LOCKS.iter().filter_map(|lock| Some((lock.profile().deployment?, lock))));
        all.dedup_by_key(|(deployment, _)| deployment.name);
        all
    });
    ALL.iter().copied()
}

fn name(client: &str, deployment: &Deployment) -> String {
    format!("{client}{SEPARATOR}{}", deployment.name)
}

/// Moves a client to the servers of `standard`. The texts and lists are leaked once, for a list that lives as long as the process.
fn moved(client: &LockInfo, (deployment, standard): (&Deployment, &LockInfo)) -> LockInfo {
    let (profile, servers) = (client.profile(), standard.profile());
    let name_here = |client| deployment.equivalent(client).unwrap_or_else(|| name(client, deployment).leak());
    let summary = format!("{}; on {}", client.summary, deployment.title).leak();
    let lock = LockInfo { name: name_here(client.name), family: standard.family, summary, ..*client };
    let corrected = profile.corrected.map(name_here);
    let failover_remedies = [profile.failover_remedies, servers.failover_remedies].concat().leak();
    lock.with_profile(Profile { corrected, failover_remedies, ..profile.on_servers_of(servers) })
}

fn derive_locks() -> Vec<LockInfo> {
    let placed = standards().flat_map(|target @ (deployment, _)| {
        let is_new = move |client: &&LockInfo| {
            Some(client.family.name) == deployment.clients_of && deployment.equivalent(client.name).is_none()
        };
        LOCKS.iter().filter(is_new).map(move |client| moved(client, target))
    });
    placed.collect()
}

fn derive_libraries() -> Vec<Library> {
    let place = |library: &Library, target: (&'static Deployment, _)| {
        let (deployment, _) = target;
        let derived_name = name(library.base.name, deployment);
        let base_name = deployment.equivalent(library.base.name).unwrap_or(&derived_name);
        let base = LOCKS.iter().chain(&*PLACED_LOCKS).find(|lock| lock.name == base_name)?;
        let lock = moved(&library.lock, target);
        let lock = lock.with_profile(Profile { base: Some(base), ..lock.profile() });
        // A measurement was made on the library's own deployment.
        Some(Library { lock, base, defaults: library.defaults.clone(), measured: None, ..*library })
    };
    let placed = standards().flat_map(|target @ (deployment, _)| {
        let unnamed =
            libraries().iter().filter(move |library| deployment.equivalent(library.lock.name).is_none());
        unnamed.filter_map(move |library| place(library, target))
    });
    placed.collect()
}
