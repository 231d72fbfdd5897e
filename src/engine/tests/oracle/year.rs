//! A random year with holidays, clock changes, lunch breaks, outages and corporate actions.

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use rialto_protocol::types::{Date, Nanos};

use super::super::invariants;
use super::super::naive::{Action, LISTINGS, LOGINS, Limit, MARKET, Naive, Rates, TRADED};
use super::super::world::{OPENING, SEED, World};
use super::flow::{one_lot, price_of};
use super::step::answer;
use super::wishes::Customers;
use super::{Step, line, steps};
use crate::tests::notation::conditions::after_start;
use crate::tests::notation::render::decimal;
use crate::tests::notation::script;
use crate::{Engine, FrameList};

/// Minutes since midnight.
const SESSIONS: [(u64, u64); 2] = [(540, 720), (780, 962)];
const SCHEDULE: [(u64, &str); 4] =
    [(560, "opening"), (570, "continuous"), (930, "closing"), (960, "closed")];

/// The most steps of an ordinary session.
const STEPS: usize = 40;

struct Year {
    world: World,
    naive: Naive,
    customers: Customers,
    /// The daily limits of the listing rules leave no room for that.
    can_fall: bool,
    /// The most steps of every twentieth date's sessions.
    busy_steps: usize,
    random: TestRunner,
    /// The session's lines, each with its events.
    scenario: Vec<String>,
    /// Parts of events that every year must have, and this one still lacks.
    missing: Vec<&'static str>,
    number: u32,
    date: u32,
    /// The commands and events of earlier dates, in which no bust looks for its trade.
    logs: [FrameList; 2],
}

/// The commands and the events of a year in which the oracle agrees with every event.
pub(in super::super) fn logs(seed: u64, has_listing_rules: bool) -> [FrameList; 2] {
    Year::new(seed, has_listing_rules).live()
}

fn minutes(count: u64) -> Nanos {
    Nanos::from_secs(60 * count)
}

impl Year {
    fn new(seed: u64, has_listing_rules: bool) -> Self {
        let mut world = World::open().with_listing_rules(has_listing_rules);
        let set_up = "down OPS; day end; fee venue account=4 maker=-0.20 taker=0.30; \
            calendar * opening=09:20 open=09:30 closing=15:30 close=16:00; \
            issue ACME account=3; issue BOLT account=3; issue CHIP account=3";
        for line in set_up.split(';') {
            script::run(&mut world, line);
        }
        let mut naive = Naive::new(world.now, Rates { maker: -20, taker: 30 }, 0);
        if has_listing_rules {
            naive.apply_listing_rules();
        }
        let random =
            TestRunner::new(Config { rng_seed: RngSeed::Fixed(seed), ..Config::default() });
        let missing = vec![
            "Cross, ",
            "Auction O1",
            "Closed O1",
            "Halted T1",
            " split ",
            " Done",
            "bust of",
            "triggered",
            "carried",
        ];
        let mut customers = Customers::default();
        customers.check(&world);
        Self {
            world,
            customers,
            can_fall: !has_listing_rules,
            busy_steps: STEPS,
            naive,
            random,
            scenario: Vec::new(),
            missing,
            number: 0,
            date: 0,
            logs: <_>::default(),
        }
    }

    fn draw<S: Strategy>(&mut self, strategy: S) -> S::Value {
        strategy.new_tree(&mut self.random).unwrap().current()
    }

    fn put_logs_away(&mut self) {
        self.logs[0].0.append(&mut self.world.command_log.0);
        self.logs[1].0.append(&mut self.world.events.0);
    }

    fn live(mut self) -> [FrameList; 2] {
        // The first day is a Monday.
        for day in (7..372).filter(|day| day % 7 < 5 && day % 37 != 0) {
            let date = Date::of(OPENING.after(minutes(day * 1_440)));
            let midnight =
                date.midnight().after(minutes(if (20..240).contains(&day) { 240 } else { 300 }));
            for (generation, hours) in (1..).zip(SESSIONS) {
                let (start, end) =
                    (midnight.after(minutes(hours.0)), midnight.after(minutes(hours.1)));
                if self.world.now < end {
                    self.world.now = self.world.now.max(start);
                    self.start(date.number(), generation, midnight);
                    self.administer(day, generation);
                    let steps = if day % 28 == 1 { self.busy_steps } else { STEPS };
                    for parts_left in (1..=steps / STEPS).rev() {
                        let part = Nanos(end.since(self.world.now).0 / parts_left as u64);
                        self.trade_until(self.world.now.after(part), steps / STEPS);
                    }
                    if generation == 1 && day.is_multiple_of(2) {
                        self.run_into_a_stop();
                    }
                    if self.can_fall && generation == 1 && day % 8 == 1 {
                        self.fall_through_a_band();
                    }
                    self.both("day end", Naive::end_day);
                }
            }
        }
        assert_eq!(self.missing, [""; 0]);
        assert!(
            !self.can_fall || self.customers.stop_losses.sold_late > 0,
            "no stop-loss had to follow the market"
        );
        self.put_logs_away();
        self.logs
    }

    fn start(&mut self, date: u32, generation: u64, midnight: Nanos) {
        (self.scenario, self.number) = Default::default();
        if std::mem::replace(&mut self.date, date) != date {
            self.put_logs_away();
        }
        let said =
            self.run(&format!("day start {date} generation={generation} midnight={}", midnight.0));
        let (acted, started) =
            said.split_at(said.iter().position(|it| it.starts_with("day ")).unwrap());
        self.naive.advance(self.world.now);
        let (mut acted, mut expected) = (acted.to_vec(), self.naive.act(date));
        acted.retain(|it| !it.starts_with("instrument") && !it.starts_with("named"));
        acted.sort();
        expected.sort();
        self.compare(&acted, expected);
        let calendar = SCHEDULE.map(|(at, phase)| (midnight.after(minutes(at)), phase));
        for phase in self.naive.begin_day(date, &calendar) {
            assert!(started.contains(&phase), "{phase} is not in {started:#?}");
        }
        let carried = self.naive.carry();
        self.compare(after_start(started), carried);
        for account in 1..=5 {
            let cash = self.run(&format!("show balance {account} USD"));
            self.compare(&cash, vec![self.naive.cash(account)]);
        }
        self.log_in();
        for due @ (listing, date, action) in self.naive.due(date) {
            if self.draw(prop::bool::weighted(0.3)) {
                let terms =
                    if matches!(action, Action::Split(..)) { "split 2:1" } else { "dividend 0.01" };
                let line = format!("revoke {} {date} {terms}", LISTINGS[listing].symbol);
                self.both(&line, |naive| naive.revoke(due));
            }
        }
    }

    /// Ends most halts of the day before, pays in, and now and then announces an action.
    fn administer(&mut self, day: u64, generation: u64) {
        for listing in [None, Some(0), Some(1), Some(2)] {
            if self.draw(prop::bool::weighted(0.7)) {
                self.step(&Step::Resume { listing, seconds: 1 });
            }
        }
        // The issuer is too poor for most splits, so the year ends with many that it can pay for.
        let is_boom = day >= 280;
        let account = self.draw(1..=3_u32);
        let dollars = if account == 3 && !is_boom { 30 } else { 50_000 };
        self.step(&Step::Transfer { account, dollars, reference: 10_000 + 2 * day + generation });
        let (listing, value) = self.draw((0..if is_boom { 1 } else { TRADED }, 0..4_i64));
        self.step(&Step::Limit(Limit {
            subject: "symbol CHIP",
            key: "ShortShares",
            value: 200 * value,
        }));
        let last = self.naive.last_price[listing];
        if generation == 1 && day.is_multiple_of(3) && last > 0 {
            let date = Date::of(OPENING.after(minutes((day + 2) * 1_440))).number();
            let (action, terms) = match self.draw(0..if is_boom { 4 } else { 8_i64 }) {
                // The oracle knows no parts of lots.
                0..4 if LISTINGS[listing].lot == 1 => {
                    let (new, old) = if last > price_of(listing, 0) { (3, 2) } else { (5, 7) };
                    (Action::Split(new, old), format!("split {new}:{old}"))
                }
                cents => (
                    Action::Dividend(100 * cents + 100),
                    format!("dividend {}", decimal(cents + 1, 2)),
                ),
            };
            let line = format!("announce {} {date} {terms}", LISTINGS[listing].symbol);
            self.both(&line, |naive| naive.announce(listing, date, action));
        }
    }

    /// Long waits are rarer in a session of many `parts`.
    fn trade_until(&mut self, end: Nanos, parts: usize) {
        let (last, mut lifts) = (self.naive.last_price, Vec::new());
        for mut step in self.draw(steps(STEPS)) {
            match &mut step {
                // Orders follow the splits. The second listing has none, and far prices.
                Step::Enter(it)
                    if it.listing != 1
                        && ![0, MARKET].contains(&it.price)
                        && last[it.listing] > 0 =>
                {
                    it.price = it.price + last[it.listing] - price_of(it.listing, 2);
                    if it.wishes.stop != 0 {
                        it.wishes.stop =
                            it.wishes.stop + last[it.listing] - price_of(it.listing, 2);
                    }
                }
                Step::Suspend { cause, .. } => {
                    lifts.push(Step::Suspend { cause: *cause, is_on: false });
                }
                Step::Limit(limit) if self.draw(prop::bool::weighted(0.8)) => {
                    lifts.push(Step::Limit(Limit { value: 0, ..*limit }));
                }
                _ => {}
            }
            self.step(&step);
            match self.draw((0..60 * parts, 0..12_u32)) {
                (0, length) => self.outage(minutes(1 << length)),
                (1..12, tens) => self.step(&Step::Wait { seconds: 240 * u64::from(tens) }),
                _ => {}
            }
            if self.world.now >= end && parts == 1 {
                break;
            }
        }
        for lift in lifts {
            self.step(&lift);
        }
        self.step(&Step::Wait { seconds: end.since(self.world.now).second() });
    }

    /// A stop order, and orders that trade at its price. Chance alone triggers some four a year.
    fn run_into_a_stop(&mut self) {
        let price = self.naive.last_price[0] + LISTINGS[0].tick;
        if price == LISTINGS[0].tick {
            return;
        }
        self.log_in();
        for (login, side, stop) in [(0, "buy", price), (2, "sell", 0), (0, "buy", 0)] {
            self.step(&one_lot(login, side, 0, price, stop));
        }
    }

    /// A stop-loss is triggered, and the only bid is beyond the band.
    fn fall_through_a_band(&mut self) {
        let (last, tick) = (self.naive.last_price[0], LISTINGS[0].tick);
        let (stop, bid) = (last.saturating_sub(tick), last * 99 / 100 / tick * tick);
        let limit = self.draw(prop::sample::select(vec![MARKET, bid]));
        let corridors = [self.draw(prop::sample::select(vec![0, 0, 50])); 2];
        self.log_in();
        for login in [0, 2] {
            self.step(&Step::Switch { login, enables: true, all_ports: true });
            self.step(&Step::MassCancel { login, listing: Some(0), side: None, all_ports: true });
        }
        self.step(&Step::Phase { listing: Some(0), phase: "continuous", seconds: 0 });
        self.step(&Step::Band { listing: 0, bps: 40, corridors, seconds: 2 });
        // Every ninth step repeats an old number.
        self.number = self.number.next_multiple_of(9);
        for (login, side, price, stop) in [
            (0, "sell", limit, stop),
            (2, "buy", bid, 0),
            (2, "buy", stop, 0),
            (0, "sell", stop, 0),
        ] {
            self.step(&one_lot(login, side, 0, price, stop));
        }
        (0..10).for_each(|_| self.step(&Step::Wait { seconds: 16 }));
        self.step(&Step::Band { listing: 0, bps: 0, corridors: [0; 2], seconds: 0 });
    }

    /// The engine comes back from its snapshot.
    fn outage(&mut self, length: Nanos) {
        let World { engine, now, .. } = &mut self.world;
        *engine = Engine::from_snapshot(&engine.snapshot(), &engine.limits, SEED).unwrap();
        *now = now.after(length);
        let said = self.run("term 2 reopening_ms=60000");
        let expected = [self.naive.come_back(self.world.now), self.naive.finish_command()].concat();
        self.compare(&said, expected);
        self.log_in();
    }

    fn log_in(&mut self) {
        (0..LOGINS.len()).for_each(|login| self.step(&Step::LogIn(login)));
    }

    fn step(&mut self, step: &Step) {
        self.number += 1;
        let number = self.number;
        if let &Step::Limit(Limit { key: "Collar", subject, value }) = step {
            let collars = &mut self.customers.stop_losses.collars;
            collars.remove(subject);
            collars.extend((value != 0).then_some(subject));
        }
        super::step::prepare(&mut self.naive, step);
        self.both(&line(step, number), |naive| answer(naive, step, number));
    }

    fn both(&mut self, line: &str, answer: impl FnOnce(&mut Naive) -> Vec<String>) {
        let said = self.run(line);
        let mut expected = self.naive.advance(self.world.now);
        expected.extend(answer(&mut self.naive));
        expected.extend(self.naive.finish_command());
        self.compare(&said, expected);
        invariants::hold(&self.world);
    }

    /// The engine's events, without those that the oracle does not count.
    fn run(&mut self, line: &str) -> Vec<String> {
        let said = script::run(&mut self.world, line);
        self.scenario.push(format!("{line}\n    {}", said.join("\n    ")));
        self.customers.check(&self.world);
        self.missing.retain(|part| !said.iter().any(|event| event.contains(part)));
        let said = said.iter().take_while(|it| !it.starts_with("system EndOfSystem"));
        let said = said.filter(|it| !it.starts_with("second"));
        said.map(|event| event.split(", next").next().unwrap().to_owned()).collect()
    }

    fn compare(&self, said: &[String], mut expected: Vec<String>) {
        expected.retain(|it| !it.starts_with("second"));
        assert_eq!(said, expected, "{}", self.scenario.join("\n"));
    }
}

#[cfg(test)]
mod long {
    use super::*;

    #[test]
    fn the_oracle_and_the_customers_agree_with_sessions_of_thousands_of_steps() {
        for has_listing_rules in [false, true] {
            Year { busy_steps: 4_000, ..Year::new(5, has_listing_rules) }.live();
        }
    }

    #[test]
    fn the_oracle_agrees_with_every_event_of_a_year() {
        // A year takes as long as a hundred cases of the other properties.
        let usual = Config::default();
        let config = Config { cases: usual.cases.div_ceil(128), max_shrink_iters: 0, ..usual };
        let years = |seed| {
            logs(seed, false);
            logs(seed, true);
            Ok(())
        };
        TestRunner::new(config).run(&any::<u64>(), years).unwrap();
    }
}
