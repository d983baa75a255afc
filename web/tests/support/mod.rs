//! Drives the built playground, for the browser tests and the benchmark.

#![allow(dead_code, reason = "the tests and the benchmark each use a part")]

#[path = "../../../tests/checks/support/browser.rs"]
mod browser;

use std::ops::Deref;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use browser::Browser;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use serde_json::{Value, json};

pub const POLL: Duration = Duration::from_millis(10);

/// Returns the path of a file that `web/build` leaves in the target directory.
pub fn built(file: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).with_file_name(file);
    assert!(path.exists(), "{} is missing: run web/build", path.display());
    path
}

pub fn one_of_each_family() -> impl Iterator<Item = &'static LockInfo> {
    catalogue::families().flat_map(|family| catalogue::locks().into_iter().find(|lock| lock.family == family))
}

pub fn fragment(setup: &Value) -> String {
    format!("#{}", BASE64_URL_SAFE_NO_PAD.encode(setup.to_string()))
}

pub struct Playground(Browser);

impl Deref for Playground {
    type Target = Browser;

    fn deref(&self) -> &Browser {
        &self.0
    }
}

impl Playground {
    pub fn open(fragment: &str) -> Playground {
        let page = Playground(browser::browser());
        page.resize(1280, 720);
        page.visit(fragment);
        page
    }

    /// Loads the page again.
    pub fn visit(&self, fragment: &str) {
        self.0.open(&built("site/index.html"), fragment);
        self.settle();
    }

    /// Changes the fragment of the loaded page.
    pub fn follow(&self, fragment: &str) {
        let script = "addEventListener('hashchange', () => arguments[1](), { once: true }); location.hash = arguments[0]";
        self.ask("execute/async", json!({ "script": script, "args": [fragment] }));
        self.settle();
    }

    /// Waits until no run is in progress.
    pub fn settle(&self) {
        self.wait_for("document.body.ariaBusy === 'false'");
    }

    /// Clicks, and waits for the result.
    pub fn act(&self, selector: &str) {
        self.click(selector);
        self.settle();
    }

    pub fn text(&self, selector: &str) -> String {
        self.visible(selector).join("\n")
    }

    /// Returns the setup in the address.
    pub fn setup(&self) -> Value {
        let fragment = self.run("return location.hash.slice(1)");
        serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(fragment.as_str().unwrap()).unwrap()).unwrap()
    }

    pub fn devtools(&self, command: &str, params: Value) -> Value {
        self.ask("goog/cdp/execute", json!({ "cmd": command, "params": params }))
    }
}
