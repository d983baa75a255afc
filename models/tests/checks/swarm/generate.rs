//! Random cases, derived from the locks, settings and fault targets that a family declares.

use std::time::Duration;

use fencepost_models::base::fault_targets::FaultTargets;
use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::catalogue::{self, FENCES, Library, RESTARTS, RETRIES};
use fencepost_models::client::lock::Family;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{IN_EVERY_RUN, run};
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Shape, Share, Target, Trigger};
use fencepost_sim::{RngDomain, RngStream};
use proptest::prelude::{Strategy, any};

use super::case::Case;
use super::flaws::is_correct;

const MS: i64 = 1_000_000;

pub struct Generator(RngStream);

/// The nodes, roles, points and events of a run.
struct Scene {
    nodes: Vec<String>,
    groups: Vec<&'static FaultTargets>,
}

impl Scene {
    fn of(config: &RunConfig) -> Self {
        let nodes = run(&RunConfig { limit: Duration::from_nanos(1), ..config.clone() }).header.nodes;
        Scene { nodes, groups: IN_EVERY_RUN.into_iter().chain([config.lock.family.fault_targets]).collect() }
    }
}

/// Generates fault schedules for the nodes of `config`.
pub fn faults(config: &RunConfig) -> impl Strategy<Value = Vec<Fault>> + use<> {
    let scene = Scene::of(config);
    any::<u64>().prop_map(move |seed| Generator::new(seed, 0).faults(&scene))
}

impl Generator {
    pub fn new(seed: u64, stream: u32) -> Self {
        Generator(RngStream::new(seed, RngDomain::Clocks, stream))
    }

    pub fn case(&mut self, family: &'static Family) -> Case {
        // Correct clients are subject to more properties, and a library is a real program, so both get more cases.
        let locks = catalogue::LOCKS.iter().map(|lock| (lock, if is_correct(lock) { 3 } else { 1 }));
        let libraries = catalogue::placed_libraries()
            .map(|library| (&library.lock, if library.lock.name.contains('@') { 1 } else { 4 }));
        let all = locks.chain(libraries).filter(|(lock, _)| lock.family == family);
        let lock = self.pick(all.flat_map(|(lock, weight)| vec![lock; weight]));
        let workload = catalogue::workload(self.pick(["ledger", "invoice"])).unwrap();
        let fences = FENCES.iter().filter(|fence| !fence.is_flawed).map(|fence| fence.mode);
        let fences = fences.filter(|fence| RunConfig::new(0, lock, workload, *fence).conflict().is_none());
        let mut case = Case {
            lock: lock.name.to_owned(),
            workload: workload.name.to_owned(),
            fence: self
                .pick(fences.filter(|fence| {
                    workload.supports(*fence) && (lock.tokens || !fence.promise().has_bar())
                })),
            restart: self.pick(RESTARTS).1,
            retry_writes: self.pick(RETRIES).1,
            seed: self.0.below(1_000_000),
            clients: self.pick(2..5),
            lease_s: self.pick(2..11),
            fsync_ms: self.pick([1, 1, 50, 400]),
            settings: family
                .settings
                .iter()
                .filter_map(|setting| Some((setting.name.to_owned(), self.setting(setting)?)))
                .collect(),
            faults: Vec::new(),
        };
        if Library::of(lock).is_some() && self.pick([false, true]) {
            case.lease_s = RunConfig::new(0, lock, workload, case.fence).lease.as_secs();
        }
        let mut scene = Scene::of(&case.config());
        scene.nodes.retain(|node| *node != case.latecomer());
        case.faults = self.faults(&scene);
        case
    }

    /// Returns a value for a setting, or `None` for its default.
    fn setting(&mut self, setting: &Setting) -> Option<i64> {
        let ((lowest, highest), default) = (setting.allowed, setting.default.1);
        let value = match setting.kind {
            SettingKind::Choice(_) | SettingKind::Count => self.pick(lowest..=highest.min(lowest + 4)),
            // A latency.
            SettingKind::Duration if (1..1_000 * MS).contains(&default) => default * self.pick(1..4),
            // A timeout, which must outlast a job.
            SettingKind::Duration => self.ms(5_000, 30_000),
        };
        self.pick([None, Some(value.clamp(lowest, highest))])
    }

    fn faults(&mut self, scene: &Scene) -> Vec<Fault> {
        (0..self.pick(1..5)).map(|_| self.fault(scene)).collect()
    }

    fn fault(&mut self, scene: &Scene) -> Fault {
        let (kind, mut target) = (self.kind(scene), self.target(scene));
        let trigger = match self.pick(0..3) {
            0 => Trigger::Time { ns: self.ms(1, 30_000) },
            1 => {
                let name = self.pick(scene.groups.iter().flat_map(|group| group.events)).0.to_owned();
                let longest_ms = self.pick([0, 5, 12_000]);
                Trigger::Event { name, occurrence: self.pick(1..6), after_ns: self.ms(0, longest_ms) }
            }
            _ => {
                let point = self.pick(scene.groups.iter().flat_map(|group| group.points));
                target = Target::Role(point.role.to_owned());
                Trigger::Point { name: point.name.to_owned(), passing: self.pick(1..6) }
            }
        };
        // A permanent fault names its node, so that the test can tell whether the run needs that node.
        let repeats = matches!(kind, FaultKind::Flap { .. });
        let is_permanent = matches!(target, Target::Node(_)) && !repeats && self.pick(0..3) == 0;
        Fault { kind, target, trigger, duration_ns: (!is_permanent).then(|| self.ms(1, 40_000)) }
    }

    fn target(&mut self, scene: &Scene) -> Target {
        let role = self.pick(scene.groups.iter().flat_map(|group| group.every_role())).name.to_owned();
        match self.pick(0..5) {
            0 | 1 => Target::Node(self.pick(&scene.nodes).clone()),
            2 | 3 => Target::Role(role),
            _ => Target::Some { role, share: self.pick([Share::Majority, Share::All]) },
        }
    }

    /// Omits `Busy`, which is a bug of the client.
    fn kind(&mut self, scene: &Scene) -> FaultKind {
        let [wall_ppm, monotonic_ppm] = [(); 2].map(|()| self.0.between_signed(-200_000, 200_000));
        let percent = self.pick(10..90);
        let kinds = [
            FaultKind::Pause { cause: PauseCause::Gc },
            FaultKind::Pause { cause: PauseCause::VmSteal },
            FaultKind::Terminate,
            FaultKind::Kill,
            FaultKind::PowerOff,
            FaultKind::ClockStep { by_ns: self.ms(-60_000, 60_000) },
            FaultKind::ClockRate { wall_ppm, monotonic_ppm },
            FaultKind::HoldMessage { to: self.target(scene) },
            FaultKind::Cut { to: self.target(scene), both_ways: self.pick([false, true]) },
            FaultKind::Isolate,
            FaultKind::Flap { every_ns: self.pick([100, 700, 3_000]) * MS },
            FaultKind::Partition {
                shape: self.pick([Shape::One, Shape::Halves, Shape::Bridge, Shape::Ring]),
            },
            FaultKind::SlowLink { by_ns: self.ms(1, 2_000) },
            FaultKind::LosePackets { percent },
            FaultKind::DuplicatePackets { percent },
            FaultKind::ReorderPackets { percent, by_ns: self.ms(1, 5_000) },
            FaultKind::SlowDisk { by_ns: self.ms(1, 5_000) },
            self.pick([FaultKind::FullDisk, FaultKind::LyingFsync, FaultKind::FailingFsync]),
        ];
        self.pick(kinds)
    }

    /// Returns a whole number of milliseconds, in nanoseconds.
    fn ms(&mut self, lowest: i64, highest: i64) -> i64 {
        self.0.between_signed(lowest, highest) * MS
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> T {
        let mut items = Vec::from_iter(items);
        items.swap_remove(self.0.below(items.len() as u64) as usize)
    }
}
