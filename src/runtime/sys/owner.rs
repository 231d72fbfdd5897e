//! Lets a command of root run as the user who owns the files that it works on.
//!
//! Every new file is then that user's from its first moment, so even a command that is killed
//! leaves none that locks a service out. The command keeps root's capabilities: it still reaches
//! network cards, and the files that root names.

use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::OnceLock;

use libc::{c_int, c_long, c_ulong};

/// Whether this process runs as root.
#[must_use]
pub fn is_root() -> bool {
    // SAFETY: has no arguments, and cannot fail.
    unsafe { libc::geteuid() == 0 }
}

/// The user who has started this process, also after [`become_owner`].
pub(super) fn first_user() -> u32 {
    static USER: OnceLock<u32> = OnceLock::new();
    // SAFETY: has no arguments, and cannot fail.
    *USER.get_or_init(|| unsafe { libc::getuid() })
}

/// If this process is root's, makes it that of the owner of `path`, or of the nearest directory
/// above it that exists. Threads that were started before lose their capabilities.
pub fn become_owner(path: &Path) {
    let Some(path) = std::path::absolute(path).ok().filter(|_| is_root()) else { return };
    first_user();
    let owner = path.ancestors().find_map(|path| path.metadata().ok());
    if let Some(owner) = owner.filter(|owner| owner.uid() != 0)
        && let Err(error) = become_user(owner.uid(), owner.gid())
    {
        let path = path.display();
        let remedy = "give that user the new files with chown -R";
        let warning = format!("cannot become the owner of {path}: {error}; {remedy}");
        let _no_reader = writeln!(io::stderr(), "rialto: warning: {warning}");
    }
}

/// Undoes [`become_owner`] for the files that this thread uses in `work`. A file server knows only
/// the user, not its capabilities. In a process that never was root's this changes nothing.
pub fn as_root<T>(work: impl FnOnce() -> T) -> T {
    // SAFETY: takes only a number. It returns the former id, also if it is refused.
    let set_user = |user| unsafe { libc::setfsuid(user) }.cast_unsigned();
    // SAFETY: as above.
    let set_group = |group| unsafe { libc::setfsgid(group) }.cast_unsigned();
    let user = set_user(0);
    let group = set_group(0);
    let done = work();
    set_user(user);
    set_group(group);
    done
}

fn checked(status: impl Into<c_long>) -> io::Result<()> {
    if status.into() == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn become_user(user: u32, group: u32) -> io::Result<()> {
    const CAPABILITIES_VERSION_3: u32 = 0x2008_0522;
    let control = |option, first: c_int, second: c_ulong| {
        let (first, unused): (c_ulong, c_ulong) = (first.cast_unsigned().into(), 0);
        // SAFETY: the options that are passed below take only numbers.
        checked(unsafe { libc::prctl(option, first, second, unused, unused) })
    };
    let mut at_parents_end: c_int = 0;
    // SAFETY: the call writes one integer, which outlives it.
    checked(unsafe { libc::prctl(libc::PR_GET_PDEATHSIG, &raw mut at_parents_end) })?;
    control(libc::PR_SET_SECUREBITS, libc::SECBIT_NO_SETUID_FIXUP, 0)?;
    // SAFETY: an empty list is not read.
    checked(unsafe { libc::setgroups(0, std::ptr::null()) })?;
    // SAFETY: takes only numbers.
    checked(unsafe { libc::setresgid(group, group, group) })?;
    // SAFETY: takes only numbers.
    checked(unsafe { libc::setresuid(user, user, user) })?;
    // A change of the user clears this signal.
    control(libc::PR_SET_PDEATHSIG, at_parents_end, 0)?;

    // A node executes itself again, and only ambient capabilities survive that.
    let mut header = [CAPABILITIES_VERSION_3, 0];
    let mut sets = [[0_u32; 3]; 2];
    // SAFETY: this version has a header of two words and two sets of three, which outlive the call.
    checked(unsafe { libc::syscall(libc::SYS_capget, &raw mut header, &raw mut sets) })?;
    let sets = sets.map(|[effective, permitted, _inheritable]| [effective, permitted, permitted]);
    // SAFETY: as above.
    checked(unsafe { libc::syscall(libc::SYS_capset, &raw mut header, &raw const sets) })?;
    for capability in 0..64 {
        let _may_lack_it = control(libc::PR_CAP_AMBIENT, libc::PR_CAP_AMBIENT_RAISE, capability);
    }
    Ok(())
}
