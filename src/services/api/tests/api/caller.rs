//! A caller: plain HTTP over a socket, so that what is sent is what the test says, and the
//! signature as `docs/connecting/signatures.md` has it.

use std::collections::HashMap;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, SystemTime};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto::config::secrets::to_hex;
use rialto_site::SOON;
use serde_json::Value;
use sha2::Sha256;

#[derive(Clone, Debug)]
pub(crate) struct Caller {
    pub(crate) address: SocketAddr,
    /// A key's id and secret.
    pub(crate) key: Option<(String, String)>,
    /// Headers of every request.
    pub(crate) headers: Vec<(&'static str, String)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HashMap<String, String>,
    pub(crate) body: Vec<u8>,
    /// The body, where it is JSON.
    pub(crate) json: Value,
}

impl Answer {
    /// Status and code of an error.
    pub(crate) fn problem(&self) -> (u16, &str) {
        (self.status, self.json["code"].as_str().unwrap_or_default())
    }
}

impl Caller {
    pub(crate) fn new(address: SocketAddr, key: Option<(String, String)>) -> Self {
        Self { address, key, headers: Vec::new() }
    }

    pub(crate) fn get(&self, path: &str) -> Answer {
        self.send("GET", path, "")
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, &body.to_string())
    }

    pub(crate) fn put(&self, path: &str, body: &Value) -> Answer {
        self.send("PUT", path, &body.to_string())
    }

    /// As [`Caller::get`]; `None` if the server closes the connection without an answer.
    pub(crate) fn try_get(&self, path: &str) -> Option<Answer> {
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", self.address);
        self.try_send_bytes(request.as_bytes())
    }

    /// Sends a request, signed if there is a key.
    pub(crate) fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        let mut headers = self.headers.clone();
        if let Some((id, _)) = &self.key {
            let time = now().to_string();
            headers.push(("X-API-KEY", id.clone()));
            headers.push(("X-SIGNATURE", self.sign(&time, method, path, body)));
            headers.push(("X-TIMESTAMP", time));
        }
        self.send_as(method, path, &headers, body)
    }

    pub(crate) fn sign(&self, time: &str, method: &str, path: &str, body: &str) -> String {
        let (_, secret) = self.key.as_ref().unwrap();
        let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
        mac.update([time, method, path, body].concat().as_bytes());
        to_hex(&mac.finalize().into_bytes())
    }

    /// Sends a request with these headers, and those without which there is none.
    pub(crate) fn send_as(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, String)],
        body: &str,
    ) -> Answer {
        let mut lines = vec![format!("{method} {path} HTTP/1.1"), "Connection: close".to_owned()];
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
        self.send_bytes(format!("{}\r\n\r\n{body}", lines.join("\r\n")).as_bytes())
    }

    /// Sends bytes, and reads what comes until the server closes the connection.
    pub(crate) fn send_bytes(&self, bytes: &[u8]) -> Answer {
        self.try_send_bytes(bytes).expect("an answer")
    }

    fn try_send_bytes(&self, bytes: &[u8]) -> Option<Answer> {
        let mut stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        // The server may have answered and closed before it has read everything.
        let _refused = stream.write_all(bytes);
        let mut answer = Vec::new();
        let _reset = stream.read_to_end(&mut answer);
        let end = answer.windows(4).position(|four| four == b"\r\n\r\n")?;
        let (head, body) = (String::from_utf8(answer[..end].to_vec()).unwrap(), &answer[end + 4..]);
        let mut lines = head.lines();
        let status = lines.next().unwrap().split(' ').nth(1).unwrap().parse().unwrap();
        let headers = lines.filter_map(|line| line.split_once(": "));
        let headers =
            headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
        let json = serde_json::from_slice(body).unwrap_or_default();
        Some(Answer { status, headers, body: body.to_vec(), json })
    }
}

/// Milliseconds since 1970, never the same twice: equal requests with one timestamp have one
/// signature. It waits for the next millisecond, so it is never ahead of the clock.
pub(crate) fn now() -> u64 {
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
