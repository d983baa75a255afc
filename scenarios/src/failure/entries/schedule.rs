//! Catalogue entries for the failures in which the lock works, but the job's schedule starts it too often or not at
//! all.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix. One that a diagnosis can
//! simulate has a `staging`, which builds the scenarios that bring it about for a team's design.

use fencepost_input::quantity::SECOND;

use crate::failure::incident::Symptom;
use crate::failure::question::Answer;
use crate::failure::stage::{Form, Load, Stage};
use crate::failure::trace::Trace;
use crate::failure::{Failure, Removal};

pub(crate) static LATE_NODE: Failure = Failure {
    title: "a node that starts the job late",
    evidence: "The first run had ended when the second began. Compare the nodes' clocks, time zones and start times.",
    reword: |context, wording| {
        wording.explanation = "The lock does not record that the job has run. A node whose clock or scheduler is behind \
                               finds it free after the first run, and runs the job again.";
        if context.run.is_some_and(|run| run.meets_first_job()) {
            wording.explanation = "A node whose clock or scheduler is behind runs the job again. With your timing, it gets the lock \
                 while the first run goes on.";
            wording.evidence = "Compare the nodes' clocks, time zones and start times.";
        }
    },
    traces: &[Trace::InTurn],
    suggested_by: &[Answer::AtOnce, Answer::WithinLease, Answer::NoErrors, Answer::NoTrigger],
    excluded_by: &[Answer::OneProcess],
    // Without a common instant, no node is late.
    applies: |stage| stage.as_schedule().is_some() && !stage.design.has_own_phases(),
    staging: Some(late_node),
    ..Failure::new(
        "late-node",
        "A client that obtains the lock after the first run has ended runs the same scheduled job again.",
        "Hold the lock for longer than the nodes' start times differ, or record each finished run and check that record \
         under the lock.",
    )
};

fn late_node(stage: &Stage) -> Vec<Option<Form>> {
    let Some(stage) = stage.as_schedule() else { return Vec::new() };
    let late_ns = stage.incident.apart_ns.unwrap_or(2 * SECOND + 2 * stage.work(0).high);
    let load = stage.load(stage.work_near(late_ns / 4), 1).late_by(late_ns);
    let control = stage.plain(Load { late_ns: 0, ..load }).map(|punctual| punctual.scenario);
    vec![stage.plain(load).map(|form| Form { control, ..form })]
}

pub static UNALIGNED: Failure = Failure {
    title: "a schedule that counts from each process's start",
    evidence: "The job uses an interval, such as fixedRate, fixedDelay or a sleep. Each process runs it at its own offset, \
               which changes when that process restarts.",
    reword: |_, wording| {
        wording.fix = "Start the job at the same wall-clock time on every node, as cron does."
    },
    traces: &[Trace::InTurn],
    suggested_by: &[Answer::WithinLease, Answer::AfterLease, Answer::NoErrors, Answer::Always],
    excluded_by: &[Answer::OneProcess],
    // Only cron excludes it. The design's own runs try a few phases, and can miss the one that repeats the job.
    applies: |stage| {
        stage.as_schedule().is_some() && (!stage.design.sets("schedule") || stage.design.has_own_phases())
    },
    staging: Some(|stage| {
        let Some(stage) = stage.as_schedule() else { return Vec::new() };
        let work = stage.work_near(stage.incident.apart_ns.unwrap_or(SECOND) / 4);
        // The period must leave room for a second run after the first has let go.
        let tick_ns = (4 * (work.high + stage.least_hold_ns())).max(10 * SECOND) / SECOND * SECOND;
        vec![stage.form(Load { tick_ns, ..stage.load(work, 3) }, &[], "schedule=fixed-rate")]
    }),
    has_stand_in: true,
    removal: Removal::Controlled,
    ..Failure::new(
        "unaligned-schedule",
        "Each process counts the period from its own start, so a second one finds the lock free and runs the job again within \
     the same period.",
        "Each process counts the period from its own start, and finds the lock free once another's run is over. Schedule the \
     job with cron, or hold the lock for nearly the whole period (lock_at_least).",
    )
};

pub(crate) static NOT_STARTED: Failure = Failure {
    title: "a job that is never started",
    evidence: "No process logs an attempt at the scheduled time, or the leader logs its election but no work. Look for a \
               disabled schedule, a thread that another task occupies, or a start-up step that the leader skips.",
    traces: &[Trace::FREE, Trace::LiveOwner],
    suggested_by: &[Answer::NoErrors, Answer::Always],
    applies: |stage| stage.incident.symptom == Symptom::NeverRuns,
    ..Failure::new(
        "not-started",
        "The lock works, but the scheduler or the elected leader does not start the job.",
        "Start the job after every election, on a thread of its own, and alert on the time since its last run.",
    )
};
