//! Reads and writes job files. `docs/jobs.md` describes the format.

use fencepost_input::diagnostic::{Problem, ScenarioError};
use fencepost_input::key::{Absent, Key, Value, key};
use fencepost_input::load::{self, JOB_FORMAT, LoadError};
use fencepost_input::section::{Reader, Section};
use fencepost_input::shell::{STDIN, quoted};
use toml::de::{DeTable, DeValue};

use crate::settings::{Job, Setting};

/// The key `format`. Only its name and its example are used.
const FORMAT_KEY: Key = key("format", Value::Line, Absent::Means(""), "", "\"fencepost.job/1\"");

impl Job {
    /// Reads a job file, or stdin for `-`.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or has anything that is unknown.
    pub fn load(path: &str) -> Result<Job, LoadError> {
        let (label, text) = load::read_argument(path)?;
        Ok(Job { file: (path != STDIN).then(|| path.into()), ..Job::parse(label, &text)? })
    }

    fn parse(label: &str, text: &str) -> Result<Job, ScenarioError> {
        let table = fencepost_input::section::table(label, text)?;
        let mut reader = Reader::new(text);
        let job = document(&mut reader, table.get_ref());
        if reader.problems.is_empty() {
            Ok(job)
        } else {
            Err(ScenarioError::new(label, text, reader.problems))
        }
    }

    /// Returns the settings as a file that [`Job::load`] reads.
    pub fn text(&self) -> String {
        let line = |(setting, key): (Setting, &str)| {
            let mut values = Vec::from_iter(self.values(setting).into_iter().map(toml::Value::String));
            let value = if values.len() > 1 { toml::Value::Array(values) } else { values.pop()? };
            let value = if setting.is_switch() { (value.as_str() == Some("true")).into() } else { value };
            Some(format!("{key} = {value}\n"))
        };
        let head = "# Test this job with `fencepost audit FILE`. Commands run in the directory of this file.";
        format!(
            "{head}\n{}\n{}",
            FORMAT_KEY.line(),
            String::from_iter(Setting::KEYS.into_iter().filter_map(line))
        )
    }
}

/// Returns the arguments of `audit` that select a file and then apply these settings. `quote` writes a value for a shell.
pub fn arguments(
    file: Option<&str>,
    settings: &[(Setting, String)],
    mut quote: impl FnMut(&str) -> String,
) -> String {
    let flags = settings.iter().map(|(setting, value)| match setting {
        Setting::Isolate if value == "false" => "--no-isolate".to_owned(),
        _ if setting.is_switch() => setting.flag(),
        _ => format!("{} {}", setting.flag(), quote(value)),
    });
    Vec::from_iter(file.map(quoted).into_iter().chain(flags)).join(" ")
}

/// Returns the text of a value that this setting accepts without quotes.
fn unquoted(setting: Setting, value: &DeValue<'_>) -> Option<String> {
    match (setting, value) {
        (Setting::Parallel, DeValue::Integer(count)) => Some(count.to_string()),
        (Setting::Timeout | Setting::MaxWait | Setting::Budget, DeValue::Integer(seconds)) => {
            Some(seconds.to_string())
        }
        (Setting::Timeout | Setting::MaxWait | Setting::Budget, DeValue::Float(seconds)) => {
            Some(seconds.to_string())
        }
        (_, DeValue::Boolean(is_on)) if setting.is_switch() => Some(is_on.to_string()),
        _ => None,
    }
}

/// Reads every setting of a job file. The result is valid only if `reader` has no problems afterwards.
fn document<'t>(reader: &mut Reader<'t>, table: &'t DeTable<'t>) -> Job {
    let names = [FORMAT_KEY.name].into_iter().chain(Setting::KEYS.map(|(_, name)| name));
    let (mut file, mut job) = (Section::new("a job file", names, table, 0..0), Job::default());
    let format = file.take(&FORMAT_KEY);
    if format.as_ref().is_none_or(|entry| entry.value.as_str() != Some(JOB_FORMAT)) {
        let problem = Problem::new(format.map_or(0..0, |entry| entry.at), "this is not a job file");
        let help =
            "`fencepost audit --job COMMAND --print` prints one; a design file goes to `fencepost review`";
        reader.report(problem.label(format!("expected `{}`", FORMAT_KEY.line())).help(help));
        return job;
    }
    for (setting, name) in Setting::KEYS {
        let key = key(name, Value::Line, Absent::Means(""), "", "\"python3 debit.py\"");
        let is_required = setting == Setting::Job && !table.contains_key("call");
        let entry = if is_required { file.require(reader, &key) } else { file.take(&key) };
        let Some(entry) = entry else { continue };
        let mut set = |reader: &mut Reader<'t>, text: &str, at| {
            if let Err(error) = job.set(setting, text) {
                let (cause, help) = error.split_once('\n').unwrap_or((&error, ""));
                reader.report(Problem::new(at, format!("`{name}` is invalid")).label(cause).help(help));
            }
        };
        if let Some(text) = unquoted(setting, entry.value) {
            set(reader, &text, entry.at);
            continue;
        }
        let pieces = match entry.value {
            DeValue::Array(_) if setting.is_list() => reader.pieces(&entry, "a string"),
            _ if setting.is_switch() => reader.string(&entry, "true or false").map(|piece| vec![piece]),
            _ => reader.string(&entry, "a string in quotes").map(|piece| vec![piece]),
        };
        for piece in pieces.into_iter().flatten() {
            set(reader, piece.text, piece.at);
        }
    }
    file.finish(reader);
    job
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_survives_a_round_trip() {
        let values: [&str; Setting::KEYS.len() - 1] = [
            "python3 'a b.py' \"$X\"",
            "post /a {\"n\": 1}",
            "node b.js",
            "GET /b",
            "login = POST /login\nX-Key: 1\n\nuser={{instance}}",
            "X-Tenant: 1",
            "mysql",
            "schema.sql",
            "./migrate",
            "PAYMENT_URL",
            "GET /a/* {}",
            "accounts.fence",
            "accounts",
            "SELECT min(balance) >= 0 FROM accounts",
            "expiry",
            "kill",
            "90",
            "31s",
            "false",
            "localhost:9200",
            "/var/lib/shop",
            "true",
            "true",
            "2",
            "5min",
        ];
        let mut job = Job::default();
        let keys = Setting::KEYS.into_iter().filter(|(setting, _)| *setting != Setting::Call);
        for ((setting, name), value) in keys.zip(values) {
            job.set(setting, value).unwrap();
            assert!(job.text().contains(&format!("\n{name} = ")), "{name}");
        }
        job.set(Setting::Allow, "skipped-work").unwrap();
        job.set(Setting::Allow, "repeated-work").unwrap();
        assert_eq!(Job::parse("job.toml", &job.text()).unwrap(), job);
    }

    #[test]
    fn functions_survive_a_round_trip() {
        let keys =
            "call = 'a:b [{{setup.id}}]'\nrival = 'a:c'\nprepare = 'u = f:user'\nsetup = 'f:all {\"n\": 2}'";
        let job = Job::parse("job.toml", &format!("{}\n{keys}", FORMAT_KEY.line())).unwrap();
        assert_eq!(Vec::from_iter(job.triggers().map(|call| call.name())), ["f:all", "f:user", "a:b", "a:c"]);
        assert_eq!(Job::parse("job.toml", &job.text()).unwrap(), job);
    }

    #[test]
    fn a_key_accepts_what_its_flag_accepts() {
        let text = format!(
            "{}\njob = 'a'\ntimeout = 90\nmax_wait = 1.5\nrequire = 'kill, errors'",
            FORMAT_KEY.line()
        );
        let job = Job::parse("job.toml", &text).unwrap();
        assert_eq!((job.timeout.as_secs(), job.max_wait.as_millis(), job.required.len()), (90, 1_500, 2));
    }

    #[test]
    fn a_mistake_gets_its_line_and_a_suggestion() {
        for (rest, line, expected) in [
            ("job = 'a'\nignor = 'b'", 3, "did you mean `ignore`?"),
            ("job = 'a'\nallow = ['expiri']", 3, "did you mean `expiry`?"),
            ("job = 'a'\nrequest = '/debit'", 3, "POST /debits"),
            ("job = ['a', 'b']", 2, "expected a string"),
            ("job = 'a'\nisolate = 1", 3, "expected true or false"),
            ("job = 'a'\nallow_address = 'https://a'", 3, "for example: localhost:9200"),
            ("call = 'charge'", 2, "billing.tasks:charge"),
            ("call = 'a:b'\nrequest = 'GET /'", 3, "a function gets no request"),
            ("job = 'a'\nprepare = 'f:user'", 3, "does not suit the job"),
            ("schema = 'a'", 1, "needs the key `job`"),
        ] {
            let error = Job::parse("job.toml", &format!("{}\n{rest}", FORMAT_KEY.line())).unwrap_err();
            assert!(error.line() == line && error.to_string().contains(expected), "{error}");
        }
    }
}
