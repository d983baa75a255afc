//! Differential tests of simulated connections against Linux TCP between two network namespaces.
//!
//! Each script is two tests. The one on real sockets is ignored, because it needs privileges and depends on real time.
//!
//! Not compared:
//! - Power loss, because removing a namespace closes its sockets gracefully.
//! - Millisecond timing. The machine may be loaded, so times are whole seconds and may be late.
//! - Behaviour that takes minutes: the last of 15 retries, and default keepalive. These were measured
//!   separately.
#![cfg(target_os = "linux")]

mod real;
mod simulated;

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{ConnectError, Disconnected, Keepalive};

type Later<T> = Pin<Box<dyn Future<Output = T>>>;

/// Two hosts, a client on one and a server on the other.
trait Hosts {
    /// A connection: the client's end and the server's.
    fn connect(&self) -> Later<[Rc<dyn Socket>; 2]>;
    /// Returns the result of connecting to a closed port.
    fn connect_to_nobody(&self) -> Later<ConnectError>;
    /// Returns what a client reads if the server stops listening before it accepts.
    fn connect_to_a_quitter(&self) -> Later<Disconnected>;
    /// Starts the script's fault.
    fn mishap(&self);
    fn sleep(&self, time: Duration) -> Later<()>;
    /// Returns the time since the script started.
    fn elapsed(&self) -> Duration;
}

/// One end of a connection. Messages are single bytes.
trait Socket {
    /// Returns `true` if the kernel accepted the message.
    fn send(&self, message: u8) -> bool;
    fn recv(&self) -> Later<Result<u8, Disconnected>>;
    /// Reads with a short timeout.
    fn recv_soon(&self) -> Later<Option<Result<u8, Disconnected>>>;
    fn finish(&self);
    fn close(&self);
    fn set_keepalive(&self, keepalive: Keepalive);
    fn set_user_timeout(&self, timeout: Duration);
}

/// A temporary partition that the script triggers.
#[derive(Clone, Copy, Debug)]
enum Cut {
    /// Drops packets from the client to the server.
    There(Duration),
    /// Drops packets from the server to the client.
    Back(Duration),
}

const FOR_EVER: Duration = Duration::from_secs(1000);

#[derive(Clone, Copy)]
enum Network {
    Simulated,
    Real,
}

impl Network {
    /// Runs a script with `cut` as its fault, and returns its result.
    fn run<T: 'static>(self, cut: Option<Cut>, story: impl AsyncFn(Rc<dyn Hosts>) -> T + 'static) -> T {
        match self {
            Network::Simulated => simulated::run(cut, Rc::new(story)),
            Network::Real => real::run(cut, story),
        }
    }
}

macro_rules! on_both_networks {
    ($($script:ident,)*) => {
        mod simulated_tcp {
            $(#[test]
            fn $script() {
                super::$script(super::Network::Simulated);
            })*
        }

        mod kernel_tcp {
            $(#[test]
            #[ignore = "needs network namespaces and depends on real time: .ci/full runs it"]
            fn $script() {
                super::$script(super::Network::Real);
            })*
        }
    };
}

on_both_networks! {
    messages_arrive_in_order_before_eof,
    closing_with_unread_data_resets_the_peer_after_its_buffered_data,
    the_first_send_after_a_graceful_close_succeeds_and_the_second_fails,
    a_half_closed_client_still_receives_its_response,
    a_closed_port_refuses_and_an_unaccepted_connection_is_reset,
    data_sent_over_a_cut_link_is_retransmitted,
    a_sender_stalls_without_acks_even_if_its_data_arrives,
    only_a_write_detects_a_lost_reset,
    keepalive_gives_up_after_its_probes,
    a_user_timeout_overrides_the_probe_count,
    a_user_timeout_bounds_unacknowledged_data,
}

fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Whether something took this long, or a little longer.
fn is_about(time: Duration, expected: Duration) -> bool {
    time + ms(50) >= expected && time < expected + ms(1_500)
}

fn messages_arrive_in_order_before_eof(network: Network) {
    let read = network.run(None, async |hosts| {
        let [client, server] = hosts.connect().await;
        (1..=3).for_each(|number| assert!(client.send(number)));
        client.close();
        [server.recv().await, server.recv().await, server.recv().await, server.recv().await]
    });
    assert_eq!(read, [Ok(1), Ok(2), Ok(3), Err(Disconnected::Closed)]);
}

fn closing_with_unread_data_resets_the_peer_after_its_buffered_data(network: Network) {
    let read = network.run(None, async |hosts| {
        let [client, server] = hosts.connect().await;
        client.send(1);
        server.send(2);
        hosts.sleep(ms(100)).await;
        server.close();
        hosts.sleep(ms(100)).await;
        [client.recv().await, client.recv().await]
    });
    assert_eq!(read, [Ok(2), Err(Disconnected::Reset)]);
}

fn the_first_send_after_a_graceful_close_succeeds_and_the_second_fails(network: Network) {
    let taken = network.run(None, async |hosts| {
        let [client, server] = hosts.connect().await;
        server.close();
        let end = client.recv().await;
        let first = client.send(1);
        hosts.sleep(ms(100)).await;
        (end, first, client.send(2))
    });
    assert_eq!(taken, (Err(Disconnected::Closed), true, false));
}

fn a_half_closed_client_still_receives_its_response(network: Network) {
    let read = network.run(None, async |hosts| {
        let [client, server] = hosts.connect().await;
        client.send(1);
        client.finish();
        let request = [server.recv().await, server.recv().await];
        server.send(2);
        (request, client.recv().await, client.send(3))
    });
    assert_eq!(read, ([Ok(1), Err(Disconnected::Closed)], Ok(2), false));
}

fn a_closed_port_refuses_and_an_unaccepted_connection_is_reset(network: Network) {
    let heard = network
        .run(None, async |hosts| (hosts.connect_to_nobody().await, hosts.connect_to_a_quitter().await));
    assert_eq!(heard, (ConnectError::Refused, Disconnected::Reset));
}

fn data_sent_over_a_cut_link_is_retransmitted(network: Network) {
    let story = async |hosts: Rc<dyn Hosts>| {
        let [client, server] = hosts.connect().await;
        hosts.mishap();
        let began = hosts.elapsed();
        (1..=2).for_each(|number| assert!(client.send(number)));
        client.close();
        let read = [server.recv().await, server.recv().await, server.recv().await];
        (read, is_about(hosts.elapsed() - began, ms(1_400)))
    };
    let read = network.run(Some(Cut::There(secs(1))), story);
    assert_eq!(read, ([Ok(1), Ok(2), Err(Disconnected::Closed)], true));
}

fn a_sender_stalls_without_acks_even_if_its_data_arrives(network: Network) {
    let story = async |hosts: Rc<dyn Hosts>| {
        let [client, server] = hosts.connect().await;
        hosts.mishap();
        client.send(1);
        let first = server.recv_soon().await;
        hosts.sleep(secs(1)).await;
        client.send(2);
        (first, server.recv_soon().await, server.recv().await)
    };
    assert_eq!(network.run(Some(Cut::Back(secs(2))), story), (Some(Ok(1)), None, Ok(2)));
}

fn only_a_write_detects_a_lost_reset(network: Network) {
    let story = async |hosts: Rc<dyn Hosts>| {
        let [client, server] = hosts.connect().await;
        client.send(1);
        hosts.sleep(ms(100)).await;
        hosts.mishap();
        server.close();
        hosts.sleep(secs(1)).await;
        let reader = client.recv_soon().await;
        (reader, client.send(2), client.recv().await)
    };
    let heard = network.run(Some(Cut::Back(ms(500))), story);
    assert_eq!(heard, (None, true, Err(Disconnected::Reset)));
}

/// Checks that a server gives up on an unreachable client after about the expected time.
fn gives_up(network: Network, expected: u64, sends: bool, settings: impl Fn(&dyn Socket) + 'static) {
    let story = async move |hosts: Rc<dyn Hosts>| {
        let [client, server] = hosts.connect().await;
        client.send(1);
        server.recv().await?;
        hosts.mishap();
        // The timers start only now, because cutting a real link takes a while on a busy machine.
        let began = hosts.elapsed();
        settings(&*server);
        if sends {
            server.send(2);
        }
        let end = server.recv().await;
        assert!(is_about(hosts.elapsed() - began, secs(expected)), "after {:?}", hosts.elapsed() - began);
        end
    };
    assert_eq!(network.run(Some(Cut::There(FOR_EVER)), story), Err(Disconnected::TimedOut));
}

fn keepalive(idle: u64, interval: u64, count: u32) -> Keepalive {
    Keepalive { idle: secs(idle), interval: secs(interval), count }
}

fn keepalive_gives_up_after_its_probes(network: Network) {
    gives_up(network, 3, false, |server| server.set_keepalive(keepalive(1, 1, 2)));
}

fn a_user_timeout_overrides_the_probe_count(network: Network) {
    gives_up(network, 4, false, |server| {
        server.set_keepalive(keepalive(2, 2, 9));
        server.set_user_timeout(secs(1));
    });
}

fn a_user_timeout_bounds_unacknowledged_data(network: Network) {
    gives_up(network, 2, true, |server| {
        server.set_keepalive(keepalive(1, 1, 1));
        server.set_user_timeout(secs(2));
    });
}
