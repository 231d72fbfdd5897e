//! Tests of views that follow a log: where they begin, and how new days and removed segments affect
//! them.

use std::assert_matches;
use std::path::Path;
use std::time::{Duration, Instant};

use rialto_event_store::{LogKind, Options, Reader, Writer};
use rialto_protocol::types::event::{
    Canceled, DayEnded, DayStarted, EventHeader, Executed, InstrumentDefined, Rested, TimePassed,
};
use rialto_protocol::types::{
    Cause, FrameKind, InstrumentId, Line, MatchNumber, Nanos, OrderRef, Position, Price, Quantity,
    Record, SessionId, Symbol,
};
use zerocopy::FromZeros as _;

use super::*;

const SEGMENT_BYTES: u64 = 1 << 20;

/// An event log in a temporary directory.
struct Log {
    events: Writer,
    directory: tempfile::TempDir,
    feed_sequence: u64,
}

impl Log {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let options = Options::new(LogKind::Events, SEGMENT_BYTES);
        let (events, _) = Writer::open(directory.path(), options).unwrap();
        Self { events, directory, feed_sequence: 0 }
    }

    fn follower(&self) -> Follower {
        Follower::new(Reader::open(self.directory.path()).unwrap()).unwrap()
    }

    /// Commits a frame with these records.
    fn frame(&mut self, records: &[&[Line]]) {
        let mut chain = *self.events.chain();
        let index = chain.index + 1;
        let cause = Cause { index, term: 1, time: Nanos(index) };
        let payload = records.concat();
        let count = u16::try_from(records.len()).unwrap();
        let header = chain.seal(FrameKind::Normal, cause, count, &payload);
        self.events.append(&header, &payload).unwrap();
        self.events.commit(chain.end);
    }

    fn header<T: Record>(&mut self) -> EventHeader {
        self.feed_sequence += 1;
        let (feed_sequence, instrument) = (self.feed_sequence, InstrumentId(1));
        EventHeader { instrument, feed_sequence, ..EventHeader::new::<T>() }
    }

    fn start_day(&mut self, date: u32) {
        self.feed_sequence = 0;
        let header = self.header::<DayStarted>();
        let session = SessionId::new(&format!("{}0001", date % 1_000_000)).unwrap();
        let day = DayStarted { header, date, session, ..DayStarted::new_zeroed() };
        let header = self.header::<InstrumentDefined>();
        let symbol = Symbol::new("ACME").unwrap();
        let instrument = InstrumentDefined { header, symbol, ..InstrumentDefined::new_zeroed() };
        self.frame(&[day.lines(), instrument.lines()]);
    }

    fn rest(&mut self, order: u64) {
        let header = self.header::<Rested>();
        let (order, price, quantity) = (OrderRef(order), Price(100), Quantity(10));
        let rested = Rested { header, order, price, quantity, side: b'B', reserved: [0; 3] };
        self.frame(&[rested.lines()]);
    }

    fn cancel(&mut self, order: u64) {
        let header = self.header::<Canceled>();
        let canceled = Canceled { header, order: OrderRef(order), ..Canceled::new_zeroed() };
        self.frame(&[canceled.lines()]);
    }

    fn end_day(&mut self) {
        let header = EventHeader::new::<DayEnded>();
        self.frame(&[DayEnded { header, request: 0, reserved: [0; 16] }.lines()]);
    }

    /// Writes time events until the log reaches the next segment.
    fn fill_segment(&mut self) {
        let segment = self.events.chain().end.0 / SEGMENT_BYTES;
        let header = EventHeader::new::<TimePassed>();
        let time = TimePassed { header, second: 0, reserved: [0; 16] };
        let records = vec![time.lines(); 1_000];
        while self.events.chain().end.0 / SEGMENT_BYTES == segment {
            self.frame(&records);
        }
    }

    fn retire_first_segment(&mut self) {
        self.events.retirement().below(Position(SEGMENT_BYTES));
        // The segment is removed when the next one is created.
        let soon = Instant::now() + Duration::from_mins(1);
        while self.follower().events().beginning().end < Position(SEGMENT_BYTES) {
            assert!(Instant::now() < soon, "no segment was removed");
            self.fill_segment();
        }
    }

    /// A day with one trade, or without any at the price 0.
    fn day(&mut self, date: u32, price: u64) {
        self.start_day(date);
        let header = EventHeader { feed_sequence: 0, ..self.header::<Executed>() };
        let match_number = MatchNumber(self.events.chain().next_sequence);
        let (price, quantity) = (Price(price), Quantity(1));
        let trade = Executed { header, match_number, price, quantity, ..Executed::new_zeroed() };
        if price.0 != 0 {
            self.frame(&[trade.lines()]);
        }
        self.end_day();
    }

    /// Starts a follower on these candle files. Returns the previous close and those of all days.
    fn closes(&self, candles: &Path) -> (u64, Vec<u64>) {
        let settings = TradeSettings { directory: Some(candles.into()), ..Default::default() };
        let events = Reader::open(self.directory.path()).unwrap();
        let mut follower = Follower::with_trades(events, settings).unwrap();
        seen(&mut follower);
        let trades = follower.trades().unwrap();
        let days = trades.days(InstrumentId(1)).unwrap();
        let previous = trades.previous(InstrumentId(1)).unwrap();
        (previous.0, days.iter().map(|(_, day)| day.close.0).collect())
    }
}

/// The date of a view, and the references of its orders.
fn seen(follower: &mut Follower) -> (u32, Vec<u64>) {
    while follower.follow(7).unwrap() > 0 {}
    let view = follower.view();
    let orders = view.books().orders().iter().map(|order| order.order.0).collect();
    (view.day().map_or(0, |day| day.date), orders)
}

#[test]
fn a_view_begins_with_the_last_day_and_follows_new_events() {
    let mut log = Log::new();
    let mut early = log.follower();
    assert_eq!(seen(&mut early), (0, vec![]));
    log.start_day(20_261_122);
    log.rest(1);
    log.end_day();
    log.fill_segment();
    log.start_day(20_261_123);
    log.rest(2);
    log.rest(3);
    // The beginning of the day is not in the last segments.
    log.fill_segment();
    log.fill_segment();
    let mut late = log.follower();
    for follower in [&mut early, &mut late] {
        assert_eq!(seen(follower), (20_261_123, vec![2, 3]));
    }
    log.cancel(2);
    log.rest(4);
    for follower in [&mut early, &mut late] {
        assert_eq!(seen(follower), (20_261_123, vec![3, 4]));
        let day = follower.view().day().unwrap();
        assert_eq!((day.feed_sequence, day.is_over), (log.feed_sequence, false));
        assert_eq!(&day.session.0, b"2611230001");
    }
    log.end_day();
    assert_eq!(seen(&mut late), (20_261_123, vec![3, 4]));
    assert!(late.view().day().unwrap().is_over);
}

#[test]
fn a_view_without_the_beginning_of_its_day_is_empty_until_the_next_day() {
    let mut log = Log::new();
    log.start_day(20_261_122);
    log.rest(1);
    let mut behind = log.follower();
    assert_eq!(behind.follow(1).unwrap(), 1);
    log.fill_segment();
    log.retire_first_segment();
    log.rest(2);
    assert_eq!(seen(&mut log.follower()), (0, vec![]));
    log.end_day();
    log.start_day(20_261_123);
    log.rest(3);
    assert_eq!(seen(&mut log.follower()), (20_261_123, vec![3]));
    assert_eq!(seen(&mut behind), (20_261_123, vec![3]));
}

#[test]
fn an_impossible_event_stops_the_view_and_is_named_in_the_error() {
    let mut log = Log::new();
    log.start_day(20_261_122);
    log.cancel(9);
    let error = log.follower().follow(9).unwrap_err().to_string();
    assert!(error.contains("event 3") && error.contains("rialto log verify"), "{error}");
}

#[test]
fn a_close_outlives_days_without_trades_and_the_log_of_its_day() {
    let (mut log, candles) = (Log::new(), tempfile::tempdir().unwrap());
    log.day(20_261_122, 270);
    log.day(20_261_123, 0);
    assert_eq!(log.closes(candles.path()), (270, vec![270]));
    log.retire_first_segment();
    std::fs::remove_file(candles.path().join("2611220001.candles")).unwrap();
    log.start_day(20_261_124);
    assert_eq!(log.closes(candles.path()), (270, vec![]));
}

#[test]
fn a_file_without_closes_gives_its_last_trade() {
    let (mut log, candles) = (Log::new(), tempfile::tempdir().unwrap());
    // As a release wrote it, after one trade at 27.0000.
    let released = include_bytes!("released.candles");
    std::fs::write(candles.path().join("2612260001.candles"), released).unwrap();
    log.retire_first_segment();
    log.start_day(20_261_228);
    assert_eq!(log.closes(candles.path()), (270_000, vec![270_000]));
}

#[test]
fn no_number_in_a_file_of_candles_causes_a_panic_although_its_checksum_is_valid() {
    let (mut log, candles) = (Log::new(), tempfile::tempdir().unwrap());
    log.day(20_261_122, 270);
    log.closes(candles.path());
    let whole = std::fs::read(candles.path().join("2611220001.candles")).unwrap();
    log.retire_first_segment();
    // The candles of a second session on that date are joined with the forged ones.
    log.day(20_261_122, 280);
    let path = candles.path().join("2611220000.candles");
    // The first 160 bytes of each page have all kinds of its numbers.
    let pages = (0..whole.len()).step_by(4_096);
    let places = pages.flat_map(|page| (page + 4..page + 160).step_by(4));
    for (place, byte) in places.flat_map(|place| [(place, 0), (place, 0xFF)]) {
        let mut forged = whole.clone();
        forged[place..place + 8].fill(byte);
        let (crc, page) = forged[place / 4_096 * 4_096..][..4_096].split_at_mut(4);
        crc.copy_from_slice(&crc32c::crc32c(page).to_le_bytes());
        std::fs::write(&path, forged).unwrap();
        let settings =
            TradeSettings { directory: Some(candles.path().into()), ..Default::default() };
        let reader = Reader::open(log.directory.path()).unwrap();
        let mut follower = Follower::with_trades(reader, settings).unwrap();
        follower.follow(usize::MAX).unwrap();
        for resolution in Resolution::ALL {
            let trades = follower.trades().unwrap();
            let found = trades.candles(InstrumentId(1), resolution, Nanos::ZERO..Nanos::MAX);
            assert_matches!(found, Ok(_) | Err(CandleError::Damaged { .. }), "at {place}");
        }
    }
}

#[test]
fn files_that_the_log_cannot_verify_are_set_aside_with_those_of_another_log() {
    let candles = tempfile::tempdir().unwrap();
    let [ours, other] = [(270, 280), (510, 520)].map(|(first, second)| {
        let mut log = Log::new();
        log.day(20_261_122, first);
        log.fill_segment();
        log.day(20_261_123, second);
        log.start_day(20_261_124);
        if first == 270 {
            assert_eq!(log.closes(candles.path()), (280, vec![270, 280]));
        }
        log.retire_first_segment();
        log
    });
    assert_eq!(ours.closes(candles.path()), (280, vec![270, 280]));
    assert_eq!(other.closes(candles.path()), (520, vec![520]));
    assert!(candles.path().join("2611220001.damaged").exists());
}

#[test]
fn a_log_that_is_only_behind_its_files_keeps_the_older_ones() {
    let candles = tempfile::tempdir().unwrap();
    let [mut ahead, behind] = [(); 2].map(|()| {
        let mut log = Log::new();
        log.day(20_261_122, 270);
        log.start_day(20_261_123);
        assert_eq!(log.closes(candles.path()), (270, vec![270]));
        log.retire_first_segment();
        log
    });
    while ahead.events.chain().end <= behind.events.chain().end {
        ahead.fill_segment();
    }
    ahead.day(20_261_124, 280);
    assert_eq!(ahead.closes(candles.path()), (270, vec![270, 280]));
    let settings = TradeSettings { directory: Some(candles.path().into()), ..Default::default() };
    Follower::with_trades(Reader::open(behind.directory.path()).unwrap(), settings).unwrap();
    assert!(candles.path().join("2611220001.candles").exists());
}

#[test]
fn a_day_that_is_removed_between_search_and_seek_is_sought_again() {
    let mut log = Log::new();
    log.frame(&[TimePassed {
        header: EventHeader::new::<TimePassed>(),
        ..TimePassed::new_zeroed()
    }
    .lines()]);
    log.start_day(20_261_122);
    log.fill_segment();
    let (mut events, mut found) = (Reader::open(log.directory.path()).unwrap(), Vec::new());
    events
        .despite_retention(|events| {
            let other = Reader::open(log.directory.path())?;
            found.extend(other.last_day(Nanos::MAX)?);
            drop(other);
            if found.len() == 1 {
                log.start_day(20_261_123);
                log.retire_first_segment();
                while log.directory.path().join("00000000.seg").exists() {
                    std::thread::yield_now();
                }
            }
            events.seek(found[found.len() - 1])
        })
        .unwrap();
    assert!(matches!(found[..], [gone, kept] if gone < kept && events.position() == kept));
}
