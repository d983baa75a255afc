//! Tests of a single disk, driven by a minimal event loop.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::*;
use crate::engine::EngineKind;
use crate::event::Event;
use crate::trace::{DiskStep, Trace};

mod failures;
mod model;
mod power;

const HOST: HostId = HostId(0);
const MS: u64 = 1_000_000;
const SECOND: u64 = 1000 * MS;

struct Fixture {
    disks: Disks,
    agenda: Agenda,
}

impl Fixture {
    fn new(seed: u64) -> Self {
        Fixture { disks: Disks::new(SeedSource::new(seed)), agenda: agenda() }
    }

    /// Calls the disk as the core does.
    fn with_drive<R>(&mut self, act: impl FnOnce(&mut Drive, &Agenda) -> R) -> R {
        act(self.disks.of(HOST), &self.agenda)
    }

    fn now_ns(&self) -> u64 {
        self.agenda.now_ns()
    }

    /// Advances time to `at_ns`, firing events in order.
    fn go_to(&mut self, at_ns: u64) {
        while let Ok(event) = self.agenda.queue.next(at_ns) {
            let Event::Disk(event) = event else { unreachable!("there is nothing but a disk") };
            self.disks.fire(&self.agenda, event);
        }
    }

    fn wait(&mut self, for_ns: u64) {
        self.go_to(self.now_ns() + for_ns);
    }

    fn write(&mut self, name: &str, text: &str) {
        self.with_drive(|disk, agenda| disk.write(agenda, name, text.into())).expect("there is room");
    }

    fn append(&mut self, name: &str, text: &str) {
        self.with_drive(|disk, agenda| disk.append(agenda, name, text.as_bytes())).expect("there is room");
    }

    fn rename(&mut self, from: &str, to: &str) {
        self.with_drive(|disk, agenda| disk.rename(agenda, from, to)).expect("there is such a file");
    }

    fn begin_fsync(&mut self, name: &str) -> Fsync {
        self.with_drive(|disk, agenda| disk.fsync(agenda, name)).expect("there is such a file")
    }

    /// Syncs a file and waits for the result.
    fn fsync(&mut self, name: &str) -> Result {
        let fsync = self.begin_fsync(name);
        self.wait(SECOND);
        result(fsync).expect("it takes less than a second")
    }

    /// Syncs the directory and waits for it to succeed.
    fn fsync_directory(&mut self) {
        let fsync = self.with_drive(|disk, agenda| disk.fsync_directory(agenda));
        self.wait(SECOND);
        assert_eq!(result(fsync), Some(Ok(())));
    }

    /// Creates a file whose name and content are durable.
    fn durable(&mut self, name: &str, text: &str) {
        self.write(name, text);
        self.fsync(name).expect("nothing is wrong");
        self.fsync_directory();
    }

    fn begin(&mut self, fault: DiskFault) {
        self.with_drive(|disk, agenda| disk.add_fault(agenda.now_ns(), fault));
    }

    fn end(&mut self, fault: DiskFault) {
        self.with_drive(|disk, _| disk.remove_fault(fault));
    }

    fn lose_power(&mut self) {
        self.with_drive(|disk, agenda| disk.lose_power(agenda.now_ns()));
    }

    fn read(&mut self, name: &str) -> Option<String> {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("tests write text");
        self.with_drive(|disk, _| disk.read(name).map(text))
    }

    fn files(&mut self) -> Vec<String> {
        self.with_drive(|disk, _| disk.list().map(str::to_owned).collect())
    }
}

fn agenda() -> Agenda {
    let agenda = Agenda::new(EngineKind::Native, 1);
    agenda.enable_tracing();
    // Prevent quiescence, so that time advances even with no events.
    agenda.queue.pending().add(1);
    agenda
}

/// Returns the result of an fsync, or `None` if it is still pending.
fn result(fsync: Fsync) -> Option<Result> {
    match pin!(fsync).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => None,
    }
}

/// Returns what the file `name` can hold when power is lost after `scenario`: the distinct outcomes over 300
/// seeds, sorted. `None` means that the file is gone.
fn after_power_loss(name: &str, scenario: impl Fn(&mut Fixture)) -> Vec<Option<String>> {
    let outcome = |seed| {
        let mut fixture = Fixture::new(seed);
        scenario(&mut fixture);
        fixture.lose_power();
        fixture.read(name)
    };
    let mut outcomes: Vec<_> = (0..300).map(outcome).collect();
    outcomes.sort();
    outcomes.dedup();
    outcomes
}

#[test]
fn what_was_written_can_be_read() {
    let mut fixture = Fixture::new(1);
    fixture.write("log", "one");
    fixture.append("log", " two");
    assert_eq!(fixture.read("log").as_deref(), Some("one two"));
    fixture
        .with_drive(|disk, agenda| disk.write_at(agenda, "log", 6, b"ps and downs"))
        .expect("there is room");
    assert_eq!(fixture.read("log").as_deref(), Some("one twps and downs"));
    fixture.with_drive(|disk, agenda| disk.truncate(agenda, "log", 3)).expect("there is such a file");
    fixture.with_drive(|disk, agenda| disk.write_at(agenda, "log", 5, b"!")).expect("there is room");
    assert_eq!(fixture.read("log").as_deref(), Some("one\0\0!"));
    assert_eq!(fixture.read("other"), None);
}

#[test]
fn names_can_change() {
    let mut fixture = Fixture::new(1);
    fixture.write("b", "old");
    fixture.write("a", "new");
    assert_eq!(fixture.files(), ["a", "b"]);
    fixture.rename("a", "b");
    assert_eq!((fixture.files(), fixture.read("b").as_deref()), (vec!["b".to_owned()], Some("new")));
    fixture.rename("b", "b");
    assert_eq!(fixture.read("b").as_deref(), Some("new"));
    fixture.with_drive(|disk, agenda| disk.remove(agenda, "b")).expect("there is such a file");
    assert_eq!(fixture.files(), [""; 0]);
    let missing = Err(DiskError::Missing);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.remove(agenda, "b")), missing);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.rename(agenda, "b", "c")), missing);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.truncate(agenda, "b", 0)), missing);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.fsync(agenda, "b").map(drop)), missing);
}

#[test]
fn an_fsync_takes_its_time_while_others_are_under_way() {
    let mut fixture = Fixture::new(1);
    fixture.with_drive(|disk, _| disk.set_fsync(2 * MS..=2 * MS));
    fixture.write("log", "one");
    let first = fixture.begin_fsync("log");
    fixture.wait(MS);
    fixture.append("log", " two");
    let second = fixture.begin_fsync("log");
    fixture.wait(MS);
    assert_eq!((result(first), result(second)), (Some(Ok(())), None));
    assert!(fixture.with_drive(|disk, _| disk.is_syncing("log")));
    fixture.wait(MS);
    assert!(!fixture.with_drive(|disk, _| disk.is_syncing("log")));
}

#[test]
fn each_fsync_draws_its_latency_from_the_disks_own_stream() {
    let latencies = |host, others| {
        let mut disks = Disks::new(SeedSource::new(1));
        let agenda = agenda();
        for other in 0..others {
            disks.of(HostId(5)).write(&agenda, "x", vec![other]).expect("there is room");
            drop(disks.of(HostId(5)).fsync(&agenda, "x"));
        }
        while agenda.queue.next(SECOND).is_ok() {}
        let mut drawn = || {
            let begun_ns = agenda.now_ns();
            drop(disks.of(host).fsync_directory(&agenda));
            agenda.queue.next(u64::MAX).expect("an fsync ends");
            agenda.now_ns() - begun_ns
        };
        [drawn(), drawn(), drawn()]
    };
    let quiet = latencies(HOST, 0);
    assert!(quiet.iter().all(|latency| (200_000..=MS).contains(latency)), "{quiet:?}");
    assert!(quiet[0] != quiet[1] && quiet[1] != quiet[2], "{quiet:?}");
    assert_eq!(quiet, latencies(HOST, 10));
    assert_ne!(quiet, latencies(HostId(1), 0));
}

#[test]
fn disk_operations_are_traced() {
    let mut fixture = Fixture::new(1);
    fixture.wait(0);
    fixture.write("a", "x");
    fixture.rename("a", "b");
    fixture.fsync("b").expect("nothing is wrong");
    let seen = fixture.agenda.take_deferred().0;
    let trace_event = |file: &str, step| Trace::Disk { host: HOST, file: file.to_owned(), step };
    let steps = [
        trace_event("a", DiskStep::Written),
        trace_event(".", DiskStep::Written),
        trace_event("b", DiskStep::Syncing),
        trace_event("b", DiskStep::Synced),
    ];
    assert_eq!(seen, steps);
}
