//! Reads and writes the firms' activity in snapshots: all counts that are not zero, value by
//! currency and firm, shares by instrument and firm.
//!
//! The counts are the sums over the firms' accounts, except those that are unknown because they
//! exceeded the largest number during the day.

use rialto_protocol::types::{
    CurrencyId, FirmId, InstrumentId, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};

use super::super::commitments::count;
use super::super::wallet::Activity;
use super::super::{Asset, OrderManager};

impl OrderManager {
    pub(in crate::order_manager) fn write_firm_activity(&self, out: &mut SnapshotWriter) {
        let firms = || self.firms.rows().iter().map(|firm| firm.id);
        let currencies = self.currencies.rows().iter().map(|row| row.id);
        let value = currencies.flat_map(|currency| {
            firms().map(move |firm| (firm, currency, self.firm_value(firm, currency)))
        });
        out.put(&value.filter(|(.., value)| *value != Activity::default()).collect::<Vec<_>>());
        let instruments = self.instruments.rows().iter().map(|row| row.id);
        let shares = instruments.flat_map(|instrument| {
            firms().map(move |firm| (firm, instrument, self.firm_activity.shares(firm, instrument)))
        });
        out.put(&shares.filter(|(.., shares)| *shares != 0).collect::<Vec<_>>());
    }

    /// Reads the firms' counts and compares them with the accounts' balances, which were read
    /// before.
    pub(in crate::order_manager) fn read_firm_activity(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        self.make_room_for_firms();
        self.add_up_accounts();
        for (firm, currency, value) in input.take::<Vec<(FirmId, CurrencyId, Activity)>>()? {
            let exist = self.is_firm(firm) && self.currencies.get(currency.0.into()).is_some();
            consistent(exist, "value of an unknown firm or currency")?;
            let sum = self.firm_value_mut(firm, currency);
            adopt(&mut sum.buys, value.buys)?;
            adopt(&mut sum.bought, value.bought)?;
            adopt(&mut sum.sells, value.sells)?;
            adopt(&mut sum.sold, value.sold)?;
        }
        for (firm, instrument, shares) in input.take::<Vec<(FirmId, InstrumentId, i64)>>()? {
            let exist = self.is_firm(firm) && self.instruments.get(instrument.0.into()).is_some();
            consistent(exist, "shares of an unknown firm or instrument")?;
            adopt(self.firm_activity.shares_mut(firm, instrument), shares)?;
        }
        Ok(())
    }

    fn is_firm(&self, firm: FirmId) -> bool {
        self.firms.get(firm.0.into()).is_some()
    }

    fn add_up_accounts(&mut self) {
        for number in 0..self.wallet.balances().len() {
            let balance = &self.wallet.balances()[number];
            let asset = balance.asset;
            let today = balance.today;
            let account = self.accounts.get(balance.account).expect("balances were checked");
            let firm = account.firm;
            match asset {
                Asset::Cash(currency) => self.firm_value_mut(firm, currency).add(today),
                Asset::Shares(instrument) => {
                    count(self.firm_activity.shares_mut(firm, instrument), today.buys);
                }
            }
        }
    }
}

/// Replaces the sum over the accounts by the firm's count. They must be equal, unless either is
/// unknown.
fn adopt(sum: &mut i64, counted: i64) -> Result<(), SnapshotError> {
    let agree = *sum == counted || [*sum, counted].contains(&i64::MAX);
    consistent(agree, "activity of a firm that differs from its accounts'")?;
    *sum = counted;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_firms_count_must_equal_its_accounts_sum_unless_either_is_unknown() {
        let adopted = |mut sum, counted| adopt(&mut sum, counted).map(|()| sum).ok();
        assert_eq!(adopted(7, 7), Some(7));
        assert_eq!([adopted(7, 8), adopted(0, 7), adopted(7, -7)], [None; 3]);
        assert_eq!(adopted(7, i64::MAX), Some(i64::MAX));
        assert_eq!(adopted(i64::MAX, 7), Some(7));
    }
}
