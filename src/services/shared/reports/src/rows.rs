//! The rows of the tables. `docs/reference/formats/database.md` says what is in each column.

use rialto_event_store::WalkStart;
use rialto_protocol::types::{
    AccountId, CurrencyId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef, PortId, Position,
    Price, Quantity, STORED_NUMBER_LIMIT, STORED_TIME_LIMIT, UserRefNum,
};

use crate::cell::{Cell, Cells, Letter, Row, Word, rows};

rows! {
    /// A trading day.
    DayRow in "days"
    merge "ON CONFLICT (day) DO UPDATE SET end_sequence = excluded.end_sequence, end_time = \
           excluded.end_time, end_command = excluded.end_command" {
        day: u64,
        date: u32,
        session: Word,
        midnight: Nanos,
        start_sequence: u64,
        start_time: Nanos,
        end_sequence: u64,
        end_time: Nanos,
        end_command: u64,
    }

    /// A currency.
    CurrencyRow in "currencies" merge "ON CONFLICT (currency) DO NOTHING" {
        currency: CurrencyId,
        code: Word,
        cash_decimals: u8,
    }

    /// A firm.
    FirmRow in "firms" merge "ON CONFLICT (firm) DO NOTHING" {
        firm: FirmId,
        code: Word,
    }

    /// A port: the login of a broker or an operator.
    PortRow in "ports"
    merge "ON CONFLICT (port) DO UPDATE SET default_account = excluded.default_account" {
        port: PortId,
        name: Word,
        firm: FirmId,
        kind: Letter,
        default_account: AccountId,
    }

    /// An account as it is now.
    AccountRow in "accounts"
    merge "ON CONFLICT (account) DO UPDATE SET sub_account = excluded.sub_account, status = \
           excluded.status, short_allowed = excluded.short_allowed" {
        account: AccountId,
        firm: FirmId,
        sub_account: u16,
        status: Letter,
        short_allowed: u8,
    }

    /// An instrument as it is now.
    InstrumentRow in "instruments"
    merge "ON CONFLICT (instrument) DO UPDATE SET symbol = excluded.symbol, \
           display_symbol = excluded.display_symbol, lot_size = excluded.lot_size, \
           tick_size = excluded.tick_size, is_retired = excluded.is_retired, \
           round_lot = excluded.round_lot, tick_table = excluded.tick_table, \
           is_test = excluded.is_test" {
        instrument: InstrumentId,
        symbol: Word,
        display_symbol: String,
        currency: CurrencyId,
        price_decimals: u8,
        lot_size: u32,
        tick_size: u64,
        is_retired: bool,
        round_lot: u32,
        tick_table: u8,
        is_test: bool,
    }

    /// A step of a tick table.
    TickStepRow in "tick_steps" merge "ON CONFLICT (tick_table, price) DO NOTHING" {
        tick_table: u8,
        price: Price,
        tick_size: u64,
    }

    /// The reference price and the limits of an instrument on a day.
    DayPricesRow in "day_prices" merge "ON CONFLICT (instrument, day) DO NOTHING" {
        instrument: InstrumentId,
        day: u64,
        reference_price: Price,
        low_limit: Price,
        high_limit: Price,
    }

    /// The symbol of an instrument on a day.
    SymbolRow in "symbols"
    merge "ON CONFLICT (instrument, day) DO UPDATE SET symbol = excluded.symbol" {
        instrument: InstrumentId,
        day: u64,
        symbol: Word,
    }

    /// The ISIN of an instrument on a day.
    IsinRow in "isins" merge "ON CONFLICT (instrument, day) DO UPDATE SET isin = excluded.isin" {
        instrument: InstrumentId,
        day: u64,
        isin: Word,
    }

    /// The LEI of a firm on a day.
    LeiRow in "leis" merge "ON CONFLICT (code, day) DO UPDATE SET lei = excluded.lei" {
        code: Word,
        day: u64,
        lei: String,
    }

    /// An order that was accepted, or that replaced another.
    OrderRow in "orders" {
        order_number: u64,
        day: u64,
        time: Nanos,
        command: u64,
        receive_time: Nanos,
        replaces: OrderRef,
        port: PortId,
        firm: FirmId,
        account: AccountId,
        sub_account: u16,
        instrument: InstrumentId,
        channel: u8,
        user_ref_num: UserRefNum,
        client_order_id: Word,
        side: Letter,
        price: Price,
        quantity: Quantity,
        executed_before: Quantity,
        shown: Quantity,
        min_quantity: Quantity,
        max_floor: Quantity,
        time_in_force: Letter,
        expire_seconds: u32,
        display: Letter,
        capacity: Letter,
        intermarket_sweep: Letter,
        cross_type: Letter,
        post_only: Letter,
        self_match: Letter,
        order_state: Letter,
    }

    /// Rare terms of an order or a reject.
    OptionsRow in "order_options" {
        sequence: u64,
        day: u64,
        random_reserves: u32,
        price_type: Letter,
        peg_offset: i32,
        discretion_price: Price,
        discretion_price_type: Letter,
        discretion_peg_offset: i32,
        handling: Letter,
        shares_located: Letter,
        locate_broker: Word,
        trade_now: Letter,
        route: Word,
        bbo_weight: Letter,
        customer_type: Letter,
        named_firm: Word,
    }

    /// The stop price and the lifetime of an order.
    ConditionsRow in "order_conditions" {
        order_number: u64,
        day: u64,
        first_order: u64,
        stop_price: Price,
        waits: u8,
        expires: Nanos,
        last_date: u32,
    }

    /// The client order id of up to 36 characters.
    IdentifierRow in "order_identifiers" {
        sequence: u64,
        day: u64,
        order_number: OrderRef,
        account: AccountId,
        identifier: String,
    }

    /// An event of an order other than an execution.
    OrderEventRow in "order_events" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        receive_time: Nanos,
        order_number: OrderRef,
        action: &'static str,
        port: PortId,
        instrument: InstrumentId,
        channel: u8,
        user_ref_num: UserRefNum,
        contra_order: OrderRef,
        price: Price,
        quantity: Quantity,
        leaves: Quantity,
        reason: Letter,
    }

    /// An order or a Replace that was refused.
    RejectRow in "rejects" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        receive_time: Nanos,
        reason: u16,
        port: PortId,
        firm: FirmId,
        account: AccountId,
        sub_account: u16,
        symbol: Word,
        channel: u8,
        user_ref_num: UserRefNum,
        replaces_ref_num: UserRefNum,
        client_order_id: Word,
        side: Letter,
        price: Price,
        quantity: Quantity,
        min_quantity: Quantity,
        max_floor: Quantity,
        time_in_force: Letter,
        expire_seconds: u32,
        display: Letter,
        capacity: Letter,
        intermarket_sweep: Letter,
        cross_type: Letter,
        post_only: Letter,
        self_match: Letter,
    }

    /// One side of a trade.
    ExecutionRow in "executions" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        match_number: MatchNumber,
        order_number: OrderRef,
        contra_order: OrderRef,
        firm: FirmId,
        account: AccountId,
        instrument: InstrumentId,
        side: Letter,
        liquidity: Letter,
        price: Price,
        quantity: Quantity,
        shown: Quantity,
        leaves: Quantity,
        currency: CurrencyId,
        notional: i64,
        fee: i64,
    }

    /// A trade with both sides, as it was made.
    TradeRow in "trades" {
        match_number: MatchNumber,
        day: u64,
        time: Nanos,
        instrument: InstrumentId,
        price: Price,
        quantity: Quantity,
        currency: CurrencyId,
        notional: i64,
        aggressor: Letter,
        auction: Letter,
        buy_order: OrderRef,
        buy_firm: FirmId,
        buy_account: AccountId,
        buy_fee: i64,
        sell_order: OrderRef,
        sell_firm: FirmId,
        sell_account: AccountId,
        sell_fee: i64,
    }

    /// A trade was busted, or corrected to another price.
    AmendmentRow in "trade_amendments" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        port: PortId,
        request: u64,
        action: &'static str,
        reason: Letter,
        match_number: MatchNumber,
        instrument: InstrumentId,
        quantity: Quantity,
        old_price: Price,
        price: Price,
        currency: CurrencyId,
        old_notional: i64,
        notional: i64,
        buy_order: OrderRef,
        buy_firm: FirmId,
        buy_account: AccountId,
        buy_old_fee: i64,
        buy_fee: i64,
        sell_order: OrderRef,
        sell_firm: FirmId,
        sell_account: AccountId,
        sell_old_fee: i64,
        sell_fee: i64,
    }

    /// The present terms of a trade that was busted or corrected.
    AmendedRow in "amended_trades"
    merge "ON CONFLICT (match_number) DO UPDATE SET action = excluded.action, price = \
           excluded.price, notional = excluded.notional, buy_fee = excluded.buy_fee, sell_fee = \
           excluded.sell_fee" {
        match_number: MatchNumber,
        action: &'static str,
        price: Price,
        notional: i64,
        buy_fee: i64,
        sell_fee: i64,
    }

    /// A deposit, a withdrawal, or the change of a position by a split.
    TransferRow in "transfers" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        port: PortId,
        request: u64,
        kind: &'static str,
        account: AccountId,
        currency: CurrencyId,
        instrument: InstrumentId,
        amount: i64,
        balance: i64,
        reference: u64,
    }

    /// The opening balance of one asset of an account on a day, and how the day changed it.
    BalanceRow in "balances"
    merge "ON CONFLICT (account, currency, instrument, day) DO UPDATE SET \
           transferred = balances.transferred + excluded.transferred, \
           traded = balances.traded + excluded.traded, fees = balances.fees + excluded.fees" {
        account: AccountId,
        currency: CurrencyId,
        instrument: InstrumentId,
        day: u64,
        opening: i64,
        transferred: i64,
        traded: i64,
        fees: i64,
    }

    /// The trades of an instrument in a minute of a day.
    CandleRow in "candles"
    merge "ON CONFLICT (instrument, time, day) DO UPDATE SET \
           high = CASE WHEN excluded.high > candles.high THEN excluded.high ELSE candles.high END, \
           low = CASE WHEN excluded.low < candles.low THEN excluded.low ELSE candles.low END, \
           close = excluded.close, volume = candles.volume + excluded.volume, \
           notional = candles.notional + excluded.notional, \
           trades = candles.trades + excluded.trades" {
        instrument: InstrumentId,
        time: Nanos,
        day: u64,
        open: Price,
        high: Price,
        low: Price,
        close: Price,
        volume: u64,
        notional: i64,
        trades: u64,
    }

    /// An action of an operator or of the exchange itself.
    AuditRow in "audit_trail" {
        sequence: u64,
        day: u64,
        time: Nanos,
        command: u64,
        port: PortId,
        request: u64,
        action: &'static str,
        instrument: InstrumentId,
        details: String,
    }

    /// The days that the database has.
    CoverageRow in "coverage"
    merge "ON CONFLICT (id) DO UPDATE SET first_day = excluded.first_day, \
           closed_day = excluded.closed_day" {
        id: u8,
        first_day: i64,
        closed_day: i64,
        loaded_event: u64,
    }

    /// From this event to the end of the day, a firm's orders and executions have no rows.
    OmittedFirmRow in "omitted_firms" {
        day: u64,
        firm: FirmId,
        sequence: u64,
    }

    /// The number of an account's orders without rows.
    OmittedOrdersRow in "omitted_orders" merge "ON CONFLICT DO NOTHING" {
        day: i64,
        account: AccountId,
        instrument: InstrumentId,
        firm: FirmId,
        orders: u64,
    }

    /// The open lots after a day that has changed them.
    LotsRow in "lots" merge "ON CONFLICT DO NOTHING" {
        account: i64,
        instrument: i64,
        day: i64,
        taken_day: i64,
        shares: i64,
        priced: i64,
        cost: i64,
        oldest: String,
        newest: String,
    }

    /// The price of the last trade up to a day, unless a corporate action has followed it.
    LastPriceRow in "last_prices" merge "ON CONFLICT DO NOTHING" {
        day: i64,
        instrument: i64,
        price: i64,
    }

    /// The position up to which both logs were read, with the day and the account that receives
    /// fees, which later events need.
    PositionRow in "log_position"
    merge "ON CONFLICT (id) DO UPDATE SET event_sequence = excluded.event_sequence, \
           event_frame = excluded.event_frame, event_hash = excluded.event_hash, \
           command_sequence = excluded.command_sequence, command_frame = excluded.command_frame, \
           command_hash = excluded.command_hash, time = excluded.time, day = excluded.day, \
           fee_account = excluded.fee_account" {
        id: u8,
        event_sequence: u64,
        event_frame: u64,
        event_hash: u64,
        command_sequence: u64,
        command_frame: u64,
        command_hash: u64,
        time: Nanos,
        day: u64,
        fee_account: AccountId,
    }
}

/// No venue has this many trading days, and some reports count through their numbers.
const DAYS_LIMIT: u64 = 1 << 20;
/// A thousand times the events of a billion orders. A walk through more would never end.
pub(crate) const DATE_EVENTS_MAX: u64 = 1 << 42;

/// Whether a stored number is in the range of prices. A database has no checksums.
pub(crate) const fn is_price(number: i64) -> bool {
    number.cast_unsigned() <= Price::MAX.0
}

/// As [`is_price`], for the shares of an order or a trade.
pub(crate) fn is_quantity(number: i64) -> bool {
    u32::try_from(number).is_ok()
}

impl DayRow {
    /// Whether a log can have such a day, so that the next day and event have numbers too.
    pub(crate) fn is_possible(&self) -> bool {
        let numbers = [self.start_sequence, self.end_sequence, self.end_command];
        let times = [self.midnight, self.start_time, self.end_time];
        self.day < DAYS_LIMIT
            && numbers.iter().all(|number| *number < STORED_NUMBER_LIMIT)
            && times.iter().all(|time| *time < STORED_TIME_LIMIT)
            && self.end_sequence.saturating_sub(self.start_sequence) <= DATE_EVENTS_MAX
    }
}

impl CoverageRow {
    /// As [`DayRow::is_possible`].
    pub(crate) fn is_possible(&self) -> bool {
        [self.first_day, self.closed_day].iter().all(|day| day.cast_unsigned() < DAYS_LIMIT)
    }
}

impl PositionRow {
    /// Reads the row from a database, where `cell` returns the value of a column.
    pub(crate) fn read<E>(mut cell: impl FnMut(usize) -> Result<i64, E>) -> Result<Self, E> {
        let cells = (0..Self::COLUMNS.len()).map(|column| cell(column).map(Into::into));
        Ok(Self::get(&cells.collect::<Result<Vec<_>, E>>()?).unwrap_or_default())
    }

    /// The positions from which to continue in the event log and in the command log.
    pub(crate) fn starts(&self) -> [WalkStart; 2] {
        let start =
            |frame, after, hash| WalkStart { frame: Position(frame), after, hash: Some(hash) };
        [
            start(self.event_frame, self.event_sequence, self.event_hash),
            start(self.command_frame, self.command_sequence, self.command_hash),
        ]
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::batch::{Batch, Tables};
    use crate::schema::VERSIONS;

    /// The columns of each table that received rows.
    #[derive(Default)]
    struct Columns(BTreeMap<&'static str, &'static [&'static str]>);

    impl Tables for Columns {
        type Error = ();

        fn rows<'a, R: Row + 'a>(
            &mut self,
            _: impl ExactSizeIterator<Item = &'a R>,
        ) -> Result<(), ()> {
            self.0.insert(R::TABLE, R::COLUMNS);
            Ok(())
        }
    }

    #[test]
    fn rows_have_the_columns_of_their_tables() {
        let mut columns = Columns::default();
        Batch::default().write(&mut columns).unwrap();
        columns.rows([PositionRow::default()].iter()).unwrap();
        let connection = rusqlite::Connection::open_in_memory().unwrap();
        for text in VERSIONS {
            connection.execute_batch(text).unwrap();
        }
        assert_eq!(columns.0.len(), 31);
        for (table, columns) in columns.0 {
            let sql = format!("SELECT name FROM pragma_table_info('{table}')");
            let mut statement = connection.prepare(&sql).unwrap();
            let names = statement.query_map([], |row| row.get::<_, String>(0)).unwrap();
            assert_eq!(names.map(Result::unwrap).collect::<Vec<_>>(), columns, "{table}");
        }
    }
}
