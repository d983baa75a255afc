//! The legend of timelines.

use crate::scene::{Scene, Trouble};

/// Returns a list that explains the marks in these scenes, and no others.
pub(super) fn legend<'a>(scenes: impl IntoIterator<Item = &'a Scene>) -> String {
    let scenes: Vec<&Scene> = scenes.into_iter().collect();
    let lanes = || scenes.iter().flat_map(|scene| &scene.lanes);
    let owned = || lanes().flat_map(|lane| &lane.owned);
    let troubles = || lanes().flat_map(|lane| &lane.troubles).map(|(_, trouble)| *trouble);
    let writes = || lanes().flat_map(|lane| &lane.writes);
    let owns = if owned().any(|(_, token)| token.is_some()) { "owns it (token)" } else { "owns it" };
    let harm =
        if scenes.iter().all(|it| it.has_owners) { "write corrupts data" } else { "stale write accepted" };
    let keys = [
        ("believed", "believes it holds the lock", lanes().any(|lane| !lane.believed.is_empty())),
        ("owned", owns, owned().next().is_some()),
        ("overlap", "two holders", scenes.iter().any(|scene| !scene.overlaps.is_empty())),
        ("outage", "clients wait, none works", scenes.iter().any(|scene| scene.outage.is_some())),
        ("trouble", "paused or down", troubles().any(|it| it != Trouble::CutOff)),
        ("cut", "partitioned", troubles().any(|it| it == Trouble::CutOff)),
        ("write", "write accepted", writes().any(|it| it.refused.is_none() && !it.does_harm)),
        ("write harm", harm, writes().any(|it| it.does_harm)),
        ("write refused", "request rejected", writes().any(|it| it.refused.is_some())),
    ];
    let used = keys.iter().filter(|(.., is_used)| *is_used);
    let items: Vec<String> =
        used.map(|(class, text, _)| format!("<li><i class=\"key {class}\"></i>{text}</li>")).collect();
    format!("<ul class=\"legend\">{}</ul>", items.concat())
}
