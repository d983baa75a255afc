//! Decides whether a release that differs from its grant, in its thread or in an unmapped field, may be
//! another client's.
//!
//! ```text
//! red  [t2] Obtained lock x
//! blue [t2] Dropped lock x
//! ```
//!
//! `tracker` reads this as one client that released its own hold. But `red` and `blue` may be two hosts. Then
//! `blue` has held the lock since before the log, and the two overlap. For the thread and for each candidate
//! client ID, this module therefore tests the hypothesis that it tells clients apart. Only the log can rule
//! that out: a client would release twice, or acquire what it had never released, or hardly any release would
//! have a grant.
//!
//! `tracker` passes in every grant and release, and `gaps` reports a hypothesis that survives as the gap
//! `handovers`.

use std::hash::BuildHasher;

use fencepost_linear::event::Process;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::holders::Hold;
use crate::assumptions::Reach;
use crate::names::{argument, columns_argument};
use crate::options::Gap;
use crate::read::{CandidateIds, Context, REST_OF_NAME};

/// Number of clients that one hypothesis remembers. A field with more values is a counter or an ID of the
/// line.
const CLIENTS_MAX: usize = 1_024;
/// Number of fitting releases that outweigh one contradiction. The threads of a pool fit about as often as
/// they do not.
const FITS_PER_CONTRADICTION: u64 = 4;

/// A client of one lock, if a hypothesis is true.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Client {
    lock: usize,
    /// The process, or the family of threads, that the tracker takes for one client.
    process: Process,
    /// The hash of the thread or of the field's value.
    value_hash: u64,
}

#[derive(Default)]
struct ClientState {
    /// Number of its grants that it has not released itself.
    holds: u32,
    /// Whether a release by another client has been taken for the end of a hold of this one.
    is_ended: bool,
}

/// The grant with which the tracker has paired a release.
#[derive(Clone, Copy)]
struct PairedGrant {
    client: Client,
    line: u64,
}

/// The lines of a grant and of a release that differs from it.
#[derive(Clone, Copy)]
struct Conflict {
    granted: u64,
    released: u64,
}

/// The evidence on the hypothesis that one field tells clients apart.
#[derive(Default)]
struct Hypothesis {
    clients: FxHashMap<Client, ClientState>,
    first_value: Option<u64>,
    /// Whether the grants have several values.
    varies: bool,
    /// The first grant and release that differ.
    conflict: Option<Conflict>,
    /// Number of releases whose client has a grant.
    matched: u64,
    /// Number of those whose hold had been taken for ended. Only this hypothesis explains them.
    late: u64,
    /// Number of releases that differ from their grant, and whose client has none.
    strays: u64,
    /// Number of operations that no client would perform if the hypothesis were true.
    contradictions: u64,
}

impl Hypothesis {
    fn grant(&mut self, client: Client) {
        if self.clients.len() == CLIENTS_MAX {
            self.clients.clear();
        }
        self.varies |= *self.first_value.get_or_insert(client.value_hash) != client.value_hash;
        let state = self.clients.entry(client).or_default();
        // The client acquires again without having released, so the other's release was its own after all.
        self.contradictions += u64::from(state.is_ended);
        state.holds += 1;
    }

    /// Adds the release on `line`, with the grant that the tracker has paired it with.
    fn release(&mut self, client: Client, line: u64, grant: Option<PairedGrant>) {
        let foreign_grant = grant.filter(|grant| grant.client != client);
        match self.clients.get_mut(&client) {
            Some(state) if state.holds > 0 => {
                state.holds -= 1;
                self.matched += 1;
                self.late += u64::from(std::mem::take(&mut state.is_ended));
            }
            // The client has already released all that it held.
            Some(_) => self.contradictions += u64::from(foreign_grant.is_some()),
            // The client is new, so it may have held the lock since before the log.
            None if foreign_grant.is_some() => {
                self.strays += 1;
                self.clients.insert(client, ClientState::default());
            }
            None => {}
        }
        if let Some(grant) = foreign_grant {
            self.conflict.get_or_insert(Conflict { granted: grant.line, released: line });
            self.clients.entry(grant.client).and_modify(|state| state.is_ended = state.holds > 0);
        }
    }

    /// Returns `true` if the log speaks against the hypothesis. A lost line also makes a contradiction, so
    /// one does not outweigh many releases that only the hypothesis explains.
    fn is_refuted(&self) -> bool {
        self.contradictions * FITS_PER_CONTRADICTION > self.late
    }

    /// Returns `true` if the field keeps its value throughout each hold, and changes between holds.
    fn is_steady(&self) -> bool {
        self.varies && self.matched > 0 && !self.is_refuted() && self.strays == 0
    }

    /// Returns `true` if several processes use one value, unlike a request ID, and one process uses several,
    /// unlike a region.
    fn is_shared(&self) -> bool {
        let (mut first_users, mut first_values) = (FxHashMap::default(), FxHashMap::default());
        let has_shared_value = self.clients.keys().any(|&Client { lock, process, value_hash }| {
            *first_users.entry((lock, value_hash)).or_insert(process) != process
        });
        has_shared_value
            && self.clients.keys().any(|&Client { lock, process, value_hash }| {
                *first_values.entry((lock, process)).or_insert(value_hash) != value_hash
            })
    }

    /// Returns the first conflict, if the log allows the hypothesis.
    ///
    /// Each stray is a hold from before the log, so many of them make it implausible. Threads are known to be
    /// clients, but also to pass holds on, so they need less evidence for one stray and more for several.
    fn plausible_conflict(&self, is_thread: bool) -> Option<Conflict> {
        let strays_max = if is_thread { self.late.max(1) } else { self.matched.max(self.varies.into()) };
        self.conflict.filter(|_| !self.is_refuted() && self.strays <= strays_max)
    }
}

/// The candidate client IDs on the line of a grant.
#[derive(Clone)]
struct GrantIds {
    line: u64,
    ids: CandidateIds,
}

/// The evidence on all hypotheses. Locks are identified by the tracker's indices.
#[derive(Default)]
pub(super) struct Handovers {
    threads: Hypothesis,
    /// The hypothesis for each unmapped field, by the index of its name.
    fields: Vec<Hypothesis>,
    /// The candidate client IDs of each open grant, by its line.
    grants: FxHashMap<u64, CandidateIds>,
    /// The latest grant of each lock.
    latest: FxHashMap<usize, GrantIds>,
}

/// Returns the thread of a hold as a client of its own, or `None` if its process has no threads.
fn thread_client(lock: usize, hold: &Hold, context: &Context) -> Option<Client> {
    let family = context.labels.family(hold.process)?;
    Some(Client { lock, process: family, value_hash: FxBuildHasher.hash_one(hold.process) })
}

impl Handovers {
    fn field(&mut self, index: usize) -> &mut Hypothesis {
        if self.fields.len() <= index {
            self.fields.resize_with(index + 1, Hypothesis::default);
        }
        &mut self.fields[index]
    }

    /// Adds a grant.
    pub(super) fn grant(&mut self, lock: usize, hold: &Hold, context: &Context) {
        if let Some(thread) = thread_client(lock, hold, context) {
            self.threads.grant(thread);
        }
        let line = hold.from.line;
        let Some(ids) = context.candidate_ids.by_line.get(&line) else { return };
        for id in ids.iter() {
            self.field(id.field).grant(Client { lock, process: hold.process, value_hash: id.value_hash });
        }
        self.grants.insert(line, ids.clone());
        self.latest.insert(lock, GrantIds { line, ids: ids.clone() });
    }

    /// Adds a release that the tracker takes for the end of a hold from before the log. If that client has
    /// had a grant since, the release is harmless only if it really is the same client's.
    pub(super) fn inherited_release(&mut self, lock: usize, release: &Hold, context: &Context) {
        if let Some(grant) = self.latest.get(&lock).cloned() {
            self.compare_ids(lock, release.process, release.from.line, &grant, context);
        }
    }

    /// Adds the release on `line` to the hypothesis of each of its candidate client IDs.
    fn compare_ids(&mut self, lock: usize, process: Process, line: u64, grant: &GrantIds, context: &Context) {
        let Some(release_ids) = context.candidate_ids.by_line.get(&line) else { return };
        let client = |value_hash| Client { lock, process, value_hash };
        for id in release_ids.iter() {
            let granted_id = grant.ids.iter().find(|granted| granted.field == id.field);
            let paired = granted_id
                .map(|granted| PairedGrant { client: client(granted.value_hash), line: grant.line });
            self.field(id.field).release(client(id.value_hash), line, paired);
        }
    }

    /// Adds a release, which is described as a hold of no length, and the hold that the tracker ends with it.
    pub(super) fn release(&mut self, lock: usize, release: &Hold, hold: &Hold, context: &Context) {
        let (line, granted) = (release.from.line, hold.from.line);
        if let Some((releaser, holder)) =
            thread_client(lock, release, context).zip(thread_client(lock, hold, context))
        {
            let holder = Client { value_hash: holder.value_hash, ..releaser };
            self.threads.release(releaser, line, Some(PairedGrant { client: holder, line: granted }));
        }
        if self.grants.is_empty() {
            return;
        }
        // A pool's thread that releases for another acts as that one, so an unread host must agree there too.
        let [own_family, holder_family] = [release, hold].map(|hold| context.labels.family(hold.process));
        let is_same_client =
            release.process == hold.process || own_family.is_some() && own_family == holder_family;
        if let Some(ids) = self.grants.remove(&granted).filter(|_| is_same_client) {
            self.compare_ids(lock, hold.process, line, &GrantIds { line: granted, ids }, context);
        }
    }

    /// Returns the names of the fields whose hypothesis passes `test`.
    fn fields_that<'c>(
        &self,
        context: &'c Context,
        test: fn(&Hypothesis) -> bool,
    ) -> impl Iterator<Item = &'c String> {
        let fields = self.fields.iter().zip(&context.candidate_ids.names);
        fields.filter(move |(hypothesis, _)| test(hypothesis)).map(|(_, name)| name)
    }

    /// Returns the fields that keep their value throughout each hold, and change between holds.
    pub(super) fn steady_fields<'c>(&self, context: &'c Context) -> impl Iterator<Item = &'c String> {
        self.fields_that(context, Hypothesis::is_steady)
    }

    /// Returns the steady fields whose values the processes use in turn, as they would those of a tenant.
    pub(super) fn shared_fields<'c>(&self, context: &'c Context) -> impl Iterator<Item = &'c String> {
        self.fields_that(context, |hypothesis| hypothesis.is_steady() && hypothesis.is_shared())
    }

    /// Reports the first hypothesis that the log allows as a gap, with the `--field` that would adopt it.
    pub(super) fn report(&self, context: &mut Context) {
        let process = &context.process_columns;
        let owner = format!("owner={}", columns_argument(process));
        let by_thread =
            self.threads.plausible_conflict(true).map(|conflict| (conflict, "thread".to_owned(), owner));
        let by_field = || {
            // The words after the lock's name are also compared one by one, without the quantities among
            // them.
            let mut fields = self
                .fields
                .iter()
                .zip(&context.candidate_ids.names)
                .filter(|(_, name)| *name != REST_OF_NAME);
            let (conflict, name) =
                fields.find_map(|(hypothesis, name)| Some((hypothesis.plausible_conflict(false)?, name)))?;
            Some((conflict, argument(name), format!("process={}", with_column(process, name))))
        };
        let Some((Conflict { granted, released }, name, fields)) = by_thread.or_else(by_field) else {
            return;
        };
        context.assumptions.blind_spot(
            Gap::Handovers,
            Reach::Holders,
            format!(
                "The release on line {released} differs in its {name} from the grant on line {granted}, so it may end another client's hold from before the log"
            ),
            &format!("Pass --field {fields} if these are two clients, or --allow handovers if they are one."),
        );
    }
}

/// Appends a column to a value of `--field`, and quotes that for the shell.
pub(super) fn with_column(columns: &str, name: &str) -> String {
    if columns.is_empty() {
        argument(name)
    } else {
        format!("{}+{}", columns_argument(columns), argument(name))
    }
}
