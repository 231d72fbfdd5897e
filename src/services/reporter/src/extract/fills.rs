//! Builds the rows of trades and transfers, and records how they change balances.

use rialto_engine::order_manager::Asset;
use rialto_protocol::types::event::{BalanceChanged, Executed};
use rialto_protocol::types::{
    AccountId, AssetKind, Cross, CurrencyId, InstrumentId, Liquidity, Side,
};

use super::{Extractor, Origin};
use crate::batch::{Flow, columns_of};
use crate::cell::Letter;
use crate::rows::{ExecutionRow, TradeRow, TransferRow};

/// How one side of a trade, or its bust or correction, changes the balances of its account.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settled {
    pub(super) account: AccountId,
    pub(super) instrument: InstrumentId,
    pub(super) currency: CurrencyId,
    /// Cash received, without the fee; negative if paid.
    pub(super) cash: i64,
    /// The fee that the account pays; negative for a rebate.
    pub(super) fee: i64,
    /// Shares received; negative if delivered.
    pub(super) shares: i64,
}

impl Extractor {
    pub(super) fn executed(&mut self, event: &Executed, origin: Origin<'_>) -> Result<(), String> {
        self.batch.executions.push(ExecutionRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            match_number: event.match_number,
            order_number: event.order,
            contra_order: event.contra,
            firm: event.header.firm,
            account: event.account,
            instrument: event.header.instrument,
            side: Letter(event.side),
            liquidity: Letter(event.liquidity),
            price: event.price,
            quantity: event.quantity,
            shown: event.shown,
            leaves: event.leaves,
            currency: event.currency,
            notional: event.notional,
            fee: event.fee,
        });
        let quantity = i64::from(event.quantity.0);
        let (cash, shares) = if is_buy(event.side)? {
            (-event.notional, quantity)
        } else {
            (event.notional, -quantity)
        };
        let &Executed { account, currency, fee, .. } = event;
        let instrument = event.header.instrument;
        self.settle(&Settled { account, instrument, currency, cash, fee, shares })?;
        match self.half.take() {
            None => self.half = Some(*event),
            Some(first) => self.trade(&first, event, origin)?,
        }
        Ok(())
    }

    /// Books the cash, fee and shares of one side of a trade.
    pub(super) fn settle(&mut self, side: &Settled) -> Result<(), String> {
        let &Settled { account, instrument, currency, cash, fee, shares } = side;
        let (day, cash_of) = (self.day, Asset::Cash(currency));
        self.batch.flow((account, cash_of, day), Flow::Trade, cash)?;
        if fee != 0 {
            if self.fee_account.is_none() {
                return Err("a fee, but no account that receives fees".to_owned());
            }
            self.batch.flow((account, cash_of, day), Flow::Fee, -fee)?;
            self.batch.flow((self.fee_account, cash_of, day), Flow::Fee, fee)?;
        }
        self.batch.flow((account, Asset::Shares(instrument), day), Flow::Trade, shares)
    }

    fn trade(
        &mut self,
        first: &Executed,
        second: &Executed,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        let terms = |side: &Executed| (side.match_number, side.quantity, side.price, side.notional);
        let belong = terms(first) == terms(second)
            && first.order == second.contra
            && first.contra == second.order;
        let (first_buys, second_buys) = (is_buy(first.side)?, is_buy(second.side)?);
        if !belong || first_buys == second_buys {
            return Err("two sides that do not belong to one trade".to_owned());
        }
        let (buyer, seller) = if first_buys { (first, second) } else { (second, first) };
        let came = |side: &Executed| side.liquidity == Liquidity::Removed.byte();
        let aggressor = match (came(buyer), came(seller)) {
            (true, _) => Side::Buy.byte(),
            (_, true) => Side::Sell.byte(),
            _ => 0,
        };
        let auction = Liquidity::from_byte(buyer.liquidity).and_then(Liquidity::cross);
        let instrument = buyer.header.instrument;
        let &Executed { match_number, price, quantity, currency, notional, .. } = buyer;
        let day = self.day;
        self.batch.add_to_candle((instrument, origin.time, day), price, quantity, notional);
        self.batch.trades.push(TradeRow {
            match_number,
            day,
            time: origin.time,
            instrument,
            price,
            quantity,
            currency,
            notional,
            aggressor: Letter(aggressor),
            auction: Letter(auction.map_or(0, Cross::byte)),
            buy_order: buyer.order,
            buy_firm: buyer.header.firm,
            buy_account: buyer.account,
            buy_fee: buyer.fee,
            sell_order: seller.order,
            sell_firm: seller.header.firm,
            sell_account: seller.account,
            sell_fee: seller.fee,
        });
        Ok(())
    }

    pub(super) fn balance_changed(
        &mut self,
        event: &BalanceChanged,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        let &BalanceChanged { account, change, balance, reference, request, .. } = event;
        let asset = match AssetKind::from_byte(event.asset_kind) {
            Some(AssetKind::Cash) => Asset::Cash(event.currency),
            Some(AssetKind::Shares) => Asset::Shares(event.header.instrument),
            None => return Err("a balance of neither cash nor shares".to_owned()),
        };
        let (currency, instrument) = columns_of(asset);
        self.batch.state((account, asset, self.day), change, balance);
        if change != 0 {
            self.batch.transfers.push(TransferRow {
                sequence: origin.sequence,
                day: self.day,
                time: origin.time,
                command: origin.cause.sequence,
                port: origin.cause.header.port,
                request,
                // Every transfer has a reference.
                kind: if reference == 0 { "split" } else { "transfer" },
                account,
                currency,
                instrument,
                amount: change,
                balance,
                reference,
            });
        }
        Ok(())
    }
}

pub(super) fn is_buy(side: u8) -> Result<bool, String> {
    Side::from_byte(side).map(Side::is_buy).ok_or_else(|| format!("an order of side {side}"))
}
