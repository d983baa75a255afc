//! The legend of timelines.

use crate::scene::{Impairment, Scene};

/// Returns a list that explains the marks in a scene, and no others.
pub fn legend(scene: &Scene) -> String {
    let lanes = || scene.lanes.iter();
    let owned = || lanes().flat_map(|lane| &lane.owned);
    let impairments = || lanes().flat_map(|lane| &lane.impairments).map(|(_, impairment)| *impairment);
    let writes = || lanes().flat_map(|lane| &lane.writes);
    let owns = if owned().any(|(_, token)| token.is_some()) { "owns it (token)" } else { "owns it" };
    let harm = if scene.has_owners { "write corrupts data" } else { "stale write accepted" };
    let role = lanes().flat_map(|lane| &lane.led).map(|(_, role)| *role).next();
    // Each entry has its CSS class, its text, and whether the scene uses it.
    let keys = [
        ("believed", "believes it holds the lock", lanes().any(|lane| !lane.believed.is_empty())),
        ("owned", owns, owned().next().is_some()),
        ("led", role.unwrap_or_default(), role.is_some()),
        ("overlap", "two holders", !scene.overlaps.is_empty()),
        ("outage", "clients wait, none works", scene.outage.is_some()),
        ("trouble", "paused or down", impairments().any(|impairment| impairment != Impairment::Partitioned)),
        ("cut", "partitioned", impairments().any(|impairment| impairment == Impairment::Partitioned)),
        ("read", "read", lanes().any(|lane| !lane.reads.is_empty())),
        ("write", "write accepted", writes().any(|write| write.refused.is_none() && !write.does_harm)),
        ("write harm", harm, writes().any(|write| write.does_harm)),
        ("write refused", "request rejected", writes().any(|write| write.refused.is_some())),
    ];
    let used = keys.iter().filter(|(.., is_used)| *is_used);
    let items: Vec<String> =
        used.map(|(class, text, _)| format!("<li><i class=\"key {class}\"></i>{text}</li>")).collect();
    format!("<ul class=\"legend\">{}</ul>", items.concat())
}
