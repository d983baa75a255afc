//! Reads the process table to find a child's descendants, including those that have left its process group, as
//! PostgreSQL's backends do.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;

#[derive(Clone, Copy)]
pub enum Signal {
    Stop,
    Continue,
    Kill,
    Quit,
    Abort,
    Urgent,
}

/// A process or a thread.
struct Entry {
    id: u32,
    parent: u32,
    group: u32,
    /// Whether it is running, or waiting for a processor or a disk.
    is_runnable: bool,
}

/// Returns `group`, followed by the groups that descendants of its members lead.
pub(super) fn descending_from(group: u32) -> Vec<u32> {
    descendants_in(&process_table(), group)
}

/// Returns the processes of the groups that [`descending_from`] returns.
pub(super) fn members_of(group: u32) -> Vec<u32> {
    let table = process_table();
    let groups = descendants_in(&table, group);
    table.iter().filter(|process| groups.contains(&process.group)).map(|process| process.id).collect()
}

fn descendants_in(table: &[Entry], group: u32) -> Vec<u32> {
    let mut groups = vec![group];
    let mut next = 0;
    while let Some(&group) = groups.get(next) {
        for member in table.iter().filter(|entry| entry.group == group) {
            for child in table.iter().filter(|entry| entry.parent == member.id) {
                if child.group == child.id && !groups.contains(&child.id) {
                    groups.push(child.id);
                }
            }
        }
        next += 1;
    }
    groups
}

/// Returns `true` if a descendant of a group is runnable. The caller asks many times a second, so it keeps the IDs of
/// the `unrelated` processes, whose state need not be read again.
pub(super) fn is_any_runnable(group: u32, unrelated: &mut BTreeSet<u32>) -> bool {
    let table = if cfg!(target_os = "linux") {
        let current =
            BTreeSet::from_iter(super::entries(Path::new("/proc")).filter_map(|directory| id_of(&directory)));
        unrelated.retain(|id| current.contains(id));
        current.difference(unrelated).filter_map(|id| read_stat(Path::new(&format!("/proc/{id}")))).collect()
    } else {
        run_ps()
    };
    let groups = descendants_in(&table, group);
    let (members, others): (Vec<_>, Vec<_>) =
        table.iter().partition(|process| groups.contains(&process.group));
    unrelated.extend(others.iter().map(|process| process.id));
    members.iter().any(|process| process.is_runnable || has_runnable_thread(process.id))
}

/// On Linux, the state of a process is only that of its first thread.
fn has_runnable_thread(id: u32) -> bool {
    super::entries(Path::new(&format!("/proc/{id}/task")))
        .filter_map(|path| read_stat(&path))
        .any(|thread| thread.is_runnable)
}

/// Kills the group of each process whose environment has this entry. A daemon has no other tie to its ancestors.
///
/// Only Linux shows the environments.
pub fn kill_marked(entry: &str) {
    for process in read_proc() {
        let environment = fs::read(format!("/proc/{}/environ", process.id)).unwrap_or_default();
        if String::from_utf8_lossy(&environment).split('\0').any(|variable| variable == entry) {
            super::os::signal_group(process.group, Signal::Kill);
        }
    }
}

/// Returns the child of this process from which a process or a thread descends, or `None` if it is no descendant.
///
/// Only Linux shows the parents.
pub fn child_above(id: u32) -> Option<u32> {
    let status = fs::read(format!("/proc/{id}/status")).ok()?;
    let status = String::from_utf8_lossy(&status);
    let field =
        |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u32>().ok());
    let parent = field("PPid:")?;
    if parent == std::process::id() { field("Tgid:") } else { child_above(parent) }
}

pub(super) fn have_exited(groups: &[u32]) -> bool {
    process_table().iter().all(|entry| !groups.contains(&entry.group))
}

/// Lists all processes except zombies. Minimal Linux images have no `ps`, and other systems no `/proc`.
fn process_table() -> Vec<Entry> {
    if cfg!(target_os = "linux") { read_proc() } else { run_ps() }
}

fn read_proc() -> Vec<Entry> {
    super::entries(Path::new("/proc")).filter_map(|directory| read_stat(&directory)).collect()
}

fn id_of(directory: &Path) -> Option<u32> {
    directory.file_name()?.to_str()?.parse().ok()
}

fn read_stat(directory: &Path) -> Option<Entry> {
    let id = id_of(directory)?;
    // The fields that matter come first, after a name of at most 64 bytes.
    let mut stat = [0; 128];
    let length = fs::File::open(directory.join("stat")).ok()?.read(&mut stat).ok()?;
    let stat = String::from_utf8_lossy(&stat[..length]);
    let (_, after_name) = stat.rsplit_once(')')?;
    parse(id, after_name)
}

fn run_ps() -> Vec<Entry> {
    let output = Command::new("ps").args(["-A", "-o", "pid,state,ppid,pgid"]).output();
    let stdout = output.map(|output| output.stdout).unwrap_or_default();
    let text = String::from_utf8_lossy(&stdout);
    let rows = text.lines().filter_map(|line| line.trim_start().split_once(' '));
    rows.filter_map(|(id, fields)| parse(id.parse().ok()?, fields)).collect()
}

/// Parses the state, the parent and the group. Returns `None` for a zombie.
fn parse(id: u32, fields: &str) -> Option<Entry> {
    let mut fields = fields.split_whitespace();
    let is_runnable = fields.next().filter(|state| !state.starts_with('Z'))?.starts_with(['R', 'D']);
    Some(Entry { id, parent: fields.next()?.parse().ok()?, group: fields.next()?.parse().ok()?, is_runnable })
}
