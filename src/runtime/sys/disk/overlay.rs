//! Finds out whether the files of an overlay file system reach a disk.
//!
//! The mount table cannot tell, because a container does not see the overlay's upper directory. So
//! a page is written and synced. A file system on a disk then marks the page as clean. On tmpfs and
//! ramfs it stays dirty, and so it does on a `volatile` overlay, which ignores syncs.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::path::Path;
use std::time::UNIX_EPOCH;
use std::{hint, process};

use memmap2::Mmap;

/// Whether a sync in `directory` writes nothing to a disk. It is `false` if this process may not
/// create files there, and so cannot find out.
pub(super) fn ignores_syncs(directory: &Path) -> io::Result<bool> {
    const FORBIDDEN: [ErrorKind; 3] =
        [ErrorKind::PermissionDenied, ErrorKind::ReadOnlyFilesystem, ErrorKind::NotADirectory];

    // Process ids repeat across containers.
    let nanos = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    let path = directory.join(format!(".rialto-probe-{}-{nanos}", process::id()));
    let file = match File::create_new(&path) {
        Ok(file) => file,
        Err(error) if FORBIDDEN.contains(&error.kind()) => return Ok(false),
        Err(error) => return Err(error),
    };
    let answer = stays_dirty(&file);
    fs::remove_file(&path)?;
    answer
}

fn stays_dirty(mut file: &File) -> io::Result<bool> {
    file.write_all(b"probe")?;
    file.sync_data()?;
    // SAFETY: this process has just created the file under a name that no other one uses, so
    // nothing changes or truncates it while it is mapped.
    let map = unsafe { Mmap::map(file)? };
    // The kernel counts only pages that have been touched.
    hint::black_box(map[0]);
    is_dirty(map.as_ptr().addr())
}

/// Whether the mapping that begins at `address` has a dirty page.
fn is_dirty(address: usize) -> io::Result<bool> {
    let heading = format!("{address:08x}-");
    let mut is_ours = false;
    for line in BufReader::new(File::open("/proc/self/smaps")?).split(b'\n') {
        // The names of other mapped files need not be UTF-8.
        let line = String::from_utf8_lossy(&line?).into_owned();
        is_ours |= line.starts_with(&heading);
        let mut words = line.split_whitespace();
        match words.next().filter(|_| is_ours) {
            Some("Shared_Dirty:" | "Private_Dirty:") if words.next() != Some("0") => {
                return Ok(true);
            }
            // The last line of an entry.
            Some("VmFlags:") => break,
            _ => {}
        }
    }
    Ok(false)
}
