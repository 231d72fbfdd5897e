//! An instrument's state for the rules of version 4: halts, safeguards, and the prices of its date.
//!
//! Earlier snapshots have no room for it, so the activation sets all of it.

use rialto_protocol::types::{
    HaltCause, MatchNumber, Nanos, Phase, Price, Safeguards, SnapshotError, SnapshotReader,
    SnapshotWriter, consistent,
};
use serde::{Deserialize, Serialize};

use super::prints::Prints;
use crate::order_manager::{Instrument, Issue, OrderManager};

/// The reason code of each [`HaltCause`] that is in force.
pub(crate) type Halts = [Option<[u8; 4]>; HaltCause::ALL.len()];

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub(crate) struct Controls {
    pub(crate) prints: Prints,
    /// The number of open orders with conditions.
    #[serde(skip)]
    pub(crate) conditional: u32,
    /// Whether the next session must not begin with continuous trading.
    #[serde(skip)]
    pub(crate) reopens: bool,
    /// Whether the next session begins in the phase in which the last one has ended.
    #[serde(skip)]
    pub(crate) keeps_phase: bool,
    /// Whether it was listed under version 9 or later, and has not traded yet.
    #[serde(skip)]
    pub(crate) is_new_listing: bool,
    /// The highest valid price: see `feed_bound`.
    #[serde(skip, default = "unbounded")]
    pub(in crate::order_manager) highest_price: Price,
    pub(crate) halts: Halts,
    pub(crate) safeguards: Safeguards,
    /// When the present auction is due, before its random delay.
    pub(crate) auction_due: Nanos,
    /// How often the present auction was extended.
    pub(crate) extensions: u32,
    /// The centre of the static corridor: the last auction's price, or the session's first one.
    pub(crate) anchor: Price,
    /// The reference price for further sessions of the date; 0 = they compute their own.
    pub(in crate::order_manager) date_reference: Price,
    /// The first event of the session.
    pub(crate) session_start: u64,
    /// Trades before this event were made under another reference price, perhaps before a split.
    pub(crate) final_before: u64,
    /// Whether the next session has another date or reference price.
    pub(in crate::order_manager) begins_anew: bool,
    pub(crate) cuts_limit_width: bool,
    pub(crate) issue: Issue,
}

const fn unbounded() -> Price {
    Price::MAX
}

impl Controls {
    pub(in crate::order_manager) fn begin_anew(&mut self) {
        self.date_reference = Price(0);
        self.begins_anew = true;
    }

    pub(in crate::order_manager) fn new(last_price: Price) -> Self {
        Self {
            prints: Prints::after(last_price),
            conditional: 0,
            reopens: false,
            keeps_phase: false,
            is_new_listing: false,
            highest_price: unbounded(),
            auction_due: Nanos::ZERO,
            halts: Halts::default(),
            safeguards: Safeguards::NONE,
            extensions: 0,
            anchor: last_price,
            date_reference: Price(0),
            session_start: 0,
            final_before: 0,
            begins_anew: false,
            cuts_limit_width: false,
            issue: Issue::NONE,
        }
    }

    /// The reason that the feed shows: the instrument's own before that of the market.
    pub(crate) fn halt_reason(&self) -> Option<[u8; 4]> {
        self.halts.into_iter().flatten().next()
    }
}

impl Instrument {
    /// The causes for which it is halted, since version 4 of the rules.
    pub fn halt_causes(&self) -> impl Iterator<Item = HaltCause> {
        HaltCause::ALL.into_iter().filter(|cause| self.controls.halts[*cause as usize].is_some())
    }

    pub(crate) const fn set_safeguards(&mut self, safeguards: Safeguards) {
        self.controls.safeguards = safeguards;
        self.trading.has_corridor =
            safeguards.dynamic_corridor_bps != 0 || safeguards.static_corridor_bps != 0;
    }

    /// Records a fill. `may_close` says whether it can set the closing price.
    #[inline(always)]
    pub(crate) fn add_print(&mut self, number: MatchNumber, price: Price, may_close: bool) {
        self.controls.prints.add(number, price, may_close);
        self.controls.is_new_listing = false;
    }

    /// The ticks within `bps` basis points of `centre`, and at least one to either side. `None`
    /// if `centre` or `bps` is 0.
    pub(crate) fn around(&self, centre: Price, bps: u64) -> Option<(Price, Price)> {
        let ticks = self.ticks();
        let width = centre.0.saturating_mul(bps) / 10_000;
        let below = ticks.floor(Price(centre.0.checked_sub(1)?));
        let lowest = ticks.ceil(Price(centre.0.saturating_sub(width))).min(below);
        let highest = ticks.floor(Price(centre.0 + width).min(Price::MAX));
        let highest = highest.max(ticks.ceil(Price(centre.0 + 1)));
        (bps != 0).then(|| (lowest.max(ticks.first()), highest.min(ticks.floor(Price::MAX))))
    }

    /// The prices at which a trade starts no volatility auction.
    #[cold]
    pub(crate) fn corridor(&self) -> Option<(Price, Price)> {
        let Safeguards { dynamic_corridor_bps, static_corridor_bps, .. } = self.controls.safeguards;
        let dynamic = self.around(self.trading.last_price, dynamic_corridor_bps.into());
        let both = dynamic
            .into_iter()
            .chain(self.around(self.controls.anchor, static_corridor_bps.into()));
        both.reduce(|one, other| (one.0.max(other.0), one.1.min(other.1)))
    }

    /// The prices at which its auction may end now. Each extension adds the width of the band.
    pub(crate) fn auction_collar(&self) -> Option<(Price, Price)> {
        let widths = u64::from(self.controls.extensions) + 1;
        self.around(self.trading.last_price, widths * u64::from(self.trading.band_bps))
    }
}

impl OrderManager {
    /// Version 4 begins. A halt in force counts as the instrument's own.
    pub(crate) fn begin_controls(&mut self) {
        for row in self.instruments.rows_mut() {
            let halts = [(row.trading.phase == Phase::Halted).then_some([b' '; 4]), None, None];
            let date_reference = row.day.reference;
            row.controls =
                Controls { halts, date_reference, ..Controls::new(row.trading.last_price) };
        }
    }

    /// The limits are written too, because they may be from before the activation.
    pub(in crate::order_manager) fn write_controls(&self, out: &mut SnapshotWriter<'_>) {
        for row in self.instruments.rows() {
            out.put(&(&row.controls, row.day.limits));
            if out.format() >= 11 {
                out.put(&row.controls.reopens);
            }
            if out.format() >= 14 {
                out.put(&row.controls.is_new_listing);
                out.put(&row.controls.keeps_phase);
            }
        }
    }

    pub(in crate::order_manager) fn read_controls(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for row in self.instruments.rows_mut() {
            (row.controls, row.day.limits) = input.take()?;
            row.controls.reopens = input.format() >= 11 && input.take()?;
            row.controls.is_new_listing = input.format() >= 14 && input.take()?;
            row.controls.keeps_phase = input.format() >= 14 && input.take()?;
            let Controls { prints, anchor, safeguards, .. } = row.controls;
            let is_price = |price| price <= Price::MAX && row.ticks().allows(price);
            let has_limits = row.day.limits.is_none_or(|it| is_price(it.0) && is_price(it.1));
            let is_sound = prints.is_sound() && anchor <= Price::MAX && has_limits;
            consistent(is_sound, "a price of the date is out of range")?;
            row.set_safeguards(safeguards);
            row.find_usual_prices();
        }
        Ok(())
    }
}
