//! Checks that a connection over kernel sockets or TLS takes no more of the node's memory than its
//! documented maximum, whatever the peer does. Here all peers send as much as is accepted and read
//! nothing, and so does the transport's user.

use std::io::{ErrorKind, Write as _};
use std::net::TcpStream;
use std::time::Instant;

use rialto::net::{ConnectionId, KernelConfig, NetEvent, Transport};
use rialto::sys::alloc_count::{counted, counted_bytes};
use rialto::types::Nanos;
use rialto_harness::SOON;

use crate::network::{connect, kernel, loopback};

const CONNECTIONS: usize = 16;
/// After this many duty cycles without progress, all buffers are full.
const IDLE_CYCLES: u32 = 1_000;

#[test]
fn kernel_connection_takes_its_documented_memory_at_the_start() {
    let transport = |connections_max| {
        let config = KernelConfig { connections_max, ..loopback() };
        let (transport, bytes) = counted_bytes(|| kernel(&config));
        (transport, bytes, config.bytes_per_connection())
    };
    let (_, none, stated) = transport(1);
    let ((mut transport, address), bytes, _) = transport(1 + CONNECTIONS);
    let each = (bytes - none) / CONNECTIONS;
    assert!(each <= stated, "{each} bytes each, {stated} stated");
    assert!(stated <= each + 1_024, "{each} bytes each, {stated} stated");

    let mut peers: Vec<_> = (0..CONNECTIONS).map(|_| connect(address)).collect();
    let mut user = User::new();
    let mut allocated = 0;
    until_all_is_full(|now| {
        let (moved, count) = counted(|| user.cycle(&mut transport, now));
        allocated += count;
        peers.iter_mut().fold(moved, |any, peer| flood(peer) | any)
    });
    assert_eq!((user.open.len(), allocated), (CONNECTIONS, 0));
    // The session's buffer, and the bytes that the kernel has accepted.
    assert!(user.sent > CONNECTIONS * 64 * 1024, "{} bytes sent", user.sent);
}

/// Runs duty cycles until none has made progress for a while.
fn until_all_is_full(mut cycle: impl FnMut(Nanos) -> bool) {
    let (start, mut idle, mut now) = (Instant::now(), 0, Nanos::SECOND);
    while idle < IDLE_CYCLES {
        assert!(start.elapsed() < SOON, "the buffers do not fill up");
        now = now.after(Nanos::from_micros(10));
        idle = if cycle(now) { 0 } else { idle + 1 };
    }
}

/// Sends as much as is accepted. Returns whether any bytes were.
fn flood(peer: &mut TcpStream) -> bool {
    let sent = peer.write(&[7; 16 * 1024]);
    sent.inspect_err(|error| assert_eq!(error.kind(), ErrorKind::WouldBlock)).is_ok_and(|n| n > 0)
}

/// A user of a transport that also sends as much as is accepted and reads nothing.
struct User {
    open: Vec<ConnectionId>,
    sent: usize,
}

impl User {
    /// Allocates its own memory first, so that it does not count as the transport's.
    fn new() -> Self {
        Self { open: Vec::with_capacity(CONNECTIONS), sent: 0 }
    }

    /// Whether any bytes were accepted.
    fn cycle(&mut self, transport: &mut impl Transport, now: Nanos) -> bool {
        transport.poll(now);
        while let Some(event) = transport.next_event() {
            match event {
                NetEvent::Opened { connection, .. } => self.open.push(connection),
                NetEvent::Readable(_) | NetEvent::Writable(_) => {}
                NetEvent::Ended(_) | NetEvent::Closed(_) => panic!("{event:?}"),
            }
        }
        let before = self.sent;
        for &id in &self.open {
            let room = transport.send_room(id).min(4 * 1024);
            if room > 0 && transport.send(id, &[7; 4 * 1024][..room]) {
                self.sent += room;
            }
        }
        transport.flush(now);
        self.sent > before
    }
}

#[cfg(feature = "tls")]
mod over_tls {
    use std::io::Read as _;
    use std::net::SocketAddr;
    use std::path::Path;
    use std::sync::Arc;

    use rialto::counters::CounterBlock;
    use rialto::net::KernelTransport;
    use rialto::net::tls::{
        BYTES_PER_CONNECTION_MAX, BYTES_PER_HANDSHAKE_MAX, Tls, TlsParts, identity,
    };
    use rialto::sys::alloc_count::counted_held;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::pki_types::{CertificateDer, ServerName};
    use rustls::{ClientConfig, ClientConnection, RootCertStore};

    use super::*;

    const CERTIFICATE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tls/certificate.pem");
    const KEY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tls/key.pem");

    /// The TLS transport, and the most memory that it has held after a cycle, beyond that at the
    /// start.
    struct Front {
        tls: Tls<KernelTransport>,
        address: SocketAddr,
        user: User,
        held: i64,
        most: i64,
    }

    impl Front {
        fn new() -> Self {
            let (transport, address) = kernel(&loopback());
            let config = identity(Path::new(CERTIFICATE), Path::new(KEY)).unwrap();
            let tls = Tls::new(TlsParts {
                transport,
                slots: loopback().connections_max,
                identity: config,
                renewals: None,
                published: CounterBlock::none(),
            });
            Self { tls, address, user: User::new(), held: 0, most: 0 }
        }

        fn cycle(&mut self, now: Nanos) -> bool {
            let Self { tls, user, .. } = self;
            let (moved, more) = counted_held(|| user.cycle(tls, now));
            self.held += more;
            self.most = self.most.max(self.held);
            moved
        }

        /// The most memory held, divided by the number of connections.
        fn most_each(&self) -> usize {
            usize::try_from(self.most).unwrap() / CONNECTIONS
        }
    }

    /// A peer that completes the TLS handshake and then only sends.
    struct Peer {
        tls: ClientConnection,
        stream: TcpStream,
    }

    impl Peer {
        fn connect(address: SocketAddr, config: &Arc<ClientConfig>) -> Self {
            let stream = connect(address);
            let name = ServerName::try_from("localhost").unwrap();
            Self { tls: ClientConnection::new(Arc::clone(config), name).unwrap(), stream }
        }

        fn moves(&mut self) -> bool {
            let mut moved = false;
            if self.tls.is_handshaking() {
                moved |= self.tls.read_tls(&mut self.stream).is_ok();
                self.tls.process_new_packets().unwrap();
            } else if !self.tls.wants_write() {
                moved |= self.tls.writer().write(&[7; 16 * 1024]).unwrap() > 0;
            }
            while self.tls.wants_write() && self.tls.write_tls(&mut self.stream).is_ok() {
                moved = true;
            }
            moved
        }
    }

    #[test]
    fn tls_connection_takes_no_more_than_its_documented_memory() {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(CERTIFICATE).unwrap()).unwrap();
        let config = ClientConfig::builder_with_provider(rialto_net::tls::provider());
        for version in rustls::ALL_VERSIONS {
            let config = config.clone().with_protocol_versions(&[version]).unwrap();
            let config =
                Arc::new(config.with_root_certificates(roots.clone()).with_no_client_auth());
            let mut front = Front::new();
            let peer = |_| Peer::connect(front.address, &config);
            let mut peers: Vec<_> = (0..CONNECTIONS).map(peer).collect();
            until_all_is_full(|now| {
                let moved = front.cycle(now);
                peers.iter_mut().fold(moved, |any, peer| peer.moves() | any)
            });
            assert_eq!(front.user.open.len(), CONNECTIONS);
            let each = front.most_each();
            assert!(each <= BYTES_PER_CONNECTION_MAX, "{each} bytes each, {version:?}");
            assert!(
                2 * each >= BYTES_PER_CONNECTION_MAX,
                "{each} bytes each: the documented maximum is too high"
            );
        }
    }

    #[test]
    fn tls_handshake_takes_no_more_than_its_documented_memory_with_the_longest_hello() {
        let mut front = Front::new();
        // Most of the longest possible hello, in records of the greatest length.
        let hello = [&[1, 0, 0xFF, 0xFF][..], &vec![0; 0xFC00]].concat();
        let records = hello.chunks(16 * 1024).flat_map(|part| {
            let length = u16::try_from(part.len()).unwrap().to_be_bytes();
            [&[22, 3, 1][..], &length, part].concat()
        });
        let records: Vec<u8> = records.collect();
        let stranger = |_| (connect(front.address), 0);
        let mut strangers: Vec<_> = (0..CONNECTIONS).map(stranger).collect();
        until_all_is_full(|now| {
            let mut moved = front.cycle(now);
            for (stream, sent) in &mut strangers {
                let count = stream.write(&records[*sent..]).unwrap_or(0);
                *sent += count;
                moved |= count > 0;
            }
            moved
        });
        assert!(strangers.iter().all(|(_, sent)| *sent == records.len()));
        for (stream, _) in &mut strangers {
            let nothing = stream.read(&mut [0]).map_err(|error| error.kind());
            assert_eq!(
                nothing,
                Err(ErrorKind::WouldBlock),
                "the transport must still wait for the rest"
            );
        }
        let each = front.most_each();
        assert!(each <= BYTES_PER_HANDSHAKE_MAX, "{each} bytes each");
        assert!(
            2 * each >= BYTES_PER_HANDSHAKE_MAX,
            "{each} bytes each: the documented maximum is too high"
        );
    }
}
