//! Parses the kind-specific keys of a fault. Numeric keys are driven by the table of kinds.

use fencepost_input::diagnostic::Problem;
use fencepost_input::key::Key;
use fencepost_input::quantity::Span;
use fencepost_sim::fault::{FaultKind, Target};

use super::FaultParser;
use crate::definition::fault::Number;
use crate::definition::fault::kinds::{CAUSES, FaultKindInfo, SHAPES};

impl FaultParser<'_, '_, '_> {
    /// Reads the keys of one kind of fault. Returns `None` after an error.
    pub(super) fn what(&mut self, kind: &FaultKindInfo) -> Option<FaultKind<Number>> {
        let keys = kind.own_keys();
        if kind.needs_one && keys.iter().all(|key| !self.section.has(key)) {
            let names: Vec<String> = keys.iter().map(|key| format!("`{}`", key.name)).collect();
            let message = format!("{} needs {}", kind.with_article(), names.join(" or "));
            let problem = Problem::new(self.section.at.clone(), message).label("both are missing");
            self.reader.report(problem.help(format!("for example: {}", keys[0].line())));
            return None;
        }
        // `map` cannot fail, so an invalid number becomes a 0, and the result is discarded at the end.
        let mut is_complete = true;
        let mut what = kind.kind.map(&mut |key| {
            let number = self.number(key);
            is_complete &= number.is_some();
            number.unwrap_or_else(|| Number::within(Span::exactly(0)))
        });
        // The indices follow the order of `words` in the table of kinds.
        let words = kind.words;
        match &mut what {
            FaultKind::Pause { cause } => self.choose(&words[0], "cause of a pause", CAUSES, cause)?,
            FaultKind::Partition { shape } => {
                self.choose(&words[0], "shape of a partition", SHAPES, shape)?
            }
            FaultKind::HoldMessage { to } => *to = self.other_end(&words[0])?,
            FaultKind::Cut { to, both_ways } => {
                if let Some(entry) = self.section.take(&words[1]) {
                    *both_ways = self.reader.boolean(&entry)?;
                }
                *to = self.other_end(&words[0])?;
            }
            _ => {}
        }
        is_complete.then_some(what)
    }

    /// Reads one of `names` into `chosen`, which is left unchanged if the key is absent.
    fn choose<T: Copy>(
        &mut self,
        key: &Key,
        what: &str,
        names: &[(&str, T, &str)],
        chosen: &mut T,
    ) -> Option<()> {
        let Some(entry) = self.section.take(key) else { return Some(()) };
        let piece = self.reader.string(&entry, &format!("the {what}, such as {}", key.example))?;
        let Some((_, found, _)) = names.iter().find(|(name, ..)| *name == piece.text) else {
            let names: Vec<&str> = names.iter().map(|(name, ..)| *name).collect();
            self.reader.unknown(&piece, what, &names);
            return None;
        };
        *chosen = *found;
        Some(())
    }

    /// Reads the target at the other end of a connection.
    fn other_end(&mut self, key: &Key) -> Option<Target> {
        let entry = self.section.require(self.reader, key)?;
        self.target(&entry)
    }
}
