//! The handshake and the reuse of connection slots.

use super::*;

#[test]
fn a_connection_is_there_for_the_server_when_the_client_has_confirmed_it() {
    let mut rig = Rig::new(2);
    let listener = rig.listen();
    let client = rig.connect();
    rig.until(ms(1));
    assert_eq!(rig.connected(client), None);
    rig.until(ms(2));
    assert_eq!(rig.connected(client), Some(Ok(())));
    assert!(rig.accept(listener).is_none());
    rig.until(ms(3));
    assert!(rig.accept(listener).is_some());
    assert!(rig.is_quiet());
}

#[test]
fn an_unbound_service_refuses_after_a_round_trip() {
    let mut rig = Rig::new(2);
    let client = rig.connect();
    assert_eq!(rig.run_until_idle(), ms(2));
    assert_eq!(rig.connected(client), Some(Err(ConnectError::Refused)));
}

#[test]
fn connecting_times_out_after_127_seconds() {
    let mut rig = Rig::new(2);
    rig.listen();
    rig.power_off(SERVERS);
    let client = rig.connect();
    rig.until(Duration::from_millis(126_999));
    assert_eq!(rig.connected(client), None);
    rig.until(secs(127));
    assert_eq!(rig.connected(client), Some(Err(ConnectError::TimedOut)));
    assert_eq!(
        rig.trace
            .iter()
            .filter(|trace| matches!(trace, Trace::Packet { step: PacketStep::SentAgain, .. }))
            .count(),
        6
    );
}

#[test]
fn a_lost_request_or_answer_is_repeated_after_1_3_and_7_seconds() {
    for (from, to) in [(CLIENTS, SERVERS), (SERVERS, CLIENTS)] {
        let mut rig = Rig::new(2);
        rig.listen();
        rig.cut(from, to);
        let client = rig.connect();
        rig.until(ms(3_500));
        rig.heal(from, to);
        rig.until(ms(7_001));
        assert_eq!(rig.connected(client), None);
        rig.until(ms(7_002));
        assert_eq!(rig.connected(client), Some(Ok(())));
    }
}

#[test]
fn a_client_that_gave_up_leaves_nothing_whenever_it_did() {
    for timeout_ms in 0..3 {
        let mut rig = Rig::new(2);
        let listener = rig.listen();
        let client = rig.connect();
        rig.until(ms(timeout_ms));
        rig.release(client);
        rig.run_until_idle();
        let accepted = rig.accept(listener);
        assert_eq!(accepted.is_some(), timeout_ms == 2, "after {timeout_ms} ms");
        accepted.into_iter().for_each(|server| rig.release(server));
        assert_eq!(rig.net.free.len(), 1);
    }
}

#[test]
fn memory_does_not_grow_with_the_number_of_connections() {
    let mut rig = Rig::new(2);
    let listener = rig.listen();
    for round in 0..10_000 {
        let client = rig.connect();
        rig.run_until_idle();
        let server = rig.accept(listener).unwrap();
        rig.send(client).unwrap();
        if round % 2 == 0 {
            rig.run_until_idle();
            assert_eq!(rig.read(server), Some(Ok(())));
        }
        rig.release(client);
        rig.release(server);
    }
    assert_eq!((rig.net.ends.len(), rig.net.free.len()), (1, 1));
    assert!(rig.net.processes.iter().all(|process| process.ends.is_empty()));
}

#[test]
fn a_stale_endpoint_cannot_affect_a_reused_slot() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.send(client).unwrap();
    rig.release(client);
    rig.release(server);
    let next = rig.connect();
    assert_eq!(next.end_index, client.end_index);
    assert_eq!(rig.send(client), Err(NotSent::Disconnected(Disconnected::Closed)));
    rig.release(client);
    rig.run_until_idle();
    assert_eq!(rig.connected(next), Some(Ok(())));
    assert_eq!(rig.read(next), None);
}

#[test]
fn a_service_that_is_offered_again_after_a_restart_takes_new_connections_only() {
    let mut rig = Rig::new(2);
    rig.listen();
    let client = rig.connect();
    rig.until(ms(2));
    rig.kill(SERVER);
    let listener = rig.listen();
    rig.run_until_idle();
    assert_eq!(rig.read(client), Some(Err(Disconnected::Reset)));
    assert!(rig.accept(listener).is_none());
}

#[test]
fn processes_of_one_host_reach_each_other_whatever_happens_to_links() {
    let mut rig = Rig::new(1);
    rig.net.add_process(CLIENTS);
    rig.net.add_fault(CLIENTS, LinkFault { loss_percent: 100, slow_ns: 5, ..LinkFault::default() });
    rig.listen();
    let client = rig.connect();
    assert_eq!(rig.run_until_idle(), Duration::from_micros(60));
    assert_eq!(rig.connected(client), Some(Ok(())));
}

#[test]
fn every_packet_can_be_traced() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.cut(CLIENTS, SERVERS);
    rig.send(client).unwrap();
    rig.until(ms(300));
    rig.heal(CLIENTS, SERVERS);
    rig.run_until_idle();
    assert_eq!(rig.read(server), Some(Ok(())));
    let steps = rig.trace.iter().map(|trace| match trace {
        Trace::Packet { from, step, .. } => (from.0, *step),
        other => panic!("the network knows nothing of {other:?}"),
    });
    use crate::net::tests::PacketStep::{Arrived, Lost, Sent, SentAgain};
    let connecting = [(0, Sent), (0, Arrived), (1, Sent), (1, Arrived), (0, Sent), (0, Arrived)];
    let message = [(0, Sent), (0, Lost), (0, SentAgain), (0, Lost), (0, SentAgain), (0, Arrived)];
    assert!(steps.eq([connecting, message].concat()));
}
