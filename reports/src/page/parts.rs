//! The parts that every page has: the frame, the headline and badges.

use std::fmt;

use askama::Template;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use sha2::{Digest, Sha256};

use super::stage;
use crate::document::Block;
use crate::render;
use crate::signal::{Label, Signal};

const STYLE: &str = concat!(
    include_str!("../../templates/report.css"),
    include_str!("../../templates/exhibit.css"),
    include_str!("../../templates/lessons.css"),
);

/// The data of `frame.html`.
pub(super) struct Frame {
    pub(super) version: &'static str,
    pub(super) style: String,
    pub(super) script: String,
    /// A Content Security Policy that allows only this style and script, and no external resources.
    pub(super) policy: String,
}

impl Frame {
    /// Adds a page's own script to that of the stage.
    pub(super) fn new(script: &str) -> Frame {
        let (style, script) = ([stage::STYLE, STYLE].concat(), [stage::SCRIPT, script].concat());
        let hash = |text| BASE64_STANDARD.encode(Sha256::digest(text));
        let policy = format!(
            "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; base-uri 'none'; form-action 'none'",
            hash(&style),
            hash(&script)
        );
        Frame { version: env!("CARGO_PKG_VERSION"), style, script, policy }
    }
}

/// Renders a page that consists of a headline and a document.
pub(crate) fn document(title: String, headline: Headline, blocks: &[Block]) -> String {
    Page::new(title, headline, blocks).to_string()
}

#[derive(Template)]
#[template(path = "document.html")]
pub(super) struct Page {
    title: String,
    headline: Headline,
    /// A figure beside the headline, as HTML.
    pub(super) preview: Option<String>,
    body: String,
    /// A sentence for the footer.
    pub(super) caveat: Option<&'static str>,
    frame: Frame,
}

impl Page {
    pub(super) fn new(title: String, headline: Headline, blocks: &[Block]) -> Page {
        let (body, frame) = (render::html::render(blocks), Frame::new(super::SCRIPT));
        Page { title, headline, preview: None, body, caveat: None, frame }
    }
}

/// The top of a page: a question and its answer.
#[derive(Template)]
#[template(path = "headline.html")]
pub(crate) struct Headline {
    /// The kind of page, such as `Scenario gc-pause`.
    pub(crate) kind: String,
    pub(crate) title: String,
    pub(crate) question: String,
    pub(crate) signal: Signal,
    pub(crate) answer: String,
    pub(crate) reason: String,
    /// The limits of the answer.
    pub(crate) notes: Vec<String>,
}

/// A result in a colour, a sign and words. It is displayed as HTML.
#[derive(Clone, Default)]
pub(super) struct Badge {
    pub(super) signal: Signal,
    pub(super) text: String,
}

impl Badge {
    pub(super) fn new(signal: Signal, text: impl Into<String>) -> Badge {
        Badge { signal, text: text.into() }
    }

    pub(super) fn label(&self) -> Label {
        Label::new(&self.text, self.signal)
    }
}

impl fmt::Display for Badge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&render::html::badge(&self.label()))
    }
}
