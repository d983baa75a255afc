//! Teardown of connections, processes and hosts.

use super::*;

#[test]
fn a_killed_process_that_had_read_everything_leaves_an_end_of_file() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.send(server).unwrap();
    rig.kill(SERVER);
    assert_eq!(rig.next_at(client), (ms(11), Some(Ok(()))));
    assert_eq!(rig.next_at(client), (ms(11), Some(Err(Disconnected::Closed))));
}

#[test]
fn a_killed_process_that_had_something_unread_leaves_a_reset() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.send(client).unwrap();
    rig.run_until_idle();
    rig.send(server).unwrap();
    rig.kill(SERVER);
    assert_eq!(rig.next_at(client), (ms(12), Some(Ok(()))), "what had arrived is read first");
    assert_eq!(rig.next_at(client), (ms(12), Some(Err(Disconnected::Reset))));
}

#[test]
fn the_first_message_into_a_closed_connection_is_sent_and_the_next_is_not() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.release(server);
    rig.run_until_idle();
    assert_eq!(rig.read(client), Some(Err(Disconnected::Closed)));
    assert_eq!(rig.send(client), Ok(()));
    assert_eq!(rig.run_until_idle(), ms(13), "a round trip");
    assert_eq!(rig.send(client), Err(NotSent::Disconnected(Disconnected::Reset)));
    assert_eq!(rig.net.ending(client), Some(Disconnected::Reset));
}

#[test]
fn a_half_closed_connection_still_answers() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.send(client).unwrap();
    rig.with_net(|net, agenda| net.finish(agenda, client));
    assert_eq!(rig.send(client), Err(NotSent::Disconnected(Disconnected::Closed)));
    rig.run_until_idle();
    assert_eq!(rig.read(server), Some(Ok(())));
    assert_eq!(rig.read(server), Some(Err(Disconnected::Closed)));
    rig.send(server).unwrap();
    rig.release(server);
    rig.run_until_idle();
    assert_eq!(rig.read(client), Some(Ok(())));
    assert_eq!(rig.read(client), Some(Err(Disconnected::Closed)));
}

#[test]
fn the_end_can_be_awaited_without_reading() {
    let (mut rig, [client, server]) = Rig::with_pair();
    let waker = rig.waker();
    rig.send(server).unwrap();
    rig.run_until_idle();
    assert!(rig.net.poll_closed(client, (&waker).into()).is_pending());
    rig.release(server);
    rig.run_until_idle();
    assert_eq!(rig.net.poll_closed(client, (&waker).into()), Poll::Ready(Disconnected::Closed));
    assert_eq!(rig.read(client), Some(Ok(())));
}

#[test]
fn an_end_of_file_crosses_a_cut_link_later_and_a_reset_never() {
    for (unread, learns) in [(false, Some(Err(Disconnected::Closed))), (true, None)] {
        let (mut rig, [client, server]) = Rig::with_pair();
        if unread {
            rig.send(client).unwrap();
            rig.run_until_idle();
        }
        rig.cut(SERVERS, CLIENTS);
        rig.kill(SERVER);
        rig.until(secs(1));
        rig.heal(SERVERS, CLIENTS);
        rig.run_until_idle();
        assert_eq!(rig.read(client), learns);
        // A write provokes a new reset.
        assert_eq!(rig.send(client), Ok(()));
        rig.run_until_idle();
        assert_eq!(rig.net.ending(client), Some(Disconnected::Reset));
        assert_eq!(rig.read(server), Some(Err(Disconnected::Closed)));
    }
}

#[test]
fn what_a_dead_process_left_behind_is_sent_for_a_hundred_seconds() {
    for (healed, arrives) in [(50, true), (110, false)] {
        let (mut rig, [client, server]) = Rig::with_pair();
        rig.cut(CLIENTS, SERVERS);
        rig.send(client).unwrap();
        rig.kill(CLIENT);
        rig.until(secs(healed));
        rig.heal(CLIENTS, SERVERS);
        rig.run_until_idle();
        assert_eq!(rig.read(server).is_some(), arrives, "healed after {healed} s");
    }
}

#[test]
fn a_host_without_power_is_silent_and_refuses_old_connections_once_it_is_back() {
    let (mut rig, [client, _]) = Rig::with_pair();
    rig.power_off(SERVERS);
    rig.send(client).unwrap();
    rig.until(secs(5));
    assert_eq!(rig.read(client), None);
    rig.power_on(SERVERS);
    assert_eq!(rig.next_at(client), (ms(6_412), Some(Err(Disconnected::Reset))));
}

#[test]
fn a_host_without_power_sends_nothing_again() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.send(client).unwrap();
    rig.power_off(CLIENTS);
    rig.cut(CLIENTS, SERVERS);
    rig.until(ms(100));
    rig.heal(CLIENTS, SERVERS);
    rig.power_on(CLIENTS);
    rig.run_until_idle();
    assert_eq!(rig.read(server), None, "data in flight is lost");
    assert!(rig.is_quiet());
}

#[test]
fn a_kill_resets_the_accept_queue() {
    let mut rig = Rig::new(2);
    rig.listen();
    let client = rig.connect();
    rig.run_until_idle();
    rig.kill(SERVER);
    rig.run_until_idle();
    assert_eq!(rig.read(client), Some(Err(Disconnected::Reset)));
}

#[test]
fn an_inbox_reads_all_connections_and_takes_them_with_it() {
    let mut rig = Rig::new(2);
    let waker = rig.waker();
    let inbox = rig.net.bind_inbox(SERVER, "service");
    let clients = [rig.connect(), rig.connect()];
    rig.run_until_idle();
    clients.iter().for_each(|client| rig.send(*client).unwrap());
    rig.run_until_idle();
    for client in clients {
        let read = ready(rig.with_net(|net, agenda| net.poll_inbox(agenda, inbox, (&waker).into())));
        assert_eq!(read, Some((Endpoint { end_index: client.end_index + 1, ..client }, Ok(()))));
    }
    assert!(rig.with_net(|net, agenda| net.poll_inbox(agenda, inbox, (&waker).into())).is_pending());
    rig.with_net(|net, agenda| net.close_service(agenda, inbox));
    rig.run_until_idle();
    assert!(clients.iter().all(|client| rig.read(*client) == Some(Err(Disconnected::Closed))));
    assert!(rig.with_net(|net, agenda| net.poll_inbox(agenda, inbox, (&waker).into())).is_pending());
}
