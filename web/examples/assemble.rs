//! Writes the playground as one HTML file, which therefore works offline and from `file://`. `web/build` runs this.

use std::{env, fs, io};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use fencepost_reports::page::parts;
use sha2::{Digest, Sha256};

const SCRIPTS: [&str; 6] = [
    parts::STAGE_SCRIPT,
    include_str!("../page/dom.js"),
    include_str!("../page/engine.js"),
    include_str!("../page/faults.js"),
    include_str!("../page/result.js"),
    include_str!("../page/playground.js"),
];

fn main() -> io::Result<()> {
    let [_, engine, page] = &Vec::from_iter(env::args_os())[..] else {
        return Err(io::Error::other("usage: assemble ENGINE.wasm.gz PAGE.html"));
    };
    let (style, script) =
        ([parts::STAGE_STYLE, include_str!("../page/playground.css")].concat(), SCRIPTS.concat());
    let hash = |text| BASE64_STANDARD.encode(Sha256::digest(text));
    // No source names a host, so the page cannot make a request. The worker inherits the policy.
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}' 'wasm-unsafe-eval'; worker-src blob:; \
         img-src data:; base-uri 'none'; form-action 'none'",
        hash(&style),
        hash(&script)
    );
    let parts = [
        ("{{policy}}", policy.as_str()),
        ("{{version}}", env!("CARGO_PKG_VERSION")),
        ("{{style}}", &style),
        ("{{worker}}", include_str!("../page/worker.js")),
        ("{{engine}}", &BASE64_STANDARD.encode(fs::read(engine)?)),
        ("{{script}}", &script),
    ];
    let template = include_str!("../page/index.html").to_owned();
    fs::write(page, parts.iter().fold(template, |html, (name, text)| html.replacen(name, text, 1)))
}
