//! Order-preserving deduplication.

/// Returns the first occurrence of each item. Takes quadratic time, but needs neither `Hash` nor `Ord`.
pub fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}
