//! Simulated hosts.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};
use fencepost_sim::{ConnectError, Connection, Disconnected, Keepalive, Message, Node, NodeId, Probe, World};

use super::{Cut, Hosts, Later, Socket, ms};

struct Byte(u8);

impl Message for Byte {}

const SERVER: NodeId = NodeId(1);

/// The script runs outside any node and drives both processes.
struct Stage {
    probe: Probe,
    client: Node,
    accepted: Rc<RefCell<VecDeque<Rc<dyn Socket>>>>,
}

struct End(Rc<RefCell<Option<Connection<Byte, Byte>>>>, Probe);

/// Runs a script on two simulated hosts.
pub fn run<T: 'static>(cut: Option<Cut>, story: Rc<impl AsyncFn(Rc<dyn Hosts>) -> T + 'static>) -> T {
    let (end, accepted) = (Rc::new(RefCell::new(None)), Rc::new(RefCell::default()));
    let mut world = World::new(1);
    let (told, probe, queue) = (end.clone(), world.probe(), accepted.clone());
    world.add_node("client", move |client| {
        let hosts = Stage { probe: probe.clone(), client, accepted: queue.clone() };
        let (story, told, probe) = (story.clone(), told.clone(), probe.clone());
        async move {
            probe.clone().spawn(async move {
                let end = story(Rc::new(hosts)).await;
                told.replace(Some(end));
                probe.stop();
            });
            pending().await
        }
    });
    let probe = world.probe();
    world.add_node("server", move |server| serve(server, probe.clone(), accepted.clone()));
    world.add_faults(&cut.map(fault).into_iter().collect::<Vec<_>>());
    world.run(Duration::from_secs(3600));
    end.take().expect("the story has an end")
}

async fn serve(server: Node, probe: Probe, accepted: Rc<RefCell<VecDeque<Rc<dyn Socket>>>>) {
    let quitter = server.listen::<Byte, Byte>("quitter");
    let (node, other) = (server.clone(), probe.clone());
    server.spawn(async move {
        node.sleep(ms(100)).await;
        drop((quitter, other));
    });
    let listener = server.listen::<Byte, Byte>("service");
    loop {
        let connection = listener.accept().await;
        accepted.borrow_mut().push_back(end(connection, &probe));
    }
}

fn fault(cut: Cut) -> Fault {
    let (from, to, lasts) = match cut {
        Cut::There(lasts) => ("client", "server", lasts),
        Cut::Back(lasts) => ("server", "client", lasts),
    };
    Fault {
        kind: FaultKind::Cut { to: Target::Node(to.to_owned()), both_ways: false },
        target: Target::Node(from.to_owned()),
        trigger: Trigger::Event { name: "mishap".to_owned(), occurrence: 1, after_ns: 0 },
        duration_ns: Some(lasts.as_nanos() as i64),
    }
}

fn end(connection: Connection<Byte, Byte>, probe: &Probe) -> Rc<dyn Socket> {
    Rc::new(End(Rc::new(RefCell::new(Some(connection))), probe.clone()))
}

impl Hosts for Stage {
    fn connect(&self) -> Later<[Rc<dyn Socket>; 2]> {
        let (client, probe, accepted) = (self.client.clone(), self.probe.clone(), self.accepted.clone());
        Box::pin(async move {
            let connection = client.connect(SERVER, "service").await.expect("the server listens");
            probe.sleep(ms(10)).await;
            let server = accepted.borrow_mut().pop_front().expect("it has accepted");
            [end(connection, &probe), server]
        })
    }

    fn connect_to_nobody(&self) -> Later<ConnectError> {
        let client = self.client.clone();
        Box::pin(
            async move { client.connect::<Byte, Byte>(SERVER, "nobody").await.expect_err("no listener") },
        )
    }

    fn connect_to_a_quitter(&self) -> Later<Disconnected> {
        let client = self.client.clone();
        Box::pin(async move {
            let connection = client.connect::<Byte, Byte>(SERVER, "quitter").await.expect("it still listens");
            connection.recv().await.map(|_| ()).expect_err("it says nothing")
        })
    }

    fn mishap(&self) {
        self.client.mark("mishap");
    }

    fn sleep(&self, time: Duration) -> Later<()> {
        let probe = self.probe.clone();
        Box::pin(async move { probe.sleep(time).await })
    }

    fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.probe.now_ns())
    }
}

impl End {
    fn with<R>(&self, act: impl FnOnce(&Connection<Byte, Byte>) -> R) -> R {
        act(self.0.borrow().as_ref().expect("it is open"))
    }
}

impl Socket for End {
    fn send(&self, message: u8) -> bool {
        self.with(|connection| connection.try_send(Byte(message)).is_ok())
    }

    #[allow(clippy::await_holding_refcell_ref, reason = "a story does one thing at a time")]
    fn recv(&self) -> Later<Result<u8, Disconnected>> {
        let connection = self.0.clone();
        Box::pin(async move {
            let connection = connection.borrow();
            connection.as_ref().expect("it is open").recv().await.map(|Byte(message)| message)
        })
    }

    fn recv_soon(&self) -> Later<Option<Result<u8, Disconnected>>> {
        let (mut recv, probe) = (self.recv(), self.1.clone());
        Box::pin(async move {
            let mut patience = Box::pin(async move { probe.sleep(ms(100)).await });
            std::future::poll_fn(|cx| match recv.as_mut().poll(cx) {
                std::task::Poll::Ready(read) => std::task::Poll::Ready(Some(read)),
                std::task::Poll::Pending => patience.as_mut().poll(cx).map(|()| None),
            })
            .await
        })
    }

    fn finish(&self) {
        self.with(Connection::finish);
    }

    fn close(&self) {
        self.0.take();
    }

    fn set_keepalive(&self, keepalive: Keepalive) {
        self.with(|connection| connection.set_keepalive(Some(keepalive)));
    }

    fn set_user_timeout(&self, timeout: Duration) {
        self.with(|connection| connection.set_user_timeout(Some(timeout)));
    }
}
