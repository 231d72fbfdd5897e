//! Suspending: carries out the suspensions by compliance and by a firm's kill switch, and cancels
//! the orders of the accounts that they concern.
//!
//! A command that changes nothing is confirmed too, so that it can be repeated.

use rialto_protocol::types::command::AccountUpdate;
use rialto_protocol::types::{CancelReason, FirmCode, Refusal, Suspension, SuspensionCauses};

use crate::Engine;
use crate::administration::Requester;
use crate::administration::definitions::firm_defined;
use crate::events::{EventSink, Route};
use crate::order_manager::DISABLED_BY_STOP;

impl Engine {
    /// Imposes or lifts a suspension.
    pub(crate) fn suspend(
        &mut self,
        update: &AccountUpdate,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        match update.suspension() {
            Some((Suspension::Compliance(id), is_on)) => {
                let account = self.manager.account(id).ok_or(Refusal::Unknown)?;
                let row = self.manager.accounts.get_mut(account).expect("found above");
                row.switch_cause(SuspensionCauses::COMPLIANCE, is_on);
                self.emit_account(account, requester, out);
                if is_on {
                    self.cancel_orders_of_account(account, |_| true, out);
                }
                Ok(())
            }
            Some((Suspension::FirmStop(code), is_on)) => {
                self.stop_firm(code, is_on, requester, out)
            }
            _ => Err(Refusal::Invalid),
        }
    }

    /// Stops a firm or starts it again. The events of its accounts come before the answer, so that
    /// an operator who has the answer finds them in the log. They are in no stream.
    fn stop_firm(
        &mut self,
        code: FirmCode,
        is_on: bool,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let firm = self.manager.firm(code).ok_or(Refusal::Unknown)?;
        for account in 1..=self.manager.accounts.len() {
            let row = self.manager.accounts.get_mut(account).expect("numbers are dense");
            if row.firm == firm && row.causes().contains(SuspensionCauses::FIRM_STOP) != is_on {
                row.switch_cause(SuspensionCauses::FIRM_STOP, is_on);
                self.emit_account(account, Requester::NONE, out);
            }
        }
        let row = self.manager.firms.get_mut(firm.0.into()).expect("found above");
        row.switch_entry(DISABLED_BY_STOP, !is_on);
        let event = firm_defined(row, requester.request);
        self.emit(Route::port(requester.port), &event, out);
        if is_on {
            self.cancel_orders_of_firm(firm, CancelReason::Regulatory, |_, _| true, out);
        }
        Ok(())
    }
}
