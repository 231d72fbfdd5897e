//! The heavy member: a firm that stays within the default limits, and uses them up.

use std::fmt::Write as _;
use std::time::Duration;

use rialto_client::SoupClient;
use rialto_protocol::types::{
    Conditions, Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{
    CANCEL_BYTES_MAX, CONDITIONAL_BYTES_MAX, Cancel, Enter, MassCancel, Modify, Options,
    REPLACE_BYTES_MAX, REQUEST_BYTES_MAX, Replace, emit_enter_with,
};
use rialto_protocol::wire::soup::Packet;

use crate::Failure;
use crate::clients::{Shared, ouch};
use crate::market::{self, Party};

/// The default limit of a firm, less the few that its other requests need.
pub(super) const ORDERS: u32 = 99_990;
pub(super) const SHARES: u32 = 1_000;
const BUSY: Party = Party { name: "heavy", port: "HEVY01", firm: "HEVY", account: 5001 };
/// This port has one message after each batch of the busy port, so its stream is spread over the
/// log.
pub(super) const QUIET: Party = Party { port: "HEVY02", ..BUSY };
pub(super) const COPY: &str = "HEVYCC";
/// Requests that are sent without waiting for an answer.
const BATCH: usize = 1_000;
const ACCOUNT_QUERY: &[u8] = b"Q\0\0";
const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) fn symbol(share: u32) -> Symbol {
    Symbol::new(&format!("H{}", share % SHARES)).expect("four characters")
}

/// The member's part of the market file.
pub(crate) fn market() -> String {
    let Party { firm, account, .. } = BUSY;
    let mut text = format!(
        "[[firm]]\ncode = '{firm}'\n\
         [[port]]\nname = '{COPY}'\nfirm = '{firm}'\nkind = 'drop_copy'\n\
         [[account]]\nnumber = {account}\nfirm = '{firm}'\nstatus = 'approved'\n\
         cash = {{ USD = '90000000000.00' }}\nshares = {{ H0 = 1000000000 }}\n"
    );
    for symbol in (0..SHARES).map(symbol) {
        let _infallible = writeln!(
            text,
            "[[instrument]]\nsymbol = '{symbol}'\ncurrency = 'USD'\ntick_size = '0.01'\n\
             reference_price = '25.00'"
        );
    }
    text + &market::port(BUSY) + &market::port(QUIET)
}

/// A request, without its number.
#[derive(Clone, Copy, Debug)]
pub(super) enum Request {
    /// A bid below the market in this share.
    Quote(u32),
    /// The following are in share 0, at the market: an offer with its shares and its display.
    Offer(u32, u32),
    /// An immediate buy with its shares and its minimum.
    Take(u32, u32),
    /// One side of a trade below the price of the stops, so that they can wait again.
    Dip(Side),
    /// A bid that the trade of [`Request::Take`] triggers.
    Stop,
    /// These requests name the order that is this many requests back.
    Replace(u32),
    Modify(u32),
    Cancel(u32),
    /// With a symbol, a side, a group and a channel.
    MassCancel(Symbol, u8, u16, u8),
}

impl Request {
    pub(super) const CANCEL_ALL: Self = Self::MassCancel(Symbol::BLANK, 0, 0, 0);

    fn message(self, number: u32) -> Vec<u8> {
        let (own, none, low, high) =
            (UserRefNum(number), Options::default(), Price(240_000), Price(250_100));
        let enter = |(side, shares, share, price), life, options, stop| {
            let order = Enter::new(own, side, Quantity(shares), symbol(share), price, life);
            let conditions = Conditions { stop, ..Conditions::NONE };
            emit::<CONDITIONAL_BYTES_MAX>(|to| emit_enter_with(&order, &options, conditions, to))
        };
        let (day, now) = (TimeInForce::Day, TimeInForce::ImmediateOrCancel);
        match self {
            Self::Quote(share) => enter((Side::Buy, 10, share, low), day, none, Price(0)),
            Self::Dip(side) => enter((side, 100, 0, Price(250_000)), day, none, Price(0)),
            Self::Stop => enter((Side::Buy, 10, 0, low), day, none, high),
            Self::Offer(shares, max_floor) => {
                enter((Side::Sell, shares, 0, high), day, Options { max_floor, ..none }, Price(0))
            }
            Self::Take(shares, min_quantity) => {
                enter((Side::Buy, shares, 0, high), now, Options { min_quantity, ..none }, Price(0))
            }
            Self::Replace(back) => {
                let replace = Replace::new(UserRefNum(number - back), own, Quantity(20), low);
                emit::<REPLACE_BYTES_MAX>(|to| replace.emit(&none, to))
            }
            Self::Modify(back) => {
                let modify = Modify::new(UserRefNum(number - back), Side::Buy, Quantity(5));
                emit::<REQUEST_BYTES_MAX>(|to| modify.emit(&none, to))
            }
            Self::Cancel(back) => {
                let cancel = Cancel::new(UserRefNum(number - back), Quantity(0));
                emit::<CANCEL_BYTES_MAX>(|to| cancel.emit(&none, to))
            }
            Self::MassCancel(symbol, side, group_id, user_ref_idx) => {
                let options = Options { group_id, side, user_ref_idx, ..none };
                emit::<REQUEST_BYTES_MAX>(|to| MassCancel::new(own, symbol).emit(&options, to))
            }
        }
    }
}

fn emit<const N: usize>(write: impl FnOnce(&mut [u8; N]) -> usize) -> Vec<u8> {
    let mut bytes = [0; N];
    let size = write(&mut bytes);
    bytes[..size].to_vec()
}

/// Sends requests with the numbers after `number`. Returns how many messages they cause.
pub(super) fn send(
    shared: &Shared,
    number: &mut u32,
    requests: &[Request],
) -> Result<u32, Failure> {
    let (mut busy, mut quiet) = (log_in(shared, BUSY.port, 0)?, log_in(shared, QUIET.port, 0)?);
    let mut heard = 0;
    for batch in requests.chunks(BATCH) {
        for request in batch {
            *number += 1;
            busy.queue(&request.message(*number))?;
        }
        for session in [&mut busy, &mut quiet] {
            session.queue(ACCOUNT_QUERY)?;
            while next_kind(session)? != ACCOUNT_QUERY[0] {
                heard += 1;
            }
        }
    }
    Ok(heard)
}

/// Logs in with sequence 1, and reads this many messages.
pub(super) fn replay(shared: &Shared, port: &str, count: u32) -> Result<u32, Failure> {
    let mut session = log_in(shared, port, 1)?;
    (0..count).try_for_each(|_| next_kind(&mut session).map(drop)).map(|()| count)
}

pub(super) fn log_in(shared: &Shared, port: &str, sequence: u64) -> Result<SoupClient, Failure> {
    Ok(ouch::log_in(port, &shared.secret(port), SessionId::BLANK, sequence)?.0)
}

/// The type of the next message. A reject is an error.
pub(super) fn next_kind(session: &mut SoupClient) -> Result<u8, Failure> {
    match session.receive(ANSWER_TIMEOUT)? {
        Some(Packet::SequencedData(reject @ [b'J', ..])) => {
            Err(format!("an order was rejected with {:x?}", reject.get(13..15)).into())
        }
        Some(Packet::SequencedData(message)) => Ok(message.first().copied().unwrap_or(0)),
        other => Err(format!("the session has ended or is silent: {other:?}").into()),
    }
}
