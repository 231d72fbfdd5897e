//! The definitions of currencies, firms, ports, accounts and instruments, and the rules for new
//! definitions.
//!
//! Definitions are validated here once; other code relies on that.

use std::mem::offset_of;

use rialto_protocol::types::command::{
    AccountOpen, AccountUpdate, CurrencyDefine, FirmDefine, InstrumentDefine, PortDefine,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, CASH_DECIMALS_MAX, CurrencyCode, CurrencyId, Date, DayPrices,
    DisconnectPolicy, Epoch, FirmCode, FirmId, HaltCause, InstrumentId, LINE_BYTES, ListingRules,
    OrderHandle, OuchVersion, Phase, PortId, PortKind, Price, Quantity, Refusal, Rules,
    SelfMatchKey, SuspensionCauses, Symbol, TickTable,
};
use serde::{Deserialize, Serialize};

use super::admission::short_sales::ShortLimits;
use super::carried_numbers::CarriedNumbers;
use super::firm_activity::FirmActivity;
use super::instruments::actions::Actions;
use super::references::References;
use super::table::{is_name, name_key};
use super::wallet::Activity;
use super::{
    BUSTS_MAX, BalanceId, Busts, Capacity, ClientOrderIds, Controls, Fees, Guess, IdMap, IndexSeed,
    Limits, Listings, OpenOrders, Port, Rates, RecentMarks, RecentOrders, Stream, SymbolMessages,
    Table, Trading, UserRefNums, Wallet,
};

/// The state of the order manager: definitions, balances, open orders, limits and fees.
#[derive(Debug)]
pub struct OrderManager {
    /// By [`CurrencyId`].
    pub currencies: Table<Currency>,
    /// By [`FirmId`].
    pub firms: Table<Firm>,
    /// By [`PortId`].
    pub ports: Table<Port>,
    /// By the account's dense number.
    pub accounts: Table<Account>,
    /// By [`InstrumentId`].
    pub instruments: Table<Instrument>,
    /// Tick tables and long names.
    pub(crate) listings: Listings,
    /// All balances.
    pub wallet: Wallet,
    /// All open orders.
    pub orders: OpenOrders,
    /// The most recent orders of each account, for detecting duplicates.
    pub(super) recent: RecentOrders,
    /// The number of messages of each port in the current second, by instrument.
    pub(crate) symbol_messages: SymbolMessages,
    /// Each firm's shares and value of today, except for the part stored in the firms' rows.
    pub(crate) firm_activity: FirmActivity,
    /// The risk limits.
    pub(crate) limits: Limits,
    pub(crate) short_limits: ShortLimits,
    pub(super) actions: Actions,
    /// See [`AccountOpen::is_replay`].
    pub(super) replay_account: AccountId,
    /// The decimals of the feed's prices, once a leader has stated them.
    pub(super) feed_decimals: Option<u8>,
    /// The user reference numbers that today's carried orders have taken.
    pub(crate) carried_numbers: CarriedNumbers,
    /// The fees.
    pub(crate) fees: Fees,
    /// Accounts by firm and group id.
    pub(super) groups: IdMap,
    /// The references of transfers.
    pub(super) references: References,
    /// The client order ids that accounts have used today.
    pub(super) client_order_ids: ClientOrderIds,
    /// Today's busted or corrected trades.
    pub(crate) busts: Busts,
    /// The most resting orders in the whole venue.
    pub(super) orders_max: u32,
    /// The most ports, without the venue's own.
    pub(super) ports_max: u32,
    /// Predicted rows of the command that is applied now.
    pub(crate) guess: Guess,
    /// The active rules.
    pub(crate) rules: Rules,
    /// Disables the fast path, to test that no outcome depends on it.
    #[cfg(test)]
    pub(crate) checks_fully: bool,
}

/// A currency.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Currency {
    /// Its number.
    pub id: CurrencyId,
    /// Its code.
    pub code: CurrencyCode,
    /// Decimals of cash amounts.
    pub cash_decimals: u8,
}

/// A bit of `entry_disabled`: the firm disabled its own order entry, until the day ends.
pub(crate) const DISABLED_BY_FIRM: u8 = 1;
/// A bit of `entry_disabled`: the exchange refuses new orders of all firms.
pub(crate) const DISABLED_BY_VENUE: u8 = 2;
/// A bit of `entry_disabled`: the kill switch has stopped the firm.
pub(crate) const DISABLED_BY_STOP: u8 = 4;

/// A firm. The fields that every order uses are in the first cache line.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(64))]
pub struct Firm {
    /// The traded value in the first currency, counted for the firm's limits. It is stored here
    /// because most venues have only one currency.
    pub(super) today: Activity,
    /// The end of the firm's stream.
    pub(crate) stream: Stream,
    /// The number of open orders.
    pub open_orders: u32,
    /// The firm can certainly open this many more orders. 0 = the limits must be checked.
    pub(super) room: u32,
    /// The firm's fees, if they were set.
    pub rates: Option<Rates>,

    /// Its number.
    pub id: FirmId,
    /// Its code.
    pub code: FirmCode,
    /// Which of the firm's orders must not trade with each other.
    pub self_match_key: SelfMatchKey,
    /// Why new orders are refused, in bits: 1 = the firm disabled its entry, 2 = the exchange
    /// refuses all firms' orders, 4 = the kill switch has stopped the firm.
    pub entry_disabled: u8,
    /// The most open orders that the firm may have.
    pub open_orders_max: u32,
}

const _: () = assert!(offset_of!(Firm, id) == LINE_BYTES);

impl Firm {
    /// Computes `room` anew. Must be called when order entry is switched on or off, and when
    /// `room` is used up. Closed orders add to `room` only if it is not 0.
    pub(super) fn find_room(&mut self) {
        let left = self.open_orders_max.saturating_sub(self.open_orders);
        self.room = if self.entry_disabled == 0 { left } else { 0 };
    }

    /// Adds or removes a reason to refuse new orders.
    pub(crate) fn switch_entry(&mut self, reason: u8, enabled: bool) {
        let others = self.entry_disabled & !reason;
        self.entry_disabled = if enabled { others } else { others | reason };
        self.find_room();
    }

    /// Starts a day: the stream begins again, nothing is traded, and order entry is enabled.
    pub(super) fn start_day(&mut self) {
        self.stream = Stream::default();
        self.switch_entry(DISABLED_BY_FIRM, true);
    }
}

/// An account, in one cache line.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[repr(align(64))]
pub struct Account {
    /// The number under which participants and operators know the account.
    pub id: AccountId,
    /// The firm that the account belongs to.
    pub firm: FirmId,
    /// Whether the account may trade.
    pub status: AccountStatus,
    /// Whether the account may sell shares that it does not hold.
    pub short_allowed: bool,
    /// The account's group id, 0 = none.
    pub group_id: u16,
    /// The number of open orders.
    #[serde(skip)]
    pub open_orders: u32,
    /// The cash that its last order used. Balances get other numbers each day, so it may be another
    /// account's.
    #[serde(skip)]
    pub(crate) cash: BalanceId,
    /// The balance of shares that its last order used. It, too, may be another account's.
    #[serde(skip)]
    pub(super) shares: BalanceId,
    /// Short hashes of the account's recent orders.
    #[serde(skip)]
    pub(super) recent: RecentMarks,
    /// Why the account is suspended. `status` follows from this and the next field.
    #[serde(skip)]
    pub(super) causes: SuspensionCauses,
    /// Whether the status in its definition is `Pending`.
    #[serde(skip)]
    pub(super) is_pending: bool,
}

const _: () = assert!(size_of::<Account>() == 64);

/// An instrument. The fields that every order uses are in the first cache line.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(64))]
pub struct Instrument {
    /// The trading symbol.
    pub symbol: Symbol,
    /// 10^(cash decimals - price decimals): converts a price times a quantity to cash units.
    pub scale: i64,
    /// The instrument's fees for firms without their own, if they were set.
    pub rates: Option<Rates>,
    /// Shares per lot.
    pub lot_size: u32,
    /// How many new orders a port may send for this instrument in a second, `u32::MAX` = no limit.
    pub(super) symbol_messages_max: u32,
    /// The currency that the instrument settles in.
    pub currency: CurrencyId,
    /// Whether the instrument is retired: it is not traded, and not listed in the feed.
    pub retired: bool,
    /// The trading phase and prices.
    pub trading: Trading,

    /// The smallest price step. Every tick of a tick table is a multiple of it.
    pub tick_size: u64,
    /// The day's reference price and limits; all zero unless the listing rules have them.
    pub day: DayPrices,
    /// The listing rules.
    pub rules: ListingRules,
    /// The tick table that the listing rules name.
    pub(super) tick_table: TickTable,
    /// The instrument's number.
    pub id: InstrumentId,
    /// The name to display.
    pub display_symbol: [u8; 16],
    /// The reference price before the first trade.
    pub reference_price: Price,
    /// Decimals of a price.
    pub price_decimals: u8,
    /// ITCH market category.
    pub market_category: u8,
    /// ITCH issue classification.
    pub product: u8,
    /// Whether the instrument may be sold short.
    pub short_allowed: bool,
    /// The date of the last split, YYYYMMDD, 0 = none.
    pub(crate) last_split: u32,
    pub(crate) controls: Controls,
}

const _: () = assert!(offset_of!(Instrument, trading) + Trading::NEEDED_BYTES == LINE_BYTES);

impl Instrument {
    /// The reference price: the price of the last trade, or before the first trade that of the
    /// definition. 0 = none.
    #[must_use]
    pub const fn reference(&self) -> Price {
        self.trading.last_price
    }
}

impl OrderManager {
    /// An order manager without definitions, with room for `capacity`. `seed` keys the hashes of
    /// its indexes.
    ///
    /// # Panics
    /// If `capacity` exceeds [`Capacity::PORTS_MAX`] ports or [`Capacity::ORDERS_MAX`] orders.
    #[must_use]
    pub(crate) fn new(capacity: &Capacity, seed: IndexSeed) -> Self {
        assert!(capacity.ports <= Capacity::PORTS_MAX, "{} ports", capacity.ports);
        assert!(capacity.orders <= Capacity::ORDERS_MAX, "{} orders", capacity.orders);
        Self {
            currencies: Table::new(usize::from(capacity.currencies), seed),
            firms: Table::new(usize::from(capacity.firms), seed),
            ports: Table::new(capacity.all_ports() as usize, seed),
            accounts: Table::new(capacity.accounts as usize, seed),
            instruments: Table::new(usize::from(capacity.instruments), seed),
            listings: Listings::default(),
            wallet: Wallet::new(capacity, seed),
            orders: OpenOrders::new(capacity.orders, capacity.ports, seed),
            recent: RecentOrders::new(capacity.accounts),
            symbol_messages: SymbolMessages::new(capacity.all_ports(), capacity.instruments),
            firm_activity: FirmActivity::new(capacity),
            limits: Limits::new(capacity.balances, seed),
            short_limits: ShortLimits::default(),
            replay_account: AccountId::NONE,
            feed_decimals: None,
            carried_numbers: CarriedNumbers::default(),
            actions: Actions::new(),
            fees: Fees::default(),
            groups: IdMap::with_capacity(capacity.accounts as usize, seed),
            references: References::new(capacity.balances, seed),
            client_order_ids: ClientOrderIds::new(capacity, seed),
            busts: Busts::new(BUSTS_MAX, seed),
            orders_max: capacity.orders,
            ports_max: capacity.ports,
            guess: Guess::default(),
            rules: Rules::FIRST,
            #[cfg(test)]
            checks_fully: false,
        }
    }

    /// Defines a currency.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn define_currency(
        &mut self,
        define: &CurrencyDefine,
    ) -> Result<CurrencyId, Refusal> {
        let &CurrencyDefine { code, cash_decimals, .. } = define;
        require(is_name(&code.0) && cash_decimals <= CASH_DECIMALS_MAX)?;
        let id = CurrencyId(next(&self.currencies));
        if self.currency(code).is_none() && !self.has_room_for_fees(id) {
            return Err(Refusal::Capacity);
        }
        self.currencies.add(name_key(&code.0), Currency { id, code, cash_decimals })?;
        self.open_fee_balances();
        self.make_room_for_firms();
        Ok(id)
    }

    /// Defines a firm and reserves room for its open orders. [`Refusal::Capacity`] if the venue has
    /// not enough room left, so that no firm can fill the books at the expense of others.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn define_firm(&mut self, define: &FirmDefine) -> Result<FirmId, Refusal> {
        let &FirmDefine { code, self_match_key, open_orders_max, .. } = define;
        let self_match_key = SelfMatchKey::from_byte(self_match_key).ok_or(Refusal::Invalid)?;
        require(is_name(&code.0))?;
        let id = FirmId(next(&self.firms));
        let open_orders_max = match open_orders_max {
            0 => Capacity::open_orders_default(self.orders_max),
            most => most,
        };
        if self.firm(code).is_none() && open_orders_max > self.orders_left() {
            return Err(Refusal::Capacity);
        }
        let firm = Firm {
            today: Activity::default(),
            stream: Stream::default(),
            open_orders: 0,
            room: open_orders_max,
            rates: None,
            id,
            code,
            self_match_key,
            entry_disabled: 0,
            open_orders_max,
        };
        self.firms.add(name_key(&code.0), firm)?;
        Ok(id)
    }

    /// Resting orders that are not reserved for any firm.
    pub(super) fn orders_left(&self) -> u32 {
        let promised: u32 = self.firms.rows().iter().map(|firm| firm.open_orders_max).sum();
        self.orders_max - promised
    }

    /// Defines a port. Its default account may be opened later. Only an administrative port may
    /// have no firm.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn define_port(&mut self, define: &PortDefine) -> Result<PortId, Refusal> {
        let name = define.name.upper();
        let kind = PortKind::from_byte(define.kind).ok_or(Refusal::Invalid)?;
        let disconnect = DisconnectPolicy::from_byte(define.disconnect).ok_or(Refusal::Invalid)?;
        let ouch_version = OuchVersion::from_byte(define.ouch_version).ok_or(Refusal::Invalid)?;
        require(is_name(&name.0) && define.account_by_group <= 1)?;
        require(kind == PortKind::OrderEntry || ouch_version == OuchVersion::V50)?;
        let firmless = define.firm == FirmCode::BLANK || define.firm.0 == [0; FirmCode::SIZE];
        let firm = if kind == PortKind::Admin && firmless {
            FirmId::NONE
        } else {
            self.firm(define.firm).ok_or(Refusal::Unknown)?
        };
        self.check_room_for_port(name)?;
        let id = PortId(self.ports.len() + 1);
        let port = Port {
            id,
            name,
            kind,
            disconnect,
            ouch_version,
            firm,
            firm_code: define.firm,
            verifier: define.verifier,
            grace_ms: define.grace_ms,
            login_keeps_orders: false,
            extra_grace_s: 0,
            default_account: define.default_account,
            account_by_group: define.account_by_group == 1,
            entry_disabled: false,
            message_rate_max: define.message_rate_max,
            open_orders_max: define.open_orders_max,
            epoch: Epoch::NONE,
            last_request: 0,
            user_refs: UserRefNums::new(),
            open_orders: 0,
            oldest: OrderHandle::NONE,
            youngest: OrderHandle::NONE,
            stream: Stream::default(),
            room: 0,
            messages_max: u32::MAX,
            symbol_messages_max: u32::MAX,
            rate_second: 0,
            messages: 0,
            symbols_counted: 0,
            other_messages: 0,
        };
        self.ports.add(name_key(&name.0), port)?;
        self.symbol_messages.add_port();
        self.resolve_rates(id);
        Ok(id)
    }

    /// Opens an account and returns its dense number.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn open_account(&mut self, open: &AccountOpen) -> Result<u32, Refusal> {
        let &AccountOpen { account: id, group_id, .. } = open;
        let status = AccountStatus::from_byte(open.status).ok_or(Refusal::Invalid)?;
        require(!id.is_none() && open.short_allowed <= 1)?;
        let firm = self.firm(open.firm).ok_or(Refusal::Unknown)?;
        if group_id != 0 && self.account_of_group(firm, group_id).is_some() {
            return Err(Refusal::Exists);
        }
        let short_allowed = open.short_allowed == 1;
        let row = Account {
            id,
            firm,
            status,
            short_allowed,
            group_id,
            open_orders: 0,
            cash: BalanceId::default(),
            shares: BalanceId::default(),
            recent: RecentMarks::default(),
            causes: SuspensionCauses::NONE,
            is_pending: false,
        };
        let account = self.accounts.add(u64::from(id.0), row)?;
        if open.is_replay() && self.rules.replay_marks_its_account() {
            self.replay_account = id;
        }
        self.begin_status(account, status);
        self.recent.add_account();
        if group_id != 0 {
            self.groups.insert(group_key(firm, group_id), account, |_| false);
        }
        Ok(account)
    }

    /// Changes an account's definition and returns its dense number. The engine cancels the open
    /// orders of an account that may not trade any more.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn update_account(&mut self, update: &AccountUpdate) -> Result<u32, Refusal> {
        let status = AccountStatus::from_byte(update.status).ok_or(Refusal::Invalid)?;
        require(update.short_allowed <= 1)?;
        let account = self.account(update.account).ok_or(Refusal::Unknown)?;
        let row = self.accounts.get_mut(account).expect("found above");
        row.define_status(status);
        row.short_allowed = update.short_allowed == 1;
        Ok(account)
    }

    /// Defines an instrument.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn define_instrument(
        &mut self,
        define: &InstrumentDefine,
    ) -> Result<InstrumentId, Refusal> {
        let &InstrumentDefine { symbol, lot_size, tick_size, reference_price, .. } = define;
        require(is_name(&symbol.0) && define.short_allowed <= 1)?;
        require((1..=Quantity::MAX.0).contains(&lot_size))?;
        require((1..=Price::MAX.0).contains(&tick_size) && reference_price <= Price::MAX)?;
        let currency = self.currency(define.currency).ok_or(Refusal::Unknown)?;
        let cash_decimals = self.currencies.get(currency.0.into()).expect("found").cash_decimals;
        let finer = cash_decimals.checked_sub(define.price_decimals).ok_or(Refusal::Invalid)?;
        let last_split = if self.rules.definitions_change() { define.last_split() } else { 0 };
        require(last_split == 0 || Date::from_number(last_split).is_some())?;
        let cuts_limit_width = self.check_cut(define.cuts_limit_width())?;
        // Every instrument has the halts of the whole market.
        let mut halts = self.instruments.get(1).map_or_default(|first| first.controls.halts);
        halts[HaltCause::Instrument as usize] = None;
        let (rules, tick_table) = self.check_rules(define.rules(), tick_size)?;
        let id = InstrumentId(next(&self.instruments));
        let mut row = Instrument {
            id,
            symbol,
            display_symbol: define.display_symbol,
            currency,
            scale: 10_i64.pow(finer.into()),
            lot_size,
            tick_size,
            reference_price,
            price_decimals: define.price_decimals,
            market_category: define.market_category,
            product: define.product,
            short_allowed: define.short_allowed == 1,
            trading: Trading::new(reference_price),
            day: DayPrices::default(),
            rules,
            tick_table,
            rates: None,
            symbol_messages_max: u32::MAX,
            retired: false,
            last_split,
            controls: Controls {
                halts,
                cuts_limit_width,
                is_new_listing: self.rules.auctions_bound_market_orders(),
                ..Controls::new(reference_price)
            },
        };
        row.start_day(Phase::Continuous, self.rules);
        row.bound_by_feed(self.feed_decimals);
        self.instruments.add(name_key(&symbol.0), row)?;
        self.make_room_for_firms();
        Ok(id)
    }

    /// The currency with this code.
    #[must_use]
    pub fn currency(&self, code: CurrencyCode) -> Option<CurrencyId> {
        self.currencies.find(name_key(&code.0)).map(|id| CurrencyId(short(id)))
    }

    /// The firm with this code.
    #[must_use]
    pub fn firm(&self, code: FirmCode) -> Option<FirmId> {
        self.firms.find(name_key(&code.0)).map(|id| FirmId(short(id)))
    }

    pub(super) fn find_instrument(&self, symbol: Symbol) -> Option<InstrumentId> {
        self.instruments.find(name_key(&symbol.0)).map(|id| InstrumentId(short(id)))
    }

    /// The probable instrument with this symbol, not verified; none if the index has no entry.
    pub(crate) fn likely_instrument(&self, symbol: Symbol) -> InstrumentId {
        InstrumentId(short(self.instruments.likely(name_key(&symbol.0))))
    }

    /// The dense number of the account with this group id of a firm.
    pub(super) fn account_of_group(&self, firm: FirmId, group_id: u16) -> Option<u32> {
        self.groups.get(group_key(firm, group_id), |id| {
            let account = self.accounts.get(id).expect("the map holds rows");
            (account.firm, account.group_id) == (firm, group_id)
        })
    }

    /// The port, if `epoch` is that of its current session.
    #[must_use]
    pub fn session(&self, port: PortId, epoch: Epoch) -> Option<&Port> {
        self.ports.get(port.0).filter(|port| port.is_up() && port.epoch == epoch)
    }
}

/// The index key of a firm's group.
pub(super) fn group_key(firm: FirmId, group_id: u16) -> u64 {
    u64::from(firm.0) << 16 | u64::from(group_id)
}

fn require(rule: bool) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(Refusal::Invalid) }
}

/// The number of the next row. It may wrap when the table is full, but then the row is refused.
fn next<T>(table: &Table<T>) -> u16 {
    short(table.len()).wrapping_add(1)
}

fn short(id: u32) -> u16 {
    u16::try_from(id).expect("the table's capacity is a u16")
}
