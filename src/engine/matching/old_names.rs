//! Names of released versions that still work.

use rialto_protocol::types::{InstrumentId, OrderHandle, Price};

use super::{BookSide, Books};

impl Books {
    /// See [`Books::prefetch`].
    #[deprecated(note = "renamed to `prefetch`")]
    pub fn expect(&self, handle: OrderHandle) {
        self.prefetch(handle);
    }

    /// See [`Books::prefetch_level`].
    #[deprecated(note = "renamed to `prefetch_level`")]
    pub fn expect_level(&self, instrument: InstrumentId, side: BookSide, price: Price) {
        self.prefetch_level(instrument, side, price);
    }

    /// See [`Books::prefetch_youngest`].
    #[deprecated(note = "renamed to `prefetch_youngest`")]
    pub fn expect_youngest(&self, level: u32) {
        self.prefetch_youngest(level);
    }

    /// See [`Books::prefetch_removal`].
    #[deprecated(note = "renamed to `prefetch_removal`")]
    pub fn expect_removal(&self, handle: OrderHandle) {
        self.prefetch_removal(handle);
    }
}
