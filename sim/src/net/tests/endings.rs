//! Teardown of connections, processes and hosts.

use super::*;

fn kill(rig: &mut Rig, node: NodeId) {
    rig.with_net(|net, agenda| net.end_process(agenda, node));
}

#[test]
fn a_killed_process_that_had_read_everything_leaves_an_end_of_file() {
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
    rig.send(server).unwrap();
    kill(&mut rig, SERVER);
    assert_eq!(rig.next_at(client), (ms(11), Some(Ok(()))));
    assert_eq!(rig.next_at(client), (ms(11), Some(Err(Disconnected::Closed))));
}

#[test]
fn a_killed_process_that_had_something_unread_leaves_a_reset() {
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
    rig.send(client).unwrap();
    rig.run_until_idle();
    rig.send(server).unwrap();
    kill(&mut rig, SERVER);
    assert_eq!(rig.next_at(client), (ms(12), Some(Ok(()))), "what had arrived is read first");
    assert_eq!(rig.next_at(client), (ms(12), Some(Err(Disconnected::Reset))));
}

#[test]
fn the_first_message_into_a_closed_connection_is_sent_and_the_next_is_not() {
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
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
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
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
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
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
        let mut rig = Rig::new(2);
        let [client, server] = rig.pair();
        if unread {
            rig.send(client).unwrap();
            rig.run_until_idle();
        }
        rig.with_net(|net, agenda| net.cut(agenda, SERVERS, CLIENTS));
        kill(&mut rig, SERVER);
        rig.until(secs(1));
        rig.with_net(|net, agenda| net.heal(agenda, SERVERS, CLIENTS));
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
        let mut rig = Rig::new(2);
        let [client, server] = rig.pair();
        rig.with_net(|net, agenda| net.cut(agenda, CLIENTS, SERVERS));
        rig.send(client).unwrap();
        kill(&mut rig, CLIENT);
        rig.until(secs(healed));
        rig.with_net(|net, agenda| net.heal(agenda, CLIENTS, SERVERS));
        rig.run_until_idle();
        assert_eq!(rig.read(server).is_some(), arrives, "healed after {healed} s");
    }
}

#[test]
fn a_host_without_power_is_silent_and_refuses_old_connections_once_it_is_back() {
    let mut rig = Rig::new(2);
    let [client, _] = rig.pair();
    rig.with_net(|net, agenda| net.power_off(agenda, SERVERS));
    rig.send(client).unwrap();
    rig.until(secs(5));
    assert_eq!(rig.read(client), None);
    rig.with_net(|net, agenda| net.power_on(agenda, SERVERS));
    assert_eq!(rig.next_at(client), (ms(6_412), Some(Err(Disconnected::Reset))));
}

#[test]
fn a_host_without_power_sends_nothing_again() {
    let mut rig = Rig::new(2);
    let [client, server] = rig.pair();
    rig.send(client).unwrap();
    rig.with_net(|net, agenda| net.power_off(agenda, CLIENTS));
    rig.with_net(|net, agenda| net.cut(agenda, CLIENTS, SERVERS));
    rig.until(ms(100));
    rig.with_net(|net, agenda| net.heal(agenda, CLIENTS, SERVERS));
    rig.with_net(|net, agenda| net.power_on(agenda, CLIENTS));
    rig.run_until_idle();
    assert_eq!(rig.read(server), None, "data in flight is lost");
    assert!(rig.is_quiet());
}

#[test]
fn a_kill_resets_the_accept_queue() {
    let mut rig = Rig::new(2);
    rig.net.bind_listener(SERVER, "service");
    let client = rig.connect();
    rig.run_until_idle();
    kill(&mut rig, SERVER);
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
