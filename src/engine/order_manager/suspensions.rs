//! The causes for which an account is suspended, and the status that follows from them.
//!
//! Orders read only the status. It is `Suspended` while the account has any cause, and otherwise
//! that of the account's definition. A definition with the status `Suspended` is one of the causes.

use rialto_protocol::types::{
    AccountStatus, SnapshotError, SnapshotReader, SnapshotWriter, SuspensionCauses, consistent,
};

use super::{Account, DISABLED_BY_STOP, Firm, OrderManager};

impl Account {
    /// The causes for which the account is suspended.
    #[must_use]
    pub const fn causes(&self) -> SuspensionCauses {
        self.causes
    }

    /// The status in the account's definition.
    pub(crate) const fn defined_status(&self) -> AccountStatus {
        if self.causes.contains(SuspensionCauses::MARKET_FILE) {
            AccountStatus::Suspended
        } else if self.is_pending {
            AccountStatus::Pending
        } else {
            AccountStatus::Approved
        }
    }

    /// Changes the status in the account's definition. Other causes stay.
    pub(super) fn define_status(&mut self, status: AccountStatus) {
        self.is_pending = status == AccountStatus::Pending;
        self.switch_cause(SuspensionCauses::MARKET_FILE, status == AccountStatus::Suspended);
    }

    /// Adds or removes a cause.
    pub(crate) fn switch_cause(&mut self, cause: SuspensionCauses, is_on: bool) {
        self.causes = self.causes.with(cause, is_on);
        let is_free = self.causes == SuspensionCauses::NONE;
        self.status = if is_free { self.defined_status() } else { AccountStatus::Suspended };
    }
}

impl Firm {
    /// Whether the kill switch has stopped the firm.
    #[must_use]
    pub const fn is_stopped(&self) -> bool {
        self.entry_disabled & DISABLED_BY_STOP != 0
    }
}

impl OrderManager {
    /// Gives a new account its defined status, and the stop of its firm.
    pub(super) fn begin_status(&mut self, account: u32, status: AccountStatus) {
        let row = self.accounts.get_mut(account).expect("it was added");
        let firm = self.firms.get(row.firm.0.into()).expect("accounts have a firm");
        row.define_status(status);
        row.switch_cause(SuspensionCauses::FIRM_STOP, firm.is_stopped());
    }

    /// Writes the causes that neither the rows of accounts nor those of firms have.
    pub(super) fn write_suspensions(&self, out: &mut SnapshotWriter<'_>) {
        let rows = self.accounts.rows().iter();
        let causes = rows
            .map(|row| (row.defined_status(), row.causes.contains(SuspensionCauses::COMPLIANCE)));
        out.put(&causes.collect::<Vec<_>>());
    }

    /// Reads them. A status that does not follow from them is changed, so that the snapshot fails
    /// the check of its canonical form.
    pub(super) fn read_suspensions(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let causes = input.take::<Vec<(AccountStatus, bool)>>()?;
        let rows = self.accounts.rows_mut();
        consistent(causes.len() == rows.len(), "a wrong number of suspensions")?;
        for (row, (status, by_compliance)) in rows.iter_mut().zip(causes) {
            row.define_status(status);
            row.switch_cause(SuspensionCauses::COMPLIANCE, by_compliance);
        }
        Ok(())
    }
}
