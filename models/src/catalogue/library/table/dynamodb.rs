//! The DynamoDB lock client.

use std::time::Duration;

use super::drivers::Driver;
use super::{Library, Source, names, on};
use crate::base::policy::{Backoff, Reconnect, Resends, Timeout};

const LOCK_CLIENT: Source =
    ("https://github.com/awslabs/amazon-dynamodb-lock-client", "601eab1, after 1.4.0");

/// `DynamoDbRetryPolicy.java` and `SdkHttpConfigurationOption.java` of the AWS SDK for Java 2. The last of the eight delays
/// is at most 3.2 s.
const AWS_SDK: Driver = (
    Timeout::After(Duration::from_secs(30)),
    Resends::All(8, Backoff::doubling_ms(25, 3_200).jittered_from(0)),
    Reconnect::BeforeRequest,
);

pub(super) fn all() -> Vec<Library> {
    vec![
        on("dynamodb-rvn", LOCK_CLIENT).calls_settings(names::DYNAMODB)
            .named("dynamodb-lock-client", "Amazon DynamoDB Lock Client with its heartbeat thread (Java)")
            .renews()
            .lease_s(20)
            .default_ms("retry", 1_000, 1_000)
            .driver(AWS_SDK)
            .refuses(|config| {
                (config.renew_every()? * 2 > config.lease).then_some(
                    "the DynamoDB Lock Client itself refuses a heartbeat period above half the lease. Shorten \
                     renew_every or lengthen lease",
                )
            })
            .omits(
                "session monitors; re-entrance; calls of isExpired(), unless deadline_check=before-write; and heartbeats \
                 that stay 5 s apart under another lease, unless renew_every=5s",
            ),
    ]
}
