//! Cuts, delays and handshakes, on real loopback connections through a proxy.

use std::io::{Read, Write};
use std::net::Shutdown;

use super::*;

const CLIENT: Peer = Peer::Client(0);
const SERVER: Peer = Peer::Node(0);

/// Returns a network and both ends of a connection through it.
fn connected(source: Source) -> (Network, TcpStream, TcpStream) {
    let (server, proxy) = (Listener::bind().unwrap(), Listener::bind().unwrap());
    let mut network = Network::default();
    network.attach(0);
    let caller = connect(proxy.port).unwrap();
    network.serve(proxy, Route { source, node: 0, port: server.port, rewrites: Vec::new() }).unwrap();
    (network, caller, server.socket.accept().unwrap().0)
}

fn send_and_close(mut stream: &TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
}

fn receive(stream: &TcpStream) -> String {
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    io::read_to_string(stream).unwrap()
}

fn is_silent(mut stream: &TcpStream) -> bool {
    stream.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    stream.read(&mut [0]).is_err()
}

#[test]
fn a_cut_holds_one_direction_and_then_delivers_in_order() {
    let (network, mut caller, server) = connected(Source::Known(CLIENT));
    network.with_link(CLIENT, SERVER, |link| link.cuts = 1);
    caller.write_all(b"one ").unwrap();
    assert!(is_silent(&server));
    send_and_close(&caller, "two");
    send_and_close(&server, "back");
    assert_eq!(receive(&caller), "back");
    assert!(is_silent(&server));
    network.with_link(CLIENT, SERVER, |link| link.cuts = 0);
    assert_eq!(receive(&server), "one two");
}

#[test]
fn a_delay_postpones_delivery() {
    let (network, caller, server) = connected(Source::Known(CLIENT));
    let (start, delay) = (Instant::now(), Duration::from_millis(200));
    network.with_link(CLIENT, SERVER, |link| link.delay = delay);
    send_and_close(&caller, "late");
    assert_eq!(receive(&server), "late");
    assert!(start.elapsed() >= delay);
    assert!(network.with_link(CLIENT, SERVER, |link| link.last_sent) >= Some(start));
}

#[test]
fn bytes_held_from_a_killed_node_are_lost() {
    let (network, caller, server) = connected(Source::Known(CLIENT));
    network.with_link(SERVER, CLIENT, |link| link.cuts = 1);
    send_and_close(&server, "grant");
    assert!(is_silent(&caller));
    network.detach(0);
    network.with_link(SERVER, CLIENT, |link| link.cuts = 0);
    assert_eq!(receive(&caller), "");
}

#[test]
fn a_handshake_selects_the_link() {
    let (network, caller, server) = connected(Source::Handshake(["n0", "n1", "n2"].map(String::from).into()));
    for node in [1, 2] {
        network.with_link(Peer::Node(node), SERVER, |link| link.cuts = 1);
    }
    send_and_close(&caller, "from n2 about n1");
    assert!(is_silent(&server));
    network.with_link(Peer::Node(2), SERVER, |link| link.cuts = 0);
    assert_eq!(receive(&server), "from n2 about n1");
}
