//! Settings specific to a lock family, such as its persistence mode or failure detection timeout. Scenario
//! files set them like any other parameter.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::policy::{RequestPolicy, Variation};

/// Joins lists of settings at compile time, so that a module can add a setting to every family that uses the module.
macro_rules! settings {
    ($($list:expr),+ $(,)?) => {
        &$crate::base::setting::joined::<{ 0 $(+ <[$crate::base::setting::Setting]>::len($list))+ }>(&[$($list),+])
    };
}
pub(crate) use settings;

pub(crate) const fn joined<const N: usize>(mut lists: &[&[Setting]]) -> [Setting; N] {
    let (mut all, mut count) = ([lists[0][0]; N], 0);
    while let [list, later @ ..] = lists {
        all.split_at_mut(count).1.split_at_mut(list.len()).0.copy_from_slice(list);
        (count, lists) = (count + list.len(), later);
    }
    all
}

/// The definition of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The name, prefixed with the system, as in `redis_persistence`.
    pub name: &'static str,
    /// The type and unit of the value.
    pub kind: SettingKind,
    /// The inclusive default range, in the unit of `kind`.
    pub default: (i64, i64),
    /// The inclusive range of valid values, in the unit of `kind`.
    pub allowed: (i64, i64),
    /// Whether the value is sampled on each use instead of once per run.
    pub varies: bool,
    /// A one-line description.
    pub description: &'static str,
    /// Further explanation, possibly empty.
    pub detail: &'static str,
}

/// The type and unit of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingKind {
    /// Nanoseconds.
    Duration,
    /// A non-negative integer.
    Count,
    /// An index into this list of options.
    Choice(&'static [&'static str]),
}

impl Setting {
    /// Creates a choice among `words`. The first is the default.
    pub const fn choice(
        name: &'static str,
        words: &'static [&'static str],
        description: &'static str,
    ) -> Setting {
        let allowed = (0, words.len() as i64 - 1);
        let kind = SettingKind::Choice(words);
        Setting { name, kind, default: (0, 0), allowed, varies: false, description, detail: "" }
    }

    /// Creates a duration setting with a maximum of one day.
    pub const fn duration(name: &'static str, default: Duration, description: &'static str) -> Setting {
        let (default, day) = (default.as_nanos() as i64, 86_400_000_000_000);
        let (kind, default, allowed) = (SettingKind::Duration, (default, default), (0, day));
        Setting { name, kind, default, allowed, varies: false, description, detail: "" }
    }

    /// Creates an integer setting.
    pub const fn count(
        name: &'static str,
        default: i64,
        allowed: (i64, i64),
        description: &'static str,
    ) -> Setting {
        let (kind, default) = (SettingKind::Count, (default, default));
        Setting { name, kind, default, allowed, varies: false, description, detail: "" }
    }

    /// Creates the fsync latency setting of a server with an SSD: 0.5 to 2 ms by default.
    pub(crate) const fn fsync(name: &'static str, meaning: &'static str) -> Setting {
        Setting::duration(name, Duration::from_micros(500), meaning).varying_up_to(Duration::from_millis(2))
    }

    /// Refuses longer values of a duration.
    pub(crate) const fn at_most(self, longest: Duration) -> Setting {
        Setting { allowed: (self.allowed.0, longest.as_nanos() as i64), ..self }
    }

    /// Adds further explanation.
    pub const fn with_detail(self, detail: &'static str) -> Setting {
        Setting { detail, ..self }
    }

    /// Samples the value on each use, and extends the default range to `highest`.
    pub const fn varying_up_to(self, highest: Duration) -> Setting {
        Setting { varies: true, default: (self.default.0, highest.as_nanos() as i64), ..self }
    }
}

/// The setting values of one run. Unset settings have their defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    set: BTreeMap<&'static str, (i64, i64)>,
    /// Whether the user has set the general timeout, which then replaces a library's own.
    pub(crate) is_timeout_chosen: bool,
    /// The declarations of the library that runs as its base lock, if any.
    pub(crate) library: Option<(RequestPolicy, Option<Variation>)>,
}

impl Settings {
    /// Sets a value, or a range if the setting varies.
    pub fn set(&mut self, setting: &Setting, lowest: i64, highest: i64) {
        self.set.insert(setting.name, (lowest, highest));
    }

    pub(crate) fn is_default(&self, setting: &Setting) -> bool {
        self.set.get(setting.name).is_none_or(|range| *range == setting.default)
    }

    /// Selects an option of a choice setting.
    ///
    /// # Panics
    /// Panics if `word` is not an option of the setting.
    pub fn choose(&mut self, setting: &Setting, word: &str) {
        let index = words(setting)
            .iter()
            .position(|option| *option == word)
            .expect("unknown option for this setting");
        self.set(setting, index as i64, index as i64);
    }

    /// Returns the value of a duration setting.
    pub fn duration(&self, setting: &Setting) -> Duration {
        *self.durations(setting).start()
    }

    /// Returns the range of a duration setting that is sampled on each use.
    pub fn durations(&self, setting: &Setting) -> RangeInclusive<Duration> {
        let (lowest, highest) = self.range(setting);
        Duration::from_nanos(lowest.unsigned_abs())..=Duration::from_nanos(highest.unsigned_abs())
    }

    /// Returns the value of an integer setting.
    pub fn count(&self, setting: &Setting) -> u64 {
        self.range(setting).0.unsigned_abs()
    }

    /// Returns the selected option of a choice setting.
    pub fn choice(&self, setting: &Setting) -> &'static str {
        words(setting)[self.range(setting).0 as usize]
    }

    fn range(&self, setting: &Setting) -> (i64, i64) {
        #[cfg(test)]
        READ.with_borrow_mut(|names| names.insert(setting.name));
        self.set.get(setting.name).copied().unwrap_or(setting.default)
    }
}

#[cfg(test)]
thread_local! {
    /// The names of the settings that this thread has read.
    pub(crate) static READ: std::cell::RefCell<std::collections::BTreeSet<&'static str>> = Default::default();
}

fn words(setting: &Setting) -> &'static [&'static str] {
    match setting.kind {
        SettingKind::Choice(words) => words,
        SettingKind::Duration | SettingKind::Count => panic!("{} is not a choice setting", setting.name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MODE: Setting = Setting::choice("x_mode", &["slow", "fast"], "how");
    const WAIT: Setting = Setting::duration("x_wait", Duration::from_secs(1), "how long");

    #[test]
    fn unset_settings_have_their_defaults() {
        let mut settings = Settings::default();
        assert_eq!((settings.choice(&MODE), settings.duration(&WAIT)), ("slow", Duration::from_secs(1)));
        settings.choose(&MODE, "fast");
        settings.set(&WAIT, 5, 5);
        assert_eq!((settings.choice(&MODE), settings.duration(&WAIT)), ("fast", Duration::from_nanos(5)));
    }
}
