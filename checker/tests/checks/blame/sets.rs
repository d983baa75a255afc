//! Sets of assumptions and blamed parties, and their descriptions.

use std::collections::BTreeSet;

use fencepost_checker::finding::*;
use fencepost_checker::history::{EndCause, WorkerId};

#[test]
fn a_set_of_assumptions_contains_exactly_the_inserted_ones() {
    assert!(Assumptions::default().is_empty());
    for one in Assumption::ALL {
        let mut set = Assumptions::default();
        set.insert(one);
        assert!(!set.is_empty());
        assert_eq!(set.iter().collect::<Vec<_>>(), [one]);
        assert_eq!(format!("{set:?}"), format!("{{{one:?}}}"));
        for other in Assumption::ALL {
            let both: Assumptions = [one, other].into_iter().collect();
            set.extend([other].into_iter().collect());
            assert_eq!(set, both);
            set = [one].into_iter().collect();
        }
    }
}

#[test]
fn a_set_of_assumptions_is_written_as_a_list() {
    let set: Assumptions = [Assumption::DurableGrant, Assumption::BoundedPause].into_iter().collect();
    let text = serde_json::to_string(&set).unwrap();
    assert_eq!(text, r#"["bounded-pause","durable-grant"]"#);
    assert_eq!(serde_json::from_str::<Assumptions>(&text).unwrap(), set);
}

#[test]
fn the_blame_set_starts_empty() {
    let mut set = BlameSet::default();
    assert!(set.is_empty());
    set.insert(Blame::Holder);
    assert!(!set.is_empty());
    assert_eq!(set.iter().collect::<Vec<_>>(), [Party::Holder]);
}

#[test]
fn each_blame_has_a_distinct_phrase() {
    let client = |bug| Blame::ClientBug { of: WorkerId(0), bug };
    let faults = [
        Blame::Holder,
        Blame::Unexplained,
        Blame::Service(ServiceFault::DoubleGrant),
        Blame::Service(ServiceFault::EarlyEnd(EndCause::Forgotten)),
        Blame::Service(ServiceFault::FalseOk),
        Blame::Token(TokenFault::Repeated),
        Blame::Token(TokenFault::Falling),
        Blame::Resource(ResourceFault::BrokenFence),
        Blame::Resource(ResourceFault::LostWrite),
        client(ClientBug::NoCheck),
        client(ClientBug::WrongRecord),
    ];
    let words: BTreeSet<_> = faults.iter().map(|fault| fault.phrase()).collect();
    assert_eq!(words.len(), faults.len(), "{words:?}");
    let assumptions: BTreeSet<_> = Assumption::ALL.iter().map(|assumption| assumption.phrase()).collect();
    assert_eq!(assumptions.len(), Assumption::ALL.len(), "{assumptions:?}");
    assert!(words.iter().chain(&assumptions).all(|words| words.contains(' ') || *words == "unexplained"));
}
