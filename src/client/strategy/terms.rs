//! The terms of an order that a Replace must repeat, because the venue takes them from the Replace
//! alone.

use rialto_protocol::types::{ClOrdId, Conditions, Nanos};
use rialto_protocol::wire::ouch::{Inbound, Options, Outbound, Replace, conditions_in};

/// An order's terms other than its quantity and price. A stop price has the instrument's decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Terms {
    time_in_force: u8,
    display: u8,
    intermarket_sweep: u8,
    cl_ord_id: ClOrdId,
    options: Options,
    pub conditions: Conditions,
    /// The time of day at which a good-till-time order ends.
    pub expires_at: Option<Nanos>,
}

/// The terms in an Enter, a Replace or the answer to one, which have the same fields.
macro_rules! terms_in {
    ($message:ident, $elements:ident, $time:expr) => {{
        let options = Options::parse($elements).ok()?;
        let lifetime = Nanos::from_secs(options.expire_time_s.into());
        Some(Terms {
            time_in_force: $message.time_in_force,
            display: $message.display,
            intermarket_sweep: $message.intermarket_sweep,
            cl_ord_id: $message.cl_ord_id,
            options,
            conditions: conditions_in($message.time_in_force, $elements).unwrap_or_default(),
            expires_at: (options.expire_time_s != 0).then(|| $time.after(lifetime)),
        })
    }};
}

impl Terms {
    /// The terms of an Enter or a Replace that is sent at the time of day `now`.
    pub(crate) fn of_request(request: &Inbound<'_>, now: Nanos) -> Option<Self> {
        match *request {
            Inbound::Enter(it, elements) => terms_in!(it, elements, now),
            Inbound::Replace(it, elements) => terms_in!(it, elements, now),
            _ => None,
        }
    }

    /// The terms in an Accepted or a Replaced.
    #[must_use]
    pub fn of_answer(answer: &Outbound<'_>) -> Option<Self> {
        match *answer {
            Outbound::Accepted(it, elements) => terms_in!(it, elements, Nanos(it.timestamp.get())),
            Outbound::Replaced(it, elements) => terms_in!(it, elements, Nanos(it.timestamp.get())),
            _ => None,
        }
    }

    /// Repeats the terms in `replace`, and returns its options. `now` is the time of day, from
    /// which a good-till-time order gets its remaining time.
    pub fn repeat_in(&self, replace: &mut Replace, now: Nanos) -> Options {
        replace.time_in_force = self.time_in_force;
        replace.display = self.display;
        replace.intermarket_sweep = self.intermarket_sweep;
        replace.cl_ord_id = self.cl_ord_id;
        // Zero would mean no expiry. An expired order is canceled before its Replace arrives.
        let seconds_left = |end: Nanos| (end.since(now).0 / Nanos::SECOND.0).max(1);
        let own = &self.options;
        Options {
            min_quantity: own.min_quantity,
            max_floor: own.max_floor,
            price_type: own.price_type,
            peg_offset: own.peg_offset,
            discretion_price: own.discretion_price,
            discretion_price_type: own.discretion_price_type,
            discretion_peg_offset: own.discretion_peg_offset,
            post_only: own.post_only,
            random_reserves: own.random_reserves,
            expire_time_s: self.expires_at.map_or(0, seconds_left).try_into().unwrap_or(u32::MAX),
            trade_now: own.trade_now,
            handling: own.handling,
            shares_located: own.shares_located,
            locate_broker: own.locate_broker,
            ..Options::default()
        }
    }
}
