//! A browser driver for the HTML tests and benchmark.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

/// A headless browser, controlled through W3C WebDriver.
pub struct Browser {
    driver: Child,
    session: String,
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = ureq::delete(&self.session).call();
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

/// Starts `chromedriver` on a free port, and returns it with that port.
fn driver() -> (Child, u16) {
    let mut output = String::new();
    // The driver takes a port that is free for IPv6, and exits if that port is in use for IPv4.
    for _ in 0..100 {
        let mut command = Command::new("chromedriver");
        command.arg("--port=0").stdout(Stdio::piped()).stderr(Stdio::null());
        let mut driver = command.spawn().expect("chromedriver is on the PATH");
        output.clear();
        for line in BufReader::new(driver.stdout.as_mut().unwrap()).lines().map_while(Result::ok) {
            if let Some((_, port)) = line.split_once("started successfully on port ") {
                return (driver, port.trim_end_matches('.').parse().unwrap());
            }
            output += &(line + "\n");
        }
        driver.wait().unwrap();
        if !output.contains("port not available") {
            break;
        }
    }
    panic!("chromedriver did not start:\n{output}")
}

pub fn browser() -> Browser {
    let (driver, port) = driver();
    let server = format!("http://127.0.0.1:{port}/session");
    let arguments = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"];
    let capabilities = json!({ "capabilities": { "alwaysMatch": {
        "goog:chromeOptions": { "args": arguments }, "goog:loggingPrefs": { "browser": "ALL" } } } });
    let response: Value =
        ureq::post(&server).send_json(capabilities).unwrap().body_mut().read_json().unwrap();
    Browser { driver, session: format!("{server}/{}", response["value"]["sessionId"].as_str().unwrap()) }
}

impl Browser {
    pub fn ask(&self, endpoint: &str, body: Value) -> Value {
        let response = ureq::post(format!("{}/{endpoint}", self.session))
            .send_json(body)
            .unwrap()
            .body_mut()
            .read_json::<Value>();
        response.unwrap()["value"].take()
    }

    pub fn open(&self, page: &Path, hash: &str) {
        self.ask("url", json!({ "url": "about:blank" }));
        self.ask("url", json!({ "url": format!("file://{}{hash}", page.display()) }));
    }

    pub fn run(&self, script: &str) -> Value {
        self.ask("execute/sync", json!({ "script": script, "args": [] }))
    }

    /// Types into the element that has the focus.
    pub fn press(&self, keys: &str) {
        let strokes = keys
            .chars()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key })));
        self.ask(
            "actions",
            json!({ "actions": [{ "type": "key", "id": "keys", "actions": Vec::from_iter(strokes) }] }),
        );
    }

    /// Clicks the first match with the mouse, which fails if it is hidden or covered.
    pub fn click(&self, selector: &str) {
        let found = self.ask("element", json!({ "using": "css selector", "value": selector }));
        let element = found.as_object().unwrap().values().next().unwrap().as_str().unwrap();
        self.ask(&format!("element/{element}/click"), json!({}));
    }

    /// Returns the text of each visible match.
    pub fn visible(&self, selector: &str) -> Vec<String> {
        let script = "return [...document.querySelectorAll(arguments[0])]\
                      .filter(it => it.checkVisibility({ visibilityProperty: true }) && it.getClientRects().length).map(it => it.textContent)";
        serde_json::from_value(self.ask("execute/sync", json!({ "script": script, "args": [selector] })))
            .unwrap()
    }

    /// Waits until a JavaScript condition holds, or fails at the driver's script timeout.
    pub fn wait_for(&self, condition: &str) {
        let script =
            format!("const poll = () => ({condition}) ? arguments[0]() : setTimeout(poll, 20); poll()");
        self.ask("execute/async", json!({ "script": script, "args": [] }));
    }

    /// Sends a command of the DevTools `Emulation` domain.
    pub fn emulate(&self, command: &str, params: Value) {
        self.ask("goog/cdp/execute", json!({ "cmd": format!("Emulation.{command}"), "params": params }));
    }

    pub fn resize(&self, width: u32, height: u32) {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600 });
        self.emulate("setDeviceMetricsOverride", size);
    }

    /// Returns the browser's console log.
    pub fn complaints(&self) -> Vec<Value> {
        let log = self.ask("se/log", json!({ "type": "browser" }));
        log.as_array().cloned().unwrap_or_default()
    }
}
