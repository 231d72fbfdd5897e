//! Changes of definitions: instruments that get other terms or symbols, are retired or split, ports
//! with a new secret, and removed fees. The rules for these changes are here; the engine handles
//! the open orders that they affect.

use rialto_protocol::types::command::{
    FeeRemove, FirmDefine, InstrumentSplit, InstrumentUpdate, SecretReplace,
};
use rialto_protocol::types::{
    Date, FirmId, InstrumentId, OwnPort, PortId, PortName, Price, Quantity, Refusal, RiskKey,
    RiskScope, Rules, SelfMatchKey, Ticks,
};

use super::table::{is_name, name_key};
use super::wallet::BalanceId;
use super::{Asset, FeePayer, Instrument, OrderManager, Subject};

/// The largest number on either side of a split's ratio. A larger number is assumed to be a
/// mistake.
pub const RATIO_MAX: u32 = 10_000;

/// Other changes that a corporate action causes.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// The changed balances, each with its difference.
    pub(crate) balances: Vec<(BalanceId, i64)>,
    /// The changed limits in shares of this instrument, with their new values.
    pub(crate) limits: Vec<(Subject, RiskKey, u64)>,
    pub(crate) short_limits: Vec<(Subject, u64)>,
}

/// The ratio of a split: `new` shares replace `old` ones.
#[derive(Clone, Copy, Debug)]
struct Ratio {
    new: u32,
    old: u32,
}

impl Ratio {
    /// The number of shares after the split. Fractions are dropped.
    fn shares(self, before: i64) -> i64 {
        let after = i128::from(before) * i128::from(self.new) / i128::from(self.old);
        i64::try_from(after).unwrap_or(if before < 0 { i64::MIN } else { i64::MAX })
    }

    /// The price after the split, rounded to the nearest tick above zero.
    fn price(self, before: Price, tick: u64) -> Price {
        if before == Price(0) {
            return before;
        }
        let new = u128::from(self.new);
        let old = u128::from(self.old);
        let step = u128::from(tick) * new;
        let ticks = (u128::from(before.0) * old + step / 2) / step;
        let most = Price::MAX.0 / tick;
        let ticks = u64::try_from(ticks).unwrap_or(most).clamp(1, most.max(1));
        Price(ticks * tick)
    }
}

impl OrderManager {
    /// Changes the definition of an instrument. Terms that open orders were checked against change
    /// only while there are none, between two days.
    ///
    /// # Errors
    /// The reason why the change is refused.
    pub(crate) fn update_instrument(
        &mut self,
        update: &InstrumentUpdate,
        day_is_open: bool,
    ) -> Result<InstrumentId, Refusal> {
        let &InstrumentUpdate { symbol, new_symbol, lot_size, tick_size, reference_price, .. } =
            update;
        require(is_name(&new_symbol.0) && update.short_allowed <= 1 && update.retired <= 1)?;
        require(are_terms(lot_size, tick_size, reference_price))?;
        let id = self.instrument(symbol).ok_or(Refusal::Unknown)?;
        let row = self.instruments.get(id.0.into()).expect("found");
        let retired = update.retired == 1;
        let fixed = (new_symbol, lot_size, tick_size, reference_price, update.market_category);
        let was =
            (row.symbol, row.lot_size, row.tick_size, row.reference_price, row.market_category);
        let cuts = self.check_cut(update.cuts_limit_width())?;
        let (rules, tick_table) = self.check_rules(update.rules(), tick_size)?;
        if day_is_open
            && (fixed, retired, rules, cuts)
                != (was, row.retired, row.rules, row.controls.cuts_limit_width)
        {
            return Err(Refusal::Day);
        }
        if new_symbol != symbol {
            self.instruments.rename(id.0.into(), name_key(&new_symbol.0))?;
        }
        let row = self.instruments.get_mut(id.0.into()).expect("found");
        if reference_price != row.reference_price {
            row.trading.last_price = reference_price;
            row.controls.begin_anew();
        }
        row.controls.cuts_limit_width = cuts;
        *row = Instrument {
            symbol: new_symbol,
            display_symbol: update.display_symbol,
            lot_size,
            tick_size,
            reference_price,
            market_category: update.market_category,
            product: update.product,
            short_allowed: update.short_allowed == 1,
            retired,
            rules,
            tick_table,
            ..*row
        };
        if !day_is_open {
            row.prepare_day(self.rules);
        }
        Ok(id)
    }

    /// Splits or consolidates the shares of an instrument. No day is open, so no shares are held by
    /// orders.
    ///
    /// # Errors
    /// The reason why the split is refused. Then nothing has changed.
    pub(crate) fn split(
        &mut self,
        split: &InstrumentSplit,
        remainder: Option<BalanceId>,
    ) -> Result<(InstrumentId, Effects), Refusal> {
        let &InstrumentSplit { symbol, new_shares: new, old_shares: old, date, .. } = split;
        require(is_sound(split))?;
        let id = self.instrument(symbol).ok_or(Refusal::Unknown)?;
        let after =
            self.instruments.get(id.0.into()).expect("found").terms_after(split, self.rules)?;
        let ratio = Ratio { new, old };
        let balances =
            self.wallet.split(Asset::Shares(id), |total| ratio.shares(total), remainder)?;
        let limit_after = |shares| {
            let shares = i64::try_from(shares).unwrap_or(i64::MAX);
            u64::try_from(ratio.shares(shares)).unwrap_or(0).max(1)
        };
        let limits = self.split_limits(id, limit_after);
        let short_limits = self.short_limits.split(id, limit_after);
        let row = self.instruments.get_mut(id.0.into()).expect("found");
        row.tick_size = after.tick_size;
        row.lot_size = after.lot_size;
        row.last_split = date;
        if row.controls.issue.shares != 0 {
            row.controls.issue.shares = limit_after(row.controls.issue.shares);
        }
        row.rebase(after.reference_price, self.rules);
        Ok((id, Effects { balances, limits, short_limits }))
    }

    /// Changes a firm between two days; `None` if the definition is no change that is allowed.
    pub(crate) fn change_firm(&mut self, define: &FirmDefine) -> Option<FirmId> {
        self.raise_firm(define).or_else(|| self.prevent_self_matches(define))
    }

    /// Raises the open orders of a firm; `None` if the definition is no raise
    /// within the capacity.
    fn raise_firm(&mut self, define: &FirmDefine) -> Option<FirmId> {
        let id = self.firm(define.code).filter(|_| self.rules.firm_limits_rise())?;
        let left = self.orders_left();
        let firm = self.firms.get_mut(id.0.into())?;
        let more = define.open_orders_max.saturating_sub(firm.open_orders_max);
        if !(1..=left).contains(&more) || define.self_match_key != firm.self_match_key.byte() {
            return None;
        }
        firm.open_orders_max += more;
        firm.find_room();
        // Their windows have the old size, and the next day forgets them anyway.
        self.client_order_ids.start_day();
        Some(id)
    }

    /// Turns self-match prevention on for a firm that has none; `None` if the definition asks for
    /// anything else. It never changes again, because brokers rely on it.
    fn prevent_self_matches(&mut self, define: &FirmDefine) -> Option<FirmId> {
        let id = self.firm(define.code).filter(|_| self.rules.self_match_can_be_set())?;
        let firm = self.firms.get_mut(id.0.into())?;
        let key = SelfMatchKey::from_byte(define.self_match_key)?;
        let turns_on = firm.self_match_key == SelfMatchKey::None && key != SelfMatchKey::None;
        if !turns_on || define.open_orders_max != firm.open_orders_max {
            return None;
        }
        firm.self_match_key = key;
        Some(id)
    }

    /// Replaces the secret of a port.
    ///
    /// # Errors
    /// The reason why the change is refused.
    pub(crate) fn replace_secret(&mut self, replace: &SecretReplace) -> Result<PortId, Refusal> {
        require(replace.ends_session <= 1)?;
        let id = self.ports.find(name_key(&replace.port.upper().0)).ok_or(Refusal::Unknown)?;
        let port = self.ports.get_mut(id).expect("found");
        port.verifier = replace.verifier;
        Ok(port.id)
    }

    /// Checks that a new port fits. The venue's own ports have room beyond the capacity, which an
    /// exchange chose for ever, perhaps before it became a venue.
    pub(super) fn check_room_for_port(&self, name: PortName) -> Result<(), Refusal> {
        if self.ports.len() < self.ports_max || self.port_named(name).is_some() {
            return Ok(());
        }
        let own = OwnPort::EVERY.iter().flat_map(|user| user.names());
        let own = own.filter(|&&name| self.port_named(name).is_some()).count();
        let others = self.ports.rows().len() - own;
        let fits = OwnPort::named(name).is_some() || others < self.ports_max as usize;
        if fits && self.rules.has_registry() { Ok(()) } else { Err(Refusal::Capacity) }
    }

    /// The port with this name, which is in upper case.
    #[must_use]
    pub fn port_named(&self, name: PortName) -> Option<&super::Port> {
        self.ports.get(self.ports.find(name_key(&name.0))?)
    }

    /// Removes the fees set for a firm or a symbol. Open orders keep the fees with which they were
    /// entered.
    ///
    /// # Errors
    /// The reason why the removal is refused.
    pub(crate) fn remove_fee(&mut self, remove: &FeeRemove) -> Result<FeePayer, Refusal> {
        match RiskScope::from_byte(remove.scope) {
            Some(RiskScope::Firm) => {
                let id = self.firm(remove.firm).ok_or(Refusal::Unknown)?;
                let row = self.firms.get_mut(id.0.into()).expect("found");
                row.rates.take().ok_or(Refusal::Unknown)?;
                Ok(FeePayer::Firm(id))
            }
            Some(RiskScope::Symbol) => {
                let id = self.instrument(remove.symbol).ok_or(Refusal::Unknown)?;
                let row = self.instruments.get_mut(id.0.into()).expect("found");
                row.rates.take().ok_or(Refusal::Unknown)?;
                Ok(FeePayer::Symbol(id))
            }
            _ => Err(Refusal::Invalid),
        }
    }
}

impl Instrument {
    /// The split with the tick, lot and reference price that apply after it.
    pub(super) fn terms_after(
        &self,
        split: &InstrumentSplit,
        rules: Rules,
    ) -> Result<InstrumentSplit, Refusal> {
        require(is_sound(split))?;
        if split.date <= self.last_split {
            return Err(Refusal::Exists);
        }
        let ratio = Ratio { new: split.new_shares, old: split.old_shares };
        let given = |given: u64, usual: u64| if given == 0 { usual } else { given };
        let tick_size = given(split.tick_size, self.tick_size);
        let lot_size = if split.lot_size == 0 { self.lot_size } else { split.lot_size };
        require(self.tick_table.suits(tick_size) && tick_size <= Price::MAX.0)?;
        let ticks = Ticks::new(tick_size, &self.tick_table);
        let price = match ratio.price(self.trading.last_price, tick_size.max(1)) {
            Price(0) => Price(0),
            // Rounded twice, a price just below the middle of two ticks would go up.
            price if rules.has_corporate_actions() => {
                let below = ticks.floor(price);
                let above = ticks.ceil(price);
                let exact = u128::from(self.trading.last_price.0) * u128::from(ratio.old);
                let is_low = 2 * exact < u128::from(below.0 + above.0) * u128::from(ratio.new);
                if is_low { below } else { above }.max(ticks.first())
            }
            price => ticks.nearest(price).max(ticks.first()),
        };
        let reference_price = Price(given(split.reference_price.0, price.0));
        require(are_terms(lot_size, tick_size, reference_price))?;
        Ok(InstrumentSplit { tick_size, reference_price, lot_size, ..*split })
    }

    /// Gives the next session this reference price.
    pub(super) fn rebase(&mut self, price: Price, rules: Rules) {
        self.reference_price = price;
        self.trading.last_price = price;
        self.controls.begin_anew();
        self.prepare_day(rules);
    }

    /// Whether positions, and therefore orders and trades, may have part of a lot.
    pub(crate) const fn has_odd_lots(&self, rules: Rules) -> bool {
        self.last_split != 0 && rules.has_corporate_actions()
    }
}

fn is_sound(
    &InstrumentSplit { new_shares: new, old_shares: old, date, .. }: &InstrumentSplit,
) -> bool {
    let is_ratio = (1..=RATIO_MAX).contains(&new) && (1..=RATIO_MAX).contains(&old) && new != old;
    is_ratio && Date::from_number(date).is_some()
}

/// Whether the terms are valid for an instrument.
fn are_terms(lot_size: u32, tick_size: u64, reference_price: Price) -> bool {
    (1..=Quantity::MAX.0).contains(&lot_size)
        && (1..=Price::MAX.0).contains(&tick_size)
        && reference_price <= Price::MAX
}

pub(super) fn require(rule: bool) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(Refusal::Invalid) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_rounds_shares_towards_zero_and_prices_to_the_nearest_tick() {
        let two_for_one = Ratio { new: 2, old: 1 };
        let one_for_ten = Ratio { new: 1, old: 10 };
        assert_eq!([7, -7, 0].map(|shares| two_for_one.shares(shares)), [14, -14, 0]);
        assert_eq!([19, -19, 9].map(|shares| one_for_ten.shares(shares)), [1, -1, 0]);
        assert_eq!(one_for_ten.shares(i64::MAX), i64::MAX / 10);
        assert_eq!(two_for_one.shares(i64::MAX), i64::MAX);
        assert_eq!(two_for_one.price(Price(250_100), 100), Price(125_100));
        assert_eq!(one_for_ten.price(Price(71_500), 100), Price(715_000));
        assert_eq!(two_for_one.price(Price(100), 100), Price(100), "at least one tick");
        assert_eq!(two_for_one.price(Price(0), 100), Price(0), "no price stays no price");
        assert_eq!(one_for_ten.price(Price::MAX, 1), Price::MAX);
    }
}
