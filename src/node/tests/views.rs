//! Compares the views of trades with the engine's events: candles, days and last trades of random
//! days must equal those of a simple pass over all executions, also after busts, restarts and
//! damage to their files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use proptest::prelude::*;
use rialto_engine::tests::days::{EventLog, Exchange, day};
use rialto_event_store::checkpoint::Checkpoint;
use rialto_market_data::views::{
    Amended, Candle, Follower, Resolution, Trade, TradeSettings, Trades,
};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos};

const PACES: [Nanos; 3] = [Nanos::from_micros(1), Nanos::from_millis(300), Nanos::from_secs(11)];

#[test]
fn a_renamed_instrument_keeps_the_candles_of_earlier_days() {
    let mut exchange = Exchange::open(0);
    let mut log = EventLog::new();
    for line in ["A1 sell 1 100 ACME @10.00", "B1 buy 1 100 ACME @10.00", "day end"] {
        exchange.run(line);
    }
    for line in ["change ACME name=ACMX", "day start 20260304", "up A1", "up B1"] {
        exchange.run(line);
    }
    for line in ["A1 sell 1 50 ACMX @11.00", "B1 buy 1 50 ACMX @11.00"] {
        exchange.run(line);
    }
    log.write(&exchange);
    agree(&mut with_files(&log), &exchange, "a renamed instrument");
    agree(&mut with_files(&log), &exchange, "the same after a restart");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn candles_are_those_of_a_naive_pass_over_the_executions(
        days in prop::collection::vec(day(120), 1..4),
        pace in prop::sample::select(PACES.to_vec()),
        same_date in any::<bool>(),
        harm in prop::sample::select(vec![Harm::None, Harm::Remove, Harm::Flip, Harm::Cut]),
    ) {
        let mut exchange = Exchange::open(0);
        exchange.pace(pace);
        let mut log = EventLog::new();
        log.write(&exchange);
        let mut follower = with_files(&log);
        let names = if same_date {
            ["20260303", "20260303 generation=2", "20260304"]
        } else {
            ["20260303", "20260304", "20260305"]
        };
        for (name, day) in names.into_iter().zip(days) {
            for line in &day {
                exchange.run(line);
            }
            log.write(&exchange);
            agree(&mut follower, &exchange, &format!("{day:#?}"));
            exchange.roll(name);
            log.write(&exchange);
            agree(&mut follower, &exchange, "the next day");
        }
        drop(follower);
        harm.to(&candles(&log));
        agree(&mut with_files(&log), &exchange, "a restart");
        agree(&mut in_memory(&log), &exchange, "all in memory");
    }

    #[test]
    fn views_that_continue_from_a_checkpoint_agree_with_the_log(
        days in prop::collection::vec(day(240), 2),
        pace in prop::sample::select(PACES.to_vec()),
    ) {
        let (mut exchange, mut log) = (Exchange::open(0), EventLog::new());
        exchange.pace(pace);
        log.write(&exchange);
        let (mut follower, _) = resumed(&log);
        for (next, day) in ["20260304", "20260305"].into_iter().zip(days) {
            for (part, lines) in <[_; 2]>::from(day.split_at(day.len() / 2)).iter().enumerate() {
                follower.checkpoint(&part).unwrap();
                for line in *lines {
                    exchange.run(line);
                }
                log.write(&exchange);
                agree(&mut follower, &exchange, "before the restart");
            }
            let orders = follower.view().books().orders();
            drop(follower);
            let (mut heir, state) = resumed(&log);
            agree(&mut heir, &exchange, &format!("{day:#?}"));
            assert_eq!((state, heir.view().books().orders()), (Some(1), orders));
            exchange.roll(next);
            log.write(&exchange);
            agree(&mut heir, &exchange, "the next day");
            assert!(heir.is_checkpoint_due());
            follower = heir;
        }
        drop(follower);
        let (mut follower, state) = resumed(&log);
        assert_eq!(state, None, "the day's end has renamed its file");
        agree(&mut follower, &exchange, "without the checkpoint");
    }
}

/// Damage to the files of candles between two runs.
#[derive(Clone, Copy, Debug)]
enum Harm {
    None,
    Remove,
    Flip,
    Cut,
}

impl Harm {
    /// Damages the first complete file.
    fn to(self, directory: &Path) {
        let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        let whole = files.filter(|path| path.extension().is_some_and(|end| end == "candles"));
        let path = whole.min().expect("a day has ended");
        let mut bytes = fs::read(&path).unwrap();
        match self {
            Self::None => {}
            Self::Remove => fs::remove_file(&path).unwrap(),
            Self::Flip => {
                let place = bytes.len() / 2;
                bytes[place] ^= 1;
                fs::write(&path, bytes).unwrap();
            }
            Self::Cut => fs::write(&path, &bytes[..bytes.len() - 4_096]).unwrap(),
        }
    }
}

fn with_files(log: &EventLog) -> Follower {
    let settings = TradeSettings { directory: Some(candles(log)), ..TradeSettings::default() };
    Follower::with_trades(log.reader(), settings).unwrap()
}

fn resumed(log: &EventLog) -> (Follower, Option<usize>) {
    let settings = TradeSettings { directory: Some(candles(log)), ..TradeSettings::default() };
    let file = Checkpoint::new(candles(log).join("checkpoint"), String::new());
    Follower::resume(log.reader(), Some(settings), file, |_| None).unwrap()
}

fn in_memory(log: &EventLog) -> Follower {
    let settings = TradeSettings { since: Nanos::ZERO, ..TradeSettings::default() };
    Follower::of_trades(log.reader(), settings).unwrap()
}

fn candles(log: &EventLog) -> PathBuf {
    log.directory().join("candles")
}

/// The values of a candle that the simple pass also computes: time, prices, shares, value, number
/// of trades.
type Row = (u64, [u64; 4], u64, u128, u64);

/// All trades in their current state, each with its instrument and trading day.
#[derive(Default)]
struct Naive {
    trades: BTreeMap<MatchNumber, (InstrumentId, u32, Trade)>,
    /// Midnight of each date.
    days: BTreeMap<u32, Nanos>,
    /// Sequence of the session's first event.
    began: u64,
}

impl Naive {
    fn pass(exchange: &Exchange) -> Self {
        let mut naive = Self::default();
        let mut date = 0;
        for (frame, payload) in &exchange.events().0 {
            let frames = rialto_engine::FrameList(vec![(*frame, payload.clone())]);
            for (sequence, record) in frames.records() {
                match Event::parse(record).unwrap() {
                    Event::DayStarted(e) => {
                        date = e.date;
                        naive.days.entry(date).or_insert(e.midnight);
                        naive.began = sequence;
                    }
                    Event::Executed(e) => {
                        let trade = Trade {
                            match_number: e.match_number,
                            time: frame.time,
                            price: e.price,
                            quantity: e.quantity,
                            taker: None,
                            cross: None,
                            amended: None,
                        };
                        let of = (e.header.instrument, date, trade);
                        naive.trades.insert(e.match_number, of);
                    }
                    Event::TradeBusted(e) => {
                        let (_, _, trade) = naive.trades.get_mut(&e.terms.match_number).unwrap();
                        trade.amended = Some(Amended::Busted);
                    }
                    Event::TradeCorrected(e) => {
                        let (_, _, trade) = naive.trades.get_mut(&e.terms.match_number).unwrap();
                        (trade.price, trade.amended) = (e.terms.price, Some(Amended::Corrected));
                    }
                    _ => {}
                }
            }
        }
        naive
    }

    fn trades(&self, instrument: InstrumentId) -> impl DoubleEndedIterator<Item = (u32, Trade)> {
        let all = self.trades.values().filter(move |&&(of, _, _)| of == instrument);
        all.map(|&(_, date, trade)| (date, trade))
    }

    fn candles(&self, instrument: InstrumentId, resolution: Resolution) -> Vec<Row> {
        let mut spans: BTreeMap<(u32, u64), Vec<Trade>> = BTreeMap::new();
        for (date, trade) in self.trades(instrument).filter(|(_, trade)| trade.stands()) {
            let span = match resolution.span() {
                Some(span) => (0, trade.time.0 / span.0 * span.0),
                // In this test all trading days of a date have the same midnight.
                None => (date, self.days[&date].0),
            };
            spans.entry(span).or_default().push(trade);
        }
        let row = |((_, start), trades): ((u32, u64), Vec<Trade>)| {
            let prices = || trades.iter().map(|trade| trade.price.0);
            let (open, close) = (prices().next().unwrap(), prices().next_back().unwrap());
            let prices_of = [open, prices().max().unwrap(), prices().min().unwrap(), close];
            let shares = trades.iter().map(|trade| u64::from(trade.quantity.0));
            let value = prices().zip(shares.clone()).map(|(price, n)| u128::from(price * n)).sum();
            (start, prices_of, shares.sum(), value, trades.len() as u64)
        };
        spans.into_iter().map(row).collect()
    }
}

fn row(candle: &Candle) -> Row {
    let &Candle { time, open, high, low, close, volume, value, trades, .. } = candle;
    (time.0, [open.0, high.0, low.0, close.0], volume, value, trades)
}

/// # Panics
/// The views differ from the simple pass.
fn agree(follower: &mut Follower, exchange: &Exchange, scenario: &str) {
    while follower.follow(100).unwrap() > 0 {}
    let naive = Naive::pass(exchange);
    let trades = follower.trades().unwrap();
    let (&date, _) = naive.days.last_key_value().unwrap();
    for instrument in exchange.engine().order_manager().instruments.rows() {
        let id = instrument.id;
        for resolution in Resolution::ALL {
            let expected = naive.candles(id, resolution);
            let all = Nanos::ZERO..Nanos::MAX;
            let candles = trades.candles(id, resolution, all).unwrap();
            let found: Vec<_> = candles.iter().map(row).collect();
            assert_eq!(found, expected, "{} {resolution} after {scenario}", instrument.symbol);
            if resolution != Resolution::Day {
                some_of_them(trades, id, resolution, &expected);
            }
        }
        let today = naive.trades(id).any(|(of, trade)| of == date && trade.stands());
        let today = naive.candles(id, Resolution::Day).pop().filter(|_| today);
        assert_eq!(trades.day(id).as_ref().map(row), today, "{scenario}");

        let of_session =
            |&(of, trade): &(u32, Trade)| of == date && trade.match_number.0 > naive.began;
        let newest = naive.trades(id).rev().filter(of_session).map(|(_, trade)| trade);
        let newest: Vec<_> = newest.collect();
        let same = |trade: &Trade| (trade.match_number, trade.time, trade.price, trade.amended);
        let last = newest.iter().find(|trade| trade.stands());
        assert_eq!(trades.last(id).map(same), last.map(same), "{scenario}");
        let tape: Vec<_> = trades.tape(id).map(same).collect();
        assert_eq!(tape, newest.iter().take(64).map(same).collect::<Vec<_>>(), "{scenario}");
    }
}

/// # Panics
/// A range of times gives other candles than those that start in the range.
fn some_of_them(trades: &Trades, id: InstrumentId, resolution: Resolution, all: &[Row]) {
    let Some(middle) = all.get(all.len() / 2) else { return };
    let times = Nanos(middle.0)..Nanos(all[all.len() - 1].0);
    let within: Vec<_> = all.iter().filter(|row| times.contains(&Nanos(row.0))).copied().collect();
    let found = trades.candles(id, resolution, times).unwrap();
    assert_eq!(found.iter().map(row).collect::<Vec<_>>(), within, "{resolution}");
    let later = Nanos(middle.0 + 1)..Nanos::MAX;
    let found = trades.candles(id, resolution, later).unwrap();
    assert_eq!(found.len(), all.len() - all.len() / 2 - 1, "{resolution}");
}

mod long {
    use rialto_engine::tests::forging::{Logs, no_number_causes_a_panic, scratch};
    use rialto_market_data::recovery::Image;
    use rialto_protocol::wire::itch::PRICE_DECIMALS;

    use super::*;

    #[test]
    fn no_number_in_a_checkpoint_of_the_snapshot_server_causes_a_panic() {
        let logs = Logs::of_scenario();
        let directory = scratch();
        let file = Checkpoint::new(directory.path().join("checkpoint"), String::new());
        let resume = |logs: &Logs| {
            let (mut follower, saved) =
                Follower::resume(logs.events(), None, file.clone(), |&()| None).unwrap();
            let is_followed = follower.follow(usize::MAX).is_ok();
            let _image = Image::of(follower.view(), PRICE_DECIMALS);
            (follower, saved.is_some() && is_followed)
        };
        resume(&logs[0]).0.checkpoint(&()).unwrap();
        no_number_causes_a_panic(&file, &logs, |logs| resume(logs).1);
    }
}
