//! The demo's outer process: it claims a directory, finds room for the logs, runs the inner process
//! in a private network if the backend needs one, and leaves nothing behind.

use std::ffi::OsStr;
use std::fs::{File, TryLockError};
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use rialto_console::eprintln;
use rialto_console::terminal;
use rialto_control_plane::programs::REPORTER;
use rialto_local::children::ProcessError;
use rialto_local::program;
use rialto_local::scratch::{Scratch, remove_abandoned};
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::process;

use super::backend::Backend;
use super::{Args, DemoError, SHORT, page, screen};
use crate::network;
use crate::network::Lab;

/// Log bytes for each Enter message, cancels and fills included, and generously.
const BYTES_PER_ORDER: u64 = 768;
/// The space that the two logs reserve: each has two segments of 64 MiB, the current and the next.
const RESERVE_BYTES: u64 = 4 << 26;
/// The most that an endless demo writes to a disk.
const ENDLESS_DISK_BYTES: u64 = 4 << 30;

pub(super) fn run(args: &Args) -> Result<(), DemoError> {
    let reporter = if args.report { Some(reporter()?) } else { None };
    if args.backend != Backend::Memif {
        network::check(Lab::Wire)?;
    }
    let (dir, _lock) = claim_directory(&directory(args)?)?;
    let (logs, duration) = make_logs(args, &dir)?;
    let listener = page::listen().and_then(|listener| Ok((process::hand_on(&listener)?, listener)));
    let (page, _listener) =
        listener.map_err(ProcessError::start("the listener of the web page"))?;
    let arguments = arguments(args, &dir, logs.path(), duration, page);
    let rialto = program::rialto_path()?;
    let status = if terminal::is_screen() {
        screen::run_with_display(&dir, inner(args.backend, "sh"), &rialto, arguments)?
    } else {
        let mut command = inner(args.backend, rialto);
        command.args(arguments);
        network::run_inner(command)?
    };
    if !status.success() {
        if status.code().is_none() {
            // The inner process had no time to say so itself.
            eprintln!("demo: its inner process was ended by {status}");
        }
        return Err(DemoError::Inside);
    }
    reporter.map_or(Ok(()), |reporter| report(&reporter, &dir, logs.path()))
}

/// A command that runs `program` where the inner process belongs.
fn inner(backend: Backend, program: impl AsRef<OsStr>) -> Command {
    if backend == Backend::Memif {
        return Command::new(program);
    }
    let mut command = network::enter(Lab::Wire);
    command.arg(program);
    command
}

/// Makes and locks `wanted`, or a numbered directory in it if another demo has the lock. The inner
/// process inherits the lock, because it outlives an outer one that is killed.
fn claim_directory(wanted: &Path) -> Result<(PathBuf, File), DemoError> {
    let mut dir = wanted.to_owned();
    let mut number = 1;
    loop {
        fs::create_dir_all(&dir).map_err(DemoError::file("make", &dir))?;
        let lock = File::open(&dir).map_err(DemoError::file("open", &dir))?;
        // A file system that cannot lock a directory has room for one demo.
        if !matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            process::hand_on(&lock).map_err(DemoError::file("lock", &dir))?;
            if number > 1 {
                eprintln!("demo: another demo is running, so this one uses {}", dir.display());
            }
            return Ok((fs::canonicalize(&dir).map_err(DemoError::file("find", &dir))?, lock));
        }
        number += 1;
        dir = wanted.join(number.to_string());
    }
}

/// Finds the reporter before the demo begins, because the logs are removed at its end.
fn reporter() -> Result<PathBuf, DemoError> {
    let program = env::current_exe().map_err(DemoError::file("find", "this program"))?;
    let program = program.with_file_name(REPORTER);
    fs::metadata(&program).map_err(DemoError::file("find", &program))?;
    Ok(program)
}

/// Stores the events of the logs, which are removed afterwards, in a database in the demo's
/// directory.
fn report(program: &Path, dir: &Path, logs: &Path) -> Result<(), DemoError> {
    let database = dir.join("report.db");
    // The database of an earlier demo belongs to another exchange.
    for end in ["", "-wal", "-shm"] {
        let path = dir.join(format!("report.db{end}"));
        if path.exists() {
            fs::remove_file(&path).map_err(DemoError::file("remove", &path))?;
        }
    }
    let mut command = Command::new(program);
    command.args(["run", "--once", "--logs"]).arg(logs).arg("--database").arg(&database);
    let status = command.status().map_err(DemoError::file("run", program))?;
    if !status.success() {
        return Err(DemoError::Inside);
    }
    let database = database.display();
    eprintln!("demo: ask what happened: rialto report trades --limit 10 --database {database}");
    Ok(())
}

fn directory(args: &Args) -> Result<PathBuf, DemoError> {
    if let Some(dir) = &args.dir {
        return Ok(dir.clone());
    }
    let state = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || env::var_os("HOME").map(|home| PathBuf::from(home).join(".local/state"));
    Ok(state.or_else(home).ok_or(DemoError::NoHome)?.join("rialto/demo"))
}

fn arguments(args: &Args, dir: &Path, logs: &Path, duration: u32, page: RawFd) -> Vec<String> {
    let Args { brokers, symbols, backend, seed, drop, .. } = args;
    let numbers = [
        ("--duration", duration.to_string()),
        ("--rate", args.pace().1.to_string()),
        ("--brokers", brokers.to_string()),
        ("--symbols", symbols.to_string()),
        ("--backend", backend.name().to_owned()),
        ("--dir", dir.display().to_string()),
        ("--seed", seed.to_string()),
        ("--inside-with-logs", logs.display().to_string()),
        ("--page", page.to_string()),
    ];
    let drop = drop.map(|datagram| ("--drop", datagram.to_string()));
    let history = Some(args.history()).filter(|minutes| *minutes > 0);
    let history = history.map(|minutes| ("--history", minutes.to_string()));
    let words = numbers
        .into_iter()
        .chain(drop)
        .chain(history)
        .flat_map(|(name, value)| [name.to_owned(), value]);
    let echo = args.bench_echo.then(|| "--bench-echo".to_owned());
    let on_disk = args.on_disk.then(|| "--on-disk".to_owned());
    ["demo".to_owned()].into_iter().chain(words).chain(echo).chain(on_disk).collect()
}

/// Makes the directory of the node's logs: in memory if they fit, else on the disk of `dir`. Also
/// returns how many seconds of trading fit. An endless demo takes at most half of the memory; if
/// that is too little for a minute, as in a container, it takes a part of the disk.
fn make_logs(args: &Args, dir: &Path) -> Result<(Scratch, u32), DemoError> {
    let memory = Path::new("/dev/shm");
    remove_abandoned(memory);
    let [in_memory, on_disk] = [memory, dir].map(|path| file::free_bytes(path).unwrap_or(0));
    let (mut duration, rate) = args.pace();
    let bytes_per_second = u64::from(rate).saturating_mul(BYTES_PER_ORDER);
    if args.is_endless() {
        let seconds_in = |bytes: u64| {
            let seconds = bytes.saturating_sub(RESERVE_BYTES) / bytes_per_second;
            u32::try_from(seconds).unwrap_or(u32::MAX)
        };
        let room = if seconds_in(in_memory) >= SHORT.0 {
            in_memory / 2
        } else {
            (on_disk / 2).min(ENDLESS_DISK_BYTES)
        };
        duration = duration.min(seconds_in(room)).max(SHORT.0);
    }
    let need = bytes_per_second.saturating_mul(duration.into()).saturating_add(RESERVE_BYTES);
    let parent = if args.on_disk {
        dir
    } else if in_memory >= need {
        memory
    } else if on_disk >= need {
        eprintln!(
            "demo: the logs may need {} MiB and /dev/shm has {}: they go to {}, expect higher \
                 latencies",
            need >> 20,
            in_memory >> 20,
            dir.display()
        );
        dir
    } else {
        return Err(DemoError::Space {
            need_mib: need >> 20,
            memory_mib: in_memory >> 20,
            disk_mib: on_disk >> 20,
            path: dir.to_owned(),
        });
    };
    let logs = Scratch::within(parent, "demo").map_err(DemoError::file("write to", parent))?;
    Ok((logs, duration))
}
