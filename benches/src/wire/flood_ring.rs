//! Measures the cost of a dropped frame without a kernel. Bursts of a flood go through a DPDK ring
//! into the stack; each burst contains one wanted frame.

use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use rialto::agent::{pin, real_time};
use rialto::counters::CounterBlock;
use rialto::net::device::RX_BURST_MAX;
use rialto::net::ethernet::MacAddress;
use rialto::net::{
    Device, DpdkConfig, DpdkDevice, Stack, StackConfig, StackOptions, Transport as _,
};
use rialto_runtime::quantile::median;
use serde::{Deserialize, Serialize};

use super::flood_frames::{Kind, Target};
use crate::error::BenchError;

/// Arguments of `rialto bench flood-ring`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// The core to spin on.
    #[arg(long)]
    core: usize,
    /// Number of bursts of each kind.
    #[arg(long)]
    bursts: u32,
}

/// The cost of one kind of frame.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cost {
    pub(super) kind: String,
    /// Time per frame in the median burst, for receiving it, checking it, dropping it and freeing
    /// its buffer.
    pub(super) ns_per_frame: u64,
    pub(super) bursts: u64,
    /// Bursts whose wanted frame was delivered before the next burst.
    pub(super) served: u64,
    /// Number of frames that were answered.
    pub(super) answered: u64,
}

const EAL: &str = "--no-pci --no-telemetry --no-huge -m 64 --no-shconf --vdev=net_ring0";
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
const PORT: u16 = 9_001;
/// Number of source addresses of the flood: enough to keep each below its rate limit. One more
/// measurement uses a single address, which exceeds it.
const MANY_HOSTS: u32 = 150;
/// Number of hosts that send the wanted frames in turns.
const WANTED_HOSTS: u8 = 60;
/// Bytes of the longest frame.
const FRAME_BYTES: usize = 1_514;
/// Number of frames of each kind that are made beforehand.
const TEMPLATES: u32 = 1_024;

/// Measures each kind, and prints the costs as a line of JSON.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    if !pin(args.core) {
        return Err(BenchError::Core { core: args.core });
    }
    let arguments = EAL.split(' ').map(str::to_owned).collect();
    let config = DpdkConfig { mbufs: 4_095, ..DpdkConfig::new(arguments) };
    let device = DpdkDevice::open(&config, CounterBlock::none())?;
    let mac = device.mac();
    let settings = StackConfig {
        allow: vec!["10.9.0.0/24".parse().expect("a network")],
        receive_port: Some(PORT),
        ..StackConfig::new(ADDRESS, 24, PORT)
    };
    let flooded = Flooded {
        device,
        bursts: Vec::new(),
        next: 0,
        injecting: Duration::ZERO,
        answer: [0; FRAME_BYTES],
        answers: 0,
    };
    let stack = Stack::new(settings, flooded, CounterBlock::none(), StackOptions::default());
    let mut stack = stack.expect("the settings are sound");
    let mut costs = Vec::new();
    // Connection requests are last: the stack repeats its answers to them for seconds, which would
    // count as answers to other frames.
    let [others @ .., requests] = Kind::ALL.map(|kind| (kind, kind.name(), MANY_HOSTS));
    let kinds = others.into_iter().chain([(Kind::Udp, "one_source_flood", 1), requests]);
    // A warm-up for the caches and the clock rate, which does not count.
    let warm_up = Target { mac, address: ADDRESS, port: PORT, hosts: MANY_HOSTS };
    stack.device_mut().load(mac, &warm_up, Kind::Garbage);
    measure(&mut stack, "warm-up", args.bursts);
    for (kind, name, hosts) in kinds {
        let target = Target { mac, address: ADDRESS, port: PORT, hosts };
        stack.device_mut().load(mac, &target, kind);
        costs.push(measure(&mut stack, name, args.bursts));
    }
    let line = serde_json::to_string(&costs).expect("numbers and names are JSON");
    writeln!(io::stdout(), "{line}").map_err(BenchError::file("standard output"))
}

fn measure(stack: &mut Stack<Flooded>, name: &str, bursts: u32) -> Cost {
    let mut times = Vec::with_capacity(bursts as usize);
    let mut served = 0;
    let before = stack.device().answers;
    for _ in 0..bursts {
        let start = Instant::now();
        let now = real_time();
        stack.poll(now);
        stack.flush(now);
        let spent = start.elapsed().saturating_sub(stack.device().injecting);
        times.push(u64::try_from(spent.as_nanos()).unwrap_or(u64::MAX));
        let mut heard = 0;
        while stack.next_datagram().is_some() {
            heard += 1;
        }
        served += u64::from(heard > 0);
    }
    Cost {
        kind: name.to_owned(),
        ns_per_frame: median(&times) / RX_BURST_MAX as u64,
        bursts: bursts.into(),
        served,
        answered: stack.device().answers - before,
    }
}

/// A DPDK ring into which each burst of the flood is put just before it is received.
struct Flooded {
    device: DpdkDevice,
    bursts: Vec<Vec<Vec<u8>>>,
    next: usize,
    /// The time that it took to put the last burst into the ring.
    injecting: Duration,
    /// A buffer for answers, and their number. If they were sent, they would come back through the
    /// ring.
    answer: [u8; FRAME_BYTES],
    answers: u64,
}

impl Flooded {
    /// Makes new bursts of frames of this kind. The last frame of each burst is the wanted one.
    fn load(&mut self, mac: MacAddress, target: &Target, kind: Kind) {
        let flood = u32::try_from(RX_BURST_MAX - 1).expect("a small number");
        let burst = |number: u32| {
            let frames = (0..flood).map(|at| target.frame(kind, number * flood + at));
            let [.., low] = number.to_be_bytes();
            let host = Ipv4Addr::new(10, 9, 0, 2 + low % WANTED_HOSTS);
            let wanted = Target { mac, ..*target }.datagram(host, PORT, b"wanted");
            frames.chain([wanted]).collect()
        };
        self.bursts = (0..TEMPLATES / flood).map(burst).collect();
        self.next = 0;
    }
}

impl Device for Flooded {
    type Burst = <DpdkDevice as Device>::Burst;

    fn receive(&mut self) -> Option<Self::Burst> {
        let start = Instant::now();
        if let Some(burst) = self.bursts.get(self.next) {
            for frame in burst {
                self.device.transmit(frame.len(), |sent| sent.copy_from_slice(frame));
            }
            self.device.flush();
            self.next = (self.next + 1) % self.bursts.len();
        }
        self.injecting = start.elapsed();
        self.device.receive()
    }

    fn room(&mut self) -> usize {
        RX_BURST_MAX
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        self.answers += 1;
        self.answer.get_mut(..length).map(write)
    }

    fn flush(&mut self) -> usize {
        0
    }

    fn mac(&self) -> MacAddress {
        self.device.mac()
    }

    fn mtu(&self) -> usize {
        self.device.mtu()
    }
}
