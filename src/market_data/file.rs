//! The feed as a file: Nasdaq's binary file, in which each message follows its length, or a pcap
//! capture of MoldUDP64 datagrams.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use rialto_event_store::Frame;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{Nanos, SessionId};
use rialto_protocol::wire::itch::Header;
use rialto_protocol::wire::mold::{PacketBuilder, end_of_session};
use rialto_runtime::sys::disk::file::sync_output;
use zerocopy::FromBytes as _;

use crate::messages::Messages;

/// The group that a capture names if none is known, as for past days.
const USUAL_GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9_100);
/// The sender in a capture: an address that RFC 5737 reserves for documentation.
const SOURCE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
/// Nanosecond timestamps, version 2.4, no time zone, frames of up to 65,535 bytes, Ethernet.
const PCAP_HEADER: [u32; 6] = [0xA1B2_3C4D, 0x0004_0002, 0, 0, 65_535, 1];
const ETHERNET_BYTES: u16 = 14;
const IPV4_BYTES: u16 = 20;
const UDP_BYTES: u16 = 8;

/// A file of feed messages that is being written.
#[derive(Debug)]
pub struct FeedFile {
    path: PathBuf,
    out: BufWriter<Sink>,
    capture: Option<Capture>,
    messages: u64,
}

#[derive(Debug)]
enum Sink {
    Plain(File),
    Gzip(Box<GzEncoder<File>>),
}

#[derive(Debug)]
struct Capture {
    group: SocketAddrV4,
    open: Option<Datagram>,
}

/// Consecutive messages with one ITCH timestamp.
#[derive(Debug)]
struct Datagram {
    packet: PacketBuilder,
    session: SessionId,
    timestamp: Option<u64>,
    time: Nanos,
}

impl FeedFile {
    /// Creates a file. A name that ends with `.pcap` gives a capture of datagrams to `group`, any
    /// other Nasdaq's binary file. A further `.gz` compresses either.
    ///
    /// # Errors
    /// The file exists or cannot be written.
    pub fn create(path: &Path, group: Option<SocketAddrV4>) -> io::Result<Self> {
        let group = group.unwrap_or(USUAL_GROUP);
        let ends = |path: &Path, end| path.extension().is_some_and(|e| e.eq_ignore_ascii_case(end));
        let is_gzip = ends(path, "gz");
        let inner = if is_gzip { path.with_extension("") } else { path.to_owned() };
        if ends(&inner, "pcapng") {
            return Err(named(path)(io::Error::other("pcapng is not written; name it .pcap")));
        }
        let file = File::create_new(path).map_err(named(path))?;
        let sink = if is_gzip {
            Sink::Gzip(Box::new(GzEncoder::new(file, Compression::fast())))
        } else {
            Sink::Plain(file)
        };
        let mut out = BufWriter::with_capacity(1 << 16, sink);
        let capture = ends(&inner, "pcap").then_some(Capture { group, open: None });
        if capture.is_some() {
            out.write_all(PCAP_HEADER.map(u32::to_le_bytes).as_flattened())?;
        }
        Ok(Self { path: path.to_owned(), out, capture, messages: 0 })
    }

    /// Appends message `sequence` of a session. `time` is the moment of its datagram in a capture.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(
        &mut self,
        (session, sequence): (SessionId, u64),
        time: Nanos,
        message: &[u8],
    ) -> io::Result<()> {
        self.messages += 1;
        let written = match &mut self.capture {
            Some(capture) => capture.push(&mut self.out, (session, sequence), time, message),
            // In a binary file, the length 0 means the end.
            None if message.is_empty() => Ok(()),
            None => u16::try_from(message.len()).map_err(io::Error::other).and_then(|length| {
                self.out.write_all(&length.to_be_bytes())?;
                self.out.write_all(message)
            }),
        };
        written.map_err(named(&self.path))
    }

    /// Notes in a capture that the session has ended after the last message.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn end_session(&mut self, time: Nanos) -> io::Result<()> {
        let Some(capture) = &mut self.capture else { return Ok(()) };
        let Some(Datagram { session, packet, .. }) = &capture.open else { return Ok(()) };
        let end = end_of_session(*session, packet.next_sequence());
        let written = capture.close(&mut self.out);
        let written = written.and_then(|()| frame(&mut self.out, capture.group, time, &end));
        written.map_err(named(&self.path))
    }

    /// Writes what is buffered and syncs the file. Returns the number of its messages.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn finish(self) -> io::Result<u64> {
        let Self { path, mut out, capture, messages } = self;
        let finish = || {
            capture.map_or(Ok(()), |mut capture| capture.close(&mut out))?;
            match out.into_inner()? {
                Sink::Plain(file) => drop(file),
                Sink::Gzip(encoder) => drop(encoder.finish()?),
            }
            sync_output(&path)
        };
        finish().map(|()| messages).map_err(named(&path))
    }
}

fn named(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(file) => file.write(bytes),
            Self::Gzip(encoder) => encoder.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(file) => file.flush(),
            Self::Gzip(encoder) => encoder.flush(),
        }
    }
}

impl Capture {
    fn push(
        &mut self,
        out: &mut impl Write,
        (session, sequence): (SessionId, u64),
        time: Nanos,
        message: &[u8],
    ) -> io::Result<()> {
        let timestamp = Header::ref_from_prefix(message).ok().map(|(header, _)| header.timestamp());
        if let Some(open) = &mut self.open
            && (open.session, open.timestamp) == (session, timestamp)
            && open.packet.next_sequence() == sequence
            && open.packet.push(message).is_ok()
        {
            return Ok(());
        }
        self.close(out)?;
        let mut packet = PacketBuilder::new(session, sequence);
        packet.push(message).map_err(|_| io::Error::other("a message exceeds a datagram"))?;
        self.open = Some(Datagram { packet, session, timestamp, time });
        Ok(())
    }

    fn close(&mut self, out: &mut impl Write) -> io::Result<()> {
        let Some(mut open) = self.open.take() else { return Ok(()) };
        frame(out, self.group, open.time, open.packet.packet())
    }
}

/// Writes a record of a capture: its header, then Ethernet, IPv4, and UDP without a checksum.
fn frame(out: &mut impl Write, group: SocketAddrV4, time: Nanos, payload: &[u8]) -> io::Result<()> {
    let udp = UDP_BYTES + u16::try_from(payload.len()).map_err(io::Error::other)?;
    let length = u32::from(ETHERNET_BYTES + IPV4_BYTES + udp);
    let [seconds, nanos] =
        [time.second(), time.0 % Nanos::SECOND.0].map(|n| u32::try_from(n).unwrap_or(u32::MAX));
    out.write_all([seconds, nanos, length, length].map(u32::to_le_bytes).as_flattened())?;
    let [_, b, c, d] = group.ip().octets();
    out.write_all(&[0x01, 0x00, 0x5E, b & 0x7F, c, d, 0x02, 0, 0, 0, 0, 1, 0x08, 0x00])?;
    let words = |address: Ipv4Addr| {
        let [a, b, c, d] = address.octets();
        [u16::from_be_bytes([a, b]), u16::from_be_bytes([c, d])]
    };
    let [from, from_low] = words(SOURCE);
    let [to, to_low] = words(*group.ip());
    // Don't fragment, TTL 1, UDP.
    let mut ip = [0x4500, IPV4_BYTES + udp, 0, 0x4000, 0x0111, 0, from, from_low, to, to_low];
    ip[5] = !ip.iter().fold(0_u16, |sum, &word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    out.write_all(ip.map(u16::to_be_bytes).as_flattened())?;
    out.write_all([group.port(), group.port(), udp, 0].map(u16::to_be_bytes).as_flattened())?;
    out.write_all(payload)
}

/// Writes the feed of one trading day from the frames of an event log.
#[derive(Debug)]
pub struct DayExport {
    file: FeedFile,
    messages: Messages,
    session: SessionId,
    has_ended: bool,
}

impl DayExport {
    /// Creates the file, as [`FeedFile::create`] does, for the messages of `session`.
    ///
    /// # Errors
    /// The file exists or cannot be written.
    pub fn create(path: &Path, session: SessionId, price_decimals: u8) -> io::Result<Self> {
        let file = FeedFile::create(path, None)?;
        Ok(Self { file, messages: Messages::new(price_decimals), session, has_ended: false })
    }

    /// Writes the day's messages in the next frame. The first frame must not be later than the
    /// one in which the day begins.
    ///
    /// # Errors
    /// A record is malformed, messages are missing, or the file cannot be written.
    pub fn take(&mut self, frame: &Frame<'_>) -> io::Result<()> {
        let time = frame.header.time;
        for record in frame.records() {
            let record = record.map_err(io::Error::other)?;
            // Later kinds of event have no message; otherwise the next sequence number shows it.
            let Ok(event) = Event::parse(record.lines) else { continue };
            let Some(header) = EventHeader::view(record.lines) else { continue };
            self.messages.learn(&event, header);
            let Some(day) = self.messages.day().copied() else { continue };
            if self.has_ended || day.session != self.session {
                self.has_ended |= self.file.messages > 0;
                continue;
            }
            if header.feed_sequence > 0 {
                let next = self.file.messages + 1;
                if header.feed_sequence != next {
                    return Err(io::Error::other(format!("the events lack feed message {next}")));
                }
                let message = self.messages.message(&event, header, record.sequence, time);
                self.file.write((day.session, next), time, message)?;
            }
            if day.has_ended {
                self.has_ended = true;
                self.file.end_session(time)?;
            }
        }
        Ok(())
    }

    /// Whether the day's last message is written.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// As [`FeedFile::finish`].
    ///
    /// # Errors
    /// The file cannot be written, or a price is too high for its decimals.
    pub fn finish(self) -> io::Result<u64> {
        let capped = self.messages.capped.get().count;
        if capped > 0 {
            return Err(io::Error::other(format!(
                "{capped} prices are too high for the feed's decimals: give a lower --decimals, \
                 such as the node's feed.price_decimals"
            )));
        }
        self.file.finish()
    }
}
