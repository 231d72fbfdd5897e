//! Modifying: an order loses shares or becomes another kind of sale, and keeps its priority.
//!
//! | situation | answer |
//! |---|---|
//! | the session has ended, the Modify has a form error, or the order is not open | none |
//! | the Modify asks for the other side, or for a kind of sale that the order may not be | none |
//! | it asks for no more shares than are executed, or for part of a lot | none |
//! | it would change nothing: the kind is the same, and the shares are not fewer | none |
//! | the order is final: its auction is near | `I`; the order stays as it is |
//! | none of these | `M`; a request for more shares than remain leaves them as they are |

use rialto_protocol::types::command::Modify;
use rialto_protocol::types::event::Modified;
use rialto_protocol::types::{OrderHandle, Quantity, Side};

use crate::events::{EventSink, Route};
use crate::order_manager::OpenOrder;
use crate::orders::display::Reduction;
use crate::{Engine, header_of};

impl Engine {
    /// Modifies an order by the table above.
    pub(crate) fn modify(&mut self, modify: &Modify, out: &mut dyn EventSink) {
        if !self.may_trade(&modify.header) {
            return;
        }
        if modify.header.form_error != 0 {
            self.counters.malformed_cancels += 1;
            return;
        }
        let found =
            self.manager.find_order(modify.header.port, modify.user_ref_idx, modify.user_ref_num);
        let change = found.and_then(|handle| self.change(handle, modify));
        let (Some(handle), Some((side, decrement))) = (found, change) else {
            self.counters.idle_modifies += 1;
            return;
        };
        if self.is_final(handle) {
            self.reject_cancel(handle, out);
            return;
        }
        self.manager.orders.get_mut(handle).side = side;
        let order = *self.manager.orders.get(handle);
        let cut = match decrement {
            Quantity::ZERO => Reduction::of(&self.books.order(handle), decrement),
            decrement => self.withdraw(handle, decrement),
        };
        let modified = Modified {
            header: header_of::<Modified>(order.instrument),
            order: order.order,
            user_ref_num: order.user_ref_num,
            quantity: cut.leaves,
            user_ref_idx: order.user_ref_idx,
            side: side.byte(),
            reserved: [0; 6],
        };
        self.emit(Route::order_entry(order.port, order.firm), &modified, out);
        self.emit_reduced(&order, &cut, out);
    }

    /// The side that an order gets and the shares that it loses. `None` if the change is not
    /// permitted or changes neither.
    fn change(&self, handle: OrderHandle, modify: &Modify) -> Option<(Side, Quantity)> {
        let order = self.manager.orders.get(handle);
        let side = Side::from_byte(modify.side)?;
        let instrument = self.manager.instruments.get(order.instrument.0.into());
        let open = self.books.order(handle).open;
        let leaves = Quantity(modify.quantity.0.checked_sub(order.executed.0)?).min(open);
        let is_whole = leaves.0.is_multiple_of(instrument.expect("it trades").lot_size);
        let decrement = Quantity(open.0 - leaves.0);
        let changes = side != order.side || !decrement.is_zero();
        let is_sound = !leaves.is_zero() && is_whole && changes;
        (is_sound && self.may_become(order, side, decrement)).then_some((side, decrement))
    }

    /// Whether an order that loses `decrement` shares may change to `side`.
    fn may_become(&self, order: &OpenOrder, side: Side, decrement: Quantity) -> bool {
        if side == order.side {
            return true;
        }
        match side {
            Side::Buy => false,
            _ if order.side.is_buy() => false,
            // The account must own the shares that the order will sell.
            Side::Sell => {
                let shares = self.manager.wallet.get(order.shares);
                shares.available() + i64::from(decrement.0) >= 0
            }
            Side::SellShort | Side::SellShortExempt => {
                let instrument = self.manager.instruments.get(order.instrument.0.into());
                let account = self.manager.account(order.account);
                let account = account.and_then(|account| self.manager.accounts.get(account));
                instrument.is_some_and(|row| row.short_allowed)
                    && account.is_some_and(|row| row.short_allowed)
            }
        }
    }
}
