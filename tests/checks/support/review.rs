//! Reviews each design once, however many tests look at the result, and no further than they need.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use fencepost_input::shell::Program;
pub use fencepost_review::review::Stage;
use fencepost_review::review::report::{Summary, advice, text};
use fencepost_review::review::{Review, exit};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::Options;
use serde_json::Value;

use super::{Ran, fencepost, scratch};

struct Slot {
    number: usize,
    result: OnceLock<(Ran, Value)>,
}

type Request = (Stage, Vec<String>);

static REVIEWS: Mutex<BTreeMap<Request, Arc<Slot>>> = Mutex::new(BTreeMap::new());

/// Returns the text and the JSON of `fencepost review`, as far as `stage`. The flags must not name a file that changes
/// between calls.
pub fn shared_review(stage: Stage, flags: &[&str]) -> (Ran, Value) {
    let slot = {
        let mut reviews = REVIEWS.lock().unwrap();
        let fresh = Arc::new(Slot { number: reviews.len(), result: OnceLock::new() });
        reviews.entry((stage, flags.iter().map(ToString::to_string).collect())).or_insert(fresh).clone()
    };
    let review =
        || if stage == Stage::Whole { by_command(flags, slot.number) } else { in_part(stage, flags) };
    slot.result.get_or_init(review).clone()
}

fn by_command(flags: &[&str], number: usize) -> (Ran, Value) {
    // The tiers can run at the same time.
    let dir = scratch(&format!("review-{}-{number}", std::process::id()));
    let path = dir.join("review.json");
    let ran = fencepost(&[&["review", "--json", path.to_str().unwrap()], flags].concat());
    let json = std::fs::read(path).unwrap_or_else(|_| panic!("{flags:?}: {}", ran.stderr));
    std::fs::remove_dir_all(dir).unwrap();
    (ran, serde_json::from_slice(&json).unwrap())
}

/// The command cannot stop early, so it only turns the flags into a design.
fn in_part(stage: Stage, flags: &[&str]) -> (Ran, Value) {
    let printed = fencepost(&[&["review", "--print"], flags].concat());
    assert_eq!(printed.code, 0, "{flags:?}: {}", printed.stderr);
    let design = Design::parse("design.toml", &printed.stdout).unwrap();
    let reviews = [Review::up_to(stage, &design, advice, &Options::default()).unwrap()];
    let (program, exit) = (Program::cargo_run(), exit(&reviews));
    let summary = Summary::new(&reviews, None, &program).unwrap();
    let stdout = text::text(&summary, 80, false);
    (Ran { code: exit.code().into(), stdout, ..printed }, serde_json::from_str(&summary.json(exit)).unwrap())
}
