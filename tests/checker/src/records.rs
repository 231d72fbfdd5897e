//! Everything that clients and operators have sent and heard, as plain data for the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::SystemTime;

use rialto_protocol::types::Price;
use serde_json::Value;

use crate::log::{FillKey, price_of};
use crate::market::{Party, UFO};
use crate::script::Step;

/// Milliseconds since 1970. By this machine's clock, which no fault changes.
pub(crate) type Time = u64;

pub(crate) fn now() -> Time {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Time::try_from(since.as_millis()).unwrap_or(Time::MAX)
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Records {
    pub(crate) ouch: Ouch,
    pub(crate) ufo: Ouch,
    /// The brokers that enter orders at a steady rate.
    pub(crate) load: BTreeMap<Party, Ouch>,
    pub(crate) feed: Vec<Numbered>,
    /// By the session's port.
    pub(crate) fix: BTreeMap<&'static str, Fix>,
    pub(crate) rest: Vec<Call>,
    pub(crate) stream: Vec<Span>,
    /// For each client, when each of its accepted orders was sent and when it was answered.
    pub(crate) traded: BTreeMap<&'static str, Vec<(Time, Time)>>,
    pub(crate) desk: Vec<DeskAction>,
    pub(crate) transfers: Vec<Transfer>,
    pub(crate) revocations: Vec<Revocation>,
    pub(crate) holds: Vec<Hold>,
    /// The stops of the firm of FIX and REST, from their confirmation until their lifting was asked
    /// for.
    pub(crate) stops: Vec<Range<Time>>,
    /// Host, time, and whether its doctor said that a broker can trade.
    pub(crate) doctor: Vec<(u32, Time, bool)>,
    /// Host, when its node was paused, and the last time that its API server claimed to be live.
    pub(crate) stalls: Vec<(u32, Time, Time)>,
    pub(crate) shown: Vec<Shown>,
    pub(crate) starved: Vec<Starved>,
    /// The times during which a companion was paused.
    pub(crate) pauses: Vec<Range<Time>>,
    /// A host, and a time some seconds after a step of its clock.
    pub(crate) clock_steps: Vec<(u32, Range<Time>)>,
    pub(crate) losses: Vec<Loss>,
    /// Programs that ended or panicked by themselves.
    pub(crate) crashes: Vec<String>,
    /// By host, at the end of the run.
    pub(crate) views: BTreeMap<u32, Views>,
}

impl Records {
    /// The records of a broker that speaks OUCH.
    pub(crate) fn ouch_of(&mut self, party: Party) -> &mut Ouch {
        if party == UFO {
            return &mut self.ufo;
        }
        self.load.get_mut(&party).unwrap_or(&mut self.ouch)
    }
}

/// The essence of a message of OUCH or ITCH.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Wire {
    pub(crate) kind: char,
    /// The user reference number in OUCH, the order reference in ITCH.
    pub(crate) order: u64,
    /// Shares or reason; price; match number or new reference.
    pub(crate) values: [u64; 3],
}

impl Wire {
    /// A message that is not about an order.
    pub(crate) const OTHER: Self = Self { kind: '-', order: 0, values: [0; 3] };
}

/// A sequenced message of OUCH or of the feed.
#[derive(Clone, Debug)]
pub(crate) struct Numbered {
    pub(crate) at: Time,
    pub(crate) session: String,
    pub(crate) number: u64,
    /// `None` is the end of the session.
    pub(crate) message: Option<Wire>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Ouch {
    /// Each step with its session. The step's number is its user reference number.
    pub(crate) sent: Vec<(String, Step)>,
    pub(crate) heard: Vec<Numbered>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Fix {
    pub(crate) sent: BTreeMap<u32, (Time, Step)>,
    /// Steps that the gateway asked for again.
    pub(crate) resent: BTreeSet<u32>,
    /// Application messages, Logons, Logouts and Rejects, in the order of their numbers.
    pub(crate) heard: Vec<Message>,
}

/// A message of FIX, with `|` after each field.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    pub(crate) at: Time,
    pub(crate) text: String,
}

impl Message {
    /// The value of a tag other than the first; empty if it is missing.
    pub(crate) fn get(&self, tag: u32) -> &str {
        let rest = self.text.split_once(&format!("|{tag}=")).map_or("", |(_, rest)| rest);
        rest.split('|').next().unwrap_or_default()
    }

    pub(crate) fn number(&self, tag: u32) -> Option<u64> {
        self.get(tag).parse().ok()
    }

    /// The sequence of the event that an `ExecutionReport` reports.
    pub(crate) fn event(&self) -> Option<u64> {
        let digits = self.get(17).split(|c: char| !c.is_ascii_digit()).next()?;
        digits.parse().ok().filter(|sequence| *sequence != 0)
    }

    /// Whether it is a Logon that begins the sequence numbers again.
    pub(crate) fn is_reset(&self) -> bool {
        self.get(35) == "A" && self.get(141) == "Y"
    }
}

/// A step over REST, with the answer to each attempt.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) step: Step,
    /// The order that it names.
    pub(crate) order: Option<u64>,
    pub(crate) sent: Time,
    pub(crate) answers: Vec<Answer>,
}

#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) at: Time,
    /// 0 = no answer.
    pub(crate) status: u16,
    pub(crate) code: String,
    pub(crate) order: Option<OrderRow>,
}

impl Answer {
    /// Whether the request may or may not have been carried out.
    pub(crate) const fn is_unknown(&self) -> bool {
        matches!(self.status, 0 | 504)
    }
}

/// An order, as REST and the WebSocket show it.
#[derive(Clone, Debug)]
pub(crate) struct OrderRow {
    pub(crate) id: u64,
    pub(crate) status: String,
    pub(crate) executed: u64,
    pub(crate) average: Price,
    pub(crate) replaced_by: Option<u64>,
}

/// A number, which JSON may have as a string.
pub(crate) fn number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

impl OrderRow {
    pub(crate) fn new(order: &Value) -> Option<Self> {
        Some(Self {
            id: number(&order["orderId"])?,
            status: order["status"].as_str()?.to_owned(),
            executed: number(&order["executedQuantity"])?,
            average: price_of(order["averagePrice"].as_str().unwrap_or("0")),
            replaced_by: number(&order["replacedBy"]),
        })
    }
}

/// One side of a trade, as REST, the WebSocket and the reporter show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FillRow {
    pub(crate) key: FillKey,
    pub(crate) shares: u64,
    pub(crate) price: Price,
    pub(crate) is_busted: bool,
}

impl FillRow {
    /// `keys` name the match number and the order.
    pub(crate) fn new(fill: &Value, keys: [&str; 2]) -> Option<Self> {
        Some(Self {
            key: FillKey { trade: number(&fill[keys[0]])?, order: number(&fill[keys[1]])? },
            shares: number(&fill["quantity"])?,
            price: price_of(fill["price"].as_str()?),
            is_busted: fill["busted"] == true,
        })
    }
}

/// A WebSocket's messages from its opening or a notice of lost updates on. Each row says whether it
/// came as a change, and not in a snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Span {
    pub(crate) began: Time,
    /// Whether the connection has ended, or has told of lost updates.
    pub(crate) has_ended: bool,
    /// Match numbers.
    pub(crate) trades: Vec<(bool, u64)>,
    pub(crate) orders: Vec<(bool, OrderRow)>,
    pub(crate) fills: Vec<(bool, FillRow)>,
}

/// An action as the desk has shown it.
#[derive(Clone, Debug)]
pub(crate) struct DeskAction {
    pub(crate) at: Time,
    pub(crate) number: u64,
    pub(crate) state: String,
    pub(crate) action: Value,
}

impl DeskAction {
    pub(crate) fn new(case: &Value) -> Option<Self> {
        let (number, state) = (number(&case["number"])?, case["state"].as_str()?.to_owned());
        Some(Self { at: now(), number, state, action: case["action"].clone() })
    }
}

/// One attempt to pay a reference.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    pub(crate) at: Time,
    pub(crate) reference: u64,
    pub(crate) outcome: Payment,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payment {
    Confirmed,
    Unknown,
    /// The payment was proposed, and nobody approved it.
    NotApproved,
}

/// A key or secret that was revoked, and the attempts to use it afterwards.
#[derive(Clone, Debug)]
pub(crate) struct Revocation {
    pub(crate) what: &'static str,
    /// When the operator's command had returned.
    pub(crate) at: Time,
    /// The place, when the attempt began, and whether it was accepted.
    pub(crate) attempts: Vec<(String, Time, bool)>,
}

/// A suspension that the desk has confirmed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hold {
    pub(crate) at: Time,
    pub(crate) account: u32,
    /// The ends of the log before it was asked for, and before its lifting was asked for.
    pub(crate) between: (u64, u64),
}

/// Market data that an API server has shown as current.
#[derive(Clone, Debug)]
pub(crate) struct Shown {
    /// The earliest time at which the server can have sent it.
    pub(crate) at: Time,
    /// `None` is the service address.
    pub(crate) host: Option<u32>,
    pub(crate) position: Position,
}

/// The place in the log that market data reflects.
#[derive(Clone, Debug)]
pub(crate) enum Position {
    /// Session and feed sequence of a status that says `live`.
    Status(String, u64),
    /// Log time of an order book.
    Book(Time),
    /// Match number of a new trade on the WebSocket.
    Trade(u64),
}

/// A companion of the leader that had a hundredth of a core.
#[derive(Clone, Debug, Default)]
pub(crate) struct Starved {
    pub(crate) name: &'static str,
    pub(crate) during: Range<Time>,
    pub(crate) was_restarted: bool,
    pub(crate) has_lost_lead: bool,
}

/// The loss of a leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Loss {
    pub(crate) how: &'static str,
    pub(crate) at: Time,
    /// Whether the times within which clients must trade again apply.
    pub(crate) is_bounded: bool,
}

impl Loss {
    pub(crate) const OF_LINK: &str = "cut off from the brokers";
}

/// The databases and views of a host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Views {
    /// Index of the first day that the orders and fills are of. Earlier days may be pruned.
    pub(crate) first_day: usize,
    /// The orders of the REST client's account.
    pub(crate) orders: Vec<OrderRow>,
    pub(crate) fills: Vec<FillRow>,
    /// The reporter's number, leaves and executed shares of each order, and whether it is open.
    pub(crate) reported_orders: Vec<([u64; 3], bool)>,
    pub(crate) reported_fills: Vec<FillRow>,
    /// The sessions in the archive, and the earlier ones in its copies.
    pub(crate) archived: BTreeSet<String>,
    /// The desk's latest actions.
    pub(crate) actions: Vec<DeskAction>,
    /// Errors of the commands and requests that read or verify all these.
    pub(crate) errors: Vec<String>,
}
