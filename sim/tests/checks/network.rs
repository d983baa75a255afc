//! Connections deliver in order and at most once; links can be slow, cut, or hold a message back.

use std::collections::BTreeSet;

use crate::support::*;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::{Connection, Incoming, Latency, Node, RunEnd};

fn hold(to: &str) -> FaultKind {
    FaultKind::HoldMessage { to: node(to) }
}

/// Sends 1, 2 and 3, ten milliseconds apart, from 10 ms on.
async fn send_three(node: Node, _: Log, server: Connection<Num, Num>) {
    node.sleep(ms(8)).await;
    for number in 1..=3 {
        server.send(Num(number));
        node.sleep(ms(10)).await;
    }
    std::future::pending::<()>().await;
}

#[test]
fn a_connection_delivers_in_order_however_latencies_vary() {
    for seed in 0..50 {
        let log = Stage::new(seed)
            .latency(Latency::Uniform(ms(1)..=ms(50)))
            .echo("server", ms(0))
            .client(send_three)
            .run();
        let got: Vec<_> = log.iter().map(|line| line.split_once(' ').unwrap().1).collect();
        assert_eq!(got, ["got 1", "got 2", "got 3"]);
    }
}

#[test]
fn two_connections_are_not_ordered_relative_to_each_other() {
    let orders: BTreeSet<Vec<String>> = (0..50)
        .map(|seed| {
            let log = Stage::new(seed)
                .latency(Latency::Uniform(ms(1)..=ms(50)))
                .echo("server", ms(0))
                .node("client", |node, _| async move {
                    let (first, second) = (connect(&node, "server").await, connect(&node, "server").await);
                    first.send(Num(1));
                    second.send(Num(2));
                    std::future::pending::<()>().await;
                })
                .run();
            log.iter().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect()
        })
        .collect();
    assert_eq!(orders.len(), 2);
}

#[test]
fn a_link_may_have_its_own_latency_one_way() {
    let mut stage = echo_server().client(async |_, log, server| {
        server.send(Num(1));
        let _ = server.recv().await;
        log.add("answered");
        std::future::pending::<()>().await;
    });
    let client = stage.log.probe().node_id("client").unwrap();
    stage.world.set_link_latency(FIRST, client, Latency::Constant(ms(20)));
    assert_eq!(stage.run(), ["22ms got 1", "42ms answered"]);
}

#[test]
fn a_held_message_blocks_later_ones_on_its_connection() {
    let log = echo_server()
        .client(send_three)
        .fault(hold("server"), node("client"), at(ms(15)), Some(secs(60)))
        .observed()
        .run();
    assert_eq!(
        log,
        [
            "11ms got 1",
            "20ms HoldMessage { from: NodeId(1), to: NodeId(0), operation: Some(2) }",
            "60.021s DeliverMessage { from: NodeId(1), to: NodeId(0), operation: Some(2) }",
            "60.021s got 2",
            "60.021s got 3",
        ]
    );
}

#[test]
fn a_message_held_forever_does_not_keep_the_run_alive() {
    let mut stage = echo_server().client(send_three).fault(hold("server"), node("client"), at(ms(15)), None);
    assert_eq!(stage.world.run(secs(3600)), RunEnd::Quiescent);
    assert_eq!(stage.log.lines(), ["11ms got 1"]);
}

#[test]
fn a_held_message_affects_neither_other_connections_nor_the_return_path() {
    let log = echo_server()
        .node("client", |node, log| async move {
            let (first, second) = (connect(&node, "server").await, connect(&node, "server").await);
            first.send(Num(1));
            node.sleep(ms(10)).await;
            first.send(Num(2));
            second.send(Num(3));
            log.add(format_args!("first {:?}", first.recv().await));
            log.add(format_args!("second {:?}", second.recv().await));
            std::future::pending::<()>().await;
        })
        .fault(hold("server"), node("client"), at(ms(10)), Some(secs(60)))
        .run();
    assert_eq!(
        log,
        ["5ms got 1", "14ms first Ok(Num(1))", "15ms got 3", "16ms second Ok(Num(3))", "60.015s got 2"]
    );
}

#[test]
fn a_held_message_is_executed_though_its_client_gave_up() {
    let log = echo_server()
        .client(async |node, log, server| {
            server.send(Num(1));
            log.debug(node.timeout(ms(500), server.recv()).await);
        })
        .fault(hold("server"), node("client"), at(ms(0)), Some(secs(60)))
        .run();
    assert_eq!(log, ["502ms Err(Elapsed)", "60.003s got 1", "60.003s ended Closed"]);
}

#[test]
fn data_sent_over_a_cut_link_is_retransmitted_in_order() {
    let log = echo_server()
        .client(send_three)
        .fault(cut("server"), node("client"), at(ms(15)), for_ms(1000))
        .observed()
        .run();
    assert_eq!(
        log,
        [
            "11ms got 1",
            "15ms Cut { from: NodeId(1), to: NodeId(0) }",
            "1.015s Heal { from: NodeId(1), to: NodeId(0) }",
            "1.621s got 2",
            "1.621s got 3",
        ]
    );
}

/// Returns the log of one request, sent at 10 ms, while `what` hits `victim` for a second from 5 ms on.
fn asking(what: FaultKind, victim: &str) -> Vec<String> {
    echo_server()
        .client(async |node, log, server| {
            node.sleep(ms(8)).await;
            server.send(Num(1));
            let _ = server.recv().await;
            log.add("answered");
            std::future::pending::<()>().await;
        })
        .fault(what, node(victim), at(ms(5)), for_ms(1000))
        .run()
}

#[test]
fn a_cut_one_way_leaves_the_other_way_open() {
    assert_eq!(asking(cut("server"), "client"), ["1.611s got 1", "1.612s answered"]);
    assert_eq!(asking(cut("client"), "server"), ["11ms got 1", "1.612s answered"]);
}

#[test]
fn an_isolated_node_is_cut_off_both_ways() {
    assert_eq!(asking(FaultKind::Isolate, "client"), ["1.611s got 1", "1.612s answered"]);
}

#[test]
fn a_link_recovers_when_its_last_cut_is_healed() {
    let log = echo_server()
        .client(send_three)
        .fault(cut("server"), node("client"), at(ms(5)), for_ms(1000))
        .fault(FaultKind::Isolate, node("server"), at(ms(500)), for_ms(1000))
        .run();
    assert_eq!(log, ["1.611s got 1", "1.611s got 2", "1.611s got 3"]);
}

#[test]
fn a_lost_reset_is_not_retransmitted() {
    let log = echo_server()
        .client(send_three)
        .fault(cut("server"), node("client"), at(ms(15)), for_ms(1000))
        // The response to 1 is still unread.
        .fault(FaultKind::Kill, node("client"), at(ms(25)), None)
        .run();
    assert_eq!(log, ["11ms got 1"]);
}

#[test]
fn a_lost_fin_is_retransmitted() {
    let log = echo_server()
        .client(send_three)
        .fault(cut("server"), node("client"), at(ms(5)), for_ms(1000))
        .fault(FaultKind::Kill, node("client"), at(ms(25)), None)
        .run();
    assert_eq!(log, ["1.611s got 1", "1.611s got 2", "1.611s ended Closed"]);
}

#[test]
fn connecting_waits_for_the_link_in_both_directions() {
    for (from, to) in [("client", "server"), ("server", "client")] {
        let log = echo_server()
            .node("client", |node, log| async move {
                node.sleep(ms(10)).await;
                let server = connect(&node, "server").await;
                log.add("connected");
                drop(server);
            })
            .fault(cut(to), node(from), at(ms(5)), for_ms(1000))
            .run();
        assert_eq!(log[0], "1.012s connected", "the client's kernel asks again after a second");
    }
}

#[test]
fn connecting_to_an_unbound_service_is_refused() {
    let log = Stage::new(1)
        .node("server", |_, _| async {})
        .node("client", |node, log| async move {
            let opened = node.connect::<Num, Num>(FIRST, "echo").await;
            log.debug(opened.map(|_| ()));
        })
        .run();
    assert_eq!(log, ["2ms Err(Refused)"]);
}

#[test]
fn a_client_that_gives_up_connecting_leaves_no_connection() {
    for patience in [0, 1, 2, 3] {
        let log = Stage::new(1)
            .node("server", |node, log| async move {
                let inbox = inbox(&node);
                while let (peer, Incoming::Ended(how)) = inbox.recv().await {
                    // An accepted connection has ended, and any other was never established.
                    log.add(format_args!("{how:?} {}", peer.connection()));
                }
            })
            .node("client", move |node, _| async move {
                let _ = node.timeout(ms(patience), node.connect::<Num, Num>(FIRST, "echo")).await;
                std::future::pending::<()>().await;
            })
            .run();
        // The response takes 2 ms, just too late for a timeout of that length.
        let accepted = if patience > 2 { 1 } else { 0 };
        assert_eq!(log.len(), accepted, "after {patience} ms: {log:?}");
    }
}

#[test]
fn a_connection_that_is_dropped_delivers_what_it_sent_and_then_ends() {
    let log = echo_server()
        .client(async |_, _, server| {
            server.send(Num(1));
            server.send(Num(2));
        })
        .run();
    assert_eq!(log, ["3ms got 1", "3ms got 2", "3ms ended Closed"]);
}

#[test]
fn a_dropped_service_closes_its_connections_and_can_be_rebound() {
    let log = Stage::new(1)
        .node("server", |node, _| async move {
            let first = inbox(&node);
            node.sleep(ms(10)).await;
            drop(first);
            node.sleep(ms(10)).await;
            echo_requests(&inbox(&node)).await;
        })
        .node("client", |node, log| async move {
            let server = connect(&node, "server").await;
            log.debug(server.recv().await);
            let opened = node.connect::<Num, Num>(FIRST, "echo").await;
            log.debug(opened.map(|_| ()));
            node.sleep(ms(10)).await;
            let server = connect(&node, "server").await;
            server.send(Num(3));
            log.debug(server.recv().await);
        })
        .run();
    assert_eq!(log, ["11ms Err(Closed)", "13ms Err(Refused)", "27ms Ok(Num(3))"]);
}

#[test]
#[should_panic(expected = "wrong message type")]
fn a_message_type_mismatch_panics() {
    struct Other;
    impl fencepost_sim::Message for Other {}
    echo_server()
        .node("client", |node, _| async move {
            let _ = node.connect::<Other, Num>(FIRST, "echo").await;
        })
        .run();
}
