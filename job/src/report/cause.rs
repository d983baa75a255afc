//! Names the anomaly and the mistake of a failed run, and gives the advice that follows from them.

use fencepost_reports::storage::Storage;
use fencepost_reports::wording::one_line;

use crate::report::mistake::JobWording;
use crate::result::fix::{Anomaly, Cycle};
use crate::result::{Finding, Harm, Mistake, NoLine};
use crate::settings::Condition;

/// Returns the name of an anomaly in JSON, and in a sentence.
pub(super) fn anomaly_names(anomaly: Anomaly) -> [&'static str; 2] {
    match anomaly {
        Anomaly::LostUpdate => ["lost-update", "a lost update"],
        Anomaly::WriteSkew => ["write-skew", "write skew"],
        Anomaly::DuplicateInsert => ["duplicate-insert", "a duplicate insert after a check"],
        Anomaly::CheckThenAct | Anomaly::IndirectCheckThenAct => ["check-then-act", "a check-then-act race"],
        Anomaly::LostWork => ["check-then-act", "lost work"],
        Anomaly::ReadSkew => ["read-skew", "read skew"],
        Anomaly::Deadlock => ["deadlock", "a deadlock"],
    }
}

/// Returns the sentences on the cycle and the mistake. They can be empty.
pub(super) fn cause(finding: &Finding) -> String {
    let cycle = finding.cycle.iter().map(|Cycle { anomaly, story, .. }| {
        let [_, name] = anomaly_names(*anomaly);
        format!("This is {name}: {story}")
    });
    let mistake = finding.mistake.iter().map(|mistake| JobWording::of(mistake).finding);
    let no_line = finding.no_line.map(|reason| {
        let reason = match reason {
            NoLine::NoRead => "delaying no single read was seen to remove the damage",
            NoLine::NoRuns => "the runs that would find it could not be made",
        };
        format!("No line is blamed, because {reason}.")
    });
    one_line(&cycle.chain(mistake).chain(no_line).collect::<Vec<_>>().join(" "))
}

/// Returns what to change, as far as the requests show that.
pub(super) fn advice(finding: &Finding) -> Option<String> {
    match (&finding.mistake, &finding.cycle) {
        (_, Some(Cycle { anomaly: Anomaly::DuplicateInsert, data, .. })) if finding.harm == Harm::Error => {
            Some(one_line(&format!(
                "The server has refused the second row of {data}, so the data is safe. Catch that error, and run the \
                 check again."
            )))
        }
        _ if finding.harm == Harm::Stuck => Some(
            "Give the lock its lifetime in the request that takes it, and only if that succeeds.".to_owned(),
        ),
        (None | Some(Mistake::NoLock | Mistake::NoFence(_)), Some(cycle)) => {
            Some(one_line(&advice_on_cycle(cycle)))
        }
        // A fix that rests on the user's API must not be the only advice for a race that a lock prevents.
        (None, None) if finding.schedule.condition == Condition::Order && finding.harm != Harm::Error => Some(
            "The job's locks do not keep these requests apart. Both instances must hold the same one during all of \
             them, and until the last write is committed."
                .to_owned(),
        ),
        (named, _) => named.as_ref().map(|mistake| JobWording::of(mistake).fix.to_owned()),
    }
}

/// Returns the usual remedy for an anomaly in its storage.
fn advice_on_cycle(Cycle { anomaly, data, storage, misses_row, .. }: &Cycle) -> String {
    match (anomaly, storage) {
        (Anomaly::Deadlock, _) => {
            "Lock the rows in the same order in every transaction, such as that of their IDs, and retry a \
             transaction that the server aborts."
                .to_owned()
        }
        (Anomaly::LostUpdate, Storage::Redis) => format!(
            "Read and change the key {data} in one step: a command such as INCRBY, a Lua script, or WATCH with \
             MULTI."
        ),
        (Anomaly::LostWork, _) => format!(
            "Read {data} only after this instance's own change is committed, and let the work that follows bear being \
             done twice."
        ),
        (_, Storage::Redis) => format!(
            "Check and change the key {data} in one step, such as SET with NX, LMOVE or a Lua script, and do the \
             work only if that step succeeds."
        ),
        (Anomaly::LostUpdate, _) => format!(
            "Compute {data} in the UPDATE itself, or read it with FOR UPDATE in the transaction that writes it."
        ),
        (Anomaly::CheckThenAct, _) if !misses_row => format!(
            "Change {data} first, in an UPDATE whose WHERE clause repeats the check, and do the work only if that \
             matches a row. A crash in between loses the work, unless both are in one transaction."
        ),
        (Anomaly::CheckThenAct | Anomaly::IndirectCheckThenAct, _) => format!(
            "Hold one lock from before the read of {data} until after the write that relies on it, and take it \
             wherever {data} is changed."
        ),
        (Anomaly::DuplicateInsert, _) => format!(
            "Let a unique constraint on {data} refuse the second row, and run the check again after that error."
        ),
        (Anomaly::WriteSkew, _) => format!(
            "Before the read of {data}, lock something that both instances share, such as the parent of these rows, \
             and keep that lock until the commit."
        ),
        (Anomaly::ReadSkew, _) => format!("Read {data} and the rest in one REPEATABLE READ transaction."),
    }
}
