//! The network faults in the table of fault kinds: their names, keys and descriptions. `sim` implements them.

use fencepost_input::key::Absent::{Default, Required};
use fencepost_input::key::{Key, Names, Value, key, number};
use fencepost_input::quantity::MS;
use fencepost_sim::fault::{FaultKind, Shape};

use super::{End, FaultKindInfo, Needs, PLACEHOLDER, word};
use crate::definition::fault::keys::{count, duration};

pub(crate) const TO: Key = key(
    "to",
    Value::Target,
    Required,
    "the other end of the connection: a node, a role, or a subset of a role",
    "\"ledger\"",
);
pub(crate) const BIDIRECTIONAL: Key =
    word("bidirectional", Value::Flag, "true", "whether to cut both directions", "false").with_alias();
pub(crate) const SHAPE: Key =
    word("shape", Value::Name(Names::Shapes), "\"halves\"", "the partition topology", "\"ring\"");
const EVERY: Key = number(
    duration("every", MS),
    Required,
    "the length of each isolated and each connected phase",
    "\"500ms\"",
);
const SLOWER: Key = number(duration("by", 0), Required, "the added one-way latency", "\"40ms..60ms\"");
const PERCENT: Key = number(count("percent", 100), Required, "the percentage of packets affected", "20");
const LATER: Key =
    number(duration("by", 0), Default("\"50ms\""), "the delay of the affected packets", "\"10ms\"");

pub(super) static KINDS: &[FaultKindInfo] = &[
    FaultKindInfo {
        name: "hold-message",
        kind: FaultKind::HoldMessage { to: PLACEHOLDER },
        words: &[TO],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "delays the target's next message to `to`, and later ones on that connection",
        end: End::Optional("the held messages arrive in order"),
        template: "hold-message from {target} to {to}",
    },
    FaultKindInfo {
        name: "cut",
        kind: FaultKind::Cut { to: PLACEHOLDER, both_ways: true },
        words: &[TO, BIDIRECTIONAL],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "blocks traffic between the target and `to` until the link heals",
        end: End::Optional("connections deliver their queued messages"),
        template: "cut between {target} and {to}",
    },
    FaultKindInfo {
        name: "isolate",
        kind: FaultKind::Isolate,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "partitions the target from all other nodes",
        end: End::Optional("connections deliver their queued messages"),
        template: "isolation of {target}",
    },
    FaultKindInfo {
        name: "flap",
        kind: FaultKind::Flap { every_ns: EVERY },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "repeatedly isolates and reconnects the target",
        end: End::Required("the target is reachable, and connections deliver their queued messages"),
        template: "flapping of {target} every {every}",
    },
    FaultKindInfo {
        name: "partition",
        kind: FaultKind::Partition { shape: Shape::Halves },
        words: &[SHAPE],
        needs_one: false,
        needs: Needs::AGroup,
        meaning: "partitions the targeted nodes from each other; other nodes still reach them all",
        end: End::Optional("connections deliver their queued messages"),
        template: "partition of {target}",
    },
    FaultKindInfo {
        name: "slow-link",
        kind: FaultKind::SlowLink { by_ns: SLOWER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "adds latency to all messages to and from the target",
        end: End::Optional("new messages have normal latency"),
        template: "slow-link of {target} by {by}",
    },
    FaultKindInfo {
        name: "lose-packets",
        kind: FaultKind::LosePackets { percent: PERCENT },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "drops packets to and from the target: connections retransmit, datagrams are lost",
        end: End::Optional("no more packets are lost"),
        template: "loss of {percent} % of the packets of {target}",
    },
    FaultKindInfo {
        name: "duplicate-packets",
        kind: FaultKind::DuplicatePackets { percent: PERCENT },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "duplicates datagrams to and from the target; connections are unaffected",
        end: End::Optional("datagrams are no longer duplicated"),
        template: "duplication of {percent} % of the packets of {target}",
    },
    FaultKindInfo {
        name: "reorder-packets",
        kind: FaultKind::ReorderPackets { percent: PERCENT, by_ns: LATER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "reorders datagrams to and from the target; connections stay in order",
        end: End::Optional("no more datagrams are held back"),
        template: "reordering of {percent} % of the packets of {target}",
    },
];
