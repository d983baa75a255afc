//! Linux TCP behaviour as a process sees it: sessions, half-close, full buffers and silent peers.

use std::future::pending;

use crate::support::*;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::{Connection, Disconnected, Incoming, Keepalive, Latency, NoMessage, Node, SendError};

/// A node that accepts connections and serves each in a task of its own.
fn sessions<F>(stage: Stage, serve: impl Fn(Node, Log, Connection<Num, Num>) -> F + Copy + 'static) -> Stage
where
    F: Future<Output = ()> + 'static,
{
    stage.node("server", move |node, log| async move {
        let listener = node.listen::<Num, Num>("echo");
        loop {
            let connection = listener.accept().await;
            node.spawn(serve(node.clone(), log.clone(), connection));
        }
    })
}

/// Responds until the client is done, then closes.
async fn echo(_: Node, log: Log, client: Connection<Num, Num>) {
    loop {
        match client.recv().await {
            Ok(number) => client.send(number),
            Err(end) => return log.add(format_args!("session {end:?}")),
        }
    }
}

#[test]
fn a_listener_gives_each_client_a_session_of_its_own() {
    let log = sessions(Stage::new(1), echo)
        .node("client", |node, log| async move {
            let (first, second) = (connect(&node, "server").await, connect(&node, "server").await);
            second.send(Num(2));
            log.add(format_args!("second {:?}", second.recv().await));
            first.send(Num(1));
            log.add(format_args!("first {:?}", first.recv().await));
        })
        .run();
    let ends = ["9ms session Closed", "9ms session Closed"];
    assert_eq!(log, ["6ms second Ok(Num(2))", "8ms first Ok(Num(1))", ends[0], ends[1]]);
}

#[test]
fn clients_of_a_paused_process_connect_and_wait_to_be_accepted() {
    let log = sessions(Stage::new(1), echo)
        .client(async |_, log, server| {
            log.add("connected");
            server.send(Num(1));
            log.debug(server.recv().await);
        })
        .fault(pause(), node("server"), at(ms(0)), for_ms(500))
        .run();
    assert_eq!(log, ["2ms connected", "501ms Ok(Num(1))", "502ms session Closed"]);
}

#[test]
fn unaccepted_connections_are_reset_when_the_process_dies() {
    let log = sessions(Stage::new(1), echo)
        .client(async |_, log, server| {
            log.debug(server.recv().await);
        })
        .fault(pause(), node("server"), at(ms(0)), None)
        .fault(FaultKind::Kill, node("server"), at(ms(10)), None)
        .run();
    assert_eq!(log, ["11ms Err(Reset)"]);
}

#[test]
fn a_client_can_read_the_response_after_a_half_close() {
    let log = sessions(Stage::new(1), |node, log, client| async move {
        let mut sum = 0;
        while let Ok(Num(number)) = client.recv().await {
            sum += number;
        }
        node.work("add", ms(10)).await;
        log.add("answers");
        client.send(Num(sum));
    })
    .client(async |_, log, server| {
        (1..=4).for_each(|number| server.send(Num(number)));
        server.finish();
        log.debug(server.try_send(Num(5)));
        log.add(format_args!("{:?} {:?}", server.recv().await, server.recv().await));
    })
    .run();
    let refused = format!("2ms Err({:?})", SendError::<Num>::Disconnected(Disconnected::Closed));
    assert_eq!(log, [refused.as_str(), "13ms answers", "14ms Ok(Num(10)) Err(Closed)"]);
}

#[test]
fn the_first_request_after_a_graceful_close_is_sent_and_the_second_is_not() {
    let log = sessions(Stage::new(1), |_, _, _| async {})
        .client(async |node, log, server| {
            log.debug(server.recv().await);
            for _ in 0..2 {
                log.add(format_args!("{:?}, reset: {}", server.try_send(Num(1)), server.is_reset()));
                node.sleep(ms(10)).await;
            }
        })
        .run();
    assert_eq!(
        log,
        ["4ms Err(Closed)", "4ms Ok(()), reset: false", "14ms Err(Disconnected(Reset)), reset: true"]
    );
}

#[test]
fn closing_with_unread_data_resets_the_peer() {
    let log = Stage::new(1)
        .echo("server", ms(20))
        .client(async |node, log, server| {
            server.send(Num(1));
            // The response arrives but is not read.
            log.debug(server.recv_within(ms(10)).await == Err(NoMessage::TimedOut));
            node.sleep(ms(50)).await;
        })
        .run();
    assert_eq!(log, ["3ms got 1", "12ms true", "63ms ended Reset"]);
}

#[test]
fn a_close_is_detectable_before_buffered_messages_are_read() {
    let log = Stage::new(1)
        .node("server", |node, _| async move {
            let inbox = inbox(&node);
            let (client, _) = inbox.recv().await;
            client.send(Num(7));
            node.sleep(ms(100)).await;
        })
        .client(async |_, log, server| {
            server.send(Num(1));
            log.debug(server.closed().await);
            log.debug(server.recv().await);
        })
        .run();
    assert_eq!(log, ["104ms Closed", "104ms Ok(Num(7))"]);
}

#[test]
fn a_sender_finds_the_buffers_full_until_the_reader_is_back() {
    let log = sessions(Stage::new(1), |_, log, client| async move {
        let mut read = 0;
        while client.recv().await.is_ok() {
            read += 1;
        }
        log.add(format_args!("read {read}"));
    })
    .client(async |_, _, server| {
        let (mut sent, mut waited) = (0, false);
        while sent < 100_000 {
            match server.try_send(Num(sent)) {
                Ok(()) => sent += 1,
                Err(SendError::Full(Num(number))) => {
                    assert_eq!(number, sent);
                    server.writable().await;
                    waited = true;
                }
                Err(error) => panic!("{error:?}"),
            }
        }
        assert!(waited, "so much does not fit in");
    })
    .fault(pause(), node("server"), at(ms(1)), for_ms(1000))
    .run();
    assert_eq!(log, ["1.195s read 100000"]);
}

/// Returns when a server detects that a client's host is permanently down.
fn notices(settings: impl Fn(&Connection<Num, Num>) + Copy + 'static) -> Vec<String> {
    sessions(Stage::new(1), move |_, log, client| async move {
        settings(&client);
        log.debug(client.closed().await);
    })
    .client(async |_, _, server| {
        pending::<()>().await;
        drop(server);
    })
    .fault(FaultKind::PowerOff, node("client"), at(ms(10)), None)
    .run_for(secs(10_000))
}

#[test]
fn a_silent_peer_is_never_detected_without_probes() {
    assert_eq!(notices(|_| ()), [""; 0]);
    assert_eq!(notices(|client| client.set_user_timeout(Some(secs(3)))), [""; 0]);
    assert_eq!(notices(|client| client.set_keepalive(Some(Keepalive::default()))), ["7875.003s TimedOut"]);
    let keepalive = Keepalive { idle: secs(2), interval: secs(1), count: 3 };
    assert_eq!(notices(move |client| client.set_keepalive(Some(keepalive))), ["5.003s TimedOut"]);
}

#[test]
fn an_inbox_can_probe_its_clients() {
    let log = Stage::new(1)
        .node("server", |node, log| async move {
            let inbox = inbox(&node);
            let (client, _) = inbox.recv().await;
            client.set_keepalive(Some(Keepalive { idle: secs(2), interval: secs(1), count: 9 }));
            client.set_user_timeout(Some(secs(4)));
            log.debug(inbox.recv().await.1);
        })
        .client(async |_, _, server| {
            server.send(Num(1));
            pending::<()>().await;
        })
        .fault(FaultKind::PowerOff, node("client"), at(ms(10)), None)
        .run();
    assert_eq!(log, ["4.003s Ended(TimedOut)"]);
}

#[test]
fn a_cut_return_path_loses_the_response_to_an_executed_request() {
    let log = echo_server()
        .client(async |node, log, server| {
            node.sleep(ms(20)).await;
            server.send(Num(1));
            log.debug(server.recv().await);
        })
        .fault(cut("client"), node("server"), at(ms(10)), None)
        .run();
    assert_eq!(log, ["23ms got 1", "924.822s Err(TimedOut)", "924.823s ended TimedOut"]);
}

#[test]
fn a_link_that_loses_packets_is_a_slow_link() {
    let log = Stage::new(3)
        .echo("server", ms(0))
        .client(async |_, log, server| {
            for number in 0..100 {
                server.send(Num(number));
                assert_eq!(server.recv().await, Ok(Num(number)));
            }
            log.add("done");
        })
        .fault(FaultKind::LosePackets { percent: 10 }, node("server"), at(ms(0)), None)
        .run();
    let done = log.iter().find(|line| line.contains("done")).unwrap();
    assert!(done.ends_with("s done") && !done.contains("ms"), "it took a second and more: {done}");
}

#[test]
fn a_slow_link_is_slower_both_ways_and_as_fast_as_before_in_the_end() {
    let log = echo_server()
        .client(async |node, log, server| {
            for number in 0..2 {
                node.sleep(ms(100)).await;
                server.send(Num(number));
                let _ = server.recv().await;
                log.add("answered");
            }
        })
        .fault(FaultKind::SlowLink { by_ns: ns(ms(30)) }, node("server"), at(ms(50)), for_ms(100))
        .run();
    assert_eq!(log[..4], ["133ms got 0", "164ms answered", "265ms got 1", "266ms answered"]);
}

#[test]
fn link_faults_do_not_affect_loopback() {
    let mut stage = Stage::new(1).latency(Latency::Constant(ms(1))).node("other", |_, _| async {});
    let host = stage.world.add_host();
    let log = stage
        .node_on(host, "server", |node, _| async move { echo_requests(&inbox(&node)).await })
        .node_on(host, "client", |node, log| async move {
            node.sleep(ms(10)).await;
            let server = connect(&node, "server").await;
            server.send(Num(1));
            log.debug(server.recv().await);
        })
        .fault(FaultKind::Isolate, node("server"), at(ms(5)), None)
        .run();
    assert_eq!(log, ["10.08ms Ok(Num(1))"]);
}

#[test]
fn an_inbox_can_close_all_connections_and_accept_new_ones() {
    let log = Stage::new(1)
        .node("server", |node, _| async move {
            let inbox = inbox(&node);
            for answered in 1.. {
                let (client, Incoming::Message(number)) = inbox.recv().await else { continue };
                client.send(number);
                if answered == 1 {
                    inbox.disconnect_all();
                }
            }
        })
        .node("client", |node, log| async move {
            for number in 1..=2 {
                let server = connect(&node, "server").await;
                server.send(Num(number));
                log.debug(server.recv().await);
                if number == 1 {
                    log.debug(server.recv().await);
                }
            }
        })
        .run();
    assert_eq!(log, ["4ms Ok(Num(1))", "4ms Err(Closed)", "8ms Ok(Num(2))"]);
}
