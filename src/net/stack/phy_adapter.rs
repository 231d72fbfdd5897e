//! smoltcp's view of the device: takes one packet, and sends packets to one neighbour.
//!
//! smoltcp does not handle Ethernet. The stack has assigned the packet to a connection already,
//! and answers go to that connection's Ethernet address.

use std::ops::Range;

use smoltcp::phy::{self, DeviceCapabilities, Medium};
use smoltcp::time::Instant;

use crate::device::{Device, Offloads};
use crate::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::ipv4::{Ipv4Header, PROTOCOL_TCP, checksum, sum};
use crate::tcp::Progress;

/// Gives smoltcp access to a device for one call.
pub(super) struct PhyAdapter<'a, D> {
    device: &'a mut D,
    packet: Option<&'a [u8]>,
    neighbour: MacAddress,
    progress: Option<&'a mut Progress>,
    /// The longest packet, if the device's MTU allows it.
    mtu: usize,
}

impl<'a, D: Device> PhyAdapter<'a, D> {
    /// For sending to `neighbour`.
    pub(super) fn to(device: &'a mut D, neighbour: MacAddress) -> Self {
        Self { device, packet: None, neighbour, progress: None, mtu: usize::MAX }
    }

    /// For processing `packet` from `neighbour`. The device must have room for an answer.
    pub(super) fn with(device: &'a mut D, neighbour: MacAddress, packet: &'a [u8]) -> Self {
        Self { device, packet: Some(packet), neighbour, progress: None, mtu: usize::MAX }
    }

    /// Records the sequence numbers of sent segments in `progress`.
    pub(super) fn noting(self, progress: &'a mut Progress) -> Self {
        Self { progress: Some(progress), ..self }
    }

    /// For creating an interface whose packets have at most `mtu` bytes.
    pub(super) fn limited(self, mtu: usize) -> Self {
        Self { mtu, ..self }
    }

    fn outgoing(&mut self) -> Outgoing<'_, D> {
        let progress = self.progress.as_deref_mut();
        Outgoing { device: self.device, neighbour: self.neighbour, progress }
    }
}

impl<D: Device> phy::Device for PhyAdapter<'_, D> {
    type RxToken<'t>
        = Received<'t>
    where
        Self: 't;
    type TxToken<'t>
        = Outgoing<'t, D>
    where
        Self: 't;

    fn receive(&mut self, _now: Instant) -> Option<(Received<'_>, Outgoing<'_, D>)> {
        let packet = self.packet.take()?;
        Some((Received(packet), self.outgoing()))
    }

    fn transmit(&mut self, _now: Instant) -> Option<Outgoing<'_, D>> {
        (self.device.room() > 0).then(|| self.outgoing())
    }

    fn capabilities(&self) -> DeviceCapabilities {
        let mut capabilities = DeviceCapabilities::default();
        capabilities.medium = Medium::Ip;
        capabilities.max_transmission_unit = self.device.mtu().min(self.mtu);
        capabilities.checksum.tcp = smoltcp_checksums(self.device.offloads());
        capabilities
    }
}

/// The TCP checksums that smoltcp must handle. If the device verifies received ones, the stack
/// has checked its verdicts before.
fn smoltcp_checksums(Offloads { verifies, fills, .. }: Offloads) -> phy::Checksum {
    match (verifies, fills) {
        (false, false) => phy::Checksum::Both,
        (true, false) => phy::Checksum::Tx,
        (false, true) => phy::Checksum::Rx,
        (true, true) => phy::Checksum::None,
    }
}

/// Gives smoltcp a segment whose answer is dropped, because the device may have no room: a bare
/// ACK that the stack has made up, or a segment that reaches a client whose device is full.
pub(super) struct Unanswered<'a>(pub(super) &'a [u8]);

impl phy::Device for Unanswered<'_> {
    type RxToken<'t>
        = Received<'t>
    where
        Self: 't;
    type TxToken<'t>
        = Dropped
    where
        Self: 't;

    fn receive(&mut self, _now: Instant) -> Option<(Received<'_>, Dropped)> {
        Some((Received(self.0), Dropped))
    }

    fn transmit(&mut self, _now: Instant) -> Option<Dropped> {
        None
    }

    fn capabilities(&self) -> DeviceCapabilities {
        let mut capabilities = DeviceCapabilities::default();
        capabilities.medium = Medium::Ip;
        capabilities
    }
}

/// smoltcp's token for sending a packet that is dropped.
pub(super) struct Dropped;

impl phy::TxToken for Dropped {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        // The answer to a segment has no payload, and a TCP header has at most 60 bytes.
        write(&mut [0; Ipv4Header::LEN + 60][..length])
    }
}

/// smoltcp's token for a received packet.
pub(super) struct Received<'a>(&'a [u8]);

impl phy::RxToken for Received<'_> {
    fn consume<R, F: FnOnce(&[u8]) -> R>(self, read: F) -> R {
        read(self.0)
    }
}

/// smoltcp's token for sending a packet, which gets its Ethernet header here.
pub(super) struct Outgoing<'a, D> {
    device: &'a mut D,
    neighbour: MacAddress,
    progress: Option<&'a mut Progress>,
}

/// Prepares a packet for a device that fills in the checksum; `false` if the packet is not a TCP
/// segment.
#[inline]
fn leave_checksum(packet: &mut [u8]) -> bool {
    if packet.len() < TCP_CHECKSUM.end || packet[PROTOCOL] != PROTOCOL_TCP {
        return false;
    }
    // smoltcp has just written the header, so it is not parsed and checked again.
    let segment_bytes = u32::try_from(packet.len() - Ipv4Header::LEN).expect("below the MTU");
    let pseudo_sum = sum(u32::from(PROTOCOL_TCP) + segment_bytes, &packet[ADDRESSES]);
    packet[TCP_CHECKSUM].copy_from_slice(&(!checksum(pseudo_sum)).to_be_bytes());
    true
}

/// Positions in a packet of smoltcp, whose IPv4 header has no options.
const PROTOCOL: usize = 9;
const ADDRESSES: Range<usize> = 12..Ipv4Header::LEN;
const TCP_CHECKSUM: Range<usize> = Ipv4Header::LEN + 16..Ipv4Header::LEN + 18;

impl<D: Device> phy::TxToken for Outgoing<'_, D> {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        let header = EthernetHeader {
            destination: self.neighbour,
            source: self.device.mac(),
            ether_type: ETHER_TYPE_IPV4,
        };
        let fills = self.device.offloads().fills;
        let mut card_fills_checksum = false;
        let sent = self.device.transmit(EthernetHeader::LEN + length, |frame| {
            let (head, packet) = frame.split_at_mut(EthernetHeader::LEN);
            head.copy_from_slice(&header.emit());
            // smoltcp writes its packet straight into the device's buffer.
            let written = write(packet);
            if let Some(progress) = self.progress {
                progress.record_sent(packet.get(Ipv4Header::LEN..).unwrap_or_default());
            }
            card_fills_checksum = fills && leave_checksum(packet);
            written
        });
        let written =
            sent.expect("the device had room when it was lent, and smoltcp keeps to its MTU");
        if card_fills_checksum {
            self.device.fill_checksum(PROTOCOL_TCP);
        }
        written
    }
}
