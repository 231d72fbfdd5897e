//! The wallet: how much every account owns of every currency and instrument, and how much of it
//! open orders hold.
//!
//! Only the wallet changes balances. A balance never falls below the held amount, except by short
//! selling, on the fee account, and by busts. Every move is balanced: it gives to some accounts
//! exactly what it takes from others.

use rialto_protocol::types::{CurrencyId, FirmId, InstrumentId, Quantity, Refusal};
use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::{prefaulted, prefaulted_room};
use serde::{Deserialize, Serialize};

use super::limits::ProfileRef;
use super::table::index;
use super::{Capacity, IdMap, IndexSeed, KeyHash};

mod actions;
mod audit;
mod snapshot;

use audit::{Audit, Flow, Sums};

/// The asset that a balance counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Asset {
    /// Cash in a currency.
    Cash(CurrencyId),
    /// Shares of an instrument.
    Shares(InstrumentId),
}

/// The dense number of a balance, from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceId(u32);

impl BalanceId {
    /// A balance with this number, for tests.
    #[cfg(any(test, feature = "scenarios"))]
    pub(super) const fn any(number: u32) -> Self {
        Self(number)
    }

    /// The place of the balance among all balances; out of range for the number 0, which means no
    /// balance.
    pub(super) const fn index(self) -> usize {
        index(self.0)
    }

    /// As [`BalanceId::index`], but `None` for the number 0.
    pub(super) fn checked_index(self) -> Option<usize> {
        (self.0 as usize).checked_sub(1)
    }
}

/// The amount that an account owns of one asset, and today's activity in it. One cache line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(C, align(64))]
pub struct Balance {
    /// The dense number of the account.
    pub account: u32,
    /// The asset.
    pub asset: Asset,
    /// The whole amount, including what is held. It is negative only through short selling, through
    /// rebates on the fee account, or if busted proceeds were already spent.
    pub total: i64,
    /// The part that open orders hold, never negative. It exceeds `total` only through short sales,
    /// which need no cover.
    pub held: i64,
    /// Today's activity, counted for risk limits.
    pub(super) today: Activity,
    /// Refers to the account's risk limits, as resolved when they were last needed.
    #[serde(skip)]
    pub(super) profile: ProfileRef,
}

const _: () = assert!(size_of::<Balance>() == 64);

/// Today's activity in a balance, or of a firm. Counts stop at the largest number; they only serve
/// risk limits, and no money depends on them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Activity {
    /// For cash: the value of purchases and of open buys. For shares: all traded shares and those
    /// of all open orders.
    pub(super) buys: i64,
    /// For cash: the value of purchases.
    pub(super) bought: i64,
    /// For cash: the value of sales and of open sales.
    pub(super) sells: i64,
    /// For cash: the value of sales.
    pub(super) sold: i64,
}

impl Activity {
    /// Each count, in the order of the fields.
    #[cfg(any(test, feature = "scenarios"))]
    pub(super) fn counts(self) -> [i64; 4] {
        let Self { buys, bought, sells, sold } = self;
        [buys, bought, sells, sold]
    }
}

impl Balance {
    /// An empty balance.
    const fn empty(account: u32, asset: Asset) -> Self {
        let today = Activity { buys: 0, bought: 0, sells: 0, sold: 0 };
        Self { account, asset, total: 0, held: 0, today, profile: ProfileRef::NONE }
    }

    /// The counts for risk limits.
    #[cfg(any(test, feature = "scenarios"))]
    pub(crate) fn counts(&self) -> [i64; 4] {
        self.today.counts()
    }

    /// The amount that new orders can use.
    #[must_use]
    pub const fn available(&self) -> i64 {
        // This cannot overflow: supplies are limited, and so are the shares of all orders.
        self.total - self.held
    }

    /// Changes the part that open orders hold.
    ///
    /// # Panics
    /// If less than nothing would be held.
    #[inline(always)]
    pub(super) fn hold_more(&mut self, amount: i64) {
        self.held += amount;
        assert!(self.held >= 0, "a release of {} too much", -self.held);
    }
}

/// The accounts and amounts of a fill.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settlement {
    /// The buyer's firm.
    pub(crate) buyer_firm: FirmId,
    /// The seller's firm.
    pub(crate) seller_firm: FirmId,
    /// The buyer's cash.
    pub(crate) buyer_cash: BalanceId,
    /// The buyer's shares.
    pub(crate) buyer_shares: BalanceId,
    /// The seller's cash.
    pub(crate) seller_cash: BalanceId,
    /// The seller's shares.
    pub(crate) seller_shares: BalanceId,
    /// The amount that the buyer pays.
    pub(crate) notional: i64,
    /// The amount that the buyer's order held for these shares at its limit: at least `notional`.
    pub(crate) buyer_hold: i64,
    /// The value at which these shares were counted for the seller's limits while they were open.
    /// It may be lower or higher than `notional`.
    pub(crate) seller_value: i64,
    /// The number of shares that the seller delivers.
    pub(crate) quantity: Quantity,
    /// The buyer's fee; negative for a rebate.
    pub(crate) buyer_fee: i64,
    /// The amount that the buyer's order held for fees and no longer needs.
    pub(crate) buyer_fee_hold: i64,
    /// The seller's fee, paid out of the proceeds; negative for a rebate.
    pub(crate) seller_fee: i64,
    /// The fee account's balance, none if there are no fees.
    pub(crate) fee_cash: Option<BalanceId>,
}

/// All balances.
#[derive(Debug)]
pub struct Wallet {
    balances: Vec<Balance>,
    by_key: IdMap,
    max: usize,
    /// The net amount of transfers into the exchange, by currency and by instrument.
    cash_supply: Vec<i64>,
    share_supply: Vec<i64>,
    /// The changes made by the current move.
    cash_flow: Flow,
    share_flow: Flow,
    /// The sums that the balances should have. They are updated with every supply and every
    /// balance.
    kept: Sums,
    /// Sums the balances a few at a time, and compares the result with `kept`.
    audit: Audit,
}

/// The largest supply of any asset, positive or negative. It keeps sums far from overflow.
const SUPPLY_MAX: i64 = i64::MAX / 4;

impl Wallet {
    /// An empty wallet with room for the balances, currencies and instruments of `capacity`.
    #[must_use]
    pub(crate) fn new(capacity: &Capacity, seed: IndexSeed) -> Self {
        let max = capacity.balances as usize;
        let empty = Balance::empty(0, Asset::Cash(CurrencyId::NONE));
        Self {
            balances: prefaulted_room(empty, max),
            by_key: IdMap::with_capacity(max, seed),
            max,
            cash_supply: prefaulted(0, usize::from(capacity.currencies) + 1),
            share_supply: prefaulted(0, usize::from(capacity.instruments) + 1),
            cash_flow: Flow::default(),
            share_flow: Flow::default(),
            kept: Sums::default(),
            audit: Audit::default(),
        }
    }

    /// Prefetches a balance. Any number is allowed.
    pub(crate) fn prefetch_balance(&self, id: BalanceId) {
        prefetch_in(&self.balances, id.index());
    }

    /// Whether there is room for those of the account's balances in `assets` that do not exist yet.
    pub(crate) fn has_room(&self, account: u32, assets: &[Asset]) -> bool {
        let missing = assets.iter().filter(|&&asset| self.find(account, asset).is_none()).count();
        self.balances.len() + missing <= self.max
    }

    /// The balance of `account` in `asset`, which is opened if it does not exist. `None` if the
    /// wallet is full.
    pub(crate) fn open(&mut self, account: u32, asset: Asset) -> Option<BalanceId> {
        if let Some(id) = self.find(account, asset) {
            return Some(id);
        }
        if self.balances.len() == self.max {
            return None;
        }
        self.balances.push(Balance::empty(account, asset));
        let id = u32::try_from(self.balances.len()).expect("max is a u32");
        self.by_key.insert(key(account, asset), id, |_| false);
        Some(BalanceId(id))
    }

    /// A balance.
    #[must_use]
    pub fn get(&self, id: BalanceId) -> &Balance {
        &self.balances[id.index()]
    }

    /// Starts a day: resets today's activity, and removes empty balances, so that balances that are
    /// no longer used do not fill the wallet. Balances get new numbers, so no order may be open.
    pub(crate) fn start_day(&mut self) {
        self.balances.retain(|balance| balance.total != 0 || balance.held != 0);
        self.audit = Audit::default();
        for balance in &mut self.balances {
            balance.today = Activity::default();
        }
        self.by_key.clear();
        assert!(self.index_balances(), "two balances of an account in one asset");
    }

    /// Every balance, in the order in which they were opened.
    #[must_use]
    pub fn balances(&self) -> &[Balance] {
        &self.balances
    }

    /// The sum of all balances in an asset.
    #[must_use]
    pub fn supply(&self, asset: Asset) -> i64 {
        match asset {
            Asset::Cash(currency) => self.cash_supply[usize::from(currency.0)],
            Asset::Shares(instrument) => self.share_supply[usize::from(instrument.0)],
        }
    }

    /// Deposits an amount, or withdraws it if negative, and returns the changed balance.
    ///
    /// # Errors
    /// [`Refusal::Balance`] if less is available, [`Refusal::Invalid`] if the balance or the supply
    /// would be out of range, [`Refusal::Capacity`] if there is no room for a new balance.
    pub(crate) fn transfer(
        &mut self,
        account: u32,
        asset: Asset,
        amount: i64,
    ) -> Result<BalanceId, Refusal> {
        let supply = self.supply(asset).checked_add(amount).ok_or(Refusal::Invalid)?;
        if !(-SUPPLY_MAX..=SUPPLY_MAX).contains(&supply) {
            return Err(Refusal::Invalid);
        }
        let (total, available) = self.find(account, asset).map_or((0, 0), |id| {
            let balance = self.get(id);
            (balance.total, balance.available())
        });
        if amount < 0 && available.saturating_add(amount) < 0 {
            return Err(Refusal::Balance);
        }
        total.checked_add(amount).ok_or(Refusal::Invalid)?;
        let id = self.open(account, asset).ok_or(Refusal::Capacity)?;
        self.change(id, amount);
        *self.supply_mut(asset) = supply;
        self.kept.by_asset = self.kept.by_asset.wrapping_add(weighed(0, asset, amount));
        self.flow_mut(asset).add(asset, -amount);
        self.end_move();
        Ok(id)
    }

    /// Holds part of a balance for an order.
    ///
    /// # Panics
    /// If less is available. The checks of the order ensure that there is enough.
    pub(crate) fn hold(&mut self, id: BalanceId, amount: i64) {
        let balance = self.get_mut(id);
        assert!(amount > 0, "a hold of {amount}");
        assert!(balance.available() >= amount, "a hold of {amount} of {balance:?}");
        balance.held += amount;
    }

    /// Holds shares for a short sale, whether the account has them or not.
    pub(crate) fn hold_short(&mut self, id: BalanceId, quantity: Quantity) {
        self.get_mut(id).held += i64::from(quantity.0);
    }

    /// Releases an amount that an order no longer needs.
    ///
    /// # Panics
    /// If less is held.
    pub(crate) fn release(&mut self, id: BalanceId, amount: i64) {
        let balance = self.get_mut(id);
        assert!(amount > 0, "a release of {amount}");
        assert!(balance.held >= amount, "a release of {amount} of {balance:?}");
        balance.held -= amount;
    }

    /// Settles a fill: transfers cash, shares and fees, and releases what the orders held for them.
    ///
    /// # Panics
    /// If the orders held less than the fill needs, which would be a defect in the computation of
    /// holds.
    pub(crate) fn settle(&mut self, fill: &Settlement) {
        assert!(fill.notional >= 0, "a fill of {}", fill.notional);
        assert!(fill.buyer_hold >= fill.notional, "a fill beyond its hold: {fill:?}");
        assert!(fill.buyer_fee_hold >= fill.buyer_fee.max(0), "a fee beyond its hold: {fill:?}");
        assert!(fill.seller_fee <= fill.notional, "a fee beyond the proceeds: {fill:?}");
        let quantity = i64::from(fill.quantity.0);

        // Cash moves from the buyer to the seller and the fee account.
        self.release(fill.buyer_cash, fill.buyer_hold + fill.buyer_fee_hold);
        self.change(fill.buyer_cash, -fill.notional - fill.buyer_fee);
        self.change(fill.seller_cash, fill.notional - fill.seller_fee);
        let fees = fill.buyer_fee + fill.seller_fee;
        if fees != 0 {
            self.change(fill.fee_cash.expect("fees go somewhere"), fees);
        }

        // Shares move from the seller to the buyer.
        self.release(fill.seller_shares, quantity);
        self.change(fill.seller_shares, -quantity);
        self.change(fill.buyer_shares, quantity);
        self.end_move();
    }

    /// Ends a move and checks that it was balanced: what it took from some balances it gave to
    /// others, and what a transfer brought in is part of the supply. A command may make several
    /// moves, each in other assets.
    ///
    /// # Panics
    /// If cash or shares appeared or disappeared.
    pub(super) fn end_move(&mut self) {
        assert_eq!(self.cash_flow.sum, 0, "cash is not conserved: {:?}", self.cash_flow);
        assert_eq!(self.share_flow.sum, 0, "shares are not conserved: {:?}", self.share_flow);
        self.cash_flow.asset = None;
        self.share_flow.asset = None;
    }

    /// The hash of all balances: the sum, modulo 2^64, of each balance times an odd number derived
    /// from its account and asset. It is updated with every change, by one or two multiplications.
    /// The order of changes does not matter: equal balances have equal hashes, and different
    /// balances almost certainly have different ones. It detects accidental differences between
    /// nodes and is not meant to resist deliberate ones.
    #[must_use]
    pub(crate) const fn hash(&self) -> u64 {
        self.kept.hash
    }

    /// Changes a balance as part of a move. The held amount stays unchanged.
    ///
    /// # Panics
    /// If the balance overflows, which limited supplies prevent.
    pub(super) fn change(&mut self, id: BalanceId, amount: i64) {
        let balance = self.get_mut(id);
        balance.total = balance.total.checked_add(amount).expect("supplies are limited");
        let &mut Balance { account, asset, .. } = balance;
        self.kept.hash = self.kept.hash.wrapping_add(weighed(account, asset, amount));
        // The running audit has already summed this balance, so its sums must follow the change.
        if id.index() < self.audit.done {
            self.audit.sums.add(account, asset, amount);
        }
        self.flow_mut(asset).add(asset, amount);
    }

    fn flow_mut(&mut self, asset: Asset) -> &mut Flow {
        match asset {
            Asset::Cash(_) => &mut self.cash_flow,
            Asset::Shares(_) => &mut self.share_flow,
        }
    }

    pub(super) fn get_mut(&mut self, id: BalanceId) -> &mut Balance {
        &mut self.balances[id.index()]
    }

    /// An account's cash and shares.
    ///
    /// # Panics
    /// If one of them does not exist, or both are the same balance.
    #[inline(always)]
    pub(super) fn pair_mut(&mut self, cash: BalanceId, shares: BalanceId) -> [&mut Balance; 2] {
        let pair = self.balances.get_disjoint_mut([cash.index(), shares.index()]);
        pair.expect("cash and shares have two balances")
    }

    /// A copy of a balance, or an empty one if it does not exist.
    #[cold]
    pub(super) fn copy(&self, account: u32, asset: Asset) -> Balance {
        self.find(account, asset).map_or_else(|| Balance::empty(account, asset), |id| *self.get(id))
    }

    fn supply_mut(&mut self, asset: Asset) -> &mut i64 {
        match asset {
            Asset::Cash(currency) => &mut self.cash_supply[usize::from(currency.0)],
            Asset::Shares(instrument) => &mut self.share_supply[usize::from(instrument.0)],
        }
    }
}

/// The index of balances, by account and asset.
impl Wallet {
    /// The balance of `account` in `asset`, if it has one.
    #[must_use]
    pub fn find(&self, account: u32, asset: Asset) -> Option<BalanceId> {
        let is_it = |id| self.is(BalanceId(id), account, asset);
        self.by_key.get(key(account, asset), is_it).map(BalanceId)
    }

    /// Whether the balance is that of `account` in `asset`. Any number is allowed.
    pub(super) fn is(&self, id: BalanceId, account: u32, asset: Asset) -> bool {
        let balance = self.balances.get(id.index());
        balance.is_some_and(|balance| (balance.account, balance.asset) == (account, asset))
    }

    /// The probable balance with the key of this hash, not verified; the number 0 if there is none.
    pub(crate) fn likely(&self, key: KeyHash) -> BalanceId {
        BalanceId(self.by_key.likely(key))
    }

    /// Prefetches the index entry of the balance of `account` in `asset`.
    pub(crate) fn prefetch(&self, account: u32, asset: Asset) -> KeyHash {
        self.by_key.prefetch(key(account, asset))
    }

    /// Adds all balances to the index, which is empty. Returns whether their keys are distinct.
    fn index_balances(&mut self) -> bool {
        /// The index entry of the balance that is this many places ahead is prefetched.
        const SOON: usize = 16;
        let Self { balances, by_key, .. } = self;
        (1..).zip(balances.iter()).all(|(id, balance)| {
            if let Some(soon) = balances.get(index(id) + SOON) {
                by_key.prefetch(key(soon.account, soon.asset));
            }
            let &Balance { account, asset, .. } = balance;
            let is_it = |id| {
                let other: &Balance = &balances[index(id)];
                (other.account, other.asset) == (account, asset)
            };
            let is_new = by_key.get(key(account, asset), is_it).is_none();
            if is_new {
                by_key.insert(key(account, asset), id, |_| false);
            }
            is_new
        })
    }
}

/// The index key of the balance of `account` in `asset`.
const fn key(account: u32, asset: Asset) -> u64 {
    let asset = match asset {
        Asset::Cash(currency) => currency.0 as u64,
        Asset::Shares(instrument) => 1 << 16 | instrument.0 as u64,
    };
    (account as u64) << 32 | asset
}

/// The contribution of an amount to the hash of all balances.
const fn weighed(account: u32, asset: Asset, amount: i64) -> u64 {
    // Mixes the bits as `splitmix64` does, so that similar keys give very different factors.
    let mixed = key(account, asset).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93);
    ((mixed ^ (mixed >> 32)) | 1).wrapping_mul(amount.cast_unsigned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASH: Asset = Asset::Cash(CurrencyId(1));
    const OTHER: Asset = Asset::Shares(InstrumentId(2));
    const SEED: IndexSeed = IndexSeed::new([7; 16]);
    const SHARES: Asset = Asset::Shares(InstrumentId(1));

    fn wallet(balances: u32) -> Wallet {
        Wallet::new(&Capacity { balances, ..Capacity::SMALL }, SEED)
    }

    fn funded(wallet: &mut Wallet, account: u32, asset: Asset, amount: i64) -> BalanceId {
        if amount != 0 {
            wallet.transfer(account, asset, amount).unwrap();
        }
        wallet.open(account, asset).unwrap()
    }

    #[test]
    fn a_fill_transfers_cash_and_shares_and_releases_the_price_improvement() {
        let mut wallet = wallet(8);
        let buyer_cash = funded(&mut wallet, 1, CASH, 1_000);
        let buyer_shares = funded(&mut wallet, 1, SHARES, 0);
        let seller_cash = funded(&mut wallet, 2, CASH, 0);
        let seller_shares = funded(&mut wallet, 2, SHARES, 10);
        let fees = funded(&mut wallet, 3, CASH, 0);
        wallet.hold(buyer_cash, 707);
        wallet.hold(seller_shares, 10);
        wallet.settle(&Settlement {
            buyer_firm: FirmId(1),
            seller_firm: FirmId(2),
            buyer_cash,
            buyer_shares,
            seller_cash,
            seller_shares,
            notional: 600,
            buyer_hold: 700,
            seller_value: 600,
            quantity: Quantity(10),
            buyer_fee: 6,
            buyer_fee_hold: 7,
            seller_fee: -2,
            fee_cash: Some(fees),
        });
        let amounts = [buyer_cash, buyer_shares, seller_cash, seller_shares, fees]
            .map(|id| (wallet.get(id).total, wallet.get(id).held));
        assert_eq!(amounts, [(394, 0), (10, 0), (602, 0), (0, 0), (4, 0)]);
    }

    #[test]
    #[should_panic(expected = "a move is of one currency and one instrument")]
    fn a_fill_paid_in_one_currency_and_received_in_another_stops_the_node() {
        let mut wallet = wallet(8);
        let buyer_cash = funded(&mut wallet, 1, CASH, 1_000);
        let buyer_shares = funded(&mut wallet, 1, SHARES, 0);
        let seller_cash = funded(&mut wallet, 2, Asset::Cash(CurrencyId(2)), 0);
        let seller_shares = funded(&mut wallet, 2, SHARES, 10);
        wallet.hold(buyer_cash, 600);
        wallet.hold(seller_shares, 10);
        wallet.settle(&Settlement {
            buyer_firm: FirmId(1),
            seller_firm: FirmId(2),
            buyer_cash,
            buyer_shares,
            seller_cash,
            seller_shares,
            notional: 600,
            buyer_hold: 600,
            seller_value: 600,
            quantity: Quantity(10),
            buyer_fee: 0,
            buyer_fee_hold: 0,
            seller_fee: 0,
            fee_cash: None,
        });
    }

    #[test]
    fn a_withdrawal_cannot_take_held_cash() {
        let mut wallet = wallet(1);
        let cash = funded(&mut wallet, 1, CASH, 100);
        wallet.hold(cash, 60);
        assert_eq!(wallet.transfer(1, CASH, -41), Err(Refusal::Balance));
        assert_eq!(wallet.transfer(1, CASH, -40), Ok(cash));
        assert_eq!(wallet.supply(CASH), 60);
    }

    #[test]
    fn a_deposit_beyond_what_can_be_counted_is_refused() {
        let mut wallet = wallet(2);
        funded(&mut wallet, 1, CASH, SUPPLY_MAX);
        assert_eq!(wallet.transfer(2, CASH, 1), Err(Refusal::Invalid));
        assert_eq!(wallet.transfer(1, CASH, i64::MIN), Err(Refusal::Invalid));
        assert_eq!(wallet.balances().len(), 1, "a refused deposit opens no balance");
    }

    #[test]
    fn empty_balances_are_forgotten_and_the_others_are_found_again() {
        let mut wallet = wallet(3);
        funded(&mut wallet, 1, CASH, 5);
        funded(&mut wallet, 2, CASH, 7);
        funded(&mut wallet, 2, SHARES, 0);
        wallet.transfer(1, CASH, -5).unwrap();
        assert!(!wallet.has_room(3, &[CASH]) && wallet.has_room(2, &[CASH, SHARES]));
        wallet.start_day();
        assert!(wallet.has_room(3, &[CASH, SHARES]) && !wallet.has_room(3, &[CASH, SHARES, OTHER]));
        assert_eq!((wallet.find(1, CASH), wallet.find(2, SHARES)), (None, None));
        assert_eq!(wallet.get(wallet.find(2, CASH).unwrap()).total, 7);
    }

    #[test]
    fn equal_balances_have_equal_hashes_and_others_differ() {
        let hash = |transfers: &[(u32, Asset, i64)]| {
            let mut wallet = wallet(8);
            for &(account, asset, amount) in transfers {
                funded(&mut wallet, account, asset, amount);
            }
            assert!(wallet.is_conserved());
            wallet.hash()
        };
        let (one, other) = ((1, CASH, 500), (2, SHARES, 70));
        assert_eq!(hash(&[one, other]), hash(&[other, (1, CASH, 200), (1, CASH, 300)]));
        assert_eq!(hash(&[one, (1, CASH, -500)]), hash(&[(3, SHARES, 0)]));
        for different in [(1, CASH, 501), (2, CASH, 500), (1, OTHER, 500), (0, CASH, 500)] {
            assert_ne!(hash(&[different, other]), hash(&[one, other]));
        }
    }

    #[test]
    fn a_full_wallet_opens_no_balance_but_finds_existing_ones() {
        let mut wallet = wallet(1);
        let cash = wallet.open(1, CASH).unwrap();
        assert_eq!(wallet.open(1, SHARES), None);
        assert_eq!(wallet.open(1, CASH), Some(cash));
    }

    #[test]
    #[should_panic(expected = "a hold of 2")]
    fn holding_more_than_there_is_stops_the_node() {
        let mut wallet = wallet(1);
        let cash = funded(&mut wallet, 1, CASH, 1);
        wallet.hold(cash, 2);
    }
}
