//! Restarts of a real ZooKeeper and a real Consul, compared with the same fault in the model.

mod consul;
mod relay;
mod zookeeper;

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use fencepost_checker::history::{Event, F};
use fencepost_models::harness::run::run;
use fencepost_scenarios::Scenario;

/// A child process that gets SIGKILL when it is dropped.
struct Process(Child);

/// A line of output: its time, the number of the client that printed it, and its text.
type Line = (Instant, usize, String);

impl Process {
    fn start(command: &mut Command) -> Process {
        Process(command.stdout(Stdio::null()).spawn().unwrap())
    }

    /// Starts a client, and passes on its output.
    fn client(command: &mut Command, number: usize, lines: Sender<Line>) -> Process {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        thread::spawn(move || {
            output.map(|text| (Instant::now(), number, text)).try_for_each(|line| lines.send(line))
        });
        Process(child)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn free_ports<const N: usize>() -> [u16; N] {
    let listeners = [(); N].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    listeners.map(|listener| listener.local_addr().unwrap().port())
}

/// The effect of a restart on the leading client.
#[derive(Clone, Copy, Debug)]
struct Recovery {
    /// The time from the kill until the leader stops.
    stops_after: Duration,
    /// The time from then until a client leads.
    outage: Duration,
    is_same_leader: bool,
}

/// Simulates two clients of `lock` while `target` is killed and stays `down`, with each of 20 seeds.
fn simulate(lock: &str, parameters: &str, target: &str, down: Duration) -> Vec<Recovery> {
    const KILLED_AT: Duration = Duration::from_secs(4);
    let text = format!(
        "format = 1\ntitle = 'Restart'\ndescription = 'Restart'\nlocks = ['{lock}']\nworkloads = ['leader']\n\
         fences = ['off']\nparameters = {{ clients = 2, jobs = 30, work = '1s', {parameters} }}\n\
         faults = [{{ kind = 'kill', target = '{target}', at = '{KILLED_AT:?}', duration = '{}ms' }}]",
        down.as_millis()
    );
    let scenario = Scenario::parse("restart", "restart.toml", &text).unwrap();
    let recovery = |seed| {
        let entries = run(&scenario.run_config(scenario.rows()[0], seed)).entries;
        let mut changes = entries.iter().filter_map(|entry| match &entry.event {
            Event::Ok(op) if op.f == F::Acquire => Some((Duration::from_nanos(entry.time_ns), op.worker)),
            Event::Cease(cease) => Some((Duration::from_nanos(entry.time_ns), cease.worker)),
            _ => None,
        });
        let [(_, leader), (stopped, stopper), (led, successor)] = [(); 3].map(|()| changes.next().unwrap());
        assert_eq!(stopper, leader, "the leader stops before another client leads");
        Recovery {
            stops_after: stopped - KILLED_AT,
            outage: led - stopped,
            is_same_leader: successor == leader,
        }
    };
    (0..20).map(recovery).collect()
}

/// Requires the real times to be within `tolerance` of the model's medians.
#[track_caller]
fn assert_agrees(real: Recovery, model: &[Recovery], tolerance: Duration) {
    let median = |time: fn(&Recovery) -> Duration| {
        let mut times = Vec::from_iter(model.iter().map(time));
        times.sort();
        times[times.len() / 2]
    };
    let (stops_after, outage) = (median(|recovery| recovery.stops_after), median(|recovery| recovery.outage));
    #[allow(clippy::print_stdout, reason = "docs/validation.md quotes these times")]
    {
        println!("real: {real:?}; the model's leader stops after {stops_after:.2?}, for {outage:.2?}");
    }
    assert!(real.stops_after.abs_diff(stops_after) <= tolerance && real.outage.abs_diff(outage) <= tolerance);
    assert!(model.iter().any(|simulated| simulated.is_same_leader == real.is_same_leader), "{model:?}");
}
