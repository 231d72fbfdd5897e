//! Listing rules: tick tables, the day's reference price and limits, and long names.
//!
//! An instrument has a copy of its tick table, because tables never change. What a typical order
//! needs of table and limits is precomputed as a [`PriceRange`] in the instrument's first cache
//! line, so an order costs the same with these rules as without.

use rialto_protocol::types::command::{InstrumentName, TickTableDefine};
use rialto_protocol::types::{
    InstrumentId, ListingRules, NAME_BYTES_MAX, Phase, Price, Quantity, Refusal, RejectReason,
    Rules, SnapshotError, SnapshotReader, SnapshotWriter, TickStep, TickTable, Ticks, consistent,
    name_in, pad_name,
};
use zerocopy::{FromBytes as _, IntoBytes as _};

use super::prints::Prints;
use crate::order_manager::{Instrument, OrderManager};

/// The tick tables, and the names that do not fit into the rows of instruments.
#[derive(Debug, Default)]
pub(crate) struct Listings {
    /// By number, which begins with 1.
    pub(crate) tables: Vec<TickTable>,
    /// By instrument number; instruments beyond the end have none. Blank = none.
    names: Vec<[u8; NAME_BYTES_MAX]>,
}

const NO_NAME: [u8; NAME_BYTES_MAX] = [b' '; NAME_BYTES_MAX];

impl Listings {
    /// The long name of an instrument, as records store it.
    pub(crate) fn name(&self, id: InstrumentId) -> Option<&[u8; NAME_BYTES_MAX]> {
        self.names.get(usize::from(id.0)).filter(|&name| *name != NO_NAME)
    }

    fn set_name(&mut self, id: InstrumentId, name: &[u8; NAME_BYTES_MAX]) {
        let place = usize::from(id.0);
        self.names.resize(self.names.len().max(place + 1), NO_NAME);
        self.names[place] = *name;
    }
}

/// Prices within the daily limits that have one tick size. It only saves time: a price outside it
/// is checked against table and limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PriceRange {
    lowest: u32,
    highest: u32,
    tick: u32,
}

impl PriceRange {
    /// Has no price.
    pub(in crate::order_manager) const EMPTY: Self = Self { lowest: 1, highest: 0, tick: 1 };

    /// Whether the price is in the range and on a tick.
    #[inline(always)]
    pub(in crate::order_manager) fn has(self, price: Price) -> bool {
        let is_within = u64::from(self.lowest) <= price.0 && price.0 <= u64::from(self.highest);
        is_within && price.0.is_multiple_of(self.tick.into())
    }
}

impl Instrument {
    /// The prices that are on its ticks.
    #[must_use]
    #[inline]
    pub fn ticks(&self) -> Ticks<'_> {
        Ticks::new(self.tick_size, &self.tick_table)
    }

    /// Checks the price of a limit order or of a correction against ticks and daily limits.
    #[inline(always)]
    pub(in crate::order_manager) fn check_limit(&self, price: Price) -> Result<(), RejectReason> {
        if self.trading.usual.has(price) { Ok(()) } else { self.check_unusual_limit(price) }
    }

    #[cold]
    #[inline(never)]
    fn check_unusual_limit(&self, price: Price) -> Result<(), RejectReason> {
        let is_in_range = (Price(1)..=self.controls.highest_price).contains(&price);
        if !is_in_range || !self.ticks().allows(price) {
            return Err(RejectReason::InvalidPrice);
        }
        if self.day.allows(price) { Ok(()) } else { Err(RejectReason::FatFinger) }
    }

    /// Computes the prices of the next day. No order may be open.
    pub(in crate::order_manager) fn prepare_day(&mut self, rules: Rules) {
        let follows = self.rules.follows_close;
        self.set_day(if follows { self.trading.last_price } else { self.reference_price }, rules);
    }

    pub(in crate::order_manager) fn set_day(&mut self, reference: Price, rules: Rules) {
        let reference = if self.rules.has_day_prices() { reference } else { Price(0) };
        let tick = self.ticks().at(reference);
        self.day = self.rules.day_prices_by(reference, self.ticks(), |width| match width {
            _ if !rules.limits_are_of_the_date() => width,
            _ if self.controls.cuts_limit_width => (width - width % tick).max(tick),
            _ => width.max(tick),
        });
        self.find_usual_prices();
    }

    /// Starts a session in `phase`. A halt continues into it: only an operator ends it.
    pub(crate) fn start_day(&mut self, phase: Phase, rules: Rules) {
        let is_halted = self.trading.phase == Phase::Halted
            || self.controls.halt_reason().is_some() && !self.retired;
        self.trading.phase = if is_halted { Phase::Halted } else { phase };
        // Bands and collars are measured from the last price, so it must be within the limits.
        if self.controls.date_reference == Price(0) {
            self.prepare_day(rules);
            if self.day.limits.is_some() {
                self.trading.last_price = self.day.reference;
            }
        } else {
            self.set_day(self.controls.date_reference, rules);
            self.trading.last_price = self.within_limits(self.trading.last_price);
        }
        self.find_usual_prices();
        self.set_collar();
        let controls = &mut self.controls;
        let price = self.trading.last_price;
        // The session before has ended at its close, which an odd lot may have followed.
        let goes_on = controls.prints.last_price() == price
            || rules.busts_name_prices() && controls.prints.close() == price;
        if std::mem::take(&mut controls.begins_anew) || !goes_on {
            controls.prints = Prints::after(price);
        }
        controls.anchor = price;
        controls.extensions = 0;
        controls.date_reference = self.day.reference;
    }

    /// Records the price of a trade.
    pub(crate) fn trade_at(&mut self, price: Price) {
        self.trading.last_price = price;
        if self.trading.collar == Price(0) {
            self.set_collar();
        }
        let PriceRange { lowest, highest, .. } = self.trading.usual;
        if !(lowest.into()..=highest.into()).contains(&price.0) {
            self.find_usual_prices();
        }
    }

    /// Takes the step of the table that has the last price, since most orders are near it.
    #[cold]
    pub(super) fn find_usual_prices(&mut self) {
        let (TickStep { from, tick }, last) = self.ticks().step(self.trading.last_price);
        let (lowest, highest) = self.day.limits.unwrap_or((Price(1), Price::MAX));
        let short = |price: u64| u32::try_from(price).expect("at most Price::MAX");
        let lowest = short(from.max(lowest).0);
        let highest = short(last.min(highest).min(self.controls.highest_price).0);
        self.trading.usual = PriceRange { lowest, highest, tick: short(tick) };
    }

    /// The nearest price within the daily limits.
    pub(in crate::order_manager) fn within_limits(&self, price: Price) -> Price {
        self.day.limits.map_or(price, |(lowest, highest)| price.max(lowest).min(highest))
    }
}

impl OrderManager {
    /// Defines a tick table.
    pub(crate) fn define_tick_table(&mut self, define: &TickTableDefine) -> Result<(), Refusal> {
        let number = usize::from(define.table);
        let count = self.listings.tables.len();
        if (1..=count).contains(&number) {
            return Err(Refusal::Exists);
        }
        if number != count + 1 || !define.steps.is_sound() {
            return Err(Refusal::Invalid);
        }
        self.listings.tables.push(define.steps);
        Ok(())
    }

    /// Sets or removes the long name of an instrument.
    pub(crate) fn name_instrument(&mut self, c: &InstrumentName) -> Result<InstrumentId, Refusal> {
        name_in(&c.name).ok_or(Refusal::Invalid)?;
        let id = self.instrument(c.symbol).ok_or(Refusal::Unknown)?;
        self.listings.set_name(id, &c.name);
        Ok(id)
    }

    /// Checks the listing rules in a command for an instrument with this tick size, and returns
    /// them with their table.
    pub(in crate::order_manager) fn check_rules(
        &self,
        rules: Option<ListingRules>,
        tick_size: u64,
    ) -> Result<(ListingRules, TickTable), Refusal> {
        if !self.rules.has_listing_rules() {
            return Ok((ListingRules::default(), TickTable::NONE));
        }
        let rules = rules.ok_or(Refusal::Invalid)?;
        let table = match usize::from(rules.tick_table).checked_sub(1) {
            Some(place) => *self.listings.tables.get(place).ok_or(Refusal::Unknown)?,
            None => TickTable::NONE,
        };
        let is_sound = table.suits(tick_size)
            && rules.daily_limit_bps <= ListingRules::DAILY_LIMIT_BPS_MAX
            && rules.round_lot <= Quantity::MAX.0;
        if is_sound { Ok((rules, table)) } else { Err(Refusal::Invalid) }
    }

    /// Whether a command that asks for it cuts the width of the daily limit. Version 3 refuses the
    /// byte, and earlier ones ignore it.
    pub(in crate::order_manager) const fn check_cut(&self, asks: bool) -> Result<bool, Refusal> {
        let has_rule = self.rules.limits_are_of_the_date();
        if asks && !has_rule && self.rules.has_listing_rules() {
            return Err(Refusal::Invalid);
        }
        Ok(asks && has_rule)
    }

    /// Writes the tables, then the rules, reference price and name of each instrument.
    pub(in crate::order_manager) fn write_listings(&self, out: &mut SnapshotWriter<'_>) {
        out.put(self.listings.tables.as_bytes());
        for row in self.instruments.rows() {
            let name = self.listings.name(row.id).and_then(|name| name_in(name));
            out.put(&(row.rules.to_bytes(), row.day.reference, name.unwrap_or_default()));
        }
    }

    /// Reads what [`OrderManager::write_listings`] wrote, if the snapshot's format has it.
    pub(in crate::order_manager) fn read_listings(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        if input.format() < 9 {
            self.instruments.rows_mut().iter_mut().for_each(|row| row.prepare_day(self.rules));
            return Ok(());
        }
        let wrong = SnapshotError::Contradiction;
        for bytes in input.take::<&[u8]>()?.chunks(size_of::<TickTable>()) {
            let table = TickTable::read_from_bytes(bytes).ok().filter(TickTable::is_sound);
            self.listings.tables.push(table.ok_or(wrong("an invalid tick table"))?);
        }
        consistent(self.listings.tables.len() <= u8::MAX.into(), "too many tick tables")?;
        for number in 1..=self.instruments.len() {
            let (rules, reference, name): ([u8; ListingRules::BYTES], Price, &str) =
                input.take()?;
            let &Instrument { id, tick_size, .. } = self.instruments.get(number).expect("dense");
            let checked = self.check_rules(ListingRules::from_bytes(&rules), tick_size);
            let row = self.instruments.get_mut(number).expect("as above");
            (row.rules, row.tick_table) = checked.map_err(|_| wrong("invalid listing rules"))?;
            row.set_day(reference, self.rules);
            if !name.is_empty() {
                self.listings.set_name(id, &pad_name(name).ok_or(wrong("an invalid name"))?);
            }
        }
        Ok(())
    }
}
