//! Joins the events of trades, busts and corrections, for programs that keep books from the logs.
//!
//! A trade is two events, one for each side. A bust or correction is three: one of the trade, then
//! one of each side with the amounts. No other event comes between them. Errors describe how an
//! event contradicts those before it.

use rialto_protocol::types::event::{Event, EventHeader, Executed, FillBusted, FillCorrected};
use rialto_protocol::types::{
    AccountId, Cross, CurrencyId, FirmId, InstrumentId, Line, Liquidity, MatchNumber, Nanos,
    OrderRef, PortId, Price, Quantity, RiskScope, Side, TradeTerms,
};

use crate::Cause;

/// The position and the cause of an event.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    pub sequence: u64,
    pub time: Nanos,
    pub header: &'a EventHeader,
    pub cause: Cause<'a>,
    /// The complete record.
    pub lines: &'a [Line],
}

/// The reason of a movement of cash or shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// A trade, or its bust or correction.
    Trade,
    Fee,
}

/// One side of a trade: who traded what.
#[derive(Clone, Copy, Debug)]
pub struct Party {
    pub firm: FirmId,
    pub account: AccountId,
    pub instrument: InstrumentId,
    pub currency: CurrencyId,
    pub order: OrderRef,
    pub match_number: MatchNumber,
    quantity: Quantity,
    buys: bool,
}

/// The [`Party`] of a fill, or of its bust or correction.
macro_rules! party {
    ($event:expr) => {
        Party {
            firm: $event.header.firm,
            account: $event.account,
            instrument: $event.header.instrument,
            currency: $event.currency,
            order: $event.order,
            match_number: $event.match_number,
            quantity: $event.quantity,
            buys: is_buy($event.side)?,
        }
    };
}

/// How one side of a trade, or its bust or correction, changes balances.
#[derive(Clone, Copy, Debug)]
pub struct Settlement {
    pub party: Party,
    /// Shares received; negative if delivered.
    pub shares: i64,
    /// Cash received, without the fee; negative if paid.
    cash: i64,
    /// The fee that the account pays; negative for a rebate.
    fee: i64,
    fee_account: AccountId,
}

impl Settlement {
    /// The movements of cash: the value of the shares, then both sides of the fee if there is one.
    pub fn cash_flows(&self) -> impl Iterator<Item = (AccountId, Flow, i64)> {
        let &Self { party: Party { account, .. }, cash, fee, fee_account, .. } = self;
        let fees = [(account, Flow::Fee, -fee), (fee_account, Flow::Fee, fee)];
        [(account, Flow::Trade, cash)].into_iter().chain(fees.into_iter().filter(move |_| fee != 0))
    }
}

/// Both sides of a trade.
#[derive(Clone, Copy, Debug)]
pub struct Trade {
    pub buyer: Executed,
    pub seller: Executed,
}

impl Trade {
    /// The [`Side`] that removed liquidity, 0 = neither.
    #[must_use]
    pub fn aggressor(&self) -> u8 {
        let sides = [(&self.buyer, Side::Buy), (&self.seller, Side::Sell)];
        let found = sides.iter().find(|(fill, _)| fill.liquidity == Liquidity::Removed.byte());
        found.map_or(0, |(_, side)| side.byte())
    }

    /// The [`Cross`] of the auction, 0 = continuous trading.
    #[must_use]
    pub fn cross(&self) -> u8 {
        Liquidity::from_byte(self.buyer.liquidity).and_then(Liquidity::cross).map_or(0, Cross::byte)
    }
}

/// A bust or correction as the event of the trade states it.
#[derive(Clone, Copy, Debug)]
pub struct Amendment {
    pub is_bust: bool,
    pub sequence: u64,
    pub time: Nanos,
    pub header: EventHeader,
    /// The sequence of the operator's command, and the port that sent it.
    pub command: u64,
    pub port: PortId,
    pub request: u64,
    pub reason: u8,
    pub below_zero: u8,
    pub terms: TradeTerms,
}

/// A bust or correction with its buyer and its seller.
pub type Amended = (Amendment, AmendedSide, AmendedSide);

/// One side of a trade before and after a bust or correction.
#[derive(Clone, Copy, Debug)]
pub struct AmendedSide {
    pub party: Party,
    pub old: Amounts,
    /// Zeroes after a bust.
    pub new: Amounts,
    /// The account's balances after the change of both sides.
    pub cash: i64,
    pub shares: i64,
}

/// Price, value and fee of one side.
#[derive(Clone, Copy, Debug, Default)]
pub struct Amounts {
    pub price: Price,
    pub notional: i64,
    pub fee: i64,
}

/// The state between two events: the account that receives fees, and an incomplete trade, bust or
/// correction.
#[derive(Debug)]
pub struct Trades {
    /// None before the first fee is set.
    pub fee_account: AccountId,
    half: Option<Executed>,
    amendment: Option<(Amendment, Option<AmendedSide>)>,
}

impl Trades {
    #[must_use]
    pub const fn new(fee_account: AccountId) -> Self {
        Self { fee_account, half: None, amendment: None }
    }

    /// Whether every trade, bust and correction has all its events.
    #[must_use]
    pub const fn are_complete(&self) -> bool {
        self.half.is_none() && self.amendment.is_none()
    }

    /// Takes every event, in order. The event of a side must then be passed to its own method.
    pub fn take(&mut self, event: &Event<'_>, origin: Origin<'_>) -> Result<(), String> {
        if self.half.is_some() && !matches!(event, Event::Executed(_)) {
            return Err("the other side of a trade is missing".to_owned());
        }
        let is_side = matches!(event, Event::FillBusted(_) | Event::FillCorrected(_));
        if self.amendment.is_some() != is_side {
            return Err("a bust or correction without the events of both sides".to_owned());
        }
        let begun = |is_bust, request, reason, below_zero, terms| Amendment {
            is_bust,
            sequence: origin.sequence,
            time: origin.time,
            header: *origin.header,
            command: origin.cause.sequence,
            port: origin.cause.header.port,
            request,
            reason,
            below_zero,
            terms,
        };
        if let Event::TradeBusted(e) = event {
            self.amendment = Some((begun(true, e.request, e.reason, e.below_zero, e.terms), None));
        } else if let Event::TradeCorrected(e) = event {
            self.amendment = Some((begun(false, e.request, e.reason, e.below_zero, e.terms), None));
        } else if let Event::FeeSet(fee) = event
            && fee.scope == RiskScope::Venue.byte()
        {
            self.fee_account = fee.account;
        }
        Ok(())
    }

    /// Settles one side of a trade. The second side also returns the trade.
    pub fn executed(&mut self, event: &Executed) -> Result<(Settlement, Option<Trade>), String> {
        let party = party!(event);
        let settlement = self.settle(party, event.notional, event.quantity.0.into(), event.fee)?;
        let Some(first) = self.half.take() else {
            self.half = Some(*event);
            return Ok((settlement, None));
        };
        let terms = |side: &Executed| (side.match_number, side.quantity, side.price, side.notional);
        let belong = terms(&first) == terms(event)
            && (first.order, first.contra) == (event.contra, event.order)
            && is_buy(first.side)? != party.buys;
        if !belong {
            return Err("two sides that do not belong to one trade".to_owned());
        }
        let (buyer, seller) = if party.buys { (*event, first) } else { (first, *event) };
        Ok((settlement, Some(Trade { buyer, seller })))
    }

    /// Settles one side of a bust. The second side also returns the bust.
    pub fn busted(&mut self, event: &FillBusted) -> Result<(Settlement, Option<Amended>), String> {
        let old = Amounts { price: event.price, notional: event.notional, fee: event.fee };
        let new = Amounts::default();
        let cash = event.cash;
        let shares = event.shares;
        self.amend(AmendedSide { party: party!(event), old, new, cash, shares }, true)
    }

    /// Settles one side of a correction. The second side also returns the correction.
    pub fn corrected(
        &mut self,
        e: &FillCorrected,
    ) -> Result<(Settlement, Option<Amended>), String> {
        let old = Amounts { price: e.old_price, notional: e.old_notional, fee: e.old_fee };
        let new = Amounts { price: e.price, notional: e.notional, fee: e.fee };
        let cash = e.cash;
        let shares = e.shares;
        self.amend(AmendedSide { party: party!(e), old, new, cash, shares }, false)
    }

    fn amend(
        &mut self,
        side: AmendedSide,
        is_bust: bool,
    ) -> Result<(Settlement, Option<Amended>), String> {
        let AmendedSide { party, old, new, .. } = side;
        let values = |of: AmendedSide| [of.old, of.new].map(|at| (at.price, at.notional));
        let is_other =
            |first: AmendedSide| first.party.buys != party.buys && values(first) == values(side);
        let pending = self.amendment.take().filter(|(amendment, first)| {
            amendment.terms.match_number == party.match_number
                && amendment.terms.quantity == party.quantity
                && amendment.is_bust == is_bust
                && first.is_none_or(is_other)
        });
        let (amendment, first) =
            pending.ok_or("a side that belongs to another bust or correction")?;
        let shares = if is_bust { -i64::from(party.quantity.0) } else { 0 };
        let settlement =
            self.settle(party, new.notional - old.notional, shares, new.fee - old.fee)?;
        let Some(first) = first else {
            self.amendment = Some((amendment, Some(side)));
            return Ok((settlement, None));
        };
        let (buyer, seller) = if party.buys { (side, first) } else { (first, side) };
        Ok((settlement, Some((amendment, buyer, seller))))
    }

    /// The settlement of a side, if the buyer pays `value` for `shares`.
    fn settle(
        &self,
        party: Party,
        value: i64,
        shares: i64,
        fee: i64,
    ) -> Result<Settlement, String> {
        if fee != 0 && self.fee_account.is_none() {
            return Err("a fee, but no account that receives fees".to_owned());
        }
        let (cash, shares) = if party.buys { (-value, shares) } else { (value, -shares) };
        Ok(Settlement { party, shares, cash, fee, fee_account: self.fee_account })
    }
}

fn is_buy(side: u8) -> Result<bool, String> {
    let known = Side::from_byte(side).map(Side::is_buy);
    known.ok_or_else(|| format!("an order with the unknown side {side}"))
}
