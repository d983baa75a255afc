//! The first lines of a review: what goes wrong, what to change, and which design to choose.

use fencepost_checker::finding::{Blame, ClientBug, ResourceFault};
use fencepost_checker::history::FenceMode;
use fencepost_models::workload::Pace;
use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::Check;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::internal::proof::Proof;
use fencepost_scenarios::internal::{self, DataHarm, LockDefect, ServerLoss, Test};
use fencepost_scenarios::quantity::Kind;
use fencepost_scenarios::review::{
    self, Advantage, Assessment, Candidate, Condition, Defect, FaultTest, Outage, Outcome, Review,
};
use fencepost_scenarios::storage::Storage;
use fencepost_scenarios::verdict::{Cause, stuck_runs};

use super::{Summary, changes, exact, listed, names, proof, table};
use crate::conclusion::either;
use crate::grouping::group;
use crate::numbers::counted;
use crate::signal::{Label, Signal};

/// Returns the verdict on a design in a word.
pub(crate) fn status(it: &Assessment) -> Label {
    match it.exit() {
        Exit::AsExpected => Label::new("PASSES", Signal::Pass),
        Exit::Safety | Exit::Liveness => Label::new("FAILS", Signal::Fail),
        _ if it.needs_fix() => Label::new("NOT SHOWN TO BE SAFE", Signal::Warn),
        _ => Label::new("INCONCLUSIVE", Signal::Unknown),
    }
}

/// States what goes wrong with a design, or that nothing did.
pub(crate) fn problem(review: &Review) -> String {
    problem_with(review, true)
}

/// States the [`problem`]. Unless `has_room`, a design that fails leaves its proof to the table.
pub(super) fn problem_with(review: &Review, has_room: bool) -> String {
    let it = &review.original;
    let defects = it.defects();
    let Some(&worst) = defects.first() else {
        let extent = match review.events().is_damaged_by_flush {
            Some(true) => "unless Redis was flushed",
            _ => "in every test",
        };
        return format!("The data stayed correct {extent}.{}{}", proof::summary(it), conditions(it, true));
    };
    // A stall, or else an outage above the team's limit, is reported even beside a worse defect.
    let outage = defects.iter().copied().find(|it| matches!(it, Defect::Stalls | Defect::LongOutage));
    let outage = outage.filter(|it| *it != worst);
    let described = [worst].into_iter().chain(outage).map(|defect| describe(it, defect));
    // With a fix, the table is enough for the design as it was given.
    let proof = if has_room && review.fix.is_none() { proof::summary(it) } else { String::new() };
    Vec::from_iter(lock_defect(it).into_iter().chain(described)).join(" ") + &proof
}

fn lock_defect(it: &Assessment) -> Option<String> {
    Some(match internal::lock_defect(it)? {
        LockDefect::Known(defect) => format!("{} {}", defect.cause, defect.correction),
        LockDefect::EvictedCounter => internal::cure(Cause::EvictedCounter, "token")?,
        LockDefect::TrustsClocks => {
            "The lock trusts its clients' clocks, so a wrong one lets a client take over a held lock."
                .to_owned()
        }
        LockDefect::Found(finding, check, cause) => {
            // The repair of the widest check covers several defects, most of which this lock does not have.
            let usual = (check != Check::Exclusion).then(|| check.repair().to_owned());
            let repair =
                cause.and_then(|cause| internal::cure(cause, "grant")).or(usual).map(|it| format!(" {it}"));
            // The checker's blame would suggest that the lock lacks an owner check.
            let reuse = cause.filter(|cause| *cause == Cause::ReusedOwner).and_then(internal::describe);
            let defect = reuse.map_or_else(|| format!(" ({}).", finding.cause), |reuse| format!(". {reuse}"));
            format!("The lock has a defect{defect}{}", repair.unwrap_or_default())
        }
    })
}

fn describe(it: &Assessment, defect: Defect) -> String {
    const INTACT: &str = "No run corrupted the data, but";
    match defect {
        Defect::FailsWithoutFault => without_fault(it),
        Defect::CorruptsData => corruption(it),
        Defect::StallsWithoutFault if it.baseline.result.jobs == 0 => {
            let cause = it.cause_at_rest.filter(|it| matches!(it, Cause::ShortTimeout(_))).and_then(at_rest);
            format!(
                "Even with no fault, no client obtains the lock.{}",
                cause.map(|it| format!(" {it}")).unwrap_or_default()
            )
        }
        Defect::StallsWithoutFault
            if it.baseline.result.obstacles.is_empty() && stuck_runs(&it.baseline.result) > 0 =>
        {
            format!("Even with no fault, the lock stays stuck.{}", super::outage::cause(it))
        }
        Defect::StallsWithoutFault => {
            let cause = it.baseline.result.obstacles.keys().next().map(|it| format!(": {it}"));
            match (cause, it.cause_at_rest) {
                (Some(_), Some(Cause::Mistake(it))) => {
                    format!(
                        "Even with no fault, the work does not finish. {}",
                        internal::Failure::of_mistake(it).description
                    )
                }
                (Some(cause), _) => format!("Even with no fault, the work does not finish{cause}."),
                (None, _) => format!("Even with no fault, work stalls.{}", super::outage::cause(it)),
            }
        }
        Defect::Stalls => super::outage::stall(it),
        Defect::LongOutage | Defect::MarginalOutage => {
            let longest = it.outages().into_iter().max_by_key(|(_, outage)| *outage);
            let limit = exact(it.design.max_outage_ns().unwrap_or_default() as i64);
            if let Some((Some(test), outage)) =
                longest.filter(|(it, _)| it.and_then(|test| test.loss()) == Some(ServerLoss::TOTAL))
            {
                return format!(
                    "{} Your limit for an outage is {limit}. To exempt that case, add --accept-server-loss.",
                    unavailable(it, Some(test), outage)
                );
            }
            let what = longest.map(|(test, outage)| unavailable(it, test, outage)).unwrap_or_default();
            let doubt = if defect == Defect::LongOutage { "" } else { ", which other runs may exceed" };
            format!("{what}{} Your limit for an outage is {limit}{doubt}.", super::outage::cause(it))
        }
        Defect::BadTokens => format!(
            "{INTACT} the lock issued a fencing token that did not increase, so the storage can accept a stale write."
        ),
        Defect::BlindRetries => format!(
            "{INTACT} the client repeats a write whose outcome it does not know, and no run could test whether that is safe."
        ),
        Defect::Unfenced => format!(
            "{INTACT} two clients held the lock at once, and no check in the storage rules out that {}.",
            harm(it, None)
        ),
        Defect::LossyStorage => lossy_storage(it),
        Defect::InternalError => {
            "The search hit an internal error, which --save writes to a file.".to_owned()
        }
        _ => format!("The design could not be fully tested. {}", gaps(it).join(" ")),
    }
}

/// States an outage, given the test that measured it or `None` for a dead holder.
pub(super) fn unavailable(of: &Assessment, test: Option<&FaultTest>, outage: Outage) -> String {
    let event = super::outage::event(of, test);
    match test {
        Some(it) if it.blocks_writes => {
            format!("If {event}, writes are blocked until the fault is repaired.")
        }
        Some(it) if outage.is_open && it.test() == Test::Pause => {
            format!("If {event}, the other clients wait for as long as the pause lasts.")
        }
        Some(it) if it.loss() == Some(ServerLoss::TOTAL) => {
            format!("If {event}, no client obtains the lock until you replace it.")
        }
        // The lock may well survive the server that has the data.
        Some(it) if outage.is_open && it.loss().is_some() && of.design.shares_servers() => {
            format!("If {event}, work does not resume.")
        }
        Some(it) if outage.is_open && it.loss().is_some() => {
            format!("If {event}, the lock is never obtained again.")
        }
        _ if outage.is_open => format!("If {event}, the lock does not recover within the time simulated."),
        Some(it) if it.cut_off_outage_ns().is_some() => {
            format!("If {event}, the outage lasts at least {}.", table::outage(Some(outage)))
        }
        _ => format!("If {event}, the longest outage seen is {}.", table::outage(Some(outage))),
    }
}

fn lossy_storage(it: &Assessment) -> String {
    let storage = it.design.storage().map_or("server", Storage::title);
    if !it.design.may_share_servers() {
        return format!(
            "With these settings, the {storage} that holds the lock and the data can lose acknowledged writes."
        );
    }
    let has_no_setting = it.design.durability_fixes().is_some_and(|fixes| fixes.is_empty());
    let otherwise =
        if has_no_setting { " If not, move it to a storage that survives a failover." } else { "" };
    format!(
        "The {storage} that holds the lock can lose acknowledged writes, and no check protects data that is on the \
         same servers. If the data is on others, add --separate-storage.{otherwise}"
    )
}

/// Names the data anomaly of a test, or the one that is typical of the workload.
fn harm(it: &Assessment, test: Option<&FaultTest>) -> &'static str {
    name_harm(internal::data_harm(it, test))
}

fn name_harm(harm: DataHarm) -> &'static str {
    match harm {
        DataHarm::Phantom => "a rejected update appears in the data",
        DataHarm::Doubled => "a charge is made twice",
        DataHarm::Lost => "an update is lost",
    }
}

fn without_fault(it: &Assessment) -> String {
    let (test, is_corrupted) = (&it.baseline, it.baseline.outcome == Outcome::Corrupted);
    let harm = harm(it, Some(test));
    let effect = match (test.result.tally(Count::DoubleHolders).total > 0, is_corrupted) {
        _ if !it.design.has_lock() => return format!("Even with no fault, clients overlap and {harm}."),
        (true, true) => format!("{harm}, because two clients hold the lock at once"),
        (false, true) => harm.to_owned(),
        (false, false) => {
            "the lock does not keep clients apart, and only the check in the storage saves the data"
                .to_owned()
        }
        (true, false) => "two clients hold the lock at once, although the data stayed correct".to_owned(),
    };
    let is_skewed = it.settings_at_rest().iter().any(|it| it.given.name == "clock_offset");
    let cause = match it.cause_at_rest {
        Some(cause @ (Cause::Mistake(_) | Cause::Known(_))) => at_rest(cause),
        _ if it.is_outlasted => {
            Some("A job can take longer than the lease, which is not renewed.".to_owned())
        }
        Some(Cause::RepeatedTick { .. }) if is_skewed => Some(
            "A client whose clock is behind finds the lock free after the first run, and runs the same scheduled job again."
                .to_owned(),
        ),
        cause => cause.and_then(at_rest),
    };
    format!("Even with no fault, {effect}.{}", cause.map(|it| format!(" {it}")).unwrap_or_default())
}

/// States the cause of a failure that needs no fault.
fn at_rest(cause: Cause) -> Option<String> {
    match cause {
        Cause::ShortTimeout(name) => Some(format!("A round trip takes longer than {name}.")),
        _ => internal::describe(cause).map(str::to_owned),
    }
}

fn corruption(it: &Assessment) -> String {
    let mut failed = it.faults_with(Outcome::Corrupted);
    let Some(first) = failed.next() else {
        let found = it.searched_corruption(None);
        let what = match found {
            Some(example) if example.faults.is_empty() => {
                let work =
                    example.parse("counterexample").map(|it| it.parameters.work().written(Kind::Duration));
                format!(" if a job takes {}, with no fault", work.as_deref().unwrap_or("longer"))
            }
            Some(example) => super::faults::condition(example),
            None => String::new(),
        };
        // The fault alone does not suggest this, since it need not touch the holder or its lease. `at_rest` has
        // other words, because without a fault no node is late.
        let why = match found.and_then(|example| internal::cause_of(it, example)) {
            Some(Cause::RepeatedTick { .. }) => {
                " A node that is late, or whose clock is behind, runs a finished job again."
            }
            Some(cause @ Cause::UnalignedSchedule) => &format!(" {}", at_rest(cause).unwrap_or_default()),
            Some(Cause::DeletedData) => " Redis evicts the data once it has been idle for long enough.",
            _ => &gap(it).map(|clause| format!(" The fence fails because {clause}.")).unwrap_or_default(),
        };
        let harm = found
            .and_then(|example| internal::harm_of(it, example))
            .map_or("the data is corrupted", name_harm);
        return format!("A search found that {harm}{what}.{why}");
    };
    let is_forgotten = first.blame == Some(Blame::Resource(ResourceFault::LostWrite));
    let mut witnesses =
        it.witnesses.iter().filter(|witness| is_forgotten && witness.test == Some(first.test().name()));
    let is_evicted =
        witnesses.any(|witness| internal::cause_of(it, &witness.counterexample) == Some(Cause::DeletedData));
    let cause = match first.blame {
        _ if is_evicted => ", because Redis evicts the data once it has been idle for long enough",
        // A crash can also make holders overlap, but that is not what loses the update.
        Some(Blame::Resource(ResourceFault::LostWrite)) => ", because the storage forgets a commit",
        // A second holder is what a fence is for, so it does not explain why one fails.
        _ if it.design.row().fence != FenceMode::Off => {
            &gap(it).map(|clause| format!(", because {clause}")).unwrap_or_default()
        }
        _ if first.result.tally(Count::DoubleHolders).total > 0 => ", because a second client takes the lock",
        _ => "",
    };
    let others = Vec::from_iter(failed.map(table::event));
    let others = Some(either(&others)).filter(|it| !it.is_empty());
    let others = others.map(|it| format!(" The data is also corrupted if {it}.")).unwrap_or_default();
    let is_pause = first.test() == Test::Pause && it.lease_ns > 0 && !is_forgotten;
    let example = match it.takeover().filter(|outage| outage.ns < it.lease_ns / 2) {
        _ if !is_pause => String::new(),
        // Something other than the lease ends the grant, such as a health check.
        Some(sooner) => {
            format!(" for more than {}, as in a long garbage collection", table::outage(Some(sooner)))
        }
        None if it.design.row().workload.pace == Pace::AtEachTick => {
            " beyond its lease and the job's next run, as in a long garbage collection".to_owned()
        }
        None => " for longer than its lease, as in a long garbage collection".to_owned(),
    };
    format!("If {}{example}, {}{cause}.{others}{}", table::event(first), harm(it, Some(first)), late_tick(it))
}

/// Says why the fence failed in the first run that corrupted the data, if the model shows that.
fn gap(assessment: &Assessment) -> Option<&'static str> {
    Some(assessment.explanation()?.gap?.clause())
}

/// Returns a sentence with a leading space if a test repeated a scheduled job although the lock held, or else nothing.
fn late_tick(it: &Assessment) -> &'static str {
    let is_repeat =
        |test: &FaultTest| matches!(test.blame, Some(Blame::ClientBug { bug: ClientBug::DidNotRead, .. }));
    match it.design.row().workload.pace == Pace::AtEachTick && it.faults.iter().any(is_repeat) {
        true => " One holder is enough: a client that comes late finds the lock free, and repeats the job.",
        false => "",
    }
}

/// Returns a sentence for each test that could not have shown a failure.
fn gaps(it: &Assessment) -> Vec<String> {
    let tests = [&it.baseline].into_iter().chain(&it.faults).map(|it| (it.outcome.clone(), table::noun(it)));
    let reasons =
        tests.chain([(it.other_faults(), "the search")]).filter_map(|(outcome, noun)| match outcome {
            Outcome::Inconclusive(reason) => Some((reason, noun)),
            _ => None,
        });
    let untested =
        group(reasons).into_iter().map(|(reason, tests)| format!("In {}, {reason}.", listed(tests)));
    let unmeasured = it.has_unmeasured_outage().then(|| {
        "In the failover test, runs ended before the outage did. Raise jobs, give_up_after or limit."
            .to_owned()
    });
    let pooler = it.design.omitted_pooler().map(|lock| {
        format!(
            "Your pooler shares the session that holds the lock, but these runs had no pooler. Review --lock {} instead.",
            lock.name
        )
    });
    pooler
        .into_iter()
        .chain(untested)
        .chain(unmeasured)
        .chain(it.design.durability_fixes().map(|_| lossy_storage(it)))
        .collect()
}

/// Returns a sentence with a leading space that states what a design's results depend on, or nothing. A proof
/// names the storage's durability itself.
fn conditions(it: &Assessment, follows_proof: bool) -> String {
    let mut conditions = it.conditions();
    if follows_proof && it.proof().theorem().is_some() {
        conditions.retain(|condition| *condition != Condition::DurableStorage);
    }
    let storage = it.design.storage().map_or("storage", Storage::title);
    let clause = |condition| match condition {
        Condition::DataWithLock => "the data is in the same store as the lock".to_owned(),
        Condition::NoPromotion => "no replica is ever promoted".to_owned(),
        Condition::DurableStorage if it.design.sets("data") => {
            "the data's own server never loses a write".to_owned()
        }
        Condition::DurableStorage => format!("the {storage} that holds the data never loses a write"),
        Condition::SeparateStorage => "the data is not on the lock's servers".to_owned(),
        Condition::NoServerLoss => "no lock server dies for good".to_owned(),
        _ => format!("you accept an outage of {} after a holder dies", table::outage(it.outage)),
    };
    let clauses = listed(conditions.into_iter().map(clause));
    let subject = if follows_proof { "The pass" } else { "This" };
    if clauses.is_empty() { clauses } else { format!(" {subject} assumes that {clauses}.") }
}

/// States a tested change, and how far the tests support it.
pub(crate) fn change(review: &Review, candidate: &Candidate, states_proof: bool) -> String {
    let it = &candidate.assessment;
    let proof =
        if states_proof || it.proof() == Proof::Possible { proof::summary(it) } else { String::new() };
    let evidence = match it.exit() {
        Exit::AsExpected => {
            format!("With that, {}{proof}{}", passed(review, it), conditions(it, states_proof))
        }
        _ => format!(
            "With that, no test failed, but the result is inconclusive. {}{proof}",
            gaps(it).join(" ")
        ),
    };
    format!("{} {evidence}", changes::instructions(&review.original, candidate))
}

/// States that a changed design passed, and names each test that the original failed and the change did not face.
fn passed(review: &Review, changed: &Assessment) -> String {
    match changed.not_faced(&review.original)[..] {
        [] => "the design passed.".to_owned(),
        _ if !changed.design.has_lock() => {
            "no lock server is left to test, and the other tests passed.".to_owned()
        }
        ref tests => {
            format!(
                "{} could not be run, and the others passed.",
                listed(tests.iter().map(|it| table::noun(it)))
            )
        }
    }
}

/// States what to change, or `None` if the design needs no change.
pub(crate) fn fix(review: &Review) -> Option<String> {
    fix_with(review, true)
}

/// States the [`fix`]. Unless `has_room`, it leaves the proof to the table.
pub(super) fn fix_with(review: &Review, has_room: bool) -> Option<String> {
    let (design, tried) = (&review.original.design, review.rejected.len() as u64);
    match (&review.fix, design.storage()) {
        (Some(fix), _) => Some(change(review, fix, has_room)),
        _ if !review.original.needs_fix() => None,
        _ if review.is_interrupted() => {
            Some("The review was interrupted before it had found one.".to_owned())
        }
        (None, Some(storage)) if design.available_fences().is_empty() => Some(format!(
            "None was found, because {} offers no check that protects a read followed by a write. If yours accepts \
             If-Match with a version, add --fence version.",
            storage.title()
        )),
        _ if tried == 0 => Some("No change is known that addresses this.".to_owned()),
        (None, _) => {
            Some(format!("None was found in {}. --verbose lists them.", counted(tried, "tested change")))
        }
    }
}

/// States the problem and the fix in one paragraph, for a CI log.
pub(crate) fn in_short(review: &Review) -> String {
    let fix = fix(review).map(|it| format!(" Fix: {it}")).unwrap_or_default();
    (problem(review) + &fix).replace('\u{a0}', " ")
}

impl Summary<'_> {
    /// Returns the signal of the worst design as it was given.
    pub(crate) fn signal(&self) -> Signal {
        self.reviews.iter().filter_map(|it| status(&it.original).signal).min().unwrap_or_default()
    }

    /// Says which of several designs to choose, and why.
    pub(crate) fn choice(&self) -> (String, String) {
        let Some(best) = review::recommended(self.reviews) else {
            return ("No design passed every test, so none is recommended.".to_owned(), String::new());
        };
        let (name, fixed) = (best.original.design.name(), &best.best().design);
        let choice = match &best.fix {
            None => format!("Use {name}."),
            Some(_) if fixed.row().lock == best.original.design.row().lock => {
                format!("Use {name}, with its fix.")
            }
            Some(_) if fixed.has_lock() => format!("Use {} in place of {name}.", fixed.row().lock.name),
            Some(_) => format!("Use a check in the storage in place of {name}."),
        };
        let others = review::ranked(self.reviews).into_iter().filter(|it| !std::ptr::eq(*it, best));
        let reason = |(advantage, others): (Option<Advantage>, Vec<&Review>)| {
            let others = names(others);
            match advantage {
                Some(Advantage::WorksWithoutFaults) => {
                    format!("Unlike {others}, it works when there is no fault.")
                }
                Some(Advantage::KeepsData) => format!("Unlike {others}, it already keeps the data correct."),
                Some(Advantage::NeedsNoChange) => {
                    format!("Unlike {others}, it needs no change.")
                }
                Some(Advantage::FewerChanges) => format!("It needs fewer changes than {others}."),
                Some(Advantage::Recovers) => format!("Unlike {others}, it recovers from a dead holder."),
                Some(Advantage::MoreTested) => format!("It was tested against more faults than {others}."),
                Some(Advantage::MoreWithstood) => {
                    format!("It keeps one holder under more faults than {others}.")
                }
                Some(Advantage::ShorterOutage) => format!("Its outage is shorter than that of {others}."),
                _ => format!("It did as well as {others}."),
            }
        };
        let (passing, failing): (Vec<_>, Vec<_>) =
            others.partition(|it| it.best().exit() == Exit::AsExpected);
        let mut reasons = Vec::from_iter(
            group(passing.into_iter().map(|it| (best.advantage_over(it), it))).into_iter().map(reason),
        );
        reasons.extend(
            (!failing.is_empty()).then(|| format!("No variant of {} passed every test.", names(failing))),
        );
        (choice, reasons.join(" ") + &conditions(best.best(), false))
    }
}
