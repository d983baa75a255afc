//! Job outcomes.

use fencepost_checker::history::{
    Begin, Charged, DebitId, Event, F, GiveUp, GiveUpReason, Hold, JobId, Op, RefuseReason, Value,
};

use crate::story::{A, B, Story, ids};

/// Jobs finished, given up and unfinished.
fn jobs(story: &Story) -> (u64, u64, u64) {
    let counts = story.analyse().counts;
    (counts.jobs_finished, counts.jobs_given_up, counts.jobs_unfinished)
}

/// A worker holds the lock, and job 7 has been requested.
fn story() -> Story {
    let mut story = Story::held_by_a();
    let read = Op { job: Some(JobId(7)), ..story.op(A, F::Read, 1) };
    story.record(10, Event::Invoke(read.clone()));
    story.record(12, Event::Ok(read));
    story
}

#[test]
fn a_job_that_was_only_requested_is_unfinished() {
    assert_eq!(jobs(&story()), (0, 0, 1));
}

#[test]
fn a_finished_job_stays_finished_after_further_attempts() {
    let mut story = story();
    story.writes(10, A, 1, (0, 1), &[1]);
    let again = story.sends(20, A, 1, 1, &[1]);
    let counts = story.analyse().counts;
    assert_eq!((counts.jobs_finished, counts.jobs_unknown, counts.jobs_given_up), (1, 0, 0));
    story.record(30, Event::Fail(again.op));
    assert_eq!(story.analyse().counts.jobs_finished, 1);
}

#[test]
fn a_confirmed_charge_finishes_its_job_once() {
    let mut story = story();
    for (t, id) in [(20, 1), (30, 2)] {
        let sent = story.charges(t, A, 1, id, 7);
        story.completes(t + 1, &sent, id);
    }
    assert_eq!(jobs(&story), (1, 0, 0));
}

#[test]
fn an_indeterminate_write_gives_up_its_job_until_the_debit_is_read() {
    let mut story = story();
    let sent = story.sends(20, A, 1, 0, &[7]);
    assert_eq!(jobs(&story), (0, 1, 0), "still in flight");
    story.record(1_000, Event::Info(sent.op.clone()));
    assert_eq!(jobs(&story), (0, 1, 0));
    story.applied(2_000, &sent, 1);
    story.expires_and_passes_to_b();
    story.reads(11_010, B, 2, &[7]);
    assert_eq!(jobs(&story), (1, 0, 0));
}

/// Another worker may still finish the job.
#[test]
fn a_job_that_one_worker_gives_up_is_given_up_until_another_one_finishes_it() {
    let mut story = story();
    story.record(15, Event::GiveUp(GiveUp { worker: A, job: JobId(7), reason: GiveUpReason::Attempts }));
    assert_eq!(jobs(&story), (0, 1, 0));
    assert_eq!(story.analyse().counts.jobs_unknown, 0);
    story.expires_and_passes_to_b();
    let sent = story.charges(11_010, B, 2, 1, 7);
    story.applied(11_011, &sent, 1);
    assert_eq!(story.analyse().counts.jobs_unknown, 1);
    story.acknowledged(11_012, &sent);
    assert_eq!(jobs(&story), (1, 0, 0));
}

#[test]
fn a_write_that_certainly_failed_leaves_its_job_unfinished() {
    let mut story = story();
    let sent = story.charges(20, A, 1, 1, 7);
    story.refused(21, &sent, RefuseReason::VersionMismatch);
    assert_eq!(jobs(&story), (0, 0, 1));
}

/// A tick at which no worker acquires the lock is missed. Writing, charging or finding the job done implies a
/// start, even if none is recorded.
#[test]
fn a_job_is_missed_if_no_worker_starts_it() {
    let missed = |story: &Story| story.analyse().counts.jobs_missed;
    assert_eq!(missed(&story()), 1);

    let mut begun = story();
    begun.record(15, Event::Begin(Begin { worker: A, job: JobId(7), hold: Some(Hold(1)) }));
    assert_eq!(missed(&begun), 0);

    let mut charged = story();
    let sent = charged.charges(20, A, 1, 1, 7);
    assert_eq!(missed(&charged), 0, "still in flight");
    charged.completes(21, &sent, 1);
    assert_eq!(missed(&charged), 0);

    let mut refused = story();
    let sent = refused.charges(20, A, 1, 1, 7);
    refused.refused(21, &sent, RefuseReason::VersionMismatch);
    assert_eq!(missed(&refused), 1, "nothing came of it");
}

/// A duplicate-key rejection, or a read that shows the invoice as charged, proves that the job is done.
#[test]
fn a_job_is_finished_if_a_worker_finds_it_done() {
    let mut refused = story();
    let sent = refused.charges(20, A, 1, 1, 7);
    refused.refused(21, &sent, RefuseReason::DuplicateKey);
    assert_eq!(jobs(&refused), (1, 0, 0));

    let found = |debits: Vec<DebitId>| {
        let mut story = story();
        let read = Op { job: Some(JobId(7)), ..story.op(A, F::Read, 1) };
        story.record(20, Event::Invoke(read.clone()));
        let charged = Charged { version: 1, invoice: JobId(7), debits };
        story.record(22, Event::Ok(Op { value: Some(Value::Charged(charged)), ..read }));
        jobs(&story)
    };
    assert_eq!(found(ids(&[1])), (1, 0, 0));
    assert_eq!(found(Vec::new()), (0, 0, 1));
}
