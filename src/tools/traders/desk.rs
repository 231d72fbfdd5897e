//! A simulated broker as a flow of the generator: it follows each order until its answer, and
//! counts the outcomes.

use std::time::Duration;

use rialto_protocol::types::{Liquidity, Nanos, OrderState, Quantity, Symbol, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, MassCancel, Options, Outbound, REQUEST_BYTES_MAX};
use rialto_runtime::agent::steady_time;

use super::generator::{Error, Flow, Heard, Load, Outbox, Pace, Turn, duration};
use super::tally::Tally;
use super::trader::Trader;

/// A broker's record of its orders.
#[derive(Debug)]
pub struct Desk {
    /// Decides what to enter and to cancel.
    trader: Trader,
    /// Orders entered and not yet answered.
    unanswered: usize,
    /// The time from which the trader's clock counts.
    start: Nanos,
}

/// Most orders in flight. More than that would fill the sockets' buffers both ways, and an
/// exchange that waits for us to read cannot read from us.
const UNANSWERED_MAX: usize = 4_096;
/// A broker that was delayed makes up for at most this much of its schedule.
const CATCH_UP_MAX: Nanos = Nanos::from_millis(500);

impl Flow for Desk {
    type Tally = Tally;

    /// An order, and with some the cancel of an older one.
    fn send(&mut self, _: Turn, out: &mut Outbox, tally: &mut Tally) {
        let order = self.trader.enter(self.elapsed());
        tally.counts.orders += 1;
        self.unanswered += 1;
        out.enter(&order.message(), &Options::default());
        if let Some(older) = self.trader.cancel(&order) {
            out.cancel(&Cancel::new(older, Quantity::ZERO), &Options::default());
        }
        // The round trip leaves out the broker's decision.
        self.trader.sent(order.user_ref_num, self.elapsed());
    }

    fn hear(&mut self, heard: Heard<'_>, tally: &mut Tally) -> Result<(), Error> {
        self.take(Outbound::parse(heard.message)?, duration(heard.at.since(self.start)), tally);
        Ok(())
    }

    fn in_flight(&self) -> usize {
        self.unanswered
    }
}

impl Desk {
    /// A desk without orders in flight.
    pub fn new(trader: Trader) -> Self {
        Self { trader, unanswered: 0, start: steady_time() }
    }

    /// The load with which a desk enters this many orders in this many seconds.
    pub fn load(orders: u64, seconds: u32) -> Load {
        let seconds = seconds.into();
        Load {
            length: Nanos::from_secs(seconds),
            window: UNANSWERED_MAX,
            lateness_max: CATCH_UP_MAX,
            ..Load::of(Pace::Even { requests: orders, seconds })
        }
    }

    /// Lets the trader's clock count from now.
    pub fn start_clock(&mut self) {
        self.start = steady_time();
    }

    /// Cancels whatever an earlier session has left, and begins anew at the present prices.
    pub fn resume(&mut self, out: &mut Outbox) {
        let number = self.trader.forget(self.elapsed());
        self.start_clock();
        self.unanswered = 0;
        let mut message = [0; REQUEST_BYTES_MAX];
        let size = MassCancel::new(number, Symbol::BLANK).emit(&Options::default(), &mut message);
        out.push(&message[..size]);
    }

    /// Enters the opening quotes that it lacks, as number `broker` of `brokers`.
    pub fn quote(&mut self, broker: u64, brokers: u64, out: &mut Outbox) {
        for order in self.trader.opening_quotes(broker, brokers, self.elapsed()) {
            out.enter(&order.message(), &Options::default());
            self.unanswered += 1;
        }
    }

    fn elapsed(&self) -> Duration {
        duration(steady_time().since(self.start))
    }

    /// Takes a message of the exchange, which has arrived `elapsed` after the start.
    fn take(&mut self, message: Outbound, elapsed: Duration, tally: &mut Tally) {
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
