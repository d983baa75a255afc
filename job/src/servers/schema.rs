//! Reads an SQL file of `--schema`, and the files that it includes, into one text.
//!
//! `tables` loads that text, and the guard searches it for `\connect`. Includes such as `\ir seed.sql` are
//! replaced by the file's content, and `dump` adapts each statement to the audit's server. The origin of each
//! part is kept, so that an error in the joined text is reported as, say, `seed.sql:2: …`.

mod dump;

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use fencepost_input::pattern::pattern;
use fencepost_input::source::Source;
use fencepost_reports::storage::Storage;
use fencepost_servers::process::{Context, Error, Result};
use fencepost_servers::wire::sql::{Dialect, script};

use self::dump::DumpAdapter;
use crate::settings::Job;

/// The deepest nesting of includes. It is far beyond ordinary use, and stops a file that includes itself.
const DEPTH_MAX: usize = 16;

/// The start of a part of [`Schema::text`] that comes from one file.
struct Origin {
    /// The offset in the text.
    offset: usize,
    path: PathBuf,
    /// The line of the file at that offset, from 1.
    line: usize,
}

/// One SQL file with its includes, ready to be loaded.
pub(crate) struct Schema {
    pub(crate) path: PathBuf,
    /// The SQL that is sent to the server. Each character stands for one byte, because a dump can hold binary
    /// data.
    pub(crate) text: String,
    /// The origins of the parts of `text`, in order.
    origins: Vec<Origin>,
    dialect: Dialect,
    /// The number of `\if` blocks around the statement that is being read.
    open_conditions: usize,
}

/// Returns the bytes for which a part of [`Schema::text`] stands.
pub(crate) fn raw_bytes(text: &str) -> Vec<u8> {
    text.chars().map(|byte| byte as u8).collect()
}

/// Reads a file, which may be in gzip or UTF-16, and returns one character for each byte of its SQL.
fn decode(path: &Path) -> Result<String> {
    let name = path.display();
    let mut bytes = Vec::new();
    let decoded =
        Source::new("", || fs::File::open(path)).open().and_then(|mut text| text.read_to_end(&mut bytes));
    decoded.context(format!("read {name}"))?;
    // These begin `pg_dump`'s custom and tar formats.
    if bytes.starts_with(b"PGDMP") || bytes.starts_with(b"toc.dat\0") {
        return Err(Error::Unsupported(format!(
            "{name}: this is an archive of pg_dump, not SQL\nconvert it with `pg_restore --file schema.sql`"
        )));
    }
    Ok(bytes.into_iter().map(char::from).collect())
}

/// Appends the marker `\.` that ends the data of `COPY`. PostgreSQL requires it to have the same line ending
/// as the rows.
fn as_copy_data(rows: String) -> String {
    let end = if rows.split('\n').next().is_some_and(|line| line.ends_with('\r')) { "\r\n" } else { "\n" };
    format!("{rows}{}\\.{end}", if rows.is_empty() || rows.ends_with('\n') { "" } else { end })
}

impl Schema {
    /// Reads a file and its includes, as SQL for the job's kind of database.
    pub(crate) fn read(path: PathBuf, job: &Job) -> Result<Schema> {
        let dialect = if job.database == Storage::Mysql { Dialect::Mysql } else { Dialect::Postgres };
        let mut schema = Schema {
            path: path.clone(),
            text: String::new(),
            origins: Vec::new(),
            dialect,
            open_conditions: 0,
        };
        schema.append(&path, &job.directory(), 0)?;
        // The end of `COPY` needs a line break.
        schema.text.push('\n');
        match schema.text.find('\0') {
            Some(offset) => {
                Err(schema.error(offset, "this is not text: it has a zero byte\nsave it as plain SQL"))
            }
            None => Ok(schema),
        }
    }

    /// Records that the text from here on comes from a line of a file.
    fn mark_origin(&mut self, path: PathBuf, line: usize) {
        self.origins.push(Origin { offset: self.text.len(), path, line });
    }

    /// Appends the adapted statements of a file. `directory` is the job's, and `depth` counts the includes
    /// that have led here.
    fn append(&mut self, path: &Path, directory: &Path, depth: usize) -> Result<()> {
        let text = decode(path)?;
        // The offset in `text` up to which it has been handled.
        let mut copied = 0;
        let mut adapter = DumpAdapter::new(self.dialect);
        self.mark_origin(path.to_owned(), 1);
        for span in script(&text, self.dialect) {
            self.text += &text[copied..span.start];
            copied = span.end;
            let statement = &text[span];
            let adapted = adapter.adapt(statement).map_err(|problem| self.error(self.text.len(), problem))?;
            match statement.split_whitespace().next() {
                Some("\\if") => self.open_conditions += 1,
                Some("\\endif") => self.open_conditions = self.open_conditions.saturating_sub(1),
                _ => {}
            }
            if let Some(included) = self.included(statement, path, directory)? {
                if depth == DEPTH_MAX {
                    let problem = format!(
                        "includes are nested more than {DEPTH_MAX} deep\ncheck that no file includes itself"
                    );
                    return Err(self.error(self.text.len(), &problem));
                }
                match pattern!(r"(?i)^(\\copy\s.*?\sfrom)\s+(?:'[^']+'|[^\s;]+)(.*)").captures(statement) {
                    // `psql` runs in another directory, and maybe as another user, so `\copy … from 'file'`
                    // becomes `\copy … from stdin` followed by the rows.
                    Some(copy) => {
                        self.text +=
                            &format!("{} stdin{}\n{}", &copy[1], &copy[2], as_copy_data(decode(&included)?))
                    }
                    None => self.append(&included, directory, depth + 1)?,
                }
                // This also lists a file of `\copy` among the inputs.
                self.mark_origin(included, 1);
                // The included file's last statement may lack its semicolon.
                self.text += "\n;\n";
                let line = text[..copied].matches('\n').count() + 1;
                self.mark_origin(path.to_owned(), line);
            } else {
                self.text += &adapted;
                // The statement keeps its number of lines, so that later errors have the right line.
                self.text += &"\n".repeat(statement.matches('\n').count() - adapted.matches('\n').count());
            }
        }
        self.text += &text[copied..];
        Ok(())
    }

    /// Returns the file that a command such as `\i`, `\ir`, `source` or `\copy` reads, or `None` if the
    /// command stays as it is. A file that is named by a variable is left to `psql`.
    fn included(&self, command: &str, parent: &Path, directory: &Path) -> Result<Option<PathBuf>> {
        let include = pattern!(
            r"(?i)^(?:\\(?<relative>ir|include_relative)|\\i|\\include|\\\.|source)[ \t]+'?(?<name>[^:' \t].*?)[' \t\r;]*$"
        );
        let copy = pattern!(
            r"(?i)^\\copy\s+[^\s(]+\s*(?:\([^)]*\))?\s+from\s+(?:'(?<quoted>[^']+)'|(?<name>[^\s;]*\.[^\s;]+))"
        );
        let Some(found) = include.captures(command).or_else(|| copy.captures(command)) else {
            return Ok(None);
        };
        let raw_name = found.name("quoted").map_or_else(|| &found["name"], |name| name.as_str());
        let name = String::from_utf8_lossy(&raw_bytes(raw_name)).into_owned();
        // `\ir` looks only beside the including file. The other commands try the job's directory first.
        let places = [directory.join(&name), parent.parent().unwrap_or(directory).join(&name)];
        let is_relative = found.name("relative").is_some();
        let path = places.into_iter().skip(usize::from(is_relative)).find(|path| path.is_file());
        // Only `psql` knows whether a conditional block runs, so a file may be missing within one.
        if path.is_none() && self.open_conditions == 0 {
            let problem =
                format!("the included file {name} does not exist\ngive its path relative to this file");
            return Err(self.error(self.text.len(), &problem));
        }
        Ok(path)
    }

    /// Returns the file and those that it includes. A path can appear more than once.
    pub(crate) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.origins.iter().map(|origin| &origin.path)
    }

    /// Returns the offset and the text of each statement.
    pub(crate) fn statements(&self) -> impl Iterator<Item = (usize, &str)> {
        script(&self.text, self.dialect).into_iter().map(|span| (span.start, &self.text[span]))
    }

    /// Returns the offset after the next `count` line breaks from `offset`, or the end of the text.
    pub(crate) fn lines_after(&self, offset: usize, count: usize) -> usize {
        offset + self.text[offset..].split_inclusive('\n').take(count).map(str::len).sum::<usize>()
    }

    /// Returns an error that begins with the file and line from which an offset comes.
    fn error(&self, offset: usize, message: &str) -> Error {
        let origin = &self.origins[self.origins.partition_point(|origin| origin.offset <= offset) - 1];
        let line = origin.line + self.text[origin.offset..offset].matches('\n').count();
        Error::Unsupported(format!("{}:{line}: {message}", origin.path.display()))
    }

    /// Returns the error for a statement that the server has rejected, with advice. A file that seems to be
    /// written for the other kind of server needs another flag, and not a correction.
    pub(crate) fn refusal(&self, offset: usize, message: &str) -> Error {
        let advice = match self.dialect {
            Dialect::Postgres
                if pattern!(r"(?i)-- (?:MySQL|MariaDB) dump|AUTO_INCREMENT|\) ENGINE ?=|TABLE `")
                    .is_match(&self.text) =>
            {
                "the file seems to be written for MySQL, so add --server mysql"
            }
            Dialect::Mysql if pattern!(r"-- PostgreSQL database dump|pg_catalog\.").is_match(&self.text) => {
                "the file seems to be written for PostgreSQL, so remove --server mysql"
            }
            Dialect::Mysql if pattern!(r"(?m)^-- .*MariaDB|^/\*M!").is_match(&self.text) => {
                "the file comes from MariaDB, but the audit runs only MySQL, so rewrite that statement for MySQL"
            }
            _ => {
                "correct that statement, or install the version of the server and the extensions that it needs"
            }
        };
        self.error(offset, &format!("{message}\n{advice}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &[u8])]) -> Result<Schema> {
        let directory = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, bytes)| fs::write(directory.path().join(name), bytes).unwrap());
        Schema::read(directory.path().join(files[0].0), &Job::default())
    }

    #[test]
    fn an_error_has_the_line_of_its_own_file_in_any_encoding() {
        let wide: Vec<u8> =
            "\u{feff}\r\nSELECT 'é', inner".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let outer = b"CREATE DATABASE a\nLOCALE 'x';\n\\ir b.sql\nSELECT '\xff', outer;";
        let schema = read(&[("a.sql", outer), ("b.sql", &wide)]).unwrap();
        for (word, place) in [("inner", "b.sql:2: no"), ("outer", "a.sql:4: no")] {
            let error = schema.refusal(schema.text.find(word).unwrap(), "no").to_string();
            assert!(error.contains(place) && !error.contains("MySQL"), "{error}");
        }
        let bytes = raw_bytes(&schema.text);
        assert!(bytes.contains(&0xff) && String::from_utf8_lossy(&bytes).contains("'é'"));
    }

    #[test]
    fn a_file_that_cannot_load_is_refused_with_its_cause() {
        for (text, cause) in [
            ("\\i a.sql", "a.sql:1: includes are nested"),
            ("\n\\ir c.sql", "a.sql:2: the included file c.sql"),
            ("\\if false\n\\ir b.sql\n\\endif\n\\ir c.sql", "a.sql:4: the included file c.sql"),
            ("PGDMP\x01", "pg_restore"),
            ("\\restrict k\n\\! ls", "a.sql:2: this command"),
        ] {
            let error = read(&[("a.sql", text.as_bytes())]).err().unwrap().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
