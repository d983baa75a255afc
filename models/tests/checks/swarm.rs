//! Random faults against every lock and library in the catalogue. `swarm/properties.rs` states what must hold.
//!
//! `PROPTEST_RNG_SEED` selects the cases, and `FENCEPOST_CASES` sets their number per family. A failure is printed as
//! a line for `swarm/regressions.txt`.

mod case;
mod causes;
mod flaws;
mod generate;
mod properties;
mod reasons;

use std::panic::catch_unwind;

use fencepost_models::catalogue;

use crate::support::cases;
use case::Case;
use generate::Generator;
pub use generate::faults;

/// Returns the violation that a case causes, if any.
fn violation(case: &Case) -> Option<String> {
    catch_unwind(|| properties::check(case).err()).unwrap_or_else(|_| Some("panic".to_owned()))
}

/// Removes the faults and settings that a failure does not need.
fn shrink(mut case: Case) -> Case {
    while let Some(smaller) = case.smaller().into_iter().find(|candidate| violation(candidate).is_some()) {
        case = smaller;
    }
    case
}

/// Returns a case and, for one in three, the same with the data on the lock's servers.
fn with_shared_data(case: Case) -> Vec<Case> {
    let mut shared = case.clone();
    shared.settings.insert("data".to_owned(), 1);
    let differs = case.seed.is_multiple_of(3) && shared.config().data() != case.config().data();
    [case].into_iter().chain(differs.then_some(shared)).collect()
}

#[test]
fn every_family_has_the_general_properties() {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(0, |seed| seed.parse().unwrap());
    let mut failures = Vec::new();
    // Other tests of this process install custom locks.
    let is_built_in = |family: &&_| catalogue::LOCKS.iter().any(|lock| lock.family == *family);
    for (family, index) in catalogue::families().filter(is_built_in).zip(0..) {
        let mut generator = Generator::new(seed, index);
        let all = (0..cases(30).cases).map(|_| generator.case(family)).flat_map(with_shared_data);
        for case in all.filter(|case| violation(case).is_some()).take(5).map(shrink) {
            let json = serde_json::to_string(&case).unwrap();
            failures.push(format!("{}: {}\nNAME {json}", case.lock, violation(&case).unwrap()));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Returns the cases that once failed, with their names.
fn regressions() -> impl Iterator<Item = (&'static str, Case)> {
    let lines = include_str!("../swarm/regressions.txt").lines().map(|line| line.split_once(' ').unwrap());
    lines.map(|(name, case)| (name, serde_json::from_str(case).unwrap()))
}

#[test]
fn past_failures_stay_fixed() {
    let failure = |(name, case)| Some((name, violation(&case)?));
    assert_eq!(Vec::from_iter(regressions().filter_map(failure)), []);
}
