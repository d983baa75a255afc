//! The subject of a review: a lock, the storage that it protects, a fence, a workload and their settings.

pub mod contract;
mod file;
pub mod load;
pub mod outage;
pub mod proof;
pub mod question;
pub mod request;
pub mod storage;

use fencepost_checker::history::RetryPolicy;
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::catalogue::behaviour::{JOB_GAP, Mistake, RENEW_EVERY, has_lease};
use fencepost_models::catalogue::{self, advice, is_addressable};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::client::profile::{Lifetime, Profile};
use fencepost_models::harness::advice::Hazard;
use fencepost_models::harness::behaviour::DATA;
use fencepost_models::workload::Pace;
use fencepost_reports::storage::Storage;

use crate::definition::parameters::{Origin, Parameter, Parameters};
use crate::definition::scenario::{Row, Scenario};
use crate::definition::unused::why_unused;
use contract::Contract;
use storage::StorageServers;

/// A lock as a team uses it. Parameters that are not set have the defaults of the lock or library.
#[derive(Clone, Debug)]
pub struct Design {
    /// The lock, the fence and the workload.
    pub row: Row,
    /// A scenario without faults, whose overrides are the team's settings.
    pub scenario: Scenario,
    /// The storage, if the team has named it.
    pub(crate) storage: Option<Storage>,
    /// Whether the team has stated that the data is not on the lock's servers.
    pub(crate) is_separate: bool,
    /// The longest acceptable outage, or `None` if the team accepts any.
    pub(crate) max_outage_ns: Option<u64>,
    /// Whether that limit leaves out the permanent loss of a lock's only server.
    pub accepts_server_loss: bool,
    /// The promise that the team needs from the lock.
    pub contract: Contract,
    /// The storage's own servers, if the team has described them and they do not hold the lock.
    pub(crate) storage_servers: Option<StorageServers>,
    /// Whether the team runs the lock's servers anyway, so that they cost nothing.
    pub servers_exist: bool,
    /// Whether the design is one of several options, which a review ranks.
    pub is_option: bool,
    /// The number of runs of each test.
    pub seeds: u64,
    /// The title of the design's file, if it has one.
    pub(crate) title: Option<String>,
    /// The name of the option, if it has one.
    pub(crate) option: Option<String>,
    /// The path of the design file, if there is one.
    pub(crate) file: Option<String>,
}

/// The scripted tests of a design.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Test {
    /// There is no fault.
    Calm,
    /// The holder pauses.
    Pause,
    /// A clock steps.
    ClockStep,
    /// A lock server is replaced, or else restarts.
    Failover,
    /// A lock server loses power, and with it the writes that it has not synced.
    PowerLoss,
}

impl Test {
    /// The tests with a fault, in display order.
    pub const FAULTS: [Test; 4] = [Test::Pause, Test::ClockStep, Test::Failover, Test::PowerLoss];

    /// Returns the name of the built-in scenario from which the test starts.
    pub const fn name(self) -> &'static str {
        match self {
            Test::Calm => "calm",
            Test::Pause => "gc-pause",
            Test::ClockStep => "clock-step",
            Test::Failover => "failover",
            Test::PowerLoss => "lost-fsync",
        }
    }
}

impl Design {
    /// Returns the name that the team gave the design, or else the path of its file or the name of its lock.
    pub fn name(&self) -> &str {
        self.given_name().or(self.file()).unwrap_or(self.row.lock.name)
    }

    /// Returns the name of the option, if the design is one of a file's options.
    pub fn option_name(&self) -> Option<&str> {
        self.option.as_deref()
    }

    /// Returns the name of the option, or else the title of the file.
    pub fn given_name(&self) -> Option<&str> {
        self.option_name().or(self.title())
    }

    /// Returns the title of the design's file.
    pub fn title(&self) -> Option<&str> {
        self.title.as_deref()
    }

    /// Makes the design an option of a comparison, under this name.
    #[must_use]
    pub fn as_option(self, name: String) -> Design {
        Design { option: Some(name), is_option: true, ..self }
    }

    /// Returns `true` if each waiter times the lease from its own first attempt.
    pub fn is_timed_by_waiters(&self) -> bool {
        self.scenario.run_config(self.row, 0).is_timed_by_waiters()
    }

    /// Returns the path of the file from which the design was read.
    pub fn file(&self) -> Option<&str> {
        self.file.as_deref()
    }

    /// Returns the lock, fence and workload.
    pub fn row(&self) -> Row {
        self.row
    }

    /// Returns the system that holds the data, if the team has named it or the lock implies it.
    pub fn storage(&self) -> Option<Storage> {
        let lock = self.row.lock;
        let is_on_lock_servers = lock.data != DataPlacement::Separate || self.sets_data("shared");
        self.storage.or(server_of(lock).filter(|_| is_on_lock_servers))
    }

    /// Returns `true` if the data is in the same kind of system as the lock, and may be on the same servers.
    pub fn may_share_servers(&self) -> bool {
        let lock = self.row.lock;
        !self.is_separate
            && !self.sets_data("separate")
            && lock.data == DataPlacement::Separate
            && self.storage().is_some_and(|storage| Some(storage) == server_of(lock))
    }

    /// Returns `true` if the runs put the data on the lock's servers, although the lock does not need it there.
    pub fn shares_servers(&self) -> bool {
        self.may_share_servers() && self.row.lock.profile().can_hold_data
    }

    /// Returns `true` if the team has chosen this value of [`DATA`].
    pub fn sets_data(&self, placement: &str) -> bool {
        self.parameters().get(DATA.name).is_some_and(|given| given.span.written(given.kind) == placement)
    }

    /// Returns `true` if the lock's servers hold the data, or may do so.
    pub fn holds_data(&self) -> bool {
        self.may_share_servers() || self.row.lock.data != DataPlacement::Separate
    }

    /// Returns the longest acceptable outage in nanoseconds, or `None` if the team accepts any.
    pub fn max_outage_ns(&self) -> Option<u64> {
        self.max_outage_ns
    }

    /// Returns the outage above which a measurement is too close to the limit to count as within it, in nanoseconds.
    ///
    /// The longest of a few runs is no bound. In 200 runs of a failover it was 3 % longer than in 20. The margin is
    /// a tenth of the limit.
    pub fn marginal_outage_ns(&self) -> Option<u64> {
        self.max_outage_ns.map(|max| max - max / 10)
    }

    /// Returns the effective parameters.
    pub fn parameters(&self) -> &Parameters {
        self.scenario.parameters_of(self.row.lock)
    }

    /// Describes the client's renewal, deadline check and token.
    pub fn behaviour(&self) -> [String; 3] {
        self.scenario.client_behaviour(self.row.lock)
    }

    /// Returns `true` if the team has set a parameter.
    pub fn sets(&self, name: &str) -> bool {
        overrides(&self.scenario).any(|given| given.name == name)
    }

    /// Returns the team's settings as `key=value`.
    pub fn settings(&self) -> Vec<String> {
        overrides(&self.scenario).map(|given| self.parameters().flag(&given.name)).collect()
    }

    /// Returns the settings of the design's runs: the team's with a load that tests need, the place of the data, and one
    /// that keeps long waits from slowing them.
    pub fn run_settings(&self) -> Vec<String> {
        let shared = (self.shares_servers() && !self.sets_data("shared")).then(|| "data=shared".to_owned());
        // Faults are tested under full contention, however rare conflicts are.
        let gap = self.parameters().flag(JOB_GAP.name);
        let own = overrides(&self.scenario).filter_map(|given| self.under_faults(&given.name));
        let own = own.filter(|flag| flag != "data=default" && *flag != gap);
        own.chain(shared).chain(self.scenario.idling_for(self.row).map(str::to_owned)).collect()
    }

    /// Returns the longest lease that the servers grant to this design, in nanoseconds.
    pub fn granted_lease_ns(&self) -> i64 {
        self.row.lock.granted_lease_ns(self.parameters().lease().high)
    }

    /// Returns `true` if clients mark the lock with an owner value that two of them could share. Some libraries
    /// generate one for each grant or session.
    pub(crate) fn can_share_identity(&self) -> bool {
        let (lock, owner) = (self.row.lock, self.scenario.run_config(self.row, 0).request_policy().owner);
        let is_generated = matches!(owner, OwnerScope::Grant | OwnerScope::Session | OwnerScope::Call);
        lock.family.settings.iter().any(|setting| setting.name == "owner_scope")
            && self.scenario.why_ignored(lock, "owner_scope").is_none()
            && !(is_generated && catalogue::Library::of(lock).is_some())
    }

    /// Returns `true` if each process counts the team's schedule from its own start.
    pub(crate) fn has_own_phases(&self) -> bool {
        self.scenario.run_config(self.row, 0).has_own_phases()
    }

    /// Returns `true` if the lock is a lease in a row of a SQL table.
    pub(crate) fn has_lease_row(&self) -> bool {
        let profile = self.row.lock.profile();
        profile.lifetime.has_lease() && profile.idle_setting.is_some()
    }

    /// Returns `true` if the lease can be dated by the application's open transaction. PostgreSQL's `now()` is the start of the
    /// transaction, while MySQL's clock goes on.
    pub(crate) fn can_read_old_clock(&self) -> bool {
        let lock = self.row.lock;
        self.has_lease_row()
            && server_of(lock) == Some(Storage::Postgres)
            && !lock.profile().has_own_transaction
    }

    /// Returns `true` if the safety of the data rests on tokens that increase.
    pub fn relies_on_tokens(&self) -> bool {
        self.row.fence.promise().has_bar() && self.row.lock.data != DataPlacement::WithLock
    }

    /// Returns `false` if the clients take no lock, so that overlaps are intended.
    pub fn has_lock(&self) -> bool {
        !self.row.lock.family.fault_targets.nodes.is_empty()
    }

    /// Returns the application's mistake, if it makes one.
    pub fn mistake(&self) -> Option<Mistake> {
        self.scenario.run_config(self.row, 0).mistake()
    }

    /// Returns `true` if the client renews its lease.
    pub fn renews(&self) -> bool {
        self.scenario.run_config(self.row, 0).renew_every().is_some()
    }

    /// Returns `true` if the client checks whether a write was applied before it computes that again.
    pub fn rereads_before_retry(&self) -> bool {
        self.scenario.run_config(self.row, 0).retry_writes == RetryPolicy::Recompute
            && self.row.workload.pace != Pace::Scheduled
    }

    /// Returns `true` if the runs do not depend on one of the servers' settings, given the others.
    pub fn ignores(&self, name: &str) -> bool {
        self.scenario.why_ignored(self.row.lock, name).is_some()
    }

    /// Returns `true` if the design's client works on, whatever happens to its lease.
    pub fn lacks_check(&self) -> bool {
        crate::definition::client::lacks_check(&self.scenario.run_config(self.row, 0))
    }
}

/// Returns the overridden parameters, which in a design's scenario are the team's settings.
pub(crate) fn overrides(scenario: &Scenario) -> impl Iterator<Item = &Parameter> {
    scenario.parameters.iter().filter(|parameter| parameter.origin == Origin::Override)
}

/// Returns the storage system on which a lock runs, if it is one.
pub fn server_of(lock: &LockInfo) -> Option<Storage> {
    Storage::ALL.iter().copied().find(|storage| lock.profile().storage == Some(storage.name()))
}

/// Returns a lock of the same kind that protects data in another system.
pub(crate) fn with_external_data(lock: &LockInfo) -> Option<&'static LockInfo> {
    catalogue::built_in_locks()
        .filter(|other| other.family == lock.family && other.data == DataPlacement::Separate)
        .find(|other| other.profile().lifetime == lock.profile().lifetime)
}

/// Returns the same kind of lock behind a connection pooler, if this one belongs to a session and has none.
pub fn behind_pooler(lock: &LockInfo) -> Option<&'static LockInfo> {
    let own = lock.profile();
    let is_exposed = own.lifetime == Lifetime::Connection && !own.has_pooler;
    let is_pooled = |profile: Profile| {
        profile.has_pooler && (profile.storage, profile.lifetime) == (own.storage, own.lifetime)
    };
    catalogue::built_in_locks().find(|other| is_exposed && is_pooled(other.profile()))
}

/// Returns the lock [behind a pooler](behind_pooler), if the named setting configures that pooler. To drop such a setting
/// would hide what breaks the lock.
pub(crate) fn pooled_by(name: &str, lock: &LockInfo) -> Option<&'static LockInfo> {
    advice::named(name)?.safe_values(Hazard::SharedSession).and_then(|_| behind_pooler(lock))
}

/// Returns why the runs of a row would not follow a setting, or `None` if they would. Beyond a [`refusal`], the workload
/// or the other settings can leave it without effect.
pub(crate) fn why_unsimulated(scenario: &Scenario, row: Row, setting: &Parameter) -> Option<String> {
    let name = &*setting.name;
    let of_renewals = || {
        let config = scenario.run_config(row, 0);
        let why = match config.renew_every() {
            None => "the client does not renew",
            Some(every) if every == config.settings.duration(&RENEW_EVERY) => "renew_every takes precedence",
            Some(_) => return None,
        };
        (name == "renewals").then(|| why.to_owned())
    };
    let of_servers = || {
        let why = scenario.why_ignored(row.lock, name)?;
        Some(match pooled_by(name, row.lock) {
            Some(pooled) => format!("{why}; behind a pooler, it is the lock {}", pooled.name),
            None => why,
        })
    };
    refusal(scenario, row, setting).or_else(of_servers).or_else(|| why_unused(name, row)).or_else(of_renewals)
}

/// Returns why a lock cannot have a setting, or `None` if it can.
pub(crate) fn refusal(scenario: &Scenario, row: Row, setting: &Parameter) -> Option<String> {
    if setting.name == "lease" && !has_lease(row.lock) {
        return Some("the lock has no lease".to_owned());
    }
    if row.lock.family.settings.iter().any(|own| own.name == setting.name && is_addressable(own)) {
        return None;
    }
    let unsupported = scenario.unsupported(&scenario.run_config(row, 0));
    let unsupported = unsupported.into_iter().find(|(name, _)| *name == setting.name);
    let known = setting.known()?;
    let Some(owners) = known.belongs_to() else { return unsupported.map(|(_, why)| why.to_owned()) };
    // The setting is another family's, to which a deployment may move this lock.
    let has_setting = |deployment: &&str| {
        catalogue::place(row.lock, deployment).is_some_and(|placed| known.is_set_by(placed.family))
    };
    let deployment = catalogue::deployments().into_iter().map(|deployment| deployment.name).find(has_setting);
    let hint = deployment.map(|name| format!("; it needs deployment={name}")).unwrap_or_default();
    Some(owners + &hint)
}
