//! `rialto log feed`: writes the feed of a trading day from the event log into a file.

use std::path::PathBuf;
use std::{fs, io};

use rialto_admin::units;
use rialto_console::println;
use rialto_event_store::LogKind;
use rialto_market_data::DayExport;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Position, SessionId};

use super::walk::{Walk, open};
use crate::CliError;

/// Sessions that an error lists.
const LISTED_MAX: usize = 10;

/// Arguments of `rialto log feed`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto log feed /var/lib/rialto/logs/events today.itch\n  \
    rialto log feed /var/lib/rialto/logs/events day.pcap.gz --session 2611230001\n\n\
    A name that ends with .pcap gives a capture of MoldUDP64 datagrams, any other Nasdaq's binary \
    ITCH file; a further .gz compresses it. `rialto replay` plays both. For a day that has left \
    the log, use `rialto archive feed`.")]
pub(super) struct Args {
    /// The event log's directory, which contains its segments.
    directory: PathBuf,
    /// The file to create.
    file: PathBuf,
    /// The day's session id, `YYMMDD` and four digits [default: the last day].
    #[arg(long, value_name = "ID")]
    session: Option<String>,
    /// Decimals of prices, as `feed.price_decimals` of the node.
    #[arg(long, default_value_t = 4, value_parser = units::decimals())]
    decimals: u8,
}

pub(super) fn run(args: &Args) -> Result<(), CliError> {
    let (session, start) = find_day(args)?;
    let mut events = open(&args.directory)?;
    let end = events.committed();
    events.seek(start)?;
    let mut export = DayExport::create(&args.file, session, args.decimals)?;
    let write = move || {
        while !export.has_ended() && events.position() < end {
            let Some(frame) = events.next_frame()? else { break };
            export.take(&frame)?;
        }
        Ok::<_, CliError>((export.has_ended(), export.finish()?))
    };
    // A part of a day would pass for the whole.
    let (has_ended, messages) = write().inspect_err(|_| drop(fs::remove_file(&args.file)))?;
    let open = if has_ended { "" } else { ", which has not ended" };
    println!("{}: {messages} messages of session {session}{open}", args.file.display());
    Ok(())
}

/// The wanted day's session, and the frame in which it begins.
fn find_day(args: &Args) -> Result<(SessionId, Position), CliError> {
    let refuse = |why: &str| io::Error::other(format!("{}: {why}", args.directory.display()));
    let mut walk = Walk::open_filled(&args.directory, "finding the day")?;
    if walk.kind() != LogKind::Events {
        return Err(refuse("not an event log; name the directory events beside it").into());
    }
    let mut days = Vec::new();
    while let Some(frame) = walk.next()? {
        for record in frame.records().map_while(Result::ok) {
            let Ok(Event::DayStarted(day)) = Event::parse(record.lines) else { continue };
            if args.session.as_ref() == Some(&day.session.text()) {
                return Ok((day.session, frame.header.start));
            }
            days.push((day.session, frame.header.start));
        }
    }
    match (&args.session, days.last()) {
        (_, None) => Err(refuse("no trading day begins in this log").into()),
        (None, Some(last)) => Ok(*last),
        (Some(wanted), Some(_)) => {
            let newest = days.iter().rev().take(LISTED_MAX).map(|(session, _)| session.text());
            let newest = newest.collect::<Vec<_>>().join(", ");
            Err(refuse(&format!("no session {wanted}; the newest are {newest}")).into())
        }
    }
}
