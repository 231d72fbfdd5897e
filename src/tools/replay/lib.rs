//! `rialto replay`: plays a recorded market through a node, as one of its clients.
//!
//! `record` reads the files, twice. The first pass, `survey`, checks them and describes their
//! `market`, with which a local venue starts. In the second, `player` hands each message to
//! `convert` at its time, and `session` sends the orders that result. `verify` compares. `lockstep`
//! takes the place of venue, player and session with an engine in the record's time.
#![warn(clippy::print_stderr)]

mod book;
mod command;
mod convert;
mod cursor;
mod flow;
mod lockstep;
mod market;
mod player;
mod progress;
mod record;
mod repairs;
mod session;
mod summary;
mod survey;
mod units;
mod users;
mod verify;

use std::io::Cursor;
use std::path::{Path, PathBuf};

use rialto_local::error;
use rialto_local::error::Result;

pub use self::command::{Args, Playback, Selection, run};
use self::convert::Converter;
pub use self::flow::flow;
use self::record::{Input, Record, Symbols};
use self::survey::Survey;

/// Only reads a record, and counts its messages: the baseline of `rialto bench replay`.
///
/// # Errors
/// A file cannot be read or has a fault.
pub fn count_messages(files: &[PathBuf]) -> Result<u64> {
    let mut record = Record::whole(files)?;
    let mut count = 0;
    while record.next()?.is_some() {
        count += 1;
    }
    Ok(count)
}

/// Converts the bytes of a file into orders, and sends none: for fuzzing.
///
/// # Errors
/// The file has a fault.
///
/// # Panics
/// The orders would leave a book crossed.
pub fn dry_run(name: &Path, bytes: &[u8]) -> Result<()> {
    lockstep::dry_run(bytes);
    let open = || Input::of(name, bytes.len() as u64, Cursor::new(bytes.to_vec()));
    if let (_, record::Content::Depth(mut file)) = open()? {
        while file.next_change()?.is_some() {}
        return Ok(());
    }
    let record = || Record::of(vec![open()?], Symbols::default(), None);
    let survey = Survey::of(&mut record()?, 0)?;
    let mut record = record()?;
    let mut converter = Converter::new(record.format, &survey);
    while let Some(event) = record.next()? {
        converter.take(&event);
        converter.out.requests.clear();
        for book in &converter.books {
            assert!(!book.entered.is_crossed());
        }
    }
    Ok(())
}
