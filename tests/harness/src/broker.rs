//! A broker: a logged-in client with methods for orders. It turns the messages that it receives
//! into short texts, which tests compare.

use std::assert_matches;
use std::net::SocketAddr;

use rialto_client::{ClientError, Credentials, Incoming, Protocol, SessionClient};
use rialto_protocol::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::{
    Cancel, Enter, EntryAnswer, EntrySwitch, MassCancel, Options, Outbound, REQUEST_BYTES_MAX,
    Replace,
};

use crate::{Node, SOON, Session};

/// Logs in over TCP, and over UDP.
pub const WAYS: [fn(&Node, &str) -> Broker; 2] =
    [Broker::login, |node, port| Broker::login_over_ufo(node, port, 1)];

/// A broker's session.
#[derive(Debug)]
pub struct Broker {
    pub client: Session,
    pub next_ref: u32,
}

impl Broker {
    /// Logs in, and receives all messages of the day.
    pub fn login(node: &Node, port: &str) -> Self {
        Self::login_at(node, port, 1).unwrap()
    }

    /// Logs in, and checks that the first message is the start of the day.
    #[track_caller]
    pub fn greeted(node: &Node, port: &str) -> Self {
        let mut broker = Self::login(node, port);
        broker.must_hear(&["system S"]);
        broker
    }

    /// Logs in as ALFA01, and has its first order accepted: 100 ACME at 24.00.
    #[track_caller]
    pub fn with_a_bid(node: &Node) -> Self {
        let mut alfa = Self::greeted(node, "ALFA01");
        alfa.bids(100, "ACME", "24.00");
        alfa
    }

    /// Logs in, and receives the messages from `sequence` on, 0 = from the next one.
    pub fn login_at(node: &Node, port: &str, sequence: u64) -> Result<Self, ClientError> {
        let credentials = node.site.credentials(port);
        Self::login_to(node.site.order_entry, credentials, SessionId::BLANK, sequence)
    }

    /// Logs in over UDP, and receives the messages from `sequence` on.
    pub fn login_over_ufo(node: &Node, port: &str, sequence: u64) -> Self {
        Self::login_over_ufo_to(node, node.site.ufo, port, sequence)
    }

    /// Logs in over UDP at another address.
    pub fn login_over_ufo_to(node: &Node, address: SocketAddr, port: &str, sequence: u64) -> Self {
        let (credentials, blank) = (node.site.credentials(port), SessionId::BLANK);
        let client =
            SessionClient::login_by(Protocol::Ufo, address, credentials, blank, sequence, SOON);
        Self { client: client.unwrap().into(), next_ref: 1 }
    }

    /// Logs in to the session with this id.
    pub fn login_to(
        address: SocketAddr,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
    ) -> Result<Self, ClientError> {
        let client = SessionClient::login(address, credentials, session, sequence, SOON)?;
        Ok(Self { client: client.into(), next_ref: 1 })
    }

    /// Buys with a day order, and returns the order's number.
    pub fn buys(&mut self, quantity: u32, symbol: &str, at: &str) -> u32 {
        self.enters(order(Side::Buy, quantity, symbol, at))
    }

    /// Sells with a day order, and returns the order's number.
    pub fn sells(&mut self, quantity: u32, symbol: &str, at: &str) -> u32 {
        self.enters(order(Side::Sell, quantity, symbol, at))
    }

    /// As [`Broker::buys`], and checks that the next message accepts the order.
    #[track_caller]
    pub fn bids(&mut self, quantity: u32, symbol: &str, at: &str) {
        let number = self.buys(quantity, symbol, at);
        assert_eq!(self.hears(), format!("accepted #{number} B {quantity} {symbol} {at}"));
    }

    /// As [`Broker::sells`], and checks that the next message accepts the order.
    #[track_caller]
    pub fn offers(&mut self, quantity: u32, symbol: &str, at: &str) {
        let number = self.sells(quantity, symbol, at);
        assert_eq!(self.hears(), format!("accepted #{number} S {quantity} {symbol} {at}"));
    }

    /// Enters an order with the next number, and returns that number.
    pub fn enters(&mut self, order: Enter) -> u32 {
        let number = self.next_ref;
        self.enters_as(number, order);
        self.next_ref += 1;
        number
    }

    /// Enters an order with the given number.
    pub fn enters_as(&mut self, number: u32, order: Enter) {
        let order = Enter { user_ref_num: number.into(), ..order };
        self.client.enter(&order, &Options::default()).unwrap();
        self.client.flush().unwrap();
    }

    /// Replaces an order by one with `quantity` shares, including those already executed, and
    /// returns the number of the new order.
    pub fn replaces(&mut self, original: u32, quantity: u32, at: &str) -> u32 {
        let number = self.next_ref;
        let (original, new) = (UserRefNum(original), UserRefNum(number));
        let replace = Replace::new(original, new, Quantity(quantity), price(at));
        self.client.replace(&replace, &Options::default()).unwrap();
        self.client.flush().unwrap();
        self.next_ref += 1;
        number
    }

    /// Reduces an order to `quantity` shares, including those already executed.
    pub fn cancels(&mut self, number: u32, quantity: u32) {
        let cancel = Cancel::new(UserRefNum(number), Quantity(quantity));
        self.client.cancel(&cancel, &Options::default()).unwrap();
        self.client.flush().unwrap();
    }

    /// Cancels the orders of this port, or of all ports of its firm, in one instrument. A blank
    /// symbol means all instruments.
    pub fn mass_cancels(&mut self, symbol: Symbol, all_ports: bool) {
        let of = if all_ports { MassCancel::of_all_ports } else { MassCancel::new };
        let mass = of(UserRefNum(self.next_ref), symbol);
        self.requests(|message| mass.emit(&Options::default(), message));
    }

    /// Disables or enables the entry of new orders for all ports of the firm.
    pub fn switches_entry(&mut self, enables: bool) {
        let switch = EntrySwitch::of_all_ports(UserRefNum(self.next_ref), enables);
        self.requests(|message| switch.emit(&Options::default(), message));
    }

    fn requests(&mut self, emit: impl FnOnce(&mut [u8; REQUEST_BYTES_MAX]) -> usize) {
        let mut message = [0; REQUEST_BYTES_MAX];
        let size = emit(&mut message);
        self.client.send(&message[..size]).unwrap();
        self.next_ref += 1;
    }

    /// The bytes of the next message.
    pub fn hears_bytes(&mut self) -> Vec<u8> {
        match self.client.receive(SOON) {
            Ok(Some(Incoming::Message { message, .. })) => message.to_vec(),
            other => panic!("not a message: {other:?}"),
        }
    }

    /// The next message as text.
    pub fn hears(&mut self) -> String {
        said(&self.hears_bytes())
    }

    /// Receives exactly these messages next.
    #[track_caller]
    pub fn must_hear(&mut self, expected: &[&str]) {
        let heard: Vec<_> = expected.iter().map(|_| self.hears()).collect();
        assert_eq!(heard, expected);
    }

    /// Checks that no message is waiting: sends an order that must be rejected, and expects the
    /// rejection as the next message.
    #[track_caller]
    pub fn must_hear_nothing(&mut self) {
        let number = self.buys(1, "NOSUCH", "1.00");
        assert_eq!(self.hears(), format!("rejected #{number} 0x17"));
    }

    /// Receives the end of the session as the next message.
    #[track_caller]
    pub fn must_hear_the_end(&mut self) {
        assert_eq!(self.client.receive(SOON).unwrap(), Some(Incoming::EndOfSession));
        self.must_be_disconnected();
    }

    /// Waits until the exchange closes the connection.
    #[track_caller]
    pub fn must_be_disconnected(&mut self) {
        let result = self.client.receive(SOON);
        assert_matches!(result, Err(ClientError::Closed));
    }
}

/// A day order without a number.
pub fn order(side: Side, quantity: u32, symbol: &str, at: &str) -> Enter {
    Enter::new(
        UserRefNum(0),
        side,
        Quantity(quantity),
        Symbol::new(symbol).unwrap(),
        price(at),
        TimeInForce::Day,
    )
}

/// The order as immediate-or-cancel.
pub fn immediate(order: Enter) -> Enter {
    Enter { time_in_force: TimeInForce::ImmediateOrCancel.byte(), ..order }
}

/// Parses a price such as `25.01` into the wire format, which has four decimals.
pub fn price(text: &str) -> Price {
    let (whole, cents) = text.split_once('.').unwrap();
    assert_eq!(cents.len(), 2, "a price has two decimals here");
    Price(whole.parse::<u64>().unwrap() * 10_000 + cents.parse::<u64>().unwrap() * 100)
}

/// An OUCH message as text, such as `accepted #1 B 100 ACME 25.00`.
pub fn said(message: &[u8]) -> String {
    match Outbound::parse(message).unwrap() {
        Outbound::SystemEvent(m) => format!("system {}", char::from(m.code)),
        Outbound::Accepted(m, _) => {
            let state = if m.order_state == b'D' { " dead" } else { "" };
            let (side, price) = (char::from(m.side), shown(m.price.get()));
            format!(
                "accepted #{} {side} {} {} {price}{state}",
                m.user_ref_num, m.quantity, m.symbol
            )
        }
        Outbound::Replaced(m, _) => {
            let state = if m.order_state == b'D' { " dead" } else { "" };
            let (side, price) = (char::from(m.side), shown(m.price.get()));
            format!(
                "replaced #{} by #{} {side} {} {} {price}{state}",
                m.orig_user_ref_num, m.user_ref_num, m.quantity, m.symbol
            )
        }
        Outbound::Executed(m, _) => {
            let (price, liquidity) = (shown(m.price.get()), char::from(m.liquidity));
            format!("executed #{} {} {price} {liquidity}", m.user_ref_num, m.quantity)
        }
        Outbound::Canceled(m, _) => {
            format!("canceled #{} {} {}", m.user_ref_num, m.quantity, char::from(m.reason))
        }
        Outbound::AiqCanceled(m, _) => {
            format!("prevented #{} {} {}", m.user_ref_num, m.quantity, char::from(m.strategy))
        }
        Outbound::BrokenTrade(m, _) => {
            format!("broken #{} {}", m.user_ref_num, char::from(m.reason))
        }
        Outbound::TradeCorrection(m, _) => {
            let (price, reason) = (shown(m.price.get()), char::from(m.reason));
            format!("corrected #{} {} {price} {reason}", m.user_ref_num, m.quantity)
        }
        Outbound::Rejected(m, _) => format!("rejected #{} 0x{:02X}", m.user_ref_num, m.reason),
        Outbound::CancelRejected(m, _) => {
            let how = if m.kind == b'P' { "pending" } else { "rejected" };
            format!("cancel of #{} {how}", m.user_ref_num)
        }
        Outbound::MassCanceled(m, _) => {
            let symbol = m.symbol.text();
            let what = if symbol.is_empty() { "all" } else { &symbol };
            format!("mass cancel #{} of {} {what}", m.user_ref_num, m.firm)
        }
        Outbound::EntryAnswer(m, _) => {
            let how = if m.kind == EntryAnswer::ENABLED { "enabled" } else { "disabled" };
            format!("entry #{} {how} of {}", m.user_ref_num, m.firm)
        }
        Outbound::AccountAnswer(m, _) => format!("next #{}", m.next_user_ref_num),
        other => format!("unexpected {other:?}"),
    }
}

fn shown(price: u64) -> String {
    format!("{}.{:02}", price / 10_000, price / 100 % 100)
}
