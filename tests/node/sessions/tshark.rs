//! Checks with tshark what a node's DPDK port sends: the checksums of every frame, and every
//! message of brokers' streams and of the feed with its number.
//!
//! tshark only knows OUCH 4.2 and a text edition of ITCH. Therefore the contents of messages are
//! compared with the event log byte for byte. `hwconfig/setup.sh test` installs tshark.
#![cfg(feature = "dpdk")]

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rialto::engine::FrameList;
use rialto::types::Nanos;
use rialto::types::event::{Event, EventHeader, InstrumentDefined};
use rialto::wire::itch::{self, Listing};
use rialto::wire::ufo::Downstream;
use rialto_harness::{
    NodeConfig, Running, SMALL_MARKET, Scratch, eventually, installed, prints, rialto, secret,
    succeeds,
};

use crate::replay::{bytes_of, port_stream, read_log};

/// Set when this test runs again inside the lab: the directory of its files.
const DIRECTORY: &str = "RIALTO_LAB_DIRECTORY";
const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh");
const ORDER_ENTRY: &str = "10.9.0.1:9001";
/// Matches the first IP header of a frame, because brokers' ICMP errors quote packets of the
/// exchange.
const OURS: &str = "ip.src#1 == 10.9.0.1";
const END_OF_FEED: &str = "ip.src == 10.9.0.1 && moldudp64.count == 65535";
/// tshark's notes about opened and closed connections are less severe than this.
const WARNING: u32 = 0x0060_0000;
/// Options that set the protocols of the ports and enable the checks of checksums.
const AS_OURS: &str = "-n -d tcp.port==9001,soupbintcp -d udp.port==9100,moldudp64 \
    --disable-protocol ouch \
    -o ip.check_checksum:TRUE -o tcp.check_checksum:TRUE -o udp.check_checksum:TRUE";
/// Number of orders in the first session. Their replay takes more than one TCP segment.
const ORDERS: usize = 100;
/// Number of these orders that trade while their broker is logged out.
const FILLS: usize = 20;
/// The first message that the broker requests again.
const AGAIN_FROM: usize = 3;

#[test]
fn tshark_accepts_every_frame_and_finds_the_messages_of_the_log() {
    if let Ok(directory) = env::var(DIRECTORY) {
        trade_and_capture(&Capture(directory.into()));
        return;
    }
    let scratch = Scratch::on_disk();
    let files = Capture(scratch.to_path_buf());
    installed("dumpcap", "tshark");
    NodeConfig::in_lab(&scratch)
        .with("order_entry.ufo_port = 9001")
        .write(&files.file("node.toml"))
        .unwrap();
    // Orders stay open long enough for a slow machine.
    let market = SMALL_MARKET.replace("grace_ms = 10000", "grace_ms = 600000");
    fs::write(files.file("market.toml"), market).unwrap();
    let mut lab = Command::new(LAB);
    lab.arg(env::current_exe().unwrap()).args([
        "--exact",
        std::thread::current().name().unwrap(),
        "--nocapture",
    ]);
    let lab = lab.env(DIRECTORY, &files.0).stdin(Stdio::null()).output().unwrap();
    let [said, complained] = [&lab.stdout, &lab.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let log = fs::read_to_string(files.file("log")).unwrap_or_default();
    let passed = lab.status.success() && said.contains("1 passed");
    assert!(passed, "{}\n{said}\n{complained}\nthe node's log:\n{log}", lab.status);

    no_frame_is_malformed(&files);
    brokers_streams_are_those_of_the_log(&files);
    a_stream_over_udp_is_that_of_the_log(&files);
    the_feed_is_that_of_the_log(&files);
}

fn no_frame_is_malformed(files: &Capture) {
    let columns = ["frame.number", "_ws.malformed", "ip.checksum.status", "tcp.checksum.status"];
    let more = ["udp.checksum.status", "igmp.checksum.status", "_ws.expert.severity"];
    let frames = files.fields(OURS, &[&columns[..], &more].concat());
    assert!(frames.len() > 30, "{} frames", frames.len());
    for frame in frames {
        let [number, malformed, ip, tcp, udp, igmp, severity] = &frame[..] else {
            panic!("{frame:?}")
        };
        assert_eq!(malformed, "", "frame {number}");
        assert_eq!(ip, "1", "frame {number}: IP checksum");
        assert_eq!(format!("{tcp}{udp}{igmp}"), "1", "frame {number}: checksum of the payload");
        let severities = severity.split(',').filter(|text| !text.is_empty());
        for severity in severities.map(|text| text.parse::<u32>().unwrap()) {
            assert!(severity < WARNING, "frame {number} has a warning");
        }
    }
}

/// The messages of each connection have consecutive numbers, and equal those of the log.
fn brokers_streams_are_those_of_the_log(files: &Capture) {
    let sent = format!("{OURS} && soupbintcp.message");
    let columns = ["tcp.stream", "soupbintcp.message"];
    let rows = files.fields(&sent, &columns);
    let messages = rows.iter().flat_map(|row| {
        let stream: u32 = row[0].parse().unwrap();
        row[1].split(',').map(move |message| (stream, bytes_of(message)))
    });
    // tshark computes the numbers itself and has no field for them, but its text output shows them.
    let text = files.tshark(&["-Y", &sent, "-V", "-O", "soupbintcp"]);
    let numbers = text.lines().filter_map(|line| {
        let number =
            line.trim().strip_prefix("Sequence number: ")?.strip_suffix(" (Calculated)")?;
        Some(number.parse::<usize>().unwrap())
    });
    let numbers: Vec<_> = numbers.collect();
    let mut connections: BTreeMap<u32, Vec<(usize, Vec<u8>)>> = BTreeMap::new();
    let mut count = 0;
    for (stream, message) in messages {
        connections.entry(stream).or_default().push((numbers[count], message));
        count += 1;
    }
    assert_eq!(count, numbers.len());

    let events = read_log(&files.file("logs/events"));
    let [alfa, beta] = ["ALFA01", "BETA01"].map(|port| {
        let stream = port_stream(&events, port);
        (1..).zip(stream).collect::<Vec<_>>()
    });
    // The day's beginning, the orders and their executions.
    let first_end = 1 + ORDERS;
    let again_end = first_end + FILLS + 1;
    let expected = [&alfa[..first_end], &beta[..2 + FILLS], &alfa[AGAIN_FROM - 1..again_end]];
    assert_eq!(connections.into_values().collect::<Vec<_>>(), expected);
}

/// All requested messages arrived and equal those of the log. tshark does not know UFO, so Rialto's
/// own codec decodes the payloads.
fn a_stream_over_udp_is_that_of_the_log(files: &Capture) {
    let datagrams = files.fields(&format!("{OURS} && udp.srcport == 9001"), &["udp.payload"]);
    let mut heard = BTreeMap::new();
    for datagram in &datagrams {
        let bytes = bytes_of(&datagram[0]);
        if let Downstream::Sequenced { sequence, messages } = Downstream::parse(&bytes).unwrap() {
            heard.extend((0..).zip(messages).map(|(at, m)| (sequence + at, m.to_vec())));
        }
    }
    let beta = port_stream(&read_log(&files.file("logs/events")), "BETA01");
    // Earlier messages and the last order. The end of the day is only in the TCP sessions and the
    // log.
    let expected = (1..).zip(&beta[..=2 + FILLS]).map(|(number, m)| (number, m.clone()));
    assert_eq!(heard, expected.collect::<BTreeMap<_, _>>());
}

/// The feed is complete, with the right numbers and bytes, and ends with the session.
fn the_feed_is_that_of_the_log(files: &Capture) {
    let columns = ["moldudp64.session", "moldudp64.msgseq", "moldudp64.msgdata"];
    let packets = files.fields(&format!("{OURS} && moldudp64.msgseq"), &columns);
    let mut messages = Vec::new();
    for packet in &packets {
        assert_eq!(packet[0], packets[0][0], "one session");
        let numbers = packet[1].split(',').map(|number| number.parse::<usize>().unwrap());
        messages.extend(numbers.zip(packet[2].split(',').map(bytes_of)));
    }
    let expected = feed_stream(&read_log(&files.file("logs/events")));
    assert_eq!(messages, (1..).zip(expected).collect::<Vec<_>>());
    let ends = files.fields(END_OF_FEED, &["moldudp64.sequence"]);
    assert_eq!(ends[0], [(messages.len() + 1).to_string()]);
}

/// The messages of the day's feed, according to the event log.
fn feed_stream(events: &FrameList) -> Vec<Vec<u8>> {
    let (mut listings, mut midnight, mut stream) = (BTreeMap::new(), Nanos::ZERO, Vec::new());
    for (header, payload) in &events.0 {
        let frame = FrameList(vec![(*header, payload.clone())]);
        for (sequence, record) in frame.records() {
            let event = Event::parse(record).unwrap();
            let place = EventHeader::view(record).unwrap();
            match event {
                Event::DayStarted(day) => midnight = day.midnight,
                Event::InstrumentDefined(defined) => {
                    let &InstrumentDefined { symbol, price_decimals, .. } = defined;
                    let listing = Listing { symbol, price_decimals, ..Listing::NONE };
                    listings.insert(place.instrument, listing);
                }
                _ => {}
            }
            if place.feed_sequence > 0 {
                assert_eq!(place.feed_sequence, stream.len() as u64 + 1, "a gap in the feed");
                let listing = listings.get(&place.instrument).unwrap_or(&Listing::NONE);
                let mut message = [0; itch::OUT_MAX];
                let time = header.time.since(midnight).0;
                let size = itch::emit(&event, sequence, time, listing, &mut message);
                stream.push(message[..size.unwrap()].to_vec());
            }
        }
    }
    stream
}

/// Runs a day of a node in the lab, and captures all its frames.
fn trade_and_capture(files: &Capture) {
    let mut capture = brokers("dumpcap");
    capture.args(["-q", "-i", "lab0", "-w"]).arg(files.capture());
    let mut capture = Running::spawn(&mut capture, &files.file("dumpcap.log")).unwrap();
    // dumpcap opens the interface before it creates the file.
    eventually("the capture", || files.capture().exists());
    let mut node = rialto();
    node.args("run --config node.toml --market market.toml --secrets secrets".split(' '));
    let mut node = Running::start(node.current_dir(&files.0), &files.file("log")).unwrap();

    let orders: Vec<_> = (0..ORDERS).map(|_| "buy 1 ACME 25.00").collect();
    files.trades("ALFA01", 1, &orders);
    files.trades("BETA01", 1, &[&format!("sell {FILLS} ACME 25.00")]);
    files.trades("ALFA01", AGAIN_FROM, &["sell 1 ACME 25.10"]);
    files.trades_by("ufo", "BETA01", 1, &["sell 1 ACME 25.20"]);
    let mut day_end = rialto();
    day_end.args(["market", "day-end", "--port", "OPER01", "--secrets"]);
    succeeds(day_end.arg(files.file("secrets")));
    // Wait for the last message of the day. The file may end within a frame until then.
    eventually("the end of the feed", || {
        let found = files.tshark_command(&["-Y", END_OF_FEED]).output().unwrap();
        !found.stdout.is_empty()
    });
    node.stop();
    capture.stop();
}

/// A command in the network namespace of the brokers.
fn brokers(program: &str) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", "brokers", program]).stdin(Stdio::null());
    command
}

/// The files of a node, and the capture of its frames.
struct Capture(PathBuf);

impl Capture {
    fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    fn capture(&self) -> PathBuf {
        self.file("capture.pcapng")
    }

    /// Logs in, requests the messages from a number on, enters orders, and logs out when no more
    /// messages arrive.
    fn trades(&self, port: &str, from: usize, orders: &[&str]) {
        self.trades_by("soup", port, from, orders);
    }

    fn trades_by(&self, protocol: &str, port: &str, from: usize, orders: &[&str]) {
        let secret = secret(&self.file("secrets"), port).unwrap();
        let mut command = brokers(rialto().get_program().to_str().unwrap());
        command.args(["client", "--connect", ORDER_ENTRY, "--user", port, "--secret", &secret]);
        command.args(["--protocol", protocol, "--sequence", &from.to_string()]);
        command.args(["--wait-ms", "1000"]).args(orders);
        succeeds(&mut command);
    }

    fn tshark_command(&self, arguments: &[&str]) -> Command {
        let mut command = installed("tshark", "tshark");
        command.arg("-r").arg(self.capture()).args(AS_OURS.split_whitespace()).args(arguments);
        command
    }

    /// The output of tshark for the capture.
    fn tshark(&self, arguments: &[&str]) -> String {
        prints(&mut self.tshark_command(arguments))
    }

    /// The values of these fields for each frame that passes the filter. Several values of a field
    /// are joined by commas.
    fn fields(&self, filter: &str, names: &[&str]) -> Vec<Vec<String>> {
        let names = names.iter().flat_map(|&name| ["-e", name]);
        let arguments: Vec<_> = ["-Y", filter, "-T", "fields"].into_iter().chain(names).collect();
        let rows = self.tshark(&arguments);
        rows.lines().map(|row| row.split('\t').map(str::to_owned).collect()).collect()
    }
}
