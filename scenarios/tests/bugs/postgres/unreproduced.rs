//! PostgreSQL lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[
    (
        15,
        "A migration deadlocks with the sessions that wait for its lock",
        "flyway/flyway#1654, golang-migrate/migrate#960",
        "No modelled statement waits for readers.",
    ),
    (
        18,
        "A query for one job locks fifty",
        "tobymao/saq#240",
        "A test of the database model runs the reported query instead.",
    ),
    (
        19,
        "A unique job is never inserted because both callers see a duplicate",
        "oban-bg/oban#1093",
        "Model clients do not enqueue jobs.",
    ),
];
