//! The interface between the stack and a network device: receives frames in bursts, sends them one
//! by one.
//!
//! A device never blocks and never inspects frames. A device can wrap another one.

#[cfg(feature = "dpdk")]
mod clock;
#[cfg(feature = "dpdk")]
mod diagnosis;
#[cfg(feature = "dpdk")]
pub(super) mod dpdk;
#[cfg(feature = "dpdk")]
mod link_watch;
pub(super) mod marked;
pub(super) mod memory;
#[cfg(feature = "dpdk")]
mod obstacles;
#[cfg(feature = "dpdk")]
pub(super) mod port_counters;
#[cfg(feature = "dpdk")]
pub(super) mod ports;
pub(super) mod settings;
pub mod steering;

use std::time::Instant;

use rialto_protocol::types::Nanos;

use crate::ethernet::MacAddress;

/// A source and sink of Ethernet frames.
pub trait Device: Send {
    /// Frames that were received together.
    type Burst: FrameBurst;

    /// Received frames, at most [`RX_BURST_MAX`]; `None` if there are none.
    fn receive(&mut self) -> Option<Self::Burst>;

    /// Number of frames that [`Device::transmit`] certainly takes now. A flush may make more room.
    /// At least [`RX_BURST_MAX`] when no frame is queued, so that a whole burst can be answered.
    fn room(&mut self) -> usize;

    /// Queues a frame of `length` bytes. `write` fills it in and must set every byte. The frame
    /// leaves with the next [`Device::flush`]. Returns `None`, without calling `write`, if there is
    /// no room.
    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R>;

    /// Sends queued frames, as many as can leave now, and returns their number.
    fn flush(&mut self) -> usize;

    /// Publishes the device's counters if that is due. Most devices have none.
    fn publish(&mut self, _now: Nanos) {}

    /// Tasks that the device does in hardware; none for most devices.
    fn offloads(&self) -> Offloads {
        Offloads::default()
    }

    /// Makes the device fill in the checksum of the frame queued last, which must hold a TCP or UDP
    /// segment in IPv4 without options, with the pseudo header's sum in the checksum field. Only
    /// for devices with [`Offloads::fills`].
    fn fill_checksum(&mut self, _protocol: u8) {}

    /// Converts a frame's timestamp to the time at which it came from the wire; `None` if that is
    /// not possible now. Only for devices with [`Offloads::stamps`]. Reading the clock of a NIC
    /// takes a microsecond.
    fn arrival(&mut self, _stamp: u64) -> Option<Instant> {
        None
    }

    /// Sets the multicast groups whose frames are received. Most devices have no filter.
    fn hear_groups(&mut self, _groups: &[MacAddress]) {}

    /// A number that changes whenever the link comes up or another cable takes over, so that
    /// switches must learn where the device is. It never changes for most devices. `None` while the
    /// link is known to be down.
    fn link_epoch(&self) -> Option<u32> {
        Some(0)
    }

    /// The device's Ethernet address.
    fn mac(&self) -> MacAddress;

    /// The longest packet that fits in a frame, without the Ethernet header.
    fn mtu(&self) -> usize;
}

/// Tasks that a device does in hardware.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Offloads {
    /// It verifies the checksums of received TCP and UDP segments.
    pub verifies: bool,
    /// It fills in the checksums of sent TCP and UDP segments.
    pub fills: bool,
    /// It timestamps received frames.
    pub stamps: bool,
}

/// A device's verdict on the checksums of a received frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Checksum {
    /// The device did not verify them.
    #[default]
    Unknown,
    /// All are correct.
    Right,
    /// At least one is wrong.
    Wrong,
}

/// Received frames, oldest first. They own their memory, so frames can be sent while a burst is
/// read.
pub trait FrameBurst {
    /// The next frame. The memory of the previous one is freed.
    fn next_frame(&mut self) -> Option<&[u8]>;

    /// The device's verdict on the checksums of the frame that [`FrameBurst::next_frame`] returns
    /// next.
    fn next_checksum(&self) -> Checksum {
        Checksum::Unknown
    }

    /// The timestamp of the frame that [`FrameBurst::next_frame`] returns next; see
    /// [`Device::arrival`].
    fn next_stamp(&self) -> Option<u64> {
        None
    }
}

/// Most frames in a burst.
pub const RX_BURST_MAX: usize = 32;
/// Buffers that a port needs besides those in its queues: for frames being sent, for a burst being
/// read, and for the caches of two threads.
pub const BUFFERS_SPARE: u32 = 1_024;
