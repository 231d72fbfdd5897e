//! The HTTP client: plain HTTP over a socket, so that what is sent is what the test says, and
//! the signature as `docs/connecting/signatures.md` has it.

use std::collections::HashMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, SystemTime};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto_text::hex;
use serde_json::Value;
use sha2::Sha256;

use crate::{connect, poll};

pub type Headers = Vec<(&'static str, String)>;

#[derive(Clone, Debug)]
pub struct Caller {
    pub address: SocketAddr,
    /// A key's id and secret.
    pub key: Option<(String, String)>,
    /// Headers of every request.
    pub headers: Headers,
}

#[derive(Clone, Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HashMap<String, String>,
    pub body: Vec<u8>,
    /// The body, where it is JSON.
    pub json: Value,
}

impl Answer {
    /// Reads an answer. One without a `Content-Length` ends with the connection.
    pub fn read(stream: &TcpStream) -> io::Result<Self> {
        let (mut reader, mut head, mut body) = (BufReader::new(stream), String::new(), Vec::new());
        while reader.read_line(&mut head)? > 2 {}
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        let status =
            status.ok_or_else(|| io::Error::other(format!("no HTTP response: {head:?}")))?;
        let headers = head.lines().filter_map(|line| line.split_once(": "));
        let headers: HashMap<_, _> =
            headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
        let length = headers.get("content-length").and_then(|length| length.parse().ok());
        reader.take(length.unwrap_or(u64::MAX)).read_to_end(&mut body)?;
        Ok(Self { status, headers, json: serde_json::from_slice(&body).unwrap_or_default(), body })
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Status and code of an error.
    pub fn problem(&self) -> (u16, &str) {
        (self.status, self.json["code"].as_str().unwrap_or_default())
    }
}

impl Caller {
    pub fn new(address: SocketAddr, key: Option<(String, String)>) -> Self {
        Self { address, key, headers: Vec::new() }
    }

    pub fn get(&self, path: &str) -> Answer {
        self.send("GET", path, "")
    }

    pub fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, &body.to_string())
    }

    pub fn put(&self, path: &str, body: &Value) -> Answer {
        self.send("PUT", path, &body.to_string())
    }

    /// An unsigned `GET` of HTTP/1.0, whose answer has no chunks; `None` if no server answers.
    pub fn try_get(&self, path: &str) -> Option<Answer> {
        let request = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", self.address);
        self.try_send_bytes(request.as_bytes()).ok()
    }

    /// Waits until the API server takes orders.
    pub fn await_trading(&self) -> io::Result<()> {
        poll("the API server takes orders", || {
            // A new server refuses orders for a second, so asking more often is a waste.
            thread::sleep(Duration::from_millis(100));
            self.try_get("/v1/status").filter(|status| status.json["trading"] == true).map(drop)
        })
    }

    /// Sends a request, signed if there is a key.
    pub fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        let time = self.key.as_ref().map_or(0, |_| now());
        self.send_as(method, path, &self.signed(time, method, path, body), body)
    }

    /// The caller's headers, then key, timestamp and signature if it has a key.
    pub fn signed(&self, time: u64, method: &str, path: &str, body: &str) -> Headers {
        let mut headers = self.headers.clone();
        if let Some((id, secret)) = &self.key {
            let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
            mac.update(format!("{time}{method}{path}{body}").as_bytes());
            headers.extend([("X-API-KEY", id.clone()), ("X-TIMESTAMP", time.to_string())]);
            headers.push(("X-SIGNATURE", hex::encode(&mac.finalize().into_bytes())));
        }
        headers
    }

    /// A signed request that stays valid for a minute, and keeps its connection open.
    pub fn prepare(&self, time: u64, method: &str, path: &str, body: &str) -> Vec<u8> {
        let mut headers = self.signed(time, method, path, body);
        headers.push(("X-RECV-WINDOW", "60000".to_owned()));
        self.encode(method, path, &headers, body)
    }

    /// Sends a request with these headers, and those without which there is none.
    pub fn send_as(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, String)],
        body: &str,
    ) -> Answer {
        let headers = [headers, &[("Connection", "close".to_owned())]].concat();
        self.send_bytes(&self.encode(method, path, &headers, body))
    }

    fn encode(&self, method: &str, path: &str, headers: &[(&str, String)], body: &str) -> Vec<u8> {
        let mut lines = vec![format!("{method} {path} HTTP/1.1")];
        let has = |name: &str| headers.iter().any(|(known, _)| known.eq_ignore_ascii_case(name));
        if !has("host") {
            lines.push(format!("Host: {}", self.address));
        }
        if !body.is_empty() && !has("content-type") {
            lines.push("Content-Type: application/json".to_owned());
        }
        if !has("content-length") && !has("transfer-encoding") {
            lines.push(format!("Content-Length: {}", body.len()));
        }
        lines.extend(headers.iter().map(|(name, value)| format!("{name}: {value}")));
        format!("{}\r\n\r\n{body}", lines.join("\r\n")).into_bytes()
    }

    /// Sends bytes, and reads what comes until the server closes the connection.
    pub fn send_bytes(&self, bytes: &[u8]) -> Answer {
        self.try_send_bytes(bytes).expect("an answer")
    }

    fn try_send_bytes(&self, bytes: &[u8]) -> io::Result<Answer> {
        let mut stream = connect(self.address)?;
        // The server may have answered and closed before it has read everything.
        let _refused = stream.write_all(bytes);
        let answer = Answer::read(&stream)?;
        let _reset = stream.read_to_end(&mut Vec::new());
        Ok(answer)
    }
}

/// The id and the secret that `rialto api key` has printed.
pub fn printed_key(text: &str) -> (String, String) {
    let words: Vec<_> = text.split_whitespace().collect();
    let &["id", id, "secret", secret] = &words[..] else { panic!("{text}") };
    (id.to_owned(), secret.to_owned())
}

/// Milliseconds since 1970, never the same twice: equal requests with one timestamp have one
/// signature. It waits for the next millisecond, so it is never ahead of the clock.
pub fn now() -> u64 {
    static LAST: Mutex<u128> = Mutex::new(0);
    let mut last = LAST.lock().unwrap();
    loop {
        let time = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_millis();
        if time > *last {
            *last = time;
            return u64::try_from(time).unwrap();
        }
        thread::sleep(Duration::from_micros(100));
    }
}
