//! Ordered, at-most-once delivery under delay and loss.

use super::*;

/// Returns the arrival times of up to `number` further messages.
fn arrivals(rig: &mut Rig, at: Endpoint, number: usize) -> Vec<Duration> {
    (0..number).map(|_| rig.next_at(at)).filter(|(_, read)| *read == Some(Ok(()))).map(|(at, _)| at).collect()
}

#[test]
fn a_message_costs_one_event() {
    let (mut rig, [client, server]) = Rig::with_pair();
    let before = rig.fired;
    for _ in 0..5 {
        rig.send(client).unwrap();
        rig.run_until_idle();
        assert_eq!(rig.read(server), Some(Ok(())));
    }
    assert_eq!(rig.fired - before, 5);
}

#[test]
fn what_got_lost_in_a_cut_arrives_when_it_is_sent_again() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.cut(CLIENTS, SERVERS);
    rig.send(client).unwrap();
    rig.until(ms(50));
    rig.send(client).unwrap();
    rig.until(ms(1_000));
    rig.heal(CLIENTS, SERVERS);
    // 10 ms + 0.2 s, 0.4 s, 0.8 s and then 1.6 s.
    assert_eq!(arrivals(&mut rig, server, 2), [ms(1_611), ms(1_611)]);
    assert!(rig.net.end(0).incoming.next().is_none());
    rig.send(client).unwrap();
    assert_eq!(arrivals(&mut rig, server, 1), [ms(1_612)], "nothing is left of it");
}

#[test]
fn nothing_arrives_sooner_than_its_latency() {
    let mut rig = Rig::new(2);
    rig.net.set_link_latency(CLIENTS, SERVERS, &Latency::Constant(ms(50)));
    let [client, server] = rig.pair_at(ms(110));
    rig.cut(CLIENTS, SERVERS);
    rig.send(client).unwrap();
    rig.until(ms(170));
    rig.heal(CLIENTS, SERVERS);
    rig.until(ms(350));
    rig.send(client).unwrap();
    assert_eq!(arrivals(&mut rig, server, 2), [ms(360), ms(400)]);
}

#[test]
fn unacknowledged_data_times_out_after_fifteen_minutes() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.cut(CLIENTS, SERVERS);
    rig.send(client).unwrap();
    assert_eq!(rig.next_at(client), (ms(924_810), Some(Err(Disconnected::TimedOut))));
    assert_eq!(rig.send(client), Err(NotSent::Disconnected(Disconnected::TimedOut)));
    assert_eq!(rig.read(server), None, "the server knows nothing of it");
}

#[test]
fn the_user_time_out_is_sooner() {
    let (mut rig, [client, _]) = Rig::with_pair();
    rig.net.set_user_timeout(client, Some(secs(3)));
    rig.cut(CLIENTS, SERVERS);
    rig.send(client).unwrap();
    assert_eq!(rig.next_at(client), (ms(3_010), Some(Err(Disconnected::TimedOut))));
}

#[test]
fn if_only_the_way_back_is_cut_requests_arrive_for_a_while() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.cut(SERVERS, CLIENTS);
    rig.send(client).unwrap();
    rig.until(ms(310));
    rig.send(client).unwrap();
    rig.until(ms(1_010));
    rig.send(client).unwrap();
    assert_eq!(rig.read(server), Some(Ok(())));
    assert_eq!(rig.read(server), Some(Ok(())));
    rig.until(ms(5_000));
    assert_eq!(rig.read(server), None, "the third waits for an acknowledgement of the first");
    rig.heal(SERVERS, CLIENTS);
    assert_eq!(arrivals(&mut rig, server, 1), [ms(6_411)]);
}

#[test]
fn a_sender_that_hears_nothing_gives_up_though_everything_arrived() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.cut(SERVERS, CLIENTS);
    rig.send(client).unwrap();
    assert_eq!(rig.next_at(client), (ms(924_810), Some(Err(Disconnected::TimedOut))));
    assert_eq!(rig.read(server), Some(Ok(())));
}

#[test]
fn packet_loss_appears_as_delay() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.net.add_fault(SERVERS, LinkFault { loss_percent: 30, ..LinkFault::default() });
    let mut times = Vec::new();
    for _ in 0..200 {
        let sent_at = rig.now();
        rig.send(client).unwrap();
        times.push(rig.next_at(server).0 - Duration::from_nanos(sent_at));
    }
    let late = times.iter().filter(|time| **time > ms(1)).count();
    assert!((40..80).contains(&late), "{late}");
    assert!(times.contains(&ms(201)) && times.contains(&ms(401)));
    rig.net.remove_fault(SERVERS, LinkFault { loss_percent: 30, ..LinkFault::default() });
    rig.send(client).unwrap();
    assert_eq!(rig.run_until_idle(), Duration::from_nanos(rig.now()));
}

#[test]
fn a_held_message_takes_with_it_what_follows_and_is_reported() {
    let (mut rig, [client, server]) = Rig::with_pair();
    let held = MessageInfo {
        size: 1,
        operation: Some(7),
        held: Some((3, nanos(secs(60)))),
        ..MessageInfo::default()
    };
    rig.with_net(|net, agenda| net.send(agenda, client, held)).unwrap();
    rig.send(client).unwrap();
    assert_eq!(arrivals(&mut rig, server, 2), [ms(60_011), ms(60_011)]);
    assert_eq!(rig.delivered, [Delivered { fault: 3, from: CLIENT, to: SERVER }]);
}

#[test]
fn a_permanent_hold_schedules_no_event() {
    let (mut rig, [client, server]) = Rig::with_pair();
    let held = MessageInfo { held: Some((3, NEVER)), ..MessageInfo::default() };
    rig.with_net(|net, agenda| net.send(agenda, client, held)).unwrap();
    rig.send(client).unwrap();
    rig.release(client);
    assert!(rig.is_quiet());
    assert_eq!(rig.read(server), None);
}

#[test]
fn a_full_buffer_makes_the_sender_wait_for_the_reader() {
    let (mut rig, [client, server]) = Rig::with_pair();
    let waker = rig.waker();
    rig.net.set_buffers(Buffers { send: 300, receive: 200 });
    let sent = (0..).take_while(|_| rig.send(client).is_ok()).count();
    assert_eq!(sent, 3);
    rig.run_until_idle();
    let sent = (0..).take_while(|_| rig.send(client).is_ok()).count();
    assert_eq!(sent, 2, "two have arrived, and one waits for room");
    rig.run_until_idle();
    assert!(rig.net.poll_writable(client, (&waker).into()).is_pending());
    let woken = rig.wakes();
    assert_eq!(rig.read(server), Some(Ok(())));
    rig.run_until_idle();
    assert_eq!(rig.wakes(), woken + 1);
    assert!(rig.net.poll_writable(client, (&waker).into()).is_ready());
    assert_eq!(arrivals(&mut rig, server, 9).len(), 4, "nothing was lost");
}

#[test]
fn links_have_independent_random_streams() {
    let latencies = |noise: bool| -> Vec<Duration> {
        let mut rig = Rig::new(3);
        let [client, server] = rig.pair();
        rig.net.set_latency(&Latency::Uniform(ms(1)..=ms(9)));
        let third = NodeId(2);
        (0..20)
            .map(|_| {
                if noise {
                    rig.with_net(|net, agenda| {
                        net.send_datagram(
                            agenda,
                            (third, SERVER),
                            "x",
                            std::rc::Rc::new(()),
                            MessageInfo::default(),
                        );
                    });
                }
                let sent_at = rig.now();
                rig.send(client).unwrap();
                rig.next_at(server).0 - Duration::from_nanos(sent_at)
            })
            .collect()
    };
    assert_eq!(latencies(false), latencies(true));
}

#[test]
fn a_sender_with_a_user_time_out_does_not_wait_for_a_reader_that_is_full() {
    let (mut rig, [client, server]) = Rig::with_pair();
    rig.net.set_buffers(Buffers { send: 300, receive: 200 });
    rig.net.set_user_timeout(client, Some(secs(3)));
    (0..3).for_each(|_| rig.send(client).unwrap());
    assert_eq!(rig.next_at(client), (ms(3_010), Some(Err(Disconnected::TimedOut))));
    assert_eq!([rig.read(server), rig.read(server), rig.read(server)], [Some(Ok(())), Some(Ok(())), None]);
}
