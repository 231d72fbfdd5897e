//! A device that marks the frames that it sends with a VLAN tag and a DSCP, lets routers fragment
//! the long ones, and can capture them.

use std::time::Instant;

use rialto_protocol::types::Nanos;

use super::{Device, Offloads};
use crate::capture::Tap;
use crate::ethernet::{ETHER_TYPE_IPV4, ETHER_TYPE_VLAN, EthernetHeader, MacAddress};
use crate::ipv4::{checksum, sum};

/// The VLAN of some traffic, and the marks by which switches and routers give it priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Marking {
    /// The VLAN, up to 4094; 0 = none.
    pub vlan: u16,
    /// The priority of IEEE 802.1p, up to 7. Without a VLAN, frames get a tag with VLAN 0.
    pub priority: Option<u8>,
    /// The differentiated services code point, up to 63.
    pub dscp: u8,
}

/// The length of a VLAN tag, and of the addresses before it.
const TAG_BYTES: usize = 4;
const ADDRESS_BYTES: usize = 12;

impl Marking {
    /// Whether frames get a tag.
    #[inline]
    #[must_use]
    pub const fn is_tagged(self) -> bool {
        self.vlan != 0 || self.priority.is_some()
    }

    /// Lets `write` fill in a frame without marks, and marks it. `frame` has room for the tag.
    #[inline]
    pub fn write<R>(self, frame: &mut [u8], write: impl FnOnce(&mut [u8]) -> R) -> R {
        // Written after the tag's room, so that only the addresses have to move.
        let plain = &mut frame[self.tag_bytes()..];
        let written = write(plain);
        if self.dscp != 0 {
            set_dscp(plain, self.dscp);
        }
        if self.is_tagged() {
            let control = u16::from(self.priority.unwrap_or(0)) << 13 | self.vlan;
            let tag = u32::from(ETHER_TYPE_VLAN) << 16 | u32::from(control);
            frame.copy_within(TAG_BYTES..TAG_BYTES + ADDRESS_BYTES, 0);
            frame[ADDRESS_BYTES..][..TAG_BYTES].copy_from_slice(&tag.to_be_bytes());
        }
        written
    }

    /// The bytes by which a frame grows.
    #[inline]
    #[must_use]
    pub const fn tag_bytes(self) -> usize {
        if self.is_tagged() { TAG_BYTES } else { 0 }
    }
}

/// Sets the DSCP of a frame with an IPv4 packet, and corrects the checksum of its header.
fn set_dscp(frame: &mut [u8], dscp: u8) {
    let (head, packet) = frame.split_at_mut(EthernetHeader::LEN);
    if head[ADDRESS_BYTES..] != ETHER_TYPE_IPV4.to_be_bytes() {
        return;
    }
    let length = usize::from(packet[0] & 0x0f) * 4;
    let header = &mut packet[..length];
    header[1] = dscp << 2;
    header[10..12].fill(0);
    let sum = checksum(sum(0, header));
    header[10..12].copy_from_slice(&sum.to_be_bytes());
}

/// Frames up to this length are taken to fit every path: their packets have 576 bytes (RFC 791).
const UNFRAGMENTED_BYTES_MAX: usize = EthernetHeader::LEN + 576;

/// Lets routers fragment a frame's packet: clears "don't fragment", and gives it the next
/// identification. Unlike path MTU discovery this needs no ICMP, and also serves multicast.
/// Only IPv4 makes frames long enough for this.
#[inline]
fn allow_fragments(frame: &mut [u8], identification: &mut u16) {
    *identification = identification.wrapping_add(1);
    let header = &mut frame[EthernetHeader::LEN..][..12];
    // The checksum is corrected by the difference (RFC 1624).
    let without = |at: usize| u32::from(!u16::from_be_bytes([header[at], header[at + 1]]));
    let sum = without(10) + without(4) + without(6) + u32::from(*identification);
    [header[4], header[5]] = identification.to_be_bytes();
    [header[6], header[7]] = [0, 0];
    [header[10], header[11]] = checksum(sum).to_be_bytes();
}

/// A device whose sent frames are marked. Received frames keep their tags.
#[derive(Debug)]
pub(crate) struct Marked<D> {
    pub(crate) inner: D,
    pub(crate) marking: Marking,
    pub(crate) tap: Option<Box<Tap>>,
    /// The identification of the last packet that may be fragmented.
    pub(crate) identification: u16,
}

impl<D> Marked<D> {
    pub(crate) fn new(inner: D, marking: Marking, tap: Option<Tap>) -> Self {
        Self { inner, marking, tap: tap.map(Box::new), identification: 0 }
    }

    /// Captures a received frame, if frames are captured.
    #[inline]
    pub(crate) fn capture(&mut self, frame: &[u8]) {
        if let Some(tap) = &mut self.tap {
            tap.copy(frame);
        }
    }
}

impl<D: Device> Device for Marked<D> {
    type Burst = D::Burst;

    fn receive(&mut self) -> Option<D::Burst> {
        self.inner.receive()
    }

    fn room(&mut self) -> usize {
        self.inner.room()
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        let Self { inner, marking, tap, identification } = self;
        inner.transmit(length + marking.tag_bytes(), |frame| {
            let written = marking.write(frame, |plain| {
                let written = write(plain);
                if length > UNFRAGMENTED_BYTES_MAX {
                    allow_fragments(plain, identification);
                }
                written
            });
            if let Some(tap) = tap {
                tap.copy(frame);
            }
            written
        })
    }

    fn flush(&mut self) -> usize {
        self.inner.flush()
    }

    fn publish(&mut self, now: Nanos) {
        self.inner.publish(now);
    }

    fn offloads(&self) -> Offloads {
        self.inner.offloads()
    }

    fn fill_checksum(&mut self, protocol: u8) {
        self.inner.fill_checksum(protocol);
    }

    fn arrival(&mut self, stamp: u64) -> Option<Instant> {
        self.inner.arrival(stamp)
    }

    fn hear_groups(&mut self, groups: &[MacAddress]) {
        self.inner.hear_groups(groups);
    }

    fn link_epoch(&self) -> Option<u32> {
        self.inner.link_epoch()
    }

    fn mac(&self) -> MacAddress {
        self.inner.mac()
    }

    fn mtu(&self) -> usize {
        self.inner.mtu()
    }
}
