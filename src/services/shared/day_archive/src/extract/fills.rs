//! Builds the rows of fills and transfers, with the movements of cash and shares.

use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::{Flow, Settlement, Trade};
use rialto_protocol::types::event::{BalanceChanged, Executed};
use rialto_protocol::types::{AssetKind, CurrencyId, InstrumentId};

use super::{Extractor, Origin, Refused, moment, signed};
use crate::names::Named;
use crate::rows::{CashMovementRow, ExecutionRow, PayoutRow, PositionMovementRow, TradeRow};
use crate::table::Text;

impl Extractor {
    pub(super) fn executed(&mut self, event: &Executed, origin: Origin<'_>) -> Result<(), Refused> {
        let Named { name: symbol, decimals: price_decimals } =
            self.names.instrument(event.header.instrument)?.clone();
        let currency = self.names.currency(event.currency)?.clone();
        self.tables.executions.push(ExecutionRow {
            sequence: signed(origin.sequence),
            time: moment(origin.time),
            command: signed(origin.cause.sequence),
            match_number: signed(event.match_number.0),
            order: signed(event.order.0),
            contra: signed(event.contra.0),
            port: self.names.port(event.header.port)?,
            firm: self.names.firm(event.header.firm)?,
            account: event.account.0.into(),
            group: event.group_id.into(),
            symbol,
            channel: event.user_ref_idx.into(),
            user_ref_num: event.user_ref_num.0.into(),
            side: self.names.character(event.side),
            liquidity: self.names.character(event.liquidity),
            price: signed(event.price.0),
            price_decimals,
            quantity: event.quantity.0.into(),
            shown: event.shown.0.into(),
            shown_as: signed(event.shown_as.0),
            leaves: event.leaves.0.into(),
            currency: currency.name,
            notional: event.notional,
            fee: event.fee,
            cash_decimals: currency.decimals,
        })?;
        let (settlement, trade) = self.trades.executed(event)?;
        self.settle(&self.actions.trade.clone(), &settlement, origin)?;
        trade.map_or(Ok(()), |trade| self.trade(&trade, origin))
    }

    /// Books the cash, fee and shares of one side of a trade, as movements of this `kind`.
    pub(super) fn settle(
        &mut self,
        kind: &Text,
        side: &Settlement,
        origin: Origin<'_>,
    ) -> Result<(), Refused> {
        let &Settlement { party, shares, .. } = side;
        let order = signed(party.order.0);
        let match_number = signed(party.match_number.0);
        for (account, flow, amount) in side.cash_flows() {
            let balance = self.ledger.flow(account, Asset::Cash(party.currency), flow, amount)?;
            self.tables.cash_movements.push(CashMovementRow {
                kind: if flow == Flow::Fee { &self.actions.fee } else { kind }.clone(),
                account: account.0.into(),
                amount,
                balance,
                order,
                match_number,
                ..self.cash_row(party.currency, origin)?
            })?;
        }
        if shares == 0 {
            return Ok(());
        }
        let asset = Asset::Shares(party.instrument);
        let balance = self.ledger.flow(party.account, asset, Flow::Trade, shares)?;
        Ok(self.tables.position_movements.push(PositionMovementRow {
            kind: kind.clone(),
            account: party.account.0.into(),
            amount: shares,
            balance,
            order,
            match_number,
            ..self.position_row(party.instrument, origin)?
        })?)
    }

    fn trade(&mut self, trade: &Trade, origin: Origin<'_>) -> Result<(), Refused> {
        let Trade { buyer, seller } = trade;
        let Named { name: symbol, decimals: price_decimals } =
            self.names.instrument(buyer.header.instrument)?.clone();
        let currency = self.names.currency(buyer.currency)?.clone();
        Ok(self.tables.trades.push(TradeRow {
            match_number: signed(buyer.match_number.0),
            time: moment(origin.time),
            symbol,
            price: signed(buyer.price.0),
            price_decimals,
            quantity: buyer.quantity.0.into(),
            currency: currency.name,
            notional: buyer.notional,
            cash_decimals: currency.decimals,
            aggressor: self.names.character(trade.aggressor()),
            cross: self.names.character(trade.cross()),
            buy_order: signed(buyer.order.0),
            buy_firm: self.names.firm(buyer.header.firm)?,
            buy_account: buyer.account.0.into(),
            buy_fee: buyer.fee,
            sell_order: signed(seller.order.0),
            sell_firm: self.names.firm(seller.header.firm)?,
            sell_account: seller.account.0.into(),
            sell_fee: seller.fee,
        })?)
    }

    pub(super) fn balance_changed(
        &mut self,
        event: &BalanceChanged,
        origin: Origin<'_>,
    ) -> Result<(), Refused> {
        let &BalanceChanged { account, currency, change, balance, .. } = event;
        let kind = if change == 0 { self.actions.opening.clone() } else { event.movement().into() };
        match AssetKind::from_byte(event.asset_kind) {
            Some(AssetKind::Cash) => {
                self.ledger.state(account, Asset::Cash(currency), change, balance)?;
                if event.paid_by().is_some() {
                    let PositionMovementRow { sequence, symbol, .. } =
                        self.position_row(event.header.instrument, origin)?;
                    self.tables.payouts.push(PayoutRow { sequence, symbol })?;
                }
                Ok(self.tables.cash_movements.push(CashMovementRow {
                    kind,
                    account: account.0.into(),
                    amount: change,
                    balance,
                    reference: signed(event.reference),
                    ..self.cash_row(currency, origin)?
                })?)
            }
            Some(AssetKind::Shares) => {
                let instrument = event.header.instrument;
                self.ledger.state(account, Asset::Shares(instrument), change, balance)?;
                Ok(self.tables.position_movements.push(PositionMovementRow {
                    kind,
                    account: account.0.into(),
                    amount: change,
                    balance,
                    reference: signed(event.reference),
                    ..self.position_row(instrument, origin)?
                })?)
            }
            None => Err(Refused::Event("a balance of neither cash nor shares".to_owned())),
        }
    }

    fn cash_row(&self, id: CurrencyId, origin: Origin<'_>) -> Result<CashMovementRow, String> {
        let Named { name: currency, decimals: cash_decimals } = self.names.currency(id)?.clone();
        Ok(CashMovementRow {
            sequence: signed(origin.sequence),
            time: moment(origin.time),
            currency,
            cash_decimals,
            ..CashMovementRow::default()
        })
    }

    fn position_row(
        &self,
        id: InstrumentId,
        origin: Origin<'_>,
    ) -> Result<PositionMovementRow, String> {
        Ok(PositionMovementRow {
            sequence: signed(origin.sequence),
            time: moment(origin.time),
            symbol: self.names.instrument(id)?.name.clone(),
            ..PositionMovementRow::default()
        })
    }
}
