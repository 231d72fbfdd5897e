//! Closing prices, from which the next session measures its changes.
//!
//! No event has them, and the log may no longer have the session before. So each candle file ends
//! with the closes of all instruments, also of those that did not trade in its session.

use rialto_protocol::types::event::InstrumentDefined;
use rialto_protocol::types::{InstrumentId, Price};
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

use super::history::PastDay;
use super::pages::{CandleError, PAGE_BYTES, Pages};

/// An instrument's close, and the definition under which it holds.
#[derive(
    Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Serialize, Deserialize,
)]
#[repr(C)]
pub(super) struct Close {
    pub(super) price: Price,
    reference_price: Price,
    /// YYYYMMDD, 0 = none.
    pub(super) last_split: u32,
    reserved: u32,
}

const CLOSES_MAX: usize = 170;

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct ClosesPage {
    crc: u32,
    reserved: [u8; 12],
    closes: [Close; CLOSES_MAX],
}

const _: () = assert!(size_of::<ClosesPage>() == PAGE_BYTES);

impl Close {
    /// The close before a session in which the instrument has this definition. A split or an
    /// operator changes the reference price between two sessions, and that price then replaces the
    /// last trade's, as it does in the engine.
    pub(super) fn before(
        id: InstrumentId,
        defined: &InstrumentDefined,
        days: &[PastDay],
    ) -> Result<Self, CandleError> {
        let reference_price = defined.reference_price;
        let last_split = defined.last_split();
        Self { price: reference_price, reference_price, last_split, reserved: 0 }.after(id, days)
    }

    /// The close after `days` under the same definition.
    pub(super) fn after(self, id: InstrumentId, days: &[PastDay]) -> Result<Self, CandleError> {
        let Self { reference_price, last_split, .. } = self;
        let reference = Self { price: reference_price, ..self };
        for day in days.iter().rev() {
            if let Some(close) = day.close(id)? {
                let terms = (close.reference_price, close.last_split);
                return Ok(if terms == (reference_price, last_split) { close } else { reference });
            }
            // A file without closes has the last trade, but not the definition.
            if let Some(entry) = day.entry(id)? {
                let price =
                    if last_split > day.mark.date { reference_price } else { entry.day.close };
                return Ok(Self { price, ..reference });
            }
        }
        Ok(reference)
    }

    /// Appends the closes of all instruments, ordered by number.
    pub(super) fn write_all(closes: &[Self], pages: &mut Pages) -> Result<(), CandleError> {
        for closes in closes.chunks(CLOSES_MAX) {
            let mut page = ClosesPage::new_zeroed();
            page.closes[..closes.len()].copy_from_slice(closes);
            pages.push(&mut page)?;
        }
        Ok(())
    }

    /// Reads the close at `place` of the pages from `first` on. `None` if the file ends before.
    pub(super) fn read(
        pages: &Pages,
        first: u32,
        place: usize,
    ) -> Result<Option<Self>, CandleError> {
        let number = first + u32::try_from(place / CLOSES_MAX).expect("a u16");
        let page = (number < pages.count()).then(|| pages.read::<ClosesPage>(number));
        Ok(page.transpose()?.map(|page| page.closes[place % CLOSES_MAX]))
    }
}
