//! The report card of an audit in each format.

mod design;
mod known;
mod samples;

use fencepost_audit::library::report::junit::junit;
use fencepost_audit::library::report::page::page;
use fencepost_audit::library::report::text::{text, verbose};
use fencepost_audit::library::report::{json, markdown};
use fencepost_audit::library::result::Audit;
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::{Check, is_election_check};
use insta::assert_snapshot;
use samples::{broken, clean, set, step};
use serde_json::Value;

fn formats(audit: &Audit) -> [String; 6] {
    let (terminal, long) = (text(audit, 80, false), verbose(audit, 80, false));
    [terminal, long, markdown(audit), junit(audit).unwrap(), page(audit), json(audit)]
}

pub fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[track_caller]
fn assert_every_format_says(audit: &Audit, words: &str) {
    for output in formats(audit) {
        assert!(unwrapped(&output).contains(words), "{words:?} is missing in\n{output}");
    }
}

/// Returns the element inside a check's JUnit case, or `success` if it has none.
fn junit_status(audit: &Audit, case: &str) -> String {
    let xml = junit(audit).unwrap();
    let (_, rest) = xml.split_once(&format!("<testcase name=\"{case}\"")).unwrap();
    let (attributes, body) = rest.split_once('>').unwrap();
    let element = body.trim_start()[1..].split([' ', '>']).next().unwrap();
    if attributes.ends_with('/') || element == "/testcase" { "success" } else { element }.to_owned()
}

#[test]
fn a_clean_card_is_short_and_states_its_limits() {
    let card = text(&clean(), 80, false);
    assert_snapshot!(card);
    let rows = Check::ALL.iter().filter(|check| !is_election_check(**check)).count();
    assert!(card.lines().count() <= rows + 20, "{card}");
    assert_every_format_says(&clean(), "That does not make the lock safe");
    assert_every_format_says(&clean(), "Not tested: token-order and quorum.");
}

#[test]
fn defects_come_with_evidence_and_a_repair() {
    assert_snapshot!("audit_defects", text(&broken(), 80, false));
    assert_snapshot!("audit_verbose", verbose(&broken(), 80, false));
    assert_snapshot!("audit_markdown", markdown(&broken()));
    assert_snapshot!("audit_junit", junit(&broken()).unwrap());
    assert_every_format_says(&broken(), "DEL {lock}");
    assert_every_format_says(&broken(), "Store a random owner with each grant.");
}

#[test]
fn every_check_fits_the_terminal_in_every_status() {
    for status in [Status::Passed, Status::Failed, Status::NotTested, Status::Inconclusive] {
        let mut audit = broken();
        Check::ALL.iter().for_each(|check| set(&mut audit, *check, status, "A reason."));
        set(&mut audit, Check::OwnKey, Status::Inconclusive, &"A long reason. ".repeat(9));
        for width in [40, 80] {
            let cards = text(&audit, width, false) + &verbose(&audit, width, false);
            assert_eq!(cards.lines().find(|line| line.chars().count() > width), None, "{cards}");
        }
    }
}

#[test]
fn junit_fails_only_the_checks_that_affect_the_exit_status() {
    let cases =
        ["exclusion", "release-owner", "recovery", "expiry", "restart", "quorum", "fencing", "own-key"];
    let mut audit = broken();
    set(&mut audit, Check::OwnKey, Status::Inconclusive, "The machine was late.");
    let expected = ["success", "failure", "failure", "skipped", "error", "skipped", "skipped", "skipped"];
    assert_eq!(cases.map(|case| junit_status(&audit, case)), expected);
}

#[test]
fn an_inconclusive_audit_is_not_a_pass_even_if_allowed() {
    let mut audit = clean();
    set(&mut audit, Check::ReleaseOwner, Status::Inconclusive, "The machine was late.");
    for allowed in [&[][..], &[Check::ReleaseOwner]] {
        audit.allow(allowed);
        assert_every_format_says(&audit, "Inconclusive: the audit could not decide every check.");
        assert_every_format_says(&audit, "The machine was late.");
        assert!(page(&audit).contains("decision unknown"));
        assert_eq!(junit_status(&audit, "release-owner"), "error");
    }
}

#[test]
fn the_headline_json_junit_and_exit_status_agree() {
    use Check::{Fencing, Recovery, ReleaseOwner};
    use Status::{Failed, Inconclusive, NotTested, Passed};
    for (others, check, status, is_allowed, code, headline) in [
        (Passed, Recovery, Passed, true, 0, "No defect was found"),
        (Passed, Recovery, NotTested, true, 0, "No defect was found"),
        (Passed, Fencing, Failed, false, 0, "No defect was found"),
        (Passed, Fencing, Inconclusive, true, 0, "No defect was found"),
        (Passed, ReleaseOwner, Failed, true, 0, "This client has only defects that"),
        (Passed, ReleaseOwner, Failed, false, 1, "This client has a defect that can admit"),
        (Inconclusive, Recovery, Failed, false, 3, "This client has a defect that can leave"),
        (Inconclusive, Recovery, Failed, true, 5, "Inconclusive: the audit could not"),
        (Passed, Recovery, Inconclusive, false, 5, "Inconclusive: the audit could not"),
        (Passed, Recovery, Inconclusive, true, 5, "Inconclusive: the audit could not"),
        (NotTested, Fencing, Passed, false, 5, "Inconclusive: no check"),
    ] {
        let mut audit = clean();
        Check::ALL.iter().for_each(|check| set(&mut audit, *check, others, "A reason."));
        set(&mut audit, check, status, "A reason.");
        audit.allow(if is_allowed { std::slice::from_ref(&check) } else { &[] });
        let xml = junit(&audit).unwrap();
        assert_eq!(audit.exit().code(), code, "{xml}");
        assert_every_format_says(&audit, headline);
        assert_eq!(serde_json::from_str::<Value>(&json(&audit)).unwrap()["exit_code"], code);
        assert_eq!(xml.contains("<failure"), matches!(code, 1 | 3), "{xml}");
        assert_eq!(xml.contains("<failure") || xml.contains("<error"), code != 0, "{xml}");
    }
}

#[test]
fn an_audit_that_tested_nothing_is_not_a_pass() {
    let mut audit = clean();
    Check::ALL.iter().for_each(|check| set(&mut audit, *check, Status::NotTested, "A reason."));
    assert_every_format_says(&audit, "Inconclusive: no check for a defect was tested.");
}

#[test]
fn an_interruption_withdraws_every_pass_and_keeps_the_defects() {
    for (mut audit, defect) in [(clean(), "success"), (broken(), "failure")] {
        assert_eq!(junit_status(&audit, "release-owner"), defect);
        // How each format shows a pass. A successful JUnit case has no content.
        let passes = ["passed  ", "passed  ", "| passed ", "your-client\"/>", "badge pass\"", "\"passed\""];
        let shows_pass = |audit| {
            Vec::from_iter(formats(audit).iter().zip(passes).map(|(output, pass)| output.contains(pass)))
        };
        let complete = audit.clone();
        audit.interrupted = true;
        assert_eq!((shows_pass(&complete), shows_pass(&audit)), (vec![true; 6], vec![false; 6]));
        assert_every_format_says(&audit, "Interrupted: the audit is incomplete");
        assert_eq!(junit_status(&audit, "release-owner"), defect.replace("success", "skipped"));
        assert_eq!(junit_status(&audit, "runs to completion"), "error");
        assert_eq!(serde_json::from_str::<Value>(&json(&audit)).unwrap()["behaviour"], Value::Null);
    }
}

#[test]
fn an_allowed_defect_is_still_named() {
    let mut audit = clean();
    set(&mut audit, Check::Recovery, Status::Failed, "A could not lock again.");
    assert_every_format_says(&audit, "can leave the lock, or the client, unusable");
    audit.allow(&[Check::Recovery]);
    assert_every_format_says(&audit, "Allowed defect: recovery.");
    assert!(page(&audit).contains("decision warn"));
}

#[test]
fn an_audit_without_a_server_claims_no_request_faults() {
    let mut audit = clean();
    audit.server = None;
    assert_every_format_says(&audit, "on the adapter alone, and faulted no request");
}

#[test]
fn user_text_stays_text() {
    const TEXT: &str = "<b>x</b>|[a](b)\u{1b}[31m\u{202e}\n# forged ]]>";
    let mut audit = broken();
    set(&mut audit, Check::ReleaseOwner, Status::Failed, TEXT);
    set(&mut audit, Check::Quorum, Status::NotTested, TEXT);
    (audit.library, audit.server, audit.notes) = (TEXT.into(), Some(TEXT.into()), vec![TEXT.into()]);
    (audit.adapter_errors, audit.trace) = (vec![(TEXT.into(), 1)], vec![step(0, TEXT, TEXT, TEXT)]);
    audit.results.iter_mut().for_each(|result| result.evidence.clone_from(&audit.trace));

    let [terminal, long, markdown, junit, page, json] = formats(&audit);
    for output in [&terminal, &long, &markdown, &junit, &page] {
        assert!(output.contains("forged") && !output.contains(['\u{1b}', '\u{202e}']), "{output}");
    }
    let coloured = verbose(&audit, 80, true);
    assert!(coloured.contains("[a](b)") && coloured.contains('\u{1b}'), "{coloured}");
    assert!(!coloured.contains("(b)\u{1b}") && !coloured.contains('\u{202e}'), "{coloured}");
    for markup in ["<b>x", "|[a]", "\n# forged", "]]>"] {
        assert!(!markdown.contains(markup), "{markup} is in\n{markdown}");
    }
    assert!([junit, page].iter().all(|output| !output.contains("<b>x") && !output.contains("forged ]]>")));
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap()["library"], TEXT);
}

#[test]
fn a_crash_of_the_adapter_is_not_blamed_on_the_machine() {
    let mut audit = clean();
    set(&mut audit, Check::Recovery, Status::Inconclusive, "When a request is lost, the adapter exited.");
    assert_every_format_says(&audit, "Undecided: recovery. The reasons are below.");
    audit.adapter_crashed = true;
    assert_every_format_says(
        &audit,
        "Undecided: recovery. The client exited or broke the protocol. The library may",
    );
    assert!(formats(&audit).iter().all(|output| !unwrapped(output).contains("busy machine")));
}

#[test]
fn the_title_of_a_redlock_card_counts_the_servers() {
    let mut audit = clean();
    audit.server_kind = "redlock".to_owned();
    assert!(text(&audit, 200, false).lines().next().unwrap().ends_with(", five servers"));
}

#[test]
fn an_elections_card_has_only_its_own_checks_and_what_was_not_tried() {
    let mut audit = clean();
    (audit.is_election, audit.not_tried) = (true, vec!["a failover".into()]);
    set(&mut audit, Check::StepDown, Status::Failed, "Both lead.");
    assert_every_format_says(&audit, "can admit a second leader.");
    assert_every_format_says(&audit, "Not tried: a failover.");
    let card = text(&audit, 80, false);
    assert!(card.contains("rejoin") && !card.contains("quorum") && !card.contains("token"), "{card}");
}

#[test]
fn no_client_suffers_a_fault_that_the_evidence_does_not_have() {
    let mut audit = broken();
    assert!(markdown(&audit).contains("suffers the fault"));
    audit.results.iter_mut().for_each(|result| result.evidence.retain(|step| step.actor != "fault"));
    assert!(formats(&audit).iter().all(|output| !unwrapped(output).contains("suffers")));
}
