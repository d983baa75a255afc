//! Looks up the profile of a lock. Runs do that often and in parallel, so it never blocks.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::deployment::{Derived, derived};
use super::{built_in, custom, libraries, takeover};
use crate::client::lock::LockInfo;
use crate::client::profile::{HasProfile, Profile};

/// The built-in locks and the libraries. A library can equal its base lock, and then comes after it.
static BY_NAME: LazyLock<BTreeMap<&str, Vec<(LockInfo, Profile)>>> = LazyLock::new(|| {
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    let libraries = libraries().iter().map(|library| (&library.lock, library.profile));
    for (lock, profile) in built_in().chain(libraries).chain(derived().map(Derived::entry)) {
        by_name.entry(lock.name).or_default().push((*lock, profile));
    }
    by_name
});

impl HasProfile for LockInfo {
    fn declared_profile(&self) -> Profile {
        // A custom family can have the name of a built-in one.
        let is_namesake = |(lock, _): &&(LockInfo, Profile)| {
            lock.name == self.name && takeover::is_alike(lock.family, self.family)
        };
        let listed = BY_NAME.get(self.name).into_iter().flatten();
        let exact = listed.clone().rfind(|(lock, _)| lock == self);
        let found = exact.or_else(|| listed.chain(custom::installed()).find(is_namesake));
        found.map_or_else(|| Profile::assumed(self), |(_, profile)| *profile)
    }
}
