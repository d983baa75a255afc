//! Spawning, aborting and observing tasks, and background tasks.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::rc::Rc;

use crate::support::*;
use fencepost_sim::{Incoming, PacketStep, RunEnd, Trace};

#[test]
fn a_task_can_be_aborted_at_an_await() {
    struct Witness(Log);
    impl Drop for Witness {
        fn drop(&mut self) {
            self.0.add("dropped");
        }
    }
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let (worker, witness) = (node.clone(), Witness(log.clone()));
            let task = node.spawn(async move {
                let _witness = witness;
                worker.sleep(secs(10)).await;
                log.add("never");
            });
            node.sleep(secs(1)).await;
            task.abort();
            node.sleep(secs(20)).await;
        })
        .run();
    assert_eq!(log, ["1s dropped"]);
}

#[test]
fn aborting_a_finished_task_affects_no_other_task() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let first = node.spawn(async {});
            node.sleep(secs(1)).await;
            spawn_timer(&node, &log, secs(1), "second");
            first.abort();
        })
        .run();
    assert_eq!(log, ["2s second"]);
}

#[test]
fn a_task_may_abort_itself_and_spawn_another() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let own: Rc<RefCell<Option<fencepost_sim::Task>>> = Rc::default();
            let (worker, handle) = (node.clone(), own.clone());
            let task = node.spawn(async move {
                worker.sleep(secs(1)).await;
                handle.take().expect("it was put there").abort();
                spawn_timer(&worker, &log, secs(1), "heir");
            });
            own.replace(Some(task));
        })
        .run();
    assert_eq!(log, ["2s heir"]);
}

#[test]
fn a_run_ends_when_only_heartbeats_are_left() {
    let mut stage = Stage::new(1)
        .node("server", |node, log| async move {
            let inbox = inbox(&node);
            let server = node.clone();
            node.spawn(async move {
                loop {
                    server.idle(secs(1)).await;
                    log.add("beat");
                }
            });
            echo_requests(&inbox).await;
            pending::<()>().await;
        })
        .node("client", |node, _| async move {
            node.sleep(ms(2_500)).await;
        });
    assert_eq!(stage.world.run(secs(3600)), RunEnd::Quiescent);
    assert_eq!(stage.log.lines(), ["1s beat", "2s beat"]);
}

#[test]
fn polling_a_dead_host_in_the_background_does_not_keep_the_run_alive() {
    let mut stage = Stage::new(1)
        .node("server", |node, log| async move {
            let inbox = inbox(&node);
            while let (_, Incoming::Message(_)) = inbox.recv().await {
                log.add("asked");
            }
        })
        .node("watcher", |node, _| async move {
            loop {
                let server = node.lookup("server");
                let Ok(connection) = node.connect_idly::<Num, Num>(server, "echo").await else { continue };
                while !connection.is_reset() {
                    connection.send(Num(1));
                    node.idle(secs(1)).await;
                }
            }
        })
        .node("client", |node, _| async move {
            node.sleep(ms(2_500)).await;
        })
        .fault(fencepost_sim::fault::FaultKind::PowerOff, node("server"), at(ms(1_500)), None);
    assert_eq!(stage.world.run(secs(3600)), RunEnd::Quiescent);
    assert_eq!(stage.log.lines().len(), 2);
    assert_eq!(stage.world.probe().now_ns() / 1_000_000, 2_500);
}

/// Returns when a run ends in which the client goes down permanently before its response arrives.
fn end_of_a_run_with_a_dead_client(ignoring_endings: bool) -> u64 {
    let mut stage = Stage::new(1)
        .node("server", move |node, _| async move {
            let inbox = if ignoring_endings { inbox(&node).ignoring_endings() } else { inbox(&node) };
            while let (peer, Incoming::Message(number)) = inbox.recv().await {
                node.sleep(secs(5)).await;
                peer.send(number);
            }
        })
        .client(async |_, _, server| {
            server.send(Num(1));
            pending::<()>().await;
        })
        .fault(fencepost_sim::fault::FaultKind::PowerOff, node("client"), at(secs(1)), None);
    assert_eq!(stage.world.run(secs(3600)), RunEnd::Quiescent);
    stage.world.probe().now_ns() / 1_000_000_000
}

#[test]
fn retransmissions_keep_the_run_alive_only_if_a_task_awaits_their_outcome() {
    assert_eq!(end_of_a_run_with_a_dead_client(true), 5);
    assert!(end_of_a_run_with_a_dead_client(false) > 900);
}

#[test]
fn a_paused_process_runs_each_task_once_after_it_resumes() {
    let polls = Rc::new(Cell::new(0));
    let count = polls.clone();
    let stage = Stage::new(1)
        .node("a", move |node, log| {
            let count = count.clone();
            async move {
                // Three timers wake one task while the process is paused.
                let timers = [1, 2, 3].map(|time| Box::pin(node.sleep(secs(time))));
                let mut timers = Vec::from(timers);
                std::future::poll_fn(|cx| {
                    count.set(count.get() + 1);
                    timers.retain_mut(|timer| timer.as_mut().poll(cx).is_pending());
                    if timers.is_empty() { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
                })
                .await;
                log.add("done");
            }
        })
        .fault(pause(), node("a"), at(ms(500)), Some(secs(9)));
    assert_eq!(stage.run(), ["9.5s done"]);
    assert_eq!(polls.get(), 2);
}

#[test]
fn an_observer_is_called_after_every_step() {
    let mut stage = Stage::new(1).node("a", |node, _| async move {
        for _ in 0..10 {
            node.sleep(ms(1)).await;
        }
    });
    let (steps, probe) = (Rc::new(RefCell::new(Vec::new())), stage.world.probe());
    let seen = steps.clone();
    stage.world.observe_steps(move || seen.borrow_mut().push(probe.now_ns() / 1_000_000));
    stage.world.run(secs(1));
    assert_eq!(*steps.borrow(), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
}

#[test]
fn a_trace_shows_packets_timers_faults_and_disks() {
    let mut stage = echo_server().client(async |node, _, server| {
        server.send(Num(42));
        server.recv().await.expect("it answers");
        node.disk().append("file", b"hello").expect("there is room");
        node.disk().fsync("file").await.expect("the disk works");
        node.sleep(ms(5)).await;
    });
    let trace = Rc::new(RefCell::new(Vec::new()));
    let seen = trace.clone();
    stage.world.trace(move |step| seen.borrow_mut().push(step.clone()));
    stage.fault(pause(), node("client"), at(secs(1)), for_ms(1)).run();
    let trace = trace.borrow();
    let has = |what: &dyn Fn(&Trace) -> bool| assert!(trace.iter().any(what), "{trace:#?}");
    let of_42 = |step, operation: &Option<u64>, wanted| *operation == Some(42) && step == wanted;
    has(
        &|trace| matches!(trace, Trace::Packet { step, operation, .. } if of_42(*step, operation, PacketStep::Sent)),
    );
    has(&|trace| matches!(trace, Trace::Packet { step, .. } if *step == PacketStep::Arrived));
    has(&|trace| matches!(trace, Trace::Timer { .. }));
    has(&|trace| matches!(trace, Trace::Disk { file, .. } if file == "file"));
    has(&|trace| matches!(trace, Trace::Fault(_)));
}
