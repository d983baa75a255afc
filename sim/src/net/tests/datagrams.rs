//! Datagram loss, duplication and reordering.

use std::rc::Rc;

use super::*;

/// Sends 100 numbers 1 ms apart, and returns those received in arrival order.
fn received(fault: impl FnOnce(&mut Rig)) -> Vec<u32> {
    let mut rig = Rig::new(2);
    let waker = rig.waker();
    let port = rig.net.open_port(SERVER, "gossip");
    fault(&mut rig);
    for number in 0..100_u32 {
        rig.until(ms(u64::from(number)));
        rig.with_net(|net, agenda| {
            net.send_datagram(agenda, (CLIENT, SERVER), "gossip", Rc::new(number), MessageInfo::default());
        });
    }
    rig.run_until_idle();
    std::iter::from_fn(|| ready(rig.net.poll_datagram(port, (&waker).into())))
        .map(|payload| *payload.message.downcast::<u32>().expect("numbers were sent"))
        .collect()
}

fn with_fault(fault: LinkFault) -> impl FnOnce(&mut Rig) {
    move |rig| rig.net.add_fault(CLIENTS, fault)
}

#[test]
fn without_faults_all_arrive_in_order() {
    assert_eq!(received(|_| ()), (0..100).collect::<Vec<_>>());
}

#[test]
fn some_are_lost_doubled_or_overtaken() {
    let lost = received(with_fault(LinkFault { loss_percent: 20, ..LinkFault::default() }));
    assert!((70..90).contains(&lost.len()), "{}", lost.len());
    let doubled = received(with_fault(LinkFault { duplicate_percent: 20, ..LinkFault::default() }));
    assert!((110..130).contains(&doubled.len()), "{}", doubled.len());
    let late = received(with_fault(LinkFault {
        reorder_percent: 20,
        reorder_ns: nanos(ms(3)),
        ..LinkFault::default()
    }));
    assert!(late.len() == 100 && !late.is_sorted());
}

#[test]
fn none_crosses_a_cut_link_or_reaches_a_host_without_power() {
    assert_eq!(received(|rig| assert!(rig.with_net(|net, agenda| net.cut(agenda, CLIENTS, SERVERS)))), []);
    assert_eq!(received(|rig| rig.power_off(SERVERS)), []);
}

#[test]
fn faults_of_one_kind_add_up_and_are_taken_back_one_by_one() {
    let half = LinkFault { loss_percent: 50, ..LinkFault::default() };
    let both = received(|rig| {
        rig.net.add_fault(CLIENTS, half);
        rig.net.add_fault(SERVERS, half);
    });
    assert_eq!(both, []);
    let one = received(|rig| {
        rig.net.add_fault(CLIENTS, half);
        rig.net.add_fault(CLIENTS, half);
        rig.net.remove_fault(CLIENTS, half);
    });
    assert!((30..70).contains(&one.len()), "{}", one.len());
}
