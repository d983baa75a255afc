//! The job in a world of ours.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Incoming, Latency, Message, Node, Probe, World};

/// What every simulator is asked to do: clients that ask a server, one question after the other.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// How many nodes ask.
    pub clients: u32,
    /// How many questions each of them asks.
    pub questions: u32,
    /// How long a client waits for an answer at most, if there is a limit.
    pub patience: Option<Duration>,
    /// How long it waits before the next question.
    pub rest: Option<Duration>,
    /// What only worlds of ours are asked for.
    pub extras: Extras,
}

/// What else is in a world, and what else is done for each question.
#[derive(Clone, Copy, Debug)]
pub struct Extras {
    /// Each message takes another time on its way.
    pub is_latency_drawn: bool,
    /// Each question and each answer is noted with the true time.
    pub has_history: bool,
    /// The client looks at its wall clock.
    pub reads_clock: bool,
    /// The client computes for a moment, in which it could be stopped.
    pub works: bool,
    /// The client writes to its disk, and waits until that is durable.
    pub writes: bool,
    /// Nodes that do nothing.
    pub idle_nodes: u32,
    /// Timers of the server that are due after the run.
    pub idle_timers: u32,
    /// Connections of each client, which it uses in turns.
    pub connections: u32,
}

impl Default for Job {
    fn default() -> Self {
        Job { clients: 1, questions: 1, patience: None, rest: None, extras: Extras::default() }
    }
}

impl Default for Extras {
    fn default() -> Self {
        Extras {
            is_latency_drawn: true,
            has_history: true,
            reads_clock: false,
            works: false,
            writes: false,
            idle_nodes: 0,
            idle_timers: 0,
            connections: 1,
        }
    }
}

impl Job {
    /// How many messages it takes.
    pub fn messages(self) -> f64 {
        2.0 * f64::from(self.clients) * f64::from(self.questions)
    }
}

struct Question(u64);
impl Message for Question {}

struct Answer(u64);
impl Message for Answer {}

/// A line of a history: when, who, and what was asked or answered.
type History = Rc<RefCell<Vec<(u64, u32, u64)>>>;

/// Does the job in the world of a seed.
pub fn run(job: Job, seed: u64) {
    let mut world = World::new(seed);
    let (history, probe) = (History::default(), world.probe());
    if !job.extras.is_latency_drawn {
        world.set_latency(Latency::Constant(Duration::from_micros(200)));
    }
    world.add_node("server", move |node| serve(node, job.extras.idle_timers));
    for client in 0..job.clients {
        let (history, probe) = (history.clone(), probe.clone());
        world.add_node(&format!("client {client}"), move |node| {
            ask(node, job, history.clone(), probe.clone())
        });
    }
    for idle in 0..job.extras.idle_nodes {
        world.add_node(&format!("idle {idle}"), |_| std::future::pending());
    }
    world.run(Duration::from_secs(1 << 30));
    let noted = if job.extras.has_history { job.messages() as usize } else { 0 };
    assert_eq!(history.borrow().len(), noted);
}

async fn serve(node: Node, idle_timers: u32) {
    for _ in 0..idle_timers {
        node.spawn(node.idle(Duration::from_secs(1 << 30)));
    }
    let inbox = node.bind::<Question, Answer>("answers");
    loop {
        if let (client, Incoming::Message(Question(number))) = inbox.recv().await {
            client.send(Answer(number + 1));
        }
    }
}

async fn ask(node: Node, job: Job, history: History, probe: Probe) {
    let note = |number| {
        if job.extras.has_history {
            history.borrow_mut().push((probe.now_ns(), node.id().0, number));
        }
    };
    let mut servers = Vec::new();
    for _ in 0..job.extras.connections {
        let server: Connection<Question, Answer> =
            node.connect(node.lookup("server"), "answers").await.expect("it listens");
        servers.push(server);
    }
    let mut server = servers.iter().cycle();
    for number in 0..u64::from(job.questions) {
        let Some(server) = server.next() else { return };
        note(number);
        server.send(Question(number));
        let Answer(answer) = match job.patience {
            None => server.recv().await.expect("it answers"),
            Some(patience) => server.recv_within(patience).await.expect("it answers in time"),
        };
        assert_eq!(answer, number + 1);
        note(answer);
        if job.extras.reads_clock {
            assert!(node.wall_ns() > 0);
        }
        if job.extras.works {
            node.work("compute", Duration::from_micros(10)).await;
        }
        if job.extras.writes {
            let disk = node.disk();
            disk.write("answer", answer.to_le_bytes().to_vec()).expect("there is room");
            disk.fsync("answer").await.expect("nothing is wrong");
        }
        if let Some(rest) = job.rest {
            node.sleep(rest).await;
        }
    }
}
