//! Checks that the engine allocates all its memory when it is created: later commands, on any
//! channel and up to its limits, allocate nothing.

use std::convert::Infallible;

use rialto::engine::{Capacity, CommandFrames, Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::sys::alloc_count::counted;
use rialto::types::command::{
    AccountOpen, AccountUpdate, ActivateVersion, BustTrade, CommandHeader, DayEnd, DayStart,
    FirmDefine, Identity, InstrumentDefine, NewOrder, PortDefine, PortDown, PortUp, RiskLimit,
    SetPhase, Tick, TradeCorrection,
};
use rialto::types::event::{Event, Executed};
use rialto::types::{
    AccountId, AccountStatus, BustReason, ClOrdId, ClientOrderId, Conditions, CurrencyCode, Date,
    DisconnectPolicy, DownReason, Epoch, FirmCode, FrameHeader, FrameSink, Line, MatchNumber,
    Nanos, Phase, PortId, Price, Quantity, Record, RiskKey, RiskScope, SessionId, Side, Symbol,
    TimeInForce, TradeSide, TradeTerms, UserRefNum, split_record,
};
use rialto_harness::commands::At;
use zerocopy::FromZeros;

const CAPACITY: Capacity = Capacity {
    orders: 2_048,
    balances: 604,
    currencies: 1,
    firms: 1,
    ports: 2,
    accounts: 4,
    instruments: 150,
};
const ORDER_ENTRY: PortId = PortId(1);
const OPENING: Nanos = Nanos::from_secs(1_772_461_800);

/// A command of no session, with these fields and zero in all others.
macro_rules! internal {
    ($type:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let header = CommandHeader::internal::<$type>(OPENING);
        $type { header, $($field $(: $value)?,)* ..$type::new_zeroed() }
    }};
}

#[test]
fn nothing_is_allocated_after_the_market_is_defined() {
    let mut venue = Venue::open();
    let epoch = venue.log_in();
    for reference in 1..=600_u32 {
        venue.transfer(reference.into(), 1 + reference % 4);
    }
    for round in 0..8_u32 {
        for channel in 0..=255 {
            let instrument = (u32::from(channel) + 37 * round) % 150;
            venue.give(&order(epoch, channel, round + 1, 1 + u32::from(channel) % 4, instrument));
        }
    }
    assert_eq!(venue.engine.books().order_count(), 2_048);
    // An account loses its orders, then the session is lost, then the day ends and the next one
    // starts.
    venue.give(&internal!(AccountUpdate {
        account: AccountId(1),
        status: AccountStatus::Suspended.byte(),
        short_allowed: 1,
    }));
    venue.give(&PortDown {
        header: CommandHeader::new::<PortDown>(ORDER_ENTRY, epoch, OPENING),
        reason: DownReason::Lost.byte(),
        ..PortDown::new_zeroed()
    });
    venue.now = venue.now.after(Nanos::SECOND);
    venue.give(&internal!(Tick {}));
    assert_eq!(venue.engine.books().order_count(), 0);
    venue.next_day(20_260_303);
    assert!(venue.engine.day().is_some());
    assert_eq!(venue.allocations, 0);
}

#[test]
fn busts_and_corrections_allocate_nothing() {
    let mut venue = Venue::open();
    let epoch = venue.log_in();
    venue.transfer(1, 2);
    for number in [1, 3, 5] {
        venue.give(&order(epoch, 0, number, 1, 0));
        let buy = order(epoch, 0, number, 2, 0);
        let number = UserRefNum(number + 1);
        venue.give(&NewOrder { side: Side::Buy.byte(), user_ref_num: number, ..buy });
        let terms = venue.heard.terms(20_260_302);
        let price = Price(terms.price.0 + 1);
        let reason = BustReason::Consent.byte();
        let correction = internal!(TradeCorrection { terms, price, reason });
        venue.give(&correction);
        let terms = venue.heard.corrected.unwrap();
        venue.give(&internal!(BustTrade { terms, reason }));
        assert_eq!(venue.heard.busted, Some(terms));
    }
    assert_eq!(venue.allocations, 0);
}

#[test]
fn stop_orders_that_last_allocate_nothing_while_they_wait_enter_and_trade() {
    let mut venue = Venue::open();
    venue.give(&internal!(ActivateVersion { version: rialto::engine::VERSION_MAX }));
    let epoch = venue.log_in();
    (1..=100).for_each(|reference| venue.transfer(reference, 2));
    let sale = |number| order(epoch, 0, number, 1, 0);
    let purchase = |number| NewOrder { side: Side::Buy.byte(), ..order(epoch, 0, number, 2, 0) };
    let conditions =
        Conditions { stop: sale(1).price, last_date: Conditions::NO_DATE, ..Conditions::NONE };
    for number in 1..=2_000 {
        let stop = NewOrder {
            time_in_force: Conditions::GOOD_TILL_CANCELED,
            quantity: Quantity(2),
            price: conditions.stop,
            ..sale(number)
        };
        let mut lines = Identity::added_to(stop.lines(), ClientOrderId::NONE);
        lines[2] = Identity::line(ClientOrderId::NONE, conditions);
        venue.give_lines(&lines);
    }
    assert_eq!(venue.engine.books().order_count(), 2_000);
    venue.give(&NewOrder { price: conditions.stop, ..sale(2_001) });
    for number in 2_002..=2_102 {
        venue.give(&NewOrder { price: conditions.stop, ..purchase(number) });
    }
    assert_eq!((venue.engine.books().order_count(), venue.allocations), (1_950, 0));
}

#[test]
fn risk_limits_and_auctions_allocate_nothing() {
    let mut venue = Venue::open();
    let epoch = venue.log_in();
    for key in (0..=u8::MAX).filter_map(RiskKey::from_byte) {
        venue.limit(key);
    }
    venue.allocations = 0;
    let mut orders = (1..=8_u32).flat_map(|number| {
        (0..=255).map(move |channel| (number, channel, u32::from(channel) + 37 * number))
    });
    for (number, channel, instrument) in orders.by_ref().take(1_024) {
        let account = 1 + u32::from(channel) % 4;
        venue.give(&order(epoch, channel, number, account, instrument % 150));
    }
    venue.phase(Phase::PreOpen);
    for (number, channel, _) in orders.by_ref().take(1_000) {
        venue.give(&order(epoch, channel, number, 1 + u32::from(channel) % 4, 0));
    }
    assert_eq!(venue.engine.books().order_count(), 2_024);
    venue.transfer(1, 1);
    let (number, channel, _) = orders.next().unwrap();
    let buy = NewOrder { price: Price(10_000), ..order(epoch, channel, number, 1, 0) };
    venue.give(&NewOrder { side: Side::Buy.byte(), quantity: Quantity(5), ..buy });
    venue.phase(Phase::Continuous);
    assert_eq!(venue.engine.books().order_count(), 2_019);
    assert_eq!(venue.allocations, 0);
}

#[test]
fn client_order_ids_and_their_removal_at_the_start_of_a_day_allocate_nothing() {
    let mut venue = Venue::open();
    venue.give(&internal!(ActivateVersion { version: 2 }));
    for (date, orders) in [(20_260_303, 10), (20_260_304, 10_000), (20_260_305, 1)] {
        venue.next_day(date);
        let epoch = venue.log_in();
        for number in 1..=orders {
            let order = NewOrder {
                time_in_force: TimeInForce::ImmediateOrCancel.byte(),
                ..order(epoch, 0, number, 1, 0)
            };
            let id = ClientOrderId::new(&format!("order-{number}")).unwrap();
            venue.give_lines(&Identity::added_to(order.lines(), id));
        }
    }
    assert_eq!(venue.heard.identified, 10_011);
    assert_eq!(venue.allocations, 0);
}

/// An engine whose allocations are counted from its first day on.
struct Venue {
    engine: Engine,
    commands: CommandFrames,
    now: Nanos,
    allocations: u64,
    heard: Heard,
}

/// The last events about trades; others are ignored.
#[derive(Default)]
struct Heard {
    fills: [Option<Executed>; 2],
    corrected: Option<TradeTerms>,
    busted: Option<TradeTerms>,
    /// The number of orders with a client order id.
    identified: u32,
}

impl FrameSink for Heard {
    type Error = Infallible;

    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), Infallible> {
        let mut rest = payload;
        for sequence in header.first_sequence.. {
            let Ok((record, behind)) = split_record(rest) else { break };
            rest = behind;
            match Event::parse(record) {
                Ok(Event::Executed(fill)) => self.fills = [self.fills[1], Some(*fill)],
                Ok(Event::TradeCorrected(e)) => {
                    self.corrected =
                        Some(TradeTerms { print_number: MatchNumber(sequence), ..e.terms });
                }
                Ok(Event::TradeBusted(e)) => self.busted = Some(e.terms),
                Ok(Event::OrderIdentified(_)) => self.identified += 1,
                _ => {}
            }
        }
        Ok(())
    }
}

impl Heard {
    /// The terms of the last trade, in which the sell order was resting.
    fn terms(&self, date: u32) -> TradeTerms {
        let [sold, bought] = self.fills.map(Option::unwrap);
        let side = |fill: &Executed| TradeSide {
            order: fill.order,
            fee: fill.fee,
            port: fill.header.port,
            account: fill.account,
            user_ref_num: fill.user_ref_num,
            cl_ord_id: ClOrdId::BLANK,
            user_ref_idx: fill.user_ref_idx,
            side: fill.side,
            liquidity: fill.liquidity,
            in_feed: u8::from(fill.header.feed_sequence != 0),
            reserved: [0; 2],
        };
        TradeTerms {
            match_number: sold.match_number,
            print_number: sold.match_number,
            price: sold.price,
            symbol: symbol(0),
            quantity: sold.quantity,
            date,
            buyer: side(&bought),
            seller: side(&sold),
        }
    }
}

impl Venue {
    fn open() -> Self {
        let limits = CAPACITY.limits(MEMORY_SEGMENT_BYTES);
        let mut venue = Self {
            engine: Engine::new(&limits, IndexSeed::new([3; IndexSeed::BYTES])),
            commands: CommandFrames::new(),
            now: OPENING,
            allocations: 0,
            heard: Heard::default(),
        };
        let at = At(OPENING);
        venue.give(&limits);
        venue.give(&at.currency("USD", 4));
        venue.give(&FirmDefine { open_orders_max: 2_048, ..at.firm("ALFA") });
        for name in ["ALFA01", "ALFA02"] {
            let disconnect = DisconnectPolicy::Cancel.byte();
            venue.give(&PortDefine { disconnect, ..at.port(name, "ALFA", 0) });
        }
        for account in 1..=4 {
            venue.give(&AccountOpen { short_allowed: 1, ..at.account(account, "ALFA") });
        }
        for number in 0..150 {
            let instrument = at.instrument(&symbol(number).text(), "USD", 1);
            venue.give(&InstrumentDefine { short_allowed: 1, ..instrument });
        }
        venue.give(&day(20_260_302));
        venue.allocations = 0;
        venue
    }

    /// Applies a command and returns its sequence.
    fn give<C: Record>(&mut self, command: &C) -> u64 {
        self.give_lines(command.lines())
    }

    fn give_lines(&mut self, command: &[Line]) -> u64 {
        let sequence = self.commands.push_lines(command);
        let (header, payload) = self.commands.seal(self.now);
        let Self { engine, heard, .. } = self;
        let (applied, allocations) = counted(|| engine.apply(&header, &payload, heard));
        applied.unwrap();
        self.allocations += allocations;
        sequence
    }

    fn log_in(&mut self) -> Epoch {
        let header = CommandHeader::new::<PortUp>(ORDER_ENTRY, Epoch::NONE, OPENING);
        Epoch(self.give(&PortUp { header, ..PortUp::new_zeroed() }))
    }

    fn next_day(&mut self, date: u32) {
        self.give(&internal!(DayEnd {}));
        self.give(&day(date));
    }

    /// Sets a limit for the venue and for its firm, so high that it refuses nothing.
    fn limit(&mut self, key: RiskKey) {
        let is_amount =
            matches!(key, RiskKey::OrderNotional | RiskKey::GrossExposure | RiskKey::NetExposure);
        let currency = if is_amount { "USD" } else { "" };
        let value = match key {
            // This limit has no scope for the whole venue.
            RiskKey::Restricted => return,
            RiskKey::NoMarketOrders => 1,
            RiskKey::Collar => 10_000,
            RiskKey::OrderQuantity => 1_000,
            RiskKey::GrossExposure | RiskKey::NetExposure => 1_000_000_000,
            _ => 1_000_000,
        };
        let venue = internal!(RiskLimit {
            scope: RiskScope::Venue.byte(),
            key: key.byte(),
            value,
            currency: CurrencyCode::new(currency).unwrap_or(CurrencyCode::BLANK),
        });
        self.give(&venue);
        let firm = FirmCode::new("ALFA").unwrap();
        self.give(&RiskLimit { scope: RiskScope::Firm.byte(), firm, ..venue });
    }

    fn phase(&mut self, phase: Phase) {
        self.give(&internal!(SetPhase { symbol: symbol(0), phase: phase.byte() }));
    }

    fn transfer(&mut self, reference: u64, account: u32) {
        self.give(&At(OPENING).transfer(reference, account, "USD", 1_000_000));
    }
}

fn symbol(instrument: u32) -> Symbol {
    Symbol::new(&format!("S{instrument:03}")).unwrap()
}

fn day(date: u32) -> DayStart {
    let session = SessionId::new(&format!("{:06}0001", date % 1_000_000)).unwrap();
    DayStart { date, session, ..At(OPENING).day(Date::of(OPENING)) }
}

/// A short sale at a price of its own, so that nothing trades and every level is used.
fn order(epoch: Epoch, channel: u8, number: u32, account: u32, instrument: u32) -> NewOrder {
    let terms = (1, &*symbol(instrument).text(), u64::from(channel) * 8 + u64::from(number));
    let order = At(OPENING).order((ORDER_ENTRY, epoch), number, Side::SellShort, terms);
    NewOrder { account: AccountId(account), user_ref_idx: channel, ..order }
}
