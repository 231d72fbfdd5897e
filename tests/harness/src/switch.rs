//! A learning Ethernet switch between devices. memif connects only two ports, so a cluster needs
//! one.

use std::collections::HashMap;

use rialto_net::device::{Device, FrameBurst as _};
use rialto_net::ethernet::{EthernetHeader, MacAddress};

/// A switch, which forwards only when it is called. A port without room loses the frame.
#[derive(Debug)]
pub struct Switch<D> {
    pub ports: Vec<D>,
    learned: HashMap<MacAddress, usize>,
}

impl<D: Device> Switch<D> {
    pub fn new(ports: Vec<D>) -> Self {
        Self { ports, learned: HashMap::new() }
    }

    /// Forwards a burst of each port, and returns the number of frames.
    pub fn forward_all(&mut self) -> usize {
        (0..self.ports.len()).map(|from| self.forward(from, |_| true)).sum()
    }

    /// Receives a burst at the port `from`, and forwards the frames that `passes` accepts. Returns
    /// the number of frames in the burst.
    pub fn forward(&mut self, from: usize, mut passes: impl FnMut(&[u8]) -> bool) -> usize {
        let mut frames = 0;
        let mut burst = self.ports[from].receive();
        while let Some(frame) = burst.as_mut().and_then(|burst| burst.next_frame()) {
            frames += 1;
            let is_passed = passes(frame);
            let (header, _) = EthernetHeader::parse(frame).unwrap();
            self.learned.insert(header.source, from);
            let known = self.learned.get(&header.destination);
            for (to, port) in self.ports.iter_mut().enumerate() {
                if is_passed && to != from && known.is_none_or(|known| *known == to) {
                    port.transmit(frame.len(), |copy| copy.copy_from_slice(frame));
                }
            }
        }
        for port in &mut self.ports {
            port.flush();
        }
        frames
    }
}
