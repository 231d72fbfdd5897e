//! Ethernet switches between DPDK ports. memif connects only two ports, so a cluster needs one.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto::net::ethernet::{EthernetHeader, MacAddress};
use rialto::net::{Device as _, DpdkDevice, PortSettings, Ports};

use crate::lab::eal;

/// What the switches do besides forwarding.
#[derive(Debug, Default)]
pub(crate) struct Controls {
    /// Frames to IPv4 multicast groups are dropped in the nodes' network.
    pub(crate) drops_multicast: AtomicBool,
    /// Every port of the brokers' network but the first is kept full of copies of `flood`.
    pub(crate) floods: AtomicBool,
    stops: AtomicBool,
}

/// The switch of the brokers' network and that of the nodes' network, on a thread of their own.
pub(crate) struct Switches {
    pub(crate) controls: Arc<Controls>,
    thread: Option<JoinHandle<[Switch; 2]>>,
    stopped: Option<[Switch; 2]>,
}

/// A learning switch.
struct Switch {
    ports: Vec<DpdkDevice>,
    learned: HashMap<MacAddress, usize>,
}

impl Switches {
    /// Opens these devices of the brokers' network and of the nodes' network.
    pub(crate) fn start(networks: [Vec<String>; 2], flood: Vec<u8>) -> Self {
        let settings = |device| PortSettings {
            device,
            queues: 1,
            mbufs: 4_095,
            rx_descriptors: 1_024,
            tx_descriptors: 1_024,
            ..PortSettings::default()
        };
        let networks = networks.map(|it| it.into_iter().map(settings).collect::<Vec<_>>());
        let all: Vec<_> = networks.iter().flatten().collect();
        let ports = Ports::start(&eal("-m 256"), &all).unwrap();
        let [mut front, mut back] = networks.map(|network| Switch {
            ports: network.iter().flat_map(|port| ports.open(port).unwrap()).collect(),
            learned: HashMap::new(),
        });
        let controls = Arc::<Controls>::default();
        let set = Arc::clone(&controls);
        let thread = thread::spawn(move || {
            while !set.stops.load(Ordering::Relaxed) {
                let drops_multicast = set.drops_multicast.load(Ordering::Relaxed);
                let frames = front.forward(false) + back.forward(drops_multicast);
                if set.floods.load(Ordering::Relaxed) {
                    front.fill(&flood);
                } else if frames == 0 {
                    thread::sleep(Duration::from_micros(100));
                }
            }
            [front, back]
        });
        Self { controls, thread: Some(thread), stopped: None }
    }

    /// Stops forwarding, and keeps the ports open. memif unmaps its memory when the other end goes
    /// away, so neither end may be polling then.
    pub(crate) fn stop(&mut self) {
        self.controls.stops.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            self.stopped = thread.join().ok();
        }
    }
}

impl Switch {
    /// Forwards a burst of each port, and returns the number of frames.
    fn forward(&mut self, drops_multicast: bool) -> usize {
        let mut frames = 0;
        for from in 0..self.ports.len() {
            let Some(mut burst) = self.ports[from].receive() else { continue };
            while let Some(frame) = burst.next_frame() {
                frames += 1;
                let (header, _) = EthernetHeader::parse(frame).unwrap();
                self.learned.insert(header.source, from);
                if drops_multicast && header.destination.0.starts_with(&[0x01, 0x00, 0x5E]) {
                    continue;
                }
                let known = self.learned.get(&header.destination);
                for (to, port) in self.ports.iter_mut().enumerate() {
                    if to != from && known.is_none_or(|known| *known == to) {
                        port.transmit(frame.len(), |copy| copy.copy_from_slice(frame));
                    }
                }
            }
            self.flush();
        }
        self.flush();
        frames
    }

    fn fill(&mut self, frame: &[u8]) {
        for port in &mut self.ports[1..] {
            while port.transmit(frame.len(), |copy| copy.copy_from_slice(frame)).is_some() {}
        }
        self.flush();
    }

    fn flush(&mut self) {
        for port in &mut self.ports {
            port.flush();
        }
    }
}
