//! Recomputes candles after a trade is busted or corrected, as if the trade had never happened or
//! had its new price from the beginning.
//!
//! A candle does not record which trades had its highest and lowest price. Therefore the one-second
//! candle of the trade is rebuilt from the log, then the one-minute candle from the seconds, and
//! the day's candle from the minutes. This reads one second of the log and the day's candles of the
//! instrument.

use std::collections::{HashMap, VecDeque};

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::event::{DayEnded, Event, Executed};
use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos, Position, Price, Record as _};

use super::candle::{Candle, Resolution, join_all};
use super::history::PastDay;
use super::pages::Pages;
use super::series::Series;
use super::{Amended, Held, OpenDay, Trade, Traded, Trades};
use crate::views::follower::ViewError;
use crate::views::market::Contradiction;

impl Trades {
    /// Removes a trade, or gives it another price. `sequence` is that of the bust or correction.
    pub(super) fn amend(
        &mut self,
        id: InstrumentId,
        number: MatchNumber,
        price: Option<Price>,
        (sequence, events): (u64, &mut Reader),
    ) -> Result<(), ViewError> {
        let wrong = Contradiction { sequence, instrument: id };
        let place = usize::from(id.0).wrapping_sub(1);
        if self.open.is_none() || self.instruments.get(place).is_some_and(|row| !row.is_wanted) {
            return Ok(());
        }
        if self.open.as_ref().is_some_and(|open| number.0 < open.first) {
            return match self.amend_earlier(id, number, (sequence, events)) {
                Err(ViewError::Store(StoreError::Retired { .. })) => Ok(()),
                amended => amended,
            };
        }
        let Self { open, instruments, amended, .. } = self;
        let (Some(open), Some(traded)) = (open, instruments.get_mut(place)) else {
            return Err(wrong.into());
        };
        amended.insert(number, price);
        let Some(held) = &mut traded.held else { return Err(wrong.into()) };
        let candles = (&mut *held, &mut traded.day, &mut open.pages);
        rebuild_candles(candles, (id, number), amended, (sequence, events))?;
        let amended = |trade| as_it_stands(trade, amended);
        if let Some(trade) = held.tape.iter_mut().find(|trade| trade.match_number == number) {
            *trade = amended(*trade);
        }
        if traded.last.is_some_and(|last| last.match_number == number) {
            traded.last = None;
            if let Some(candle) = last_candle(traded, open)? {
                each_trade(id, candle.time, candle.first, (sequence, events), |trade| {
                    traded.last = Some(amended(trade)).filter(Trade::stands).or(traded.last);
                })?;
            }
        }
        Ok(())
    }

    /// As [`Trades::amend`], for a trade of an earlier session of the date.
    fn amend_earlier(
        &mut self,
        id: InstrumentId,
        number: MatchNumber,
        (sequence, events): (u64, &mut Reader),
    ) -> Result<(), ViewError> {
        let Self { history, instruments, .. } = self;
        let made = time_of(number, events)?.unwrap_or_default();
        let has_it = |day: &&mut PastDay| (day.mark.began_at..=day.mark.ended_at).contains(&made);
        let Some(day) = history.days.iter_mut().find(has_it) else { return Ok(()) };
        if let Some(mut entry) = day.entry(id)? {
            // Any trade of that second may have been amended, in any session.
            events.seek(day.mark.began.max(events.beginning().end))?;
            let amended = read_amendments(events)?;
            let [seconds, minutes] =
                [entry.seconds, entry.minutes].map(|last| Series::ending_with(id, last));
            let held = &mut Held { seconds, minutes, tape: VecDeque::new() };
            rebuild_candles(
                (held, &mut entry.day, &mut day.pages),
                (id, number),
                &amended,
                (sequence, events),
            )?;
            day.set_day(id, entry.day)?;
        }
        let date = day.mark.date;
        let place = usize::from(id.0).wrapping_sub(1);
        let Some(traded) = instruments.get_mut(place) else { return Ok(()) };
        traded.earlier = history.of_date(id, date, traded.previous)?;
        traded.previous.price = traded.earlier.close;
        if traded.earlier.is_empty() {
            let before = history.days.partition_point(|day| day.mark.date < date);
            traded.previous = traded.previous.after(id, &history.days[..before])?;
        }
        Ok(())
    }
}

impl Trade {
    /// Applies the log's busts and corrections to trades that a [`Trades`] no longer holds, because
    /// their session has ended. The oldest trade must come first.
    ///
    /// # Errors
    /// If the log cannot be read.
    #[doc(hidden)]
    pub fn amend_all(trades: &mut [Self], events: &mut Reader) -> Result<(), StoreError> {
        let Some(oldest) = trades.first() else { return Ok(()) };
        events.seek_to_sequence(oldest.match_number.0)?;
        let amended = read_amendments(events)?;
        for trade in trades {
            *trade = as_it_stands(*trade, &amended);
        }
        Ok(())
    }

    /// Passes an instrument's trades from the reader's position up to `end` to `see`, oldest
    /// first. It keeps only the busts and corrections in memory.
    ///
    /// # Errors
    /// If the log cannot be read, or `see` fails.
    #[doc(hidden)]
    pub fn for_each<E: From<StoreError>>(
        id: InstrumentId,
        mut events: Reader,
        end: Position,
        mut see: impl FnMut(Self) -> Result<(), E>,
    ) -> Result<(), E> {
        let amended = read_amendments(&mut events.clone())?;
        while events.position() < end
            && let Some(frame) = events.next_frame()?
        {
            for record in frame.records().map_while(Result::ok) {
                let executed = Executed::view(record.lines).filter(|it| it.header.instrument == id);
                let trade =
                    executed.and_then(|it| Self::of(it, record.sequence, frame.header.time));
                if let Some(trade) = trade {
                    see(as_it_stands(trade, &amended))?;
                }
            }
        }
        Ok(())
    }
}

/// The busts and corrections from the reader's position on: the new price, or `None` for a bust.
fn read_amendments(events: &mut Reader) -> Result<HashMap<MatchNumber, Option<Price>>, StoreError> {
    let mut amended = HashMap::new();
    events.read_rare(events.committed(), &mut |record| {
        amended.extend(match Event::parse(record.lines) {
            Ok(Event::TradeBusted(e)) => Some((e.terms.match_number, None)),
            Ok(Event::TradeCorrected(e)) => Some((e.terms.match_number, Some(e.terms.price))),
            Ok(rialto_protocol::events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded Indication CancelRejected FillBusted FillCorrected Reprinted
                OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            })
            | Err(_) => None,
        });
    })?;
    Ok(amended)
}

/// Rebuilds a session's candles that have this trade.
fn rebuild_candles(
    (held, day, pages): (&mut Held, &mut Candle, &mut Pages),
    (id, number): (InstrumentId, MatchNumber),
    amended: &HashMap<MatchNumber, Option<Price>>,
    (sequence, events): (u64, &mut Reader),
) -> Result<(), ViewError> {
    let wrong = Contradiction { sequence, instrument: id };
    let second = Resolution::Second.start_of(time_of(number, events)?.ok_or(wrong)?);
    let found = held.seconds.newest_first(&(second..second.after(Nanos::SECOND)), pages)?;
    let first = found.first().ok_or(wrong)?.first;
    let mut rebuilt = Candle::empty(second, first);
    each_trade(id, second, first, (sequence, events), |trade| {
        let trade = as_it_stands(trade, amended);
        if trade.stands() {
            rebuilt.add(trade.price, trade.quantity);
        }
    })?;
    join_again((held, day, pages), rebuilt)
}

/// Applies a bust or correction to the trade, if there is one.
fn as_it_stands(trade: Trade, amended: &HashMap<MatchNumber, Option<Price>>) -> Trade {
    match amended.get(&trade.match_number) {
        None => trade,
        Some(None) => Trade { amended: Some(Amended::Busted), ..trade },
        Some(&Some(price)) => Trade { price, amended: Some(Amended::Corrected), ..trade },
    }
}

/// Log time of a trade.
fn time_of(number: MatchNumber, events: &mut Reader) -> Result<Option<Nanos>, ViewError> {
    events.seek_to_sequence(number.0)?;
    Ok(events.next_frame()?.map(|frame| frame.header.time))
}

/// Passes every trade of an instrument in a second to `see`, beginning with match number `first`
/// and ending before event `until`, or with the session.
fn each_trade(
    id: InstrumentId,
    second: Nanos,
    first: MatchNumber,
    (until, events): (u64, &mut Reader),
    mut see: impl FnMut(Trade),
) -> Result<(), ViewError> {
    events.seek_to_sequence(first.0)?;
    let end = second.after(Nanos::SECOND);
    while let Some(frame) = events.next_frame()? {
        let time = frame.header.time;
        if time >= end || frame.header.first_sequence >= until {
            break;
        }
        for record in frame.records().map_while(Result::ok) {
            let sequence = record.sequence;
            if sequence > first.0 && record.lines[0].0[0] == DayEnded::KIND {
                return Ok(());
            }
            if let Ok(Event::Executed(e)) = Event::parse(record.lines)
                && e.header.instrument == id
                && (first.0..until).contains(&sequence)
                && let Some(trade) = Trade::of(e, sequence, time)
            {
                see(trade);
            }
        }
    }
    Ok(())
}

/// The newest one-second candle that has a trade.
fn last_candle(traded: &Traded, open: &OpenDay) -> Result<Option<Candle>, ViewError> {
    let Some(held) = &traded.held else { return Ok(None) };
    let minutes = held.minutes.newest_first(&(Nanos::ZERO..Nanos::MAX), &open.pages)?;
    let Some(minute) = minutes.into_iter().find(|minute| !minute.is_empty()) else {
        return Ok(None);
    };
    let times = minute.time..minute.time.after(Nanos::from_secs(60));
    let seconds = held.seconds.newest_first(&times, &open.pages)?;
    Ok(seconds.into_iter().find(|second| !second.is_empty()))
}

/// Replaces a one-second candle, and recomputes the minute and the day that contain it.
fn join_again(
    (held, day, pages): (&mut Held, &mut Candle, &mut Pages),
    second: Candle,
) -> Result<(), ViewError> {
    held.seconds.replace(&second, pages)?;

    let time = Resolution::Minute.start_of(second.time);
    let times = time..time.after(Nanos::from_secs(60));
    let seconds = held.seconds.newest_first(&times, pages)?;
    let first = seconds.last().map_or(second.first, |candle| candle.first);
    let joined = join_all(seconds.into_iter().rev(), Resolution::Minute);
    let minute =
        joined.first().map_or(Candle::empty(time, first), |minute| Candle { first, ..*minute });
    held.minutes.replace(&minute, pages)?;

    let minutes = held.minutes.newest_first(&(Nanos::ZERO..Nanos::MAX), pages)?;
    *day = Candle::empty(day.time, day.first);
    minutes.iter().rev().for_each(|minute| day.join(minute));
    Ok(())
}
