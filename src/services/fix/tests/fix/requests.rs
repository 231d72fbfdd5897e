//! Requests for ACME in a short form: the `MsgType`, then `tag=value` words.

use crate::broker::{Broker, Message, now};

/// A limit order to buy.
pub(crate) fn buy(id: &str, quantity: u32, price: &str) -> String {
    format!("D 11={id} 54=1 38={quantity} 40=2 44={price}")
}

pub(crate) fn replace(id: &str, original: &str, quantity: u32, price: &str) -> String {
    format!("G 11={id} 41={original} 54=1 38={quantity} 40=2 44={price}")
}

pub(crate) fn cancel(id: &str, original: &str) -> String {
    format!("F 11={id} 41={original} 54=1")
}

/// A status request, which has the id of its order with a question mark.
pub(crate) fn status(id: &str) -> String {
    format!("H 11={id} 54=1 790={id}?")
}

impl Broker {
    /// A request as a whole message. One for an order gets its `Symbol` and `TransactTime`.
    pub(crate) fn encode(&self, number: u64, request: &str) -> String {
        let (now, mut words) = (now(), request.split(' '));
        let kind = words.next().unwrap();
        let fields = words.map(|word| word.split_once('=').unwrap());
        let mut fields: Vec<_> = fields.map(|(tag, value)| (tag.parse().unwrap(), value)).collect();
        fields.extend(matches!(kind, "D" | "F" | "G" | "H").then_some((55, "ACME")));
        fields.extend(matches!(kind, "D" | "F" | "G" | "q").then_some((60, &now[..])));
        if fields.contains(&(43, "Y")) {
            fields.push((122, &now));
        }
        fields.sort_by_key(|(tag, _)| !matches!(tag, 43 | 50 | 97 | 115 | 116 | 122 | 128));
        self.write(kind, number, &now, &fields)
    }

    /// Sends requests in one TCP segment.
    pub(crate) fn together(&mut self, requests: &[impl AsRef<str>]) {
        let mut bytes = String::new();
        for request in requests {
            bytes += &self.encode(self.next, request.as_ref());
            self.next += 1;
        }
        self.send_bytes(bytes.as_bytes());
    }

    /// Sends a request, and returns the next message.
    pub(crate) fn ask(&mut self, request: impl AsRef<str>) -> Message {
        self.together(&[request]);
        self.receive()
    }

    /// Sends requests together, and returns their answers in the order of the requests. Each must
    /// have one answer, and nothing else may come.
    #[track_caller]
    pub(crate) fn answers<const N: usize>(&mut self, requests: [String; N]) -> [Message; N] {
        self.together(&requests);
        let mut heard: Vec<_> = (0..N).map(|_| self.receive()).collect();
        assert_eq!(self.ask(status("the-end")).get(790), "the-end?", "after {heard:?}");
        requests.map(|request| {
            let tag = if request.starts_with('H') { 790 } else { 11 };
            let is_answer = |answer: &Message| {
                let id = format!("{tag}={}", answer.get(tag));
                answer.get(790).is_empty() == (tag == 11)
                    && request.split(' ').any(|word| word == id)
            };
            let place = heard.iter().position(is_answer);
            heard.remove(place.unwrap_or_else(|| panic!("no answer to {request} in {heard:?}")))
        })
    }
}
