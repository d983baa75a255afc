//! Reads the names and the values of a query's result.

use std::collections::HashMap;

use super::decoder::{as_text, binary_value};
use super::message::Fields;
use crate::wire::returned::{Returned, UNREAD};

/// A column's name, and its identifier in `pg_type`.
type Column = (String, i32);

/// The result that is arriving on a connection, and what is needed to read it.
#[derive(Default)]
pub(super) struct ResultReader {
    /// The columns of each prepared statement, by its name. Some drivers ask for them only once.
    descriptions: HashMap<String, Vec<Column>>,
    /// The name of the statement that the client has used last.
    statement: String,
    /// The formats in which it has asked for the columns, where 1 is binary. A single one applies to all.
    formats: Vec<usize>,
    current: Returned,
}

impl ResultReader {
    /// Notes that the client has defined a statement. A simple query is the one without a name.
    pub(super) fn parse(&mut self, statement: &str) {
        self.descriptions.remove(statement);
        self.bind(statement, Vec::new());
    }

    /// Notes the statement whose rows come next, and the formats of its columns.
    pub(super) fn bind(&mut self, statement: &str, formats: Vec<usize>) {
        (self.statement, self.formats) = (statement.to_owned(), formats);
    }

    pub(super) fn statement(&self) -> &str {
        &self.statement
    }

    /// Takes the body of a `RowDescription`.
    pub(super) fn describe(&mut self, mut fields: Fields) {
        let count = fields.count().unwrap_or_default();
        let mut column = || {
            let name = fields.string()?;
            // The table and the column's number precede the type. Its size, modifier and format follow.
            let (_, type_id, _) = (fields.bytes(6)?, fields.i32()?, fields.bytes(8)?);
            Some((name, type_id))
        };
        self.descriptions.insert(self.statement.clone(), (0..count).map_while(|_| column()).collect());
    }

    /// Takes the body of a `DataRow`.
    pub(super) fn add_row(&mut self, mut fields: Fields) {
        let ResultReader { descriptions, statement, formats, current } = self;
        let text = |(index, value): (usize, Option<&[u8]>)| {
            let Some(value) = value else { return "NULL".to_owned() };
            if formats.get(index).or(formats.first()) != Some(&1) {
                return String::from_utf8_lossy(value).into_owned();
            }
            let column = descriptions.get(statement).and_then(|columns| columns.get(index));
            let decoded = column.and_then(|(_, type_id)| binary_value(value, *type_id));
            decoded.unwrap_or_else(|| as_text(value).unwrap_or(UNREAD).to_owned())
        };
        current.add(|| fields.values().unwrap_or_default().into_iter().enumerate().map(text).collect());
    }

    /// Returns the result of a statement that has ended.
    pub(super) fn finish(&mut self) -> Returned {
        let mut returned = std::mem::take(&mut self.current);
        // In a pipeline, the description can be that of a later statement.
        let fits = |columns: &&Vec<Column>| returned.rows.iter().all(|row| row.len() == columns.len());
        let columns = self.descriptions.get(&self.statement).filter(fits);
        returned.columns = columns.into_iter().flatten().map(|(name, _)| name.clone()).collect();
        returned
    }
}
