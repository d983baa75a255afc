//! Adapts the statements of a dump to an empty server that may be older than the original one.
//!
//! `schema` passes each statement of a file through here, so that the plain output of `pg_dump` or
//! `mysqldump` loads. Only what concerns the original server is changed: its settings, accounts, locales,
//! tablespaces and statistics, and the objects that `--clean` drops. Any other error must still reach the
//! user.
//!
//! ```text
//! CREATE DATABASE app LOCALE = 'de_DE'   CREATE DATABASE app
//! SET transaction_timeout = 0            runs only if the server knows the setting
//! CREATE DEFINER=`app`@`%` VIEW …        CREATE VIEW …
//! COLLATE=utf8mb4_uca1400_ai_ci          COLLATE=utf8mb4_0900_ai_ci
//! ```

use std::borrow::Cow;

use fencepost_input::pattern::pattern;
use fencepost_servers::wire::sql::Dialect;
use regex::Captures;

/// The errors of PostgreSQL for an object that does not exist.
const MISSING: &str = "undefined_object OR undefined_table OR undefined_function OR invalid_schema_name";

/// The state of the adaptation of one file.
pub(crate) struct DumpAdapter {
    dialect: Dialect,
    /// Whether the file has created a database or anything in one. Until then, a `DROP` is taken for the work
    /// of `--clean`, which fails in an empty database.
    has_created: bool,
    /// The key of the `\restrict` that is in force, which forbids backslash commands until `\unrestrict`. An
    /// older `psql` does not know these two, so they are removed and enforced here.
    restriction: Option<String>,
}

impl DumpAdapter {
    pub(crate) fn new(dialect: Dialect) -> DumpAdapter {
        DumpAdapter { dialect, has_created: false, restriction: None }
    }

    /// Returns the replacement of a statement, or an error for a command that `\restrict` forbids. The
    /// replacement never has more lines than the statement, so the caller can preserve line numbers.
    pub(crate) fn adapt<'s>(&mut self, statement: &'s str) -> Result<Cow<'s, str>, &'static str> {
        if self.dialect == Dialect::Mysql {
            return Ok(match statement.contains("_uca1400_") {
                true => with_mysql_collations(&for_mysql(statement)).into_owned().into(),
                false => for_mysql(statement),
            });
        }
        match (statement.trim_end().split_once(' '), &self.restriction) {
            (Some(("\\restrict", key)), None) => self.restriction = Some(key.to_owned()),
            (Some(("\\unrestrict", key)), restriction)
                if restriction.as_ref().is_none_or(|expected| expected == key) =>
            {
                self.restriction = None
            }
            (_, Some(_)) if statement.starts_with('\\') => {
                return Err(
                    "this command is not allowed after \\restrict\nmove it below the line with \\unrestrict",
                );
            }
            _ => return Ok(self.for_postgres(statement)),
        }
        Ok("".into())
    }

    /// Removes or rewrites a statement, or wraps it in a block that ignores the errors that it may rightly
    /// cause.
    fn for_postgres<'s>(&mut self, statement: &'s str) -> Cow<'s, str> {
        self.has_created |= pattern!(r"(?i)^create\s").is_match(statement)
            && !pattern!(r"(?i)^create\s+(?:role|user|tablespace)\s").is_match(statement);
        // The audit needs these databases and this role as they are.
        let changes_audit_object = pattern!(
            r#"(?i)^(?:(?:create|drop) database (?:if exists )?"?(?:postgres|fencepost)|(?:alter|drop) role (?:if exists )?"?postgres)"?(?:$| with\s)"#
        );
        // These need the directories, locales, libraries, settings or planner of the original server.
        let needs_original_server = pattern!(
            r#"(?isx)^(?:
                (?:create|alter|drop|comment\s+on)\s+tablespace\s
                | (?:grant|revoke)\s[\w\s,]*\son\s+(?:tablespace|parameter)\s+[\w".]+\s+(?:to|from)\s
                | security\s+label\s+for\s+\S+\s+on\s+role\s
                | alter\s+(?:role|user|database)\s[^']*\sset\s+"?lc_
                | select\s+\*\s+from\s+pg_catalog\.pg_restore_\w+_stats\(
            )"#
        );
        let assignment =
            pattern!(r#"(?i)^(?:alter\s+(?:role|user|database)\s[^']*\s)?set\s+"?(\w+)"?\s*(?:=|\sto\s)"#);
        // Each branch either returns, or names the errors to ignore.
        let tolerated = if changes_audit_object.is_match(statement)
            || needs_original_server.is_match(statement)
        {
            return "".into();
        } else if let Some(found) = pattern!(r"(?i)^drop\s+database\s+(?:if\s+exists\s+)?").find(statement) {
            // This cannot run in a block.
            return format!("DROP DATABASE IF EXISTS {}", &statement[found.end()..]).into();
        } else if pattern!(r"(?i)^create\s+database\s").is_match(statement) {
            // This machine may lack the original locale and tablespace.
            return pattern!(r"(?i)\s(?:\w*locale|locale_provider|lc_collate|lc_ctype|icu_rules|tablespace)[\s=]+(?:'[^']*'|\w+)").replace_all(statement, "");
        } else if let Some(found) = pattern!(
            r#"^(GRANT ("[^"]*"|[^\s:]+) TO (?:"[^"]*"|[^\s:,]+))(?: WITH [A-Z, ]+?)?(?: GRANTED BY .*)?$"#
        )
        .captures(statement)
        {
            // The options of a membership are new in version 16, and its grantor may have no such right here.
            // A predefined role that this server lacks cannot be created.
            return match found[2].trim_start_matches('"').starts_with("pg_") {
                true => tolerating("undefined_object", &found[1]),
                false => found[1].to_owned().into(),
            };
        } else if pattern!(r"^(?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) ").is_match(statement) {
            // Servers before version 17 do not know this privilege.
            return match pattern!(r"(?:GRANT|REVOKE) MAINTAIN ON ").is_match(statement) {
                true => "".into(),
                false => pattern!(r",MAINTAIN\b|\bMAINTAIN,").replace(statement, ""),
            };
        } else if pattern!(r"(?i)^(?:[^']|'[^']*')*?(?:[:\\]|\sconcurrently\s)").is_match(statement) {
            // The variables and commands of `psql`, and `CONCURRENTLY`, do not work in a block.
            return statement.into();
        } else if pattern!(r"(?i)^set\s+default_tablespace\s").is_match(statement) {
            // The tablespace may not exist here.
            "invalid_parameter_value"
        } else if let Some(found) = assignment.captures(statement) {
            // An older server may lack the setting. Catching that error would also hide a missing role.
            let is_known = format!("pg_catalog.current_setting('{}', true) IS NOT NULL", &found[1]);
            return format!("DO $fencepost$ BEGIN IF {is_known} THEN {statement}; END IF; END $fencepost$")
                .into();
        } else if pattern!(r#"(?i)^create\s+(?:role\s|user\s|schema\s+"?public"?$)"#).is_match(statement) {
            // Roles survive when the databases are recreated, and every new database has `public`.
            "duplicate_object OR duplicate_schema"
        } else if !self.has_created && pattern!(r"(?i)^drop\s|^alter\s.*\sdrop\s").is_match(statement) {
            MISSING
        } else {
            return statement.into();
        };
        tolerating(tolerated, statement)
    }
}

/// Wraps a statement of PostgreSQL in a block that ignores some errors.
fn tolerating(errors: &str, statement: &str) -> Cow<'static, str> {
    format!("DO $fencepost$ BEGIN {statement}; EXCEPTION WHEN {errors} THEN NULL; END $fencepost$").into()
}

/// Replaces MariaDB's Unicode 14 collations by those of MySQL that treat case and accents alike. One that has
/// no such counterpart stays, and is refused, because another would change which keys are duplicates.
fn with_mysql_collations(statement: &str) -> Cow<'_, str> {
    // Strings and quoted names are matched only to be skipped.
    let collation = pattern!(
        r#"(?isx) '(?:[^'\\]|\\.)*' | "(?:[^"\\]|\\.)*" | `[^`]*`
            | (?<clause>collat\w+[\s=]+) '? (?<charset>[a-z0-9]+) _uca1400 (?:_nopad)? _(?<sensitivity>a[is]_c[is]) '?"#
    );
    collation.replace_all(statement, |found: &Captures<'_>| {
        let group = |name| found.name(name).map_or("", |part| part.as_str());
        match (group("charset"), group("sensitivity")) {
            ("utf8mb4", kept @ ("ai_ci" | "as_ci" | "as_cs")) => {
                format!("{}utf8mb4_0900_{kept}", group("clause"))
            }
            (charset, "ai_ci") => format!("{}{charset}_unicode_520_ci", group("clause")),
            _ => found[0].to_owned(),
        }
    })
}

/// Removes the parts of a statement that only the original server accepts. The patterns allow for the version
/// comments of `mysqldump`, such as `/*!50003 CREATE*/`.
fn for_mysql(statement: &str) -> Cow<'_, str> {
    if pattern!(r"(?i)^set\s+@@global\.gtid_purged").is_match(statement) {
        // This is the original server's replication state.
        "".into()
    } else if pattern!(r"(?i)^(?:/\*![0-9]+ )?create[\s*]").is_match(statement) {
        // A view or trigger fails on each use if its definer does not exist.
        pattern!(r#"(?i)\sdefiner\s*=\s*(?:`[^`]*`|'[^']*'|"[^"]*"|\w+)@(?:`[^`]*`|'[^']*'|"[^"]*"|[\w.%]+)"#)
            .replace(statement, "")
    } else if pattern!(r"(?i)^(?:/\*![0-9]+ )?set\s+sql_mode").is_match(statement) {
        // MySQL 5.7 and MariaDB store this mode with each trigger, and MySQL 8 rejects it.
        pattern!("NO_AUTO_CREATE_USER,?").replace(statement, "")
    } else {
        statement.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn adapted(dialect: Dialect, statement: &str) -> String {
        DumpAdapter::new(dialect).adapt(statement).unwrap().into_owned()
    }

    #[test]
    fn a_collation_of_mariadb_is_replaced_only_by_an_equivalent_and_never_in_data() {
        for (statement, expected) in [
            ("CREATE TABLE t (a text) COLLATE=utf8mb4_uca1400_ai_ci", "COLLATE=utf8mb4_0900_ai_ci"),
            ("ALTER DATABASE d COLLATE 'utf8mb4_uca1400_nopad_as_cs'", "COLLATE utf8mb4_0900_as_cs"),
            ("/*!50003 SET collation_connection = utf8mb3_uca1400_ai_ci */", "= utf8mb3_unicode_520_ci */"),
            ("CREATE TABLE t (a text) COLLATE=utf8mb4_uca1400_ai_cs", "uca1400_ai_cs"),
            (r"INSERT INTO t VALUES ('\' COLLATE utf8mb4_uca1400_ai_ci')", "uca1400_ai_ci')"),
        ] {
            let adapted = adapted(Dialect::Mysql, statement);
            assert!(adapted.ends_with(expected), "{adapted}");
        }
    }

    #[test]
    fn a_grant_keeps_what_an_older_server_knows() {
        for (statement, expected) in [
            ("GRANT a TO \"b c\" WITH ADMIN OPTION, INHERIT TRUE GRANTED BY d", "GRANT a TO \"b c\""),
            ("GRANT MAINTAIN,UPDATE ON TABLE t TO a", "GRANT UPDATE ON TABLE t TO a"),
            ("GRANT MAINTAIN ON TABLE t TO a", ""),
            ("GRANT SET ON PARAMETER transaction_timeout TO a", ""),
            ("GRANT SELECT ON parameter TO a", "GRANT SELECT ON parameter TO a"),
            ("GRANT a TO :member", "GRANT a TO :member"),
            ("ALTER ROLE a SET search_path TO :'path'", "ALTER ROLE a SET search_path TO :'path'"),
        ] {
            assert_eq!(adapted(Dialect::Postgres, statement), expected);
        }
    }
}
