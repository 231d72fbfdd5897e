//! A minimal HTTP client that signs its requests.

use std::io::{self, Read as _};
use std::net::{SocketAddr, TcpStream};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto_text::hex;
use sha2::Sha256;

/// Maximum size of a response.
const RESPONSE_BYTES: usize = 16 << 10;

/// Encodes a signed request. `key` is an API key's id and secret; `time` is in Unix milliseconds.
pub(crate) fn signed_request(
    address: SocketAddr,
    key: &[String; 2],
    time: &str,
    (method, path, body): (&str, &str, &str),
) -> Vec<u8> {
    let [id, secret] = key;
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length");
    mac.update(format!("{time}{method}{path}{body}").as_bytes());
    let signature = hex::encode(&mac.finalize().into_bytes());
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\n\
         Content-Length: {length}\r\nX-API-KEY: {id}\r\nX-TIMESTAMP: {time}\r\n\
         X-RECV-WINDOW: 60000\r\nX-SIGNATURE: {signature}\r\n\r\n{body}"
    )
    .into_bytes()
}

/// Reads a response and returns its status and body.
pub(crate) fn read_response(stream: &mut TcpStream) -> io::Result<(u16, String)> {
    let mut buffer = [0; RESPONSE_BYTES];
    let mut length = 0;
    loop {
        let read = stream.read(&mut buffer[length..])?;
        length += read;
        let text = String::from_utf8_lossy(&buffer[..length]);
        let status = |head: &str| head.split(' ').nth(1)?.parse::<u16>().ok();
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let lengths = head.lines().filter_map(|line| line.split_once(": "));
            let mut lengths =
                lengths.filter(|(name, _)| name.eq_ignore_ascii_case("content-length"));
            let expected = lengths.next().and_then(|(_, value)| value.parse::<usize>().ok());
            if expected.is_none_or(|expected| body.len() >= expected) {
                let status = status(head).ok_or_else(|| unexpected(head))?;
                return Ok((status, body.to_owned()));
            }
        }
        if read == 0 {
            return Err(unexpected(&text));
        }
    }
}

/// The error for a response that cannot be used.
pub(crate) fn unexpected(response: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unexpected response: {response}"))
}
