//! A change that a suspended call would make to a file, and the file to which its path leads.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use super::supervisor::as_owner;

/// The most symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;

/// The effect of a call on the file that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It makes a directory the working directory. That changes nothing, but later relative paths start there.
    Enter,
    /// It creates the file, and fails if that exists.
    Create,
    /// It changes or removes the file, and fails if that is missing.
    Modify,
    /// It creates the file, or replaces it.
    Replace,
    /// It opens the file to write or to create it. A file that is only created if it is missing usually serves as a
    /// lock, which would keep other processes out, so that counts as a change too.
    Open {
        creates: bool,
        /// Whether the descriptor can neither read the file nor change what it already holds.
        only_appends: bool,
    },
}

impl Effect {
    /// Returns `false` if the call would leave this path as it is, as `mkdir` does with an existing directory.
    pub fn applies_to(self, path: &Path) -> bool {
        let (creates, modifies) = match self {
            Effect::Enter => return path.is_dir(),
            Effect::Create => (true, false),
            Effect::Modify => (false, true),
            Effect::Replace => (true, true),
            Effect::Open { creates, .. } => (creates, true),
        };
        match path.symlink_metadata().map_err(|error| error.kind()) {
            Ok(_) => modifies,
            Err(io::ErrorKind::NotFound) => creates && path.parent().is_some_and(Path::is_dir),
            Err(kind) => kind != io::ErrorKind::NotADirectory,
        }
    }
}

/// A system call that would change a file.
pub struct Change {
    /// The ID of the calling thread.
    pub caller: u32,
    /// An absolute path. If the caller's is relative, this starts at the caller's directory in `/proc`.
    pub path: PathBuf,
    /// Whether the call follows a symbolic link at the end of the path.
    pub follows_link: bool,
    pub effect: Effect,
}

/// The decision about a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ruling {
    Proceed,
    /// The call fails with `EACCES`.
    Refuse,
    /// The call opens a nameless, empty file in place of the one that it names.
    Discard,
}

/// The file that a change would reach.
#[derive(Debug, PartialEq, Eq)]
pub struct Resolved {
    /// The canonical path of the file, which need not exist.
    pub path: PathBuf,
    /// The symbolic links on the way, in order.
    pub links: Vec<PathBuf>,
}

impl Change {
    /// Resolves the path as the kernel would for the caller. Returns `None` if it leads to nothing that has a
    /// name, as with a pipe, a deleted file or a loop of links.
    pub fn resolve(&self) -> Option<Resolved> {
        let (mut path, mut links, mut rest) = (PathBuf::new(), Vec::new(), self.path.clone());
        // With a final slash, even `unlink` and `rename` can act on a link's target.
        let follows_link = self.follows_link || self.path.as_os_str().as_encoded_bytes().ends_with(b"/");
        while links.len() <= LINKS_MAX {
            let mut components = rest.components();
            let Some(component) = components.next() else { return Some(Resolved { path, links }) };
            let mut remainder = components.as_path().to_owned();
            match component {
                Component::CurDir => {}
                Component::ParentDir => _ = path.pop(),
                Component::Normal(name)
                    if path == Path::new("/proc") && (name == "self" || name == "thread-self") =>
                {
                    path.push(self.caller.to_string());
                }
                _ => path.push(component),
            }
            let is_followed = follows_link || !remainder.as_os_str().is_empty();
            if is_followed && let Some(target) = self.target_of(&path) {
                if path.starts_with("/proc") && target.is_absolute() {
                    // The kernel keeps this link to an open file, so its target is canonical already.
                    if target.to_string_lossy().ends_with(" (deleted)") && !target.exists() {
                        return None;
                    }
                    links.push(std::mem::replace(&mut path, target));
                } else {
                    links.push(path.clone());
                    path.pop();
                    remainder = target.join(remainder);
                }
            }
            rest = remainder;
        }
        None
    }

    /// Returns the target of a symbolic link, or `None` for any other path.
    fn target_of(&self, path: &Path) -> Option<PathBuf> {
        as_owner(self.caller, || fs::read_link(path)).ok()
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_path_leads_where_the_kernel_would_take_it() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path().canonicalize().unwrap();
        fs::create_dir_all(root.join("data/deep")).unwrap();
        symlink("data/deep", root.join("relative")).unwrap();
        symlink(root.join("data/new"), root.join("dangling")).unwrap();
        symlink("loop", root.join("loop")).unwrap();
        let (open, deleted) = (fs::File::open(root.join("data")).unwrap(), tempfile::tempfile().unwrap());
        let descriptor = |file: &fs::File| format!("/proc/self/fd/{}", file.as_raw_fd());
        for (path, follows_link, expected) in [
            ("relative/../a".to_owned(), false, Some("data/a")),
            ("relative".to_owned(), false, Some("relative")),
            ("relative/".to_owned(), false, Some("data/deep")),
            ("./dangling".to_owned(), true, Some("data/new")),
            ("loop".to_owned(), true, None),
            (descriptor(&open) + "/deep/a", false, Some("data/deep/a")),
            (descriptor(&deleted), true, None),
        ] {
            let change = Change {
                caller: std::process::id(),
                path: root.join(&path),
                follows_link,
                effect: Effect::Modify,
            };
            let found = change.resolve().map(|resolved| resolved.path);
            assert_eq!(found, expected.map(|expected| root.join(expected)), "{path}");
        }
    }
}
