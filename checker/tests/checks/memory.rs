//! Memory use depends on the open grants and operations, not on the length of the history.

use fencepost_checker::history::Hold;

use crate::story::*;

#[test]
fn a_hundred_thousand_holds_leave_few_records() {
    let mut story = Story::new();
    for n in 0..100_000 {
        let worker = [A, B, C][n as usize % 3];
        story.takes(10 * n, worker, n);
        story.reads(10 * n + 3, worker, n, &[]);
        story.releases(10 * n + 6, worker, n);
    }
    let checker = story.checker();
    let most = checker.most_grants_at_once();
    assert!((500..600).contains(&most), "{most}: closed ones are remembered for a while");
    let analysis = checker.finish().unwrap();
    assert_eq!(analysis.counts.grants, 100_000);
    assert_eq!(analysis.counts.double_holders, 0);
}

#[test]
fn a_thousand_overlaps_leave_few_records() {
    let mut story = Story::new();
    for n in 0..1_000 {
        let (t, older, newer) = (100 * n, 2 * n, 2 * n + 1);
        story.takes(t, A, older);
        story.takes(t + 10, B, newer);
        story.releases(t + 20, A, older);
        story.releases(t + 30, B, newer);
    }
    let checker = story.checker();
    assert!(checker.most_grants_at_once() < 600, "{}", checker.most_grants_at_once());
    assert_eq!(checker.finish().unwrap().counts.double_holders, 1_000);
}

#[test]
fn the_writer_of_a_debit_is_retained_while_it_can_be_lost() {
    let mut story = Story::held_by_a();
    story.writes(10, A, 1, (0, 1), &[1]);
    story.releases(20, A, 1);
    for n in 2..2_000 {
        story.takes(100 * n, B, n);
        story.releases(100 * n + 10, B, n);
    }
    story.recovers(1_000_000, None, &[]);
    let findings = story.analyse().findings;
    assert_eq!(findings.iter().map(|finding| finding.older).collect::<Vec<_>>(), [Some(Hold(1))]);
}
