//! The named checks of an audit. One table gives each its name, its severity, the property that it claims and
//! the usual repair. The experiments that test them are in `fencepost-audit`.

/// The consequence of a failed check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The client admits a second holder, or defeats a fence, where a correct client would not.
    Safety,
    /// The client leaves the lock, or itself, unusable.
    Availability,
    /// A common weakness or a limit of every lease. It does not affect the exit status.
    Caution,
}

/// Defines [`Check`] and its accessors from rows of the form `Variant "name" Severity "claim" "repair"`.
macro_rules! checks {
    ($($variant:ident $name:literal $severity:ident $claim:literal $repair:literal)*) => {
        /// A property of a lock client.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Check {
            $(#[doc = $claim] $variant,)*
        }

        impl Check {
            /// Every check. New ones are added at the end.
            pub const ALL: &[Check] = &[$(Check::$variant),*];

            /// Returns the name used by `--allow` and in every output.
            pub fn name(self) -> &'static str {
                match self { $(Check::$variant => $name,)* }
            }

            /// Returns the consequence of a failure.
            pub fn severity(self) -> Severity {
                match self { $(Check::$variant => Severity::$severity,)* }
            }

            /// Returns the property, as a sentence of at most 46 characters without a full stop.
            pub fn claim(self) -> &'static str {
                match self { $(Check::$variant => $claim,)* }
            }

            /// Returns the usual repair.
            pub fn repair(self) -> &'static str {
                match self { $(Check::$variant => $repair,)* }
            }
        }
    };
}

checks! {
    Exclusion "exclusion" Safety "A held lock is refused to others"
    "Report success only after the server has confirmed the grant, and request the whole lease. Treat an error \
     or a timeout as a refusal, and forget a grant even if its release fails. A waiter must confirm that its own \
     entry is still in the queue."

    AcquireOwner "acquire-owner" Safety "An acquire leaves another's lock alone"
    "Test and set in one atomic step, such as SET with NX and PX, or one script or statement. Take over only \
     after a whole lease without a change, by the server's clock or a monotonic one."

    RenewOwner "renew-owner" Safety "A renewal leaves another's lock alone"
    "Compare the owner and extend the lease in one atomic step, such as one script or statement."

    ReleaseOwner "release-owner" Safety "A release leaves another's lock alone"
    "Store a random owner with each grant. Compare it and delete the lock in one atomic step, such as one \
     script or statement."

    RenewLost "renew-lost" Safety "A renewal does not retake a lost lock"
    "Renew only a lock that still has this owner. If it is gone, report the loss instead of acquiring it again."

    LossReported "loss-reported" Safety "A holder learns that it lost the lock"
    "Mark the lock as lost when a renewal is refused, or when a lease has passed since the last successful \
     request was sent. A check on the server must compare the owner."

    TokenOrder "token-order" Safety "Later grants have higher tokens"
    "Take the token in the same atomic step as the lock, from a counter that never expires. With several \
     servers, store the token on a majority before reporting the grant."

    Quorum "quorum" Safety "A minority of servers grants nothing"
    "Require a majority of all configured servers, not of those that respond."

    Release "release" Availability "A release frees the lock"
    "Check the release's key, owner and script arguments, and report its errors."

    Expiry "expiry" Availability "The lock of a dead client expires"
    "Set the lease in the same atomic step as the lock, check its unit in every request, and do not let a waiter \
     extend it. A place in a queue needs an expiry too."

    RenewalStops "renewal-stops" Availability "Renewal stops when the client lets go"
    "Stop renewing before sending the release, whatever its result, and after an acquire that fails. A renewal \
     that is in flight must not schedule another."

    Recovery "recovery" Availability "A client can lock again after a fault"
    "Reset the lock object on every path: after a lost lease, a failed renewal and a failed release."

    Restart "restart" Availability "A client works after a server restart"
    "Reconnect, and load scripts or open a session again."

    ScriptFlush "script-flush" Availability "A client works after SCRIPT FLUSH"
    "On NOSCRIPT, send the script again with EVAL."

    Fencing "fencing" Caution "Grants carry a fencing token"
    "Have the resource check a version or a token. The review command gives the steps."

    LateGrant "late-grant" Caution "A grant that arrives too late is refused"
    "Measure the time since the request was sent, and fail if it exceeds the lease. A request timeout well \
     below the lease covers a slow link, but not a pause."

    LocalDeadline "local-deadline" Caution "A partitioned holder gives up in time"
    "Keep a local deadline of one lease after the last successful request was sent, and check it."

    RenewalRetry "renewal-retry" Caution "One failed renewal does not end the lease"
    "Renew at least three times per lease, and keep renewing after an error."

    OwnKey "own-key" Caution "A lost response does not block the client"
    "Keep the owner until the outcome is known, and treat a lock with that owner as a grant. Otherwise release \
     it after a failed attempt."

    MinorityDown "minority-down" Caution "A majority of servers is enough"
    "Count an unreachable server as one refusal, and ask all servers at once, with a timeout well below the lease."

    Renewal "renewal" Safety "Renewals keep a running holder's lock"
    "Check the renewal's key, owner and unit, count the new lease from the time of the renewal, and renew well \
     before each lease ends. The late result of an earlier grant's renewal must not stop that of a new one."

    Threads "threads" Safety "Threads of one client exclude each other"
    "Keep the owner and the renewal with each grant or thread, not in a field of a shared object. Until then, give \
     each thread its own lock object and owner."

    Reentry "reentry" Safety "A holder keeps a lock that it re-enters"
    "Count a thread's grants. Free the lock and stop its renewal only at the last release."

    Names "names" Safety "Locks of different names are independent"
    "Keep the owner and the renewal for each name. Do not end a shared session while it has other locks."

    Waiters "waiters" Availability "Every waiter is served"
    "Try again after subscribing, pass a wake-up on when a waiter gives up, and wait no longer than the holder's \
     lease before the next attempt."

    OneLeader "one-leader" Safety "A candidate waits while the leader works"
    "Claim, renew and give up the leadership in atomic steps that compare the owner. A candidate that has waited \
     must confirm that its own entry still exists. Stop the leader's work before resigning."

    StepDown "step-down" Safety "A replaced leader stops in time"
    "Compare the owner in each renewal. Stop when one is refused, and by a timer of its own well before the lease \
     ends, counted from when the last successful renewal was sent."

    Succession "succession" Availability "A dead or resigned leader is replaced"
    "Give the leadership a lease, stop renewing it on resigning, and let candidates notice its expiry."

    Rejoin "rejoin" Availability "Every candidate competes again after a fault"
    "Run the campaign in a loop that survives errors and the loss of leadership, and open a new session or watch \
     when the old one ends."
}

impl Check {
    /// Returns the check with this name.
    pub fn named(name: &str) -> Option<Check> {
        Check::ALL.iter().copied().find(|check| check.name() == name)
    }
}

/// Returns `true` if a check concerns a leader election, and `false` if it concerns a lock.
pub fn is_election_check(check: Check) -> bool {
    matches!(check, Check::OneLeader | Check::StepDown | Check::Succession | Check::Rejoin)
}
