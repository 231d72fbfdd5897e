//! The day's statistics of an instrument, as entries of market data.

use ironfix_core::message::MsgType;
use rialto_broker::number::Scale;
use rialto_market_data::views::Candle;
use rialto_protocol::types::Symbol;

use super::prints::{CHANGE, DELETE, NEW};
use crate::wire::OutboundMessage;

/// The `MDEntryType` of the opening price, the high, the low, the VWAP and the volume.
pub(super) const KINDS: [u8; 5] = *b"4789B";

/// The value of each of [`KINDS`]; `None` before the first trade, or if it is not wanted.
#[derive(Default)]
pub(super) struct Statistics([Option<String>; KINDS.len()]);

impl Statistics {
    pub(super) fn of(day: Option<Candle>, scale: Scale, is_wanted: [bool; KINDS.len()]) -> Self {
        Self(std::array::from_fn(|place| {
            let day = day.filter(|day| is_wanted[place] && day.volume > 0)?;
            match KINDS[place] {
                b'4' => Some(scale.price(day.open)),
                b'7' => Some(scale.price(day.high)),
                b'8' => Some(scale.price(day.low)),
                b'9' => scale.vwap(&day),
                _ => Some(day.volume.to_string()),
            }
        }))
    }

    pub(super) fn len(&self) -> usize {
        self.0.iter().flatten().count()
    }

    /// Appends the entries of a full refresh.
    pub(super) fn push_all(&self, message: &mut OutboundMessage) {
        for (kind, value) in KINDS.into_iter().zip(&self.0) {
            if let Some(value) = value {
                message.push_char(269, kind.into()).push_str(tag_of(kind), value);
            }
        }
    }

    /// The incremental refresh of the subscription `id`, if anything differs from `before`.
    pub(super) fn changes(
        &self,
        before: &Self,
        id: &str,
        symbol: Symbol,
    ) -> Option<OutboundMessage> {
        let pairs = KINDS.into_iter().zip(before.0.iter().zip(&self.0));
        let changes: Vec<_> = pairs.filter(|(_, (before, now))| before != now).collect();
        if changes.is_empty() {
            return None;
        }
        let mut message = OutboundMessage::new(MsgType::MarketDataIncrementalRefresh);
        message.push_str(262, id).push_uint(268, changes.len() as u64);
        for (kind, (before, now)) in changes {
            let action = match (before, now) {
                (None, _) => NEW,
                (_, None) => DELETE,
                _ => CHANGE,
            };
            message.push_char(279, action).push_char(269, kind.into()).push_str(55, &symbol.text());
            if let Some(value) = now {
                message.push_str(tag_of(kind), value);
            }
        }
        Some(message)
    }
}

/// `MDEntrySize` for the volume, else `MDEntryPx`.
const fn tag_of(kind: u8) -> u32 {
    if kind == b'B' { 271 } else { 270 }
}
