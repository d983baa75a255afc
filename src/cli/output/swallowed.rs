//! Recognises an input that an output flag has taken for its value.
//!
//! `--json` is a switch in many tools. In `check --json logs/*.log`, it takes the first log as the file to write, which
//! would destroy that log and judge only the others. An existing file is therefore not replaced if it is named like an
//! input, unless it holds the kind of document that the flag writes.

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::Flag;

/// Returns `true` if `file` exists, and is more likely one more of the `inputs` than an earlier output of `flag`.
/// All paths are canonical.
pub(super) fn is_swallowed_input(flag: Flag, file: &Path, inputs: &[PathBuf]) -> bool {
    inputs.iter().any(|input| is_named_like(file, input)) && has_foreign_content(flag, file)
}

/// Returns `true` if a pattern such as `*.log`, `app.log*` or `logs/*` could have matched both files.
fn is_named_like(file: &Path, input: &Path) -> bool {
    let has_same_extension = file.extension() == input.extension();
    let is_prefix = input.as_os_str().as_encoded_bytes().starts_with(file.as_os_str().as_encoded_bytes());
    is_prefix || has_same_extension && (file.extension().is_some() || file.parent() == input.parent())
}

/// Returns `true` if `file` has content that `flag` cannot have written.
fn has_foreign_content(flag: Flag, file: &Path) -> bool {
    let Ok(mut opened) = File::open(file) else { return false };
    let mut first = [0];
    if opened.read_exact(&mut first).is_err() {
        return false;
    }
    match flag {
        Flag::Json => !is_json_document(first.chain(opened)),
        Flag::Junit | Flag::Output | Flag::Report => first != *b"<",
        // A TOML file can begin with `#` too.
        Flag::Markdown => first != *b"#" || file.extension().is_some_and(|extension| extension == "toml"),
        // It writes only `.jsonl` and `.edn` histories, and an earlier one cannot be told from an input.
        Flag::Export => false,
        // The commands with these flags read one input, so they fail without it before they write anything.
        Flag::Csv | Flag::Perfetto | Flag::Svg | Flag::Trace | Flag::Save => false,
    }
}

/// Returns `true` for a single JSON object with one of Fencepost's schemas. A history has more than one object.
fn is_json_document(content: impl Read) -> bool {
    #[derive(Deserialize)]
    struct Document {
        schema: String,
    }

    let document = serde_json::from_reader::<_, Document>(BufReader::new(content));
    document.is_ok_and(|document| document.schema.starts_with("fencepost."))
}
