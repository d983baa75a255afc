//! The faults of a scenario file: what × target × when × how long.
//!
//! A fault of a file is a [`Fault`] of the simulator whose numbers are still to be drawn, and so is each kind
//! of fault in the [table of them](kinds::all), with keys of a file in the place of its numbers. The table
//! serves all who speak of faults: the reader of scenario files, `fencepost list faults`, the documentation,
//! the schema for editors, and the check of saved runs, whose faults are written as a file has them and read.

pub mod fit;
pub mod keys;
pub mod kinds;
pub mod presets;
pub mod scene;
pub mod strike;
pub mod telling;

use fencepost_sim::fault::{Fault, When};

use crate::syntax::quantity::{Kind, Span};

/// A fault as a scenario file describes it: its numbers are drawn for each run.
pub type Template = Fault<Number>;

/// A number of a fault, still to be drawn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Number {
    /// What to draw from: first one of the spans, each with the same probability, then a value of it.
    pub spans: Vec<Span>,
    /// The parameter that the span belongs to. Within one run a parameter has one value: all numbers that
    /// name it must be given the same one.
    pub parameter: Option<String>,
}

impl Number {
    /// A number that is drawn from one span.
    pub fn within(span: Span) -> Number {
        Number { spans: vec![span], parameter: None }
    }

    /// Whether it may be drawn.
    pub fn contains(&self, value: i64) -> bool {
        self.spans.iter().any(|span| span.contains(value))
    }

    /// The largest value that may be drawn.
    pub fn most(&self) -> i64 {
        self.spans.iter().map(|span| span.high).max().expect("a number has a span")
    }

    /// As one writes it; from a long list only the ends.
    fn written(&self, kind: Kind) -> String {
        let least = self.spans.iter().map(|span| span.low).min().expect("a number has a span");
        match self.spans.as_slice() {
            [] | [_, _, _, ..] => Span { low: least, high: self.most() }.written(kind),
            few => few.iter().map(|span| span.written(kind)).collect::<Vec<_>>().join(" or "),
        }
    }
}

/// Whether it is the same fault at another time.
pub fn is_again(fault: &Template, other: &Template) -> bool {
    let is_timed = |it: &Template| matches!(it.when, When::Time { .. });
    let is_same = Template { when: other.when.clone(), ..fault.clone() } == *other;
    is_same && fault.when != other.when && is_timed(fault) && is_timed(other)
}

/// The fault of one run, with every number as `draw` has it.
///
/// `draw` is asked in a fixed order: what, when, how long. It must answer within the number's spans, and the
/// same for all numbers that name the same parameter.
pub fn drawn(template: &Template, draw: &mut dyn FnMut(&Number) -> i64) -> Fault {
    template.map(|number| {
        let value = draw(number);
        assert!(number.contains(value), "{value} is outside of {:?}", number.spans);
        value
    })
}
