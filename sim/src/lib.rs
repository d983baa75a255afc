//! Deterministic simulation of nodes, clocks, networks, disks and their faults.
//!
//! # Example
//!
//! A [`World`] consists of nodes. Each node has a name and a closure that runs whenever its process starts or
//! restarts. Node code is ordinary `async` Rust and interacts with the world only through a [`Node`] handle.
//!
//! Below, a server reads requests from an [`Inbox`] and a client calls it over a [`Connection`]. The result
//! is logged with *true time*, the simulator's global clock, which only a [`Probe`] can read.
//!
//! ```
//! use std::{cell::RefCell, rc::Rc, time::Duration};
//!
//! use fencepost_sim::fault::{Fault, PauseCause, Target, FaultKind, Trigger};
//! use fencepost_sim::{Incoming, Latency, Message, NoMessage, World};
//!
//! struct Number(u64);
//! impl Message for Number {}
//!
//! fn simulate(faults: &[Fault]) -> Vec<String> {
//!     let mut world = World::new(7);
//!     world.set_latency(Latency::Constant(Duration::from_millis(1)));
//!     world.add_node("server", |node| async move {
//!         let inbox = node.bind::<Number, Number>("double");
//!         while let (client, Incoming::Message(Number(number))) = inbox.recv().await {
//!             node.work("multiply", Duration::from_millis(3)).await;
//!             client.send(Number(2 * number));
//!         }
//!     });
//!     let (log, probe) = (Rc::new(RefCell::new(Vec::new())), world.probe());
//!     let client_log = log.clone();
//!     world.add_node("client", move |node| {
//!         let (log, probe) = (client_log.clone(), probe.clone());
//!         async move {
//!             let server = node.connect(node.lookup("server"), "double").await.expect("server is bound");
//!             server.send(Number(21));
//!             let reply = node.timeout(Duration::from_millis(50), server.recv()).await;
//!             let reply = reply.map(|reply| reply.map(|Number(number)| number));
//!             log.borrow_mut().push(format!("{} ms: {reply:?}", probe.now_ns() / 1_000_000));
//!         }
//!     });
//!     world.add_faults(faults);
//!     world.run(Duration::from_secs(60));
//!     log.take()
//! }
//!
//! // Two milliseconds to connect, one to the server, three of work, one back.
//! assert_eq!(simulate(&[]), ["7 ms: Ok(Ok(42))"]);
//!
//! // Pause the server for one second of garbage collection as it starts to multiply.
//! let pause = Fault {
//!     kind: FaultKind::Pause { cause: PauseCause::Gc },
//!     target: Target::Node("server".to_owned()),
//!     trigger: Trigger::Point { name: "multiply".to_owned(), passing: 1 },
//!     duration_ns: Some(1_000_000_000),
//! };
//! assert_eq!(simulate(&[pause]), ["52 ms: Err(Elapsed)"]);
//! ```
//!
//! Faults can target named [`work`](Node::work) points. Code between two awaits runs atomically, so add a
//! point wherever real code could be paused, such as between a lease check and the write it protects. Had the
//! pause above begun one millisecond later, the remaining two milliseconds of work would have run after the
//! resume. During a pause, clocks keep running and the kernel still receives and acknowledges packets. See
//! [`fault`] for all fault kinds, targets and triggers.
//!
//! # Hosts, nodes and tasks
//!
//! A node is a process, and can [spawn](Node::spawn) tasks. [`World::add_node`] puts it on its own host. With
//! [`World::add_node_on`], several nodes share a host's power, clocks, disk and links. When a process is
//! killed, its kernel notifies the peers. When a host loses power, they are not notified.
//!
//! # Determinism
//!
//! A run is determined by its seed, parameters and fault schedule, all of which are data. Events are totally
//! ordered by true time and sequence number, and the simulator uses no threads, OS time or hashing. The same
//! binary therefore reproduces a run on any thread, which [`World::digest`] lets you verify.
//!
//! Node code must be deterministic too: take randomness only from [`Node::draw`], read only the node's
//! clocks, do not iterate over hash maps, and communicate with other nodes only by messages. A message that
//! shares memory through an `Rc` does not compile:
//!
//! ```compile_fail
//! struct Shared(std::rc::Rc<std::cell::RefCell<u64>>);
//! impl fencepost_sim::Message for Shared {}
//! ```
//!
//! # Random streams
//!
//! Each [`RngDomain`] has its own [`RngStream`], as does each node, link and disk within a domain. Adding a
//! fault, client or heartbeat does not shift unrelated draws. A random schedule is generated from
//! [`RngDomain::Faults`] before the run and then executed like a handwritten one, so it can be printed, edited,
//! replayed and shrunk.
//!
//! # Incarnations
//!
//! Each start of a process is an *incarnation*, and a handle is valid for only one. Killing a process drops
//! its tasks. Their destructors run, but calls through their handles have no effect, and the next incarnation
//! starts with only the contents of the disk. A [`Probe`] is not tied to an incarnation, so destructors that
//! record observations must check [`Node::is_alive`] themselves.
//!
//! # Observing a run
//!
//! [`World::observe_faults`] reports faults as they begin and end. [`World::observe_steps`] lets you check
//! invariants after every step. [`World::trace`] reports every packet, timer, fault and disk operation.
//! [`World::inspect`] logs messages and lets a [`Probe`] read the state that processes [expose](Node::expose).
//!
//! # Architecture
//!
//! The subsystems (`hosts`, `timers`, `net`, `disk`, `nemesis`) see only the time and their own state, and
//! put follow-up work on the `agenda`. `core` connects them and runs on an `engine`, which handles time,
//! event order and task polling. Each subsystem's module documentation states what it does and does not
//! model.

mod agenda;
mod clock;
mod core;
mod disk;
mod engine;
mod event;
pub mod fault;
mod hosts;
mod ids;
mod inspection;
mod nemesis;
mod net;
mod node;
mod probe;
mod rng;
pub mod system_fault;
mod timers;
mod trace;
mod waiting;
mod world;

pub use clock::EPOCH_NS;
pub use disk::DiskError;
pub use engine::{EngineKind, RunEnd};
pub use ids::{HostId, NodeId};
pub use inspection::{Label, LoggedMessage};
pub use nemesis::FaultEvent;
pub use net::{ConnectError, Disconnected, Keepalive, Latency, Message};
pub use node::{
    Connection, Datagrams, Disk, Elapsed, Inbox, Incoming, Listener, NoMessage, Node, Peer, SendError, Task,
};
pub use probe::Probe;
pub use rng::{RngDomain, RngStream};
pub use trace::{DiskStep, PacketStep, Trace};
pub use world::World;

pub use crate::core::messages::Outgoing;
