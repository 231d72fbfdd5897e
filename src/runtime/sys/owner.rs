//! Lets a command of root run as the user who owns the files that it works on.
//!
//! Every new file is then that user's from its first moment, so even a command that is killed
//! leaves none that locks a service out. The command keeps root's capabilities: it still reaches
//! network cards, and the files that root names.

use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::OnceLock;

use rustix::process::{
    geteuid, getuid, parent_process_death_signal, set_parent_process_death_signal,
};
use rustix::thread::{
    CapabilitiesSecureBits, CapabilitySet, CapabilitySets, capabilities,
    configure_capability_in_ambient_set, set_capabilities, set_capabilities_secure_bits,
};

/// Whether this process runs as root.
#[must_use]
pub fn is_root() -> bool {
    geteuid().is_root()
}

/// The user as whom this process makes files.
#[must_use]
pub fn user() -> u32 {
    geteuid().as_raw()
}

/// The user who has started this process, also after [`become_owner`].
pub(super) fn first_user() -> u32 {
    static USER: OnceLock<u32> = OnceLock::new();
    *USER.get_or_init(|| getuid().as_raw())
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

fn checked(status: libc::c_int) -> io::Result<()> {
    if status == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn become_user(user: u32, group: u32) -> io::Result<()> {
    let at_parents_end = parent_process_death_signal()?;
    set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)?;
    // Only the C library changes the ids of all threads.
    // SAFETY: an empty list is not read.
    checked(unsafe { libc::setgroups(0, std::ptr::null()) })?;
    // SAFETY: takes only numbers.
    checked(unsafe { libc::setresgid(group, group, group) })?;
    // SAFETY: takes only numbers.
    checked(unsafe { libc::setresuid(user, user, user) })?;
    // A change of the user clears this signal.
    set_parent_process_death_signal(at_parents_end)?;

    // A node executes itself again, and only ambient capabilities survive that.
    let own = capabilities(None)?;
    set_capabilities(None, CapabilitySets { inheritable: own.permitted, ..own })?;
    for capability in (0..u64::BITS).map(|bit| CapabilitySet::from_bits_retain(1 << bit)) {
        let _may_lack_it = configure_capability_in_ambient_set(capability, true);
    }
    Ok(())
}
