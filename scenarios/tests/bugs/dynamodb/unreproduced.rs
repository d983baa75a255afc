//! The DynamoDB bugs that have no scenario.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[(
    3,
    "A release fails because a concurrent heartbeat has changed the version",
    "tristanls/dynamodb-lock-client#21",
    "That JavaScript client is not modelled. The Java client's release waits for the heartbeat.",
)];
