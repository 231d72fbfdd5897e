//! The orders of a port, learned from its stream: the terms that a replacement must repeat, and the
//! open shares.

use std::collections::HashMap;

use rialto_protocol::types::{
    ClOrdId, Conditions, OrderState, Price, Quantity, Symbol, UserRefNum,
};
use rialto_protocol::wire::ouch::{Options, Outbound, Replace, conditions_in};

/// The orders of a port in the part of its stream that was read.
#[derive(Debug, Default)]
pub(super) struct Orders {
    known: HashMap<UserRefNum, Order>,
    /// The highest reference number in the stream.
    pub(super) last_ref: Option<UserRefNum>,
}

/// An order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Order {
    pub(super) symbol: Symbol,
    pub(super) price: Price,
    /// Shares that can still trade.
    pub(super) open: Quantity,
    /// Whether its last change was a cancel or a replace, not an execution.
    pub(super) is_canceled: bool,
    /// When the order was accepted, in nanoseconds since midnight.
    timestamp: u64,
    time_in_force: u8,
    display: u8,
    intermarket_sweep: u8,
    cl_ord_id: ClOrdId,
    options: Options,
    pub(super) conditions: Conditions,
}

/// The order in an Accepted or a Replaced; both have the same fields.
macro_rules! order_in {
    ($message:ident, $options:ident, $elements:ident) => {{
        let is_live = $message.order_state == OrderState::Live.byte();
        Order {
            symbol: $message.symbol,
            price: Price($message.price.get()),
            open: if is_live { Quantity($message.quantity.get()) } else { Quantity::ZERO },
            is_canceled: !is_live,
            timestamp: $message.timestamp.get(),
            time_in_force: $message.time_in_force,
            display: $message.display,
            intermarket_sweep: $message.intermarket_sweep,
            cl_ord_id: $message.cl_ord_id,
            options: $options,
            conditions: conditions_in($message.time_in_force, $elements).unwrap_or_default(),
        }
    }};
}

impl Orders {
    /// Learns from a message of the stream.
    pub(super) fn learn(&mut self, message: &Outbound<'_>) {
        let Some(options) = own_options(message) else { return };
        let (used, order) = match message {
            Outbound::Accepted(m, more) => (m.user_ref_num, Some(order_in!(m, options, more))),
            Outbound::Replaced(m, more) => {
                self.lose(m.orig_user_ref_num.get(), u32::MAX, true);
                let mut order = order_in!(m, options, more);
                // The exchange restates a triggered stop as the limit order in the book, but a
                // replacement must repeat the terms that the owner gave.
                let known = self.known.get(&UserRefNum(m.user_ref_num.get()));
                if let Some(known) = known.filter(|known| known.conditions.stop().is_some())
                    && order.conditions.stop().is_none()
                {
                    (order.price, order.conditions) = (known.price, known.conditions);
                }
                (m.user_ref_num, Some(order))
            }
            Outbound::Rejected(m, _) => (m.user_ref_num, None),
            Outbound::MassCanceled(m, _) => (m.user_ref_num, None),
            Outbound::EntryAnswer(m, _) => (m.user_ref_num, None),
            Outbound::Executed(m, _) => {
                return self.lose(m.user_ref_num.get(), m.quantity.get(), false);
            }
            Outbound::Canceled(m, _) => {
                return self.lose(m.user_ref_num.get(), m.quantity.get(), true);
            }
            Outbound::AiqCanceled(m, _) => {
                return self.lose(m.user_ref_num.get(), m.quantity.get(), true);
            }
            Outbound::Modified(m, _) => {
                if let Some(order) = self.known.get_mut(&UserRefNum(m.user_ref_num.get())) {
                    order.open = Quantity(m.quantity.get());
                }
                return;
            }
            _ => return,
        };
        let used = UserRefNum(used.get());
        self.known.extend(order.map(|order| (used, order)));
        self.last_ref = self.last_ref.max(Some(used));
    }

    fn lose(&mut self, number: u32, shares: u32, is_canceled: bool) {
        if let Some(order) = self.known.get_mut(&UserRefNum(number)) {
            order.open = Quantity(order.open.0.saturating_sub(shares));
            order.is_canceled = is_canceled;
        }
    }

    pub(super) fn get(&self, number: UserRefNum) -> Option<&Order> {
        self.known.get(&number)
    }

    /// The number of open orders that a disconnect can cancel.
    pub(super) fn open(&self) -> usize {
        self.known
            .values()
            .filter(|order| order.open > Quantity::ZERO && order.conditions.last_date == 0)
            .count()
    }
}

/// The options of a message about an order or request of this port in channel 0. `None` for other
/// channels, which have their own numbers, and for the messages of a drop copy, which belong to
/// other ports.
pub(super) fn own_options(message: &Outbound<'_>) -> Option<Options> {
    let (Outbound::Accepted(_, elements)
    | Outbound::Replaced(_, elements)
    | Outbound::Executed(_, elements)
    | Outbound::Canceled(_, elements)
    | Outbound::AiqCanceled(_, elements)
    | Outbound::Rejected(_, elements)
    | Outbound::CancelRejected(_, elements)
    | Outbound::Modified(_, elements)
    | Outbound::MassCanceled(_, elements)
    | Outbound::EntryAnswer(_, elements)
    | Outbound::AccountAnswer(_, elements)) = message
    else {
        return None;
    };
    let options = Options::parse(elements).ok()?;
    (options.user_ref_idx == 0 && options.port == [0; 6]).then_some(options)
}

impl Order {
    /// A Replace that changes only quantity and price, with its options. `now` is the exchange's
    /// time of day, from which a good-till-time order gets its remaining time.
    pub(super) fn replacement(
        &self,
        (original, number): (UserRefNum, UserRefNum),
        quantity: Quantity,
        price: Price,
        now: u64,
    ) -> (Replace, Options) {
        let mut replace = Replace::new(original, number, quantity, price);
        replace.time_in_force = self.time_in_force;
        replace.display = self.display;
        replace.intermarket_sweep = self.intermarket_sweep;
        replace.cl_ord_id = self.cl_ord_id;
        let &Options {
            min_quantity,
            max_floor,
            price_type,
            peg_offset,
            discretion_price,
            discretion_price_type,
            discretion_peg_offset,
            post_only,
            random_reserves,
            trade_now,
            handling,
            shares_located,
            locate_broker,
            ..
        } = &self.options;
        let options = Options {
            min_quantity,
            max_floor,
            price_type,
            peg_offset,
            discretion_price,
            discretion_price_type,
            discretion_peg_offset,
            post_only,
            random_reserves,
            expire_time_s: self.seconds_left(now),
            trade_now,
            handling,
            shares_located,
            locate_broker,
            ..Options::default()
        };
        (replace, options)
    }

    /// Whether it is a good-till-time order.
    pub(super) const fn expires(&self) -> bool {
        self.options.expire_time_s != 0
    }

    fn seconds_left(&self, now: u64) -> u32 {
        let seconds = self.options.expire_time_s;
        let lived = now.saturating_sub(self.timestamp).div_ceil(1_000_000_000);
        let left = seconds.saturating_sub(u32::try_from(lived).unwrap_or(u32::MAX));
        // An expired order is canceled before its replacement arrives.
        if seconds == 0 { 0 } else { left.max(1) }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use rialto_protocol::wire::ouch::{Accepted, Canceled, Executed, OUT_MAX, Replaced};
    use zerocopy::FromZeros as _;

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// An Accepted for a hidden order of 100 shares, with these options.
    pub(in super::super) fn accepted(number: u32, options: &Options) -> Vec<u8> {
        let accepted = Accepted {
            kind: Accepted::KIND,
            timestamp: (100 * SECOND).into(),
            user_ref_num: number.into(),
            quantity: 100.into(),
            price: 200_000.into(),
            time_in_force: b'6',
            display: b'N',
            order_state: b'L',
            cl_ord_id: ClOrdId::new("mine").unwrap(),
            ..Accepted::new_zeroed()
        };
        let mut out = [0; OUT_MAX];
        let size = accepted.emit(options, &mut out);
        out[..size].to_vec()
    }

    pub(in super::super) fn executed(number: u32, shares: u32) -> Vec<u8> {
        let message = Executed {
            kind: Executed::KIND,
            user_ref_num: number.into(),
            quantity: shares.into(),
            ..Executed::new_zeroed()
        };
        let mut out = [0; OUT_MAX];
        let size = message.emit(&Options::default(), &mut out);
        out[..size].to_vec()
    }

    pub(in super::super) fn canceled(number: u32, shares: u32) -> Vec<u8> {
        let message = Canceled {
            kind: Canceled::KIND,
            user_ref_num: number.into(),
            quantity: shares.into(),
            ..Canceled::new_zeroed()
        };
        let mut out = [0; OUT_MAX];
        let size = message.emit(&Options::default(), &mut out);
        out[..size].to_vec()
    }

    pub(in super::super) fn learned(messages: &[Vec<u8>]) -> Orders {
        let mut orders = Orders::default();
        for message in messages {
            orders.learn(&Outbound::parse(message).unwrap());
        }
        orders
    }

    #[test]
    fn a_replacement_keeps_all_terms_but_quantity_and_price() {
        let options =
            Options { max_floor: 10, post_only: b'P', expire_time_s: 60, ..Options::default() };
        let entered = Options { firm: *b"ALFA", self_match: b'O', ..options };
        let orders = learned(&[accepted(7, &entered)]);
        let order = orders.get(UserRefNum(7)).unwrap();
        let numbers = (UserRefNum(7), UserRefNum(8));
        let now = 140 * SECOND + 1;
        let (replace, with) = order.replacement(numbers, Quantity(50), Price(1), now);
        assert_eq!((replace.display, replace.time_in_force), (b'N', b'6'));
        assert_eq!((replace.quantity.get(), replace.price.get()), (50, 1));
        assert_eq!(replace.cl_ord_id, ClOrdId::new("mine").unwrap());
        // A Replace keeps the firm of the original order and cannot set a self-match strategy.
        assert_eq!(with, Options { expire_time_s: 19, ..options });
    }

    #[test]
    fn a_triggered_stop_keeps_the_terms_of_its_owner() {
        let mut orders = learned(&[accepted(7, &Options::default())]);
        orders.known.get_mut(&UserRefNum(7)).unwrap().conditions.stop = Price(210_000);
        let triggered = Replaced {
            kind: Replaced::KIND,
            orig_user_ref_num: 7.into(),
            user_ref_num: 7.into(),
            quantity: 60.into(),
            price: 205_000.into(),
            order_state: b'L',
            ..Replaced::new_zeroed()
        };
        let mut out = [0; OUT_MAX];
        let size = triggered.emit(&Options::default(), &mut out);
        orders.learn(&Outbound::parse(&out[..size]).unwrap());
        let order = orders.get(UserRefNum(7)).unwrap();
        assert_eq!((order.open, order.price), (Quantity(60), Price(200_000)));
        assert_eq!(order.conditions.stop(), Some(Price(210_000)));
    }

    #[test]
    fn an_order_is_open_until_all_its_shares_are_gone() {
        let none = Options::default();
        let partly = [accepted(7, &none), executed(7, 40)];
        assert_eq!(learned(&partly).open(), 1);
        let orders = learned(&[&partly[..], &[canceled(7, 60)]].concat());
        assert_eq!(orders.open(), 0);
        assert!(orders.get(UserRefNum(7)).unwrap().is_canceled);
        let filled = learned(&[accepted(7, &none), executed(7, 100)]);
        assert!(!filled.get(UserRefNum(7)).unwrap().is_canceled);
    }

    #[test]
    fn orders_of_other_channels_and_ports_are_ignored() {
        let channel = Options { user_ref_idx: 3, ..Options::default() };
        let copy = Options { port: *b"ALFA01", ..Options::default() };
        let orders = learned(&[accepted(7, &channel), accepted(8, &copy)]);
        assert_eq!((orders.open(), orders.last_ref), (0, None));
    }
}
