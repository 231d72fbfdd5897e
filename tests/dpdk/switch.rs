//! The switches of a cluster over memif, with the faults of its networks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto::net::{Device as _, DpdkDevice, PortSettings, Ports};

use crate::lab::eal;

/// The behaviour of the switches besides forwarding.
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

/// The Ethernet address of an IPv4 multicast group begins with this.
const IPV4_GROUP: [u8; 3] = [0x01, 0x00, 0x5E];

type Switch = rialto_harness::Switch<DpdkDevice>;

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
        let [mut front, mut back] = networks.map(|network| {
            Switch::new(network.iter().flat_map(|port| ports.open(port).unwrap()).collect())
        });
        let controls = Arc::<Controls>::default();
        let set = Arc::clone(&controls);
        let thread = thread::spawn(move || {
            while !set.stops.load(Ordering::Relaxed) {
                let drops_multicast = set.drops_multicast.load(Ordering::Relaxed);
                let passes = |frame: &[u8]| !(drops_multicast && frame.starts_with(&IPV4_GROUP));
                let mut frames = front.forward_all();
                for from in 0..back.ports.len() {
                    frames += back.forward(from, passes);
                }
                if set.floods.load(Ordering::Relaxed) {
                    fill(&mut front, &flood);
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

/// Fills every port but the first with copies of `frame`.
fn fill(switch: &mut Switch, frame: &[u8]) {
    for port in &mut switch.ports[1..] {
        while port.transmit(frame.len(), |copy| copy.copy_from_slice(frame)).is_some() {}
        port.flush();
    }
}
