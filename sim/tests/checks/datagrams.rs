//! Unreliable datagrams, as used for heartbeats and gossip.

use std::future::pending;

use crate::support::*;
use fencepost_sim::fault::FaultKind;

/// One node sends 1, 2, 3 and so on, 10 ms apart, and another logs what it receives.
fn heartbeats(what: FaultKind) -> Vec<String> {
    Stage::new(1)
        .node("monitor", |node, log| async move {
            let port = node.datagrams::<Num>("heartbeat");
            loop {
                let (from, Num(number)) = port.recv().await;
                log.add(format_args!("{number} from {}", from.0));
            }
        })
        .node("leader", |node, _| async move {
            let port = node.datagrams::<Num>("heartbeat");
            for number in 1..=5 {
                port.send(FIRST, Num(number));
                node.sleep(ms(10)).await;
            }
            pending::<()>().await;
            drop(port);
        })
        .fault(what, node("leader"), at(ms(15)), for_ms(20))
        .run()
}

#[test]
fn a_cut_link_drops_datagrams() {
    assert_eq!(heartbeats(cut("monitor")), ["1ms 1 from 1", "11ms 2 from 1", "41ms 5 from 1"]);
}

#[test]
fn a_datagram_may_be_duplicated() {
    let log = heartbeats(FaultKind::DuplicatePackets { percent: 100 });
    let twice = ["21ms 3 from 1", "21ms 3 from 1", "31ms 4 from 1", "31ms 4 from 1"];
    assert_eq!(log[2..6], twice);
}

#[test]
fn datagrams_may_be_reordered() {
    let log = heartbeats(FaultKind::ReorderPackets { percent: 100, by_ns: ns(ms(15)) });
    assert_eq!(log[2..], ["36ms 3 from 1", "41ms 5 from 1", "46ms 4 from 1"]);
}

#[test]
fn an_unbound_port_drops_datagrams() {
    let log = Stage::new(1)
        .node("nobody", |_, _| async {})
        .node("sender", |node, log| async move {
            node.datagrams::<Num>("heartbeat").send(FIRST, Num(1));
            log.add("sent");
        })
        .run();
    assert_eq!(log, ["0ns sent"]);
}
