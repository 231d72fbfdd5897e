//! Credits fees to the fee account. No event states its balance during a day, so the ledger adds up
//! the fees of all firms' trades, also of those whose orders it skips.

use rialto_event_store::LogRecord;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, CurrencyId, RiskScope};
use serde::{Deserialize, Serialize};

use super::{Change, Ledger, Scope};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct FeeAccount {
    /// None while the venue has no fees.
    id: AccountId,
    /// The last event of a bust or correction that stated this account's cash.
    restated_at: Option<u64>,
}

impl Ledger {
    /// Credits the fee of an event, or takes it back.
    pub(super) fn collect_fee(&mut self, event: &Event<'_>, sequence: u64) {
        if let Event::Executed(e) = event {
            self.credit_fee(e.currency, e.fee, sequence);
        } else if let Event::FillBusted(e) = event {
            self.amend_fee(e.account, e.currency, -e.fee, sequence);
        } else if let Event::FillCorrected(e) = event {
            self.amend_fee(e.account, e.currency, e.fee - e.old_fee, sequence);
        } else if let Event::FeeSet(e) = event
            && e.scope == RiskScope::Venue.byte()
        {
            self.fee_account.id = e.account;
        }
    }

    /// As [`Ledger::collect_fee`], for an event that is otherwise skipped. It is parsed only if the
    /// fee account's balance can be asked for.
    #[inline]
    pub(super) fn collect_skipped_fee(&mut self, record: &LogRecord<'_>) {
        if self.settings.scope == Scope::Account
            && self.accounts.contains_key(&self.fee_account.id)
            && let Ok(event) = Event::parse(record.lines)
        {
            self.collect_fee(&event, record.sequence);
        }
    }

    /// The two sides of an amendment are consecutive events. If the fee account is a party, the
    /// cash in its own event already includes the changed fees of both.
    fn amend_fee(&mut self, party: AccountId, currency: CurrencyId, change: i64, sequence: u64) {
        if party == self.fee_account.id {
            self.fee_account.restated_at = Some(sequence);
        } else if self.fee_account.restated_at.is_none_or(|at| at != sequence - 1) {
            self.credit_fee(currency, change, sequence);
        }
    }

    fn credit_fee(&mut self, currency: CurrencyId, fee: i64, sequence: u64) {
        let id = self.fee_account.id;
        let Some(account) = self.accounts.get_mut(&id).filter(|_| fee != 0) else { return };
        *account.cash.entry(currency).or_default() += fee;
        account.last_movement = sequence;
        self.changes.push(Change::Balances { account: id });
    }
}
