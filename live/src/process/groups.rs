//! Finds descendants that have left a child's process group, as PostgreSQL's backends do.

use std::fs;
use std::path::Path;
use std::process::Command;

#[derive(Clone, Copy)]
pub(super) enum Signal {
    Stop,
    Continue,
    Kill,
}

struct Entry {
    id: u32,
    parent: u32,
    group: u32,
}

/// Returns `group`, followed by the groups that descendants of its members lead.
pub(super) fn descending_from(group: u32) -> Vec<u32> {
    let table = process_table();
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

pub(super) fn have_exited(groups: &[u32]) -> bool {
    process_table().iter().all(|entry| !groups.contains(&entry.group))
}

/// Lists all processes except zombies. Minimal Linux images have no `ps`, and other systems no `/proc`.
fn process_table() -> Vec<Entry> {
    if cfg!(target_os = "linux") { read_proc() } else { run_ps() }
}

fn read_proc() -> Vec<Entry> {
    let read = |directory: &Path| {
        let id = directory.file_name()?.to_str()?.parse().ok()?;
        let stat = fs::read(directory.join("stat")).ok()?;
        parse(id, String::from_utf8_lossy(&stat).rsplit_once(')')?.1)
    };
    super::entries(Path::new("/proc")).filter_map(|directory| read(&directory)).collect()
}

fn run_ps() -> Vec<Entry> {
    let output = Command::new("ps").args(["-A", "-o", "pid,state,ppid,pgid"]).output();
    let stdout = output.map(|output| output.stdout).unwrap_or_default();
    let text = String::from_utf8_lossy(&stdout);
    let rows = text.lines().filter_map(|line| line.trim_start().split_once(' '));
    rows.filter_map(|(id, fields)| parse(id.parse().ok()?, fields)).collect()
}

/// Parses the state, the parent and the group.
fn parse(id: u32, fields: &str) -> Option<Entry> {
    let mut fields = fields.split_whitespace();
    fields.next().filter(|state| !state.starts_with('Z'))?;
    Some(Entry { id, parent: fields.next()?.parse().ok()?, group: fields.next()?.parse().ok()? })
}
