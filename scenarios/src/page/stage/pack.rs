//! Shrinks the JSON of a cluster to about a fifth, because a page carries dozens. `cluster.js` unpacks it.
//!
//! Messages, states and log entries repeat except for their times. Each distinct one is stored once, in `shapes`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Rewrites each state and message of [`Cluster::to_json`](crate::story::cluster::Cluster::to_json) as `[shape, time since
/// the previous one]`, followed by the time until it expires or arrives, if it does.
pub(super) fn pack(json: &str) -> String {
    let mut data: Value = serde_json::from_str(json).expect("a cluster is valid JSON");
    let (mut shapes, mut indices) = (Vec::new(), BTreeMap::new());
    let mut shape_index = |shape: Value| {
        *indices.entry(shape.to_string()).or_insert_with(|| {
            shapes.push(shape);
            shapes.len() - 1
        })
    };
    for (list, keys) in [("states", ["at", "expires"]), ("messages", ["sent", "arrived"])] {
        let mut previous = 0;
        for record in data[list].as_array_mut().into_iter().flatten() {
            let [start, end] = keys.map(|key| record.as_object_mut()?.remove(key)?.as_i64());
            let start = start.expect("states and messages have a time");
            for entry in record.get_mut("log").and_then(Value::as_array_mut).into_iter().flatten() {
                *entry = shape_index(entry.take()).into();
            }
            let (shape, since) = (shape_index(record.take()), start - previous);
            *record = end.map_or_else(|| json!([shape, since]), |end| json!([shape, since, end - start]));
            previous = start;
        }
    }
    data["shapes"] = shapes.into();
    // Parsing undid the escape that keeps a name from ending the `script` element.
    data.to_string().replace('<', "\\u003c")
}
