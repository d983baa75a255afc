//! The design file of an audited client.

use std::time::Duration;

use fencepost_audit::library::report::DesignFile;
use fencepost_audit::library::result::{Audit, LossDetection};
use fencepost_reports::status::Status;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::failure::checks::Check;

use super::samples::{broken, clean, set, step};

const SERVERS: [&str; 7] = ["redis", "valkey", "redis-cluster", "redlock", "etcd", "postgres", "mysql"];

fn failing(server: &str, checks: &[Check]) -> Audit {
    let mut audit = clean();
    audit.server_kind = server.into();
    checks.iter().for_each(|check| set(&mut audit, *check, Status::Failed, "It failed."));
    audit
}

#[track_caller]
fn opened(audit: &Audit) -> (Design, String) {
    let file = DesignFile::new(audit).unwrap();
    let design =
        Design::parse("audit.toml", &file.text).unwrap_or_else(|error| panic!("{error}\n{}", file.text));
    (design, file.warnings[1..].join("\n"))
}

#[test]
fn the_file_has_the_measurements_and_says_what_to_replace() {
    insta::assert_snapshot!("audit_design", DesignFile::new(&broken()).unwrap().text);
    let (design, differences) = opened(&clean());
    assert_eq!((design.row().lock.name, differences.as_str()), ("redis", ""));
    let production = design.amended(None, None, &["lease=30s".to_owned()]).unwrap();
    assert_eq!(production.behaviour(), ["renews every 10 s", "checks before each write", "no token"]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_review_opens_every_behaviour_and_never_gets_a_stronger_client() {
    let ms = Duration::from_millis;
    let leases = [(None, None), (Some(1_000), None), (Some(1_000), Some(333)), (Some(2_000), Some(1_340))];
    let losses =
        [LossDetection::None, LossDetection::Renewal, LossDetection::Deadline, LossDetection::Server];
    for (server, (lease, period)) in SERVERS.iter().flat_map(|server| leases.map(|timing| (server, timing))) {
        // These bits cover every pair of the three switches.
        for (loss, bits) in losses.iter().flat_map(|loss| [0, 3, 5, 6].map(|bits| (*loss, bits))) {
            let mut audit = failing(server, &[]);
            set(&mut audit, Check::TokenOrder, Status::Passed, "");
            let behaviour = &mut audit.behaviour;
            (behaviour.lease, behaviour.renews, behaviour.renewal_period) =
                (lease.map(ms), period.is_some(), period.map(ms));
            (behaviour.loss_detection, behaviour.has_tokens, behaviour.resends) =
                (loss, bits & 1 != 0, Some(bits & 2 != 0));
            (behaviour.request_timeout, behaviour.retry_delay) =
                ((bits & 4 != 0).then(|| ms(250)), (bits & 4 != 0).then(|| ms(9)));

            let (design, differences) = opened(&audit);
            let ([_, check, token], measured) = (design.behaviour(), &audit.behaviour);
            let context = format!("{server}: {measured:?}\n{differences}");
            assert!(design.renews() == measured.renews || differences.contains("has no lease"), "{context}");
            assert!(
                (token == "fencing token") == measured.has_tokens || differences.contains("tokens=on"),
                "{context}"
            );
            let is_weak = matches!(loss, LossDetection::None | LossDetection::Renewal);
            assert!(!is_weak || check == "no deadline check", "{context}");
            let resends =
                design.row().lock.client_name() == "redis-command-retry" || differences.contains("resends");
            assert_eq!(Some(resends), measured.resends, "{context}");
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_failed_check_is_modelled_or_declared() {
    let by_parameter = [Check::Fencing, Check::LossReported, Check::LocalDeadline];
    for (server, has_lease) in SERVERS.iter().flat_map(|server| [(server, true), (server, false)]) {
        for checks in
            Check::ALL.iter().map(std::slice::from_ref).chain(Check::ALL.windows(2)).chain([Check::ALL])
        {
            let mut audit = failing(server, checks);
            audit.behaviour.lease = audit.behaviour.lease.filter(|_| has_lease);
            audit.allow(checks);
            let (text, (design, differences)) = (DesignFile::new(&audit).unwrap().text, opened(&audit));
            for name in checks.iter().filter(|check| !by_parameter.contains(check)).map(|check| check.name())
            {
                let is_modelled = text.contains(&format!("stands for the finding {name}."));
                assert_ne!(is_modelled, differences.contains(&format!("fails the check {name},")), "{text}");
            }
            if checks.iter().any(|check| by_parameter[1..].contains(check)) {
                assert_eq!(design.behaviour()[1], "no deadline check", "{text}");
            }
        }
    }
}

#[test]
fn a_defect_selects_its_counterpart() {
    let counterparts: [(&str, &[Check], &str); 9] = [
        ("valkey", &[Check::ReleaseOwner], "redis-plain-del"),
        ("redis", &[Check::RenewOwner, Check::OwnKey], "redis-pexpire"),
        ("redis", &[Check::RenewLost], "redis-extend-creates"),
        ("redis", &[Check::Expiry], "redis-setnx"),
        ("redis-cluster", &[], "redis-cluster"),
        ("redis-cluster", &[Check::ReleaseOwner], "redis-plain-del@cluster"),
        ("mysql", &[], "mysql-lease"),
        ("redlock", &[Check::LateGrant], "redlock-node"),
        ("postgres", &[Check::ReleaseOwner], "postgres-lease-releases-any"),
    ];
    for (server, checks, lock) in counterparts {
        assert_eq!(opened(&failing(server, checks)).0.row().lock.name, lock);
    }
    let mut audit = failing("redlock", &[Check::MinorityDown]);
    audit.behaviour.renews = false;
    assert_eq!(opened(&audit).0.row().lock.name, "redlock-py");
    let (design, _) = opened(&failing("redis", &[Check::RenewOwner, Check::ReleaseOwner]));
    assert!(design.settings().contains(&"owner_scope=shared".to_owned()));
}

#[test]
fn the_lease_of_an_advisory_lock_is_an_idle_timeout() {
    let mut audit = failing("postgres", &[]);
    audit.trace = vec![step(1, "A", "acquire: SELECT pg_advisory_lock($1)", "takes the lock")];
    let (design, differences) = opened(&audit);
    assert_eq!(design.row().lock.name, "postgres-advisory-elsewhere");
    assert!(design.settings().contains(&"postgres_idle_timeout=1s".to_owned()));
    assert!(differences.contains("keeps its session from idling"), "{differences}");
}

#[test]
fn unsound_tokens_never_reach_a_fence_as_sound_ones() {
    for (server, status) in
        SERVERS.iter().flat_map(|server| [(server, Status::Failed), (server, Status::Inconclusive)])
    {
        let mut audit = failing(server, &[]);
        audit.behaviour.has_tokens = true;
        set(&mut audit, Check::TokenOrder, status, "");
        let (design, _) = opened(&audit);
        assert!(
            design.row().lock.client_name() == "redis-token-apart" || design.behaviour()[2] == "no token",
            "{server}"
        );
    }
}

#[test]
fn nothing_is_written_without_a_model_or_measurements() {
    assert!(DesignFile::new(&failing("none", &[])).unwrap_err().contains("none for --server none"));
    let mut audit = clean();
    audit.interrupted = true;
    assert!(DesignFile::new(&audit).unwrap_err().contains("before it had measured"));
}

#[test]
fn a_library_name_cannot_add_a_key() {
    let mut audit = clean();
    audit.library = "x\nstorage = \"s3\"\n\u{7}".into();
    assert_eq!(opened(&audit).0.storage(), None);
}
