//! The state that is reset at the start of a session, and at the start of a date.

use super::wallet::Activity;
use super::{Instrument, OrderManager};

impl OrderManager {
    /// Starts a day with the event `first`. No order is open.
    pub(crate) fn start_day(&mut self, is_new_date: bool, first: u64) {
        for port in self.ports.rows_mut() {
            port.start_day();
        }
        for firm in self.firms.rows_mut() {
            firm.start_day();
        }
        if is_new_date || !self.rules.limits_are_of_the_date() {
            self.start_date();
            self.busts.start_day(first);
        }
        for Instrument { controls, .. } in self.instruments.rows_mut() {
            controls.session_start = first;
            if controls.begins_anew {
                controls.final_before = first;
            }
        }
        self.references.start_day(self.rules);
        self.client_order_ids.start_day();
        self.carried_numbers.start_day();
        self.open_fee_balances();
    }

    /// Resets the risk sums and the daily limits.
    fn start_date(&mut self) {
        for firm in self.firms.rows_mut() {
            firm.today = Activity::default();
        }
        for row in self.instruments.rows_mut() {
            row.controls.begin_anew();
        }
        self.firm_activity.start_day();
        self.wallet.start_day();
    }
}
