//! Requests to the kernel over netlink(7), one at a time.

use std::io::{self, Read as _};

use socket2::{Domain, Protocol, Socket, Type};

/// `AF_INET`, as requests have it.
pub(super) const FAMILY: u8 = 2;
/// The length of the header of a netlink message.
const HEAD_BYTES: usize = 16;
/// The longest request: the header, and 56 bytes that name a socket.
const REQUEST_BYTES_MAX: usize = HEAD_BYTES + 56;
/// Larger than any answer. That to a failed request repeats the request.
const ANSWER_BYTES_MAX: usize = 1_024;

/// A socket for one family of requests.
#[derive(Debug)]
pub(super) struct Netlink(Socket);

impl Netlink {
    pub(in crate::sys) fn open(protocol: libc::c_int) -> io::Result<Self> {
        let protocol = Protocol::from(protocol);
        let socket = Socket::new(Domain::from(libc::AF_NETLINK), Type::RAW, Some(protocol))?;
        socket.set_nonblocking(true)?;
        Ok(Self(socket))
    }

    /// Sends a request, and returns the body of the first answer. That of a mere acknowledgement is
    /// empty, and only then may the socket be used again.
    pub(super) fn ask(&self, mut request: Request) -> io::Result<Vec<u8>> {
        self.0.send(request.finish())?;
        let mut answer = [0; ANSWER_BYTES_MAX];
        let length = (&self.0).read(&mut answer)?;
        let body = answer[..length].get(HEAD_BYTES..).ok_or(io::ErrorKind::UnexpectedEof)?;
        let kind = u16::from_ne_bytes([answer[4], answer[5]]);
        if libc::c_int::from(kind) != libc::NLMSG_ERROR {
            return Ok(body.to_vec());
        }
        match body.first_chunk().copied().map(i32::from_ne_bytes) {
            Some(0) => Ok(Vec::new()),
            Some(code) => Err(io::Error::from_raw_os_error(-code)),
            None => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// A request to the kernel that is being built.
pub(super) struct Request {
    bytes: [u8; REQUEST_BYTES_MAX],
    length: usize,
}

impl Request {
    pub(in crate::sys) fn new(kind: u16, flags: libc::c_int) -> Self {
        let flags = u16::try_from(libc::NLM_F_REQUEST | libc::NLM_F_ACK | flags);
        let mut request = Self { bytes: [0; REQUEST_BYTES_MAX], length: 0 };
        // The length is filled in last. Sequence number and port id stay 0, because there is only
        // one request at a time.
        request.put(&[0; 4]);
        request.put(&kind.to_ne_bytes());
        request.put(&flags.expect("bits of a half word").to_ne_bytes());
        request.put(&[0; 8]);
        request
    }

    pub(super) fn put(&mut self, bytes: &[u8]) {
        self.bytes[self.length..][..bytes.len()].copy_from_slice(bytes);
        self.length += bytes.len();
    }

    pub(super) fn put_attribute(&mut self, kind: u16, words: &[[u8; 4]]) {
        let length = u16::try_from(4 + 4 * words.len()).expect("a few words");
        self.put(&length.to_ne_bytes());
        self.put(&kind.to_ne_bytes());
        self.put(words.as_flattened());
    }

    fn finish(&mut self) -> &[u8] {
        let length = u32::try_from(self.length).expect("a few bytes");
        self.bytes[..4].copy_from_slice(&length.to_ne_bytes());
        &self.bytes[..self.length]
    }
}
