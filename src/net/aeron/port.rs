//! Runs the media driver over a port of our own stack, without kernel sockets.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::DerefMut;

use rialto_protocol::types::Nanos;

use crate::Device;
use crate::device::RX_BURST_MAX;
use crate::dpdk::aeron::{BURST_MAX, Datagrams};
use crate::stack::{DatagramPort, Unsent};

const _: () = assert!(RX_BURST_MAX <= BURST_MAX);

impl<D: Device, P: DerefMut<Target = DatagramPort<D>> + Send> Datagrams for P {
    fn address(&self) -> Ipv4Addr {
        DatagramPort::address(self)
    }

    fn join(&mut self, group: Ipv4Addr) -> bool {
        DatagramPort::join(self, group)
    }

    fn receive(&mut self, now: Nanos, take: &mut dyn FnMut(SocketAddrV4, SocketAddrV4, &[u8])) {
        self.poll(now);
        while let Some((from, to, payload)) = self.next_datagram() {
            take(from, to, payload);
        }
    }

    /// A datagram to an unreachable host counts as lost on the way, as with the kernel.
    fn send(&mut self, from: u16, to: SocketAddrV4, payload: &[u8]) -> bool {
        DatagramPort::send(self, from, to, payload) != Err(Unsent::Full)
    }

    fn flush(&mut self) {
        DatagramPort::flush(self);
    }
}
