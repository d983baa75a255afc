//! Adapts the statements of a dump to an empty server that may be older than the original one.
//!
//! `schema` passes each statement of a file through here, so that the plain output of `pg_dump` or
//! `mysqldump` loads. Only what concerns the original server is changed: its settings, accounts and locales,
//! and the objects that `--clean` drops. Any other error must still reach the user.
//!
//! ```text
//! CREATE DATABASE app LOCALE = 'de_DE'   CREATE DATABASE app
//! SET transaction_timeout = 0            runs in a block that ignores an unknown setting
//! CREATE DEFINER=`app`@`%` VIEW …        CREATE VIEW …
//! ```

use std::borrow::Cow;

use fencepost_logs::internal::pattern;

use crate::wire::sql::Dialect;

/// The errors of PostgreSQL for an object that does not exist.
const MISSING: &str = "undefined_object OR undefined_table OR undefined_function OR invalid_schema_name";

/// The state of the adaptation of one file.
pub(crate) struct DumpAdapter {
    dialect: Dialect,
    /// Whether the file has created anything. Until then, a `DROP` is taken for the work of `--clean`, which
    /// fails in an empty database.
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
            return Ok(for_mysql(statement));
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
        self.has_created |= pattern!(r"(?i)^create\s").is_match(statement);
        // The audit needs these databases and this role as they are.
        let changes_audit_object = pattern!(
            r#"(?i)^(?:(?:create|drop) database (?:if exists )?"?(?:postgres|fencepost)|(?:alter|drop) role (?:if exists )?"?postgres)"?(?:$| with\s)"#
        );
        // Each branch either returns, or names the errors to ignore.
        let tolerated = if changes_audit_object.is_match(statement) {
            return "".into();
        } else if let Some(found) = pattern!(r"(?i)^drop\s+database\s+(?:if\s+exists\s+)?").find(statement) {
            // This cannot run in a block.
            return format!("DROP DATABASE IF EXISTS {}", &statement[found.end()..]).into();
        } else if pattern!(r"(?i)^create\s+database\s").is_match(statement) {
            // This machine may lack the original locale and tablespace.
            return pattern!(r"(?i)\s(?:\w*locale|locale_provider|lc_collate|lc_ctype|icu_rules|tablespace)[\s=]+(?:'[^']*'|\w+)").replace_all(statement, "");
        } else if pattern!(r"^(?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) ").is_match(statement) {
            // Servers before version 17 do not know this privilege.
            return statement.replace(",MAINTAIN", "").into();
        } else if pattern!(r"(?i)[:\\]|\sconcurrently\s").is_match(statement) {
            // The variables and commands of `psql`, and `CONCURRENTLY`, do not work in a block.
            return statement.into();
        } else if pattern!(r"(?i)^set\s+default_tablespace\s").is_match(statement) {
            // The tablespace may not exist here.
            "invalid_parameter_value"
        } else if pattern!(r"(?i)^set\s+\w+\s*=").is_match(statement) {
            // An older server may lack the setting.
            "undefined_object"
        } else if pattern!(r#"(?i)^create\s+(?:role\s|user\s|schema\s+"?public"?$)"#).is_match(statement) {
            // Roles survive when the databases are recreated, and every new database has `public`.
            "duplicate_object OR duplicate_schema"
        } else if !self.has_created && pattern!(r"(?i)^drop\s|^alter\s.*\sdrop\s").is_match(statement) {
            MISSING
        } else {
            return statement.into();
        };
        format!("DO $fencepost$ BEGIN {statement}; EXCEPTION WHEN {tolerated} THEN NULL; END $fencepost$")
            .into()
    }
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
