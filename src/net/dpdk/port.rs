//! A port: a NIC or a virtual device, used through pairs of a receive queue and a transmit queue.
//!
//! Never blocks. Frames for which the transmit queue has no room stay here, in order, until the
//! next flush.

use std::sync::Arc;

use dpdk_sys::rialto_mbuf;
use tracing::{debug, warn};

use super::card::check;
use super::drivers::{self, Hash};
use super::{Burst, Card, DpdkError, Mempool, PortStats, PortWatch, reason};

/// A pair of queues of a started port.
#[derive(Debug)]
pub struct Port {
    number: u16,
    queue: u16,
    mac: [u8; 6],
    mtu: u16,
    verifies_checksums: bool,
    fills_checksums: bool,
    stamps: bool,
    /// The kind of hash by which the port distributes packets, and the size of its table.
    spread: Option<(Hash, u16)>,
    /// `outbox[..queued]` are frames to send, oldest first; `outbox[queued..ready]` are empty
    /// buffers for the next frames. All of them belong to this value.
    outbox: [*mut rialto_mbuf; Port::OUTBOX_MAX],
    queued: u16,
    ready: u16,
    started: Arc<Started>,
}

/// A started port, shared by its pairs of queues. It is stopped and closed on drop.
#[derive(Debug)]
pub(super) struct Started {
    pub(super) number: u16,
    /// Number of its pairs of queues.
    pub(super) queues: u16,
    /// The port itself, or the members of a bond with the primary first.
    pub(super) cards: Vec<Card>,
    /// Also keeps EAL running.
    pub(super) pool: Arc<Mempool>,
}

/// The port to start, and its settings besides those of [`PortConfig`].
#[derive(Debug)]
pub(crate) struct Setup<'a> {
    pub(crate) port: Card,
    /// The members, if the port is a bond; the primary first.
    pub(crate) members: Vec<Card>,
    pub(crate) mtu: Option<u16>,
    /// The VLANs whose frames are received.
    pub(crate) vlans: &'a [u16],
    /// Whether pause frames are sent and honoured; `None` = as the driver sets it.
    pub(crate) flow_control: Option<bool>,
    /// The key for a port that can only hash by [`Hash::Flows`].
    pub(crate) flow_key: &'static [u8; SPREAD_KEY_BYTES],
}

/// Settings of a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortConfig {
    /// Number of pairs of queues.
    pub queues: u16,
    /// The key of the hash by which the port distributes packets over its queues.
    pub spread_key: &'static [u8; SPREAD_KEY_BYTES],
    /// Number of descriptors of a receive queue. More descriptors absorb longer bursts, but use
    /// more of the CPU's cache. Some drivers have fixed sizes, see `net::DpdkConfig`.
    pub rx_descriptors: u16,
    /// Number of descriptors of a transmit queue.
    pub tx_descriptors: u16,
}

/// The length of the longest hash key of a port, in bytes.
pub const SPREAD_KEY_BYTES: usize = dpdk_sys::RIALTO_SPREAD_KEY_BYTES as usize;

const RX_BURST: u16 = 32;
const _: () = assert!(RX_BURST as usize == Burst::MAX);

// SAFETY: DPDK allows any thread to use a queue, one at a time, and different queues at once. Only
// this value uses its pair of queues, and `&mut self` on receive, transmit and flush allows one
// thread at a time. The buffers in `outbox` are reached only through `self`.
unsafe impl Send for Port {}

impl Port {
    /// The maximum number of frames that wait to be sent.
    pub const OUTBOX_MAX: usize = 128;

    /// Starts the first port that EAL found, receiving into `pool`. Returns its pairs of queues: at
    /// least one, and as many as requested. Each pair may be used by a different thread.
    ///
    /// # Errors
    /// [`DpdkError::NoPort`], [`DpdkError::Queues`], [`DpdkError::Port`].
    pub fn start(pool: &Arc<Mempool>, config: PortConfig) -> Result<Vec<Self>, DpdkError> {
        let setup = Setup {
            port: Card::first(&pool.eal)?,
            members: Vec::new(),
            mtu: None,
            vlans: &[],
            flow_control: None,
            flow_key: config.spread_key,
        };
        Self::start_with(pool, config, setup)
    }

    /// Starts the port of `setup`; see [`Port::start`].
    pub(crate) fn start_with(
        pool: &Arc<Mempool>,
        config: PortConfig,
        setup: Setup<'_>,
    ) -> Result<Vec<Self>, DpdkError> {
        let Setup { port, members, mtu, vlans, flow_control, flow_key } = setup;
        let number = port.number;
        let queues = config.queues.max(1);
        let check = |action, result| check(number, action, result);
        if queues > port.queues_max {
            let most = port.queues_max.into();
            return Err(DpdkError::Queues { port: number, wanted: queues, most });
        }
        let hash = drivers::hash(queues, port.hashes, port.key_bytes);
        let (covered, key) = match hash {
            None => (0, config.spread_key),
            Some(Hash::Addresses) => (dpdk_sys::RIALTO_HASH_ADDRESSES, config.spread_key),
            Some(Hash::Flows) => (dpdk_sys::RIALTO_HASH_FLOWS, flow_key),
        };
        let filters =
            members.iter().chain([&port]).any(|it| drivers::needs_vlan_filter(&it.driver));
        let vlans = if filters { vlans } else { &[] };
        let setup = dpdk_sys::rialto_port_setup {
            queues,
            rx_descriptors: config.rx_descriptors,
            tx_descriptors: config.tx_descriptors,
            mtu: mtu.unwrap_or(0),
            hash: covered,
            key: key.as_ptr(),
            vlans: vlans.as_ptr(),
            vlan_count: u32::try_from(vlans.len()).unwrap_or(0),
        };
        let mut offloads = 0;
        let mut places = 0;
        // SAFETY: EAL is running and the pool is alive; the Arc below keeps both until the port is
        // closed. The key is static and has the length that the shim expects; `setup`, its VLANs,
        // `offloads` and `places` are valid during the call.
        let result = unsafe {
            dpdk_sys::rialto_port_start(
                number,
                pool.as_ptr(),
                &raw const setup,
                &raw mut offloads,
                &raw mut places,
            )
        };
        // From here on, dropping `started` closes what is open: after a failure, the members.
        let cards = if members.is_empty() { vec![port] } else { members };
        let started = Arc::new(Started { number, queues, cards, pool: Arc::clone(pool) });
        let action = match mtu {
            None => "start (does the interface exist, is it up, and may this process open it?)",
            Some(_) => "start (does it support this MTU, and may this process open it?)",
        };
        check(action, result)?;
        for card in &started.cards {
            // SAFETY: EAL is running.
            unsafe { dpdk_sys::rialto_port_count_queues(card.number, queues) };
            if let Some(is_on) = flow_control {
                card.set_flow_control(&pool.eal, is_on);
            }
        }
        let mut mac = [0; 6];
        // SAFETY: EAL is running; `mac` has six bytes that are valid during the call.
        let result = unsafe { dpdk_sys::rialto_port_mac(number, mac.as_mut_ptr()) };
        check("read the address", result)?;
        // SAFETY: EAL is running.
        let result = unsafe { dpdk_sys::rialto_port_mtu(number) };
        let mtu = check("read the MTU", result)?;
        let pair = |queue| Self {
            number,
            queue,
            mac,
            mtu: u16::try_from(mtu).unwrap_or(u16::MAX),
            verifies_checksums: offloads & dpdk_sys::RIALTO_OFFLOAD_VERIFIES != 0,
            fills_checksums: offloads & dpdk_sys::RIALTO_OFFLOAD_FILLS != 0,
            stamps: queue == 0 && offloads & dpdk_sys::RIALTO_OFFLOAD_STAMPS != 0,
            spread: hash.filter(|_| places > 0).map(|hash| (hash, places)),
            outbox: [std::ptr::null_mut(); Self::OUTBOX_MAX],
            queued: 0,
            ready: 0,
            started: Arc::clone(&started),
        };
        Ok((0..queues).map(pair).collect())
    }

    /// The size of the table by which the port distributes packets over its queues as configured; 0
    /// if the port does not support this and distributes them in its own way.
    #[must_use]
    pub fn places(&self) -> u16 {
        match self.spread {
            Some((Hash::Addresses, places)) => places,
            _ => 0,
        }
    }

    /// The kind of hash by which the port distributes packets, and the size of its table.
    pub(crate) fn spread(&self) -> Option<(Hash, u16)> {
        self.spread
    }

    /// The port's Ethernet address.
    #[must_use]
    pub fn mac(&self) -> [u8; 6] {
        self.mac
    }

    /// The maximum packet length, without the Ethernet header.
    #[must_use]
    pub fn mtu(&self) -> u16 {
        self.mtu
    }

    /// Whether the port checks the checksums of received frames: see [`Burst::next_checksum`].
    #[must_use]
    pub fn verifies_checksums(&self) -> bool {
        self.verifies_checksums
    }

    /// Whether the port can compute the checksums of sent frames: see [`Port::fill_checksum`].
    #[must_use]
    pub fn fills_checksums(&self) -> bool {
        self.fills_checksums
    }

    /// Whether received frames have timestamps of [`Port::clock`]: see [`Burst::next_stamp`]. Only
    /// true for the first pair of queues, because all pairs share the clock.
    #[must_use]
    pub fn stamps(&self) -> bool {
        self.stamps
    }

    /// The port's clock, in its own ticks; `None` if it has none or it cannot be read. Reading the
    /// clock of a NIC takes about 1 us.
    #[must_use]
    pub fn clock(&self) -> Option<u64> {
        if self.queue != 0 {
            return None;
        }
        let mut ticks = 0;
        // SAFETY: the port is open; `ticks` is valid during the call. No other thread reads the
        // clock at the same time: only one value has the first queue, and it is not `Sync`.
        let result = unsafe { dpdk_sys::rialto_port_clock(self.number, &raw mut ticks) };
        (result == 0).then_some(ticks)
    }

    /// Lets the port compute the TCP or UDP checksum of the frame that was queued last. The frame
    /// must have an Ethernet header, an IPv4 header without options, and the sum of the pseudo
    /// header in the checksum field.
    ///
    /// # Panics
    /// If the port cannot do this, or no frame is queued.
    pub fn fill_checksum(&mut self, is_tcp: bool) {
        assert!(
            self.fills_checksums && self.queued > 0,
            "the port computes no checksums, or no frame is queued"
        );
        let last = self.outbox[usize::from(self.queued) - 1];
        // SAFETY: `outbox[..queued]` are frames that belong to `self`.
        unsafe { dpdk_sys::rialto_mbuf_fill_checksum(last, is_tcp.into()) }
    }

    /// Also receives frames for these multicast addresses. Virtual devices without such a filter
    /// receive them anyway, so an error is only logged.
    ///
    /// # Panics
    /// If there are more addresses than a C integer can count.
    pub fn hear(&self, groups: &[[u8; 6]]) {
        let bytes = groups.as_flattened();
        let count = u32::try_from(groups.len()).expect("a handful");
        // Each member: a bond tells only the one in use, and nothing at a failback.
        for &Card { number, .. } in &self.started.cards {
            // SAFETY: the port is open, and `bytes` has `count` addresses of six bytes, which are
            // copied.
            let result = unsafe { dpdk_sys::rialto_port_hear(number, bytes.as_ptr(), count) };
            if result < 0 {
                let reason = reason(result);
                debug!(target: "dpdk", port = number, reason, "no multicast filter");
            }
        }
    }

    /// Whether the device of any port was reset, as a virtual function is with its physical one.
    #[must_use]
    pub fn any_was_reset() -> bool {
        // SAFETY: only reads an atomic flag.
        unsafe { dpdk_sys::rialto_reset_wanted() != 0 }
    }

    /// The driver's counters; zeroes if it has none.
    #[must_use]
    pub fn stats(&self) -> PortStats {
        self.started.stats()
    }

    /// Reads the counters of the port and of its queues for another thread.
    #[must_use]
    pub fn watch(&self) -> PortWatch {
        PortWatch::new(Arc::clone(&self.started))
    }

    /// Whether the link is up; `true` if the driver does not know.
    #[must_use]
    pub fn link_is_up(&self) -> bool {
        self.started.links().any(|link| link.is_some())
    }

    /// Returns received frames, at most [`Burst::MAX`].
    pub fn receive(&mut self) -> Option<Burst> {
        let mut mbufs = [std::ptr::null_mut(); Burst::MAX];
        // SAFETY: the port is open, and only `self` uses this queue; `mbufs` has room for MAX
        // pointers, and the buffers that the driver puts there belong to the caller.
        let count = unsafe {
            dpdk_sys::rialto_rx_burst(self.number, self.queue, mbufs.as_mut_ptr(), RX_BURST)
        };
        (count > 0).then(|| Burst::new(mbufs, usize::from(count), &self.started.pool))
    }

    /// The number of frames that [`Port::transmit`] can take now. A flush may increase it.
    #[inline]
    pub fn room(&mut self) -> usize {
        if usize::from(self.ready) < Self::OUTBOX_MAX {
            self.refill();
        }
        usize::from(self.ready - self.queued)
    }

    /// Allocates buffers in advance, so that a frame for which there was room cannot fail.
    fn refill(&mut self) {
        while usize::from(self.ready) < Self::OUTBOX_MAX {
            // SAFETY: the pool is alive, since `self` holds it.
            let mbuf = unsafe { dpdk_sys::rialto_mbuf_alloc(self.started.pool.as_ptr()) };
            if mbuf.is_null() {
                break;
            }
            self.outbox[usize::from(self.ready)] = mbuf;
            self.ready += 1;
        }
    }

    /// Queues a frame of `length` bytes, which `write` fills. It is sent by the next flush. Returns
    /// `None` without calling `write` if there is no room, or if the frame is longer than a buffer.
    ///
    /// The buffer contains bytes of an earlier frame, so `write` must set every byte.
    pub fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        if self.ready == self.queued && self.room() == 0 {
            return None;
        }
        let length = u16::try_from(length).ok()?;
        // SAFETY: `outbox[queued]` is an empty buffer that belongs to `self`, since `queued <
        // ready`.
        let data =
            unsafe { dpdk_sys::rialto_mbuf_append(self.outbox[usize::from(self.queued)], length) };
        if data.is_null() {
            return None;
        }
        // SAFETY: append returned `length` bytes within the buffer, which only `self` uses. They
        // are initialised: the pool's memory is mapped with zeroes and only ever written.
        let frame = unsafe { std::slice::from_raw_parts_mut(data, usize::from(length)) };
        self.queued += 1;
        Some(write(frame))
    }

    /// Passes queued frames to the driver, and returns how many it took. The others remain queued.
    #[inline]
    pub fn flush(&mut self) -> usize {
        if self.queued == 0 { 0 } else { self.transmit_queued() }
    }

    fn transmit_queued(&mut self) -> usize {
        // SAFETY: the port is open, and only `self` uses this queue; `outbox[..queued]` are frames
        // that belong to `self`, and those that the driver takes are removed from it below.
        let taken = unsafe {
            dpdk_sys::rialto_tx_burst(
                self.number,
                self.queue,
                self.outbox.as_mut_ptr(),
                self.queued,
            )
        };
        let outbox = &mut self.outbox[..usize::from(self.ready)];
        close_gap(outbox, self.queued.into(), taken.into());
        self.queued -= taken;
        self.ready -= taken;
        usize::from(taken)
    }
}

/// Removes the first `gone` entries of an outbox, whose first `queued` entries are frames and whose
/// others are empty buffers. Afterwards its last `gone` entries are invalid. Frames keep their
/// order. Empty buffers are interchangeable, so only as many are moved as there are places to fill.
fn close_gap<T: Copy>(outbox: &mut [T], queued: usize, gone: usize) {
    outbox.copy_within(gone..queued, 0);
    let moved = gone.min(outbox.len() - queued);
    outbox.copy_within(outbox.len() - moved.., queued - gone);
}

impl Drop for Port {
    fn drop(&mut self) {
        for mbuf in &self.outbox[..usize::from(self.ready)] {
            // SAFETY: `outbox[..ready]` belong to `self`, and are not used again.
            unsafe { dpdk_sys::rialto_mbuf_free(*mbuf) };
        }
    }
}

impl Started {
    /// For each card, the speed of its link in Mbit/s; `None` if the link is down.
    pub(super) fn links(&self) -> impl Iterator<Item = Option<u32>> {
        self.cards.iter().map(|card| card.link(&self.pool.eal))
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        // A bond stops its members and leaves them open.
        let members = self.cards.iter().map(|card| card.number).filter(|&card| card != self.number);
        for port in std::iter::once(self.number).chain(members) {
            // SAFETY: EAL is running, and none of the port's queues is used any more. The shim
            // does nothing if a failed start has closed the port.
            let result = unsafe { dpdk_sys::rialto_port_close(port) };
            if result < 0 {
                warn!(target: "dpdk", port, reason = reason(result), "cannot close the port");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outbox_keeps_its_other_buffers_and_the_order_of_frames() {
        for ready in 0..=8 {
            for (queued, gone) in (0..=ready).flat_map(|q| (0..=q).map(move |gone| (q, gone))) {
                let mut outbox: Vec<_> = (0..ready).collect();
                close_gap(&mut outbox, queued, gone);
                outbox.truncate(ready - gone);
                assert!(outbox[..queued - gone].iter().copied().eq(gone..queued));
                outbox.sort_unstable();
                assert!(outbox.into_iter().eq(gone..ready), "{gone} of {queued} of {ready}");
            }
        }
    }
}
