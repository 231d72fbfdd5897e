//! A TCP connection that sends arbitrary bytes in arbitrary pieces, and receives every packet.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use rialto::types::SessionId;
use rialto::wire::ouch::{ENTER_BYTES_MAX, Enter, Options};
use rialto::wire::soup::{self, LoginRequest, Packet};
use rialto_harness::{Node, SOON, said};
use socket2::{Domain, SockRef, Socket, Type};

/// A connection, over TLS or not.
pub(crate) struct Raw<S = TcpStream> {
    pub(crate) stream: S,
    unread: Vec<u8>,
}

impl Raw {
    pub(crate) fn connect(address: SocketAddr) -> Self {
        Self::over(TcpStream::connect(address).unwrap())
    }

    pub(crate) fn over(stream: TcpStream) -> Self {
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.set_write_timeout(Some(SOON)).unwrap();
        Self { stream, unread: Vec::new() }
    }

    /// Connects from the address 127.0.0.`last`, which belongs to this host like all of
    /// 127.0.0.0/8.
    pub(crate) fn connect_from(last: u8, address: SocketAddr) -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let from = Ipv4Addr::new(127, 0, 0, last);
        socket.bind(&SocketAddr::from((from, 0)).into()).unwrap();
        socket.connect(&address.into()).unwrap();
        Self::over(socket.into())
    }

    /// Connects with a small receive buffer, so that unread data soon blocks the exchange.
    pub(crate) fn with_small_buffer(address: SocketAddr) -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_recv_buffer_size(4096).unwrap();
        socket.connect(&address.into()).unwrap();
        Self::over(socket.into())
    }

    /// Enlarges the receive buffer. With a small one, the kernel may deliver waiting data only when
    /// a timer fires: a few kilobytes five times a second.
    pub(crate) fn widens_its_buffer(&self) {
        SockRef::from(&self.stream).set_recv_buffer_size(1 << 20).unwrap();
    }

    /// Connects to order entry, and sends these bytes first.
    pub(crate) fn sending(node: &Node, bytes: &[u8]) -> Self {
        let mut raw = Self::connect(node.site.order_entry);
        raw.sends(bytes);
        raw
    }

    /// Connects and logs in.
    pub(crate) fn login(node: &Node, port: &str, sequence: u64) -> Self {
        Self::connect(node.site.order_entry).logged_in(node, port, sequence)
    }

    /// Puts a layer, such as TLS, over the new connection.
    #[cfg(feature = "tls")]
    pub(crate) fn under<S>(self, layer: impl FnOnce(TcpStream) -> S) -> Raw<S> {
        Raw { stream: layer(self.stream), unread: self.unread }
    }
}

impl<S: Read + Write> Raw<S> {
    /// Logs in, which must succeed.
    pub(crate) fn logged_in(mut self, node: &Node, port: &str, sequence: u64) -> Self {
        self.sends(&login_packet(node, port, sequence));
        let answer = self.hears().unwrap_or_default();
        assert!(answer.starts_with("login accepted"), "{answer}");
        self
    }

    /// Sends as much as the exchange reads.
    pub(crate) fn sends(&mut self, bytes: &[u8]) {
        // If the connection was closed meanwhile, `hears` reports it.
        let _ = self.stream.write_all(bytes);
    }

    /// The next packet as text, including heartbeats; `None` if the connection is closed.
    pub(crate) fn hears_all(&mut self) -> Option<String> {
        loop {
            if let Some((packet, size)) = soup::parse(&self.unread, usize::from(u16::MAX)).unwrap()
            {
                let words = match packet {
                    Packet::LoginAccepted(login) => {
                        format!("login accepted {} {}", login.session, login.sequence)
                    }
                    Packet::LoginRejected(reason) => format!("login rejected {reason:?}"),
                    Packet::SequencedData(message) => said(message),
                    Packet::ServerHeartbeat => "heartbeat".to_owned(),
                    Packet::EndOfSession => "end of session".to_owned(),
                    Packet::Debug(text) => format!("debug {}", text.escape_ascii()),
                    other => panic!("the exchange does not say {other:?}"),
                };
                self.unread.drain(..size);
                return Some(words);
            }
            let mut bytes = [0; 4096];
            match self.stream.read(&mut bytes) {
                Ok(0) => {
                    assert!(self.unread.is_empty(), "closed within a packet");
                    return None;
                }
                Ok(count) => self.unread.extend_from_slice(&bytes[..count]),
                // TLS reports an end without its closing message as unexpected.
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::ConnectionReset
                            | ErrorKind::UnexpectedEof
                            | ErrorKind::BrokenPipe
                    ) =>
                {
                    return None;
                }
                Err(error) => panic!("nothing comes: {error}"),
            }
        }
    }

    /// The next packet as text, except heartbeats; `None` if the connection is closed.
    pub(crate) fn hears(&mut self) -> Option<String> {
        loop {
            match self.hears_all() {
                Some(words) if words == "heartbeat" => {}
                other => return other,
            }
        }
    }

    /// Receives exactly these packets next.
    #[track_caller]
    pub(crate) fn must_hear(&mut self, expected: &[&str]) {
        let heard: Vec<_> = expected.iter().map_while(|_| self.hears()).collect();
        assert_eq!(heard, expected);
    }

    /// Receives the acceptance of a login, and the start of the day.
    #[track_caller]
    pub(crate) fn must_be_greeted(&mut self) {
        assert!(self.hears().unwrap().starts_with("login accepted"));
        self.must_hear(&["system S"]);
    }

    /// Checks that the exchange ends the session because of a newer login, and says so.
    #[track_caller]
    pub(crate) fn must_be_replaced(&mut self) {
        self.must_hear(&["debug another program has logged in to the port"]);
        self.must_be_closed();
    }

    /// Checks that the exchange closes the connection without sending anything else.
    #[track_caller]
    pub(crate) fn must_be_closed(&mut self) {
        assert_eq!(self.hears(), None);
    }
}

/// A login request for the current session.
pub(crate) fn login_packet(node: &Node, port: &str, sequence: u64) -> Vec<u8> {
    let credentials = node.site.credentials(port);
    let (name, secret) = (credentials.name, credentials.secret);
    let session = SessionId::BLANK;
    login_bytes(&LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms: None })
}

/// The packet of a login request.
pub(crate) fn login_bytes(request: &LoginRequest) -> Vec<u8> {
    let mut packet = [0; soup::LOGIN_REQUEST_BYTES_MAX];
    let size = request.emit(&mut packet);
    packet[..size].to_vec()
}

/// The packet of a participant's message.
pub(crate) fn unsequenced(message: &[u8]) -> Vec<u8> {
    [&soup::unsequenced_header(message.len()).unwrap(), message].concat()
}

/// The packet of an order.
pub(crate) fn enter_packet(number: u32, order: Enter) -> Vec<u8> {
    unsequenced(&enter_message(number, order))
}

/// The message of an order.
pub(crate) fn enter_message(number: u32, order: Enter) -> Vec<u8> {
    let mut message = [0; ENTER_BYTES_MAX];
    let order = Enter { user_ref_num: number.into(), ..order };
    let size = order.emit(&Options::default(), &mut message);
    message[..size].to_vec()
}
