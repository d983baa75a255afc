//! Splits numbered work among independent processes, and checks that their results are complete.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The `K`th of `N` parts of a batch, counted from 1. It is written `K/N`, also in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Shard {
    number: u32,
    count: u32,
}

/// An invalid shard or set of shards.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ShardError {
    /// The text is not `K/N`.
    #[error("expected K/N with K from 1 to N, such as 2/8")]
    Syntax,
    /// The set is empty.
    #[error("there are no results to merge")]
    Empty,
    /// Two shards divide the work differently.
    #[error("shards {0} and {1} divide the work differently\nrun every shard with the same N")]
    Mixed(Shard, Shard),
    /// The listed shards are absent.
    #[error("missing shard {0}\nrun each missing shard, then merge again")]
    Missing(String),
}

impl Shard {
    /// The only shard of an undivided batch.
    pub const WHOLE: Shard = Shard { number: 1, count: 1 };

    /// Returns `true` if the item with this 0-based index belongs to the shard.
    pub fn contains(self, index: u64) -> bool {
        self.next_from(index) == index
    }

    /// Returns the shard's first item at or after `index`.
    pub(crate) fn next_from(self, index: u64) -> u64 {
        let (own, count) = (u64::from(self.number - 1), u64::from(self.count));
        index.saturating_add((own + count - index % count) % count)
    }
}

/// Returns one result per shard, in shard order. Of a repeated shard, the first result is kept.
///
/// # Errors
/// Fails unless the results cover every shard of one division.
pub(crate) fn one_of_each<T>(mut results: Vec<T>, shard: impl Fn(&T) -> Shard) -> Result<Vec<T>, ShardError> {
    const NAMED_MAX: usize = 10;
    results.sort_by_key(&shard);
    results.dedup_by_key(|result| shard(result));
    let present: BTreeSet<Shard> = results.iter().map(&shard).collect();
    let first = *present.first().ok_or(ShardError::Empty)?;
    if let Some(other) = present.iter().find(|other| other.count != first.count) {
        return Err(ShardError::Mixed(first, *other));
    }
    let missing =
        (1..=first.count).map(|number| Shard { number, ..first }).filter(|shard| !present.contains(shard));
    let named = missing.take(NAMED_MAX).map(String::from).collect::<Vec<_>>().join(", ");
    match first.count as usize - present.len() {
        0 => Ok(results),
        1..=NAMED_MAX => Err(ShardError::Missing(named)),
        all => Err(ShardError::Missing(format!("{named} and {} more", all - NAMED_MAX))),
    }
}

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Shard, ShardError> {
        match text.split_once('/').map(|(number, count)| (number.parse(), count.parse())) {
            Some((Ok(number), Ok(count))) if (1..=count).contains(&number) => Ok(Shard { number, count }),
            _ => Err(ShardError::Syntax),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

impl TryFrom<String> for Shard {
    type Error = ShardError;

    fn try_from(text: String) -> Result<Shard, ShardError> {
        text.parse()
    }
}
