//! Limits on short positions, and the cash that such a position keeps in its account.
//!
//! Only short sales look them up, so they are not in the profiles of the other limits.

use std::collections::BTreeMap;

use rialto_protocol::types::command::RiskLimit;
use rialto_protocol::types::{
    CurrencyId, FirmId, InstrumentId, Refusal, RiskKey, RiskScope, SnapshotError, SnapshotReader,
    consistent,
};

use crate::order_manager::changes::require;
use crate::order_manager::limits::SUBJECTS_MAX;
use crate::order_manager::{Asset, Instrument, OrderManager, Subject};

#[derive(Debug, Default)]
pub(crate) struct ShortLimits(BTreeMap<(RiskScope, u32, u16), u64>);

impl ShortLimits {
    pub(crate) fn all(&self) -> impl Iterator<Item = (Subject, u64)> {
        self.0.iter().map(|(&(scope, who, what), &value)| (Subject { scope, who, what }, value))
    }

    /// Whether an account may be short by this many shares.
    #[inline(never)]
    pub(super) fn allow(&self, account: u32, firm: FirmId, id: InstrumentId, shares: i64) -> bool {
        self.0.is_empty()
            || self.tightest(account, firm, id).is_none_or(|most| i128::from(shares) <= most.into())
    }

    fn tightest(&self, account: u32, firm: FirmId, id: InstrumentId) -> Option<u64> {
        let subjects = [
            (RiskScope::Venue, 0, 0),
            (RiskScope::Symbol, 0, id.0),
            (RiskScope::Firm, firm.0.into(), 0),
            (RiskScope::FirmSymbol, firm.0.into(), id.0),
            (RiskScope::Account, account, 0),
            (RiskScope::AccountSymbol, account, id.0),
        ];
        subjects.iter().filter_map(|subject| self.0.get(subject).copied()).min()
    }

    /// Converts the limits of one instrument, and returns them.
    pub(in crate::order_manager) fn split(
        &mut self,
        id: InstrumentId,
        after: impl Fn(u64) -> u64,
    ) -> Vec<(Subject, u64)> {
        for (_, value) in self.0.iter_mut().filter(|(subject, _)| subject.2 == id.0) {
            *value = after(*value);
        }
        self.all().filter(|(subject, _)| subject.what == id.0).collect()
    }
}

impl OrderManager {
    pub(crate) fn set_short_limit(&mut self, limit: &RiskLimit) -> Result<Subject, Refusal> {
        let scope = RiskScope::from_byte(limit.scope).ok_or(Refusal::Invalid)?;
        require(scope != RiskScope::Port && i64::try_from(limit.value).is_ok())?;
        let subject = self.subject(scope, RiskKey::SharesPerDay, limit)?;
        let key = (scope, subject.who, subject.what);
        let limits = &mut self.short_limits.0;
        limits.remove(&key);
        if limit.value != 0 {
            if limits.len() >= SUBJECTS_MAX {
                return Err(Refusal::Capacity);
            }
            limits.insert(key, limit.value);
        }
        Ok(subject)
    }

    /// The value at the last prices of an account's short positions that have a limit.
    pub(in crate::order_manager) fn short_value(&self, account: u32, currency: CurrencyId) -> i128 {
        let firm = self.accounts.get(account).expect("it exists").firm;
        let value = |row: &Instrument| {
            self.short_limits.tightest(account, firm, row.id)?;
            let short = -i128::from(self.wallet.copy(account, Asset::Shares(row.id)).total.min(0));
            Some(short * i128::from(row.reference().0) * i128::from(row.scale))
        };
        let rows = self.instruments.rows().iter().filter(|row| row.currency == currency);
        rows.filter_map(value).fold(0, i128::saturating_add)
    }

    pub(in crate::order_manager) fn read_short_limits(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for (subject, value) in input.take::<Vec<(Subject, u64)>>()? {
            let key = (subject.scope, subject.who, subject.what);
            let is_next = self.short_limits.0.last_key_value().is_none_or(|(last, _)| *last < key);
            consistent(
                is_next && self.has_subject(subject),
                "an invalid limit of short positions",
            )?;
            self.short_limits.0.insert(key, value);
        }
        Ok(())
    }
}
