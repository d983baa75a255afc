//! Numbers and choices that only the locks of one family have: how its servers write to their disks, after how long
//! they notice that one of them is dead. In a scenario file they are parameters like all others.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A number or a choice of a lock family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its name, which begins with that of the system: `redis_persistence`.
    pub name: &'static str,
    /// What it counts.
    pub kind: SettingKind,
    /// Its value if nobody gives one: the lowest and the highest, in units of its kind.
    pub default: (i64, i64),
    /// What it may be, both ends included, in units of its kind.
    pub allowed: (i64, i64),
    /// Whether a value is drawn from its range at each use, and not once in a run.
    pub varies: bool,
    /// What it means, in one line.
    pub meaning: &'static str,
    /// What else one would ask; may be empty.
    pub detail: &'static str,
}

/// What a setting counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingKind {
    /// Nanoseconds.
    Duration,
    /// A number of things.
    Count,
    /// The place of a word in this list.
    Choice(&'static [&'static str]),
}

impl Setting {
    /// A choice between words, the first of which is taken if nobody chooses.
    pub const fn choice(
        name: &'static str,
        words: &'static [&'static str],
        meaning: &'static str,
    ) -> Setting {
        let allowed = (0, words.len() as i64 - 1);
        let kind = SettingKind::Choice(words);
        Setting { name, kind, default: (0, 0), allowed, varies: false, meaning, detail: "" }
    }

    /// A duration up to a day.
    pub const fn duration(name: &'static str, default: Duration, meaning: &'static str) -> Setting {
        let (default, day) = (default.as_nanos() as i64, 86_400_000_000_000);
        let (kind, default, allowed) = (SettingKind::Duration, (default, default), (0, day));
        Setting { name, kind, default, allowed, varies: false, meaning, detail: "" }
    }

    /// A number of things.
    pub const fn count(
        name: &'static str,
        default: i64,
        allowed: (i64, i64),
        meaning: &'static str,
    ) -> Setting {
        let (kind, default) = (SettingKind::Count, (default, default));
        Setting { name, kind, default, allowed, varies: false, meaning, detail: "" }
    }

    /// Creates the fsync latency setting of a server with an SSD: 0.5 to 2 ms by default.
    pub(crate) const fn fsync(name: &'static str, meaning: &'static str) -> Setting {
        Setting::duration(name, Duration::from_micros(500), meaning).varying_up_to(Duration::from_millis(2))
    }

    /// The same, with more to say.
    pub const fn with_detail(self, detail: &'static str) -> Setting {
        Setting { detail, ..self }
    }

    /// The same, drawn at each use, up to `highest` if nobody gives a range.
    pub const fn varying_up_to(self, highest: Duration) -> Setting {
        Setting { varies: true, default: (self.default.0, highest.as_nanos() as i64), ..self }
    }
}

/// The settings of one run. What was not set has its default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    set: BTreeMap<&'static str, (i64, i64)>,
}

impl Settings {
    /// Sets a value, or a range if the setting varies.
    pub fn set(&mut self, setting: &Setting, lowest: i64, highest: i64) {
        self.set.insert(setting.name, (lowest, highest));
    }

    /// Chooses a word.
    ///
    /// # Panics
    /// If the setting does not have it.
    pub fn choose(&mut self, setting: &Setting, word: &str) {
        let place = words(setting).iter().position(|it| *it == word).expect("one of the setting's words");
        self.set(setting, place as i64, place as i64);
    }

    /// The value of a setting that counts time.
    pub fn duration(&self, setting: &Setting) -> Duration {
        *self.durations(setting).start()
    }

    /// The range of a setting that counts time and varies.
    pub fn durations(&self, setting: &Setting) -> RangeInclusive<Duration> {
        let (lowest, highest) = self.of(setting);
        Duration::from_nanos(lowest.unsigned_abs())..=Duration::from_nanos(highest.unsigned_abs())
    }

    /// The value of a setting that counts things.
    pub fn count(&self, setting: &Setting) -> u64 {
        self.of(setting).0.unsigned_abs()
    }

    /// The word that was chosen.
    pub fn choice(&self, setting: &Setting) -> &'static str {
        words(setting)[self.of(setting).0 as usize]
    }

    fn of(&self, setting: &Setting) -> (i64, i64) {
        self.set.get(setting.name).copied().unwrap_or(setting.default)
    }
}

fn words(setting: &Setting) -> &'static [&'static str] {
    match setting.kind {
        SettingKind::Choice(words) => words,
        SettingKind::Duration | SettingKind::Count => panic!("{} is no choice", setting.name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MODE: Setting = Setting::choice("x_mode", &["slow", "fast"], "how");
    const WAIT: Setting = Setting::duration("x_wait", Duration::from_secs(1), "how long");

    #[test]
    fn what_is_not_set_has_its_default() {
        let mut settings = Settings::default();
        assert_eq!((settings.choice(&MODE), settings.duration(&WAIT)), ("slow", Duration::from_secs(1)));
        settings.choose(&MODE, "fast");
        settings.set(&WAIT, 5, 5);
        assert_eq!((settings.choice(&MODE), settings.duration(&WAIT)), ("fast", Duration::from_nanos(5)));
    }
}
