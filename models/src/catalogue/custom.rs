//! Validation and registration of locks defined outside this crate.

use std::sync::{Mutex, OnceLock, PoisonError};
use std::{error, fmt, iter, ptr};

use super::behaviour;
use super::takeover::{self, Takeover};
use crate::base::setting::{Setting, SettingKind};
use crate::client::lock::{Family, LockInfo};
use crate::client::profile::Profile;

/// `raft` is an alias on the command line, `default` is a key of the `seeds` table, `none` is the baseline of every
/// comparison, and `redis` is the default lock.
const RESERVED_NAMES: &[&str] = &["raft", "default", "none", "redis"];

/// The parameters of every run whose names would otherwise be valid for a setting.
const RESERVED_SETTINGS: &[&str] =
    &["clock_offset", "drift_ppm", "give_up_after", "lock_at_least", "retry_writes", "tick_every"];

/// The locks of one call to [`Catalogue::install`], in a list that grows without blocking its readers.
struct Installation {
    locks: Vec<LockInfo>,
    /// The effect of these locks and of all earlier ones.
    takeover: OnceLock<Takeover>,
    next: OnceLock<Box<Installation>>,
}

impl Installation {
    const fn of(locks: Vec<LockInfo>) -> Self {
        Installation { locks, takeover: OnceLock::new(), next: OnceLock::new() }
    }
}

fn installations() -> impl Iterator<Item = &'static Installation> {
    static HEAD: Installation = Installation::of(Vec::new());
    iter::successors(Some(&HEAD), |installation| installation.next.get().map(Box::as_ref))
}

/// Returns the locks that programs have installed, in that order.
pub fn installed_locks() -> impl Iterator<Item = &'static LockInfo> {
    installations().flat_map(|installation| &installation.locks)
}

pub(super) fn takeover() -> &'static Takeover {
    let latest = installations().last().expect("the list has a head");
    latest.takeover.get_or_init(|| Takeover::by(&Vec::from_iter(installed_locks())))
}

/// The built-in locks, plus custom locks to be installed.
#[derive(Clone, Debug)]
#[must_use = "call `install` to make the locks available"]
pub struct Catalogue {
    custom: Vec<LockInfo>,
}

impl Catalogue {
    /// Creates a catalogue of the built-in locks only.
    pub fn builtin() -> Self {
        Catalogue { custom: Vec::new() }
    }

    /// Adds a lock. Custom locks may share a family, and families may share an identical setting.
    ///
    /// Its names hide those of a built-in lock, family or setting.
    ///
    /// # Errors
    /// Fails if the name of the lock, its family or a setting is malformed, reserved or already used in this
    /// catalogue, or if a setting has an invalid range.
    pub fn with(self, lock: LockInfo) -> Result<Self, CatalogueError> {
        self.with_profile(lock, Profile::assumed(&lock))
    }

    /// Adds a lock like [`with`](Self::with), and declares its properties. Without a profile, a lock is taken to be a
    /// lease on one server, which has a renewal operation only if its client renews.
    ///
    /// # Errors
    /// Fails where `with` does, or if the renewal interval is not a fraction between 0 and 1.
    pub fn with_profile(mut self, lock: LockInfo, profile: Profile) -> Result<Self, CatalogueError> {
        validate(&lock)?;
        let is_fraction = profile.renewal_interval.is_none_or(|(part, whole)| 0 < part && part < whole);
        ensure(is_fraction, "lock", lock.name, "the renewal interval must be a fraction between 0 and 1")?;
        self.custom.iter().try_for_each(|other| check_conflicts(&lock, other))?;
        // Built-in services select their client by the name of the lock, so they cannot run other locks.
        let is_custom = !takeover::is_built_in(lock.family);
        ensure(is_custom, "family", lock.family.name, "the name belongs to a built-in family")?;
        self.custom.push(lock.with_profile(profile));
        Ok(self)
    }

    /// Adds the custom locks to the process-wide registry that [`locks`](super::locks) reads.
    ///
    /// Any thread may call this. Installing a lock again has no effect, and locks are never removed. If
    /// several *crates* install the same lock, define it as a `static`: each crate may get its own copy of
    /// the code behind a `const`, and the copies count as different locks.
    ///
    /// # Errors
    /// Fails, and installs nothing, if a lock conflicts with a different one that was installed earlier.
    pub fn install(mut self) -> Result<(), CatalogueError> {
        static INSTALLING: Mutex<()> = Mutex::new(());
        let _installing = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
        self.custom.retain(|lock| {
            let is_same = |other: &LockInfo| other == lock && is_identical(other.family, lock.family);
            !installed_locks().any(|other| is_same(other) && other.profile == lock.profile)
        });
        for lock in &self.custom {
            installed_locks().try_for_each(|other| check_conflicts(lock, other))?;
        }
        if let Some(last) = installations().last().filter(|_| !self.custom.is_empty()) {
            last.next.get_or_init(|| Box::new(Installation::of(self.custom)));
        }
        Ok(())
    }
}

/// The reason why a lock cannot be registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CatalogueError {
    kind: &'static str,
    name: &'static str,
    reason: &'static str,
}

impl fmt::Display for CatalogueError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot register {} `{}`: {}", self.kind, self.name, self.reason)
    }
}

impl error::Error for CatalogueError {}

fn ensure(
    holds: bool,
    kind: &'static str,
    name: &'static str,
    reason: &'static str,
) -> Result<(), CatalogueError> {
    if holds { Ok(()) } else { Err(CatalogueError { kind, name, reason }) }
}

fn validate(lock: &LockInfo) -> Result<(), CatalogueError> {
    for (kind, name) in [("lock", lock.name), ("family", lock.family.name)] {
        let rule = "use lowercase letters and digits joined by `-` or `.`, starting with a letter";
        ensure(is_well_formed(name, &['-', '.']), kind, name, rule)?;
        ensure(!RESERVED_NAMES.contains(&name), kind, name, "the name is reserved")?;
    }
    let settings = lock.family.settings;
    for (index, &Setting { name, kind, default, allowed, .. }) in settings.iter().enumerate() {
        let ensure = |holds, reason| ensure(holds, "setting", name, reason);
        // The prefix keeps settings apart from the parameters of scenarios, such as `lease` and `pause`.
        let rule = "use snake_case with the system as a prefix, as in `redis_fsync`";
        ensure(is_well_formed(name, &['_']) && name.contains('_'), rule)?;
        let is_shared = behaviour::SETTINGS.iter().any(|shared| shared.name == name);
        ensure(!is_shared && !RESERVED_SETTINGS.contains(&name), "the name is reserved")?;
        ensure(settings[..index].iter().all(|other| other.name != name), "it is declared twice")?;
        let max = match kind {
            SettingKind::Choice(words) => words.len() as i64 - 1,
            SettingKind::Duration | SettingKind::Count => i64::MAX,
        };
        ensure([0, allowed.0, allowed.1, max].is_sorted(), "the allowed range is empty or out of bounds")?;
        ensure(
            [allowed.0, default.0, default.1, allowed.1].is_sorted(),
            "the default is outside the allowed range",
        )?;
    }
    Ok(())
}

fn is_well_formed(name: &str, separators: &[char]) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9'));
    name.starts_with(|c: char| c.is_ascii_lowercase()) && name.split(separators).all(is_word)
}

fn check_conflicts(lock: &LockInfo, other: &LockInfo) -> Result<(), CatalogueError> {
    let family = lock.family;
    ensure(lock.name != other.name, "lock", lock.name, "another lock already has this name")?;
    if family.name == other.family.name {
        return ensure(
            is_identical(family, other.family),
            "family",
            family.name,
            "another family already has this name",
        );
    }
    // `--lock` accepts both lock names and family names.
    ensure(lock.name != other.family.name, "lock", lock.name, "another family already has this name")?;
    ensure(family.name != other.name, "family", family.name, "another lock already has this name")?;
    let keeps_its_name = |setting: &&Setting| !takeover::is_built_in_setting(setting);
    family.settings.iter().filter(keeps_its_name).try_for_each(|setting| {
        let mut others = other.family.settings.iter().filter(keeps_its_name);
        let agrees = others.all(|candidate| candidate.name != setting.name || candidate == setting);
        ensure(agrees, "setting", setting.name, "a different setting already has this name")
    })
}

/// Compares definitions, whereas `==` compares only names. Confusing two implementations would make a test
/// silently check the wrong lock.
fn is_identical(a: &Family, b: &Family) -> bool {
    takeover::is_alike(a, b) && ptr::fn_addr_eq(a.run, b.run)
}
