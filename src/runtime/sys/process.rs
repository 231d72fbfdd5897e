//! Processes and threads: signals to a child process, ending with the parent process, and low
//! priority.
//!
//! Signals are sent only to children that were not waited for yet, so their ids cannot belong to
//! other processes.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};

use rustix::fs::Mode;
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{
    Pid, Resource, Rlimit, Signal, getrlimit, kill_process, set_parent_process_death_signal,
    setpriority_process, setrlimit, umask,
};
use rustix::thread::set_no_new_privs;

/// The person who runs this program, for audit trails: the login name, also behind `sudo`. Those
/// who share a login add their own in `RIALTO_OPERATOR`.
#[must_use]
pub fn operator() -> String {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let login = ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(variable);
    let login = login.unwrap_or_else(|| format!("uid {}", super::owner::first_user()));
    variable("RIALTO_OPERATOR").map(|name| format!("{name} as {login}")).unwrap_or(login)
}

/// Replaces this process by a new run of its program, with the same arguments and process id.
/// Returns only if that fails. Call it on the main thread, which alone ends with the parent.
#[must_use]
pub fn execute_again() -> io::Error {
    // After an upgrade only `/proc` still has the file of the running program.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut arguments = std::env::args_os();
    let mut command = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    command.arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
}

/// Sends SIGTERM, which asks the child to stop in order. Does nothing if it has ended.
///
/// # Errors
/// An error of the operating system.
pub fn terminate(child: &mut Child) -> io::Result<()> {
    signal(child, Signal::TERM)
}

/// Sends SIGHUP, which asks the child to read its files again.
///
/// # Errors
/// An error of the operating system.
pub fn hang_up(child: &mut Child) -> io::Result<()> {
    signal(child, Signal::HUP)
}

/// Ignores SIGHUP. A program that this process becomes does so too, until it handles the signal.
pub fn ignore_hang_ups() {
    // SAFETY: takes only numbers, and installs no handler. It fails only for an invalid signal.
    unsafe { libc::signal(libc::SIGHUP, libc::SIG_IGN) };
}

/// Keeps other users from all files that this process and its children make, and its group from
/// writing them. A stricter umask stays.
pub fn keep_files_private() {
    let before = umask(Mode::from_raw_mode(0o077));
    umask(before | Mode::from_raw_mode(0o027));
}

/// Keeps the calling thread, and every program that it becomes, from gaining capabilities or
/// another user by `execve`.
///
/// # Errors
/// An error of the operating system.
pub fn no_new_privileges() -> io::Result<()> {
    Ok(set_no_new_privs(true)?)
}

/// Pauses a child, at any point of its execution.
///
/// # Errors
/// An error of the operating system.
pub fn pause(child: &mut Child) -> io::Result<()> {
    signal(child, Signal::STOP)
}

/// Resumes a paused child.
///
/// # Errors
/// An error of the operating system.
pub fn resume(child: &mut Child) -> io::Result<()> {
    signal(child, Signal::CONT)
}

fn signal(child: &mut Child, signal: Signal) -> io::Result<()> {
    if child.try_wait()?.is_some() {
        return Ok(());
    }
    Ok(kill_process(Pid::from_child(child), signal)?)
}

/// Gives the calling thread the lowest priority. Also leaves any real-time scheduling class that it
/// has inherited, in which this priority would have no effect.
///
/// # Errors
/// An error of the operating system.
pub fn give_way() -> io::Result<()> {
    const LOWEST: i32 = 19;
    leave_real_time()?;
    // On Linux this sets the priority of the calling thread alone.
    Ok(setpriority_process(None, LOWEST)?)
}

/// Gives the calling thread the usual scheduling class.
///
/// # Errors
/// An error of the operating system.
pub fn leave_real_time() -> io::Result<()> {
    // SAFETY: the structure consists of integers, for which zero is valid.
    let usual: libc::sched_param = unsafe { std::mem::zeroed() };
    // SAFETY: `usual` outlives the call, which only reads it. 0 means the calling thread.
    if unsafe { libc::sched_setscheduler(0, libc::SCHED_OTHER, &raw const usual) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Makes all open files close at the next `execve`, except the standard streams.
///
/// # Errors
/// An error of the operating system.
pub fn leave_no_files() -> io::Result<()> {
    let flags = libc::c_int::try_from(libc::CLOSE_RANGE_CLOEXEC).map_err(io::Error::other)?;
    // SAFETY: takes only numbers, and closes nothing now.
    match unsafe { libc::close_range(3, libc::c_uint::MAX, flags) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Lets this process have as many files and sockets open as its hard limit allows. The usual limit
/// is 1,024, which is too few for a server. Returns the new limit.
///
/// # Errors
/// An error of the operating system.
pub fn raise_file_limit() -> io::Result<u64> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    Ok(maximum.unwrap_or(u64::MAX))
}

/// Hands an open file on to every program that this process starts from now on. There it has the
/// same number, which is returned, and [`inherited`] takes it up.
///
/// # Errors
/// The operating system's.
pub fn hand_on(file: &impl AsFd) -> io::Result<RawFd> {
    fcntl_setfd(file, FdFlags::empty())?;
    Ok(file.as_fd().as_raw_fd())
}

/// A file that the program that started this one has handed on. It is not handed on further.
///
/// # Errors
/// The operating system's, if no file has this number.
pub fn inherited(number: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: takes numbers only. The owner of the file with this number keeps it.
    match unsafe { libc::fcntl(number, libc::F_DUPFD_CLOEXEC, 3) } {
        -1 => Err(io::Error::last_os_error()),
        // SAFETY: the system has made this number for this call, so nobody else owns it.
        own => Ok(unsafe { OwnedFd::from_raw_fd(own) }),
    }
}

/// Makes this process, a new child of `parent`, die when the thread that started it ends. Also
/// closes files that it has inherited by mistake, so it must be called before any file is opened.
/// Returns `false` if the parent has already ended.
///
/// # Errors
/// An error of the operating system.
pub fn die_with(parent: u32) -> io::Result<bool> {
    const AFTER_STANDARD_ERROR: libc::c_uint = 3;
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // SAFETY: takes only numbers. This process has not opened any file yet, so none of these is in
    // use.
    match unsafe { libc::close_range(AFTER_STANDARD_ERROR, libc::c_uint::MAX, 0) } {
        0 => Ok(std::os::unix::process::parent_id() == parent),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::os::unix::process::ExitStatusExt;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_the_calling_thread_gets_a_low_priority() {
        let nice = || {
            let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
            let (_, fields) = stat.rsplit_once(") ").unwrap();
            fields.split(' ').nth(16).unwrap().parse::<i32>().unwrap()
        };
        let before = nice();
        let given_way = std::thread::spawn(move || {
            give_way().unwrap();
            nice()
        });
        assert_eq!((given_way.join().unwrap(), nice()), (19, before));
    }

    #[test]
    fn a_file_is_handed_on_to_a_program_and_taken_up_by_its_number() {
        let (mut here, there) = std::os::unix::net::UnixStream::pair().unwrap();
        let number = hand_on(&there).unwrap();
        let taken = inherited(number).unwrap();
        assert_ne!(taken.as_raw_fd(), number);
        let script = format!("echo handed on >&{number}");
        assert!(Command::new("bash").args(["-c", &script]).status().unwrap().success());
        drop((taken, there));
        let mut said = String::new();
        here.read_to_string(&mut said).unwrap();
        assert_eq!(said, "handed on\n");
        inherited(-1).unwrap_err();
    }

    #[test]
    fn a_child_is_ended_by_its_signal() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        terminate(&mut child).unwrap();
        assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGTERM));
        terminate(&mut child).unwrap();
    }

    #[test]
    fn a_paused_child_can_be_resumed() {
        let mut child =
            Command::new("sh").args(["-c", "read line"]).stdin(Stdio::piped()).spawn().unwrap();
        let state = |child: &Child| {
            let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap();
            stat.rsplit_once(") ").unwrap().1.chars().next()
        };
        pause(&mut child).unwrap();
        while state(&child) != Some('T') {
            std::thread::yield_now();
        }
        resume(&mut child).unwrap();
        drop(child.stdin.take());
        child.wait().unwrap();
    }
}
