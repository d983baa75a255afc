//! Compares the links between records, which the masks hide.
//!
//! New IDs, UUIDs and hashes differ from run to run, so each is masked. That also hides which of them are
//! equal:
//!
//! ```text
//!              orders                 order_lines              after masking
//! serial run   (1, ana), (2, ben)     (1, lamp), (2, rug)      (<id>, ana), (<id>, ben), (<id>, lamp), (<id>, rug)
//! trial        (1, ana), (2, ben)     (2, lamp), (2, rug)      the same
//! ```
//!
//! So a masked value is also described by the other records that have it. The lamp's order is "that of ana"
//! in the serial run, and "that of ben" in the trial. Two runs that differ only by a renaming of such values
//! get the same descriptions.
//!
//! Small numbers are often equal by chance, so two columns count as linked only if serial runs with different
//! values have shown that.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;

use super::difference::{describe, difference_in};
use crate::record::mask::{SERIAL_ID, without_times};
use crate::record::state::{Place, Row};
use crate::result::{Difference, Harm};

/// The length from which two random values are not equal by chance. It is that of the shortest one-time
/// codes.
const DISTINCTIVE_LENGTH: usize = 4;
/// The most new records whose links are compared. The work is quadratic if they all share one value.
pub(crate) const RECORDS_MAX: usize = 2_000;

/// A record that a run has added or changed.
pub(crate) struct MaskedRow {
    pub(crate) stored: Row,
    /// The same record with its masks.
    pub(crate) masked: Row,
}

/// A column of a table or key. The column is empty for the name of a key, channel or path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    place: Place,
    column: String,
}

/// One cell, with the words that its mask hides.
struct Site<'r> {
    /// The index of its record.
    record: usize,
    row: &'r Row,
    slot: Slot,
    hidden: Vec<String>,
    is_serial: bool,
}

/// A cell as it can be recognised in another run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct MaskedCell<'r> {
    slot: Slot,
    row: &'r Row,
}

/// A cell, and the cells of other records that have its value.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Description<'r> {
    cell: MaskedCell<'r>,
    partners: Vec<MaskedCell<'r>>,
}

/// The links in which a run differs from a serial one.
#[derive(Default)]
pub(crate) struct WrongLinks {
    pub(crate) differences: Vec<Difference>,
    /// Whether each kind of link is as common as it should be, and only joins other records.
    pub(crate) is_regrouped: bool,
}

/// The pairs of slots that have shared a value in serial runs. Each pair is stored in both orders.
#[derive(Clone, Default)]
pub(crate) struct Links {
    /// The pairs that share random values.
    random: BTreeSet<[Slot; 2]>,
    /// The pairs of a serial column and one that refers to it.
    serial: BTreeSet<[Slot; 2]>,
    /// The words that a mask covers although they are the same in each run.
    constants: BTreeSet<String>,
}

/// Returns the words of a stored text that its masked form lacks, apart from times.
fn hidden_words(stored: &str, masked: &str) -> Vec<String> {
    let word = pattern!(r"[\w-]+");
    let mut hidden: Vec<String> =
        word.find_iter(&without_times(stored)).map(|found| found.as_str().to_owned()).collect();
    for visible in word.find_iter(masked) {
        if let Some(index) = hidden.iter().position(|own| own == visible.as_str()) {
            hidden.remove(index);
        }
    }
    hidden
}

fn sites_of(records: &[MaskedRow]) -> Vec<Site<'_>> {
    let mut sites = Vec::new();
    for (record, MaskedRow { stored, masked: row }) in records.iter().enumerate() {
        let cells = stored.all_cells().zip(row.all_cells());
        let texts = cells.map(|(stored, masked)| (stored.column.as_str(), &stored.value, &masked.value));
        for (column, stored, masked) in texts.chain([("", &stored.place.name, &row.place.name)]) {
            if stored != masked {
                let slot = Slot { place: row.place.clone(), column: column.to_owned() };
                let (hidden, is_serial) = (hidden_words(stored, masked), masked == SERIAL_ID);
                sites.push(Site { record, row, slot, hidden, is_serial });
            }
        }
    }
    sites
}

impl Site<'_> {
    /// Returns the ID in a cell whose mask hides nothing else. Among several numbers, any could be an amount.
    fn number(&self) -> Option<i64> {
        let [word] = &self.hidden[..] else { return None };
        word.parse().ok()
    }
}

/// Returns the numbers in each slot of which every cell hides exactly one, and whether a sequence fills that
/// slot.
fn numbers_in<'s>(sites: &'s [Site<'_>]) -> BTreeMap<&'s Slot, (BTreeSet<i64>, bool)> {
    let mut numbers = BTreeMap::<_, (BTreeSet<i64>, bool)>::new();
    for site in sites {
        numbers.entry(&site.slot).or_insert((BTreeSet::new(), site.is_serial)).0.extend(site.number());
    }
    for site in sites.iter().filter(|site| site.number().is_none()) {
        numbers.remove(&site.slot);
    }
    numbers
}

/// Returns the pairs of a serial column and a slot that refers to it, in both orders.
///
/// Such a slot has new IDs of that column, and otherwise only lower numbers, which may be IDs of prepared
/// rows.
fn references(sites: &[Site<'_>]) -> BTreeSet<[Slot; 2]> {
    let numbers = numbers_in(sites);
    let mut pairs = BTreeSet::new();
    for (target, (ids, _)) in numbers.iter().filter(|(_, (_, is_serial))| *is_serial) {
        for (source, (values, _)) in numbers.iter().filter(|(_, (_, is_serial))| !is_serial) {
            let is_id = |value: &i64| ids.contains(value) || Some(value) < ids.first();
            if !values.is_disjoint(ids) && values.iter().all(is_id) {
                pairs.extend([[*source, *target], [*target, *source]].map(|pair| pair.map(Slot::clone)));
            }
        }
    }
    pairs
}

impl Links {
    /// Learns the links from pairs of identical serial runs. In one run of each pair, every sequence must
    /// have skipped another number of values, or no column will be seen to refer to one.
    pub(crate) fn learn(pairs: &[[Vec<MaskedRow>; 2]]) -> Links {
        let mut links = Links::default();
        let pairs: Vec<_> =
            pairs.iter().map(|pair| pair.each_ref().map(|records| sites_of(records))).collect();
        for pair in &pairs {
            let [first, second]: [BTreeSet<_>; 2] =
                pair.each_ref().map(|sites| sites.iter().flat_map(|site| &site.hidden).collect());
            links.constants.extend(first.intersection(&second).map(|word| (*word).clone()));
        }
        for pair in &pairs {
            let [first, second] = pair.each_ref().map(|sites| references(sites));
            let [first_numbers, second_numbers] = pair.each_ref().map(|sites| numbers_in(sites));
            let has_moved = |slot: &Slot| first_numbers.get(slot) != second_numbers.get(slot);
            links
                .serial
                .extend(first.intersection(&second).filter(|slots| slots.iter().all(has_moved)).cloned());

            let [first, second]: [BTreeSet<_>; 2] = pair.each_ref().map(|sites| {
                let shared = links.sharing(sites).into_iter().filter(|(_, _, is_random)| *is_random);
                shared.map(|(own, other, _)| [own, other].map(|index| sites[index].slot.clone())).collect()
            });
            links.random.extend(first.intersection(&second).cloned());
        }
        links
    }

    /// Returns the indices of each two cells of different records that have a value in common, and whether
    /// that is a random value rather than an ID.
    fn sharing(&self, sites: &[Site<'_>]) -> BTreeSet<(usize, usize, bool)> {
        let mut holders = BTreeMap::<(&String, bool), Vec<usize>>::new();
        for (index, site) in sites.iter().enumerate() {
            for word in &site.hidden {
                // Different sequences yield the same numbers, however long those are.
                if word.len() >= DISTINCTIVE_LENGTH && !site.is_serial && !self.constants.contains(word) {
                    holders.entry((word, true)).or_default().push(index);
                }
                if site.number().is_some() {
                    holders.entry((word, false)).or_default().push(index);
                }
            }
        }

        let mut shared = BTreeSet::new();
        for ((_, is_random), indices) in holders {
            for &own in &indices {
                let others = indices.iter().filter(|other| sites[**other].record != sites[own].record);
                shared.extend(others.map(|other| (own, *other, is_random)));
            }
        }
        shared
    }

    /// Describes each cell of a linked slot, in a fixed order.
    fn describe<'r>(&self, records: &'r [MaskedRow], within_slots: bool) -> Vec<Description<'r>> {
        let sites = sites_of(records);
        let mut partners = vec![BTreeSet::new(); sites.len()];
        for (own, other, is_random) in self.sharing(&sites) {
            let slots = [own, other].map(|index| sites[index].slot.clone());
            let known = if is_random { &self.random } else { &self.serial };
            if known.contains(&slots) && (within_slots || slots[0] != slots[1]) {
                partners[own].insert(other);
            }
        }

        let linked: BTreeSet<&Slot> = self.random.iter().chain(&self.serial).flatten().collect();
        let cell = |index: usize| MaskedCell { slot: sites[index].slot.clone(), row: sites[index].row };
        let mut descriptions = Vec::new();
        for index in (0..sites.len()).filter(|index| linked.contains(&sites[*index].slot)) {
            let mut partners: Vec<_> = partners[index].iter().copied().map(cell).collect();
            partners.sort();
            descriptions.push(Description { cell: cell(index), partners });
        }
        descriptions.sort();
        descriptions
    }

    /// Returns the links in which two runs differ. Their masked data must be equal.
    ///
    /// A value that only one column has, such as the name of a worker, rightly depends on the interleaving.
    /// It is therefore compared only `within_slots`.
    pub(crate) fn compare(
        &self,
        actual: &[MaskedRow],
        expected: &[MaskedRow],
        within_slots: bool,
    ) -> WrongLinks {
        if self.random.is_empty() && self.serial.is_empty() {
            return WrongLinks::default();
        }
        let [mut actual, mut expected] =
            [actual, expected].map(|records| self.describe(records, within_slots));
        actual.retain(|own| expected.binary_search(own).map(|index| expected.remove(index)).is_err());

        let [actual_shapes, expected_shapes] = [&actual, &expected].map(|descriptions| {
            let mut shapes: Vec<_> = descriptions.iter().map(Description::shape).collect();
            shapes.sort();
            shapes
        });
        let is_regrouped = actual_shapes == expected_shapes;

        // A wrong link shows at both of its ends. The record that refers to another explains it best.
        actual.sort_by_key(|own| {
            (own.cell.row.value(&own.cell.slot.column) == Some(SERIAL_ID), own.partners.len())
        });
        let mut differences = Vec::new();
        for own in &actual {
            let Some(index) = expected.iter().position(|other| other.cell == own.cell) else { continue };
            let MaskedCell { slot, row } = &own.cell;
            differences.push(Difference {
                is_link: true,
                row: if slot.place.server.is_database() { describe(row.all_cells()) } else { String::new() },
                ..difference_in(
                    row,
                    &slot.column,
                    [own.text(), expected.remove(index).text()],
                    Harm::Different,
                )
            });
        }
        differences.dedup();
        WrongLinks { differences, is_regrouped }
    }

    /// Stops comparing the links of a place, because they differ between identical serial runs.
    pub(crate) fn forget(&mut self, place: &str) {
        for pairs in [&mut self.random, &mut self.serial] {
            pairs.retain(|slots| slots.iter().all(|slot| slot.place.name != place));
        }
    }
}

impl Description<'_> {
    /// Returns its slot and those of its partners, without the records.
    fn shape(&self) -> Vec<&Slot> {
        [&self.cell].into_iter().chain(&self.partners).map(|cell| &cell.slot).collect()
    }

    /// Returns a phrase such as "linked to orders.id (customer = ben)".
    fn text(&self) -> String {
        let Some(MaskedCell { slot, row }) = self.partners.first() else {
            return "linked to no other new record".to_owned();
        };
        let name =
            if slot.place.server.is_database() { row.name_of(&slot.column) } else { slot.place.name.clone() };
        let cells = describe(row.all_cells().filter(|_| slot.place.server.is_database()));
        let record = if cells.is_empty() { name } else { format!("{name} ({cells})") };
        match self.partners.len() {
            1 => format!("linked to {record}"),
            count => format!("linked to {count} records like {record}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::exchange::Server;
    use crate::record::state::Cell;

    /// Returns records from a text such as `orders #1 ana; lines ?1 lamp`. `#` marks a serial ID, and `?` any
    /// other masked value.
    fn records(text: &str) -> Vec<MaskedRow> {
        let record = |line: &str| {
            let (table, values) = line.split_once(' ').unwrap();
            let row = |value_of: fn(&str) -> &str| Row {
                place: Place { server: Server::Postgres, name: table.to_owned() },
                key: (values.split(' ').zip(["a", "b", "c"]))
                    .map(|(value, column)| Cell::new(column, value_of(value)))
                    .collect(),
                cells: Vec::new(),
            };
            MaskedRow {
                stored: row(|value| value.trim_start_matches(['#', '?'])),
                masked: row(|value| match &value[..1] {
                    "#" => SERIAL_ID,
                    "?" => "<varies>",
                    _ => value,
                }),
            }
        };
        text.split("; ").map(record).collect()
    }

    fn wrong_links(serial: [&str; 2], trial: &str) -> WrongLinks {
        Links::learn(&[serial.map(records)]).compare(&records(trial), &records(serial[1]), false)
    }

    const ORDERS: [&str; 2] = [
        "orders #8 ana; orders #9 ben; lines #15 ?8 lamp; lines #16 ?9 rug",
        "orders #1 ana; orders #2 ben; lines #1 ?1 lamp; lines #2 ?2 rug",
    ];

    #[test]
    fn other_ids_with_the_same_links_are_no_difference() {
        let trial = "orders #3 ana; orders #2 ben; lines #2 ?3 lamp; lines #1 ?2 rug";
        assert_eq!(wrong_links(ORDERS, trial).differences, []);
    }

    #[test]
    fn a_line_of_the_wrong_order_is_named() {
        let wrong = wrong_links(ORDERS, "orders #1 ana; orders #2 ben; lines #1 ?2 lamp; lines #2 ?2 rug");
        let Difference { name, actual, expected, .. } = &wrong.differences[0];
        assert_eq!(
            [name, actual, expected],
            ["lines.b", "linked to orders.a (b = ben)", "linked to orders.a (b = ana)"]
        );
        assert!(!wrong.is_regrouped);
        assert!(
            wrong_links(ORDERS, "orders #1 ana; orders #2 ben; lines #1 ?2 lamp; lines #2 ?1 rug")
                .is_regrouped
        );
    }

    #[test]
    fn a_fork_of_a_chain_differs() {
        let serial = ["log ?root ?aaaa; log ?aaaa ?bbbb", "log ?root ?cccc; log ?cccc ?dddd"];
        assert_eq!(wrong_links(serial, "log ?root ?eeee; log ?eeee ?ffff").differences, []);
        assert_ne!(wrong_links(serial, "log ?root ?eeee; log ?root ?ffff").differences, []);
    }

    #[test]
    fn a_chance_equality_or_the_name_of_a_worker_is_no_link() {
        let serial = ["runs #8 ?3; runs #9 ?5", "runs #1 ?2; runs #2 ?1"];
        assert_eq!(wrong_links(serial, "runs #1 ?7; runs #2 ?7").differences, []);
        let serial = ["tasks 1 ?aaaa; tasks 2 ?aaaa", "tasks 1 ?bbbb; tasks 2 ?bbbb"];
        assert_eq!(wrong_links(serial, "tasks 1 ?cccc; tasks 2 ?dddd").differences, []);
    }
}
