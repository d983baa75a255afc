//! Collects the variables that can give a job an address: its environment, its commands and its `.env` files.
//!
//! The audit cannot know which of them the job reads, so it keeps them all, even two with one name. The line
//! `export A="redis://cache" # staging` in `.env` becomes a [`Setting`] with the name `A` and the value
//! `redis://cache`. `targets` then finds the addresses in the values.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use fencepost_servers::intercept::sockets::program;
use fencepost_servers::process::entries;

use super::view::without_views;
use crate::servers::schema::Schema;
use crate::servers::variables::{HOST, OUTRANKING, is_replaced};
use crate::settings::Job;

/// The size of the largest `.env` file that is read, far above that of an ordinary one. A value also stops
/// expanding at this size, because variables that refer to each other can grow exponentially.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The words in the name of a file that only shows which variables to set.
const TEMPLATES: [&str; 5] = ["example", "sample", "template", "dist", "tpl"];
/// The number of passes that expand references such as `${HOST}`. A value can refer to one that has
/// references of its own, and a fixed number of passes also ends a cycle.
const EXPANSIONS_MAX: usize = 4;

/// The place where a setting was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The environment that the audit has inherited.
    Environment,
    /// A file, by its path from the job's directory.
    File(String),
    /// The text of the job's commands.
    Command,
    /// The arguments and variables of the process with this name.
    Process(String),
}

/// One variable, or one argument of a command.
#[derive(Clone, Debug)]
pub(super) struct Setting {
    /// The variable, which is empty for an argument.
    pub(super) name: String,
    pub(super) value: String,
    pub(super) source: Source,
}

/// Settings, from the most to the least likely to have supplied a value.
#[derive(Clone, Default)]
pub(super) struct Settings {
    pub(super) all: Vec<Setting>,
    /// The canonical directory of the job.
    directory: PathBuf,
}

impl Settings {
    /// Collects the settings that are known before the job starts.
    pub(super) fn of(job: &Job, schemas: &[Schema]) -> Settings {
        let directory = job.directory().canonicalize().unwrap_or_default();
        let inherited = std::env::vars_os().map(|(name, value)| Setting {
            name: name.to_string_lossy().into_owned(),
            value: value.to_string_lossy().into_owned(),
            source: Source::Environment,
        });
        // A value that the audit can replace still identifies a server, but is the least likely source.
        let (replaced, inherited): (Vec<_>, Vec<_>) = inherited.partition(|setting| {
            is_replaced(&setting.name, &OUTRANKING) || job.endpoints.contains(&setting.name)
        });
        let mut settings = Settings { all: inherited, directory: directory.clone() };
        job.commands().for_each(|command| settings.add_words(command.split_whitespace(), &Source::Command));
        for Schema { path, text, .. } in schemas {
            // `psql` can switch servers with `\c` or `\connect`. Other lines are data, in which an address
            // means nothing.
            let words = text.lines().filter(|line| line.starts_with("\\c")).flat_map(str::split_whitespace);
            settings.add_words(words, &Source::File(path.display().to_string()));
        }
        settings.add_files_near(&directory);
        settings.all.extend(replaced);
        settings
    }

    /// Returns a copy with the arguments, variables and nearby `.env` files of a running process. A wrapper
    /// script may have fetched those from anywhere.
    pub(super) fn with_process(&self, process: u32) -> Settings {
        let mut settings = self.clone();
        let process = PathBuf::from(format!("/proc/{process}"));
        let directory = fs::read_link(process.join("cwd")).ok();
        let directory = directory.map(|in_view| PathBuf::from(without_views(&in_view.to_string_lossy())));
        if let Some(directory) = directory.filter(|directory| *directory != self.directory) {
            settings.add_files_near(&directory);
        }
        let source = Source::Process(program(&process));
        for file in ["environ", "cmdline"] {
            let words = fs::read(process.join(file)).unwrap_or_default();
            settings.add_words(String::from_utf8_lossy(&words).split('\0'), &source);
        }
        // The audit itself has set variables such as `PGHOST=127.0.0.1`, so they are no evidence of another
        // server.
        settings.all.retain(|setting| {
            !(setting.source == source && is_replaced(&setting.name, &OUTRANKING) && setting.value == HOST)
        });
        settings
    }

    /// Returns the name and the value of each setting.
    pub(super) fn pairs(&self) -> Vec<(String, String)> {
        self.all.iter().map(|setting| (setting.name.clone(), setting.value.clone())).collect()
    }

    /// Adds each word as a variable if it has the form `NAME=value`, and otherwise as an argument.
    fn add_words<'w>(&mut self, words: impl Iterator<Item = &'w str>, source: &Source) {
        for word in words {
            let (name, value) = word.split_once('=').filter(|(name, _)| is_name(name)).unwrap_or(("", word));
            let (name, value) = (name.to_owned(), value.trim_matches(['"', '\'', ';']).to_owned());
            self.all.push(Setting { name, value, source: source.clone() });
        }
    }

    /// Reads the `.env` files in a directory, one level below it, and above it up to the root of the
    /// repository. Loaders search upwards, and a command may first change to a subdirectory.
    fn add_files_near(&mut self, directory: &Path) {
        let depth = directory.ancestors().position(|ancestor| ancestor.join(".git").exists());
        let ancestors = directory.ancestors().take(depth.map_or(usize::MAX, |depth| depth + 1));
        let sorted_entries = |directory: &Path| entries(directory).collect::<BTreeSet<_>>();
        for directory in ancestors.map(Path::to_owned).chain(sorted_entries(directory)) {
            for path in sorted_entries(&directory).into_iter().filter(|path| is_dotenv(path)) {
                let shown = path.strip_prefix(&self.directory).unwrap_or(&path).display().to_string();
                self.add_file(&shown, &fs::read(&path).unwrap_or_default());
            }
        }
    }

    /// Adds every line of a `.env` file that any loader would accept. A strict parser would drop the
    /// addresses that a lenient one uses.
    pub(super) fn add_file(&mut self, path: &str, bytes: &[u8]) {
        let text = fencepost_input::text::lossy(bytes);
        let first_added = self.all.len();
        let mut rest = text.as_str();
        while !rest.is_empty() {
            let (line, following) = rest.split_at(rest.find(['\n', '\r']).unwrap_or(rest.len()));
            if let Some((name, value)) = line.split_once(['=', ':']) {
                let name = name.trim().trim_start_matches("export ").trim();
                // A quoted value, such as a private key, can go on in the following lines.
                let value = unquoted(&rest[line.len() - value.trim_start().len()..]);
                self.all.extend(is_name(name).then(|| Setting {
                    name: name.to_owned(),
                    value: value.to_owned(),
                    source: Source::File(path.to_owned()),
                }));
            }
            rest = following.get(1..).unwrap_or_default();
        }
        for index in (0..EXPANSIONS_MAX).flat_map(|_| first_added..self.all.len()).collect::<Vec<_>>() {
            self.all[index].value = self.expanded(&self.all[index]);
        }
    }

    /// Returns a setting's value with `$NAME`, `${NAME}` and `${NAME:-default}` replaced by the latest value
    /// of that variable. An unknown reference is left alone.
    fn expanded(&self, setting: &Setting) -> String {
        let mut pieces = setting.value.split('$');
        let mut value = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let (reference, rest) = match piece.strip_prefix('{').and_then(|braced| braced.split_once('}')) {
                Some(parts) => parts,
                None => piece
                    .split_at(piece.find(|character| !is_name_character(character)).unwrap_or(piece.len())),
            };
            let (name, default) = reference.split_once(":-").unzip();
            let name = name.unwrap_or(reference);
            let known = self.all.iter().rfind(|other| other.name == name && other.name != setting.name);
            match known.map(|other| other.value.as_str()).or(default).filter(|_| !name.is_empty()) {
                Some(text) if value.len() < FILE_BYTES_MAX as usize => value.extend([text, rest]),
                _ => value.extend(["$", piece]),
            }
        }
        value
    }
}

/// Returns `true` if the content of a process's `environ` shows that it was started without a variable. A
/// process that has overwritten that memory with its title shows nothing.
pub(super) fn lacks_variable(environ: &[u8], variable: &str) -> bool {
    let environ = String::from_utf8_lossy(environ);
    environ
        .split_terminator('\0')
        .all(|entry| entry.split_once('=').is_some_and(|(name, _)| name != variable))
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Returns `true` if a text can name a variable or a property, such as `DB_HOST` or `spring.datasource.url`.
fn is_name(text: &str) -> bool {
    text.starts_with(is_name_character)
        && text.chars().all(|character| is_name_character(character) || ".-".contains(character))
}

/// Returns the value at the start of `text`: up to the closing quote if it has one, and otherwise up to a
/// comment or the end of the line.
fn unquoted(text: &str) -> &str {
    let quote = text.chars().next().filter(|first| "\"'`".contains(*first));
    let quoted = quote.and_then(|quote| text[1..].split_once(quote)).map(|(value, _)| value);
    let line = || text.split(['\n', '\r']).next().unwrap_or_default();
    quoted.unwrap_or_else(|| line().split(" #").next().unwrap_or_default().trim_end())
}

/// Returns `true` for files such as `.env`, `.env.local`, `prod.env` and `.envrc`, but not for templates. It
/// must be a regular file, because reading a named pipe could block.
fn is_dotenv(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    (name.starts_with(".env") || name.ends_with(".env"))
        && !name.split(['.', '-', '_']).any(|word| TEMPLATES.contains(&word))
        && path.metadata().is_ok_and(|file| file.is_file() && file.len() <= FILE_BYTES_MAX)
}
