//! Archives a running node's logs as a venue does, but with parts of 2,000 events instead of 4 Mi.
//! It leaves the open day unfinished. `venue-4/README.md` says how to build it.

use rialto_archive::eod::archive_next;

fn main() {
    let arguments: Vec<std::path::PathBuf> = std::env::args().map(Into::into).collect();
    let [_, logs, archive] = &arguments[..] else { panic!("usage: parts LOGS ARCHIVE") };
    while archive_next(logs, archive, 2_000, Some(&mut || false)).unwrap().is_some() {}
}
