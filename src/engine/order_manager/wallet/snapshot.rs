//! Reads and writes the wallet in snapshots: all balances in the order in which they were opened,
//! with today's activity, and the supply of each asset.
//!
//! References to resolved limits are not written. The limits are resolved again when needed.

use rialto_protocol::types::{
    CurrencyId, InstrumentId, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};

use super::{Activity, Asset, Balance, Flow, SUPPLY_MAX, Wallet, weighed};

/// The largest amount of a balance in a snapshot, so that the available amount cannot overflow.
/// Real balances stay far below.
const AMOUNT_MAX: i64 = i64::MAX / 2;

impl Wallet {
    pub(in crate::order_manager) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self {
            balances,
            by_key: _,
            max: _,
            cash_supply,
            share_supply,
            cash_flow,
            share_flow,
            kept: _,
            audit: _,
        } = self;
        for Flow { asset, sum } in [cash_flow, share_flow] {
            assert!(asset.is_none() && *sum == 0, "a snapshot within a move");
        }
        out.put(balances);
        out.put(cash_supply);
        out.put(share_supply);
    }

    /// Reads the balances into `self`, which has none yet. The numbers are those of the venue's
    /// accounts, currencies and instruments.
    pub(in crate::order_manager) fn read(
        &mut self,
        [accounts, currencies, instruments]: [u32; 3],
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let count = input.take_length()?;
        consistent(count <= self.max, "more balances than the venue's limit")?;
        let exists = |number, count| (1..=count).contains(&number);
        for _ in 0..count {
            let balance: Balance = input.take()?;
            let Balance { account, asset, total, held, today, profile: _ } = balance;
            consistent(exists(account, accounts), "a balance of an unknown account")?;
            let known = match asset {
                Asset::Cash(CurrencyId(id)) => exists(id.into(), currencies),
                Asset::Shares(InstrumentId(id)) => exists(id.into(), instruments),
            };
            consistent(known, "a balance in an unknown currency or instrument")?;
            let fits = (-AMOUNT_MAX..=AMOUNT_MAX).contains(&total);
            consistent(fits && (0..=AMOUNT_MAX).contains(&held), "a balance out of range")?;
            let shares_only = Activity { buys: today.buys, ..Activity::default() };
            let counted = matches!(asset, Asset::Cash(_)) || today == shares_only;
            consistent(counted, "traded value in a balance of shares")?;
            self.balances.push(balance);
            self.kept.hash = self.kept.hash.wrapping_add(weighed(account, asset, total));
        }
        consistent(self.index_balances(), "two balances of an account in one asset")?;
        for supply in [&mut self.cash_supply, &mut self.share_supply] {
            let read: Vec<i64> = input.take()?;
            // There are fewer while the capacity is being raised.
            consistent(read.len() <= supply.len(), "a wrong number of supplies")?;
            let bounded = read.iter().all(|amount| (-SUPPLY_MAX..=SUPPLY_MAX).contains(amount));
            consistent(bounded, "a supply out of range")?;
            supply[..read.len()].copy_from_slice(&read);
        }
        self.kept.by_asset = self.supplied();
        consistent(self.is_conserved(), "balances that do not add up to the supply")
    }

    /// Whether the held amounts of all balances are those in `held`.
    pub(in crate::order_manager) fn holds(&self, held: &[i64]) -> bool {
        self.balances.iter().map(|balance| balance.held).eq(held.iter().copied())
    }
}
