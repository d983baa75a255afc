//! Writes the results of a parameter sweep (`scenario --vary`) as CSV.

use crate::definition::expectation::{Count, Measure};
use crate::definition::fence_names::fence_name;
use crate::sweep::argument::Vary;
use crate::verdict::{Basis, Verdicts};
use crate::{Results, RowResult};

/// Writes a record for each row of each point. A point has one value per axis.
pub(super) fn csv<'a>(
    axes: &[Vary],
    points: impl Iterator<Item = (Vec<String>, &'a Results, Verdicts<'a>)>,
) -> Result<String, csv::Error> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(axes.iter().map(|axis| &axis.key).chain(&columns()))?;
    for (values, results, verdicts) in points {
        for row in &results.rows {
            writer.write_record(values.iter().chain(&fields(row, verdicts.basis(row.row))))?;
        }
    }
    let bytes = writer.into_inner().map_err(|error| error.into_error())?;
    Ok(String::from_utf8(bytes).expect("all fields are text"))
}

/// Returns the names of the columns that follow those of the axes.
fn columns() -> Vec<String> {
    let mut header: Vec<String> =
        ["lock", "fence", "workload", "seeds", "exclusion", "data", "liveness", "fault_struck"]
            .map(str::to_owned)
            .to_vec();
    for count in Count::ALL {
        let name = count.name();
        header.extend([
            name.to_owned(),
            format!("{name}_seeds"),
            format!("{name}_low"),
            format!("{name}_high"),
        ]);
    }
    header.extend(Measure::ALL.iter().map(|measure| measure.name().to_owned()));
    header.extend(["outage_is_lower_bound", "claim", "basis"].map(str::to_owned));
    header
}

/// Returns a row's values, in the order of [`columns`].
fn fields(row: &RowResult, basis: Basis) -> Vec<String> {
    // The number of runs in which the least frequent fault fired.
    let fired = row.faults.iter().filter(|fault| fault.applies).map(|fault| fault.runs).min();
    let mut fields = vec![
        row.row.lock.name.to_owned(),
        fence_name(row.row.fence).to_owned(),
        row.row.workload.name.to_owned(),
        row.seeds.to_string(),
        row.exclusion().name().to_owned(),
        row.data().name().to_owned(),
        row.liveness().name().to_owned(),
        fired.map(|runs| runs.to_string()).unwrap_or_default(),
    ];
    for count in Count::ALL {
        let tally = row.tally(*count);
        let [low, high]: [f64; 2] = row.interval(*count).into();
        fields.extend([tally.total.to_string(), tally.seeds.to_string(), low.to_string(), high.to_string()]);
    }
    let readings = || Measure::ALL.iter().map(|measure| row.measure(*measure));
    fields.extend(
        readings().map(|reading| reading.map(|reading| reading.value.to_string()).unwrap_or_default()),
    );
    fields.push(readings().flatten().any(|reading| reading.is_lower_bound).to_string());
    fields.extend([basis.claim().name(), basis.name()].map(str::to_owned));
    fields
}
