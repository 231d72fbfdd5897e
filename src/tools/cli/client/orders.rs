//! The orders of a port, learned from its stream: the terms that a replacement must repeat, and the
//! open shares.

use std::collections::HashMap;

use rialto_client::{Acceptance, Event, Terms, Update};
use rialto_protocol::types::{Price, Quantity, Symbol, UserRefNum};
use rialto_protocol::wire::ouch::{Options, Outbound};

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
    pub(super) terms: Terms,
}

impl Orders {
    /// Learns from a message of the stream.
    pub(super) fn learn(&mut self, bytes: &[u8]) {
        let Ok(message) = Outbound::parse(bytes) else { return };
        if own_options(&message).is_none() {
            return;
        }
        let event = Update::Ouch(bytes).decode();
        if let Event::Replaced { original, .. } = event {
            self.lose(original, Quantity(u32::MAX), true);
        }
        if let Event::Accepted(order) | Event::Replaced { order, .. } = event
            && let Some(terms) = Terms::of_answer(&message)
        {
            self.accept(&order, terms);
        } else if let Event::Executed(fill) = event {
            self.lose(fill.number, fill.shares, false);
        } else if let Event::Canceled { number, shares, .. } = event {
            self.lose(number, shares, true);
        } else if let Event::Modified { number, shares, .. } = event
            && let Some(order) = self.known.get_mut(&number)
        {
            order.open = shares;
        } else if let Event::Rejected { number, .. } | Event::MassCanceled { number } = event {
            self.last_ref = self.last_ref.max(Some(number));
        } else if let Outbound::EntryAnswer(answer, _) = message {
            self.last_ref = self.last_ref.max(Some(UserRefNum(answer.user_ref_num.get())));
        }
    }

    fn accept(&mut self, accepted: &Acceptance, terms: Terms) {
        let &Acceptance { number, symbol, price, shares, is_live, .. } = accepted;
        let open = if is_live { shares } else { Quantity::ZERO };
        let mut order = Order { symbol, price, open, is_canceled: !is_live, terms };
        // The exchange restates a triggered stop as the limit order in the book, but a replacement
        // must repeat the terms that the owner gave.
        if let Some(known) = self.known.get(&number)
            && known.terms.conditions.stop().is_some()
            && terms.conditions.stop().is_none()
        {
            order.price = known.price;
            order.terms.conditions = known.terms.conditions;
        }
        self.known.insert(number, order);
        self.last_ref = self.last_ref.max(Some(number));
    }

    fn lose(&mut self, number: UserRefNum, shares: Quantity, is_canceled: bool) {
        if let Some(order) = self.known.get_mut(&number) {
            order.open = Quantity(order.open.0.saturating_sub(shares.0));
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
            .filter(|order| order.open > Quantity::ZERO && order.terms.conditions.last_date == 0)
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

#[cfg(test)]
pub(super) mod tests {
    use rialto_protocol::types::{ClOrdId, Nanos};
    use rialto_protocol::wire::ouch::{Accepted, Canceled, Executed, OUT_MAX, Replace, Replaced};
    use zerocopy::FromZeros as _;

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// An Accepted for a hidden order of 100 shares, with these options.
    pub(in super::super) fn accepted(number: u32, options: &Options) -> Vec<u8> {
        let accepted = Accepted {
            kind: Accepted::KIND,
            timestamp: (100 * SECOND).into(),
            user_ref_num: number.into(),
            side: b'B',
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
            orders.learn(message);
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
        let mut replace = Replace::new(UserRefNum(7), UserRefNum(8), Quantity(50), Price(1));
        let with = order.terms.repeat_in(&mut replace, Nanos(140 * SECOND + 1));
        assert_eq!((replace.display, replace.time_in_force), (b'N', b'6'));
        assert_eq!((replace.quantity.get(), replace.price.get()), (50, 1));
        assert_eq!(replace.cl_ord_id, ClOrdId::new("mine").unwrap());
        // A Replace keeps the firm of the original order and cannot set a self-match strategy.
        assert_eq!(with, Options { expire_time_s: 19, ..options });
    }

    #[test]
    fn a_triggered_stop_keeps_the_terms_of_its_owner() {
        let mut orders = learned(&[accepted(7, &Options::default())]);
        orders.known.get_mut(&UserRefNum(7)).unwrap().terms.conditions.stop = Price(210_000);
        let triggered = Replaced {
            kind: Replaced::KIND,
            orig_user_ref_num: 7.into(),
            user_ref_num: 7.into(),
            side: b'B',
            quantity: 60.into(),
            price: 205_000.into(),
            order_state: b'L',
            ..Replaced::new_zeroed()
        };
        let mut out = [0; OUT_MAX];
        let size = triggered.emit(&Options::default(), &mut out);
        orders.learn(&out[..size]);
        let order = orders.get(UserRefNum(7)).unwrap();
        assert_eq!((order.open, order.price), (Quantity(60), Price(200_000)));
        assert_eq!(order.terms.conditions.stop(), Some(Price(210_000)));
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
