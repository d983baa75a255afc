//! Request outcomes after a connection ends.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Event, F, OpId, WorkerId};
use fencepost_models::base::rpc::{NoReply, Rpc, Traced};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::{Incoming, Message, World};

use crate::support::faults::{SECOND, after_first_grant, at_time, node, permanent, temporary};
use crate::support::runs::{events, exactly_s, unfenced_ledger};

struct Answer;

impl Message for Answer {}

/// A server responds once, then exits or is killed. A minute later, the client sends two more requests.
fn later_answers(kill: bool) -> [Result<(), NoReply>; 2] {
    let mut world = World::new(1);
    world.add_node("server", move |node| async move {
        let inbox = node.bind::<Traced<u32>, Answer>("service");
        let (client, Incoming::Message(_)) = inbox.recv().await else { panic!("expected a request") };
        client.send(Answer);
        if kill {
            std::future::pending::<()>().await;
        }
    });
    let found = Rc::new(Cell::new(None));
    let told = found.clone();
    world.add_node("client", move |node| {
        let told = told.clone();
        async move {
            let rpc = Rpc::<_, Answer>::new(&node, node.lookup("server"), "service", Duration::from_secs(1));
            let request = || Traced { op: OpId(1), worker: WorkerId(0), hold: None, request: 7_u32 };
            assert!(rpc.call(request()).await.is_ok());
            node.sleep(Duration::from_secs(60)).await;
            let second = rpc.call(request()).await.map(|_| ());
            told.set(Some([second, rpc.call(request()).await.map(|_| ())]));
        }
    });
    if kill {
        world.add_faults(&[permanent(FaultKind::Kill, node("server"), at_time(10 * SECOND))]);
    }
    world.run(Duration::from_secs(600));
    found.take().unwrap()
}

/// The kernel closes a dead process's sockets, so the client notices only on its next request. That request
/// is indeterminate, and the following one is not sent.
#[test]
fn the_first_request_after_the_end_of_a_server_is_lost_and_the_next_one_is_not_sent() {
    for kill in [true, false] {
        assert_eq!(later_answers(kill), [Err(NoReply::Disconnected), Err(NoReply::NotSent)]);
    }
}

/// Returns the outcome of a write sent after the ledger has restarted from this fault.
fn write_after(what: FaultKind) -> (Vec<&'static str>, u64) {
    let faults = vec![temporary(what, node("ledger"), after_first_grant(SECOND), SECOND)];
    let output =
        run(&RunConfig { clients: 1, jobs: 1, work: exactly_s(3), faults, ..unfenced_ledger(1, "redis") });
    let outcome = |event: &Event| match event {
        Event::Ok(op) if op.f == F::Write => Some("ok"),
        Event::Fail(op) if op.f == F::Write => Some("fail"),
        Event::Info(op) if op.f == F::Write => Some("info"),
        _ => None,
    };
    let outcomes = events(&output).filter_map(outcome).collect();
    (outcomes, output.entries.last().unwrap().time_ns)
}

#[test]
fn a_pool_replaces_a_connection_that_a_killed_ledger_has_closed() {
    assert_eq!(write_after(FaultKind::Kill).0, ["ok"]);
}

#[test]
fn a_write_on_a_half_open_connection_is_indeterminate() {
    // A host that loses power closes nothing.
    let (outcomes, end_ns) = write_after(FaultKind::PowerOff);
    assert_eq!(outcomes, ["info"], "the write is not retried");
    assert!(end_ns < 30 * SECOND as u64, "the run does not stall");
}
