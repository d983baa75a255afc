//! Code written against deprecated names still compiles.

#![expect(deprecated)]

use fencepost_checker::history::{Event, Fault, Nemesis, NodeId};

#[test]
fn fault_constructs_and_matches_nemesis_events() {
    let event = Event::Nemesis(Fault::Kill { node: NodeId(1) });
    assert_eq!(event, Event::Nemesis(Nemesis::Kill { node: NodeId(1) }));
    assert!(matches!(event, Event::Nemesis(Fault::Kill { node: NodeId(1) })));
}
