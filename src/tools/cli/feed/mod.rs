//! `rialto feed`: subscribes to the market data feed and prints it.

#[cfg(feature = "aeron")]
mod aeron;
mod line;

use std::fs;
use std::io::{self, BufWriter, Write};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_admin::units;
use rialto_admin::units::{show_price, show_time};
use rialto_client::source::FeedSource;
use rialto_client::{Addresses, BookBuilder, ClientError, FeedItem, FeedOrder};
use rialto_control_plane::signals;
use rialto_protocol::types::BookDumpHeader;
use rialto_protocol::wire::itch::{AddOrder, Message};
use rialto_protocol::wire::mold;
use rialto_runtime::agent::StopFlag;
use rialto_runtime::sys::disk::file::sync_output;
use serde_json::json;

use self::line::Line;
use crate::feed_file::Recorder;
use crate::{CliError, quiet_end};

/// How long to wait for a datagram before checking the clock and the signals.
const TURN: Duration = Duration::from_millis(50);
/// After the subscriber is told to stop, it still takes what has arrived, for at most this long.
const DRAIN_MAX: Duration = Duration::from_secs(2);
/// As [`TURN`], while lost messages or a snapshot are awaited.
const RECOVERY_TURN: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Arguments of `rialto feed`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto feed --group 239.9.9.9:9100 --interface 10.9.0.2\n  \
    rialto feed --group 239.9.9.9:9100 --interface 10.9.0.2 --quiet --from-start --books-out \
    books.txt\n  \
    rialto feed --group 239.9.9.9:9100 --interface 10.9.0.2 --quiet --drop 100 --json    what a \
    gap does\n  \
    rialto feed --aeron 239.9.9.11:9100 --interface 10.9.0.2 --recover 10.9.0.3:9101\n  \
    rialto feed --group 239.9.9.9:9100 --interface 10.9.0.2 --recover 10.9.0.3:9101 --snapshot \
    10.9.0.3:9102\n\n\
    The last example has complete books whenever it is started: it begins with a snapshot and \
    requests lost messages. The addresses are `recovery.requests` and `recovery.snapshots` in the \
    node's configuration.\n\
    The books are written at the end of the session, at --until, or at SIGINT or SIGTERM.")]
pub struct Args {
    /// The feed's multicast group; or the address of --interface, for a feed that is sent to it.
    #[arg(long, value_name = "GROUP:PORT", required_unless_present = "aeron")]
    group: Option<SocketAddrV4>,
    /// Subscribe over Aeron instead: to GROUP:PORT by multicast, to the control port NODE:PORT of a
    /// node, or to a channel's URI. Repeat it for several nodes.
    #[arg(long, value_name = "CHANNEL", conflicts_with = "group", value_parser = channel)]
    aeron: Vec<String>,
    /// Aeron's stream id.
    #[arg(long, value_name = "ID", default_value_t = 1001, conflicts_with = "group")]
    stream: i32,
    /// Where Aeron's media driver keeps its buffers.
    #[arg(long, value_name = "DIRECTORY", default_value = "/dev/shm", conflicts_with = "group")]
    shared_memory: PathBuf,
    /// The address of the interface on which to join the group.
    #[arg(long, value_name = "ADDRESS", default_value_t = Ipv4Addr::LOCALHOST)]
    interface: Ipv4Addr,
    /// Print one line per second instead of one per message.
    #[arg(long)]
    quiet: bool,
    /// Count messages that were sent before the first received datagram as missing.
    #[arg(long)]
    from_start: bool,
    /// Write all order books to this file at the end.
    #[arg(long, value_name = "FILE")]
    books_out: Option<PathBuf>,
    /// Write the messages to this new file: a capture if its name ends with .pcap, else Nasdaq's
    /// binary ITCH file. A further .gz compresses it. A gap gives exit status 1.
    #[arg(long, value_name = "FILE", conflicts_with = "snapshot")]
    write: Option<PathBuf>,
    /// Stop after the message with this sequence.
    #[arg(long, value_name = "SEQUENCE")]
    until: Option<u64>,
    /// Discard the N-th datagram with messages, to simulate a loss.
    #[arg(long, value_name = "N")]
    drop: Option<u64>,
    /// Discard every N-th datagram.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(2..))]
    drop_every: Option<u64>,
    /// Request lost messages from these re-request servers, which are tried in turn. It may be
    /// repeated.
    #[arg(long, value_name = "HOST:PORT,...")]
    recover: Vec<Addresses>,
    /// Begin with a snapshot instead of the first message received. It comes from the first of
    /// these servers that has one.
    #[arg(long, value_name = "HOST:PORT,...", conflicts_with = "from_start")]
    snapshot: Option<Addresses>,
    /// Number of decimals of prices.
    #[arg(long, default_value_t = 4, value_parser = units::decimals())]
    decimals: u8,
    /// Print a summary as a JSON object in the last line.
    #[arg(long)]
    json: bool,
}

fn channel(text: &str) -> Result<String, &'static str> {
    let is_one = text.starts_with("aeron:") || text.parse::<Addresses>().is_ok();
    is_one.then(|| text.to_owned()).ok_or("must be HOST:PORT,... or aeron:udp?...")
}

/// Runs the subscriber until the session ends or it is told to stop.
///
/// # Errors
/// A socket or file error, or an error of the snapshot server.
pub fn run(args: &Args) -> Result<(), CliError> {
    let stop = signals::stop()?;
    let mut line = line::join(args)?;
    let out = BufWriter::new(io::stdout().lock());
    let subscriber = Subscriber {
        args,
        order: order(args)?,
        books: BookBuilder::new(),
        recorder: Recorder::create(args.write.as_deref(), args.group)?,
        datagrams: 0,
        with_messages: 0,
        applied: 0,
        over: false,
        out,
    };
    quiet_end(subscriber.run(&mut *line, &stop))
}

/// Makes the source of messages that the arguments ask for.
fn order(args: &Args) -> Result<FeedSource, ClientError> {
    if !args.recover.is_empty() || args.snapshot.is_some() {
        return FeedSource::whole(Addresses::joined(&args.recover).as_ref(), args.snapshot.clone());
    }
    Ok(FeedSource::Plain(FeedOrder::new(args.from_start)))
}

/// A subscriber, with the books that it has built.
struct Subscriber<'a, W> {
    args: &'a Args,
    order: FeedSource,
    books: BookBuilder,
    recorder: Recorder,
    datagrams: u64,
    /// The datagrams that `--drop` counts: a lost heartbeat leaves no gap.
    with_messages: u64,
    /// Sequence of the last message in the books.
    applied: u64,
    /// Whether the session has ended, or the books have reached `--until`.
    over: bool,
    out: W,
}

impl<W: Write> Subscriber<'_, W> {
    fn run(mut self, line: &mut dyn Line, stop: &StopFlag) -> Result<(), CliError> {
        // A closed pipe ends the subscription; the books are still written.
        quiet_end(self.listen(line, stop))?;
        self.finish(line)
    }

    fn listen(&mut self, line: &mut dyn Line, stop: &StopFlag) -> Result<(), CliError> {
        writeln!(self.out, "joined {}", line.describe())?;
        self.out.flush()?;
        let mut line_at = Instant::now() + SECOND;
        let mut messages_before = 0;
        let mut drained_by = None;
        while !self.over {
            let now = Instant::now();
            if now >= line_at {
                line_at = now + SECOND;
                messages_before = self.each_second(messages_before)?;
            }
            if stop.is_set() && now > *drained_by.get_or_insert(now + DRAIN_MAX) {
                break;
            }
            let turn = if self.order.is_recovering() { RECOVERY_TURN } else { TURN };
            line.report(&mut self.out)?;
            match line.receive(turn)? {
                Some(datagram) => self.take(datagram)?,
                None if stop.is_set() => break,
                None => self.out.flush()?,
            }
            self.recover()?;
        }
        Ok(())
    }

    fn take(&mut self, datagram: &[u8]) -> io::Result<()> {
        self.datagrams += 1;
        let has_messages = datagram.len() > mold::HEADER_BYTES;
        self.with_messages += u64::from(has_messages);
        let is_dropped = (has_messages && self.args.drop == Some(self.with_messages))
            || self.args.drop_every.is_some_and(|every| self.datagrams.is_multiple_of(every));
        if is_dropped {
            return Ok(());
        }
        self.hear(|order, each| order.take(datagram, each))
    }

    /// Applies a snapshot once it has been read, and requests missing messages.
    fn recover(&mut self) -> Result<(), CliError> {
        if let Some(snapshot) = self.order.snapshot()? {
            self.books = BookBuilder::new();
            snapshot.messages().for_each(|message| self.books.apply(message));
            self.applied = snapshot.sequence();
            let count = snapshot.messages().count();
            writeln!(self.out, "session {}", snapshot.session())?;
            writeln!(self.out, "snapshot: {count} messages, up to {} of the feed", self.applied)?;
            self.over = self.args.until.is_some_and(|last| self.applied >= last);
            self.hear(|order, each| order.begin(&snapshot, each))?;
        }
        let mut asked = Ok(());
        self.hear(|order, each| asked = order.recover(each))?;
        Ok(asked?)
    }

    /// Applies and prints the items that `give` passes on.
    fn hear(
        &mut self,
        give: impl FnOnce(&mut FeedSource, &mut dyn FnMut(FeedItem<'_>)),
    ) -> io::Result<()> {
        let Self { args, order, books, recorder, applied, over, out, .. } = self;
        let mut written = Ok(());
        give(order, &mut |item| {
            if !*over && written.is_ok() {
                written = recorder.take(&item);
            }
            let last = args.until.unwrap_or(u64::MAX);
            let line = match item {
                _ if *over => return,
                FeedItem::SessionBegan(session) => {
                    *books = BookBuilder::new();
                    *applied = 0;
                    format!("session {session}")
                }
                FeedItem::Gap { first, count } => {
                    *applied = (first + count - 1).min(last);
                    *over = *applied == last;
                    format!("gap: {count} messages from {first} on are missing")
                }
                FeedItem::EndOfSession => {
                    *over = true;
                    "end of session".to_owned()
                }
                FeedItem::Message { sequence, message } => {
                    books.apply(message);
                    *applied = sequence;
                    *over = *applied == last;
                    if args.quiet {
                        return;
                    }
                    format!("{sequence} {}", show(message, args.decimals))
                }
            };
            if written.is_ok() {
                written = writeln!(out, "{line}");
            }
        });
        written
    }

    /// Prints the line of each second, and returns the number of messages so far.
    fn each_second(&mut self, before: u64) -> io::Result<u64> {
        let seen = self.order.counters();
        if self.args.quiet {
            writeln!(
                self.out,
                "sequence {} messages/s {} gaps {} missing {} orders {}",
                self.applied,
                seen.messages.saturating_sub(before),
                seen.gaps,
                seen.missing,
                self.books.orders()
            )?;
        }
        self.out.flush()?;
        Ok(seen.messages)
    }

    /// Whether the books are the node's. A subscriber that has heard nothing cannot know.
    fn is_complete(&self) -> bool {
        self.order.session().is_some() && self.order.is_complete() && self.books.anomalies() == 0
    }

    fn finish(mut self, line: &dyn Line) -> Result<(), CliError> {
        // Books and summary are also wanted if the file has a gap.
        let recorded = self.recorder.finish();
        let seen = self.order.counters();
        let complete = self.is_complete();
        if let Some(path) = &self.args.books_out {
            let header = BookDumpHeader { sequence: self.applied, gaps: seen.gaps, complete };
            let mut text = String::new();
            self.books.write(header, &mut text).map_err(io::Error::other)?;
            fs::write(path, text).and_then(|()| sync_output(path)).map_err(|error| {
                io::Error::new(error.kind(), format!("{}: {error}", path.display()))
            })?;
        }
        if self.args.json {
            let mut summary = json!({
                "session": self.order.session().map(|session| session.text()),
                "sequence": self.applied,
                "feed_messages": seen.messages,
                "feed_gaps": seen.gaps,
                "feed_missing": seen.missing,
                "feed_duplicates": seen.duplicates,
                "feed_recovered": self.order.recovered(),
                "datagrams": self.datagrams,
                "instruments": self.books.instruments(),
                "orders": self.books.orders(),
                "anomalies": self.books.anomalies(),
                "complete": complete,
            });
            line.summarise(&mut summary);
            writeln!(self.out, "{summary}")?;
        }
        self.out.flush()?;
        Ok(recorded?)
    }
}

/// An order that rests in the book, as text.
fn show_add(m: &AddOrder, decimals: u8) -> String {
    let side = if m.side == b'B' { "buy" } else { "sell" };
    let at = show_price(u64::from(m.price.get()), decimals);
    format!("add       order {} {side} {} {} at {at}", m.order_ref, m.shares, m.symbol)
}

/// A message as text.
fn show(message: &[u8], decimals: u8) -> String {
    let price = |price: u32| show_price(u64::from(price), decimals);
    let (header, what) = match Message::parse(message) {
        Err(error) => return error.to_string(),
        Ok(Message::Other(kind)) => return format!("message of type {}", char::from(kind)),
        Ok(Message::SystemEvent(m)) => (m.header, format!("system    {}", char::from(m.code))),
        Ok(Message::StockDirectory(m)) => {
            let locate = m.header.locate;
            let lot = m.round_lot_size;
            (m.header, format!("directory {} locate {locate} lot {lot}", m.symbol))
        }
        Ok(Message::TradingAction(m)) => {
            (m.header, format!("trading   {} {}", m.symbol, char::from(m.state)))
        }
        Ok(Message::AddOrder(m)) => (m.header, show_add(m, decimals)),
        Ok(Message::AttributedOrder(m)) => {
            (m.order.header, format!("{} of {}", show_add(&m.order, decimals), m.firm))
        }
        Ok(Message::ShortSaleRestriction(m)) => {
            let rule = if m.action == b'0' { "allowed" } else { "restricted" };
            (m.header, format!("short     {} {rule}", m.symbol))
        }
        Ok(Message::OrderExecuted(m)) => {
            let order = m.order_ref;
            let shares = m.shares;
            let number = m.match_number;
            (m.header, format!("executed  order {order} {shares} match {number}"))
        }
        Ok(Message::OrderCancel(m)) => {
            (m.header, format!("cancel    order {} {}", m.order_ref, m.shares))
        }
        Ok(Message::OrderReplace(m)) => {
            let at = price(m.price.get());
            let original = m.original;
            let order = m.order_ref;
            let shares = m.shares;
            (m.header, format!("replace   order {original} by {order} {shares} at {at}"))
        }
        Ok(Message::Trade(m)) => {
            let shares = m.shares;
            let symbol = m.symbol;
            let number = m.match_number;
            let at = price(m.price.get());
            (m.header, format!("trade     {shares} {symbol} at {at} match {number}"))
        }
        Ok(Message::OrderExecutedWithPrice(m)) => {
            let at = price(m.price.get());
            let order = m.order_ref;
            let shares = m.shares;
            let number = m.match_number;
            (m.header, format!("executed  order {order} {shares} at {at} match {number}"))
        }
        Ok(Message::BrokenTrade(m)) => (m.header, format!("broken    match {}", m.match_number)),
        Ok(Message::CrossTrade(m)) => {
            let at = price(m.price.get());
            let shares = m.shares;
            let symbol = m.symbol;
            let cross = char::from(m.cross);
            (m.header, format!("cross     {cross} {shares} {symbol} at {at}"))
        }
        Ok(Message::Imbalance(m)) => {
            let near = price(m.near.get());
            let far = price(m.far.get());
            let paired = m.paired;
            let imbalance = m.imbalance;
            let symbol = m.symbol;
            let side = char::from(m.direction);
            let shares = format!("{paired} paired {imbalance} left {side}");
            (m.header, format!("indicated {symbol} {shares} near {near} far {far}"))
        }
        Ok(Message::OrderDelete(m)) => (m.header, format!("delete    order {}", m.order_ref)),
    };
    format!("{} {what}", show_time(header.timestamp()))
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{InstrumentId, SessionId, Symbol};
    use rialto_protocol::wire::itch::{Header, StockDirectory};
    use rialto_protocol::wire::mold::{PacketBuilder, end_of_session};
    use zerocopy::IntoBytes as _;

    use super::*;

    fn args() -> Args {
        Args {
            group: Some(SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9_100)),
            aeron: Vec::new(),
            stream: 1001,
            shared_memory: PathBuf::new(),
            interface: Ipv4Addr::LOCALHOST,
            quiet: false,
            from_start: true,
            books_out: None,
            write: None,
            until: None,
            drop: None,
            drop_every: None,
            recover: Vec::new(),
            snapshot: None,
            decimals: 4,
            json: false,
        }
    }

    fn subscriber(args: &Args) -> Subscriber<'_, Vec<u8>> {
        Subscriber {
            args,
            order: order(args).unwrap(),
            books: BookBuilder::new(),
            recorder: Recorder::default(),
            datagrams: 0,
            with_messages: 0,
            applied: 0,
            over: false,
            out: Vec::new(),
        }
    }

    fn day() -> SessionId {
        SessionId::new("2611220001").unwrap()
    }

    /// The datagrams of a directory message and three orders, one message in each.
    fn datagrams() -> Vec<Vec<u8>> {
        let symbol = Symbol::new("ACME").unwrap();
        let mut directory = [b' '; 39];
        let header = Header::new(b'R', InstrumentId(1), 0);
        directory[..11].copy_from_slice(header.as_bytes());
        directory[11..19].copy_from_slice(&symbol.0);
        assert_eq!(directory.len(), size_of::<StockDirectory>());
        let mut messages = vec![directory.to_vec()];
        for order_ref in 11_u64..14 {
            let header = Header::new(b'A', InstrumentId(1), 34_200_000_000_001);
            let (order_ref, shares, price) = (order_ref.into(), 100.into(), 105_000.into());
            let add = AddOrder { header, order_ref, side: b'B', shares, symbol, price };
            messages.push(add.as_bytes().to_vec());
        }
        let datagram = |(sequence, message): (u64, Vec<u8>)| {
            let mut builder = PacketBuilder::new(day(), sequence);
            builder.push(&message).unwrap();
            builder.packet().to_vec()
        };
        (1..).zip(messages).map(datagram).collect()
    }

    fn told(subscriber: &Subscriber<'_, Vec<u8>>) -> String {
        String::from_utf8(subscriber.out.clone()).unwrap()
    }

    #[derive(Debug, clap::Parser)]
    struct Command {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn the_examples_in_the_help_can_be_parsed() {
        let help =
            <Command as clap::CommandFactory>::command().get_after_help().unwrap().to_string();
        let examples = help.lines().filter_map(|line| line.trim().strip_prefix("rialto "));
        let mut tried = 0;
        for example in examples {
            let words = example.split("  ").next().unwrap().split(' ');
            let parsed = <Command as clap::Parser>::try_parse_from(words);
            assert!(parsed.is_ok(), "{example}: {parsed:?}");
            tried += 1;
        }
        assert_eq!(tried, 5);
    }

    #[test]
    fn messages_are_printed_and_applied_to_the_books() {
        let args = args();
        let mut subscriber = subscriber(&args);
        assert!(!subscriber.is_complete(), "it has heard nothing");
        for datagram in datagrams() {
            subscriber.take(&datagram).unwrap();
        }
        assert!(subscriber.is_complete());
        let told = told(&subscriber);
        assert!(told.starts_with("session 2611220001\n1 00:00:00.000000000 directory ACME"));
        let add = "2 09:30:00.000000001 add       order 11 buy 100 ACME at 10.5000\n";
        assert!(told.contains(add), "{told}");
        assert_eq!((subscriber.applied, subscriber.books.orders()), (4, 3));
        subscriber.take(&end_of_session(day(), 5)).unwrap();
        assert!(subscriber.over);
    }

    #[test]
    fn a_dropped_datagram_is_a_gap_and_leaves_the_books_incomplete() {
        let args = Args { drop: Some(3), quiet: true, ..args() };
        let mut subscriber = subscriber(&args);
        for datagram in datagrams() {
            subscriber.take(&datagram).unwrap();
        }
        assert_eq!(
            told(&subscriber),
            "session 2611220001\ngap: 1 messages from 3 on are missing\n"
        );
        assert_eq!((subscriber.books.orders(), subscriber.order.is_complete()), (2, false));
    }

    #[test]
    fn the_dropped_datagram_is_no_heartbeat() {
        let args = Args { drop: Some(2), quiet: true, ..args() };
        let mut subscriber = subscriber(&args);
        for (next, datagram) in (2..).zip(datagrams()) {
            subscriber.take(&datagram).unwrap();
            subscriber.take(&mold::heartbeat(day(), next)).unwrap();
        }
        assert!(told(&subscriber).ends_with("gap: 1 messages from 2 on are missing\n"));
    }

    #[test]
    fn the_books_stop_at_the_requested_sequence() {
        let args = Args { until: Some(3), ..args() };
        let mut subscriber = subscriber(&args);
        for datagram in datagrams() {
            subscriber.take(&datagram).unwrap();
        }
        assert!(subscriber.over);
        assert_eq!((subscriber.applied, subscriber.books.orders()), (3, 2));
    }
}
