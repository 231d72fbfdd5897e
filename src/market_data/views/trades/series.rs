//! The candles of one instrument and resolution in a trading day. The newest are in a page in
//! memory, the others in a chain of pages, each of which has the number of the previous one.

use std::ops::Range;

use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos, Price, Quantity};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

use super::candle::Candle;
use super::pages::{CandleError, PAGE_BYTES, Pages};

/// Number of candles in a page.
const CANDLES_MAX: usize = 51;

/// The candles of a day, in time order.
#[derive(Debug)]
pub(super) struct Series {
    /// Allocated once, and reused after it was written.
    page: Box<Page>,
}

/// Consecutive candles; see `docs/reference/formats/candles.md` for the layout.
#[derive(Clone, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(16))]
struct Page {
    crc: u32,
    /// The page with the candles before these, 0 = none.
    previous: u32,
    count: u16,
    instrument: InstrumentId,
    reserved: u32,
    candles: [Candle; CANDLES_MAX],
}

const _: () = assert!(size_of::<Page>() == PAGE_BYTES);

impl Serialize for Series {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        (self.page.instrument, self.page.previous, self.page.candles()).serialize(output)
    }
}

impl<'de> Deserialize<'de> for Series {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let (instrument, previous, candles) = <(_, _, Vec<_>)>::deserialize(input)?;
        let Self { mut page } = Self::new(instrument);
        page.previous = previous;
        for (place, candle) in page.candles.iter_mut().zip(candles) {
            *place = candle;
            page.count += 1;
        }
        Ok(Self { page })
    }
}

impl Series {
    /// Creates a series without candles.
    pub(super) fn new(instrument: InstrumentId) -> Self {
        let mut page = Box::new(Page::new_zeroed());
        page.instrument = instrument;
        Self { page }
    }

    /// The finished series whose chain of pages ends with `last`.
    pub(super) fn ending_with(instrument: InstrumentId, last: u32) -> Self {
        let mut series = Self::new(instrument);
        series.page.previous = last;
        series
    }

    /// Adds a trade to the candle that starts at `time`: the last one, or a new one after it.
    ///
    /// # Errors
    /// As [`Pages::push`].
    pub(super) fn add(
        &mut self,
        time: Nanos,
        (number, price, quantity): (MatchNumber, Price, Quantity),
        pages: &mut Pages,
    ) -> Result<(), CandleError> {
        let page = &mut self.page;
        if page.candles().last().is_none_or(|last| last.time != time) {
            if page.candles().len() == CANDLES_MAX {
                page.previous = pages.push(&mut **page)?;
                page.count = 0;
            }
            page.candles[usize::from(page.count)] = Candle::empty(time, number);
            page.count += 1;
        }
        page.candles[usize::from(page.count) - 1].add(price, quantity);
        Ok(())
    }

    /// The candles that start within `times`, newest first. Some may have no trades.
    ///
    /// # Errors
    /// As [`Pages::read`].
    pub(super) fn newest_first(
        &self,
        times: &Range<Nanos>,
        pages: &Pages,
    ) -> Result<Vec<Candle>, CandleError> {
        let mut found = Vec::new();
        if self.page.find(times, &mut found) {
            read_back(self.page.previous, times, pages, &mut found)?;
        }
        Ok(found)
    }

    /// Replaces the candle that starts at the same time. Returns false if there is none.
    ///
    /// # Errors
    /// As [`Pages::read`] and [`Pages::write`].
    pub(super) fn replace(
        &mut self,
        candle: &Candle,
        pages: &mut Pages,
    ) -> Result<bool, CandleError> {
        if self.page.replace(candle) {
            return Ok(true);
        }
        let mut number = self.page.previous;
        while number != 0 {
            let mut page = Page::read(pages, number)?;
            if page.replace(candle) {
                pages.write(number, &mut page)?;
                return Ok(true);
            }
            number = page.previous;
        }
        Ok(false)
    }

    /// Writes the page that is in memory. Returns the number of the chain's last page, 0 = no
    /// candles.
    ///
    /// # Errors
    /// As [`Pages::push`].
    pub(super) fn finish(&mut self, pages: &mut Pages) -> Result<u32, CandleError> {
        if self.page.count == 0 { Ok(0) } else { pages.push(&mut *self.page) }
    }
}

/// Appends to `found` the candles that start within `times`, newest first, from the chain of pages
/// that ends with `last`.
///
/// # Errors
/// As [`Pages::read`].
pub(super) fn read_back(
    mut last: u32,
    times: &Range<Nanos>,
    pages: &Pages,
    found: &mut Vec<Candle>,
) -> Result<(), CandleError> {
    while last != 0 {
        let page = Page::read(pages, last)?;
        last = if page.find(times, found) { page.previous } else { 0 };
    }
    Ok(())
}

impl Page {
    /// Reads a stored page. It must lead to an earlier one, so that every walk ends.
    fn read(pages: &Pages, number: u32) -> Result<Self, CandleError> {
        let page: Self = pages.read(number)?;
        let is_sound = page.previous < number && usize::from(page.count) <= CANDLES_MAX;
        if is_sound { Ok(page) } else { Err(pages.damaged(number)) }
    }

    fn candles(&self) -> &[Candle] {
        &self.candles[..usize::from(self.count)]
    }

    /// Appends to `found` this page's candles that start within `times`, newest first. Returns
    /// whether earlier pages may have more.
    fn find(&self, times: &Range<Nanos>, found: &mut Vec<Candle>) -> bool {
        let within = self.candles().iter().rev().filter(|candle| times.contains(&candle.time));
        found.extend(within);
        self.candles().first().is_none_or(|first| first.time > times.start)
    }

    fn replace(&mut self, candle: &Candle) -> bool {
        let count = usize::from(self.count);
        let place = self.candles[..count].binary_search_by_key(&candle.time, |known| known.time);
        if let Ok(place) = place {
            self.candles[place] = *candle;
        }
        place.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn candles_are_found_and_replaced_in_memory_and_in_pages() {
        let mut pages = Pages::in_memory();
        let mut series = Series::new(InstrumentId(1));
        let trade = |number| (MatchNumber(number), Price(number), Quantity(1));
        for number in 1..=500 {
            let time = Nanos(number * 10);
            series.add(time, trade(number), &mut pages).unwrap();
            series.add(time, trade(number + 1), &mut pages).unwrap();
        }
        assert_eq!(pages.count(), 10);
        let times = |range: Range<u64>| Nanos(range.start)..Nanos(range.end);
        for (range, first, count) in
            [(0..10_000, 500, 500), (100..200, 19, 10), (4_990..5_010, 500, 2), (0..10, 0, 0)]
        {
            let found = series.newest_first(&times(range.clone()), &pages).unwrap();
            assert_eq!(found.len(), count, "{range:?}");
            assert_eq!(found.first().map_or(0, |candle| candle.open.0), first, "{range:?}");
            assert!(found.is_sorted_by(|later, earlier| later.time > earlier.time));
        }
        for number in [1, 51, 52, 300, 500] {
            let changed = Candle::empty(Nanos(number * 10), MatchNumber(7));
            assert!(series.replace(&changed, &mut pages).unwrap());
            let range = times(number * 10..number * 10 + 1);
            assert_eq!(series.newest_first(&range, &pages).unwrap(), [changed]);
        }
        let unknown = Candle::empty(Nanos(11), MatchNumber(7));
        assert!(!series.replace(&unknown, &mut pages).unwrap());
    }

    #[test]
    fn a_stored_page_with_too_many_candles_or_a_loop_is_damaged() {
        for (count, previous) in [(u16::MAX, 0), (1, 1), (1, u32::MAX)] {
            let mut pages = Pages::in_memory();
            let last = pages.push(&mut Page { previous, count, ..Page::new_zeroed() }).unwrap();
            let mut series = Series::ending_with(InstrumentId(1), last);
            let candle = Candle::empty(Nanos(11), MatchNumber(7));
            series.replace(&candle, &mut pages).unwrap_err();
            series.newest_first(&(Nanos::ZERO..Nanos::MAX), &pages).unwrap_err();
        }
    }
}
