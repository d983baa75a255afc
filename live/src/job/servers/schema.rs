//! Reads the SQL files of `--schema`.

use std::fs;
use std::path::PathBuf;

use crate::process::{Context, Error, Result};

pub(crate) struct Schema {
    pub(crate) path: PathBuf,
    pub(crate) text: String,
}

impl Schema {
    pub(crate) fn read(path: PathBuf) -> Result<Schema> {
        let bytes = fs::read(&path).context(format!("read {}", path.display()))?;
        let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0')).ok_or_else(|| {
            Error::Unsupported(format!(
                "{}: this is not UTF-8 text\nsave it as plain SQL in UTF-8",
                path.display()
            ))
        })?;
        Ok(Schema { path, text: text.trim_start_matches('\u{feff}').to_owned() })
    }
}
