//! Reads the SQL files of `--schema`, and the files that they include.

mod dump;

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use fencepost_logs::Source;
use fencepost_logs::internal::pattern;
use fencepost_scenarios::internal::job::Job;
use fencepost_scenarios::storage::Storage;

use self::dump::DumpAdapter;
use crate::process::{Context, Error, Result};
use crate::wire::sql::{Dialect, script};

const DEPTH_MAX: usize = 16;

pub(crate) struct Schema {
    pub(crate) path: PathBuf,
    /// The SQL that is sent to the server. Each character stands for one byte, because a dump can hold binary data.
    pub(crate) text: String,
    /// The offsets in `text` at which a part of a file begins, each with that file and line.
    origins: Vec<(usize, PathBuf, usize)>,
    dialect: Dialect,
    /// The number of `\if` blocks around the statement that is being read.
    open_conditions: usize,
}

/// Returns the bytes for which a part of [`Schema::text`] stands.
pub(crate) fn raw_bytes(text: &str) -> Vec<u8> {
    text.chars().map(|byte| byte as u8).collect()
}

fn decode(path: &Path) -> Result<String> {
    let name = path.display();
    let mut bytes = fs::read(path).context(format!("read {name}"))?;
    // The decoder of gzip and UTF-16 limits the length of a line, which plain text need not keep to.
    if !bytes.iter().take(2).all(|byte| matches!(byte, 1..0x80)) {
        let stored = std::mem::take(&mut bytes);
        let decoded = Source::bytes("", &stored[..]).text().and_then(|mut text| text.read_to_end(&mut bytes));
        decoded.context(format!("read {name}"))?;
    }
    if bytes.starts_with(b"PGDMP") || bytes.starts_with(b"toc.dat\0") {
        return Err(Error::Unsupported(format!(
            "{name}: this is an archive of pg_dump, not SQL\nconvert it with `pg_restore --file schema.sql`"
        )));
    }
    Ok(bytes.into_iter().map(char::from).collect())
}

/// Appends the marker that ends the data of `COPY`, with the same line ends.
fn as_copy_data(rows: String) -> String {
    let end = if rows.split('\n').next().is_some_and(|line| line.ends_with('\r')) { "\r\n" } else { "\n" };
    format!("{rows}{}\\.{end}", if rows.is_empty() || rows.ends_with('\n') { "" } else { end })
}

impl Schema {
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

    fn append(&mut self, path: &Path, directory: &Path, depth: usize) -> Result<()> {
        let (text, mut copied, mut adapter) = (decode(path)?, 0, DumpAdapter::new(self.dialect));
        self.origins.push((self.text.len(), path.to_owned(), 1));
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
                    // `psql` runs in another directory, and maybe as another user.
                    Some(copy) => {
                        self.text +=
                            &format!("{} stdin{}\n{}", &copy[1], &copy[2], as_copy_data(decode(&included)?))
                    }
                    None => self.append(&included, directory, depth + 1)?,
                }
                self.origins.push((self.text.len(), included, 1));
                self.text += "\n;\n";
                self.origins.push((
                    self.text.len(),
                    path.to_owned(),
                    text[..copied].matches('\n').count() + 1,
                ));
            } else {
                self.text += &adapted;
                self.text += &"\n".repeat(statement.matches('\n').count() - adapted.matches('\n').count());
            }
        }
        self.text += &text[copied..];
        Ok(())
    }

    /// Returns the file that a command includes. One that is named by a variable is left to `psql`.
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
        let name = String::from_utf8_lossy(&raw_bytes(
            found.name("quoted").map_or_else(|| &found["name"], |name| name.as_str()),
        ))
        .into_owned();
        let places = [directory.join(&name), parent.parent().unwrap_or(directory).join(&name)];
        let path = places
            .into_iter()
            .skip(usize::from(found.name("relative").is_some()))
            .find(|path| path.is_file());
        // Only `psql` knows whether a conditional block runs.
        if path.is_none() && self.open_conditions == 0 {
            let problem =
                format!("the included file {name} does not exist\ngive its path relative to this file");
            return Err(self.error(self.text.len(), &problem));
        }
        Ok(path)
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.origins.iter().map(|(_, path, _)| path)
    }

    /// Returns each statement after its offset.
    pub(crate) fn statements(&self) -> impl Iterator<Item = (usize, &str)> {
        script(&self.text, self.dialect).into_iter().map(|span| (span.start, &self.text[span]))
    }

    /// Returns the offset that lies some lines after another.
    pub(crate) fn lines_after(&self, offset: usize, count: usize) -> usize {
        offset + self.text[offset..].split_inclusive('\n').take(count).map(str::len).sum::<usize>()
    }

    fn error(&self, offset: usize, message: &str) -> Error {
        let (start, path, line) =
            &self.origins[self.origins.partition_point(|(start, ..)| *start <= offset) - 1];
        let line = line + self.text[*start..offset].matches('\n').count();
        Error::Unsupported(format!("{}:{line}: {message}", path.display()))
    }

    /// Words a server's refusal of the SQL at an offset.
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
        let wide = Vec::from_iter("\u{feff}\r\nSELECT 'é', inner".encode_utf16().flat_map(u16::to_le_bytes));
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
