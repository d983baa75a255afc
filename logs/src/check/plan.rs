//! Selects the models for a history, and rejects options that they would ignore.
//!
//! Unless `--model` names one, the events decide: acquires with a TTL get `lease-lock`, those with a token
//! `fenced-mutex`, and reads and writes a register. A history with both lock and data operations gets one
//! model for each. `evaluate` and `stream` run the resulting [`Plan`].

use fencepost_linear::event::{Event, F, Kind};
use fencepost_linear::judge::{CheckOptions, Settings, infer_model, lock_model};
use fencepost_linear::lease::LeaseStart;
use fencepost_linear::models::Locks;

use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::history::{clients, fields, is_data, is_lock};
use crate::options::Options;

pub(super) const LEASE: &str = "lease-lock";

/// The models for the lock operations and for the other operations of a history. At least one is set.
#[derive(Debug)]
pub(super) struct Plan<'o> {
    pub(super) lock: Option<&'o str>,
    pub(super) data: Option<&'o str>,
    pub(super) options: &'o Options,
}

/// Returns `true` if a lock operation states its lease.
pub(super) fn has_ttl(event: &Event) -> bool {
    fields(event).is_some_and(|lock| lock.ttl_ns.is_some())
}

/// Returns `true` for a successful acquire with a fencing token.
pub(super) fn grants_token(event: &Event) -> bool {
    event.kind == Kind::Ok && event.f == F::Acquire && fields(event).is_some_and(|lock| lock.token.is_some())
}

impl<'o> Plan<'o> {
    /// Infers the models. `--model` replaces that of the lock or that of the data, whichever it is a model
    /// of.
    pub(super) fn new(events: &[Event], options: &'o Options) -> Result<Self> {
        let has = |accepts: fn(&F) -> bool| clients(events).any(|event| accepts(&event.f));
        let infer = |accepts: fn(&F) -> bool| {
            infer_model(&mut clients(events).filter(|event| accepts(&event.f)).cloned().map(Ok))
                .map_err(Error::new)
        };
        let lock = match options {
            Options { permits: Some(_), .. } => "semaphore",
            _ if options.ttl_ns.is_some() || clients(events).any(has_ttl) => LEASE,
            _ if clients(events).any(grants_token) => "fenced-mutex",
            _ => infer(is_lock)?,
        };
        let (data, is_mixed) = (infer(is_data)?, has(is_lock) && has(is_data));
        let (lock, data) = match options.model.as_deref() {
            Some(model) if model == LEASE || lock_model(model, 1).is_some() => {
                (Some(model), is_mixed.then_some(data))
            }
            Some(model) => (is_mixed.then_some(lock), Some(model)),
            None if has(is_lock) => (Some(lock), is_mixed.then_some(data)),
            None => (None, Some(data)),
        };
        Ok(Plan { lock, data, options })
    }

    pub(super) fn is_register(&self) -> bool {
        self.data.is_some_and(|model| model.ends_with("register"))
    }

    /// Fails if an option that is set has no meaning for the models.
    pub(super) fn reject_unused_options(&self) -> Result<()> {
        let (options, is_lease) = (self.options, self.lock == Some(LEASE));
        if options.permits == Some(0) {
            return Err(Error::new("a semaphore needs at least one permit (--permits)"));
        }
        let has_initial = self.is_register() || self.data == Some("ledger");
        // Whether each flag is set in vain, and what it applies to.
        let unused = [
            (options.permits.is_some() && self.lock != Some("semaphore"), "--permits", "a semaphore"),
            (options.ttl_ns.is_some() && !is_lease, "--ttl", LEASE),
            (options.ttl_unit.is_some() && !is_lease, "--ttl-unit", LEASE),
            (options.lease_start.is_some() && !is_lease, "--lease-start", LEASE),
            (options.failed_release_ends.is_some() && self.lock.is_none(), "--failed-release", "locks"),
            (options.strict_nil_reads.is_some() && !self.is_register(), "--nil-reads", "registers"),
            (options.initial.is_some() && !has_initial, "--initial", "registers and ledgers"),
        ];
        let Some((_, flag, subject)) = unused.into_iter().find(|(is_unused, ..)| *is_unused) else {
            return Ok(());
        };
        let models = self.lock.into_iter().chain(self.data).collect::<Vec<_>>().join(" and ");
        Err(Error::new(format!(
            "{flag} applies only to {subject}, but this history is checked as {models}; remove the flag or change --model"
        )))
    }

    /// Returns the rules of the lock model, unless it is a lease.
    pub(super) fn rules(&self) -> Option<Locks> {
        lock_model(self.lock?, self.lock_options().permits)
    }

    pub(super) fn lock_options(&self) -> CheckOptions {
        let (Options { permits, ttl_ns, failed_release_ends, budget, .. }, default) =
            (self.options, CheckOptions::default());
        CheckOptions {
            permits: permits.unwrap_or(default.permits),
            ttl_ns: *ttl_ns,
            failed_release_ends: failed_release_ends.unwrap_or(false),
            budget: *budget,
            ..default
        }
    }

    pub(super) fn data_options(&self) -> CheckOptions {
        CheckOptions {
            initial: self.options.initial.clone().unwrap_or_default(),
            budget: self.options.budget,
            ..CheckOptions::default()
        }
    }

    pub(super) fn settings(&self) -> Settings {
        Settings {
            lease_start: self.options.lease_start.unwrap_or_default(),
            strict_nil_reads: self.options.strict_nil_reads.unwrap_or(false),
            ..Settings::default()
        }
    }

    /// Records the models and their parameters.
    pub(super) fn report(&self, events: &[Event], assumptions: &mut Assumptions) {
        let origin = |model| {
            if self.options.model.as_deref() == Some(model) { "as requested" } else { "inferred (--model)" }
        };
        if let Some(model) = self.lock {
            let detail = match (self.rules(), self.settings().lease_start) {
                (Some(rules), _) if model == "semaphore" => {
                    &format!("up to {} at once (--permits)", rules.permits)
                }
                (Some(_), _) if self.options.model.is_some() => "a grant never expires",
                (Some(_), _) => "a grant never expires (--ttl)",
                (None, LeaseStart::Grant) => "a lease runs from its grant",
                (None, _) => "a lease may run from the invocation of its acquire (--lease-start)",
            };
            assumptions.add("model", format!("{model}, {}; {detail}", origin(model)));
        }
        if let Some(model) = self.data {
            assumptions.add("model", format!("{model}, {}", origin(model)));
        }
        let any = |accepts: fn(&Event) -> bool| clients(events).any(accepts);
        let lacks_token =
            |event: &Event| event.kind == Kind::Ok && event.f == F::Acquire && !grants_token(event);
        let ignored = [
            (
                self.lock == Some(LEASE) && any(grants_token) && any(lacks_token),
                "token order, for the grants that have no token",
            ),
            (self.rules().is_some() && any(has_ttl), "ttl, which this model does not use"),
            (
                self.rules().is_some_and(|rules| !rules.fenced) && any(grants_token),
                "tokens, which this model does not use",
            ),
            (self.options.ttl_ns.is_some() && any(has_ttl), "--ttl, for each lease that records its own"),
        ];
        for (is_ignored, text) in ignored {
            if is_ignored {
                assumptions.add("ignored", text);
            }
        }
        if self.options.failed_release_ends.is_none()
            && any(|event| event.f == F::Release && event.kind == Kind::Fail)
        {
            assumptions.add("release", "a failed one does not free the lock (--failed-release)");
        }
    }
}
