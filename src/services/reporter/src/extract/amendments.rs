//! Builds the rows of busts and corrections, and records how they change balances.
//!
//! One row comes from three events: one of the trade, then one of each side with the amounts.

use rialto_protocol::types::event::{FillBusted, FillCorrected};
use rialto_protocol::types::{
    AccountId, CurrencyId, InstrumentId, MatchNumber, OrderRef, Price, Quantity, TradeTerms,
};

use super::fills::{Settled, is_buy};
use super::{Extractor, Origin};
use crate::cell::Letter;
use crate::rows::{AmendedRow, AmendmentRow};

/// A bust or correction of which not all events have been read.
#[derive(Debug)]
pub(super) struct Amendment {
    row: AmendmentRow,
    /// Whether the first side was the buyer; `None` before its event.
    first_buys: Option<bool>,
}

/// One side of the trade before and after the change.
#[derive(Clone, Copy, Debug)]
struct Side {
    buys: bool,
    account: AccountId,
    currency: CurrencyId,
    instrument: InstrumentId,
    order: OrderRef,
    match_number: MatchNumber,
    quantity: Quantity,
    old: Terms,
    new: Terms,
}

/// Price, value and fee of one side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Terms {
    price: Price,
    notional: i64,
    fee: i64,
}

pub(super) const BUSTED: &str = "busted";
pub(super) const CORRECTED: &str = "corrected";

/// Builds a [`Side`] from the event of one side.
macro_rules! side {
    ($event:expr, $old:expr, $new:expr) => {
        Side {
            buys: is_buy($event.side)?,
            account: $event.account,
            currency: $event.currency,
            instrument: $event.header.instrument,
            order: $event.order,
            match_number: $event.match_number,
            quantity: $event.quantity,
            old: $old,
            new: $new,
        }
    };
}

impl Extractor {
    pub(super) fn begin_amendment(
        &mut self,
        action: &'static str,
        (reason, request): (u8, u64),
        terms: &TradeTerms,
        origin: Origin<'_>,
    ) {
        let row = AmendmentRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            port: origin.cause.header.port,
            request,
            action,
            reason: Letter(reason),
            match_number: terms.match_number,
            instrument: origin.header.instrument,
            quantity: terms.quantity,
            ..AmendmentRow::default()
        };
        self.amendment = Some(Amendment { row, first_buys: None });
    }

    pub(super) fn fill_busted(&mut self, event: &FillBusted) -> Result<(), String> {
        let old = Terms { price: event.price, notional: event.notional, fee: event.fee };
        self.amend(&side!(event, old, Terms::default()), BUSTED)
    }

    pub(super) fn fill_corrected(&mut self, event: &FillCorrected) -> Result<(), String> {
        let old =
            Terms { price: event.old_price, notional: event.old_notional, fee: event.old_fee };
        let new = Terms { price: event.price, notional: event.notional, fee: event.fee };
        self.amend(&side!(event, old, new), CORRECTED)
    }

    /// Handles the event of one side. After the second one the row is complete.
    fn amend(&mut self, side: &Side, action: &str) -> Result<(), String> {
        let Some(Amendment { mut row, first_buys }) = self.amendment.take() else {
            return Err("a side of a trade without a bust or correction before it".to_owned());
        };
        let &Side { buys, account, currency, instrument, order, old, new, .. } = side;
        let belongs = row.match_number == side.match_number
            && row.quantity == side.quantity
            && row.action == action
            && first_buys.is_none_or(|first_buys| {
                first_buys != buys
                    && (row.old_price, row.old_notional) == (old.price, old.notional)
                    && (row.price, row.notional) == (new.price, new.notional)
            });
        if !belongs {
            return Err("a side that belongs to another bust or correction".to_owned());
        }
        let more = new.notional - old.notional;
        let went_back = if action == BUSTED { i64::from(side.quantity.0) } else { 0 };
        let (cash, shares) = if buys { (-more, -went_back) } else { (more, went_back) };
        let fee = new.fee - old.fee;
        self.settle(&Settled { account, instrument, currency, cash, fee, shares })?;

        row.currency = currency;
        (row.old_price, row.old_notional) = (old.price, old.notional);
        (row.price, row.notional) = (new.price, new.notional);
        if buys {
            (row.buy_order, row.buy_account) = (order, account);
            (row.buy_old_fee, row.buy_fee) = (old.fee, new.fee);
        } else {
            (row.sell_order, row.sell_account) = (order, account);
            (row.sell_old_fee, row.sell_fee) = (old.fee, new.fee);
        }
        if first_buys.is_none() {
            self.amendment = Some(Amendment { row, first_buys: Some(buys) });
        } else {
            let &AmendmentRow { match_number, action, price, notional, buy_fee, sell_fee, .. } =
                &row;
            let amended = AmendedRow { match_number, action, price, notional, buy_fee, sell_fee };
            self.batch.amended.insert(match_number, amended);
            self.batch.amendments.push(row);
        }
        Ok(())
    }
}
