//! The fault model: the faults that a hunt may inject.

use fencepost_input::nearest::did_you_mean;
use fencepost_models::resources::ledger;
use fencepost_scenarios::definition::fault::kinds::{self, FaultKindInfo};
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::scenario::Row;
use fencepost_sim::fault::{Fault, FaultKind, Target};

use super::{HuntError, Request};

/// An extension of the default fault model. Each can lose data under any lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Allowance {
    /// An `fsync` may lie, or fail and drop its writes.
    LyingDisks,
    /// A host may be restored from a backup.
    Backups,
    /// Faults may target the ledger's node, not only the links to it.
    ResourceFaults,
}

impl Allowance {
    /// Every allowance.
    pub const ALL: &[Allowance] = &[Allowance::LyingDisks, Allowance::Backups, Allowance::ResourceFaults];

    /// Returns the value of `--allow`.
    pub fn name(self) -> &'static str {
        match self {
            Allowance::LyingDisks => "lying-disks",
            Allowance::Backups => "backups",
            Allowance::ResourceFaults => "resource-faults",
        }
    }

    fn needed_by(kind: &FaultKindInfo) -> Option<Allowance> {
        match kind.kind {
            FaultKind::LyingFsync | FaultKind::FailingFsync => Some(Allowance::LyingDisks),
            FaultKind::RestoreBackup => Some(Allowance::Backups),
            _ => None,
        }
    }
}

/// The limits that a [`Request`] puts on the faults of a hunt.
#[derive(Clone, Debug)]
pub(super) struct FaultModel {
    /// The allowed kinds, in table order.
    pub kinds: Vec<&'static FaultKindInfo>,
    /// The kinds that the lock's system has, whether they are allowed or not.
    known: Vec<&'static FaultKindInfo>,
    /// Whether faults may target the ledger's node.
    pub targets_resource: bool,
    /// The limit on the faults of one run.
    pub max_faults: usize,
}

/// Returns the node that stores the protected data, unless the lock service does.
pub(super) fn resource() -> Target {
    Target::Node(ledger::FAULT_TARGETS.nodes[0].name.to_owned())
}

/// Returns `false` for an operator's mistake, such as a flush, which a hunt injects only if the request names it.
fn is_routine(kind: &FaultKindInfo) -> bool {
    kinds::of_system(&kind.kind).is_none_or(|system_fault| system_fault.is_routine)
}

impl FaultModel {
    pub fn new(request: &Request, row: Row) -> Result<FaultModel, HuntError> {
        if let Some(name) = request.faults.iter().find(|name| kinds::named(name).is_none()) {
            let nearest = did_you_mean(name, kinds::all().map(|kind| kind.name));
            let nearest = nearest.map(|suggestion| format!(": {suggestion}")).unwrap_or_default();
            let hint = "`fencepost list faults` shows all kinds";
            return Err(HuntError::Invalid(format!("there is no fault `{name}`{nearest}\n{hint}")));
        }
        if request.max_faults == 0 {
            return Err(HuntError::Invalid("--max-faults 0: a hunt needs at least one fault".to_owned()));
        }
        let is_named = |kind: &FaultKindInfo| request.faults.iter().any(|name| name == kind.name);
        let is_of_lock = |kind: &FaultKindInfo| {
            kinds::of_system(&kind.kind)
                .is_none_or(|system_fault| (system_fault.is_of)(row.lock.family.fault_targets))
        };
        let is_allowed = |kind: &FaultKindInfo| match Allowance::needed_by(kind) {
            Some(allowance) => request.allow.contains(&allowance),
            None => request.faults.is_empty() && is_routine(kind),
        };
        // Another system's fault stays in the model only if it was named, so that the report says that it had no
        // target.
        let known: Vec<_> = kinds::all().filter(|kind| is_of_lock(kind) || is_named(kind)).collect();
        Ok(FaultModel {
            kinds: known.iter().copied().filter(|kind| is_named(kind) || is_allowed(kind)).collect(),
            known,
            targets_resource: request.allow.contains(&Allowance::ResourceFaults),
            max_faults: request.max_faults,
        })
    }

    /// Returns `true` if a run may have this fault beside another.
    pub fn can_add(&self, fault: &FaultKind) -> bool {
        self.max_faults > 1 && self.has(kinds::of(fault))
    }

    pub fn has(&self, kind: &FaultKindInfo) -> bool {
        self.kinds.iter().any(|allowed| allowed.name == kind.name)
    }

    /// Returns `true` if a scenario's fault is within the model and can fire in the row.
    pub fn allows(&self, fault: &Fault, row: Row) -> bool {
        self.has(kinds::of(&fault.kind))
            && (self.targets_resource || fault.target != resource())
            && can_fire(fault, row).is_ok()
    }

    /// Describes the faults that the model leaves out.
    pub fn excluded(&self) -> Vec<String> {
        let absent = || self.known.iter().filter(|kind| !self.has(kind));
        let mut excluded = Vec::new();
        if absent().any(|kind| Allowance::needed_by(kind).is_none() && is_routine(kind)) {
            excluded.push("the kinds of fault that --faults omits".to_owned());
        }
        excluded.extend(
            absent().filter(|kind| !is_routine(kind)).map(|kind| format!("{0} (--faults {0})", kind.name)),
        );
        for allowance in Allowance::ALL {
            let kinds = absent().filter(|kind| Allowance::needed_by(kind) == Some(*allowance));
            let mut names: Vec<&str> = kinds.map(|kind| kind.name).collect();
            if *allowance == Allowance::ResourceFaults && !self.targets_resource {
                names.push("faults on the ledger's node");
            }
            if !names.is_empty() {
                excluded.push(format!("{} (--allow {})", names.join(" and "), allowance.name()));
            }
        }
        excluded.push(format!("runs with more faults than {} (--max-faults)", self.max_faults));
        excluded
    }
}
