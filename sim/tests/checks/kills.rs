//! Kills, graceful termination, power loss and restarts.

use crate::support::*;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::{Connection, Disconnected, Incoming, Latency, Node};

/// Attempts every side effect in its destructor.
struct Destructor {
    node: Node,
    to_server: Connection<Num, Num>,
}

impl Drop for Destructor {
    fn drop(&mut self) {
        self.to_server.send(Num(666));
        let _ = self.node.disk().write("tomb", b"written".to_vec());
        self.node.mark("dropped");
        self.node.enter_role("ghost");
        let node = self.node.clone();
        self.node.spawn(async move {
            let _ = node.disk().write("tomb", b"spawned".to_vec());
        });
        assert_eq!(self.node.draw(5..=1000), 5, "a dead process draws nothing");
    }
}

#[test]
fn destructors_of_a_killed_process_have_no_effect() {
    let log = echo_server()
        .node("victim", |node, log| async move {
            log.add(format_args!("tomb: {:?}", node.disk().read("tomb")));
            let destructor = Destructor { to_server: connect(&node, "server").await, node: node.clone() };
            std::future::pending::<()>().await;
            drop(destructor);
        })
        .fault(FaultKind::Kill, node("victim"), at(ms(10)), for_ms(10))
        .fault(pause(), role("ghost"), at(ms(0)), for_ms(1))
        .fault(pause(), role("ghost"), at(ms(300)), for_ms(1))
        .fault(pause(), node("server"), event("dropped", 1, ms(0)), for_ms(1))
        .fault(FaultKind::Kill, node("server"), at(ms(500)), None)
        .observed()
        .run();
    assert_eq!(
        log,
        [
            "0ns tomb: []",
            "10ms Kill { node: NodeId(1) }",
            "11ms ended Closed",
            "20ms Restart { node: NodeId(1) }",
            "20ms tomb: []",
            "500ms Kill { node: NodeId(0) }",
        ]
    );
}

#[test]
fn a_kill_at_a_point_also_stops_concurrent_code() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let step = async {
                node.work("step", ms(0)).await;
                log.add("after the step");
            };
            // The time-out is due at once too, and polled after the step.
            let _ = node.timeout(ms(0), step).await;
            log.add("after the time-out");
        })
        .fault(FaultKind::Kill, node("a"), point("step", 1), None)
        .observed()
        .run();
    assert_eq!(log, ["0ns Kill { node: NodeId(0) }"]);
}

#[test]
fn peers_of_a_killed_process_read_buffered_data_and_then_eof() {
    let log = Stage::new(1)
        .node("server", |node, _| async move {
            let inbox = inbox(&node);
            let (peer, _) = inbox.recv().await;
            peer.send(Num(7));
            node.sleep(secs(100)).await;
        })
        .client(async |node, log, server| {
            server.send(Num(1));
            node.sleep(ms(100)).await;
            for _ in 0..3 {
                log.debug(server.recv().await);
            }
        })
        .fault(FaultKind::Kill, node("server"), at(ms(20)), None)
        .run();
    assert_eq!(log, ["102ms Ok(Num(7))", "102ms Err(Closed)", "102ms Err(Closed)"]);
}

#[test]
fn a_killed_process_refuses_connections_until_it_is_back() {
    let log = echo_server()
        .node("client", |node, log| async move {
            for _ in 0..3 {
                node.sleep(ms(10)).await;
                let opened = node.connect::<Num, Num>(FIRST, "echo").await;
                log.add(opened.map_or("refused", |_| "accepted"));
            }
        })
        .fault(FaultKind::Kill, node("server"), at(ms(15)), for_ms(10))
        .run();
    assert_eq!(
        log,
        ["12ms accepted", "13ms ended Closed", "24ms refused", "36ms accepted", "37ms ended Closed"]
    );
}

#[test]
fn a_connect_in_flight_reaches_the_incarnation_running_on_arrival() {
    let log = echo_server()
        .client(async |_, log, server| {
            server.send(Num(1));
            log.debug(server.recv().await);
        })
        .fault(FaultKind::Kill, node("server"), at(ms(0)), for_ms(0))
        .run();
    assert_eq!(log, ["3ms got 1", "4ms Ok(Num(1))", "5ms ended Closed"]);
}

#[test]
fn a_client_that_dies_while_it_connects_leaves_no_connection() {
    let log = echo_server()
        .node("client", |node, _| async move {
            connect(&node, "server").await.send(Num(1));
        })
        .fault(FaultKind::Kill, node("client"), at(ms(0)), None)
        .run();
    assert_eq!(log, [""; 0]);
}

#[test]
fn a_host_without_power_is_silent_and_answers_old_connections_with_a_reset_once_it_is_back() {
    let log = echo_server()
        .client(async |node, log, server| {
            node.sleep(ms(20)).await;
            server.send(Num(1));
            log.debug(node.timeout(ms(50), server.recv()).await);
            // The client's kernel retransmits, for the fourth time 1.6 s after the first.
            log.debug(server.recv().await);
        })
        .fault(FaultKind::PowerOff, node("server"), at(ms(10)), for_ms(1000))
        .run();
    assert_eq!(log, ["72ms Err(Elapsed)", "1.624s Err(Reset)"]);
}

#[test]
fn connecting_to_a_host_without_power_waits_until_it_is_back() {
    let log = echo_server()
        .node("client", |node, log| async move {
            node.sleep(ms(20)).await;
            let server = connect(&node, "server").await;
            log.add("connected");
            drop(server);
        })
        .fault(FaultKind::PowerOff, node("server"), at(ms(10)), for_ms(1000))
        .run();
    assert_eq!(log, ["1.022s connected", "1.023s ended Closed"]);
}

#[test]
fn sending_to_a_powered_off_host_times_out_after_15_minutes() {
    let log = echo_server()
        .client(async |node, log, server| {
            node.sleep(ms(20)).await;
            server.send(Num(1));
            log.debug(server.recv().await);
        })
        .fault(FaultKind::PowerOff, node("server"), at(ms(10)), None)
        .run();
    assert_eq!(log, ["924.822s Err(TimedOut)"]);
}

#[test]
fn a_restart_runs_the_boot_closure_again_as_a_new_incarnation() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let boots = node.disk().read("boots").len();
            node.disk().append("boots", b"x").unwrap();
            log.add(format_args!("boot {boots}"));
            node.sleep(ms(100)).await;
            log.add("slept");
        })
        .fault(FaultKind::Kill, node("a"), at(ms(50)), for_ms(20))
        .run();
    assert_eq!(log, ["0ns boot 0", "70ms boot 1", "170ms slept"]);
}

#[test]
fn pausing_a_dead_process_does_not_affect_the_next_incarnation() {
    let log = working_for(ms(100))
        .fault(pause(), node("a"), at(ms(10)), for_ms(1000))
        .fault(FaultKind::Kill, node("a"), at(ms(20)), for_ms(10))
        .run();
    assert_eq!(log, ["130ms done"]);
}

#[test]
fn a_power_off_also_hits_a_host_whose_process_was_killed() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            log.debug(node.disk().read("file"));
            node.disk().write("file", vec![1]).unwrap();
        })
        .fault(FaultKind::Kill, node("a"), at(ms(10)), for_ms(20))
        .fault(FaultKind::PowerOff, node("a"), at(ms(20)), for_ms(100))
        .run();
    assert_eq!(log, ["0ns []", "120ms []"], "nothing starts without power, and the page cache is gone");
}

#[test]
fn a_host_has_power_again_when_its_last_outage_is_over() {
    let log = Stage::new(1)
        .node("a", |_, log| async move { log.add("boot") })
        .fault(FaultKind::PowerOff, node("a"), at(ms(10)), for_ms(20))
        .fault(FaultKind::PowerOff, node("a"), at(ms(20)), for_ms(100))
        .run();
    assert_eq!(log, ["0ns boot", "120ms boot"]);
}

#[test]
fn a_power_loss_drops_unsent_data_and_everything_after_it() {
    let log = Stage::new(1)
        .latency(Latency::Constant(ms(5)))
        .node("server", |node, log| async move {
            let inbox = inbox(&node);
            let (client, Incoming::Message(Num(0))) = inbox.recv().await else { panic!("0 is sent first") };
            node.sleep(ms(500)).await;
            client.send(Num(0));
            log.debug(inbox.recv().await.1);
        })
        .node("client", |node, _| async move {
            if node.wall_ns() > fencepost_sim::EPOCH_NS {
                return;
            }
            let server = connect(&node, "server").await;
            for number in 0..3 {
                server.send(Num(number));
                node.sleep(ms(10)).await;
            }
        })
        // 0 arrives before the cut, 1 is dropped by it, and 2 is in flight at the power loss.
        .fault(cut("server"), node("client"), at(ms(18)), for_ms(100))
        .fault(FaultKind::PowerOff, node("client"), at(ms(32)), for_ms(10))
        .run();
    assert_eq!(log, ["525ms Ended(Reset)"]);
}

#[test]
fn data_sent_before_a_kill_still_arrives() {
    let log = echo_server()
        .client(async |node, _, server| {
            node.sleep(ms(17)).await;
            server.send(Num(1));
            node.sleep(ms(80)).await;
        })
        .fault(FaultKind::Kill, node("client"), at(ms(20)), None)
        .run();
    assert_eq!(log, ["20ms got 1", "21ms ended Closed"]);
}

#[test]
fn a_handle_of_a_dead_incarnation_stays_dead_after_the_restart() {
    let kept = std::rc::Rc::new(std::cell::RefCell::new(None::<(Node, Connection<Num, Num>)>));
    let keep = kept.clone();
    let log = echo_server()
        .node("a", move |node, log| {
            let keep = keep.clone();
            async move {
                if let Some((old, to_server)) = keep.take() {
                    assert!(!old.is_alive() && node.is_alive());
                    to_server.send(Num(666));
                    let _ = old.disk().write("file", vec![6]);
                    node.sleep(ms(10)).await;
                    log.add(format_args!("{:?} {:?}", node.disk().read("file"), to_server.recv().await));
                    return;
                }
                let to_server = connect(&node, "server").await;
                keep.replace(Some((node.clone(), to_server)));
                std::future::pending::<()>().await;
            }
        })
        .fault(FaultKind::Kill, node("a"), at(ms(10)), for_ms(10))
        .run();
    assert_eq!(
        log,
        ["11ms ended Closed", format!("30ms [] {:?}", Err::<Num, _>(Disconnected::Closed)).as_str()]
    );
}

/// Saves its state on termination, which takes 20 ms, and again on startup.
fn careful() -> Stage {
    Stage::new(1).node("careful", |node, log| async move {
        log.add(format_args!("has {:?}", node.disk().list()));
        node.terminated().await;
        log.add("saves");
        node.sleep(ms(20)).await;
        node.disk().write("saved", Vec::new()).expect("there is room");
        node.exit(None);
        log.add("runs on to its next await");
        node.disk().write("too late", Vec::new()).expect("it does nothing");
        node.sleep(ms(1)).await;
        log.add("runs on after that");
    })
}

#[test]
fn a_terminated_process_can_shut_down_gracefully() {
    let log = careful().fault(FaultKind::Terminate, node("careful"), at(ms(10)), for_ms(50)).observed().run();
    assert_eq!(
        log,
        [
            "0ns has []",
            "10ms Terminate { node: NodeId(0) }",
            "10ms saves",
            "30ms Exit { node: NodeId(0) }",
            "30ms runs on to its next await",
            "60ms Restart { node: NodeId(0) }",
            "60ms has [\"saved\"]",
        ]
    );
}

#[test]
fn a_process_is_killed_after_its_grace_period() {
    let log = careful().fault(FaultKind::Terminate, node("careful"), at(ms(10)), for_ms(15)).observed().run();
    assert_eq!(
        log,
        [
            "0ns has []",
            "10ms Terminate { node: NodeId(0) }",
            "10ms saves",
            "25ms Kill { node: NodeId(0) }",
            "25ms Restart { node: NodeId(0) }",
            "25ms has []",
        ]
    );
}

#[test]
fn a_paused_process_receives_termination_on_resume() {
    let log = careful()
        .fault(pause(), node("careful"), at(ms(5)), for_ms(95))
        .fault(FaultKind::Terminate, node("careful"), at(ms(10)), None)
        .run();
    assert_eq!(log, ["0ns has []", "100ms saves", "120ms runs on to its next await"]);
}

#[test]
fn a_surviving_process_can_be_terminated_again() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            node.terminated().await;
            log.add("stays");
            node.sleep(ms(20)).await;
            node.terminated().await;
            log.add("ends");
            node.exit(None);
        })
        .fault(FaultKind::Terminate, node("a"), at(ms(10)), None)
        .fault(FaultKind::Terminate, node("a"), at(ms(15)), None)
        .run();
    assert_eq!(log, ["10ms stays", "30ms ends"]);
}

#[test]
fn termination_without_a_handler_exits_at_once_and_closes_connections() {
    let log = echo_server()
        .client(async |_, log, server| {
            log.debug(server.recv().await);
        })
        .fault(FaultKind::Terminate, node("server"), at(ms(10)), None)
        .observed()
        .run();
    assert_eq!(
        log,
        ["10ms Terminate { node: NodeId(0) }", "10ms Exit { node: NodeId(0) }", "11ms Err(Closed)"]
    );
}

#[test]
fn the_supervisor_restarts_a_process_that_exits() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            node.sleep(ms(10)).await;
            let is_first = log.lines().is_empty();
            node.exit(is_first.then_some(ms(5)));
        })
        .node("b", |node, _| async move { node.sleep(secs(1)).await })
        .observed()
        .run();
    let [exit, restart] = ["Exit", "Restart"].map(|what| format!("{what} {{ node: NodeId(0) }}"));
    assert_eq!(log, [format!("10ms {exit}"), format!("15ms {restart}"), format!("25ms {exit}")]);
}
