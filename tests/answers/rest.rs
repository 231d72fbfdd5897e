//! ALFA's account 1002 trades over REST, with several requests at once, and listens to the streams.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::sync::{Mutex, OnceLock};
use std::thread;

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto::config::secrets::to_hex;
use rialto_site::{Exchange, Running, SOON, eventually, prints};
use serde_json::{Value, json};
use sha2::Sha256;
use tungstenite::Message;
use tungstenite::client::IntoClientRequest as _;
use tungstenite::http::Request;

use crate::oracle::{Log, cents_of, is_average};
use crate::program;
use crate::script::{Action, Step, price};

pub(crate) const ACCOUNT: u32 = 1002;
/// Requests under way at once.
const CONNECTIONS: usize = 6;

/// A number, which JSON may have as a string.
pub(crate) fn number(value: &Value) -> u64 {
    let parsed = value.as_u64().or_else(|| value.as_str()?.parse().ok());
    parsed.unwrap_or_else(|| panic!("{value} is no number"))
}

pub(crate) struct Trader {
    address: SocketAddr,
    key: (String, String),
    agent: ureq::Agent,
    /// The last timestamp: equal requests must not have equal signatures.
    time: Mutex<i64>,
    /// Status and body for each step; `None` if the order that it names does not exist.
    answers: Vec<OnceLock<Option<(u16, Value)>>>,
    /// What the streams have sent.
    stream: OnceLock<Mutex<Receiver<Value>>>,
    _server: Running,
}

impl Trader {
    pub(crate) fn new(exchange: &Exchange, steps: usize) -> Self {
        let api = |arguments: &str| {
            let mut command = program("rialto-api");
            command.current_dir(&exchange.directory).args(arguments.split(' '));
            command
        };
        let key = prints(&mut api(&format!("key --keys keys --account {ACCOUNT} --scope trade")));
        let ["id", id, "secret", secret] = key.split_whitespace().collect::<Vec<_>>()[..] else {
            panic!("{key}")
        };
        let mut serve = api("serve --config node-1.toml --secrets secrets --keys keys --rate 0");
        serve.args(["--user", "ALFA02", "--listen", "127.0.0.1:0", "--connect"]);
        let server = exchange.start_beside("api", serve.arg(exchange.order_entry.to_string()));
        let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let trader = Self {
            address: server.address().unwrap(),
            key: (id.to_owned(), secret.to_owned()),
            agent: agent.timeout_global(Some(SOON)).build().into(),
            time: Mutex::new(0),
            answers: vec![OnceLock::new(); steps],
            stream: OnceLock::new(),
            _server: server,
        };
        eventually("the API trades", || trader.call("GET", "/v1/status", "").1["trading"] == true);
        trader.stream.set(Mutex::new(trader.subscribe())).unwrap();
        trader
    }

    fn sign<T>(&self, request: &mut Request<T>, body: &str) {
        let mut time = self.time.lock().unwrap();
        *time = jiff::Timestamp::now().as_millisecond().max(*time + 1);
        let (method, path) = (request.method(), request.uri().path_and_query().unwrap());
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.1.as_bytes()).unwrap();
        mac.update(format!("{time}{method}{path}{body}").as_bytes());
        let values = [self.key.0.clone(), time.to_string(), to_hex(&mac.finalize().into_bytes())];
        for (name, value) in ["x-api-key", "x-timestamp", "x-signature"].into_iter().zip(values) {
            request.headers_mut().insert(name, value.parse().unwrap());
        }
    }

    fn call(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let request = Request::builder().method(method).header("content-type", "application/json");
        let mut request = request.uri(format!("http://{}{path}", self.address)).body(body).unwrap();
        self.sign(&mut request, body);
        let mut answer = self.agent.run(request).unwrap();
        let json = serde_json::from_reader(answer.body_mut().as_reader()).unwrap();
        (answer.status().as_u16(), json)
    }

    fn subscribe(&self) -> Receiver<Value> {
        let mut request = format!("ws://{}/v1/stream", self.address).into_client_request().unwrap();
        self.sign(&mut request, "");
        let stream = TcpStream::connect(self.address).unwrap();
        let (mut socket, _) = tungstenite::client(request, stream).unwrap();
        for request in [
            json!({ "op": "subscribe", "channel": "trades", "symbol": "ACME" }),
            json!({ "op": "subscribe", "channel": "orders" }),
            json!({ "op": "subscribe", "channel": "fills" }),
        ] {
            socket.send(Message::text(request.to_string())).unwrap();
        }
        let (sender, heard) = mpsc::channel();
        // It ends with the server.
        thread::spawn(move || {
            while let Ok(message) = socket.read() {
                if let Message::Text(text) = message {
                    let _test_has_ended =
                        sender.send(serde_json::from_str::<Value>(&text).unwrap());
                }
            }
        });
        for _ in 0..3 {
            assert_eq!(heard.recv_timeout(SOON).unwrap()["type"], "snapshot");
        }
        heard
    }

    /// The order that a step has entered, once it has its answer.
    fn order_of(&self, step: usize) -> Option<u64> {
        let (status, order) = self.answers[step].wait().as_ref()?;
        (*status < 300).then(|| number(&order["orderId"]))
    }

    fn request(&self, step: &Step) -> Option<(u16, Value)> {
        let path = |of| Some(format!("/v1/order/{}", self.order_of(of)?));
        let terms =
            |shares: u32, cents| json!({ "quantity": shares.to_string(), "price": price(cents) });
        Some(match step.action {
            Action::Enter { shares, cents, is_immediate } => {
                let mut order = terms(shares, cents);
                order["symbol"] = json!("ACME");
                order["side"] = json!(if step.is_buy { "BUY" } else { "SELL" });
                order["timeInForce"] = json!(if is_immediate { "IOC" } else { "DAY" });
                self.call("POST", "/v1/order", &order.to_string())
            }
            Action::Replace { of, shares, cents } => {
                self.call("PUT", &path(of)?, &terms(shares, cents).to_string())
            }
            Action::Cancel { of } => self.call("DELETE", &path(of)?, ""),
            Action::Status { of } => self.call("GET", &path(of)?, ""),
        })
    }

    pub(crate) fn send(&self, steps: &[Step]) {
        let queue = Mutex::new(steps.iter());
        let next = || queue.lock().unwrap().next();
        thread::scope(|scope| {
            for _ in 0..CONNECTIONS {
                scope.spawn(|| {
                    while let Some(step) = next() {
                        self.answers[step.number].set(self.request(step)).unwrap();
                    }
                });
            }
        });
    }

    pub(crate) fn compare(&self, script: &[Step], log: &Log) {
        let mut entered = BTreeSet::new();
        for step in script {
            let Some((status, answer)) = self.answers[step.number].wait() else { continue };
            let story = format!("{step:?}: {status} {answer}");
            let named = |of| self.order_of(of).unwrap();
            let is_open = |order| log.orders[&order].leaves > 0;
            match (step.action, answer["code"].as_str()) {
                (action, None) => {
                    assert!(was_true(answer, log), "{story}");
                    match action {
                        Action::Cancel { of } => {
                            assert!(log.orders[&log.last_of(named(of))].is_canceled, "{story}");
                        }
                        Action::Status { .. } => {}
                        _ => drop(entered.insert(number(&answer["orderId"]))),
                    }
                }
                (Action::Cancel { of } | Action::Replace { of, .. }, Some("ORDER_NOT_OPEN")) => {
                    assert!(!is_open(named(of)), "{story}");
                }
                (Action::Replace { of, shares, .. }, Some("INVALID_QUANTITY")) => {
                    let mut history = log.history(named(of));
                    assert!(history.any(|state| state.executed.0 >= shares), "{story}");
                }
                _ => panic!("{story}"),
            }
        }
        let orders = log.orders.iter().filter(|(_, order)| order.account == ACCOUNT);
        let logged: BTreeSet<_> = orders.map(|(number, _)| *number).collect();
        assert_eq!(entered, logged, "a refused request has entered an order");
        self.compare_streams(&logged, log);
        for order in logged {
            let (_, answer) = self.call("GET", &format!("/v1/order/{order}"), "");
            assert!(is_true(&answer, log), "{answer}");
        }
    }

    /// Reads until a client that applies each message has what the log has.
    fn compare_streams(&self, orders: &BTreeSet<u64>, log: &Log) {
        let standing = log.fills_of(ACCOUNT).filter(|fill| !fill.is_busted);
        let standing = standing.map(|f| ((f.match_number, f.order), (f.shares.into(), f.cents)));
        let standing: BTreeMap<_, _> = standing.collect();
        let traded = log.fills.iter().filter(|fill| !fill.is_busted);
        let mut untold: BTreeSet<_> = traded.map(|fill| fill.match_number).collect();
        let (mut stale, mut fills) = (orders.clone(), BTreeMap::new());
        let stream = self.stream.wait().lock().unwrap();
        while !(untold.is_empty() && stale.is_empty() && fills == standing) {
            let Ok(message) = stream.recv_timeout(SOON) else {
                assert_eq!(fills, standing);
                panic!("the streams lack the trades {untold:?} and the end of the orders {stale:?}")
            };
            assert!(message["lost"].is_null(), "{message}");
            let rows = |name| message[name].as_array().into_iter().flatten();
            for trade in rows("trades") {
                untold.remove(&number(&trade[0]));
            }
            for order in rows("orders") {
                assert!(was_true(order, log), "{order}");
                let id = number(&order["orderId"]);
                let _changed =
                    if is_true(order, log) { stale.remove(&id) } else { stale.insert(id) };
            }
            for fill in rows("fills").chain(rows("amended")) {
                let key = (number(&fill["executionId"]), number(&fill["orderId"]));
                fills.insert(
                    key,
                    (number(&fill["quantity"]), cents_of(fill["price"].as_str().unwrap())),
                );
                if fill["busted"] == true {
                    fills.remove(&key);
                }
            }
        }
    }
}

fn has_executed(order: &Value, executed: (u32, u64)) -> bool {
    number(&order["executedQuantity"]) == u64::from(executed.0)
        && is_average(order["averagePrice"].as_str().unwrap_or("0"), executed)
}

fn is_open(order: &Value) -> bool {
    order["status"] == "NEW" || order["status"] == "PARTIALLY_FILLED"
}

/// Whether the order was as this answer says, at some event.
fn was_true(order: &Value, log: &Log) -> bool {
    let id = number(&order["orderId"]);
    let logged = &log.orders[&id];
    match order["status"].as_str().unwrap() {
        // Its state no longer follows that of its chain.
        "REPLACED" => logged.successor.is_some(),
        "CANCELED" if !logged.is_canceled => false,
        _ => log.history(id).any(|state| {
            (state.leaves > 0) == is_open(order) && has_executed(order, state.executed)
        }),
    }
}

/// Whether the order is as this answer says, at the end of the log.
fn is_true(order: &Value, log: &Log) -> bool {
    let id = number(&order["orderId"]);
    let logged = &log.orders[&id];
    let successor = (!order["replacedBy"].is_null()).then(|| number(&order["replacedBy"]));
    is_open(order) == (logged.leaves > 0)
        && successor == logged.successor
        && has_executed(order, log.executed(id))
}
