//! Spot checks of the views. Right rows still give wrong reports through a view that was changed.
//!
//! A view treats all rows of a kind alike, so one of each kind is checked. To check all would take
//! quadratic time in a database that has no indexes yet.

use rialto_protocol::types::{MatchNumber, OrderState};

use super::compare::Comparer;
use crate::ReportError;
use crate::answer::Value;
use crate::batch::Batch;

/// Orders of a day that ended without a fill or a cancel.
#[derive(Debug, Default)]
pub(super) struct Samples {
    dead: Option<u64>,
    replaced: Option<u64>,
}

impl Samples {
    /// Takes the samples that are missing from the rows of further events.
    pub(super) fn take(&mut self, batch: &Batch) {
        for order in &batch.orders {
            if order.order_state.0 == OrderState::Dead.byte() {
                self.dead.get_or_insert(order.order_number);
            }
            let has_conditions = || {
                batch
                    .conditions
                    .binary_search_by_key(&order.order_number, |it| it.order_number)
                    .is_ok()
            };
            if order.replaces.0 != 0 && !has_conditions() {
                self.replaced.get_or_insert(order.replaces.0);
            }
        }
    }

    /// Checks these orders, and a busted and a corrected trade of `day`.
    pub(super) fn check(
        &self,
        day: &Batch,
        has_all_firms: bool,
        comparer: &mut Comparer<'_, '_>,
    ) -> Result<(), ReportError> {
        for (order, state) in [(self.dead, "canceled"), (self.replaced, "replaced")] {
            let Some(order) = order else { continue };
            let right = Some(vec![Value::Integer(0), state.into()]);
            comparer.view("report_orders", &["order_number", "leaves", "state"], order, right)?;
        }
        for action in ["busted", "corrected"] {
            let Some(trade) = day.amended.values().find(|trade| trade.action == action) else {
                continue;
            };
            // A match number is the sequence of the trade's first execution.
            let MatchNumber(number) = trade.match_number;
            let value = (action == "corrected").then(|| vec![Value::Integer(trade.notional)]);
            let views = ["report_executions", "report_counterparties", "report_best_execution"];
            for view in views.into_iter().filter(|_| has_all_firms) {
                comparer.view(view, &["sequence", "notional"], number, value.clone())?;
            }
            let (column, right) =
                value.map_or_else(|| ("amended", vec![action.into()]), |value| ("notional", value));
            comparer.view("report_trades", &["match_number", column], number, Some(right))?;
        }
        Ok(())
    }
}
