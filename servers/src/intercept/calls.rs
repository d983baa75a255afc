//! The system calls that can change a file, and the place of each path among their arguments.

use libc::c_long;

use super::change::Effect::{self, Create, Enter, Modify, Replace};

/// The flags of `open` without which it only reads.
pub(super) const WRITING_FLAGS: i32 = libc::O_WRONLY | libc::O_RDWR | libc::O_CREAT | libc::O_TRUNC;

/// A file that a call names. The numbers are the indices of arguments.
#[derive(Clone, Copy)]
pub(super) struct Operand {
    /// The descriptor from which a relative path starts, or `None` for the working directory.
    pub(super) descriptor: Option<usize>,
    /// The path, or `None` if the descriptor is the file.
    pub(super) path: Option<usize>,
    pub(super) usage: Usage,
}

/// The use that a call makes of a file, which can depend on the flags at some index.
#[derive(Clone, Copy)]
pub(super) enum Usage {
    /// It follows a final symbolic link.
    Target(Effect),
    /// It acts on a final symbolic link itself.
    Entry(Effect),
    /// It changes attributes, and follows a link unless the flags have `AT_SYMLINK_NOFOLLOW`.
    Attributes(usize),
    Open(usize),
}

impl Usage {
    /// Returns the effect, and whether a final link is followed. Returns `None` if no name can change.
    pub(super) fn with(self, arguments: &[u64; 6]) -> Option<(Effect, bool)> {
        let has = |index: usize, flags: i32| arguments[index] as i32 & flags == flags;
        Some(match self {
            Usage::Target(effect) => (effect, true),
            Usage::Entry(effect) => (effect, false),
            Usage::Attributes(flags) => (Modify, !has(flags, libc::AT_SYMLINK_NOFOLLOW)),
            Usage::Open(flags) if has(flags, libc::O_TMPFILE) => return None,
            Usage::Open(flags) if has(flags, libc::O_CREAT | libc::O_EXCL) => (Create, false),
            Usage::Open(flags) => {
                let effect = Effect::Open {
                    creates: has(flags, libc::O_CREAT),
                    only_appends: has(flags, libc::O_WRONLY | libc::O_APPEND),
                };
                (effect, !has(flags, libc::O_NOFOLLOW))
            }
        })
    }
}

const fn path(path: usize, usage: Usage) -> Operand {
    Operand { descriptor: None, path: Some(path), usage }
}

/// A descriptor, and a path in the next argument.
const fn at(descriptor: usize, usage: Usage) -> Operand {
    Operand { descriptor: Some(descriptor), path: Some(descriptor + 1), usage }
}

const OPEN_FILE: Operand = Operand { descriptor: Some(0), path: None, usage: Usage::Target(Modify) };

// The `libc` crate lacks these on some targets. Since Linux 5.1, a new call has one number everywhere.
const SYS_RENAMEAT: c_long = if cfg!(target_arch = "x86_64") { 264 } else { 38 };
const SYS_FCHMODAT2: c_long = 452;
const SYS_SETXATTRAT: c_long = 463;
const SYS_REMOVEXATTRAT: c_long = 466;
const SYS_FILE_SETATTR: c_long = 469;

/// Each call with its files. The source of a hard link counts as changed, because it could be written under its
/// new name.
pub(super) const FILE_CALLS: &[(c_long, &[Operand])] = {
    use Usage::{Attributes, Entry, Open, Target};
    &[
        (libc::SYS_openat, &[at(0, Open(2))]),
        (libc::SYS_chdir, &[path(0, Target(Enter))]),
        (libc::SYS_mkdirat, &[at(0, Entry(Create))]),
        (libc::SYS_mknodat, &[at(0, Entry(Create))]),
        (libc::SYS_symlinkat, &[at(1, Entry(Create))]),
        (libc::SYS_linkat, &[at(0, Target(Modify)), at(2, Entry(Create))]),
        (libc::SYS_unlinkat, &[at(0, Entry(Modify))]),
        (SYS_RENAMEAT, &[at(0, Entry(Modify)), at(2, Entry(Replace))]),
        (libc::SYS_renameat2, &[at(0, Entry(Modify)), at(2, Entry(Replace))]),
        (libc::SYS_truncate, &[path(0, Target(Modify))]),
        (libc::SYS_fchmod, &[OPEN_FILE]),
        (libc::SYS_fchmodat, &[at(0, Target(Modify))]),
        (SYS_FCHMODAT2, &[at(0, Attributes(3))]),
        (libc::SYS_fchown, &[OPEN_FILE]),
        (libc::SYS_fchownat, &[at(0, Attributes(4))]),
        (libc::SYS_utimensat, &[at(0, Attributes(3))]),
        (libc::SYS_setxattr, &[path(0, Target(Modify))]),
        (libc::SYS_lsetxattr, &[path(0, Entry(Modify))]),
        (libc::SYS_fsetxattr, &[OPEN_FILE]),
        (SYS_SETXATTRAT, &[at(0, Attributes(2))]),
        (libc::SYS_removexattr, &[path(0, Target(Modify))]),
        (libc::SYS_lremovexattr, &[path(0, Entry(Modify))]),
        (libc::SYS_fremovexattr, &[OPEN_FILE]),
        (SYS_REMOVEXATTRAT, &[at(0, Attributes(2))]),
        (SYS_FILE_SETATTR, &[at(0, Attributes(4))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_open, &[path(0, Open(1))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_creat, &[path(0, Target(Effect::Open { creates: true, only_appends: false }))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_mkdir, &[path(0, Entry(Create))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_mknod, &[path(0, Entry(Create))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_symlink, &[path(1, Entry(Create))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_link, &[path(0, Target(Modify)), path(1, Entry(Create))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_unlink, &[path(0, Entry(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_rmdir, &[path(0, Entry(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_rename, &[path(0, Entry(Modify)), path(1, Entry(Replace))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_chmod, &[path(0, Target(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_chown, &[path(0, Target(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_lchown, &[path(0, Entry(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_utime, &[path(0, Target(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_utimes, &[path(0, Target(Modify))]),
        #[cfg(target_arch = "x86_64")]
        (libc::SYS_futimesat, &[at(0, Target(Modify))]),
    ]
};

/// Returns the files of a call, or `None` if it is not one of [`FILE_CALLS`].
pub(super) fn operands_of(number: i32) -> Option<&'static [Operand]> {
    FILE_CALLS.iter().find(|(call, _)| *call == c_long::from(number)).map(|(_, operands)| *operands)
}
