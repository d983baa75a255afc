//! Third-party histories with known verdicts. They are not in this repository: set `FENCEPOST_DATA` to their
//! directory.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use fencepost_linear::engine::{CheckResult, check};
use fencepost_linear::event::Value;
use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{CheckOptions, Settings, Verdict, judge_operations};
use fencepost_linear::models::{KeyValue, Locks, MultiRegister, Register};
use fencepost_linear::operation::{Operation, Pairing};

use crate::oracle::PATIENT;

fn data() -> PathBuf {
    std::env::var_os("FENCEPOST_DATA").expect("FENCEPOST_DATA is set").into()
}

fn read(path: &Path) -> Vec<Operation> {
    let mut pairing = Pairing::default();
    for event in Reader::new(BufReader::new(File::open(path).unwrap())).unwrap() {
        pairing.push(event.unwrap_or_else(|error| panic!("{}: {error}", path.display()))).unwrap();
    }
    pairing.finish()
}

#[test]
#[ignore = "needs FENCEPOST_DATA: .ci/run runs it if that is set"]
fn third_party_verdicts_match() {
    let folder = data();
    let manifest = std::fs::read_to_string(folder.join("MANIFEST.tsv")).unwrap();
    let mut count = 0;
    for line in manifest.lines().skip(1) {
        let columns: Vec<&str> = line.split('\t').collect();
        let &[file, _, _, _, model, initial, expected, ..] = &columns[..] else { panic!("{line}") };
        let operations = read(&folder.join(file));
        let initial = if initial.starts_with('0') { Value::Int(0) } else { Value::Nil };
        let zeros = ["x", "y"].map(|key| (Value::text(key), Value::Int(0))).to_vec();
        let answer = match model.split([' ', ',']).next().unwrap() {
            "cas-register" => check(&Register { initial }, &operations, PATIENT),
            "multi-register" => check(&MultiRegister { initial: zeros }, &operations, PATIENT),
            "kv" => check(&KeyValue, &operations, PATIENT),
            "mutex" => check(&Locks::MUTEX, &operations, PATIENT),
            "owner-aware" => check(&Locks::OWNER, &operations, PATIENT),
            other => panic!("{other}"),
        };
        let answer = answer.unwrap();
        if model.starts_with("kv") {
            let options = CheckOptions { budget: PATIENT, ..CheckOptions::default() };
            let judged = judge_operations(&operations, 0, "kv", &options, Settings::default()).unwrap();
            assert_eq!(judged.verdict == Verdict::Legal, answer == CheckResult::Linearizable, "{file}");
        }
        match expected {
            "linearizable" => assert_eq!(answer, CheckResult::Linearizable, "{file}"),
            "not-linearizable" => assert!(matches!(answer, CheckResult::Illegal(_)), "{file}: {answer:?}"),
            _ => assert!(operations.is_empty(), "{file} is empty"),
        }
        count += 1;
    }
    assert!(count > 200, "{count}");
}

/// The expected operations come from other checkers.
#[test]
#[ignore = "needs FENCEPOST_DATA: .ci/run runs it if that is set"]
fn third_party_checkers_find_the_same_first_violation() {
    let folder = data();
    let known = [
        ("cas-register/bad/bad-analysis.edn", 14),
        ("cas-register/bad/cas-failure.edn", 491),
        ("cas-register/bad/immediate-failure.edn", 3),
        ("cas-register/bad/mongodb-v0-ack-rollback-6.edn", 811),
        ("cas-register/bad/rethink-fail-minimal.edn", 4),
        ("cas-register/bad/rethink-fail.edn", 217),
        ("mutex/bad/etcd.edn", 1119),
    ];
    for (file, index) in known {
        let operations = read(&folder.join("knossos-edn").join(file));
        let answer = if file.starts_with("mutex") {
            check(&Locks::MUTEX, &operations, PATIENT)
        } else {
            check(&Register { initial: Value::Int(0) }, &operations, PATIENT)
        };
        let CheckResult::Illegal(stuck) = answer.unwrap() else { panic!("{file}") };
        assert_eq!(operations[stuck.operation].outcome.as_ref().unwrap().at.index, index, "{file}");
    }
}
