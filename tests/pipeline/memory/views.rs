//! Checks that the views of the market allocate memory only when there are more orders than ever
//! before, and that their memory is in proportion to what they hold.

use rialto::cli::bench::workloads::{Crowd, Log, Workload};
use rialto::engine::{Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::event_store::{LogKind, Options, Writer};
use rialto::market_data::views::{Follower, MarketView, TradeSettings};
use rialto::matching::BookSide;
use rialto::sys::alloc_count::{counted, counted_held};
use rialto::types::event::{Accepted, DayStarted, Event, EventHeader, InstrumentDefined};
use rialto::types::{InstrumentId, Nanos, Price, Quantity, Symbol};
use zerocopy::FromZeros as _;

const OPERATIONS: usize = 40_000;
/// Frames during which the numbers of orders and prices do not exceed those before them.
const COUNTED: usize = 200;
const INSTRUMENTS: u16 = 10_000;
const ORDERS: u64 = 1_000_000;

#[test]
fn views_that_follow_a_busy_market_allocate_nothing() {
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let crowd = Crowd { firms: 10, ports: 20, accounts: 100 };
    let log = Log::new(&Workload::one_book(OPERATIONS), crowd, 64);
    let options = Options::new(LogKind::Events, MEMORY_SEGMENT_BYTES);
    let (mut events, _) = Writer::open(&directory.path().join("events"), options).unwrap();
    let mut engine = Engine::new(&log.limits(), IndexSeed::new([7; IndexSeed::BYTES]));
    for (header, payload) in log.frames() {
        engine.apply(header, payload, &mut events).unwrap();
    }
    events.commit(engine.chain().end);

    let settings = TradeSettings {
        directory: Some(directory.path().join("candles")),
        ..TradeSettings::default()
    };
    let mut follower = Follower::with_trades(events.reader(), settings).unwrap();
    let warm_up = log.filled_frames() + log.timed.len() / 2;
    assert_eq!(follower.follow(warm_up).unwrap(), warm_up);
    let before = follower.view().sequence();
    let (frames, allocated) = counted(|| follower.follow(COUNTED).unwrap());
    assert_eq!((frames, allocated), (COUNTED, 0));
    assert!(follower.view().sequence() > before + 64 * COUNTED as u64);
    assert!(follower.trades().unwrap().last(InstrumentId(1)).is_some());

    let books = follower.view().books();
    let sides = [BookSide::Bids, BookSide::Asks];
    let (levels, allocated) = counted(|| {
        let levels = sides.map(|side| books.levels(InstrumentId(1), side).take(10).count());
        levels.iter().sum::<usize>()
    });
    assert_eq!((levels, allocated), (20, 0));
}

#[test]
fn memory_is_proportional_to_instruments_and_orders() {
    let (mut view, empty) = counted_held(MarketView::new);
    assert!(empty < 4_096, "{empty} bytes before any day");
    let mut sequence = 0;
    let mut tell = |view: &mut MarketView, event: &Event<'_>, header: &EventHeader| {
        sequence += 1;
        view.apply(event, header, sequence, Nanos(sequence)).unwrap();
    };
    let on_feed = |header, instrument| EventHeader { feed_sequence: 1, instrument, ..header };

    let ((), held) = counted_held(|| {
        let header = on_feed(EventHeader::new::<DayStarted>(), InstrumentId::NONE);
        let day = DayStarted { header, ..DayStarted::new_zeroed() };
        tell(&mut view, &Event::DayStarted(&day), &header);
        for number in 1..=INSTRUMENTS {
            let header = on_feed(EventHeader::new::<InstrumentDefined>(), InstrumentId(number));
            let symbol = Symbol::new(&format!("S{number}")).unwrap();
            let defined = InstrumentDefined { header, symbol, ..InstrumentDefined::new_zeroed() };
            tell(&mut view, &Event::InstrumentDefined(&defined), &header);
        }
    });
    // Twice the size, because vectors double as they grow.
    let each = held / i64::from(INSTRUMENTS);
    assert!(each < 2 * 800, "{each} bytes an instrument");

    let ((), held) = counted_held(|| {
        for number in 0..ORDERS {
            let instrument = u16::try_from(number % u64::from(INSTRUMENTS)).unwrap() + 1;
            let header = on_feed(EventHeader::new::<Accepted>(), InstrumentId(instrument));
            let (price, shown) = (Price(1_000 + number / 50_000), Quantity(100));
            let accepted = Accepted { header, price, shown, side: b'B', ..Accepted::new_zeroed() };
            tell(&mut view, &Event::Accepted(&accepted), &header);
        }
    });
    assert_eq!(view.books().order_count(), 1_000_000);
    let each = held / ORDERS.cast_signed();
    assert!(each < 80, "{each} bytes an order");
}
