//! Reads and writes risk limits in snapshots.
//!
//! Only the limits that were set are written. The resolved profiles are computed again when they
//! are needed.

use rialto_protocol::types::{
    PortId, RiskKey, RiskScope, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};

use super::super::OrderManager;
use super::{
    LimitSet, Limits, SUBJECTS_MAX, Subject, is_amount, limit_max, scope_takes, short, tightest,
};

impl Limits {
    pub(in crate::order_manager) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self {
            sets,
            by_subject: _,
            named: _,
            instruments: _,
            generation: _,
            set: _,
            profiles: _,
        } = self;
        out.put(sets);
    }

    /// Reads the limits into `self`, which has none yet.
    pub(in crate::order_manager) fn read(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let sets: Vec<LimitSet> = input.take()?;
        consistent(sets.len() <= SUBJECTS_MAX, "limits for more subjects than the maximum")?;
        for set in sets {
            let LimitSet { subject, values } = set;
            let is_new = self.number_of(subject).is_none();
            consistent(is_new, "two sets of limits for one subject")?;
            let sound =
                values.iter().zip(0..).filter(|(value, _)| **value != 0).all(|(&value, key)| {
                    let key = RiskKey::from_byte(key);
                    key.is_some_and(|key| {
                        scope_takes(subject.scope, key) && value <= limit_max(key)
                    })
                });
            consistent(sound, "a limit out of range")?;
            for (count, value) in self.set.iter_mut().zip(values) {
                *count += u32::from(value != 0);
            }
            self.add(set);
        }
        Ok(())
    }
}

impl OrderManager {
    /// Whether every limit's subject exists.
    pub(in crate::order_manager) fn check_subjects(&self) -> Result<(), SnapshotError> {
        let exist = self.limits.sets.iter().all(|set| self.has_subject(set.subject));
        consistent(exist, "a limit for a subject that does not exist")?;
        let lacks_currency = |set: &LimitSet| {
            let keys = set.values.iter().zip(0..).filter(|(value, _)| **value != 0);
            let mut keys = keys.filter_map(|(_, key)| RiskKey::from_byte(key));
            set.subject.what == 0 && keys.any(is_amount)
        };
        consistent(!self.limits.sets.iter().any(lacks_currency), "an amount without a currency")
    }

    pub(in crate::order_manager) fn has_subject(
        &self,
        Subject { scope, who, what }: Subject,
    ) -> bool {
        use RiskScope as S;
        let instrument = |what: u16| self.instruments.get(what.into()).is_some();
        let currency = |what: u16| what == 0 || self.currencies.get(what.into()).is_some();
        match scope {
            S::Venue => who == 0 && currency(what),
            S::Firm => self.firms.get(who).is_some() && currency(what),
            S::Account => self.accounts.get(who).is_some() && currency(what),
            S::Symbol => who == 0 && instrument(what),
            S::FirmSymbol => self.firms.get(who).is_some() && instrument(what),
            S::AccountSymbol => self.accounts.get(who).is_some() && instrument(what),
            S::Port => self.ports.get(who).is_some() && what == 0,
        }
    }

    /// Determines the message rates of every port and instrument.
    pub(in crate::order_manager) fn resolve_all_rates(&mut self) {
        for port in 1..=self.ports.len() {
            self.resolve_rates(PortId(port));
        }
        for row in self.instruments.rows_mut() {
            let subject = Subject::new(RiskScope::Symbol, 0, row.id.0);
            let set = self.limits.find([subject]);
            row.symbol_messages_max = short(tightest(RiskKey::SymbolMessageRate, &set));
        }
    }
}
