//! Shows the user's `keys.toml` to the API server. That may not read the venue's directory, so it
//! has a hard link in its own folder, which must be renewed when an editor replaces the file.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::{fs, io, thread};

use rialto_console::help::warn;

use super::TURN;
use super::plan::WEB_FOLDER;

/// The name of the file and of its link.
pub(super) const KEYS: &str = "keys.toml";

/// Links the file in `dir`, and follows its replacement or removal until the result is dropped.
pub(super) fn follow(dir: &Path) -> io::Result<Sender<()>> {
    let file = dir.join(KEYS);
    let link = dir.join(WEB_FOLDER).join(KEYS);
    fs::hard_link(&file, &link)?;
    let mut linked = inode(&file);
    let (guard, dropped) = mpsc::channel();
    thread::Builder::new().name("keys".to_owned()).spawn(move || {
        while dropped.recv_timeout(TURN) == Err(RecvTimeoutError::Timeout) {
            let current = inode(&file);
            if current != linked
                && let Err(error) = relink(&file, &link)
            {
                // The keys of the former file must not stay valid.
                let _ = fs::remove_file(&link);
                let file = file.display();
                warn(format_args!("{file}: {error}; REST has no keys until a file replaces it"));
            }
            linked = current;
        }
    })?;
    Ok(guard)
}

fn inode(file: &Path) -> Option<u64> {
    fs::metadata(file).ok().map(|file| file.ino())
}

fn relink(file: &Path, link: &Path) -> io::Result<()> {
    let new = link.with_extension("new");
    let _ = fs::remove_file(&new);
    fs::hard_link(file.canonicalize()?, &new)?;
    fs::rename(new, link)
}
