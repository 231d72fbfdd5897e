//! Today's traded and open shares and value of each firm, over all its accounts, for checking the
//! firm's limits. Value is counted by currency, shares by instrument.
//!
//! The counts change together with those of the accounts, whether a limit is set or not. So a limit
//! that is set during the day includes everything before. Counts are found by number, without an
//! index. An order changes the firm's row, which has the value in the first currency, and one cache
//! line of shares.

use rialto_protocol::types::{CurrencyId, FirmId, InstrumentId};
use rialto_runtime::sys::memory::{prefer_huge_pages, prefetch_in};

use super::table::index;
use super::wallet::Activity;
use super::{Capacity, Firm, OrderManager};

mod snapshot;

/// The counts that are not stored in the firms' rows. Memory for all possible definitions is
/// reserved at the start, and touched when something is defined.
#[derive(Debug)]
pub(crate) struct FirmActivity {
    /// Places for each instrument or currency: one for each firm, and padding.
    stride: usize,
    /// Traded and open shares, by instrument and then by firm.
    shares: Vec<i64>,
    /// Traded and open value, by currency except the first, and then by firm.
    value: Vec<Activity>,
}

/// The two counts of a firm that an order changes.
pub(super) struct FirmCounts<'a> {
    /// Shares of the order's instrument.
    pub(super) shares: &'a mut i64,
    /// Value in the instrument's currency.
    pub(super) value: &'a mut Activity,
}

/// The currency whose value is stored in the firms' rows.
const FIRST: CurrencyId = CurrencyId(1);

/// Places after those of the firms, one cache line of shares. Without them, a firm's counts for
/// many instruments would be a power of two apart, and would compete for the same sets of the
/// processor's caches.
const PADDING: usize = 8;

impl FirmActivity {
    /// Creates the counts for a market without definitions.
    pub(super) fn new(capacity: &Capacity) -> Self {
        let &Capacity { firms, currencies, instruments, .. } = capacity;
        let stride = usize::from(firms) + PADDING;
        let shares = Vec::with_capacity(usize::from(instruments) * stride);
        let value = Vec::with_capacity(usize::from(currencies).saturating_sub(1) * stride);
        prefer_huge_pages(&shares);
        prefer_huge_pages(&value);
        Self { stride, shares, value }
    }

    /// Starts a day: resets all counts.
    pub(super) fn start_day(&mut self) {
        self.shares.fill(0);
        self.value.fill(Activity::default());
    }

    /// Shares of an instrument that a firm has traded, or may still trade with open orders.
    #[inline(always)]
    pub(super) fn shares(&self, firm: FirmId, instrument: InstrumentId) -> i64 {
        self.shares[self.place(instrument.0, firm)]
    }

    /// As [`FirmActivity::shares`], mutable.
    pub(super) fn shares_mut(&mut self, firm: FirmId, instrument: InstrumentId) -> &mut i64 {
        let place = self.place(instrument.0, firm);
        &mut self.shares[place]
    }

    /// The value that a firm has traded in a currency, or may still trade with open orders.
    #[inline(always)]
    pub(super) fn value<'a>(
        &'a self,
        id: FirmId,
        firm: &'a Firm,
        currency: CurrencyId,
    ) -> &'a Activity {
        self.value_place(currency, id).map_or(&firm.today, |place| &self.value[place])
    }

    /// As [`FirmActivity::value`], mutable.
    fn value_mut<'a>(
        &'a mut self,
        id: FirmId,
        firm: &'a mut Firm,
        currency: CurrencyId,
    ) -> &'a mut Activity {
        match self.value_place(currency, id) {
            None => &mut firm.today,
            Some(place) => &mut self.value[place],
        }
    }

    /// The firm's counts that an order for this instrument changes.
    #[inline(always)]
    pub(super) fn of_order<'a>(
        &'a mut self,
        id: FirmId,
        firm: &'a mut Firm,
        instrument: InstrumentId,
        currency: CurrencyId,
    ) -> FirmCounts<'a> {
        let shares = self.place(instrument.0, id);
        let value = match self.value_place(currency, id) {
            None => &mut firm.today,
            Some(place) => &mut self.value[place],
        };
        FirmCounts { shares: &mut self.shares[shares], value }
    }

    /// Prefetches the counts that an order of a firm changes.
    #[inline(always)]
    pub(crate) fn prefetch(&self, firm: FirmId, instrument: InstrumentId, currency: CurrencyId) {
        prefetch_in(&self.shares, self.place(instrument.0, firm));
        if let Some(place) = self.value_place(currency, firm) {
            prefetch_in(&self.value, place);
        }
    }

    /// The place of a firm's value in a currency; `None` if it is in the firm's row.
    #[inline(always)]
    fn value_place(&self, currency: CurrencyId, firm: FirmId) -> Option<usize> {
        (currency != FIRST).then(|| self.place(currency.0 - 1, firm))
    }

    /// The place for an instrument or currency and a firm, which all count from 1. A number of 0
    /// gives a place that does not exist.
    #[inline(always)]
    fn place(&self, row: u16, firm: FirmId) -> usize {
        let of_row = index(row.into()).wrapping_mul(self.stride);
        of_row.wrapping_add(index(firm.0.into()))
    }
}

impl OrderManager {
    /// Adds the places for the last definition.
    pub(super) fn make_room_for_firms(&mut self) {
        let FirmActivity { stride, shares, value } = &mut self.firm_activity;
        let others = self.currencies.len().saturating_sub(1);
        shares.resize(self.instruments.len() as usize * *stride, 0);
        value.resize(others as usize * *stride, Activity::default());
    }

    /// See [`FirmActivity::value`].
    pub(super) fn firm_value(&self, firm: FirmId, currency: CurrencyId) -> Activity {
        let row = self.firms.get(firm.0.into()).expect("it has accounts");
        *self.firm_activity.value(firm, row, currency)
    }

    /// See [`FirmActivity::value_mut`].
    pub(super) fn firm_value_mut(&mut self, firm: FirmId, currency: CurrencyId) -> &mut Activity {
        let row = self.firms.get_mut(firm.0.into()).expect("it has accounts");
        self.firm_activity.value_mut(firm, row, currency)
    }

    /// A firm's counts for its limits, in the form of a balance's counts.
    #[cfg(any(test, feature = "scenarios"))]
    pub(crate) fn firm_counts(&self, firm: FirmId, asset: super::Asset) -> [i64; 4] {
        match asset {
            super::Asset::Cash(currency) => self.firm_value(firm, currency).counts(),
            super::Asset::Shares(id) => [self.firm_activity.shares(firm, id), 0, 0, 0],
        }
    }
}
