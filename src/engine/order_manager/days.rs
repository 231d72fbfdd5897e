//! What begins anew with a session, and what with a date.

use rialto_protocol::types::Price;

use super::OrderManager;
use super::wallet::Activity;

impl OrderManager {
    /// Starts a day. No order is open.
    pub(crate) fn start_day(&mut self, is_new_date: bool) {
        for port in self.ports.rows_mut() {
            port.start_day();
        }
        for firm in self.firms.rows_mut() {
            firm.start_day();
        }
        if is_new_date || !self.rules.limits_are_of_the_date() {
            self.start_date();
        }
        self.references.start_day(self.rules);
        self.client_order_ids.start_day();
        self.open_fee_balances();
    }

    /// Resets the risk sums and the daily limits.
    fn start_date(&mut self) {
        for firm in self.firms.rows_mut() {
            firm.today = Activity::default();
        }
        for row in self.instruments.rows_mut() {
            row.guard.date_reference = Price(0);
        }
        self.firm_activity.start_day();
        self.wallet.start_day();
    }
}
