//! Reads and writes ports in snapshots. Of the user reference numbers, a snapshot has the used
//! channels with their last numbers.

use rialto_protocol::types::{
    AccountId, DisconnectPolicy, Epoch, FirmCode, FirmId, OrderHandle, OuchVersion, PortId,
    PortKind, PortName, UserRefNum,
};
use serde::de::{Deserialize, Deserializer, Error as _};
use serde::ser::{Serialize, Serializer};

use super::{Port, UserRefNums};
use crate::order_manager::Stream;
use crate::order_manager::snapshot::stored_as;

stored_as! {
    Port {
        epoch: Epoch,
        rate_second: u64,
        messages: u32,
        firm: FirmId,
        open_orders_max: u32,
        default_account: AccountId,
        kind: PortKind,
        account_by_group: bool,
        user_refs: UserRefNums,
        firm_code: FirmCode,
        id: PortId,
        message_rate_max: u32,
        name: PortName,
        disconnect: DisconnectPolicy,
        ouch_version: OuchVersion,
        verifier: [u8; 32],
        grace_ms: u32,
        last_request: u64,
    }
    and {
        stream: Stream::default(),
        room: 0,
        symbol_messages_max: 0,
        open_orders: 0,
        youngest: OrderHandle::NONE,
        entry_disabled: false,
        login_keeps_orders: false,
        extra_grace_s: 0,
        symbols_counted: 0,
        other_messages: 0,
        messages_max: 0,
        oldest: OrderHandle::NONE,
    }
}

impl Serialize for UserRefNums {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let channels = (0_u8..=u8::MAX).map(|channel| (channel, self.last(channel)));
        let used: Vec<_> = channels.filter(|(_, number)| !number.is_none()).collect();
        used.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for UserRefNums {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut numbers = Self::new();
        for (channel, number) in Vec::<(u8, UserRefNum)>::deserialize(deserializer)? {
            if !numbers.consume(channel, number) {
                return Err(D::Error::custom(
                    "a channel without a user reference number, or with two",
                ));
            }
        }
        Ok(numbers)
    }
}
