//! A picture shows what it is about.

use fencepost_checker::analyse;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_reports::page::picture;
use fencepost_scenarios::builtin;

/// With this seed the run ends with that write.
#[test]
fn the_write_that_does_the_harm_is_seen_also_if_nothing_comes_after_it() {
    let scenario = builtin::load("matrix-delay").unwrap();
    let RunOutput { workload, header, entries, .. } = run(&scenario.run_config(scenario.rows()[0], 0));
    let analysis = analyse(&header, &entries).unwrap();
    assert!(analysis.counts.lost_debits > 0);
    assert!(picture(workload, &header, &entries, &analysis).contains("class=\"write harm\""));
}
