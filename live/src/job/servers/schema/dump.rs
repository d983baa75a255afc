//! Adapts the statements of a dump to an empty server that may be older than the original one.
//!
//! Only what concerns that original server is changed: its settings, accounts and locales, and objects that `--clean` drops.

use std::borrow::Cow;

use fencepost_logs::internal::pattern;

use crate::wire::sql::Dialect;

/// The errors of PostgreSQL for an object that does not exist.
const MISSING: &str = "undefined_object OR undefined_table OR undefined_function OR invalid_schema_name";

pub(crate) struct DumpAdapter {
    dialect: Dialect,
    /// Whether the file has created anything. Until then, it may be clearing away what an empty database lacks.
    has_created: bool,
    /// The key of `\restrict`, which an older `psql` does not know, and which is therefore enforced here.
    restriction: Option<String>,
}

impl DumpAdapter {
    pub(crate) fn new(dialect: Dialect) -> DumpAdapter {
        DumpAdapter { dialect, has_created: false, restriction: None }
    }

    /// Returns the replacement of a statement, which has no more lines than it.
    pub(crate) fn adapt<'s>(&mut self, statement: &'s str) -> Result<Cow<'s, str>, &'static str> {
        if self.dialect == Dialect::Mysql {
            return Ok(for_mysql(statement));
        }
        match (statement.trim_end().split_once(' '), &self.restriction) {
            (Some(("\\restrict", key)), None) => self.restriction = Some(key.to_owned()),
            (Some(("\\unrestrict", key)), own) if own.as_ref().is_none_or(|own| own == key) => {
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

    fn for_postgres<'s>(&mut self, statement: &'s str) -> Cow<'s, str> {
        self.has_created |= pattern!(r"(?i)^create\s").is_match(statement);
        // The audit needs these databases and this role as they are.
        let own = pattern!(
            r#"(?i)^(?:(?:create|drop) database (?:if exists )?"?(?:postgres|fencepost)|(?:alter|drop) role (?:if exists )?"?postgres)"?(?:$| with\s)"#
        );
        let tolerated = if own.is_match(statement) {
            return "".into();
        } else if let Some(found) = pattern!(r"(?i)^drop\s+database\s+(?:if\s+exists\s+)?").find(statement) {
            return format!("DROP DATABASE IF EXISTS {}", &statement[found.end()..]).into();
        } else if pattern!(r"(?i)^create\s+database\s").is_match(statement) {
            return pattern!(r"(?i)\s(?:\w*locale|locale_provider|lc_collate|lc_ctype|icu_rules|tablespace)[\s=]+(?:'[^']*'|\w+)").replace_all(statement, "");
        } else if pattern!(r"^(?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) ").is_match(statement) {
            // This privilege is new in version 17.
            return statement.replace(",MAINTAIN", "").into();
        } else if pattern!(r"(?i)[:\\]|\sconcurrently\s").is_match(statement) {
            // Neither these nor the variables of `psql` work in a block.
            return statement.into();
        } else if pattern!(r"(?i)^set\s+default_tablespace\s").is_match(statement) {
            "invalid_parameter_value"
        } else if pattern!(r"(?i)^set\s+\w+\s*=").is_match(statement) {
            "undefined_object"
        } else if pattern!(r#"(?i)^create\s+(?:role\s|user\s|schema\s+"?public"?$)"#).is_match(statement) {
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

fn for_mysql(statement: &str) -> Cow<'_, str> {
    if pattern!(r"(?i)^set\s+@@global\.gtid_purged").is_match(statement) {
        "".into()
    } else if pattern!(r"(?i)^(?:/\*![0-9]+ )?create[\s*]").is_match(statement) {
        // A view or trigger fails on each use if its definer does not exist.
        pattern!(r#"(?i)\sdefiner\s*=\s*(?:`[^`]*`|'[^']*'|"[^"]*"|\w+)@(?:`[^`]*`|'[^']*'|"[^"]*"|[\w.%]+)"#)
            .replace(statement, "")
    } else if pattern!(r"(?i)^(?:/\*![0-9]+ )?set\s+sql_mode").is_match(statement) {
        // MySQL 5.7 and MariaDB store this mode with each trigger.
        pattern!("NO_AUTO_CREATE_USER,?").replace(statement, "")
    } else {
        statement.into()
    }
}
