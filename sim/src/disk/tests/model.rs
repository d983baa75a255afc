//! Property test against a reference model that stores every version of the disk in full.

use std::collections::BTreeMap;
use std::pin::Pin;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    Write(Name, Vec<u8>),
    Append(Name, Vec<u8>),
    WriteAt(Name, usize, Vec<u8>),
    Truncate(Name, usize),
    Rename(Name, Name),
    Remove(Name),
    Fsync(Name),
    FsyncDirectory,
    Wait(u64),
    Lie(bool),
    LosePower,
}

type Name = &'static str;

/// Timestamped versions of a value since it was last durable, including torn ones.
#[derive(Clone, Debug)]
struct Versions<T> {
    forgotten: usize,
    kept: Vec<(u64, T)>,
}

impl<T: Clone> Versions<T> {
    fn new(durable: T) -> Self {
        Versions { forgotten: 0, kept: vec![(0, durable)] }
    }

    fn latest(&self) -> &T {
        &self.kept.last().expect("there is always one").1
    }

    fn position(&self) -> usize {
        self.forgotten + self.kept.len() - 1
    }

    fn durable(&mut self, position: usize) {
        let older = position.saturating_sub(self.forgotten);
        self.kept.drain(..older);
        self.forgotten += older;
    }

    fn write_back(&mut self, now_ns: u64) {
        let old = self.kept.iter().rposition(|(at_ns, _)| at_ns + 30 * SECOND <= now_ns);
        self.durable(self.forgotten + old.unwrap_or(0));
    }
}

/// The scope of an fsync: a file (`None` for the directory) and the last version covered.
type Covered = (Option<usize>, usize);

/// The reference disk.
struct Model {
    names: Versions<BTreeMap<Name, usize>>,
    files: Vec<Versions<Vec<u8>>>,
    /// Pending fsyncs and their scopes. The scope is `None` if the disk lied.
    syncs: Vec<(Fsync, Option<Covered>)>,
    lies: bool,
}

impl Model {
    /// Creates a disk on which the given files are durable.
    fn holding(found: Vec<(Name, Vec<u8>)>) -> Self {
        let names = found.iter().enumerate().map(|(file, (name, _))| (*name, file)).collect();
        let files = found.into_iter().map(|(_, bytes)| Versions::new(bytes)).collect();
        Model { names: Versions::new(names), files, syncs: Vec::new(), lies: false }
    }

    fn file(&self, name: Name) -> Option<usize> {
        self.names.latest().get(name).copied()
    }

    fn rename(&mut self, now_ns: u64, change: impl FnOnce(&mut BTreeMap<Name, usize>)) {
        let mut names = self.names.latest().clone();
        change(&mut names);
        self.names.kept.push((now_ns, names));
    }

    /// Writes one byte at a time, recording every version that a power loss could leave.
    fn write(&mut self, now_ns: u64, name: Name, at: impl FnOnce(usize) -> usize, bytes: &[u8]) {
        let file = self.file(name).unwrap_or_else(|| {
            self.files.push(Versions::new(Vec::new()));
            let file = self.files.len() - 1;
            self.rename(now_ns, |names| {
                names.insert(name, file);
            });
            file
        });
        let mut content = self.files[file].latest().clone();
        let at = at(content.len());
        for (offset, byte) in bytes.iter().enumerate() {
            content.resize(content.len().max(at + offset + 1), 0);
            content[at + offset] = *byte;
            self.files[file].kept.push((now_ns, content.clone()));
        }
    }

    fn truncate(&mut self, now_ns: u64, name: Name, length: usize) {
        if let Some(file) = self.file(name) {
            let mut content = self.files[file].latest().clone();
            content.resize(length, 0);
            self.files[file].kept.push((now_ns, content));
        }
    }

    /// Applies writeback and completed fsyncs.
    fn update_durability(&mut self, now_ns: u64) {
        if !self.lies {
            self.names.write_back(now_ns);
            self.files.iter_mut().for_each(|file| file.write_back(now_ns));
        }
        let (names, files) = (&mut self.names, &mut self.files);
        self.syncs.retain_mut(|(fsync, covers)| {
            let pending = Pin::new(fsync).poll(&mut Context::from_waker(Waker::noop())).is_pending();
            match covers {
                Some((Some(file), position)) if !pending => files[*file].durable(*position),
                Some((None, position)) if !pending => names.durable(*position),
                _ => {}
            }
            pending
        });
    }

    /// Returns `true` if a power loss could leave the files in `found`.
    fn allows(&self, found: &[(Name, Vec<u8>)]) -> bool {
        self.names.kept.iter().any(|(_, names)| {
            names.len() == found.len()
                && found.iter().all(|(name, bytes)| {
                    names.get(name).is_some_and(|file| {
                        self.files[*file].kept.iter().any(|(_, version)| version == bytes)
                    })
                })
        })
    }
}

const NAMES: [Name; 3] = ["a", "b", "c"];

fn found(fixture: &mut Fixture) -> Vec<(Name, Vec<u8>)> {
    let read = |disk: &mut Drive, name| Some((name, disk.read(name)?.to_vec()));
    NAMES.iter().filter_map(|name| fixture.with_drive(|disk, _| read(disk, *name))).collect()
}

/// Applies `step` to both the disk and the model.
fn step(fixture: &mut Fixture, model: &mut Model, step: Step) {
    let now_ns = fixture.now_ns();
    let done = match step {
        Step::Write(name, bytes) => {
            model.truncate(now_ns, name, 0);
            model.write(now_ns, name, |_| 0, &bytes);
            fixture.with_drive(|disk, agenda| disk.write(agenda, name, bytes))
        }
        Step::Append(name, bytes) => {
            model.write(now_ns, name, |length| length, &bytes);
            fixture.with_drive(|disk, agenda| disk.append(agenda, name, &bytes))
        }
        Step::WriteAt(name, at, bytes) => {
            model.write(now_ns, name, |_| at, &bytes);
            fixture.with_drive(|disk, agenda| disk.write_at(agenda, name, at, &bytes))
        }
        Step::Truncate(name, length) => {
            model.truncate(now_ns, name, length);
            fixture.with_drive(|disk, agenda| disk.truncate(agenda, name, length))
        }
        Step::Rename(from, to) => {
            model.rename(now_ns, |names| {
                let file = names.remove(from);
                names.extend(file.map(|file| (to, file)));
            });
            fixture.with_drive(|disk, agenda| disk.rename(agenda, from, to))
        }
        Step::Remove(name) => {
            model.rename(now_ns, |names| {
                names.remove(name);
            });
            fixture.with_drive(|disk, agenda| disk.remove(agenda, name))
        }
        Step::Fsync(name) => fixture.with_drive(|disk, agenda| disk.fsync(agenda, name)).map(|fsync| {
            let file = model.file(name).expect("the disk has it");
            let covers = (Some(file), model.files[file].position());
            model.syncs.push((fsync, (!model.lies).then_some(covers)));
        }),
        Step::FsyncDirectory => {
            let fsync = fixture.with_drive(|disk, agenda| disk.fsync_directory(agenda));
            let covers = (None, model.names.position());
            model.syncs.push((fsync, (!model.lies).then_some(covers)));
            Ok(())
        }
        Step::Wait(for_ns) => {
            fixture.wait(for_ns);
            Ok(())
        }
        Step::Lie(lies) => {
            match (model.lies, lies) {
                (false, true) => fixture.begin(DiskFault::Lying),
                (true, false) => fixture.end(DiskFault::Lying),
                _ => {}
            }
            model.lies = lies;
            Ok(())
        }
        Step::LosePower => {
            fixture.lose_power();
            let found = found(fixture);
            assert!(model.allows(&found), "{found:?} was never there: {:?} {:?}", model.names, model.files);
            *model = Model { lies: model.lies, ..Model::holding(found) };
            Ok(())
        }
    };
    assert!(matches!(done, Ok(()) | Err(DiskError::Missing)), "{done:?}");
    model.update_durability(fixture.now_ns());
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let name = || proptest::sample::select(&NAMES[..]);
    let bytes = || vec(b'a'..=b'z', 0..5);
    let step = prop_oneof![
        3 => (name(), bytes()).prop_map(|(name, bytes)| Step::Write(name, bytes)),
        6 => (name(), bytes()).prop_map(|(name, bytes)| Step::Append(name, bytes)),
        3 => (name(), 0..12usize, bytes()).prop_map(|(name, at, bytes)| Step::WriteAt(name, at, bytes)),
        2 => (name(), 0..12usize).prop_map(|(name, length)| Step::Truncate(name, length)),
        3 => (name(), name()).prop_map(|(from, to)| Step::Rename(from, to)),
        1 => name().prop_map(Step::Remove),
        6 => name().prop_map(Step::Fsync),
        3 => Just(Step::FsyncDirectory),
        4 => (0..2 * MS).prop_map(Step::Wait),
        1 => (0..20 * SECOND).prop_map(Step::Wait),
        1 => any::<bool>().prop_map(Step::Lie),
        3 => Just(Step::LosePower),
    ];
    vec(step, 0..60)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_disk_matches_the_reference_model(seed: u64, steps in steps()) {
        let (mut fixture, mut model) = (Fixture::new(seed), Model::holding(Vec::new()));
        for next in steps {
            step(&mut fixture, &mut model, next);
            let latest = model.names.latest().iter();
            let latest: Vec<_> = latest.map(|(name, file)| (*name, model.files[*file].latest().clone())).collect();
            prop_assert_eq!(found(&mut fixture), latest);
        }
    }
}
