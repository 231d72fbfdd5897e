//! The test that `rialto hw nic selftest` runs: opens the port of order entry as the node does,
//! sends, and waits for answers. A failure names the step that is missing.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, UdpSocket};
use std::path::PathBuf;
use std::time::Duration;

use rialto_config::{Backend, Config, Service};
use rialto_console::println;
use rialto_runtime::counters::CounterReader;
use socket2::SockRef;

/// Arguments of `rialto port-test`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// A host on the network of order entry; by default the gateway.
    #[arg(long, value_name = "ADDRESS")]
    peer: Option<Ipv4Addr>,
}

/// Tests the port and prints the result.
///
/// # Errors
/// The step that is missing.
pub fn run(args: &Args) -> Result<(), CliError> {
    let config = Config::load_serving(&args.config)?;
    let runs = CounterReader::open(&config.logs().directory).is_ok_and(|node| node.is_running());
    if runs {
        return Err(missing("the node is running and uses the port: stop it first".to_owned()));
    }
    let Some(service) = config.service() else { return Ok(()) };
    match service.order_entry.backend {
        Backend::Dpdk => over_dpdk((&config, service), args.peer),
        Backend::Kernel => over_kernel(service),
    }
}

fn missing(step: String) -> CliError {
    CliError::PortTest(step)
}

/// Sends a datagram to the feed's group, and receives it as a subscriber on this host would.
fn over_kernel(service: &Service) -> Result<(), CliError> {
    const ANSWER_MAX: Duration = Duration::from_secs(1);
    let (entry, feed) = (&service.order_entry, &service.feed);
    // In a cluster only the leader has the address.
    if entry.interface.is_none() {
        TcpListener::bind(entry.listen).map_err(|error| {
            let listen = entry.listen;
            missing(match error.kind() {
                io::ErrorKind::AddrNotAvailable => format!(
                    "no interface has the address of order_entry.listen: ip address add {}/{} dev \
                     INTERFACE",
                    listen.ip(),
                    entry.prefix
                ),
                _ => format!("order_entry.listen: {listen}: {error}"),
            })
        })?;
        println!("order entry can listen at {}", entry.listen);
    }
    let (group, source) = (feed.group.ip(), feed.source);
    let no_group = |error: io::Error| {
        missing(format!(
            "feed.source: no interface for multicast has the address {source}: {error}"
        ))
    };
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.join_multicast_v4(group, &source).map_err(no_group)?;
    SockRef::from(&socket).set_multicast_if_v4(&source).map_err(no_group)?;
    socket.set_read_timeout(Some(ANSWER_MAX))?;
    // Not to the feed's port, where subscribers would read it.
    let own = SocketAddrV4::new(*group, socket.local_addr()?.port());
    socket.send_to(b"rialto", own).map_err(no_group)?;
    let mut bytes = [0; 16];
    socket.recv(&mut bytes).map_err(|_| {
        missing(format!(
            "a datagram to {group} did not come back to this host: see rialto hw check --only \
             multicast,reverse-path, and the rules of the firewall"
        ))
    })?;
    println!("a datagram from {source} to {group} reached a subscriber on this host");
    Ok(())
}

#[cfg(not(feature = "dpdk"))]
fn over_dpdk(_: (&Config, &Service), _: Option<Ipv4Addr>) -> Result<(), CliError> {
    Err(missing("this program was built without DPDK".to_owned()))
}

#[cfg(feature = "dpdk")]
use dpdk::over_dpdk;

use crate::CliError;

#[cfg(feature = "dpdk")]
mod dpdk {
    //! Asks a host on the local network for its Ethernet address, over the DPDK port.

    use std::net::Ipv4Addr;
    use std::thread;
    use std::time::{Duration, Instant};

    use rialto_console::println;
    use rialto_net::arp::{ArpOperation, ArpPacket};
    use rialto_net::device::Device as _;
    use rialto_net::ethernet::{ETHER_TYPE_ARP, EthernetHeader, MacAddress};
    use rialto_net::{DpdkDevice, Marking, Ports};

    use super::{CliError, Config, Service, missing};

    const REQUESTS: usize = 10;
    /// The shortest Ethernet frame, without its checksum.
    const FRAME_BYTES: usize = 60;
    /// How long to wait for an answer, and for the link: a card needs some seconds.
    const ANSWER_MAX: Duration = Duration::from_millis(300);
    const LINK_MAX: Duration = Duration::from_secs(10);

    pub(super) fn over_dpdk(
        (config, service): (&Config, &Service),
        peer: Option<Ipv4Addr>,
    ) -> Result<(), CliError> {
        let (entry, network) = (&service.order_entry, config.network());
        let port = network.port.as_ref().expect("the backend is DPDK");
        let peer = peer.or(entry.gateway).ok_or_else(|| {
            missing(
                "--peer ADDRESS is needed: a host on the network of order entry, such as a \
                 broker's. order_entry.gateway is not set"
                    .to_owned(),
            )
        })?;
        let ports = Ports::start(&service.dpdk.eal_args_for(&[port]), &[port]);
        let opened = ports.and_then(|ports| ports.open(port));
        let mut queues = opened.map_err(|error| missing(error.to_string()))?;
        let start = Instant::now();
        while !queues[0].link_is_up() {
            if start.elapsed() > LINK_MAX {
                return Err(missing(format!(
                    "the link of {} is down: connect the cable, and set the interface at the other \
                     end up",
                    port.device
                )));
            }
            thread::sleep(Duration::from_millis(10));
        }
        println!("{} is open, and its link is up", port.device);
        let (own, mac) = (*entry.listen.ip(), queues[0].mac());
        let request = ArpPacket { target: peer, ..ArpPacket::announcement(mac, own) };
        let (mut times, mut heard) = (Vec::new(), 0_u64);
        for _ in 0..REQUESTS {
            let sent = Instant::now();
            send(&mut queues[0], network.marking, &request);
            if hears(&mut queues, (peer, network.marking.vlan), &mut heard) {
                times.push(sent.elapsed());
            }
        }
        times.sort_unstable();
        let Some(median) = times.get(times.len() / 2) else {
            return Err(missing(match (queues[0].stats().tx_packets, heard) {
                (0, _) => "the driver sent no frame: see its messages above".to_owned(),
                (_, 0) => format!(
                    "frames leave, but none arrives: is {peer} connected to this port, and in the \
                     same VLAN?"
                ),
                (_, heard) => format!(
                    "{heard} frames arrived, but none from {peer}: is it on the network {own}/{}?",
                    entry.prefix
                ),
            }));
        };
        println!(
            "{peer} answered {} of {REQUESTS} requests, in {} us at the median",
            times.len(),
            median.as_micros()
        );
        Ok(())
    }

    fn send(device: &mut DpdkDevice, marking: Marking, request: &ArpPacket) {
        let header = EthernetHeader {
            destination: MacAddress::BROADCAST,
            source: request.sender_mac,
            ether_type: ETHER_TYPE_ARP,
        };
        let mut frame = [0; FRAME_BYTES];
        frame[..EthernetHeader::LEN].copy_from_slice(&header.emit());
        frame[EthernetHeader::LEN..][..ArpPacket::LEN].copy_from_slice(&request.emit());
        device.transmit(FRAME_BYTES + marking.tag_bytes(), |tagged| {
            marking.write(tagged, |bytes| bytes.copy_from_slice(&frame));
        });
        device.flush();
    }

    /// Waits for an answer of `peer`, and counts all frames that arrive.
    fn hears(queues: &mut [DpdkDevice], (peer, vlan): (Ipv4Addr, u16), heard: &mut u64) -> bool {
        let start = Instant::now();
        while start.elapsed() < ANSWER_MAX {
            for queue in &mut *queues {
                let Some(mut burst) = queue.receive() else { continue };
                while let Some(frame) = burst.next_frame() {
                    *heard += 1;
                    let packet = EthernetHeader::parse_tagged(frame)
                        .filter(|(header, tag, _)| {
                            header.ether_type == ETHER_TYPE_ARP && *tag == vlan
                        })
                        .and_then(|(.., packet)| ArpPacket::parse(packet));
                    let answers = |packet: ArpPacket| {
                        packet.operation == ArpOperation::Reply && packet.sender == peer
                    };
                    if packet.is_some_and(answers) {
                        return true;
                    }
                }
            }
        }
        false
    }
}
