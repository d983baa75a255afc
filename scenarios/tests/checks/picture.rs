//! Verifies that the SVG timeline includes the anomaly.

use fencepost_checker::analyse;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::page;

/// With this seed, the destructive write is the last event of the run.
#[test]
fn a_destructive_write_at_the_end_of_the_run_is_drawn() {
    let scenario = builtin::load("matrix-delay").unwrap();
    let RunOutput { workload, header, entries, .. } = run(&scenario.run_config(scenario.rows()[0], 0));
    let analysis = analyse(&header, &entries).unwrap();
    assert!(analysis.counts.lost_debits > 0);
    assert!(page::svg(workload, &header, &entries, &analysis).contains("class=\"write harm\""));
}
