//! Selects records of a log by sequence, log time, port, symbol and kind.
//!
//! A record must pass all filters. Port and symbol are found by the names of fields, so filters
//! also work for new kinds of record.

use std::collections::BTreeSet;
use std::path::Path;

use rialto_admin::units;
use rialto_event_store::fields::{Content, Field, View, kind_names};
use rialto_event_store::{LogKind, LogRecord};
use rialto_protocol::types::command::Command;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{FrameHeader, InstrumentId, Nanos, Symbol};

use super::LogError;
use super::walk::{Walk, broken};
use crate::CliError;

/// The filters, as arguments.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Filters (all of them must hold)")]
pub(super) struct FilterArgs {
    /// Only records from this sequence on.
    #[arg(long, value_name = "SEQUENCE")]
    from: Option<u64>,
    /// Only records up to this sequence.
    #[arg(long, value_name = "SEQUENCE")]
    to: Option<u64>,
    /// Only records from this log time on: "2026-11-22 09:30:00.000000001" (UTC) or the beginning
    /// of such a time, or nanoseconds since 1970.
    #[arg(long, value_name = "TIME", value_parser = units::parse_moment)]
    since: Option<Nanos>,
    /// Only records before this log time.
    #[arg(long, value_name = "TIME", value_parser = units::parse_moment)]
    until: Option<Nanos>,
    /// Only records of the port with this number, which its `PortDefined` event tells.
    #[arg(long, value_name = "NUMBER")]
    port: Option<u32>,
    /// Only records about this instrument, including commands about orders that were entered for
    /// it.
    #[arg(long, value_parser = crate::views::symbol)]
    symbol: Option<Symbol>,
    /// Only records of this kind, such as `NewOrder`; may be repeated.
    #[arg(long, value_name = "KIND")]
    pub(super) kind: Vec<String>,
}

/// Passes every matching record of a log to `see`. Without a match it fails.
pub(super) fn select(
    directory: &Path,
    args: &FilterArgs,
    see: &mut dyn FnMut(&LogRecord<'_>, &Content<'_>) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut walk = Walk::open_filled(directory, "reading")?;
    let kind = walk.kind();
    let mut filter = Filter::new(args, kind)?;
    filter.skip(&mut walk)?;
    let mut seen = false;
    while let Some(frame) = walk.next()? {
        match filter.place(frame.header) {
            Place::Before => continue,
            Place::Behind => break,
            Place::Within => {}
        }
        for record in frame.records() {
            let record = record.map_err(|why| broken(directory, &frame, why))?;
            let content = Content::new(kind, record.lines);
            if filter.takes(&record, &content) {
                seen = true;
                see(&record, &content)?;
            }
        }
    }
    if seen { Ok(()) } else { Err(LogError::NothingMatches(directory.to_owned()).into()) }
}

/// A filter, with what it has learned from the records before.
#[derive(Debug)]
struct Filter<'a> {
    args: &'a FilterArgs,
    about: Option<About>,
}

/// The keys that identify the records about an instrument.
#[derive(Debug)]
struct About {
    symbol: Symbol,
    /// The instrument's number, once an `InstrumentDefined` event was read.
    instrument: Option<InstrumentId>,
    /// The instrument's orders of the day, as commands identify them: port, channel and user
    /// reference number. Takes 24 bytes per order, and some overhead.
    orders: BTreeSet<(u64, u64, u64)>,
}

/// How a frame relates to the filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    /// The frame has no matching records, and nothing that the filter must learn.
    Before,
    /// The frame may have matching records.
    Within,
    /// Neither this frame nor any later frame has matching records.
    Behind,
}

impl<'a> Filter<'a> {
    /// The filter for `args` in a log of this kind.
    fn new(args: &'a FilterArgs, kind: LogKind) -> Result<Self, LogError> {
        let names = kind_names(kind);
        if let Some(name) = args.kind.iter().find(|name| !names.contains(name)) {
            return Err(LogError::Kind { name: name.clone(), kind });
        }
        let about =
            args.symbol.map(|symbol| About { symbol, instrument: None, orders: BTreeSet::new() });
        Ok(Self { args, about })
    }

    /// Skips the segments before the first match without reading them, if the filter need not learn
    /// from them.
    fn skip(&self, walk: &mut Walk) -> Result<(), CliError> {
        let &FilterArgs { from, since, .. } = self.args;
        if self.about.is_some() || (from.is_none() && since.is_none()) {
            return Ok(());
        }
        walk.skip_to(|header| {
            from.is_none_or(|from| header.first_sequence <= from)
                && since.is_none_or(|since| header.time < since)
        })
    }

    /// Compares the frame's sequences and time with the filters.
    fn place(&self, header: &FrameHeader) -> Place {
        let &FilterArgs { from, to, since, until, .. } = self.args;
        let end = header.first_sequence + u64::from(header.count);
        if to.is_some_and(|to| header.first_sequence > to)
            || until.is_some_and(|until| header.time >= until)
        {
            Place::Behind
        } else if self.about.is_none()
            && (from.is_some_and(|from| end <= from)
                || since.is_some_and(|since| header.time < since))
        {
            Place::Before
        } else {
            Place::Within
        }
    }

    /// Whether the record passes the filters. Must be called for every record of the frames that
    /// are not skipped.
    fn takes(&mut self, record: &LogRecord<'_>, content: &Content<'_>) -> bool {
        // Evaluated first and always, because it learns from the record.
        let about = self.about.as_mut().is_none_or(|about| about.holds(content));
        let &FilterArgs { from, to, since, port, ref kind, .. } = self.args;
        about
            && from.is_none_or(|from| record.sequence >= from)
            && to.is_none_or(|to| record.sequence <= to)
            && since.is_none_or(|since| record.header.time >= since)
            && port.is_none_or(|port| port_of(content) == Some(port.into()))
            && (kind.is_empty() || kind.iter().any(|name| name == content.name()))
    }
}

fn port_of(content: &Content<'_>) -> Option<u64> {
    let mut port = None;
    content.fields(&mut |field| {
        if field.in_header && field.name == "port" {
            port = Some(field.number());
        }
    });
    port
}

/// The fields that tell whether a record is about an instrument.
#[derive(Default)]
struct Names {
    port: u64,
    channel: u64,
    instrument: Option<u64>,
    order: Option<u64>,
    original: Option<u64>,
    /// Whether a symbol in the record is the wanted one; none if it has no symbol.
    symbol: Option<bool>,
}

impl About {
    fn holds(&mut self, content: &Content<'_>) -> bool {
        match content.view {
            View::Command(Command::DayStart(_)) => self.orders.clear(),
            View::Event(Event::InstrumentDefined(defined)) if defined.symbol == self.symbol => {
                self.instrument = Some(defined.header.instrument);
            }
            _ => {}
        }
        let mut names = Names::default();
        content.fields(&mut |field| names.see(field, self.symbol));
        let Names { port, channel, instrument, order, original, symbol } = names;
        if let Some(instrument) = instrument {
            let here = self.instrument.is_some_and(|here| u64::from(here.0) == instrument);
            return here || symbol == Some(true);
        }
        let known = |order: Option<u64>| {
            order.is_some_and(|order| self.orders.contains(&(port, channel, order)))
        };
        let holds = symbol.unwrap_or_else(|| known(original) || known(order));
        if holds && let Some(order) = order {
            self.orders.insert((port, channel, order));
        }
        holds
    }
}

impl Names {
    fn see(&mut self, field: Field<'_>, wanted: Symbol) {
        match field.name {
            "port" if field.in_header => self.port = field.number(),
            "instrument" if field.in_header => self.instrument = Some(field.number()),
            "user_ref_idx" => self.channel = field.number(),
            "user_ref_num" => self.order = Some(field.number()),
            "orig_user_ref_num" => self.original = Some(field.number()),
            "symbol" | "asset" => self.symbol = Some(field.bytes == wanted.0),
            _ => {}
        }
    }
}
