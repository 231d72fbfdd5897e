//! A customer that trades over REST with several requests at once, at any host.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use sha2::Sha256;
use tungstenite::http::Request;

use super::{CONNECT, PAUSE, Pace, Shared};
use crate::Failure;
use crate::market::{API_PORT, REST, address};
use crate::records::{Answer, Call, OrderRow, Position, Shown, now, number};
use crate::script::{Action, Step, id, price, random_for};

/// Attempts of a request whose outcome is unknown.
const ATTEMPTS: usize = 5;

/// An API key.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) id: String,
    secret: String,
}

impl Key {
    /// From the output of `rialto api key`.
    pub(crate) fn parse(printed: &str) -> Result<Self, Failure> {
        match printed.split_whitespace().collect::<Vec<_>>()[..] {
            ["id", id, "secret", secret] => Ok(Self { id: id.into(), secret: secret.into() }),
            _ => Err("rialto api key has printed no key".into()),
        }
    }

    pub(super) fn sign<T>(&self, request: &mut Request<T>, body: &str) -> Result<(), Failure> {
        // Equal requests must not have equal signatures.
        static LAST: AtomicU64 = AtomicU64::new(0);
        LAST.fetch_max(now(), Ordering::Relaxed);
        let time = LAST.fetch_add(1, Ordering::Relaxed);
        let path = request.uri().path_and_query().ok_or("a request has no path")?;
        let mut mac = Hmac::<Sha256>::new_from_slice(self.secret.as_bytes())?;
        mac.update(format!("{time}{}{path}{body}", request.method()).as_bytes());
        let mut signature = String::new();
        mac.finalize().into_bytes().iter().try_for_each(|byte| write!(signature, "{byte:02x}"))?;
        let values = [self.id.clone(), time.to_string(), signature];
        for (name, value) in ["x-api-key", "x-timestamp", "x-signature"].into_iter().zip(values) {
            request.headers_mut().insert(name, value.parse()?);
        }
        Ok(())
    }

    /// Whether a host accepts the key. The error is the status and the answer.
    pub(crate) fn works(&self, host: u32) -> Result<(), Failure> {
        match self.call(Some(host), ("GET", "/v1/account", ""), 10) {
            (200, _) => Ok(()),
            (status, answer) => Err(format!("{status} {answer}").into()),
        }
    }

    /// Sends a request to a host, or to the service address. Without an answer within `seconds`
    /// the status is 0.
    pub(crate) fn call(
        &self,
        host: Option<u32>,
        (method, path, body): (&str, &str, &str),
        seconds: u64,
    ) -> (u16, Value) {
        let call = || -> Result<_, Failure> {
            let request = Request::builder().header("content-type", "application/json");
            let request = request.uri(format!("http://{}{path}", address(host, API_PORT)));
            let mut request = request.method(method).body(body)?;
            // A host whose clock has stepped refuses signatures, and these paths need none.
            if path != "/v1/status" && !path.starts_with("/v1/marketdata/") {
                self.sign(&mut request, body)?;
            }
            let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
            let agent = agent.timeout_global(Some(Duration::from_secs(seconds)));
            let agent = agent.timeout_connect(Some(CONNECT)).build().new_agent();
            let mut answer = agent.run(request)?;
            let json = serde_json::from_slice(&answer.body_mut().read_to_vec()?)?;
            Ok((answer.status().as_u16(), json))
        };
        call().unwrap_or_else(|error| (0, json!(error.to_string())))
    }
}

/// Records the status and the book of a host, whenever it shows them as current.
pub(super) fn poll_market(shared: &Shared, host: u32) -> ! {
    let host = Some(host);
    let poll = |path, position: fn(Value) -> Option<Position>| {
        thread::sleep(20 * PAUSE);
        let at = now();
        if let (200, answer) = shared.key.call(host, ("GET", path, ""), 10) {
            let shown = position(answer).map(|position| Shown { at, host, position });
            shared.records().shown.extend(shown);
        }
    };
    loop {
        poll("/v1/status", |status| {
            let session = status["session"].as_str().filter(|_| status["live"] == true)?;
            Some(Position::Status(session.to_owned(), number(&status["feedSequence"])?))
        });
        poll("/v1/marketdata/orderBook/L2?symbol=ACME", |book| {
            number(&book["time"]).map(Position::Book)
        });
    }
}

/// The order that a step has made, once the step has its answer.
type Made = Arc<OnceLock<Option<u64>>>;

pub(super) fn run(shared: &Shared) -> ! {
    let (mut pace, mut random) = (Pace::new(shared, REST), random_for(shared.seed, "hosts"));
    let mut made = BTreeMap::<u32, Made>::new();
    loop {
        thread::scope(|scope| {
            for step in pace.due(shared) {
                let own = Arc::clone(made.entry(step.number).or_default());
                let named = match step.action {
                    Action::Enter { .. } => None,
                    Action::Replace { of, .. } | Action::Cancel { of } | Action::Status { of } => {
                        Some(Arc::clone(&made[&of]))
                    }
                };
                let host = random.pick(&[None, None, None, Some(1), Some(2), Some(3)]);
                let host = host.filter(|_| !shared.avoids_hosts.load(Ordering::Relaxed));
                scope.spawn(move || {
                    own.get_or_init(|| match named.map(|named| *named.wait()) {
                        Some(None) => None,
                        order => send(shared, step, order.flatten(), host),
                    });
                });
            }
        });
        pace.is_answered = true;
        thread::sleep(PAUSE);
    }
}

/// Sends a step until its outcome is known, and returns the order of the answer.
pub(crate) fn send(
    shared: &Shared,
    step: Step,
    order: Option<u64>,
    mut host: Option<u32>,
) -> Option<u64> {
    let terms = |shares: u32, cents| {
        let (quantity, id) = (shares.to_string(), id(step.number));
        json!({ "quantity": quantity, "price": price(cents), "clientOrderId": id })
    };
    let path = order.map_or_else(|| "/v1/order".to_owned(), |order| format!("/v1/order/{order}"));
    let (method, body) = match step.action {
        Action::Enter { shares, cents, is_immediate } => {
            let mut order = terms(shares, cents);
            order["symbol"] = json!("ACME");
            order["side"] = json!(if step.is_buy { "BUY" } else { "SELL" });
            order["timeInForce"] = json!(if is_immediate { "IOC" } else { "DAY" });
            ("POST", order.to_string())
        }
        Action::Replace { shares, cents, .. } => ("PUT", terms(shares, cents).to_string()),
        Action::Cancel { .. } => ("DELETE", String::new()),
        Action::Status { .. } => ("GET", String::new()),
    };
    let call = Call { step, order, sent: now(), answers: Vec::new() };
    // Recorded before it is sent, so that the log never has an order that nobody has asked for.
    let (sent, index) = (call.sent, {
        let mut records = shared.records();
        records.rest.push(call);
        records.rest.len() - 1
    });
    for attempt in 0..ATTEMPTS {
        let (status, json) = shared.key.call(host.take(), (method, &path, &body), 2 << attempt);
        shared.log(REST.name, format_args!("{method} {path} {body} < {status} {json}"));
        let code = json["code"].as_str().unwrap_or_default().to_owned();
        let answer = Answer { at: now(), status, code, order: OrderRow::new(&json) };
        let (is_unknown, made) = (answer.is_unknown(), answer.order.as_ref().map(|row| row.id));
        shared.records().rest[index].answers.push(answer);
        if status == 201 {
            shared.traded(REST, sent);
        }
        if !is_unknown {
            return made;
        }
        thread::sleep(PAUSE);
    }
    None
}
