//! Reviews each design once, however many tests look at the result.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use serde_json::Value;

use super::{Ran, fencepost, scratch};

struct Slot {
    number: usize,
    result: OnceLock<(Ran, Value)>,
}

static REVIEWS: Mutex<BTreeMap<Vec<String>, Arc<Slot>>> = Mutex::new(BTreeMap::new());

/// Returns the text and the JSON of `fencepost review`. The flags must not name a file that changes between calls.
pub fn shared_review(flags: &[&str]) -> (Ran, Value) {
    let slot = {
        let mut reviews = REVIEWS.lock().unwrap();
        let fresh = Arc::new(Slot { number: reviews.len(), result: OnceLock::new() });
        reviews.entry(flags.iter().map(ToString::to_string).collect()).or_insert(fresh).clone()
    };
    let review = || {
        // The tiers can run at the same time.
        let dir = scratch(&format!("review-{}-{}", std::process::id(), slot.number));
        let path = dir.join("review.json");
        let ran = fencepost(&[&["review", "--json", path.to_str().unwrap()], flags].concat());
        let json = std::fs::read(path).unwrap_or_else(|_| panic!("{flags:?}: {}", ran.stderr));
        std::fs::remove_dir_all(dir).unwrap();
        (ran, serde_json::from_slice(&json).unwrap())
    };
    slot.result.get_or_init(review).clone()
}
