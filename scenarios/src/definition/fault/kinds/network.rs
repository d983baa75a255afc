//! What happens to messages.

use fencepost_sim::fault::{Shape, What};

use super::{End, FaultKind, Needs, SOMEBODY, word};
use crate::definition::fault::keys::{count, duration};
use crate::definition::keys::Absent::{Default, Refused};
use crate::definition::keys::{Key, Names, Value, key, number};

const MS: i64 = 1_000_000;

pub const TO: Key = key(
    "to",
    Value::Target,
    Refused,
    "the other end of the connection: a node, a role, or some of those who play a role",
    "\"ledger\"",
);
pub const BOTH_WAYS: Key = word("both_ways", Value::Flag, "true", "whether the way back is cut too", "false");
pub const SHAPE: Key =
    word("shape", Value::Name(Names::Shapes), "\"halves\"", "who still reaches whom", "\"ring\"");
const EVERY: Key = number(
    duration("every", MS),
    Refused,
    "how long the target is cut off, and then how long it is back",
    "\"500ms\"",
);
const SLOWER: Key = number(duration("by", 0), Refused, "by how much, one way", "\"40ms..60ms\"");
const PERCENT: Key = number(count("percent", 100), Refused, "how many of a hundred packets", "20");
const LATER: Key =
    number(duration("by", 0), Default("\"50ms\""), "how much later these packets arrive", "\"10ms\"");

pub(super) static KINDS: &[FaultKind] = &[
    FaultKind {
        name: "hold-message",
        what: What::HoldMessage { to: SOMEBODY },
        words: &[TO],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "delays the next message from the target to `to`, and what follows on its connection",
        end: End::IfWanted("the message arrives, and then what follows it"),
        said: "hold-message from {target} to {to}",
    },
    FaultKind {
        name: "cut",
        what: What::Cut { to: SOMEBODY, both_ways: true },
        words: &[TO, BOTH_WAYS],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "lets nothing through between the target and `to`; it arrives afterwards",
        end: End::IfWanted("what was sent meanwhile arrives"),
        said: "cut between {target} and {to}",
    },
    FaultKind {
        name: "isolate",
        what: What::Isolate,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "cuts the target off from everybody",
        end: End::IfWanted("what was sent meanwhile arrives"),
        said: "isolation of {target}",
    },
    FaultKind {
        name: "flap",
        what: What::Flap { every_ns: EVERY },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "cuts the target off and lets it back, over and over",
        end: End::Always("the target is back, and what was sent meanwhile arrives"),
        said: "flapping of {target} every {every}",
    },
    FaultKind {
        name: "partition",
        what: What::Partition { shape: Shape::Halves },
        words: &[SHAPE],
        needs_one: false,
        needs: Needs::AGroup,
        meaning: "cuts those whom the target means off from each other; all others still reach all of them",
        end: End::IfWanted("what was sent meanwhile arrives"),
        said: "partition of {target}",
    },
    FaultKind {
        name: "slow-link",
        what: What::SlowLink { by_ns: SLOWER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "lets all messages to and from the target take longer",
        end: End::IfWanted("messages that are sent from then on are as fast as before"),
        said: "slow-link of {target} by {by}",
    },
    FaultKind {
        name: "lose-packets",
        what: What::LosePackets { percent: PERCENT },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "loses packets to and from the target: connections send them again and are late, \
                  datagrams are gone",
        end: End::IfWanted("no more packets are lost"),
        said: "loss of {percent} % of the packets of {target}",
    },
    FaultKind {
        name: "duplicate-packets",
        what: What::DuplicatePackets { percent: PERCENT },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "delivers datagrams to and from the target twice; connections sort that out",
        end: End::IfWanted("datagrams arrive once again"),
        said: "duplication of {percent} % of the packets of {target}",
    },
    FaultKind {
        name: "reorder-packets",
        what: What::ReorderPackets { percent: PERCENT, by_ns: LATER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "lets datagrams to and from the target be overtaken; connections sort that out",
        end: End::IfWanted("no more datagrams are held back"),
        said: "reordering of {percent} % of the packets of {target}",
    },
];
