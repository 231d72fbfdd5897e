//! Reads and writes the order manager in snapshots: definitions, sessions, balances, limits and
//! records of the day.
//!
//! Open orders are written together with the books. Everything that can be computed from other
//! values is not written: indexes, counts of open orders, resolved limits. Values that are read are
//! checked like values in commands, so that a malformed snapshot cannot create a state that
//! commands could not lead to.

use rialto_protocol::types::{
    CASH_DECIMALS_MAX, CurrencyId, Date, DayPrices, Epoch, FirmCode, FirmId, InstrumentId,
    ListingRules, OrderHandle, Phase, PortKind, Price, Quantity, SelfMatchKey, SnapshotError,
    SnapshotReader, SnapshotWriter, Symbol, TickTable, UserRefNum, consistent, notional,
};
use rialto_runtime::sys::memory::prefetch_in;

use super::definitions::group_key;
use super::table::{is_name, name_key};
use super::wallet::Activity;
use super::{
    Account, Asset, BalanceId, BandMiddle, Currency, Fees, Firm, Instrument, OpenOrder,
    OrderManager, Port, PriceRange, Rates, Stream, Table, Trading,
};

/// Writes these fields of a row in snapshots, in this order, which is part of the format. The row
/// itself has its fields in the order in which orders need them. Those after `and` are not written.
macro_rules! stored_as {
    ($Row:ident { $($field:ident: $Type:ty,)* } and { $($other:ident: $value:expr,)* }) => {
        impl serde::Serialize for $Row {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                #[derive(serde::Serialize)]
                struct $Row<'a> {
                    $($field: &'a $Type,)*
                }
                let Self { $($field,)* .. } = self;
                $Row { $($field,)* }.serialize(serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $Row {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                #[derive(serde::Deserialize)]
                struct Stored {
                    $($field: $Type,)*
                }
                let Stored { $($field,)* } = Stored::deserialize(input)?;
                Ok(Self { $($field,)* $($other: $value,)* })
            }
        }
    };
}
pub(super) use stored_as;

stored_as! {
    Firm {
        id: FirmId,
        code: FirmCode,
        self_match_key: SelfMatchKey,
        open_orders_max: u32,
        entry_disabled: u8,
        rates: Option<Rates>,
    }
    and {
        today: Activity::default(),
        stream: Stream::default(),
        open_orders: 0,
        room: 0,
    }
}

stored_as! {
    Instrument {
        id: InstrumentId,
        symbol: Symbol,
        display_symbol: [u8; 16],
        currency: CurrencyId,
        scale: i64,
        lot_size: u32,
        tick_size: u64,
        reference_price: Price,
        price_decimals: u8,
        market_category: u8,
        product: u8,
        short_allowed: bool,
        trading: Trading,
        rates: Option<Rates>,
    }
    and {
        symbol_messages_max: 0,
        retired: false,
        last_split: 0,
        day: DayPrices::default(),
        rules: ListingRules::default(),
        tick_table: TickTable::NONE,
        controls: super::Controls::new(Price(0)),
    }
}

stored_as! {
    Trading {
        phase: Phase,
        last_price: Price,
        collar: Price,
        band_bps: u16,
        auction_ms: u32,
    }
    and {
        usual: PriceRange::EMPTY,
        has_corridor: false,
        band_middle: BandMiddle::default(),
    }
}

impl OrderManager {
    /// Writes everything except the open orders.
    pub(crate) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self {
            currencies,
            firms,
            ports,
            accounts,
            instruments,
            // Written together with the rules in the rows of instruments.
            listings: _,
            short_limits: _,
            actions: _,
            replay_account,
            feed_decimals,
            carried_numbers,
            wallet,
            orders: _,
            recent,
            symbol_messages,
            // Written together with the activity that is stored in the firms' rows.
            firm_activity: _,
            limits,
            fees,
            groups: _,
            references,
            client_order_ids: _,
            busts,
            orders_max: _,
            ports_max: _,
            guess: _,
            #[cfg(test)]
                checks_fully: _,
            // The engine writes the version before this part.
            rules: _,
        } = self;
        out.put(currencies.rows());
        out.put(firms.rows());
        out.put(accounts.rows());
        recent.write(accounts.rows(), out);
        out.put(instruments.rows());
        if out.format() >= 8 {
            let lives = instruments.rows().iter().map(|row| (row.retired, row.last_split));
            out.put(&lives.collect::<Vec<_>>());
        }
        out.put(ports.rows());
        symbol_messages.write(ports.rows(), out);
        wallet.write(out);
        self.write_firm_activity(out);
        limits.write(out);
        out.put(fees);
        references.write(out);
        busts.write(out);
        if out.format() >= 8 {
            let middles = instruments.rows().iter().map(|row| row.trading.band_middle);
            out.put(&middles.collect::<Vec<_>>());
            let disabled = ports.rows().iter().map(|port| port.entry_disabled);
            out.put(&disabled.collect::<Vec<_>>());
            self.write_client_order_ids(out);
        }
        if out.format() >= 9 {
            self.write_suspensions(out);
            self.write_listings(out);
        }
        if out.format() >= 10 {
            self.write_controls(out);
            out.put(&self.actions().collect::<Vec<_>>());
            out.put(&self.short_limits.all().collect::<Vec<_>>());
        }
        if out.format() >= 11 {
            out.put(&(replay_account, &busts.recalled));
        }
        if out.format() >= 13 {
            out.put(feed_decimals);
            out.put(carried_numbers);
        }
    }

    /// Reads what [`OrderManager::write`] wrote into `self`, which is new. Open orders are added
    /// later. `self` is not created here, because for ten million orders that takes longer than
    /// reading most snapshots.
    ///
    /// # Errors
    /// Why the snapshot cannot be one of an order manager with this capacity.
    pub(crate) fn read(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        for row in input.take::<Vec<Currency>>()? {
            self.check_currency(row)?;
            add(&mut self.currencies, name_key(&row.code.0), row)?;
        }
        for mut row in input.take::<Vec<Firm>>()? {
            self.check_firm(&row)?;
            row.find_room();
            add(&mut self.firms, name_key(&row.code.0), row)?;
        }
        for row in input.take::<Vec<Account>>()? {
            self.add_account(row)?;
        }
        self.recent.read(self.accounts.rows_mut(), input)?;
        for row in input.take::<Vec<Instrument>>()? {
            self.check_instrument(&row)?;
            add(&mut self.instruments, name_key(&row.symbol.0), row)?;
        }
        if input.format() >= 8 {
            let lives = input.take::<Vec<(bool, u32)>>()?;
            let rows = self.instruments.rows_mut();
            consistent(lives.len() == rows.len(), "a wrong number of instrument states")?;
            for (row, (retired, last_split)) in rows.iter_mut().zip(lives) {
                let sound = last_split == 0 || Date::from_number(last_split).is_some();
                consistent(sound, "an invalid date of a split")?;
                row.retired = retired;
                row.last_split = last_split;
            }
        }
        for row in input.take::<Vec<Port>>()? {
            self.check_port(&row)?;
            consistent(self.check_room_for_port(row.name).is_ok(), "too many ports")?;
            add(&mut self.ports, name_key(&row.name.0), row)?;
            self.symbol_messages.add_port();
        }
        let instruments = self.instruments.len();
        self.symbol_messages.read(self.ports.rows_mut(), instruments, input)?;
        let owners = [self.accounts.len(), self.currencies.len(), instruments];
        self.wallet.read(owners, input)?;
        self.read_firm_activity(input)?;
        self.limits.read(input)?;
        self.check_subjects()?;
        self.resolve_all_rates();
        self.read_fees(input)?;
        self.references.read(input)?;
        self.busts.read(input)?;
        if input.format() >= 8 {
            self.read_second_part(input)?;
        }
        if input.format() >= 9 {
            self.read_suspensions(input)?;
        }
        self.read_listings(input)?;
        if input.format() >= 10 {
            self.read_controls(input)?;
            self.read_actions(input)?;
            self.read_short_limits(input)?;
        }
        if input.format() >= 11 {
            self.replay_account = input.take()?;
            consistent(self.busts.recalled.restore(input.take()?), "a price is out of range")?;
        }
        if input.format() >= 13 {
            self.set_feed_decimals(input.take()?);
            self.carried_numbers = input.take()?;
        }
        Ok(())
    }

    /// Reads the values that snapshot format 8 added.
    fn read_second_part(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        let middles = input.take::<Vec<BandMiddle>>()?;
        consistent(
            middles.len() == self.instruments.len() as usize,
            "a wrong number of price bands",
        )?;
        for (row, middle) in self.instruments.rows_mut().iter_mut().zip(middles) {
            row.trading.band_middle = middle;
            consistent(row.trading.is_sound(), "a price band out of range")?;
        }
        let disabled = input.take::<Vec<bool>>()?;
        consistent(
            disabled.len() == self.ports.len() as usize,
            "a wrong number of order entry switches",
        )?;
        for (row, disabled) in self.ports.rows_mut().iter_mut().zip(disabled) {
            row.switch_entry(!disabled);
        }
        self.read_client_order_ids(input)
    }

    /// Checks the terms of an open order from a snapshot, and adds the amount that it holds to
    /// `held`, which is indexed by balance.
    ///
    /// # Errors
    /// Why the order contradicts the rest of the snapshot.
    pub(crate) fn check_open_order(
        &self,
        order: &OpenOrder,
        price: Price,
        open: Quantity,
        held: &mut [i64],
    ) -> Result<(), SnapshotError> {
        let instrument = self.instruments.get(order.instrument.0.into());
        let instrument = instrument.expect("its book has an instrument");
        let port = self.ports.get(order.port.0).filter(|port| port.kind == PortKind::OrderEntry);
        let firm = port.map(|port| port.firm);
        consistent(firm == Some(order.firm), "an order of an unknown port or firm")?;
        consistent(!order.user_ref_num.is_none(), "an order without a number")?;
        let worth = order.worth();
        let at_limit = instrument.trading.worth(price);
        let counted = if order.side.is_buy() { worth == at_limit } else { worth >= at_limit };
        consistent(counted && worth <= Price::MAX, "an order counted at a wrong price")?;
        let value = notional(worth, open, instrument.scale);
        let has_payee = self.fees.account() != 0 || order.fee.is_free();
        let sound =
            order.fee.is_sound() && has_payee && order.executed.0.checked_add(open.0).is_some();
        consistent(sound, "an order out of range")?;
        let (balance, amount) = if order.side.is_buy() {
            let with_fee = value.and_then(|value| value.checked_add(order.fee.hold(value)));
            (order.cash, with_fee)
        } else {
            (order.shares, value.map(|_| open.0.into()))
        };
        let held = &mut held[balance.index()];
        let sum = amount.and_then(|amount| held.checked_add(amount));
        *held = sum.ok_or(SnapshotError::Contradiction("an order value out of range"))?;
        Ok(())
    }

    /// Prefetches what [`OrderManager::check_open_order`] will access for an order with these
    /// balances.
    pub(crate) fn prefetch_check(&self, cash: BalanceId, shares: BalanceId, held: &[i64]) {
        for balance in [cash, shares] {
            self.wallet.prefetch_balance(balance);
            prefetch_in(held, balance.index());
        }
    }

    /// Adds an open order from a snapshot, which was checked, as the port's most recent one.
    /// `newest` has the highest number of each port's orders so far in the first channel.
    ///
    /// # Errors
    /// If the port has an open order with the same number.
    pub(crate) fn reopen_order(
        &mut self,
        handle: OrderHandle,
        order: OpenOrder,
        newest: &mut [UserRefNum],
    ) -> Result<(), SnapshotError> {
        let OpenOrder { port, user_ref_idx: channel, user_ref_num: number, .. } = order;
        let newest = &mut newest[port.0 as usize];
        // A port's numbers increase, so hardly any order has to be looked up.
        let is_new =
            channel == 0 && number > *newest || self.orders.find(port, channel, number).is_none();
        consistent(is_new, "two orders with one number")?;
        if channel == 0 {
            *newest = number.max(*newest);
        }
        self.open_order(handle, order, self.wallet.get(order.cash).account);
        Ok(())
    }

    /// Prefetches what [`OrderManager::reopen_order`] will access for this order.
    pub(crate) fn prefetch_reopening(&self, handle: OrderHandle, order: &OpenOrder) {
        self.orders.prefetch(handle);
        self.orders.prefetch_number(order.port, order.user_ref_idx, order.user_ref_num);
        self.ports.prefetch(order.port.0);
        self.wallet.prefetch_balance(order.cash);
    }

    /// The account that owns an order, if the order's balances are cash and shares of one account
    /// in the currency and the shares of `instrument`.
    pub(crate) fn owner(&self, order: &OpenOrder, instrument: &Instrument) -> Option<&Account> {
        let balances = self.wallet.balances();
        let get = |id: BalanceId| balances.get(id.checked_index()?);
        let cash = get(order.cash)?;
        let shares = get(order.shares)?;
        let fits = cash.asset == Asset::Cash(instrument.currency)
            && shares.asset == Asset::Shares(instrument.id)
            && cash.account == shares.account;
        fits.then(|| self.accounts.get(cash.account)).flatten()
    }

    /// Checks the whole state after all orders were added. `held` has the amounts that they hold of
    /// each balance.
    pub(crate) fn check_orders(&self, held: &[i64]) -> Result<(), SnapshotError> {
        consistent(self.wallet.holds(held), "held amounts that differ from what open orders need")?;
        let full = self.firms.rows().iter().any(|firm| firm.open_orders > firm.open_orders_max);
        consistent(!full, "more open orders of a firm than its limit")
    }

    fn check_currency(&self, row: Currency) -> Result<(), SnapshotError> {
        let Currency { id, code, cash_decimals } = row;
        consistent(is_next(&self.currencies, id.0.into()), "currencies out of order")?;
        let sound = is_name(&code.0) && cash_decimals <= CASH_DECIMALS_MAX;
        consistent(sound, "an invalid currency")
    }

    fn check_firm(&self, row: &Firm) -> Result<(), SnapshotError> {
        let &Firm { id, code, open_orders_max, rates, .. } = row;
        consistent(is_next(&self.firms, id.0.into()), "firms out of order")?;
        let sound = is_name(&code.0)
            && rates.is_none_or(Rates::are_sound)
            && (!row.is_stopped() || self.rules.suspensions_have_causes());
        consistent(sound, "an invalid firm")?;
        consistent(
            open_orders_max <= self.orders_left(),
            "firms' limits of open orders that exceed the venue's",
        )
    }

    fn add_account(&mut self, row: Account) -> Result<(), SnapshotError> {
        let &Account { id, firm, group_id, status, .. } = &row;
        let exists = self.firms.get(firm.0.into()).is_some();
        consistent(!id.is_none() && exists, "an invalid account")?;
        let is_new = group_id == 0 || self.account_of_group(firm, group_id).is_none();
        consistent(is_new, "two accounts of one group")?;
        add(&mut self.accounts, u64::from(id.0), row)?;
        self.begin_status(self.accounts.len(), status);
        self.recent.add_account();
        if group_id != 0 {
            self.groups.insert(group_key(firm, group_id), self.accounts.len(), |_| false);
        }
        Ok(())
    }

    fn check_instrument(&self, row: &Instrument) -> Result<(), SnapshotError> {
        let &Instrument { id, symbol, currency, scale, lot_size, tick_size, .. } = row;
        let &Instrument { reference_price, price_decimals, trading, rates, .. } = row;
        consistent(is_next(&self.instruments, id.0.into()), "instruments out of order")?;
        let cash_decimals = self.currencies.get(currency.0.into()).map(|row| row.cash_decimals);
        let finer = cash_decimals.and_then(|decimals| decimals.checked_sub(price_decimals));
        let sound = is_name(&symbol.0)
            && finer.is_some_and(|finer| scale == 10_i64.pow(finer.into()))
            && (1..=Quantity::MAX.0).contains(&lot_size)
            && (1..=Price::MAX.0).contains(&tick_size)
            && reference_price <= Price::MAX
            && trading.is_sound()
            && rates.is_none_or(Rates::are_sound);
        consistent(sound, "an invalid instrument")
    }

    fn check_port(&self, row: &Port) -> Result<(), SnapshotError> {
        let &Port { id, name, kind, firm, .. } = row;
        consistent(is_next(&self.ports, id.0), "ports out of order")?;
        let has_firm = self.firms.get(firm.0.into()).is_some()
            || kind == PortKind::Admin && firm == FirmId::NONE;
        let sound = is_name(&name.0) && name == name.upper() && has_firm;
        consistent(sound, "an invalid port")
    }

    /// Checks that every session began with a command before `next`, and that brokers enter orders
    /// only while a day is open, which `day` says.
    pub(crate) fn check_sessions(&self, next: u64, day: bool) -> Result<(), SnapshotError> {
        let sound = self.ports.rows().iter().all(|port| {
            !port.is_up()
                || port.epoch < Epoch(next)
                    && (day
                        || !port.is_of_the_day()
                        || port.entry_disabled && self.rules.has_conditions())
        });
        consistent(sound, "a session that cannot be up")
    }

    fn read_fees(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        let fees: Fees = input.take()?;
        let account = fees.account();
        let opened = account == 0
            || (1..=self.currencies.len()).all(|id| {
                let cash = Asset::Cash(CurrencyId(u16::try_from(id).expect("capacities are u16")));
                self.wallet.find(account, cash).is_some()
            });
        consistent(opened && fees.is_sound(), "an invalid fee account or rate")?;
        let has_own_rates = self.firms.rows().iter().any(|firm| firm.rates.is_some())
            || self.instruments.rows().iter().any(|instrument| instrument.rates.is_some());
        consistent(account != 0 || !has_own_rates, "fees without an account")?;
        self.fees = fees;
        self.open_fee_balances();
        Ok(())
    }
}

/// Whether a row's number is the next of the table.
fn is_next<T>(table: &Table<T>, id: u32) -> bool {
    id == table.len() + 1
}

fn add<T>(table: &mut Table<T>, key: u64, row: T) -> Result<(), SnapshotError> {
    let added = table.add(key, row);
    added.map(drop).map_err(|_| SnapshotError::Contradiction("a duplicate name, or a full table"))
}
