//! Files with a sector that cannot be read until it is written again, as on a real disk.
//!
//! A thread serves the file through FUSE, mounted over its own path. So a test that needs one runs
//! in a mount namespace of its own.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::{env, thread};

use rialto_harness::{installed, prints};

const BLOCK_BYTES: u64 = 4_096;
const WRITE_BYTES_MAX: u32 = 128 << 10;

// Operations and error numbers of the FUSE protocol: see `linux/fuse.h`.
const FORGET: u32 = 2;
const GETATTR: u32 = 3;
const SETATTR: u32 = 4;
const OPEN: u32 = 14;
const READ: u32 = 15;
const WRITE: u32 = 16;
const RELEASE: u32 = 18;
const FSYNC: u32 = 20;
const INIT: u32 = 26;
const INTERRUPT: u32 = 36;
const FALLOCATE: u32 = 43;
const EIO: i32 = 5;
const ENOSYS: i32 = 38;
const EOPNOTSUPP: i32 = 95;

/// Runs the calling test again in a mount namespace, and there runs `scenario`.
pub(crate) fn in_mount_namespace(scenario: impl FnOnce()) {
    const IS_INSIDE: &str = "RIALTO_IN_MOUNT_NAMESPACE";
    if env::var_os(IS_INSIDE).is_some() {
        return scenario();
    }
    let mut again = installed("unshare", "util-linux");
    again.args(["--map-root-user", "--mount"]).arg(env::current_exe().unwrap()).env(IS_INSIDE, "1");
    again.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
    assert!(prints(&mut again).contains("1 passed"));
}

/// An unreadable sector. Processes that have mapped its file already do not notice it, and the
/// test's own process must not map it.
pub(crate) struct BadSector {
    path: PathBuf,
    is_bad: Arc<AtomicBool>,
}

impl BadSector {
    /// Makes the block with the byte at `offset` of the file at `path` unreadable.
    pub(crate) fn at(path: &Path, offset: u64) -> Self {
        let open = |path| File::options().read(true).write(true).open(path);
        let device = open(Path::new("/dev/fuse")).expect("this test needs FUSE");
        let first = offset - offset % BLOCK_BYTES;
        let is_bad = Arc::new(AtomicBool::new(true));
        let block = first..first + BLOCK_BYTES;
        let disk = Disk { file: open(path).unwrap(), block, is_bad: Arc::clone(&is_bad) };
        let mut mount = Command::new("mount");
        mount.args(["--internal-only", "--no-canonicalize", "--types", "fuse", "--options"]);
        mount.args(["fd=0,rootmode=100000,user_id=0,group_id=0", "disk"]).arg(path);
        prints(mount.stdin(device.try_clone().unwrap()));
        thread::spawn(move || disk.serve(&device));
        Self { path: path.to_owned(), is_bad }
    }

    /// Whether the sector has been written again.
    pub(crate) fn is_replaced(&self) -> bool {
        !self.is_bad.load(SeqCst)
    }

    /// The name of its file, with that of the log.
    pub(crate) fn file(&self) -> String {
        let above = self.path.ancestors().nth(2).unwrap();
        self.path.strip_prefix(above).unwrap().display().to_string()
    }
}

impl Drop for BadSector {
    fn drop(&mut self) {
        let mut unmount = Command::new("umount");
        let _ends_with_the_namespace = unmount.arg("-lc").arg(&self.path).output();
    }
}

struct Disk {
    file: File,
    block: Range<u64>,
    is_bad: Arc<AtomicBool>,
}

fn word(bytes: &[u8], at: usize) -> u32 {
    u32::from_ne_bytes(*bytes[at..].first_chunk().unwrap())
}

fn words(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_ne_bytes()).collect()
}

impl Disk {
    /// Answers the kernel's requests until the file is unmounted.
    fn serve(&self, mut device: &File) {
        let mut request = vec![0; 2 * WRITE_BYTES_MAX as usize];
        while let Ok(length) = device.read(&mut request) {
            let (header, body) = request[..length].split_at(40);
            let (error, answer) = match word(header, 4) {
                FORGET | INTERRUPT => continue,
                operation => match self.answer(operation, body) {
                    Ok(answer) => (0, answer),
                    Err(error) => (-error, Vec::new()),
                },
            };
            let length = u32::try_from(16 + answer.len()).unwrap();
            let reply = [&words(&[length, error.cast_unsigned()]), &header[8..16], &answer];
            let _may_be_interrupted = device.write(&reply.concat());
        }
    }

    fn answer(&self, operation: u32, body: &[u8]) -> Result<Vec<u8>, i32> {
        // The tests' files are far smaller than 4 GiB.
        let range = || u64::from(word(body, 8))..u64::from(word(body, 8) + word(body, 16));
        let is_hit = || {
            let Range { start, end } = range();
            self.is_bad.load(SeqCst) && start < self.block.end && self.block.start < end
        };
        match operation {
            // Version 7.31, without readahead and with large writes.
            INIT => {
                Ok(words(&[7, 31, 0, 1 << 5, 0, WRITE_BYTES_MAX, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0]))
            }
            GETATTR | SETATTR => {
                let size = u32::try_from(self.file.metadata().unwrap().len()).unwrap();
                let valid_s = words(&[1_000, 0, 0, 0]);
                let inode_and_size = words(&[1, 0, size, 0, size / 512, 0]);
                let times = words(&[0; 9]);
                let mode_and_links = words(&[0o100_600, 1, 0, 0, 0, 4_096, 0]);
                Ok([valid_s, inode_and_size, times, mode_and_links].concat())
            }
            // The page cache outlasts the open file.
            OPEN => Ok(words(&[0, 0, 1 << 1, 0])),
            READ if is_hit() => Err(EIO),
            READ => {
                let mut bytes = vec![0; word(body, 16) as usize];
                let count = self.file.read_at(&mut bytes, range().start).unwrap();
                bytes.truncate(count);
                Ok(bytes)
            }
            WRITE => {
                if is_hit() {
                    if range().start > self.block.start || range().end < self.block.end {
                        return Err(EIO);
                    }
                    self.is_bad.store(false, SeqCst);
                }
                self.file.write_all_at(&body[40..], range().start).unwrap();
                Ok(words(&[word(body, 16), 0]))
            }
            // The file has its full size already.
            FALLOCATE if word(body, 24) != 0 => Err(EOPNOTSUPP),
            FALLOCATE | RELEASE | FSYNC => Ok(Vec::new()),
            _ => Err(ENOSYS),
        }
    }
}
