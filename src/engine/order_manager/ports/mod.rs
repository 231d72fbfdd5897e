//! Ports: logins with their rules, their current session, and their user reference numbers.
//!
//! The engine keeps their timers.

use std::mem::offset_of;

use rialto_protocol::types::{
    AccountId, DisconnectPolicy, Epoch, FirmCode, FirmId, LINE_BYTES, OrderHandle, OuchVersion,
    PortId, PortKind, PortName, UserRefNum,
};
use rialto_runtime::sys::prefault::prefaulted;

use super::Stream;

mod snapshot;

/// A port. The fields that every order uses are in the first cache line.
#[derive(Debug)]
#[repr(C, align(64))]
pub struct Port {
    /// The epoch of the current session, none while no session is up.
    pub epoch: Epoch,
    /// The second of log time in which messages are being counted.
    pub rate_second: u64,
    /// The end of the port's stream.
    pub(crate) stream: Stream,
    /// Orders and replaces in that second, without retransmissions.
    pub messages: u32,
    /// The port can certainly enter this many more orders in that second. 0 = the limits must be
    /// checked.
    pub(super) room: u32,
    /// The most messages for one instrument in a second, `u32::MAX` = no limit.
    pub(super) symbol_messages_max: u32,
    /// The number of open orders.
    pub open_orders: u32,
    /// The most recently entered open order.
    pub youngest: OrderHandle,
    /// The account of orders that name no account.
    pub default_account: AccountId,
    /// The firm that the port belongs to. An administrative port may have none.
    pub firm: FirmId,
    /// Whether an order's group id selects its account.
    pub account_by_group: bool,
    /// The user reference numbers used today. The first channel's is the last field in the first
    /// cache line.
    pub user_refs: UserRefNums,

    /// The purpose of the port.
    pub kind: PortKind,
    /// Whether the port disabled its own order entry, until the day ends.
    pub(crate) entry_disabled: bool,
    /// Instruments whose messages were counted separately in the current second.
    pub(super) symbols_counted: u16,
    /// Messages for all instruments that are not counted separately.
    pub(super) other_messages: u32,
    /// The most messages in a second, `u32::MAX` = no limit.
    pub(super) messages_max: u32,
    /// The most open orders that the port may have, 0 = only the firm's limit.
    pub open_orders_max: u32,
    /// The open order that was entered first. [`OpenOrder::younger`](super::OpenOrder::younger)
    /// leads to the next.
    pub oldest: OrderHandle,
    /// The firm's code, as defined.
    pub firm_code: FirmCode,
    /// The port's number.
    pub id: PortId,
    /// Orders and replaces in a second of log time, 0 = no limit; as defined.
    pub message_rate_max: u32,
    /// The login name.
    pub name: PortName,
    /// The policy for open orders when the session is lost.
    pub disconnect: DisconnectPolicy,
    /// The protocol version of an order entry port.
    pub ouch_version: OuchVersion,
    /// The verifier of the port's secret.
    pub verifier: [u8; 32],
    /// How long a lost session may take to return, in milliseconds.
    pub grace_ms: u32,
    /// Whether the last login has asked that only a logout start the grace period.
    pub(crate) login_keeps_orders: bool,
    /// Seconds that the last login has asked to have added to the grace period at the start of a
    /// term. A logout resets them, because the broker has then left by itself.
    pub(crate) extra_grace_s: u8,
    /// The highest request number used by an administrative port.
    pub last_request: u64,
}

const _: () = assert!(
    offset_of!(Port, user_refs) + offset_of!(UserRefNums, others) == LINE_BYTES
        && offset_of!(UserRefNums, first) == 0
);

impl Port {
    /// Whether a session is up.
    #[must_use]
    pub const fn is_up(&self) -> bool {
        !self.epoch.is_none()
    }

    /// Whether the port is for order entry. Only such a port has room, so the answer is mostly in
    /// the first cache line.
    pub(crate) fn enters_orders(&self) -> bool {
        self.room != 0 || self.kind == PortKind::OrderEntry
    }

    /// Whether the port's streams end with the day, as they do for all but operators' ports.
    #[must_use]
    pub const fn is_of_the_day(&self) -> bool {
        !matches!(self.kind, PortKind::Admin)
    }

    /// Computes `room` anew. Must be called when one of the limits or switches has changed; a port
    /// that has closed orders since may have more room.
    pub(super) fn find_room(&mut self) {
        let orders = match self.open_orders_max {
            0 => u32::MAX,
            most => most.saturating_sub(self.open_orders),
        };
        let may_enter = self.kind == PortKind::OrderEntry && !self.entry_disabled;
        let messages = self.messages_max.saturating_sub(self.messages);
        self.room = if may_enter { orders.min(messages) } else { 0 };
    }

    /// Switches the port's order entry on or off.
    pub(crate) fn switch_entry(&mut self, enabled: bool) {
        self.entry_disabled = !enabled;
        self.find_room();
    }

    /// Starts a day: streams and user reference numbers begin again, and order entry is enabled.
    pub(crate) fn start_day(&mut self) {
        self.stream = Stream::default();
        self.user_refs.reset();
        self.switch_entry(true);
    }
}

/// The last user reference number of each of a port's 256 channels. Most ports use only the first
/// channel, so that number is stored in the port's row.
#[derive(Debug)]
#[repr(C)]
pub struct UserRefNums {
    first: UserRefNum,
    others: Box<[UserRefNum; CHANNELS]>,
}

const CHANNELS: usize = 256;

impl UserRefNums {
    /// No number was used yet.
    #[must_use]
    pub(crate) fn new() -> Self {
        let others = prefaulted(UserRefNum::NONE, CHANNELS).into_boxed_slice();
        Self { others: others.try_into().expect("as many"), first: UserRefNum::NONE }
    }

    /// Whether a number may be used: its channel has used neither it nor a higher one.
    pub(crate) fn is_new(&self, channel: u8, number: UserRefNum) -> bool {
        number > self.last(channel)
    }

    /// Uses up a number. Returns false if the channel has used it or a higher one: the message is a
    /// retransmission.
    pub(crate) fn consume(&mut self, channel: u8, number: UserRefNum) -> bool {
        let is_new = self.is_new(channel, number);
        if is_new {
            match channel {
                0 => self.first = number,
                other => self.others[usize::from(other)] = number,
            }
        }
        is_new
    }

    /// The lowest number that may be used next, none if the highest was used.
    pub(crate) fn next(&self, channel: u8) -> UserRefNum {
        UserRefNum(self.last(channel).0.wrapping_add(1))
    }

    const fn last(&self, channel: u8) -> UserRefNum {
        match channel {
            0 => self.first,
            other => self.others[other as usize],
        }
    }

    fn reset(&mut self) {
        self.first = UserRefNum::NONE;
        self.others.fill(UserRefNum::NONE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_new_once_in_each_channel() {
        let mut numbers = UserRefNums::new();
        assert!(!numbers.consume(0, UserRefNum(0)));
        assert!(numbers.consume(0, UserRefNum(5)));
        assert!(!numbers.consume(0, UserRefNum(5)) && !numbers.is_new(0, UserRefNum(5)));
        assert!(numbers.is_new(0, UserRefNum(6)) && numbers.is_new(255, UserRefNum(1)));
        assert!(!numbers.consume(0, UserRefNum(4)));
        assert!(numbers.consume(255, UserRefNum(4)));
        assert_eq!(
            (numbers.next(0), numbers.next(255), numbers.next(9)),
            (UserRefNum(6), UserRefNum(5), UserRefNum(1))
        );
        assert!(!numbers.consume(255, UserRefNum(4)) && !numbers.is_new(255, UserRefNum(4)));
        numbers.reset();
        assert!(numbers.consume(0, UserRefNum(1)) && numbers.consume(255, UserRefNum(1)));
    }
}
