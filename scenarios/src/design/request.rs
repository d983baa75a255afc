//! Creates, validates and changes designs, and expresses them as command-line flags and as hunts.

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{Span, written_duration};
use fencepost_input::shell::quoted;
use fencepost_models::catalogue::behaviour::{MISTAKE, has_lease};
use fencepost_models::catalogue::{self, Library};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::harness::behaviour::DATA;
use fencepost_models::workload::{Harm, Pace, WORKLOADS, WorkloadInfo};
use fencepost_reports::storage::Storage;

use crate::definition::fence_names::fence_name;
use crate::definition::parameters::{DEPLOYMENT, Parameter, Parameters};
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::{RowFilter, Selection};
use crate::design::contract::Contract;
use crate::design::{Design, overrides, pooled_by, refusal, server_of, why_unsimulated, with_external_data};
use crate::experiment::{ExperimentError, SEEDS};
use crate::file::change::Change;
use crate::file::own_names::own_name;
use crate::output::command_line::lock_flag;

/// The renewals of a shorter lease take minutes to simulate.
const LEASE_MIN_NS: i64 = 100_000_000;
/// The durations that the tests and searches multiply, and their limit.
const CLIENT_TIMES: [&str; 6] = ["lease", "work", "retry", "latency", "timeout", "give_up_after"];
const TIME_MAX_NS: i64 = 24 * 3_600 * 1_000_000_000;

/// A function that returns why a row does not get a setting, or `None` if it does.
pub(super) type Objection = fn(&Scenario, Row, &Parameter) -> Option<String>;

impl Design {
    /// Returns the scenario to which the settings of a review are applied.
    pub fn defaults() -> Scenario {
        Scenario { name: "review".to_owned(), ..crate::experiment::defaults() }
    }

    /// Returns one design for each lock of `filter`, with the overrides of `scenario` that apply to that lock.
    ///
    /// # Errors
    /// Fails if a name is unknown, a lock or workload does not support the fence, or the runs of no lock would follow
    /// an override.
    pub fn select(scenario: &Scenario, filter: &RowFilter) -> Result<Vec<Design>, ExperimentError> {
        check_fences(filter).map_err(ExperimentError::Invalid)?;
        let designs = Design::select_unless(why_unsimulated, scenario, filter)?;
        designs.iter().try_for_each(Design::check_lease).map_err(ExperimentError::Invalid)?;
        Ok(designs)
    }

    /// Selects designs like [`Design::select`], but keeps a setting that the lock has and its runs do not follow. A
    /// diagnosis chooses its own workloads, and can name such a setting as a cause.
    pub fn select_for_diagnosis(
        scenario: &Scenario,
        filter: &RowFilter,
    ) -> Result<Vec<Design>, ExperimentError> {
        Design::select_unless(refusal, scenario, filter)
    }

    fn select_unless(
        objection: Objection,
        scenario: &Scenario,
        filter: &RowFilter,
    ) -> Result<Vec<Design>, ExperimentError> {
        let rows = rows_of(scenario, filter)?;
        check_testable(&scenario.parameters).map_err(|(_, why)| ExperimentError::Invalid(why))?;
        let options = Vec::from_iter(rows.iter().map(|(row, _)| (scenario, *row)));
        if let Some((why, _)) =
            overrides(scenario).find_map(|setting| refusals(objection, &options, &setting.name))
        {
            return Err(ExperimentError::Invalid(why));
        }
        rows.into_iter().map(|(row, _)| Design::new_unless(objection, scenario, row)).collect()
    }

    /// Creates a design with those overrides of `given` that the runs of the row follow.
    pub fn new(given: &Scenario, row: Row) -> Result<Design, ExperimentError> {
        Design::new_unless(why_unsimulated, given, row)
    }

    fn new_unless(objection: Objection, given: &Scenario, row: Row) -> Result<Design, ExperimentError> {
        let mut scenario = Design::defaults();
        // The name of the row's lock includes its deployment.
        for setting in overrides(given)
            .filter(|setting| setting.name != DEPLOYMENT && objection(given, row, setting).is_none())
        {
            scenario.set(&given.parameters.flag(&setting.name))?;
        }
        Ok(Design {
            row,
            scenario,
            storage: None,
            is_separate: false,
            max_outage_ns: None,
            accepts_server_loss: false,
            contract: Contract::default(),
            storage_servers: None,
            servers_exist: false,
            is_option: false,
            seeds: SEEDS,
            title: None,
            option: None,
            file: None,
        })
    }

    /// Fails if the real servers reject the lease, in place of which the runs would use another.
    pub(crate) fn check_lease(&self) -> Result<(), String> {
        let (lock, lease) = (self.row.lock, self.parameters().lease());
        let mut limits_ns = [lease.low, lease.high].into_iter().filter_map(|asked_ns| {
            Some(lock.granted_lease_ns(asked_ns)).filter(|granted_ns| *granted_ns != asked_ns)
        });
        let Some(limit_ns) = limits_ns.next().filter(|_| lock.profile().rejects_other_leases) else {
            return Ok(());
        };
        let bound = if limit_ns > lease.low { "at least" } else { "at most" };
        Err(format!(
            "{}: the servers of {} refuse this lease, so no client could obtain the lock\nmake it {bound} {}",
            self.parameters().flag("lease"),
            lock.name,
            written_duration(limit_ns)
        ))
    }

    /// Names the system that holds the data, which limits the advice to what that system can do.
    ///
    /// # Errors
    /// Fails if the lock keeps the data elsewhere, if the storage cannot implement the design's fence, or if a library
    /// could be meant to keep its lock in that storage too.
    pub fn with_storage(self, storage: Storage) -> Result<Design, ExperimentError> {
        let Row { lock, fence, workload } = self.row;
        let (name, title) = (lock.name, storage.title());
        // The owner of an API can add any check, although a review cannot advise that.
        let checks_tokens = storage == Storage::Http || storage.fences().contains(&FenceMode::Token);
        let why = if lock.data != DataPlacement::Separate && server_of(lock) != Some(storage) {
            format!(
                "{name} keeps the data in the lock's own store, not in {title}\n{}",
                for_external_data(lock)
            )
        } else if self.sets_data("shared") && server_of(lock) != Some(storage) {
            format!(
                "data=shared keeps the data on the servers of {name}, not in {title}\nomit it, or the storage"
            )
        } else if let Some(deployment) =
            deployment_in(lock, storage).filter(|_| !self.is_separate && !self.sets_data("separate"))
        {
            let home = server_of(lock).map_or("", Storage::title);
            format!(
                "{name} is modelled with its lock in {home}, but the data is in {title}\nif the lock is in {title} too, set \
                 deployment={deployment}; otherwise state that the storage is separate (--separate-storage)"
            )
        } else if storage == Storage::Http && is_call_unchecked(workload, fence) {
            format!(
                "fence {} cannot stop a call to {title}, which is made before or after the check\nuse fence \
                 idempotency if the API takes a key, and otherwise no fence. If the API itself checks the writes to \
                 a record, use workload {}",
                fence_name(fence),
                WORKLOADS[0].name
            )
        } else if fence.promise().has_bar() && !checks_tokens {
            let offered =
                Vec::from_iter(storage.fences().iter().map(|fence| fence_name(*fence))).join(" or ");
            format!(
                "{title} cannot compare fencing tokens, as fence {} does\nuse fence {offered}",
                fence_name(fence)
            )
        } else {
            return Ok(Design { storage: Some(storage), ..self });
        };
        Err(ExperimentError::Invalid(why))
    }

    /// States that the data is on other servers than the lock, so that the lock's settings do not affect it.
    ///
    /// # Errors
    /// Fails if the lock keeps the data in its own store.
    pub fn with_separate_storage(self) -> Result<Design, ExperimentError> {
        match self.row.lock {
            _ if self.sets_data("shared") => Err(ExperimentError::Invalid(
                "data=shared keeps the data on the lock's servers, so the storage is not separate\nomit one of the two".to_owned(),
            )),
            lock if lock.data == DataPlacement::Separate => Ok(Design { is_separate: true, ..self }),
            lock => Err(ExperimentError::Invalid(format!(
                "{} keeps the data in the lock's own store, so the storage is not separate\n{}",
                lock.name,
                for_external_data(lock)
            ))),
        }
    }

    /// Requires that no outage lasts longer than `ns`.
    #[must_use]
    pub fn with_max_outage(self, ns: u64) -> Design {
        Design { max_outage_ns: Some(ns), ..self }
    }

    /// Exempts the permanent loss of the lock's only server from the outage limit. A lock with several servers must
    /// still survive the loss of one.
    ///
    /// # Errors
    /// Fails if the design has no limit.
    pub fn accepting_server_loss(self) -> Result<Design, ExperimentError> {
        if self.max_outage_ns.is_none() {
            let why = "accepting the loss of the server has no effect without an outage limit\n\
                       set the limit (--max-outage, or max_outage in a file), or omit this";
            return Err(ExperimentError::Invalid(why.to_owned()));
        }
        Ok(Design { accepts_server_loss: true, ..self })
    }

    /// Returns the design with another fence, workload or `key=value` settings. Everything else is kept.
    ///
    /// # Errors
    /// Fails like [`Design::select`] and [`Design::with_storage`].
    pub fn amended(
        &self,
        fence: Option<&str>,
        workload: Option<&str>,
        settings: &[String],
    ) -> Result<Design, ExperimentError> {
        let mut scenario = self.scenario.clone();
        settings.iter().try_for_each(|setting| scenario.set(setting))?;
        let filter = RowFilter {
            locks: vec![self.row.lock.name.to_owned()],
            fences: vec![fence.unwrap_or(fence_name(self.row.fence)).to_owned()],
            workloads: vec![workload.unwrap_or(self.row.workload.name).to_owned()],
            ..RowFilter::default()
        };
        let Design { row, scenario, .. } = Design::select(&scenario, &filter)?.remove(0);
        let design = Design { row, scenario, ..self.clone() };
        let design = if self.is_separate { design.with_separate_storage()? } else { design };
        self.storage.into_iter().try_fold(design, Design::with_storage)
    }

    /// Returns the design with another lock and fence, without the settings that no longer apply.
    pub fn replaced(&self, changes: &[Change]) -> Option<Design> {
        let row = changes.iter().fold(self.row, |row, change| match *change {
            Change::Lock(lock) => Row { lock, ..row },
            Change::Fence(fence) => Row { fence, ..row },
            Change::Set(..) | Change::All(_) => row,
        });
        let Design { scenario, .. } = Design::new(&self.scenario, row).ok()?;
        let is_separate = self.is_separate && row.lock.data == DataPlacement::Separate;
        // The data stays where the old lock implied that it is.
        let storage = self.storage();
        let design = Design { row, scenario, is_separate, storage, ..self.clone() };
        let mut settings = changes.iter().filter(|change| matches!(change, Change::Set(..)));
        settings.try_fold(design, |design, setting| design.with(setting))
    }

    /// Returns the changed design, or `None` if the change is invalid, has no effect or is already in effect. It lacks
    /// the settings that the change leaves without effect, because a review would refuse those.
    pub fn with(&self, change: &Change) -> Option<Design> {
        let (changed, row) = change.apply(&self.scenario, self.row)?;
        let design = Design { row, scenario: Design::new(&changed, row).ok()?.scenario, ..self.clone() };
        let suits_lock = |setting: &Parameter| {
            refusal(&changed, row, setting).is_none() && pooled_by(&setting.name, row.lock).is_none()
        };
        let is_valid = overrides(&changed).all(suits_lock)
            && change.parts().iter().filter_map(Change::sets).all(|name| design.sets(name))
            && design.check_lease().is_ok();
        is_valid.then_some(design)
    }

    /// Returns the design with a lease of so many nanoseconds, if it can be tested with that.
    pub fn with_lease(&self, ns: i64) -> Result<Design, ExperimentError> {
        let mut design = self.clone();
        design.scenario.set_to("lease", Span::exactly(ns))?;
        check_testable(design.parameters()).map_err(|(_, why)| ExperimentError::Invalid(why))?;
        Ok(design)
    }

    /// Returns the flags that select this design in `review`.
    pub fn flags(&self) -> String {
        let separate = if self.is_separate { " --separate-storage" } else { "" };
        let (named, servers) = self.named_storage().unzip();
        let storage = named.map(|storage| format!(" --storage {storage}{separate}"));
        let of_servers = servers
            .flatten()
            .into_iter()
            .flat_map(|servers| overrides(servers).map(|setting| servers.parameters.flag(&setting.name)));
        let contract =
            (self.contract != Contract::default()).then(|| format!(" --contract {}", self.contract.name()));
        let accepted = if self.accepts_server_loss { " --accept-server-loss" } else { "" };
        let outage =
            self.max_outage_ns.map(|ns| format!(" --max-outage {}{accepted}", written_duration(ns as i64)));
        let flags = self.flags_with(&distinct(self.settings().into_iter().chain(of_servers)));
        flags + &String::from_iter([storage, contract, outage].into_iter().flatten())
    }

    /// Returns the flags that select this design in `hunt`.
    pub fn hunt_flags(&self) -> String {
        self.flags_with(&self.hunt_settings())
    }

    fn flags_with(&self, settings: &[String]) -> String {
        let Row { lock, fence, workload } = self.row;
        let mut flags = vec![lock_flag(lock.name)];
        flags.extend((fence != FenceMode::Off).then(|| format!("--fence {}", fence_name(fence))));
        let is_default = *workload == WORKLOADS[0]
            && self.contract == Contract::default()
            && default_workload(&self.scenario, &[lock], self.storage).is_none();
        flags.extend((!is_default).then(|| format!("--workload {}", workload.name)));
        flags.extend(settings.iter().map(|setting| format!("--set {}", quoted(setting))));
        flags.join(" ")
    }

    /// Returns the settings of a hunt as `key=value`. The lease is part of the design, so it is fixed even at its
    /// default.
    pub fn hunt_settings(&self) -> Vec<String> {
        let lease = has_lease(self.row.lock).then(|| self.parameters().flag("lease"));
        distinct(self.run_settings().into_iter().filter(|flag| self.is_searched_with(flag)).chain(lease))
    }

    /// States the settings of a design that have no effect, or that its library's users would take for others. For a
    /// design from the command line, the flags have notes of their own.
    pub fn notes(&self) -> Vec<String> {
        let (scenario, lock) = (&self.scenario, self.row.lock);
        let mut notes = if self.file.is_some() { scenario.setting_notes(&[lock]) } else { Vec::new() };
        notes.extend(scenario.unused_in([self.row]));
        notes.extend(self.mistaken_timeout());
        notes
    }

    /// States that `timeout` is not what the library's users mean by it, if the design sets it and no lease.
    pub fn mistaken_timeout(&self) -> Option<String> {
        let lease = own_name(self.row.lock, "lease").filter(|name| name.ends_with(".timeout"))?;
        (self.sets("timeout") && !self.sets("lease")).then(|| {
            format!("timeout is the request timeout here. For the lock's own timeout, set {lease} or lease.")
        })
    }
}

/// Returns the first row of each lock that a filter selects.
fn rows_of(scenario: &Scenario, filter: &RowFilter) -> Result<Vec<(Row, u64)>, ExperimentError> {
    let mut rows =
        Selection::of(scenario, filter).map_err(|error| ExperimentError::Invalid(error.to_string()))?.rows;
    rows.dedup_by_key(|(row, _)| row.lock);
    Ok(rows)
}

/// Returns the locks that a filter selects.
///
/// # Errors
/// Fails if a name is unknown, or a lock or workload does not support the fence.
pub fn locks_of(scenario: &Scenario, filter: &RowFilter) -> Result<Vec<&'static LockInfo>, ExperimentError> {
    check_fences(filter).map_err(ExperimentError::Invalid)?;
    Ok(rows_of(scenario, filter)?.into_iter().map(|(row, _)| row.lock).collect())
}

/// Returns a message if the rows do not follow a setting of their scenarios, with the reason of each lock.
pub(super) fn refusals(
    objection: Objection,
    options: &[(&Scenario, Row)],
    name: &str,
) -> Option<(String, Vec<(&'static str, String)>)> {
    let reasons = Vec::from_iter(options.iter().filter_map(|(scenario, row)| {
        Some((row.lock.name, objection(scenario, *row, scenario.parameters.get(name)?)?))
    }));
    // A lock's setting may be meant for another of the selected locks. One of their environment holds for all.
    let is_for_all = [MISTAKE.name, DATA.name].contains(&name)
        || options.iter().any(|(_, row)| pooled_by(name, row.lock).is_some());
    if reasons.is_empty() || reasons.len() < options.len() && !is_for_all {
        return None;
    }
    let message = format!(
        "--set {} does not apply to {}\nomit it, or change the rest of the design to match",
        options[0].0.parameters.flag(name),
        Vec::from_iter(reasons.iter().map(|(lock, why)| format!("{lock} ({why})"))).join(", ")
    );
    Some((message, reasons))
}

/// Returns the workload that the settings, the locks or the storage of some designs imply, or `None` if they imply none.
/// Designs are compared under one workload, so one scheduler among the locks decides it for all.
pub fn default_workload(
    settings: &Scenario,
    locks: &[&LockInfo],
    storage: Option<Storage>,
) -> Option<&'static str> {
    let scheduled = WORKLOADS.iter().find(|workload| workload.pace == Pace::Scheduled)?;
    let has_schedule = locks.iter().any(|lock| lock.is_scheduler())
        || overrides(settings).any(|setting| is_of_schedule(&setting.name));
    if has_schedule { Some(scheduled.name) } else { storage?.default_workload() }
}

/// Fails if a filter gives a scheduled job a fence that needs a read. Another workload would suit the fence, but it
/// would not have the job's failures.
pub(crate) fn check_fences(filter: &RowFilter) -> Result<(), String> {
    let workloads = filter.workloads.iter().filter_map(|name| catalogue::workload(name));
    for scheduled in workloads.filter(|workload| workload.pace == Pace::Scheduled) {
        let mut fences = filter.fences.iter().filter_map(|name| catalogue::fence(name));
        if let Some(fence) = fences.find(|fence| !scheduled.supports(*fence)) {
            return Err(format!(
                "fence {} cannot protect a scheduled job, because it accepts a second run that follows the first\n\
                 use fence idempotency, with the period as the key, or no fence. If a second run does no harm, use \
                 workload {} without a schedule",
                fence_name(fence),
                WORKLOADS[0].name
            ));
        }
    }
    Ok(())
}

/// Returns `true` if a job ends with a call to a service, and the fence is one that the service does not see.
fn is_call_unchecked(workload: &WorkloadInfo, fence: FenceMode) -> bool {
    workload.anomaly == Harm::DoubleDebits && fence.without(FenceMode::Idempotency) != FenceMode::Off
}

fn is_of_schedule(parameter: &str) -> bool {
    matches!(parameter, "tick_every" | "schedule" | "lock_at_least")
}

/// Suggests a lock of the same kind that protects data in another system.
fn for_external_data(lock: &LockInfo) -> String {
    let external = with_external_data(lock);
    let example = external.map(|other| format!(", such as {}", other.name)).unwrap_or_default();
    format!("select a lock for external data{example}")
}

/// Returns the deployment on which a library would keep its lock in `storage`, if it does not already.
fn deployment_in(lock: &'static LockInfo, storage: Storage) -> Option<&'static str> {
    let is_library_on_default_servers = Library::of(lock).is_some() && lock.client_name() == lock.name;
    if !is_library_on_default_servers || server_of(lock) == Some(storage) {
        return None;
    }
    let is_in_storage =
        |name: &&str| catalogue::place(lock, name).is_some_and(|placed| server_of(placed) == Some(storage));
    catalogue::deployments().into_iter().map(|deployment| deployment.name).find(is_in_storage)
}

/// Fails with the name of a parameter that rules out a meaningful review, and the reason.
pub(crate) fn check_testable(parameters: &Parameters) -> Result<(), (&'static str, String)> {
    let is_too_long =
        |name: &&str| parameters.get(name).is_some_and(|parameter| parameter.span.high > TIME_MAX_NS);
    let (name, why) = if parameters.clients().low < 2 {
        ("clients", "a review needs at least 2 clients, or the lock is never contended")
    } else if parameters.lease().low < LEASE_MIN_NS {
        ("lease", "a review takes leases of at least 100ms; check the unit")
    } else if let Some(name) = CLIENT_TIMES.into_iter().find(is_too_long) {
        (name, "a review takes durations of at most 24h")
    } else {
        return Ok(());
    };
    Err((name, format!("{}: {why}", parameters.flag(name))))
}
