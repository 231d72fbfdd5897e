//! The numbers under which a strategy's replaced orders may be open.
//!
//! Until a replace is answered, the order has either the old number or the new one. The venue
//! ignores the cancel of a number that is not open, so a cancel is sent for each.

use std::collections::{HashMap, VecDeque};

use rialto_protocol::types::RejectReason;
use rialto_protocol::wire::ouch::{Inbound, Options, Outbound};

/// An order can still be named by this many of its former numbers. There is a limit because a quote
/// may be replaced all day.
const FORMER_MAX: usize = 64;

/// A channel and a user reference number.
type Name = (u8, u32);

#[derive(Debug, Default)]
pub(super) struct Chains {
    /// The first name of an order, by its later ones.
    firsts: HashMap<Name, Name>,
    by_first: HashMap<Name, Chain>,
}

#[derive(Debug)]
struct Chain {
    /// The numbers that it may have, oldest first.
    possible: Vec<u32>,
    former: VecDeque<u32>,
    /// An upper bound for the order's open shares, once a replace was accepted.
    open: Option<u32>,
}

impl Chains {
    pub(super) fn sent(&mut self, message: &[u8]) {
        let Ok(Inbound::Replace(replace, options)) = Inbound::parse(message) else { return };
        let first = self.first((channel(options), replace.orig_user_ref_num.get()));
        let new = || Chain { possible: vec![first.1], former: VecDeque::new(), open: None };
        self.by_first.entry(first).or_insert_with(new).possible.push(replace.user_ref_num.get());
        self.firsts.insert((first.0, replace.user_ref_num.get()), first);
    }

    pub(super) fn heard(&mut self, message: &[u8]) {
        self.count_shares(message);
        let Some(lost) = lost_name(message) else { return };
        let Some(chain) = self.by_first.get_mut(&self.first(lost)) else { return };
        chain.possible.retain(|number| *number != lost.1);
        chain.former.push_front(lost.1);
        if let Some(oldest) = chain.former.remove(FORMER_MAX) {
            self.firsts.remove(&(lost.0, oldest));
        }
    }

    /// Forgets an order that has no shares left.
    fn count_shares(&mut self, message: &[u8]) {
        let (number, options, open, gone) = match Outbound::parse(message) {
            Ok(Outbound::Replaced(it, options)) => {
                (it.user_ref_num, options, Some(it.quantity.get()), 0)
            }
            Ok(Outbound::Executed(it, options)) => {
                (it.user_ref_num, options, None, it.quantity.get())
            }
            Ok(Outbound::Canceled(it, options)) => {
                (it.user_ref_num, options, None, it.quantity.get())
            }
            _ => return,
        };
        let first = self.first((channel(options), number.get()));
        let Some(chain) = self.by_first.get_mut(&first) else { return };
        chain.open = open.or(chain.open).map(|open| open.saturating_sub(gone));
        if chain.open == Some(0) {
            self.cancel(first, true);
        }
    }

    /// The numbers for a cancel of this order; `None` if it was never replaced. A cancel that
    /// `ends` the order is its last request.
    pub(super) fn cancel(&mut self, name: Name, ends: bool) -> Option<Vec<u32>> {
        let first = self.first(name);
        if !ends {
            return Some(self.by_first.get(&first)?.possible.clone());
        }
        let Chain { possible, former, .. } = self.by_first.remove(&first)?;
        for number in possible.iter().chain(&former) {
            self.firsts.remove(&(name.0, *number));
        }
        Some(possible)
    }

    fn first(&self, name: Name) -> Name {
        self.firsts.get(&name).copied().unwrap_or(name)
    }
}

/// The name that no order has after this answer: a replaced or a rejected one.
pub(super) fn lost_name(message: &[u8]) -> Option<Name> {
    match Outbound::parse(message).ok()? {
        Outbound::Replaced(it, options) if it.orig_user_ref_num != it.user_ref_num => {
            Some((channel(options), it.orig_user_ref_num.get()))
        }
        // The number stays the name of the carried order that has taken it.
        Outbound::Rejected(it, _)
            if it.reason.get() == RejectReason::NumberTakenByCarriedOrder.code() =>
        {
            None
        }
        Outbound::Rejected(it, options) => Some((channel(options), it.user_ref_num.get())),
        _ => None,
    }
}

fn channel(options: &[u8]) -> u8 {
    Options::parse(options).map_or(0, |it| it.user_ref_idx)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::wire::ouch::{Executed, Replace, Replaced};
    use zerocopy::{FromZeros as _, IntoBytes as _};

    use super::*;

    #[test]
    fn a_replaced_order_is_forgotten_with_its_last_fill() {
        let plain = |message: &[u8]| [message, &[0, 0]].concat();
        let (mut chains, [orig_user_ref_num, user_ref_num]) =
            (Chains::default(), [1, 2].map(Into::into));
        let replace =
            Replace { kind: b'U', orig_user_ref_num, user_ref_num, ..Replace::new_zeroed() };
        chains.sent(&plain(replace.as_bytes()));
        let replaced =
            Replaced { kind: b'U', orig_user_ref_num, user_ref_num, ..Replaced::new_zeroed() };
        chains.heard(&plain(Replaced { quantity: 100.into(), ..replaced }.as_bytes()));
        let half =
            Executed { kind: b'E', user_ref_num, quantity: 50.into(), ..Executed::new_zeroed() };
        for expected in [Some(vec![2]), None] {
            chains.heard(&plain(half.as_bytes()));
            assert_eq!(chains.cancel((0, 1), false), expected);
        }
        assert!(chains.firsts.is_empty());
    }
}
