//! Resolved limits, and their storage: each distinct profile once, shared by many accounts.

use std::mem::offset_of;

use rialto_protocol::types::{LINE_BYTES, RiskKey};
use rialto_runtime::sys::prefault::prefaulted_room;

use super::{LimitSet, or_none, short, tightest};
use crate::order_manager::{IdMap, IndexSeed};

/// The inputs of a profile: the numbers of nine sets of limits, and whether it has exposure limits.
type Sources = ([u32; 9], bool);

/// The limits that apply to an account. Most orders need only the first cache line, which includes
/// [`Exposure::lowest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C, align(64))]
pub(super) struct Profile {
    pub(super) position: OrderLimits,
    pub(super) exposure: Exposure,
}

/// The limits that apply to an account in one instrument, or in all that have no limits of their
/// own. The largest number means that there is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::order_manager) struct OrderLimits {
    pub(in crate::order_manager) quantity_max: u32,
    /// Largest distance from the reference price, in basis points; `u32::MAX` = no collar.
    pub(in crate::order_manager) collar: u32,
    pub(in crate::order_manager) open_orders_max: u32,
    /// For all accounts of the firm together.
    pub(in crate::order_manager) firm_open_orders_max: u32,
    /// In milliseconds, 0 = none.
    pub(in crate::order_manager) duplicate_window_ms: u32,
    pub(in crate::order_manager) restricted: bool,
    pub(in crate::order_manager) no_market_orders: bool,
    pub(in crate::order_manager) notional_max: u64,
    pub(in crate::order_manager) shares_max: u64,
    /// For all accounts of the firm together.
    pub(in crate::order_manager) firm_shares_max: u64,
}

/// The limits that apply to an account in a currency, and those of its firm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub(in crate::order_manager) struct Exposure {
    /// The lowest of these limits.
    pub(in crate::order_manager) lowest: u64,
    pub(in crate::order_manager) account: ExposureMax,
    pub(in crate::order_manager) firm: ExposureMax,
}

/// Limits of gross and net exposure. The largest number means that there is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::order_manager) struct ExposureMax {
    pub(in crate::order_manager) gross: u64,
    pub(in crate::order_manager) net: u64,
}

const _: () = assert!(offset_of!(Profile, exposure) + size_of::<u64>() <= LINE_BYTES);

impl Profile {
    /// No limits.
    const NONE: Self = Self { position: OrderLimits::NONE, exposure: Exposure::NONE };

    /// A hash for the index. Equal hashes of different profiles are resolved by comparison.
    fn key(&self) -> u64 {
        let &Self { position, exposure: Exposure { account, firm, .. } } = self;
        let flags = u64::from(position.restricted) << 1 | u64::from(position.no_market_orders);
        let words = [
            u64::from(position.quantity_max) << 32 | u64::from(position.open_orders_max),
            u64::from(position.collar) << 32 | u64::from(position.duplicate_window_ms),
            u64::from(position.firm_open_orders_max) << 2 | flags,
            position.notional_max,
            position.shares_max,
            position.firm_shares_max,
            account.gross,
            account.net,
            firm.gross,
            firm.net,
        ];
        words.into_iter().fold(0, |key, word| key.rotate_left(13) ^ word)
    }
}

impl OrderLimits {
    /// No limits.
    pub(in crate::order_manager) const NONE: Self = Self {
        quantity_max: u32::MAX,
        collar: u32::MAX,
        open_orders_max: u32::MAX,
        firm_open_orders_max: u32::MAX,
        duplicate_window_ms: 0,
        restricted: false,
        no_market_orders: false,
        notional_max: u64::MAX,
        shares_max: u64::MAX,
        firm_shares_max: u64::MAX,
    };

    /// The tightest of these limits. Those of the firm count all its accounts together.
    pub(super) fn of(
        all: &[Option<&LimitSet>],
        of_firm: &[Option<&LimitSet>],
        of_account: &[Option<&LimitSet>],
    ) -> Self {
        let any = |key| tightest(key, all);
        Self {
            quantity_max: short(any(RiskKey::OrderQuantity)),
            collar: short(any(RiskKey::Collar)),
            open_orders_max: short(tightest(RiskKey::OpenOrders, of_account)),
            firm_open_orders_max: short(tightest(RiskKey::OpenOrders, of_firm)),
            duplicate_window_ms: u32::try_from(any(RiskKey::DuplicateWindow))
                .expect("bounded when it was set"),
            restricted: any(RiskKey::Restricted) != 0,
            no_market_orders: any(RiskKey::NoMarketOrders) != 0,
            notional_max: or_none(any(RiskKey::OrderNotional)),
            shares_max: or_none(tightest(RiskKey::SharesPerDay, of_account)),
            firm_shares_max: or_none(tightest(RiskKey::SharesPerDay, of_firm)),
        }
    }
}

impl Exposure {
    /// No limits.
    pub(super) const NONE: Self = {
        let none = ExposureMax { gross: u64::MAX, net: u64::MAX };
        Self { lowest: u64::MAX, account: none, firm: none }
    };

    /// Those of an account and its firm.
    pub(in crate::order_manager) fn of(account: ExposureMax, firm: ExposureMax) -> Self {
        let lowest = account.gross.min(account.net).min(firm.gross).min(firm.net);
        Self { lowest, account, firm }
    }
}

impl ExposureMax {
    /// The tightest of these limits.
    pub(super) fn of(sets: &[Option<&LimitSet>]) -> Self {
        Self {
            gross: or_none(tightest(RiskKey::GrossExposure, sets)),
            net: or_none(tightest(RiskKey::NetExposure, sets)),
        }
    }
}

/// The profiles of one generation.
#[derive(Debug)]
pub(super) struct Profiles {
    rows: Vec<Profile>,
    by_key: IdMap,
    /// The sources of the latest profile, and its place. Most accounts have the same as the one
    /// before.
    latest: Option<(Sources, u32)>,
}

impl Profiles {
    /// Empty, with room for `max` profiles.
    pub(super) fn new(max: usize, seed: IndexSeed) -> Self {
        let by_key = IdMap::with_capacity(max, seed);
        Self { rows: prefaulted_room(Profile::NONE, max), by_key, latest: None }
    }

    /// The place of the latest profile, if it has these sources.
    pub(super) fn latest(&self, sources: Sources) -> Option<u32> {
        self.latest.filter(|(latest, _)| *latest == sources).map(|(_, place)| place)
    }

    /// Returns the place of an equal profile, or adds this one, which has these sources.
    /// Profiles with equal keys are compared.
    pub(super) fn keep(&mut self, sources: Sources, profile: Profile) -> u32 {
        let key = profile.key();
        let known = self.by_key.get(key, |id| self.rows[id as usize - 1] == profile);
        let number = known.unwrap_or_else(|| {
            self.rows.push(profile);
            let number = u32::try_from(self.rows.len()).expect("at most PROFILES_MAX");
            self.by_key.insert(key, number, |_| false);
            number
        });
        self.latest = Some((sources, number - 1));
        number - 1
    }

    pub(super) fn get(&self, place: u32) -> &Profile {
        &self.rows[place as usize]
    }

    /// The profile at a place, which may not exist.
    pub(super) fn find(&self, place: u32) -> Option<&Profile> {
        self.rows.get(place as usize)
    }

    /// Whether there is no room for two more, which an order may need.
    pub(super) fn are_full(&self) -> bool {
        self.rows.len() + 2 > self.rows.capacity()
    }

    pub(super) fn clear(&mut self) {
        self.rows.clear();
        self.by_key.clear();
        self.latest = None;
    }
}
