//! Real sockets in two linked network namespaces.

use std::cell::RefCell;
use std::fs::File;
use std::future::ready;
use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::pin::pin;
use std::process::Command;
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_sim::{ConnectError, Disconnected, Keepalive};
use rustix::net::sockopt;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::{Cut, FOR_EVER, Hosts, Later, Socket, ms, secs};

/// Runs a script between two namespaces.
pub fn run<T>(cut: Option<Cut>, story: impl AsyncFn(Rc<dyn Hosts>) -> T) -> T {
    let cable = Rc::new(Cable::new().expect("`ip` is installed and may create network namespaces"));
    let story = pin!(story(Rc::new(Namespaces { cable, cut, began: Instant::now() })));
    match story.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(end) => end,
        Poll::Pending => unreachable!("real sockets let their caller wait"),
    }
}

const NAMES: [&str; 2] = ["client", "server"];
const ADDRESSES: [&str; 2] = ["10.9.0.1", "10.9.0.2"];
/// The MAC addresses of both interfaces, and an unused one.
const CARDS: [&str; 2] = ["02:00:00:00:00:0a", "02:00:00:00:00:0b"];
const UNUSED_MAC: &str = "02:00:00:00:00:0f";

/// A pair of namespaces, removed on drop.
struct Cable {
    namespaces: [String; 2],
}

impl Cable {
    fn new() -> Option<Self> {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let namespaces = NAMES.map(|name| format!("fencepost-{}-{number}-{name}", std::process::id()));
        if !ip(&format!("netns add {}", namespaces[0])) {
            return None;
        }
        let cable = Cable { namespaces };
        let [client, server] = &cable.namespaces;
        let is_made = ip(&format!("netns add {server}"))
            && ip(&format!(
                "-n {client} link add cable address {} type veth peer cable address {} netns {server}",
                CARDS[0], CARDS[1]
            ))
            && (0..2).all(|side| cable.ip(side, &format!("addr add {}/24 dev cable", ADDRESSES[side])))
            && (0..2).all(|side| cable.ip(side, "link set cable up"))
            && (0..2).all(|side| aim(&cable.namespaces[side], side, CARDS[1 - side]));
        is_made.then_some(cable)
    }

    fn ip(&self, side: usize, command: &str) -> bool {
        ip(&format!("-n {} {command}", self.namespaces[side]))
    }

    /// Runs code in one side's namespace.
    fn on<T>(&self, side: usize, act: impl FnOnce() -> T) -> T {
        let enter = |path: &str| {
            let namespace = File::open(path).expect("the namespace is there");
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
                .expect("who makes one may enter it");
        };
        let home = File::open("/proc/thread-self/ns/net").expect("every thread is somewhere");
        enter(&format!("/var/run/netns/{}", self.namespaces[side]));
        let result = act();
        move_into_link_name_space(home.as_fd(), Some(LinkNameSpaceType::Network))
            .expect("it came from there");
        result
    }
}

impl Drop for Cable {
    fn drop(&mut self) {
        for name in &self.namespaces {
            ip(&format!("netns del {name}"));
        }
    }
}

/// Sets the destination MAC address of a side's packets. The peer drops them unless the address is its own.
fn aim(namespace: &str, side: usize, card: &str) -> bool {
    let other = ADDRESSES[1 - side];
    ip(&format!("-n {namespace} neigh replace {other} lladdr {card} dev cable nud permanent"))
}

fn ip(command: &str) -> bool {
    Command::new("ip").args(command.split(' ')).output().is_ok_and(|output| output.status.success())
}

struct Namespaces {
    cable: Rc<Cable>,
    cut: Option<Cut>,
    began: Instant,
}

impl Namespaces {
    fn listen(&self) -> TcpListener {
        self.cable.on(1, || TcpListener::bind((ADDRESSES[1], 5000))).expect("the port is free")
    }

    fn dial(&self) -> std::io::Result<TcpStream> {
        self.cable.on(0, || TcpStream::connect((ADDRESSES[1], 5000)))
    }
}

impl Hosts for Namespaces {
    fn connect(&self) -> Later<[Rc<dyn Socket>; 2]> {
        let listener = self.listen();
        let client = self.dial().expect("the server listens");
        let (server, _) = listener.accept().expect("the client is there");
        let ends = [client, server].map(|stream| {
            stream.set_nodelay(true).expect("every stream can do that");
            stream.set_read_timeout(Some(secs(30))).expect("that too");
            Rc::new(End(RefCell::new(Some(stream)))) as Rc<dyn Socket>
        });
        Box::pin(ready(ends))
    }

    fn connect_to_nobody(&self) -> Later<ConnectError> {
        let refused = self.dial().expect_err("no listener").kind() == ErrorKind::ConnectionRefused;
        Box::pin(ready(if refused { ConnectError::Refused } else { ConnectError::TimedOut }))
    }

    fn connect_to_a_quitter(&self) -> Later<Disconnected> {
        let listener = self.listen();
        let mut client = self.dial().expect("it still listens");
        drop(listener);
        Box::pin(ready(read(&mut client).expect_err("it says nothing")))
    }

    fn mishap(&self) {
        let (side, lasts) = match self.cut.expect("the story has a mishap") {
            Cut::There(lasts) => (0, lasts),
            Cut::Back(lasts) => (1, lasts),
        };
        let namespace = self.cable.namespaces[side].clone();
        assert!(aim(&namespace, side, UNUSED_MAC), "a cable can be cut");
        if lasts < FOR_EVER {
            thread::spawn(move || {
                thread::sleep(lasts);
                aim(&namespace, side, CARDS[1 - side]);
            });
        }
    }

    fn sleep(&self, time: Duration) -> Later<()> {
        thread::sleep(time);
        Box::pin(ready(()))
    }

    fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }
}

struct End(RefCell<Option<TcpStream>>);

fn read(stream: &mut TcpStream) -> Result<u8, Disconnected> {
    let mut message = [0];
    match stream.read(&mut message) {
        Ok(0) => Err(Disconnected::Closed),
        Ok(_) => Ok(message[0]),
        Err(error) => match error.kind() {
            ErrorKind::ConnectionReset => Err(Disconnected::Reset),
            ErrorKind::TimedOut => Err(Disconnected::TimedOut),
            ErrorKind::Interrupted => read(stream),
            _ => panic!("{error}"),
        },
    }
}

impl End {
    fn with<R>(&self, act: impl FnOnce(&mut TcpStream) -> R) -> R {
        act(self.0.borrow_mut().as_mut().expect("it is open"))
    }
}

impl Socket for End {
    fn send(&self, message: u8) -> bool {
        self.with(|stream| stream.write_all(&[message]).is_ok())
    }

    fn recv(&self) -> Later<Result<u8, Disconnected>> {
        Box::pin(ready(self.with(read)))
    }

    fn recv_soon(&self) -> Later<Option<Result<u8, Disconnected>>> {
        thread::sleep(ms(100));
        let result = self.with(|stream| {
            stream.set_nonblocking(true).expect("every stream can do that");
            let nothing = stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
            stream.set_nonblocking(false).expect("that too");
            (!nothing).then(|| read(stream))
        });
        Box::pin(ready(result))
    }

    fn finish(&self) {
        self.with(|stream| stream.shutdown(Shutdown::Write)).expect("it is connected");
    }

    fn close(&self) {
        self.0.take();
    }

    fn set_keepalive(&self, keepalive: Keepalive) {
        self.with(|stream| {
            sockopt::set_tcp_keepidle(&stream, keepalive.idle)?;
            sockopt::set_tcp_keepintvl(&stream, keepalive.interval)?;
            sockopt::set_tcp_keepcnt(&stream, keepalive.count)?;
            sockopt::set_socket_keepalive(&stream, true)
        })
        .expect("Linux knows them all");
    }

    fn set_user_timeout(&self, timeout: Duration) {
        self.with(|stream| sockopt::set_tcp_user_timeout(stream, timeout.as_millis() as u32))
            .expect("Linux knows it");
    }
}
