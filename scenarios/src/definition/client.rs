//! Describes the client behaviour that a lock or library runs with, and the settings that it cannot follow.

use fencepost_checker::history::{CheckDepth, FenceMode};
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{Kind, Span};
use fencepost_models::base::policy::{Resends, Timeout};
use fencepost_models::catalogue::{self, Library, WORKLOADS, behaviour};
use fencepost_models::client::lock::{ClientMisuse, DataPlacement, LockInfo};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::misses_ledger;

use crate::definition::parameters::{DEPLOYMENT, Origin, library_defaults};
use crate::definition::scenario::{Row, Scenario, names_deployment};
use crate::definition::unknown_lock::Advice;

/// Resolves the argument of `--library`.
///
/// # Errors
/// A message with the nearest names or other advice, if there is no such library.
pub fn library_named(name: &str) -> Result<&'static Library, String> {
    match catalogue::lock(name).map(Library::of) {
        Some(Some(library)) => Ok(library),
        Some(None) => Err(format!(
            "this is a lock: use `--lock {name}`\n`fencepost list libraries` shows all libraries"
        )),
        None => Err(Advice::on_library(name).to_string()),
    }
}

/// Describes a library's renewal, deadline check and token, followed by its defaults as `key=value`.
pub fn out_of_the_box(library: &'static Library) -> Vec<String> {
    let config = RunConfig::new(0, &library.lock, &WORKLOADS[0], FenceMode::Off);
    let has_lease = library_defaults(library).any(|(name, _)| name == "lease");
    let defaults =
        library_defaults(library).map(|(name, span)| format!("{name}={}", span.written(Kind::Duration)));
    describe(&config, has_lease).into_iter().chain(defaults).collect()
}

/// Returns `true` if the client works on, whatever happens to its lease.
pub(crate) fn lacks_check(config: &RunConfig) -> bool {
    config.check() == CheckDepth::None || config.misuse() == Some(ClientMisuse::FinishesFirst)
}

/// Returns a phrase each for the client's renewal, deadline check and token. The renewal interval of `config` is
/// stated only if `is_interval_known`: otherwise it is just one of the values that a run can draw.
fn describe(config: &RunConfig, is_interval_known: bool) -> [String; 3] {
    let renewal = match config.renew_every().map(|every| every.as_nanos() as i64) {
        None => "no renewal".to_owned(),
        Some(ns) if is_interval_known => {
            let rounded = if ns > 1_000_000 { ns - ns % 1_000_000 } else { ns };
            format!("renews every {}", Span::exactly(rounded).in_prose(Kind::Duration))
        }
        Some(_) => "renews".to_owned(),
    };
    let check = match (config.check(), config.misuse()) {
        _ if lacks_check(config) => "no deadline check",
        (_, Some(ClientMisuse::OnlyListens)) => "stops only if notified",
        (CheckDepth::Timer, _) => "a timer stops the job",
        _ => "checks before each write",
    };
    let token = if config.has_tokens() { "fencing token" } else { "no token" };
    [renewal, check.to_owned(), token.to_owned()]
}

impl Scenario {
    /// Returns the [`library_notes`](Self::library_notes), followed by the [`setting_notes`](Self::setting_notes).
    /// They describe models, so a measured scenario has none.
    pub fn client_notes(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        if self.measurement.is_some() {
            return Vec::new();
        }
        [self.library_notes(locks), self.setting_notes(locks)].concat()
    }

    /// States the values that each library among `locks` runs with, and what its model omits.
    pub fn library_notes(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        let libraries = distinct(locks.iter().copied()).into_iter().filter_map(Library::of);
        libraries.map(|library| self.library_note(library)).collect()
    }

    /// States the client settings in the file, and the settings that a lock cannot follow.
    pub fn setting_notes(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        let locks = distinct(locks.iter().copied());
        let mut notes = Vec::from_iter(self.file_settings_note());
        notes.extend(self.unjudged_expectation_notes());
        notes.extend(locks.iter().filter_map(|lock| self.limited_lease(lock)));
        let refusals = locks.iter().filter_map(|lock| self.client_config(lock).library_refusal());
        notes.extend(
            distinct(refusals)
                .into_iter()
                .map(|why| format!("Only the model accepts these timings, because {why}.")),
        );
        notes.extend(self.ineffective_setting_notes(&locks));
        let misses_data = |lock: &&'static LockInfo| {
            let placed = LockInfo { data: DataPlacement::Colocated, ..**lock };
            self.faults_of(lock).iter().any(|fault| misses_ledger(fault, &placed))
                && self.shares_servers(lock)
        };
        if locks.iter().any(misses_data) {
            notes.push(
                "With data=shared, `ledger` is idle. Aim its faults at a lock server instead.".to_owned(),
            );
        }
        notes.extend(self.unused_settings(&locks));
        notes
    }

    /// Lists the client settings that the file sets, or returns `None` if it sets none.
    fn file_settings_note(&self) -> Option<String> {
        let is_in_file =
            |name: &&str| self.parameters.get(name).is_some_and(|parameter| parameter.origin == Origin::File);
        let names = behaviour::SETTINGS.iter().map(|setting| setting.name).filter(is_in_file);
        let flags: Vec<String> = names.map(|name| self.parameters.flag(name)).collect();
        (!flags.is_empty()).then(|| format!("The scenario sets {}.", flags.join(", ")))
    }

    /// Reports each expectation that selects no row. The parser has matched each to a row, so `tokens=off` is the
    /// cause. A modified scenario gets no such note, because none of its expectations is judged.
    fn unjudged_expectation_notes(&self) -> Vec<String> {
        let rows = self.rows();
        let mut notes = Vec::new();
        for expectation in &self.expectations {
            if !self.is_modified() && !rows.iter().any(|row| self.selects(expectation, *row)) {
                notes.push(format!(
                    "The expectation on line {} is not judged: tokens=off removes its rows.",
                    expectation.line
                ));
            }
        }
        notes
    }

    /// Returns one note for each ineffective setting and reason, which names all the locks that it concerns.
    fn ineffective_setting_notes(&self, locks: &[&'static LockInfo]) -> Vec<String> {
        let by_lock: Vec<_> = locks.iter().map(|lock| (lock.name, self.ineffective(lock))).collect();
        let mut notes = Vec::new();
        for entry @ (flag, reason) in distinct(by_lock.iter().flat_map(|(_, entries)| entries)) {
            let affected = by_lock.iter().filter(|(_, entries)| entries.contains(entry));
            let names: Vec<&str> = affected.map(|(name, _)| *name).collect();
            notes.push(format!("{flag} does not apply to {}: {reason}.", names.join(", ")));
        }
        notes
    }

    /// Checks that at least one of `locks` can follow each overridden client setting.
    ///
    /// # Errors
    /// A message that names the setting and the reason.
    pub fn check_client_settings(&self, locks: &[&'static LockInfo]) -> Result<(), String> {
        let locks = distinct(locks.iter().copied());
        for name in self.overridden() {
            let refusal = |lock: &&'static LockInfo| {
                let unsupported = self.unsupported(&self.client_config(lock));
                let (_, reason) = unsupported.into_iter().find(|(setting, _)| setting == name)?;
                Some(format!("{} ({reason})", lock.name))
            };
            // This is `Some` only if every lock refuses the setting.
            if let Some(refusals) = locks.iter().map(refusal).collect::<Option<Vec<_>>>() {
                let (flag, refusals) = (self.parameters.flag(name), refusals.join(", "));
                return Err(format!("{flag} does not apply to {refusals}\nomit it, or select another lock"));
            }
        }
        Ok(())
    }

    /// Describes the renewal, deadline check and token of a lock's clients.
    pub(crate) fn client_behaviour(&self, lock: &'static LockInfo) -> [String; 3] {
        let is_fixed =
            |name| self.parameters_of(lock).get(name).is_some_and(|parameter| parameter.span.is_single());
        describe(&self.client_config(lock), ["lease", "renewals", "renew_every"].into_iter().all(is_fixed))
    }

    /// Returns `true` if a setting has moved the data to this lock's servers.
    pub(crate) fn shares_servers(&self, lock: &'static LockInfo) -> bool {
        self.client_config(lock).is_data_moved()
    }

    /// Returns a representative configuration. Client behaviour does not depend on the fence or workload.
    pub(super) fn client_config(&self, lock: &'static LockInfo) -> RunConfig {
        self.run_config(Row { lock, fence: FenceMode::Off, workload: &WORKLOADS[0] }, 0)
    }

    /// States how a library's client behaves in these runs, and where that differs from the library's defaults.
    fn library_note(&self, library: &'static Library) -> String {
        let parameters = self.parameters_of(&library.lock);
        let mut parts = self.client_behaviour(&library.lock).to_vec();
        if behaviour::has_lease(&library.lock) && library_defaults(library).all(|(name, _)| name != "lease") {
            parts.push(parameters.flag("lease"));
        }
        parts.extend(library_defaults(library).map(|(name, default)| {
            if parameters.get(name).is_some_and(|parameter| parameter.span == default) {
                parameters.flag(name)
            } else {
                format!(
                    "{} instead of its default {}",
                    parameters.flag(name),
                    default.written(Kind::Duration)
                )
            }
        }));
        let (default, actual) = (library.requests(), self.client_config(&library.lock).request_policy());
        let ([default_timeout, ..], [timeout, resends, .., owner]) = (default.phrases(), actual.phrases());
        match default.timeout {
            Timeout::Application | Timeout::Session => {}
            _ if timeout == default_timeout => parts.push(timeout),
            _ => parts.push(format!("{timeout} (by default it {default_timeout})")),
        }
        parts.extend((default.resends != Resends::Never).then_some(resends));
        parts.extend((default.owner != actual.owner).then_some(owner));
        format!("{} runs with: {}. Not modelled: {}.", library.lock.name, parts.join(", "), library.omits)
    }

    /// States the limit on a lease, if the requested one is beyond it.
    pub fn limited_lease(&self, lock: &'static LockInfo) -> Option<String> {
        let (requested, (shortest, longest)) = (self.client_config(lock).lease, lock.profile().lease_limits);
        let (bound, limit) = match requested {
            _ if requested < shortest => ("at least", shortest),
            _ if requested > longest => ("at most", longest),
            _ => return None,
        };
        let limit = Span::exactly(limit.as_nanos() as i64).in_prose(Kind::Duration);
        let name = lock.name;
        Some(match lock.profile().rejects_other_leases {
            true => format!(
                "The servers of {name} refuse this lease, so no client could obtain the lock. It must be {bound} {limit}, \
                 which these runs use."
            ),
            false => format!("The servers of {name} grant a lease of {bound} {limit}, which these runs use."),
        })
    }

    /// Returns the name of each client setting that a lock cannot follow, with the reason.
    pub(crate) fn unsupported(&self, config: &RunConfig) -> Vec<(&'static str, &'static str)> {
        // The value is the index of a choice, and 0 is `default`, which moves no lock.
        let chosen = self.parameters_of(config.lock).get(DEPLOYMENT).filter(|chosen| chosen.span.high > 0);
        let actual = config.lock.profile().deployment.map(|deployment| deployment.name);
        let is_misplaced = chosen.is_some_and(|chosen| Some(chosen.written.as_str()) != actual);
        let reason = match names_deployment(config.lock) {
            true => "its name already selects a deployment",
            false => "it is not modelled on that deployment",
        };
        let misplaced = is_misplaced.then_some((DEPLOYMENT, reason));
        config.unsupported().into_iter().chain(misplaced).collect()
    }

    /// Returns each `key=value` that does not have its usual effect on a lock, with the reason.
    fn ineffective(&self, lock: &'static LockInfo) -> Vec<(String, &'static str)> {
        let config = self.client_config(lock);
        let renews = config.renew_every().is_some();
        let has_interval = config.renew_every() == Some(config.settings.duration(&behaviour::RENEW_EVERY));
        // Each rule has a parameter, the condition under which overriding it is ineffective, and the reason.
        let rules = [
            ("renewals", !renews, "the client does not renew"),
            ("lease", !behaviour::has_lease(lock), "the lock has no lease"),
            ("renewals", has_interval, "renew_every takes precedence"),
            (
                "retry",
                behaviour::has_own_retry_delay(lock),
                "the client polls at its own pace, so only jobs are delayed",
            ),
        ];
        let mut ineffective = self.unsupported(&config);
        for (name, holds, reason) in rules {
            if holds && self.overridden().any(|overridden| overridden == name) {
                ineffective.push((name, reason));
            }
        }
        let parameters = self.parameters_of(lock);
        ineffective.into_iter().map(|(name, reason)| (parameters.flag(name), reason)).collect()
    }
}
