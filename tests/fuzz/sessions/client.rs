//! A participant's end of one session, which checks everything that it receives.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use rialto::net::ConnectionId;
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::{self, Packet};
use rialto::wire::ufo::{self, Downstream, Upstream};
use rialto_harness::pipeline::orders::packet;

use super::wire::{Datagram, Wire};

/// The messages of a port that any of its sessions has received, by their sequence numbers.
#[derive(Default)]
pub(super) struct Stream(BTreeMap<u64, Vec<u8>>);

impl Stream {
    /// SoupBinTCP sends no sequence number with a message. A gap or a repetition shifts all later
    /// messages, so it shows as two different messages with one number.
    fn record(&mut self, sequence: u64, message: &[u8]) {
        assert!(Outbound::parse(message).is_ok(), "message {sequence} is not OUCH: {message:?}");
        let first = self.0.entry(sequence).or_insert_with(|| message.to_vec());
        assert_eq!(first, message, "two sessions differ in message {sequence}");
    }

    pub(super) fn last_sequence(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(&sequence, _)| sequence)
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = Outbound<'_>> {
        self.0.values().map(|message| Outbound::parse(message).unwrap())
    }
}

pub(super) struct Client {
    /// Index of the only port whose secret it has.
    pub(super) port: usize,
    address: SocketAddrV4,
    /// `None` = it speaks UFO.
    pub(super) connection: Option<ConnectionId>,
    /// The most bytes that its connection delivers in a cycle.
    pub(super) piece_bytes: usize,
    /// While it does not read, its connection fills up and its datagrams are lost.
    pub(super) is_reading: bool,
    /// The sequence number of the next message over TCP; `None` until the login is accepted.
    pub(super) next_sequence: Option<u64>,
    unsent: Vec<u8>,
    unparsed: Vec<u8>,
}

impl Client {
    pub(super) fn over_tcp(port: usize, address: SocketAddrV4, wire: &mut Wire) -> Self {
        Self { connection: Some(wire.connect(address)), ..Self::over_udp(port, address) }
    }

    pub(super) fn over_udp(port: usize, address: SocketAddrV4) -> Self {
        Self {
            port,
            address,
            connection: None,
            piece_bytes: usize::MAX,
            is_reading: true,
            next_sequence: None,
            unsent: Vec::new(),
            unparsed: Vec::new(),
        }
    }

    /// Sends a login request of SoupBinTCP, or its equivalent in UFO.
    pub(super) fn send_login(&mut self, request: &[u8], wire: &mut Wire) {
        if self.connection.is_some() {
            return self.send_bytes(request, wire);
        }
        let Ok(Some((Packet::LoginRequest(login), _))) = soup::parse(request, request.len()) else {
            panic!("not a login request")
        };
        let login =
            ufo::LoginRequest { name: login.name, secret: login.secret, session: login.session };
        self.send_upstream(Upstream::Login(login), wire);
    }

    /// Sends any bytes in a valid packet for an OUCH message.
    pub(super) fn send_message(&mut self, message: &[u8], wire: &mut Wire) {
        if self.connection.is_some() {
            self.send_bytes(&packet(message), wire);
        } else {
            self.send_upstream(Upstream::Unsequenced(message), wire);
        }
    }

    fn send_upstream(&mut self, message: Upstream<'_>, wire: &mut Wire) {
        let mut datagram = [0; ufo::PACKET_BYTES_MAX];
        let length = message.emit(&mut datagram, 0).unwrap();
        self.send_bytes(&datagram[..length], wire);
    }

    /// Queues bytes for the connection, or sends them as one datagram.
    pub(super) fn send_bytes(&mut self, bytes: &[u8], wire: &mut Wire) {
        if self.connection.is_some() {
            self.unsent.extend_from_slice(bytes);
        } else {
            wire.write_datagram(Datagram { client: self.address, payload: bytes.to_vec() });
        }
    }

    /// Delivers the next piece of the queued bytes.
    pub(super) fn write(&mut self, wire: &mut Wire) {
        let length = self.unsent.len().min(self.piece_bytes);
        if let Some(connection) = self.connection
            && length > 0
        {
            wire.write(connection, &self.unsent[..length]);
            self.unsent.drain(..length);
        }
    }

    /// Reads its connection, or those of `datagrams` that are addressed to it.
    pub(super) fn read(&mut self, wire: &mut Wire, datagrams: &[Datagram], stream: &mut Stream) {
        if !self.is_reading {
            return;
        }
        if let Some(connection) = self.connection {
            self.unparsed.extend(wire.read(connection));
            self.parse_soup(stream);
        }
        for datagram in datagrams.iter().filter(|datagram| datagram.client == self.address) {
            let packet = Downstream::parse(&datagram.payload).unwrap();
            if let Downstream::Sequenced { sequence: first, messages } = packet {
                for (sequence, message) in (u64::from(first)..).zip(messages) {
                    stream.record(sequence, message);
                }
            }
        }
    }

    fn parse_soup(&mut self, stream: &mut Stream) {
        while let Some((packet, size)) = soup::parse(&self.unparsed, u16::MAX.into()).unwrap() {
            match (packet, self.next_sequence) {
                (Packet::LoginAccepted(login), None) => self.next_sequence = Some(login.sequence),
                (Packet::SequencedData(message), Some(sequence)) => {
                    stream.record(sequence, message);
                    self.next_sequence = Some(sequence + 1);
                }
                (Packet::LoginRejected(_), None)
                | (Packet::ServerHeartbeat, Some(_))
                | (Packet::Debug(_), _) => {}
                (packet, next) => panic!("unexpected {packet:?}; the next sequence is {next:?}"),
            }
            self.unparsed.drain(..size);
        }
        assert!(self.unparsed.is_empty(), "a part of a packet: {:?}", self.unparsed);
    }
}
