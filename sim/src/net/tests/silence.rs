//! Dead-peer detection, checked against timings measured with PostgreSQL on Linux.

use super::*;

fn keepalive(idle: u64, interval: u64, count: u32) -> Option<Keepalive> {
    Some(Keepalive { idle: secs(idle), interval: secs(interval), count })
}

/// Returns the seconds from the last activity until the server detects a powered-off client, or `None` if it
/// never does.
fn noticed(keepalive: Option<Keepalive>, user_timeout: Option<u64>, sends: bool) -> Option<u64> {
    let (mut rig, [_, server]) = Rig::with_pair();
    rig.set_keepalive(server, keepalive);
    rig.net.set_user_timeout(server, user_timeout.map(secs));
    assert!(rig.is_quiet(), "as long as the path is whole, nothing happens");
    let active = Duration::from_nanos(rig.net.end(server.end_index).last_received_at);
    rig.power_off(CLIENTS);
    if sends {
        rig.send(server).unwrap();
    }
    let (at, end) = rig.next_at(server);
    end.map(|end| {
        assert_eq!(end, Err(Disconnected::TimedOut));
        (at - active).as_secs()
    })
}

#[test]
fn an_idle_connection_without_keepalive_is_held_for_ever() {
    assert_eq!(noticed(None, None, false), None);
    assert_eq!(noticed(None, Some(3), false), None);
}

#[test]
fn keepalive_times_out_after_its_probes() {
    assert_eq!(noticed(Some(Keepalive::default()), None, false), Some(7_875));
    assert_eq!(noticed(keepalive(2, 1, 3), None, false), Some(5));
}

#[test]
fn a_user_timeout_overrides_the_probe_count() {
    assert_eq!(noticed(keepalive(2, 1, 9), Some(3), false), Some(3));
    assert_eq!(noticed(keepalive(2, 1, 1), Some(30), false), Some(30));
    assert_eq!(noticed(keepalive(60, 10, 9), Some(3), false), Some(70), "it does not ask sooner");
}

#[test]
fn keepalive_is_not_consulted_while_something_is_unacknowledged() {
    assert_eq!(noticed(keepalive(2, 1, 3), None, true), Some(924));
    assert_eq!(noticed(keepalive(2, 1, 3), Some(3), true), Some(3));
}

#[test]
fn a_probe_detects_a_rebooted_peer() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.set_keepalive(client, keepalive(60, 10, 9));
    rig.power_off(SERVERS);
    rig.until(secs(5));
    rig.power_on(SERVERS);
    let (at, end) = rig.next_at(client);
    assert_eq!((at.as_secs(), end), (60, Some(Err(Disconnected::Reset))));
    assert_eq!(rig.read(server), Some(Err(Disconnected::Closed)));
}

#[test]
fn a_probe_detects_a_peer_that_gave_up_after_the_cut_had_healed() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.set_keepalive(client, keepalive(60, 10, 3));
    rig.cut(SERVERS, CLIENTS);
    rig.send(server).unwrap();
    rig.release(server);
    rig.until(secs(65));
    rig.heal(SERVERS, CLIENTS);
    let (at, end) = rig.next_at(client);
    assert_eq!((at.as_secs(), end), (130, Some(Err(Disconnected::Reset))));
}

#[test]
fn a_cut_that_is_healed_in_time_changes_nothing() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.set_keepalive(client, keepalive(2, 1, 3));
    for round in 0..3 {
        rig.cut(SERVERS, CLIENTS);
        rig.until(secs(10 * round + 3));
        rig.heal(SERVERS, CLIENTS);
        rig.until(secs(10 * round + 10));
        assert!(rig.is_quiet(), "there is nothing left to find out");
    }
    assert_eq!((rig.read(client), rig.read(server)), (None, None));
}

#[test]
fn keepalive_that_is_switched_on_too_late_still_notices() {
    let (mut rig, [client, _]) = Rig::with_pair();
    rig.power_off(SERVERS);
    rig.until(secs(100));
    rig.set_keepalive(client, keepalive(2, 1, 3));
    assert_eq!(rig.next_at(client), (secs(105), Some(Err(Disconnected::TimedOut))));
}

#[test]
fn a_lost_delayed_ack_postpones_detection_for_fifteen_minutes() {
    for (gone_after, noticed) in [(10, 924), (50, 5)] {
        let (mut rig, [client, server]) = Rig::with_pair();
        rig.set_keepalive(server, keepalive(2, 1, 3));
        for _ in 0..2 {
            for (from, to) in [(client, server), (server, client)] {
                rig.send(from).unwrap();
                assert_eq!(rig.next_at(to).1, Some(Ok(())));
            }
        }
        let answered = Duration::from_nanos(rig.now());
        rig.until(answered + ms(gone_after));
        rig.power_off(CLIENTS);
        let (at, end) = rig.next_at(server);
        assert_eq!(((at - answered).as_secs(), end), (noticed, Some(Err(Disconnected::TimedOut))));
    }
}

#[test]
fn data_that_a_closed_socket_refuses_is_resent_until_a_reset_gets_through() {
    let (mut rig, half) = (Rig::new(2), LinkFault { loss_percent: 50, ..LinkFault::default() });
    let listener = rig.listen();
    let clients = Vec::from_iter((0..32).map(|_| rig.connect()));
    rig.run_until_idle();
    let servers = Vec::from_iter(clients.iter().map(|_| rig.accept(listener).unwrap()));
    rig.net.add_fault(SERVERS, half);
    servers.iter().for_each(|&server| rig.send(server).unwrap());
    clients.iter().for_each(|&client| rig.release(client));
    rig.until(Duration::from_nanos(rig.now()) + secs(5));
    rig.net.remove_fault(SERVERS, half);
    rig.run_until_idle();
    for server in servers {
        assert!(matches!(rig.read(server), Some(Err(_))), "the server must learn that its client has gone");
    }
}
