//! Differential tests of the simulated disk against real files in a temporary directory on Linux.
//!
//! Not compared:
//! - Data loss from power failures, lying disks and failed fsyncs, which tests cannot cause on real hardware.
//! - Fsync latency, which depends on the device.
//! - Writes that fit only partly. Linux writes a prefix, or truncates the file and then fails, whereas the
//!   simulated disk changes nothing.
#![cfg(unix)]

mod real;
mod simulated;

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use fencepost_sim::DiskError;
use proptest::prelude::*;

type Result<T = ()> = std::result::Result<T, DiskError>;
type Syncing = Pin<Box<dyn Future<Output = Result>>>;

/// The file operations under test.
trait Files {
    fn write(&self, file: &str, content: &[u8]) -> Result;
    fn append(&self, file: &str, content: &[u8]) -> Result;
    fn write_at(&self, file: &str, at: usize, content: &[u8]) -> Result;
    fn truncate(&self, file: &str, length: usize) -> Result;
    fn rename(&self, from: &str, to: &str) -> Result;
    fn remove(&self, file: &str) -> Result;
    fn read(&self, file: &str) -> Vec<u8>;
    fn length(&self, file: &str) -> Option<usize>;
    fn list(&self) -> Vec<String>;
    fn fsync(&self, file: &str) -> Syncing;
    fn sync_directory(&self) -> Syncing;
}

/// Runs a script on both disks and returns its result. `room` is the capacity in bytes, if limited.
fn run_on_both<T>(room: Option<usize>, story: impl AsyncFn(Rc<dyn Files>) -> T + 'static) -> T
where
    T: Debug + PartialEq + 'static,
{
    let story = Rc::new(story);
    let real = real::run(room, story.clone());
    let simulated = simulated::run(room, story);
    assert_eq!(simulated, real, "the simulated disk on the left, the real one on the right");
    real
}

fn both<T: Debug + PartialEq + 'static>(story: impl AsyncFn(Rc<dyn Files>) -> T + 'static) -> T {
    run_on_both(None, story)
}

#[test]
fn appends_stay_in_their_order_and_can_be_read_at_once() {
    let read: Result<_> = both(async |files| {
        files.write("log", b"0")?;
        for number in 1..=3 {
            files.append("log", number.to_string().as_bytes())?;
        }
        Ok(files.read("log"))
    });
    assert_eq!(read, Ok(b"0123".to_vec()));
}

#[test]
fn a_file_can_be_truncated_and_zero_extended() {
    let read: Result<_> = both(async |files| {
        files.write("file", b"abcdef")?;
        files.truncate("file", 2)?;
        files.truncate("file", 3)?;
        files.write_at("file", 5, b"x")?;
        files.write_at("file", 0, b"y")?;
        Ok((files.read("file"), files.length("file")))
    });
    assert_eq!(read, Ok((b"yb\0\0\0x".to_vec(), Some(6))));
}

#[test]
fn a_rename_replaces_the_existing_file() {
    let found: Result<_> = both(async |files| {
        files.write("state", b"old")?;
        files.write("state.new", b"new")?;
        files.fsync("state.new").await?;
        files.rename("state.new", "state")?;
        files.sync_directory().await?;
        files.append("state", b"er")?;
        Ok((files.list(), files.read("state")))
    });
    assert_eq!(found, Ok((vec!["state".to_owned()], b"newer".to_vec())));
}

#[test]
fn synced_and_unsynced_data_is_visible_after_reopening() {
    let read: Result<_> = both(async |files| {
        files.append("log", b"synced")?;
        let syncing = files.fsync("log");
        files.append("log", b" and more")?;
        syncing.await?;
        Ok(files.read("log"))
    });
    assert_eq!(read, Ok(b"synced and more".to_vec()));
}

#[test]
fn a_missing_file_is_reported() {
    let said = both(async |files| {
        let done =
            [files.truncate("x", 1), files.rename("x", "y"), files.remove("x"), files.fsync("x").await];
        (done, files.length("x"), files.read("x"), files.list())
    });
    assert_eq!(said, ([Err(DiskError::Missing); 4], None, Vec::new(), Vec::new()));
}

const PAGE: [u8; 4096] = [1; 4096];
const ROOM: Option<usize> = Some(4 * PAGE.len());

/// Fills a disk of four pages, and returns the result of each operation and the final length of the log.
async fn fill(files: Rc<dyn Files>) -> (Vec<Result>, Option<usize>) {
    let mut said: Vec<Result> = (0..5).map(|_| files.append("log", &PAGE)).collect();
    // Overwrites and empty files need no space.
    said.extend([files.write_at("log", 100, b"x"), files.write("empty", b"")]);
    said.extend([files.truncate("log", 2 * PAGE.len()), files.write("other", &PAGE)]);
    said.extend([files.append("log", &PAGE), files.append("log", &PAGE)]);
    said.extend([files.rename("other", "log"), files.append("log", &PAGE)]);
    (said, files.length("log"))
}

#[test]
fn a_full_disk_rejects_writes_until_space_is_freed() {
    let (said, length) = simulated::run(ROOM, Rc::new(fill));
    let full: Vec<usize> = (0..said.len()).filter(|place| said[*place] == Err(DiskError::Full)).collect();
    assert_eq!((full, length), (vec![4, 10], Some(2 * PAGE.len())), "{said:?}");
}

#[test]
#[ignore = "mounts a file system: .ci/full runs it"]
fn kernel_file_system_fills_up_as_the_simulated_disk_does() {
    run_on_both(ROOM, fill);
}

#[derive(Clone, Debug)]
enum Step {
    Write(&'static str, Vec<u8>),
    Append(&'static str, Vec<u8>),
    WriteAt(&'static str, usize, Vec<u8>),
    Truncate(&'static str, usize),
    Rename(&'static str, &'static str),
    Remove(&'static str),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let name = || proptest::sample::select(&["a", "b", "c"][..]);
    let bytes = || proptest::collection::vec(any::<u8>(), 0..5);
    let step = prop_oneof![
        (name(), bytes()).prop_map(|(name, bytes)| Step::Write(name, bytes)),
        (name(), bytes()).prop_map(|(name, bytes)| Step::Append(name, bytes)),
        (name(), 0..12usize, bytes()).prop_map(|(name, at, bytes)| Step::WriteAt(name, at, bytes)),
        (name(), 0..12usize).prop_map(|(name, length)| Step::Truncate(name, length)),
        (name(), name()).prop_map(|(from, to)| Step::Rename(from, to)),
        name().prop_map(Step::Remove),
    ];
    proptest::collection::vec(step, 0..40)
}

fn take(files: &dyn Files, step: &Step) -> Result {
    match step {
        Step::Write(file, content) => files.write(file, content),
        Step::Append(file, content) => files.append(file, content),
        Step::WriteAt(file, at, content) => files.write_at(file, *at, content),
        Step::Truncate(file, length) => files.truncate(file, *length),
        Step::Rename(from, to) => files.rename(from, to),
        Step::Remove(file) => files.remove(file),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_disks_agree_on_random_operations(steps in steps()) {
        both(async move |files| {
            let said: Vec<Result> = steps.iter().map(|step| take(&*files, step)).collect();
            let held: Vec<_> = files.list().into_iter().map(|file| (files.read(&file), file)).collect();
            (said, held)
        });
    }
}
