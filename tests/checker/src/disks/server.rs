//! The process that serves a host's disk through FUSE, as the file of a loop device. The loop
//! driver passes on every write, however a program has made it, and turns a flush into `fsync`.
//!
//! Every name in the mounted directory stands for the disk, and opening one attaches a new drive to
//! the current image. So a host can boot from a new image while the kernel still holds its former
//! file system. The checker sends its [`Order`]s through a socket.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::{Duration, UNIX_EPOCH};
use std::{env, thread};

use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner,
    OpenFlags, ReplyAttr, ReplyData, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyWrite, Request,
    WriteFlags,
};
use serde::{Deserialize, Serialize};

use super::DISK_BYTES;
use super::drive::Drive;
use crate::Failure;
use crate::script::random_for;

/// The time that a slow disk takes for a write. A sync needs several.
const SLOW_WRITE: Duration = Duration::from_secs(1);
/// How long the kernel may remember names and attributes, which never change.
const VALID: Duration = Duration::from_hours(24);

/// How a disk treats writes and flushes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Behaviour {
    #[default]
    Works,
    Slow,
    /// It completes no write and no flush.
    Hangs,
    /// It completes a flush without storing anything.
    IgnoresFlushes,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Order {
    Behave(Behaviour),
    /// Writes a random subset of the cached sectors to the file `copy`, and answers with the number
    /// of cached sectors.
    Spill {
        copy: PathBuf,
        percent: usize,
        seed: u64,
    },
}

fn socket_name(host: u32) -> String {
    format!("device{host}.socket")
}

/// Has the server of a host's disk carry out an order, and returns its answer.
pub(super) fn send(directory: &Path, host: u32, order: &Order) -> Result<usize, Failure> {
    // The directory's own path may be too long for the address of a socket.
    let directory = File::open(directory)?;
    let socket = format!("/proc/self/fd/{}/{}", directory.as_raw_fd(), socket_name(host));
    let mut stream = UnixStream::connect(socket)?;
    writeln!(stream, "{}", serde_json::to_string(order)?)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    answer.parse().map_err(|_| format!("the disk of host {host}: {order:?}: {answer}").into())
}

/// Serves `diskHOST.img` at `deviceHOST`, both in `directory`, until the process is killed.
pub(crate) fn serve(directory: &Path, host: u32) -> Result<(), Failure> {
    env::set_current_dir(directory)?;
    let listener = UnixListener::bind(socket_name(host))?;
    let shared = Arc::new(Shared::default());
    let ordered = Arc::clone(&shared);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let answer = ordered.obey(&stream).map_or_else(|e| e.to_string(), |n| n.to_string());
            let _the_checker_has_ended = stream.write_all(answer.as_bytes());
        }
    });
    let next_number = AtomicU64::new(INodeNo::ROOT.0 + 1);
    let device = Device { image: format!("disk{host}.img").into(), shared, next_number };
    Ok(fuser::mount(device, format!("device{host}"), &fuser::Config::default())?)
}

#[derive(Debug, Default)]
struct State {
    behaviour: Behaviour,
    /// By file handle. The last one belongs to the host's current boot.
    drives: BTreeMap<u64, Drive>,
}

impl State {
    fn drive(&mut self, handle: FileHandle) -> &mut Drive {
        self.drives.get_mut(&handle.0).expect("the kernel uses only open handles")
    }
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    /// Signals a change of the behaviour.
    changed: Condvar,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panics")
    }

    fn obey(&self, stream: &UnixStream) -> Result<usize, Failure> {
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line)?;
        match serde_json::from_str(&line)? {
            Order::Behave(behaviour) => {
                self.lock().behaviour = behaviour;
                self.changed.notify_all();
                Ok(0)
            }
            Order::Spill { copy, percent, seed } => {
                let copy = File::options().write(true).open(copy)?;
                let state = self.lock();
                let (_, drive) = state.drives.last_key_value().ok_or("it is not attached")?;
                Ok(drive.spill(&copy, percent, &mut random_for(seed, "cache"))?)
            }
        }
    }

    /// Waits for the time of a write, if the disk is slow.
    fn delay(&self) {
        let is_slow = |state: &mut State| state.behaviour == Behaviour::Slow;
        drop(self.changed.wait_timeout_while(self.lock(), SLOW_WRITE, is_slow));
    }

    /// Waits until the disk does not hang.
    fn responsive(&self) -> MutexGuard<'_, State> {
        let hangs = |state: &mut State| state.behaviour == Behaviour::Hangs;
        self.changed.wait_while(self.lock(), hangs).expect("no thread panics")
    }
}

#[derive(Debug)]
struct Device {
    image: PathBuf,
    shared: Arc<Shared>,
    /// For inodes and file handles.
    next_number: AtomicU64,
}

impl Device {
    fn new_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }
}

fn attributes(ino: INodeNo) -> FileAttr {
    FileAttr {
        ino,
        size: DISK_BYTES,
        blocks: 0,
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind: if ino == INodeNo::ROOT { FileType::Directory } else { FileType::RegularFile },
        perm: 0o700,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: 4_096,
        flags: 0,
    }
}

impl Filesystem for Device {
    fn lookup(&self, _: &Request, _: INodeNo, _: &OsStr, reply: ReplyEntry) {
        reply.entry(&VALID, &attributes(INodeNo(self.new_number())), Generation(0));
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply.attr(&VALID, &attributes(ino));
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        match File::options().read(true).write(true).open(&self.image) {
            Ok(image) => {
                let handle = self.new_number();
                self.shared.lock().drives.insert(handle, Drive::new(image));
                // The kernel's page cache must not stand between the loop device and the drive.
                reply.opened(FileHandle(handle), FopenFlags::FOPEN_DIRECT_IO);
            }
            Err(error) => reply.error(error.into()),
        }
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let read = self.shared.lock().drive(handle).read(offset, size as usize);
        match read {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(error.into()),
        }
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        bytes: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        self.shared.delay();
        let written = self.shared.responsive().drive(handle).write(offset, bytes);
        match written {
            Ok(()) => reply.written(u32::try_from(bytes.len()).expect("FUSE counts in 32 bits")),
            Err(error) => reply.error(error.into()),
        }
    }

    fn fsync(&self, _: &Request, _: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        let mut state = self.shared.responsive();
        let flushed: io::Result<()> = match state.behaviour {
            Behaviour::IgnoresFlushes => Ok(()),
            _ => state.drive(handle).flush(),
        };
        match flushed {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(error.into()),
        }
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.shared.lock().drives.remove(&handle.0);
        reply.ok();
    }
}
