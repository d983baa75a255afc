//! Request outcomes after a connection ends.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Event, F, FenceMode, OpId, WorkerId};
use fencepost_models::base::rpc::{NoReply, Rpc, Traced};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};
use fencepost_sim::{Incoming, Message, World};

const SECOND: u64 = 1_000_000_000;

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
        world.add_faults(&[Fault {
            what: FaultKind::Kill,
            target: Target::Node("server".to_owned()),
            when: Trigger::Time { ns: 10 * SECOND as i64 },
            lasts_ns: None,
        }]);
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
    let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload("ledger").unwrap());
    let mut config = RunConfig::new(1, lock, workload, FenceMode::Off);
    (config.clients, config.jobs) = (1, 1);
    config.work = Duration::from_secs(3)..=Duration::from_secs(3);
    config.faults = vec![Fault {
        what,
        target: Target::Node("ledger".to_owned()),
        when: Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: SECOND as i64 },
        lasts_ns: Some(SECOND as i64),
    }];
    let output = run(&config);
    let outcome = |event: &Event| match event {
        Event::Ok(op) if op.f == F::Write => Some("ok"),
        Event::Fail(op) if op.f == F::Write => Some("fail"),
        Event::Info(op) if op.f == F::Write => Some("info"),
        _ => None,
    };
    let outcomes = output.entries.iter().filter_map(|entry| outcome(&entry.event)).collect();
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
    assert!(end_ns < 30 * SECOND, "the run does not stall");
}
