//! Orders and replaces as participants send them to the naive exchange.

use super::market::{LISTINGS, LOGINS};
use crate::tests::notation::render::decimal;

/// A new order.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Ticket {
    pub(in super::super) login: usize,
    pub(in super::super) number: u32,
    /// buy, sell or short.
    pub(in super::super) side: &'static str,
    pub(in super::super) quantity: u32,
    pub(in super::super) listing: usize,
    pub(in super::super) price: u64,
    pub(in super::super) immediate: bool,
    /// The auction that it waits for: `O`, `C` or `H`; `N` = none. Other values are invalid.
    pub(in super::super) cross: char,
    /// 0 = the port's default account.
    pub(in super::super) account: u32,
    /// The self-match strategy, if it names one.
    pub(in super::super) strategy: Option<char>,
    /// The client order id, 0 = none.
    pub(in super::super) id: u32,
    pub(in super::super) wishes: Wishes,
}

/// Options of an order.
#[derive(Clone, Copy, Debug, Default)]
pub(in super::super) struct Wishes {
    /// Shares that it must trade at once, or none.
    pub(in super::super) min: u32,
    /// Whether it must not trade with a resting order.
    pub(in super::super) post_only: bool,
    /// Lifetime in seconds; 0 = until the end of the day.
    pub(in super::super) expires: u64,
    /// Shares that are shown at a time; 0 = hidden, none = all are shown.
    pub(in super::super) display: Option<u32>,
    /// The stop price, 0 = none.
    pub(in super::super) stop: u64,
    /// Whether it is good till canceled.
    pub(in super::super) lasts: bool,
}

/// The price of an order without a limit.
pub(in super::super) const MARKET: u64 = 0x7FFF_FFFF;

/// A replace.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Change {
    pub(in super::super) login: usize,
    pub(in super::super) original: u32,
    pub(in super::super) number: u32,
    /// Total quantity, executed shares included.
    pub(in super::super) quantity: u32,
    pub(in super::super) ticks: Shift,
    pub(in super::super) immediate: bool,
    /// The self-match strategy; none keeps the original's.
    pub(in super::super) strategy: Option<char>,
    /// The client order id of the successor, 0 = none.
    pub(in super::super) id: u32,
    /// Whether the original stays if the replace is invalid.
    pub(in super::super) keeps: bool,
    pub(in super::super) keeps_place: bool,
    pub(in super::super) wishes: Wishes,
}

/// How a replace changes the price of the original, or the last price if the original has no limit.
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum Shift {
    /// This many ticks up or down.
    Ticks(i64),
    /// One price unit up, which is off the tick.
    Off,
    /// To an order without a limit.
    Market,
}

impl Ticket {
    pub(super) fn waits(&self) -> bool {
        self.cross != 'N'
    }

    /// The ticket with a limit that every order of the other side matches.
    pub(super) fn at_any_price(&self) -> Self {
        Self { price: if self.side == "buy" { MARKET - 1 } else { 0 }, ..*self }
    }

    /// The ticket with its effective lifetime: an immediate order does not expire, and an order
    /// that waits for an auction rests until then.
    pub(super) fn timed(self) -> Self {
        let expires = if self.immediate { 0 } else { self.wishes.expires };
        let immediate = self.immediate && !self.waits();
        Self {
            immediate,
            wishes: Wishes { expires, lasts: self.wishes.lasts && !self.immediate, ..self.wishes },
            ..self
        }
    }
}

pub(super) fn name(ticket: &Ticket) -> String {
    format!("{}.{}", LOGINS[ticket.login].name, ticket.number)
}

pub(super) fn rejected(ticket: &Ticket, reason: &str) -> Vec<String> {
    let id = if ticket.id == 0 { String::new() } else { format!(" id=web-{}", ticket.id) };
    vec![format!("rejected {} {reason}{id}", name(ticket))]
}

pub(super) fn terms(ticket: &Ticket) -> String {
    let price = price_text(ticket.listing, ticket.price);
    format!("{} {} {} @{price}", ticket.side, ticket.quantity, LISTINGS[ticket.listing].symbol)
}

/// Shares of an order that are shown while `open` remain; none while it waits for an auction.
pub(super) fn shown_of(ticket: &Ticket, open: u32) -> u32 {
    let most = if ticket.waits() { Some(0) } else { ticket.wishes.display };
    most.map_or(open, |most| most.min(open))
}

pub(super) fn account_of(ticket: &Ticket) -> u32 {
    if ticket.account == 0 { LOGINS[ticket.login].account } else { ticket.account }
}

/// A price with its decimals.
pub(super) fn price_text(listing: usize, price: u64) -> String {
    match price {
        MARKET => "market".to_owned(),
        price => decimal(price.try_into().unwrap(), LISTINGS[listing].decimals),
    }
}
