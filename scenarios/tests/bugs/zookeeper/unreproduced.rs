//! ZooKeeper and Curator bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[
    (
        4,
        "Acknowledged changes are lost after a restart",
        "ZOOKEEPER-4646, ZOOKEEPER-4643",
        "Model followers catch up by ordinary replication and acknowledge only durable entries.",
    ),
    (
        5,
        "Two servers have different znodes after one catches up",
        "ZOOKEEPER-4925",
        "The model has no separate in-memory log that could miss an entry.",
    ),
    (
        6,
        "An ephemeral znode outlives its session",
        "ZOOKEEPER-2355, ZOOKEEPER-4837, ZOOKEEPER-5010",
        "One server must skip the session's close. Model servers never skip entries.",
    ),
];
