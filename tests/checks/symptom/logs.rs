//! `check` infers the timing of an incident from logs, and suggests the diagnosis.

use std::fs;

use super::{diagnosis, names, run_in, unwrapped};
use crate::support::scratch;

/// Returns ShedLock's lines for one run, from times in minutes and seconds.
fn log(start: &str, until: &str, end: &str) -> String {
    let prefix = "DEBUG 41 --- [scheduling-1] n.j.s.core.DefaultLockingTaskExecutor :";
    format!(
        "2026-02-11T06:{start}Z {prefix} Locked 'pay', lock will be held at most until 2026-02-11T06:{until}Z\n\
         2026-02-11T06:{end}Z {prefix} Task finished, lock 'pay' released\n"
    )
}

#[test]
fn a_log_leads_to_its_diagnosis() {
    let dir = scratch("log-to-diagnosis");
    let run = |arguments: &str| run_in(&dir, arguments);
    fs::write(dir.join("a.log"), log("00:00.020", "01:00.000", "01:30.000")).unwrap();
    for (second, inference) in [
        (log("00:00.420", "01:00.400", "00:02.000"), "lease of 1 min, which had not ended"),
        (log("01:10.020", "02:10.000", "01:12.000"), "The job outlasted its lease"),
    ] {
        fs::write(dir.join("b.log"), second).unwrap();
        let checked = run("check a.log b.log --merge").stdout;
        assert!(unwrapped(&checked).contains(inference), "{checked}");
        let checked = checked.replace("\\\n      ", "");
        let (_, command) = checked.lines().find_map(|line| line.split_once(" review ")).expect(&checked);
        let document = diagnosis(command);
        assert_eq!(
            names(&document, "causes").contains(&"as-given"),
            inference.starts_with("The job"),
            "{command}"
        );
    }
}

#[test]
fn a_grant_that_is_logged_late_in_its_lease_is_no_slow_job() {
    let dir = scratch("late-grant");
    for (first_until, inference) in [
        ("06:00:30.000", "with only 500 ms left of the usual lease of 30 s"),
        ("05:10:00.000", "after its lease had ended"),
    ] {
        fs::write(dir.join("a.log"), log("00:29.500", "?", "00:31.500").replace("06:?", first_until))
            .unwrap();
        fs::write(dir.join("b.log"), log("00:30.300", "01:00.300", "00:32.300")).unwrap();
        let checked = unwrapped(&run_in(&dir, "check a.log b.log --merge").stdout);
        assert!(checked.contains(inference) && checked.contains("--set lease=30s"), "{checked}");
    }
}

#[test]
fn a_logged_renewal_reaches_the_diagnosis() {
    let dir = scratch("logged-renewal");
    let lines = ["00Z [a] got", "20Z [a] kept", "40Z [b] got", "45Z [a] left", "46Z [b] left"];
    fs::write(dir.join("a.log"), lines.map(|line| format!("2026-03-02T09:00:{line}\n")).concat()).unwrap();
    let ran = run_in(&dir, "check a.log --pattern (?<acquire>got)|(?<renew>kept)|(?<release>left) --ttl 30s");
    assert!(ran.stdout.contains("--set renew=on"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_log_that_does_not_show_the_start_of_a_lease_does_not_convict_the_service() {
    let dir = scratch("session-lease");
    let lines = ["00:58.114Z [a] got", "01:40.180Z [b] got", "02:38.181Z [b] left", "03:26.116Z [a] left"];
    fs::write(dir.join("a.log"), lines.map(|line| format!("2026-03-02T09:{line}\n")).concat()).unwrap();
    let check =
        |ttl| run_in(&dir, &format!("check a.log --pattern (?<acquire>got)|(?<release>left) --ttl {ttl}"));
    let text = unwrapped(&check("60s").stdout);
    assert!(text.contains("If that lease began") && text.contains("unless the lease began before"), "{text}");
    assert!(check("40s").stdout.contains("Lock service: linearizable"));
}
