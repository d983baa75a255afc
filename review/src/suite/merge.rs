//! Joins the JSON results of a suite's shards.

use fencepost_models::catalogue;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::output::build::Build;
use serde_json::value::RawValue;
use thiserror::Error;

use super::document::{Fields, SHARD_SCHEMAS, ShardDocument};
use crate::shard::{ShardError, one_of_each};

/// The results of a whole suite.
#[derive(Debug)]
pub struct Merged {
    /// The document that an unsharded run writes.
    pub json: String,
    /// The number of scenarios that passed.
    pub passed: usize,
    /// The other scenario files, sorted.
    pub not_passed: Vec<String>,
    /// The exit status of an unsharded run.
    pub exit: Exit,
    /// The files among the `passed` that reproduce a failure, sorted.
    pub reproduced: Vec<String>,
    /// Whether the shards ran custom locks whose code may differ from that in this program.
    pub is_from_other_build: bool,
}

/// The reason why results cannot be merged.
#[derive(Debug, Error)]
pub enum MergeError {
    /// A file is not the result of a shard, for the given reason.
    #[error("{0}: {1}\nexpected the output of `fencepost suite --shard K/N --json FILE`")]
    Invalid(String, String),
    /// Two files differ in the named setting.
    #[error("{0} and {1} differ in {2}\nrun every shard with the same build, files and flags")]
    Mixed(String, String, &'static str),
    /// The only result of a shard is partial.
    #[error("{0}: this shard was interrupted\nrun it again, then merge")]
    Interrupted(String),
    /// The set of shards is incomplete.
    #[error(transparent)]
    Shards(#[from] ShardError),
    /// Two files may come from different code, for the given reason.
    #[error("{0} and {1} come from different builds: {2}\nrun every shard with the same executable")]
    Builds(String, String, &'static str),
}

/// A parsed result file. Its scenarios stay text, so that merging preserves every byte.
struct Stored<'a> {
    name: &'a str,
    shard: ShardDocument,
    fields: Fields<&'a RawValue>,
    exit: Exit,
}

impl<'a> Stored<'a> {
    fn parse(name: &'a str, text: &'a str) -> Result<Stored<'a>, MergeError> {
        let invalid = |cause: &str| MergeError::Invalid(name.to_owned(), cause.to_owned());
        let mut fields: Fields<&RawValue> =
            serde_json::from_str(text).map_err(|error| invalid(&error.to_string()))?;
        let shard = fields.shard.take().filter(|_| SHARD_SCHEMAS.contains(&&*fields.schema));
        let shard = shard.ok_or_else(|| invalid("this is not a shard of a suite"))?;
        let exit = Exit::from_code(fields.exit_code).ok_or_else(|| invalid("unknown `exit_code`"))?;
        if [&shard.scenarios, &shard.designs, &shard.errors].map(Vec::len)
            != [fields.scenarios.len(), fields.designs.len(), fields.errors.len()]
        {
            return Err(invalid("`shard` does not match `scenarios`, `designs` and `errors`"));
        }
        Ok(Stored { name, shard, fields, exit })
    }

    fn ensure_compatible(&self, other: &Stored) -> Result<(), MergeError> {
        let differences = [
            (
                "version",
                (&self.fields.version, &self.fields.schema) != (&other.fields.version, &other.fields.schema),
            ),
            ("model revision", self.shard.model_revision != other.shard.model_revision),
            ("engine", self.fields.engine != other.fields.engine),
            ("--seeds", self.fields.seeds != other.fields.seeds),
            ("their scenario files", self.shard.inputs != other.shard.inputs),
        ];
        let (name, other_name) = (self.name.to_owned(), other.name.to_owned());
        match (
            differences.into_iter().find(|(_, differs)| *differs),
            self.shard.build.conflict(&other.shard.build),
        ) {
            (Some((setting, _)), _) => Err(MergeError::Mixed(name, other_name, setting)),
            (None, Some(why)) => Err(MergeError::Builds(name, other_name, why)),
            (None, None) => Ok(()),
        }
    }
}

/// Merges result files, given as pairs of name and text in any order. A shard may be repeated.
///
/// # Errors
/// Fails unless the files include a finished result for every shard of one suite.
pub fn merge(files: &[(String, String)]) -> Result<Merged, MergeError> {
    let mut all =
        files.iter().map(|(name, text)| Stored::parse(name, text)).collect::<Result<Vec<_>, _>>()?;
    all.windows(2).try_for_each(|pair| pair[0].ensure_compatible(&pair[1]))?;
    // Of a repeated shard, `one_of_each` keeps the first result, so the finished ones come first.
    all.sort_by_key(|stored| stored.fields.interrupted);
    let mut all = one_of_each(all, |stored| stored.shard.part)?;
    if let Some(partial) = all.iter().find(|stored| stored.fields.interrupted) {
        return Err(MergeError::Interrupted(partial.name.to_owned()));
    }
    let mut not_passed: Vec<String> = all.iter().flat_map(|stored| stored.shard.not_passed.clone()).collect();
    not_passed.sort();
    let mut reproduced: Vec<String> =
        all.iter().flat_map(|stored| stored.fields.reproduced.clone()).collect();
    reproduced.sort();
    let build = &all[0].shard.build;
    let is_from_other_build = !build.is_absent() && build.conflict(&Build::of(catalogue::locks())).is_some();
    let exit = all.iter().fold(Exit::AsExpected, |exit, stored| exit.and(stored.exit));
    let scenarios = in_order(
        all.iter_mut()
            .flat_map(|stored| stored.shard.scenarios.drain(..).zip(stored.fields.scenarios.drain(..))),
    );
    let designs = in_order(
        all.iter_mut().flat_map(|stored| stored.shard.designs.drain(..).zip(stored.fields.designs.drain(..))),
    );
    let errors = in_order(
        all.iter_mut().flat_map(|stored| stored.shard.errors.drain(..).zip(stored.fields.errors.drain(..))),
    );
    let total = |count: fn(&Fields<&RawValue>) -> usize| {
        all.iter().map(|stored| count(&stored.fields)).fold(0, usize::saturating_add)
    };
    let fields = Fields {
        scenarios,
        designs,
        errors,
        passed: total(|fields| fields.passed),
        reproduced: reproduced.clone(),
        failed: total(|fields| fields.failed),
        inconclusive: total(|fields| fields.inconclusive),
        not_judged: total(|fields| fields.not_judged),
        exit_code: exit.code(),
        ..all.swap_remove(0).fields
    };
    Ok(Merged {
        json: fields.text(),
        passed: fields.passed,
        not_passed,
        exit,
        reproduced,
        is_from_other_build,
    })
}

/// Sorts items by their positions in the whole suite.
fn in_order<T>(positioned: impl Iterator<Item = (u64, T)>) -> Vec<T> {
    let mut items: Vec<_> = positioned.collect();
    items.sort_by_key(|(position, _)| *position);
    items.into_iter().map(|(_, item)| item).collect()
}
