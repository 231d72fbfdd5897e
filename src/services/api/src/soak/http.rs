//! Requests to a server, signed with a key, and their answers.

use std::io::Read as _;
use std::net::{SocketAddr, TcpStream};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto_config::secrets::to_hex;
use sha2::Sha256;

use super::BenchError;

/// Most bytes of an answer.
const ANSWER_BYTES: usize = 16 << 10;

/// The bytes of a request. `key` is the id and the secret of a key, and `time` the milliseconds
/// since 1970.
pub(crate) fn signed(
    address: SocketAddr,
    key: &[String; 2],
    time: &str,
    (method, path, body): (&str, &str, &str),
) -> Vec<u8> {
    let [id, secret] = key;
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length");
    mac.update(format!("{time}{method}{path}{body}").as_bytes());
    let signature = to_hex(&mac.finalize().into_bytes());
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\n\
         Content-Length: {length}\r\nX-API-KEY: {id}\r\nX-TIMESTAMP: {time}\r\n\
         X-RECV-WINDOW: 60000\r\nX-SIGNATURE: {signature}\r\n\r\n{body}"
    )
    .into_bytes()
}

/// Reads an answer, and returns its status and its body.
pub(crate) fn answer(stream: &mut TcpStream) -> Result<(u16, String), BenchError> {
    let mut buffer = [0; ANSWER_BYTES];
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
            let wanted = lengths.next().and_then(|(_, value)| value.parse::<usize>().ok());
            if wanted.is_none_or(|wanted| body.len() >= wanted) {
                let status = status(head).ok_or_else(|| BenchError::Answer(head.to_owned()))?;
                return Ok((status, body.to_owned()));
            }
        }
        if read == 0 {
            return Err(BenchError::Answer(text.into_owned()));
        }
    }
}
