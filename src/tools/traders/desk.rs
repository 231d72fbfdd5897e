//! A broker between its trading and its session: it follows each order until its answer, and counts
//! the outcomes. It sends nothing and reads no clock.

use std::time::Duration;

use rialto_protocol::types::{Liquidity, OrderState, Quantity, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Outbound};

use super::tally::Tally;
use super::trader::{NewOrder, Trader};

/// A broker's record of its orders.
#[derive(Debug)]
pub struct Desk {
    /// Decides what to enter and to cancel.
    pub trader: Trader,
    /// Orders entered and not yet answered.
    pub unanswered: u64,
}

/// The messages that a broker sends together.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The new order.
    pub order: NewOrder,
    /// The cancel of an older one.
    pub cancel: Option<Cancel>,
}

/// Most orders in flight. More than that would fill the sockets' buffers both ways, and an
/// exchange that waits for us to read cannot read from us.
const UNANSWERED_MAX: u64 = 4_096;

impl Desk {
    /// A desk without orders in flight.
    pub const fn new(trader: Trader) -> Self {
        Self { trader, unanswered: 0 }
    }

    /// How many more orders may be in flight.
    pub const fn room(&self) -> u64 {
        UNANSWERED_MAX.saturating_sub(self.unanswered)
    }

    /// The next order, entered `elapsed` after the start.
    pub fn enter(&mut self, elapsed: Duration, tally: &mut Tally) -> Entry {
        let order = self.trader.enter(elapsed);
        tally.counts.orders += 1;
        self.unanswered += 1;
        let cancel = self.trader.cancel(&order).map(|older| Cancel::new(older, Quantity::ZERO));
        Entry { order, cancel }
    }

    /// Lets the round trip of an order begin when it left, and so leave out the broker's decision.
    pub fn sent(&mut self, order: &NewOrder, elapsed: Duration) {
        self.trader.sent(order.user_ref_num, elapsed);
    }

    /// Takes a message of the exchange, which has arrived `elapsed` after the start.
    pub fn take(&mut self, message: Outbound, elapsed: Duration, tally: &mut Tally) {
        match message {
            Outbound::Accepted(accepted, _) => {
                let order = UserRefNum(accepted.user_ref_num.get());
                let Some(latency) = self.trader.accepted(order, elapsed) else { return };
                tally.latencies.record(latency);
                tally.counts.accepted += 1;
                self.unanswered = self.unanswered.saturating_sub(1);
                if accepted.order_state == OrderState::Dead.byte() {
                    self.trader.over(order);
                }
            }
            Outbound::Executed(executed, _) => {
                let order = UserRefNum(executed.user_ref_num.get());
                let Some(instrument) = self.trader.reduced(order, executed.quantity.get()) else {
                    return;
                };
                // Each fill has a taker and a maker; counting the takers counts it once.
                if executed.liquidity == Liquidity::Removed.byte() {
                    tally.counts.executions += 1;
                    tally.counts.traded.insert(instrument);
                }
            }
            Outbound::Canceled(canceled, _) => {
                let order = UserRefNum(canceled.user_ref_num.get());
                self.canceled(order, canceled.quantity.get(), tally);
            }
            Outbound::AiqCanceled(canceled, _) => {
                let order = UserRefNum(canceled.user_ref_num.get());
                self.canceled(order, canceled.quantity.get(), tally);
            }
            Outbound::Rejected(rejected, _) => {
                *tally.counts.rejected.entry(rejected.reason.get()).or_default() += 1;
                self.unanswered = self.unanswered.saturating_sub(1);
                self.trader.over(UserRefNum(rejected.user_ref_num.get()));
            }
            // These brokers replace nothing, and nothing of theirs is busted.
            Outbound::Replaced(..)
            | Outbound::BrokenTrade(..)
            | Outbound::TradeCorrection(..)
            | Outbound::Restated(..)
            | Outbound::Modified(..)
            | Outbound::MassCanceled(..)
            | Outbound::EntryAnswer(..)
            | Outbound::AccountAnswer(..)
            | Outbound::SystemEvent(_)
            | Outbound::CancelRejected(..)
            | Outbound::NotBuilt(_) => {}
        }
    }

    fn canceled(&mut self, order: UserRefNum, quantity: u32, tally: &mut Tally) {
        if self.trader.reduced(order, quantity).is_some() {
            tally.counts.canceled += 1;
        }
    }
}
