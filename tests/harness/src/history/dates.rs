//! The dates of the history. What every seed must have is scripted, mostly in the share CALM, which
//! the random orders leave alone.

use std::fs;

use rialto_engine::VERSION_MAX;
use rialto_event_store::{Control, ControlFile};
use rialto_protocol::types::command::{
    AccountOpen, AccountUpdate, Calendar, CommandHeader, CorporateAction, Fee, FeeRemove,
    InstrumentDefine, InstrumentName, InstrumentUpdate, IssueDefine, NewOrder, PortDown, PriceBand,
    Put, Replace, RiskLimit, SecretReplace, StateHash, TermStart, Tick, TickTableDefine,
};
use rialto_protocol::types::{
    AccountId, ActionKind, ActionTerms, ClientOrderId, Conditions, Date, FirmCode, Isin, Lei,
    ListingRules, Nanos, Phase, PortId, PortName, Price, RiskKey, Side, Symbol, TickStep,
    TickTable, pad_name,
};
use rialto_runtime::agent::real_time;
use zerocopy::FromZeros as _;

use super::days::{cancel, modify};
use super::exchange::OPERATOR;
use super::flow::{GTC, Share, change, trade};
use super::{
    ALFA, BETA, Exchange, SLOW, amend_some, day_end, day_of_busts, day_of_order_types, eventful_day,
};
use crate::{Rng, Venue, VenuePlan};

const CALM: Symbol = Symbol(*b"CALM    ");
const DATES: u64 = 5;
const DAY_S: u64 = 86_400;

/// Lives through five dates, from version 1 of the rules to the newest. The last session stays
/// open, after a lunch break. Calls `pause` before each session ends and before the next starts.
pub fn live(exchange: &mut Exchange, seed: u64, mut pause: impl FnMut(&mut Exchange)) {
    let shares = [("ACME", 250_000), ("DOTS", 70_000), ("GONE", 5_000)].to_vec();
    let mut life = Life { exchange, random: Rng::new(seed), shares, pause: &mut pause };
    life.earlier_versions();
    life.grow();
    life.date_with_a_break();
    life.date_before_actions();
    life.date_after_actions();
    life.date_with_a_break();
}

/// Starts a venue of one host on such a history, whose last session is still open. Its API trades
/// for the accounts 1 and 3.
pub fn venue(plan: VenuePlan, seed: u64) -> Venue {
    let mut venue = Venue::prepare(&plan.settings("api.port = 'ALFA01'\nnode.outage_s = 86400"));
    let config = venue.config(1);
    let start = real_time().since(Nanos::from_secs((DATES - 1) * DAY_S + 7_200));
    live(&mut Exchange::at(&config.logs().directory, start), seed, |_| ());
    // The files of a node that has founded its venue, and has stopped in order.
    fs::remove_dir_all(config.control().founding()).unwrap();
    let stopped = Control { term: 2, node: 1, clean: true, ..Control::default() };
    ControlFile::open(&config.control().directory.join("control")).unwrap().store(stopped).unwrap();
    venue.start_host(1);
    venue.await_ready(1);
    venue
}

struct Life<'a> {
    exchange: &'a mut Exchange,
    random: Rng,
    shares: Vec<Share>,
    pause: &'a mut dyn FnMut(&mut Exchange),
}

impl Life<'_> {
    fn earlier_versions(&mut self) {
        let days = [day_of_busts, day_of_order_types, |it: &mut Exchange| _ = eventful_day(it, 60)];
        for (version, day) in (2..).zip(days) {
            (self.pause)(self.exchange);
            day(self.exchange);
            self.end();
            self.exchange.activate(version);
        }
        self.exchange.activate(VERSION_MAX);
    }

    /// Defines what the first market lacks.
    fn grow(&mut self) {
        let (it, firm) = (&mut *self.exchange, FirmCode(*b"ALFA"));
        it.give(&AccountOpen { status: b'P', ..OPERATOR.account(3, "ALFA") });
        it.give(&internal!(AccountUpdate {
            account: AccountId(3),
            status: b'A',
            short_allowed: 1
        }));
        let steps =
            [(0, 1), (500_000, 100)].map(|(from, tick)| TickStep { from: Price(from), tick });
        it.give(&internal!(TickTableDefine { steps: TickTable::new(&steps).unwrap(), table: 1 }));
        let rules = ListingRules {
            tick_table: 1,
            daily_limit_bps: 3_000,
            follows_close: true,
            ..<_>::default()
        };
        for (symbol, price) in [("CALM", 100_000), ("GONE", 5_000)] {
            let share = OPERATOR.instrument(symbol, "USD", 1).with_rules(rules);
            it.give(&InstrumentDefine { short_allowed: 1, reference_price: Price(price), ..share });
            it.transfer(1, symbol, 1_000_000);
            it.transfer(2, symbol, 1_000_000);
        }
        for (account, currency) in [(3, "USD"), (3, "KRW"), (9, "USD"), (9, "KRW")] {
            it.transfer(account, currency, 1 << 50);
        }
        for (symbol, isin, issuer) in
            [("ACME", "XX0000000010", 9), ("BOLT", "", 2), ("GONE", "", 9)]
        {
            let (symbol, isin) = (Symbol::new(symbol).unwrap(), Isin::new(isin).unwrap());
            it.give(&internal!(IssueDefine { symbol, isin, account: AccountId(issuer) }));
        }
        it.give(&internal!(InstrumentName {
            symbol: CALM,
            name: pad_name("Calm Waters Incorporated").unwrap()
        }));
        it.give(&internal!(PriceBand { symbol: CALM, band_bps: 5_000 }));
        it.give(&internal!(Calendar {
            open: Nanos::SECOND,
            close: Nanos::from_secs(60),
            group: b'Z'
        }));
        it.give(&internal!(Fee { symbol: CALM, maker_rate: 100, taker_rate: 500, scope: b'S' }));
        it.give(&internal!(Fee { firm, taker_rate: 400, scope: b'F' }));
        it.give(&internal!(FeeRemove { firm, scope: b'F' }));
        it.give(&internal!(SecretReplace {
            port: PortName::new("BETA02").unwrap(),
            verifier: [7; 32]
        }));
        it.give(&Put::lei(firm, Lei::new("506700GE1G29325QX363").unwrap()));
        // The only command that is refused: there is no such account.
        it.transfer(77, "USD", 1);
        // The engine confirms a hash only of a state that it has sampled.
        let tick = internal!(Tick {});
        while it.engine.last_sample().is_none() {
            (0..64).for_each(|_| _ = it.push(&tick));
            it.seal();
        }
        let sample = it.engine.last_sample().unwrap();
        it.give(&internal!(StateHash { at_sequence: sample.at_sequence, hash: sample.hash }));
        it.next_date();
    }

    /// An order is partly filled and replaced in the morning, and reduced in the break. In the
    /// afternoon it trades again, and its trades of the morning are busted and corrected.
    fn date_with_a_break(&mut self) {
        self.start();
        self.auction(Phase::PreOpen, b'O', &[Phase::OpeningAuction, Phase::Continuous]);
        let first = self.enter(ALFA, Side::Buy, "500 CALM 100000", GTC);
        let busted = self.sell_to_it();
        let second = self.replace(first, 600);
        let corrected = self.sell_to_it();
        self.end();
        let it = &mut *self.exchange;
        it.give(&cancel(it, ALFA, second, 550));
        self.start();
        self.exchange.bust(busted);
        self.exchange.correct(corrected, 100_100);
        self.sell_to_it();
        self.trade(40);
        amend_some(self.exchange);
        // Good-till-time orders end, so that a venue that starts here changes nothing by itself.
        self.exchange.wait(5);
    }

    /// The clocks change, a leader fails, stop orders are triggered, and actions are announced.
    fn date_before_actions(&mut self) {
        self.night();
        self.exchange.set_zone("Etc/GMT-1", 3_600);
        self.start();
        let facts = self.exchange.facts();
        let mut open = facts.orders.values().filter(|it| it.symbol == "CALM" && it.leaves > 0);
        let carried = open.next().unwrap().user_ref_num;
        self.sell_to_it();
        self.replace(carried, 400);
        let stop = |price| Conditions { stop: Price(price), ..GTC };
        self.enter(BETA, Side::Sell, "5 CALM 101000", Conditions::NONE);
        self.enter(ALFA, Side::Buy, "20 CALM 99000", stop(101_000));
        self.enter(ALFA, Side::Buy, "2 CALM 2147483647", stop(101_000));
        self.enter(ALFA, Side::Sell, "30 CALM 2147483647", stop(90_000));
        self.limit(RiskKey::OrderQuantity, 1, 800);
        self.enter(ALFA, Side::Buy, "1 CALM 101000", Conditions::NONE);
        // A short sale is marked exempt before it trades.
        let (number, it) = (self.exchange.number(), &mut *self.exchange);
        it.give(&NewOrder {
            account: AccountId(3),
            ..it.order(ALFA, number, Side::SellShort, "9 CALM 100500")
        });
        it.give(&modify(it, (ALFA, number), Side::SellShortExempt, 8));
        self.enter(BETA, Side::Buy, "8 CALM 100500", Conditions::NONE);
        let expires = self.exchange.now.after(Nanos::SECOND);
        self.enter(ALFA, Side::Buy, "7 CALM 95000", Conditions { expires, ..Conditions::NONE });

        let it = &mut *self.exchange;
        it.give(&PortDown { header: it.header::<PortDown>(SLOW), reason: b'L', reserved: [0; 39] });
        it.give(&internal!(TermStart { term: 2, node: 1 }).with_reopening_ms(1_000));
        it.log_in();
        it.wait(60);
        self.auction(Phase::VolatilityAuction, b'H', &[Phase::Continuous]);
        self.reject_a_stop();
        let terms = |kind| ActionTerms::new(kind, 0);
        let dividend = ActionTerms { amount: 70, ..terms(ActionKind::Dividend) };
        self.announce("ACME", 1, dividend);
        self.announce(
            "ACME",
            1,
            ActionTerms { new_shares: 3, old_shares: 7, ..terms(ActionKind::Split) },
        );
        self.announce(
            "DOTS",
            1,
            ActionTerms { new_symbol: Symbol(*b"SPOT    "), ..terms(ActionKind::NewSymbol) },
        );
        self.announce("GONE", 2, terms(ActionKind::Delisting));
        self.announce("ACME", 30, dividend);
        let revoked = self.announce("GONE", 1, dividend);
        self.exchange.give(&CorporateAction { revokes: 1, ..revoked });
        // Its issuer cannot pay this one.
        self.announce("BOLT", 1, ActionTerms { amount: 7_000, ..dividend });
        // These lapse in the night: by the split, by a new tick, and for lack of room.
        for what in ["10 ACME 200000", "10 CALM 95001", "10 CALM 95000", "10 CALM 95000"] {
            self.enter(BETA, Side::Buy, what, GTC);
        }
        self.night();
    }

    /// The close triggers a stop order with a minimum quantity, which cannot join the reopening.
    fn reject_a_stop(&mut self) {
        let (number, it) = (self.exchange.number(), &mut *self.exchange);
        let order = it.order(ALFA, number, Side::Buy, "2 CALM 2147483647");
        let order = NewOrder {
            min_quantity: order.quantity,
            time_in_force: Conditions::GOOD_TILL_CANCELED,
            ..order
        };
        it.push_with(&order, ClientOrderId::NONE, Conditions { stop: Price(101_000), ..GTC });
        it.seal();
        it.set_phase("CALM", Phase::ClosingAuction);
        self.enter(BETA, Side::Sell, "1 CALM 101000", Conditions::NONE);
        self.enter(ALFA, Side::Buy, "1 CALM 101000", Conditions::NONE);
        for phase in [Phase::Closed, Phase::ReopeningAuction, Phase::Continuous] {
            self.exchange.set_phase("CALM", phase);
        }
    }

    /// The night's changes end some parked orders. In the next night a symbol changes its owner.
    fn date_after_actions(&mut self) {
        self.exchange.set_zone("", 0);
        let update = internal!(InstrumentUpdate {
            symbol: CALM,
            new_symbol: CALM,
            tick_size: 100,
            lot_size: 1,
            reference_price: Price(100_000)
        });
        self.exchange.give(&update);
        self.limit(RiskKey::OpenOrders, 2, 1);
        self.shares = [("ACME", 583_300), ("SPOT", 70_000), ("GONE", 5_000)].to_vec();
        self.start();
        self.limit(RiskKey::OpenOrders, 2, 0);
        self.enter(BETA, Side::Sell, "1000 CALM 100000", Conditions::NONE);
        self.trade(40);
        amend_some(self.exchange);
        self.night();
        self.exchange.split("SPOT", (2, 1));
        self.exchange.rename("ACME", "DOTS");
        self.shares = [("DOTS", 583_300), ("SPOT", 35_000)].to_vec();
    }

    fn trade(&mut self, count: u32) {
        trade(self.exchange, &mut self.random, &self.shares, count);
    }

    fn start(&mut self) {
        (self.pause)(self.exchange);
        self.exchange.start_day();
        self.trade(80);
    }

    /// Ends the session. Then brokers change parked orders, and cash is deposited.
    fn end(&mut self) {
        (self.pause)(self.exchange);
        self.exchange.give(&day_end());
        self.exchange.log_in();
        for _ in 0..6 {
            change(self.exchange, &mut self.random, self.shares[0].0);
        }
        self.exchange.transfer(1, "USD", 5);
    }

    fn night(&mut self) {
        self.auction(Phase::ClosingAuction, b'C', &[Phase::Closed]);
        self.end();
        self.exchange.next_date();
    }

    /// Collects orders for an auction of the first share, of which at least two trade.
    fn auction(&mut self, phase: Phase, cross_type: u8, then: &[Phase]) {
        let (symbol, price) = self.shares[0];
        self.exchange.set_phase(symbol, phase);
        self.trade(20);
        for (port, side) in [(ALFA, Side::Buy), (BETA, Side::Sell)] {
            let number = self.exchange.number();
            let order =
                self.exchange.order(port, number, side, &format!("50 {symbol} {}", price + 5));
            self.exchange.give(&NewOrder { cross_type, ..order });
        }
        for &phase in then {
            self.exchange.set_phase(symbol, phase);
        }
    }

    fn enter(&mut self, port: PortId, side: Side, what: &str, conditions: Conditions) -> u32 {
        let number = self.exchange.number();
        let mut order = self.exchange.order(port, number, side, what);
        if conditions.last_date != 0 {
            order.time_in_force = Conditions::GOOD_TILL_CANCELED;
        } else if conditions.expires != Nanos::ZERO {
            order = super::days::good_till(order, 9);
        }
        self.exchange.push_with(&order, ClientOrderId::NONE, conditions);
        self.exchange.seal();
        number
    }

    /// Gives ALFA's best bid in CALM another size. A smaller one keeps its place.
    fn replace(&mut self, old: u32, size: u32) -> u32 {
        let new = self.exchange.number();
        let replace =
            self.exchange.replace_of(ALFA, (old, new), (size, 100_000)).keeping_place(true);
        let replace = Replace { time_in_force: Conditions::GOOD_TILL_CANCELED, ..replace };
        self.exchange.push_with(&replace, ClientOrderId::NONE, GTC);
        self.exchange.seal();
        new
    }

    /// Fills a part of that bid, and returns the match number.
    fn sell_to_it(&mut self) -> u64 {
        self.enter(BETA, Side::Sell, "40 CALM 100000", Conditions::NONE);
        self.exchange.facts().fills.last().unwrap().trade
    }

    fn limit(&mut self, key: RiskKey, account: u32, value: u64) {
        let (account, key) = (AccountId(account), key.byte());
        self.exchange.give(&internal!(RiskLimit { account, key, value, scope: b'A' }));
    }

    fn announce(&mut self, symbol: &str, in_days: u64, terms: ActionTerms) -> CorporateAction {
        let date = Date::of(self.exchange.date.midnight().after(Nanos::from_secs(in_days * DAY_S)));
        let action = CorporateAction::new(
            Symbol::new(symbol).unwrap(),
            ActionTerms { date: date.number(), ..terms },
        );
        self.exchange.give(&action);
        action
    }
}
