//! The number of messages that each port sent for each instrument in the current second of log
//! time.
//!
//! Each port has a small hash table with linear probing. The instrument's number selects the first
//! place to look at, and no two instruments collide if the venue has no more instruments than a
//! port counts. The place of a count has no effect on outcomes.

use rialto_protocol::types::{
    InstrumentId, PortId, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};
use rialto_runtime::sys::memory::{prefer_huge_pages, prefetch_in};

use super::Port;
use super::table::index;

/// The number of instruments whose messages are counted separately for a port within a second.
/// Messages for all others share one count.
pub(super) const SYMBOLS_COUNTED_MAX: usize = 256;

/// The counts of all ports, in the order of the ports' numbers.
#[derive(Debug)]
pub(crate) struct SymbolMessages {
    counts: Vec<Count>,
    /// Places per port: a power of two, at least twice the number of instruments counted
    /// separately.
    places: usize,
}

/// The count of one instrument. Without an instrument, the place is free.
#[derive(Clone, Copy, Debug, Default)]
#[repr(align(8))]
struct Count {
    messages: u32,
    instrument: InstrumentId,
}

const _: () = assert!(size_of::<Count>() == 8);

impl SymbolMessages {
    /// With room for this number of ports.
    pub(super) fn new(ports: u32, instruments: u16) -> Self {
        let counted = usize::from(instruments).clamp(1, SYMBOLS_COUNTED_MAX);
        let places = (2 * counted).next_power_of_two();
        let counts = Vec::with_capacity(ports as usize * places);
        prefer_huge_pages(&counts);
        Self { counts, places }
    }

    /// Adds room for the next port.
    pub(super) fn add_port(&mut self) {
        self.counts.resize(self.counts.len() + self.places, Count::default());
    }

    /// Counts a message of a port for an instrument, and returns the new count.
    #[inline(always)]
    pub(super) fn count(&mut self, id: PortId, port: &mut Port, instrument: InstrumentId) -> u32 {
        let at = self.place(id, instrument);
        let messages = match self.counts.get_mut(at) {
            Some(count) if count.instrument == instrument => &mut count.messages,
            _ => self.messages(id, port, instrument),
        };
        *messages = messages.saturating_add(1);
        *messages
    }

    /// The count that a port's messages for an instrument belong to.
    fn messages<'a>(
        &'a mut self,
        id: PortId,
        port: &'a mut Port,
        instrument: InstrumentId,
    ) -> &'a mut u32 {
        let places = self.places;
        let counts = &mut self.counts[first(places, id)..][..places];
        let mut at = usize::from(instrument.0) & (places - 1);
        // The loop ends, because at least half of the places are free.
        while counts[at].instrument != instrument {
            if counts[at].instrument.is_none() {
                if usize::from(port.symbols_counted) == SYMBOLS_COUNTED_MAX {
                    return &mut port.other_messages;
                }
                port.symbols_counted += 1;
                counts[at].instrument = instrument;
                break;
            }
            at = (at + 1) & (places - 1);
        }
        &mut counts[at].messages
    }

    /// Resets the counts of a port at the start of a new second.
    pub(super) fn clear(&mut self, id: PortId, port: &mut Port) {
        if port.symbols_counted != 0 {
            let places = self.places;
            self.counts[first(places, id)..][..places].fill(Count::default());
            port.symbols_counted = 0;
            port.other_messages = 0;
        }
    }

    /// Prefetches the first place of an instrument. Any numbers are allowed.
    pub(crate) fn prefetch(&self, port: PortId, instrument: InstrumentId) {
        prefetch_in(&self.counts, self.place(port, instrument));
    }

    /// The place at which the search for a count begins. Any port is allowed.
    #[inline(always)]
    fn place(&self, port: PortId, instrument: InstrumentId) -> usize {
        first(self.places, port) | usize::from(instrument.0) & self.places.wrapping_sub(1)
    }

    /// Writes the counts of each port, sorted by instrument, and its shared count.
    pub(super) fn write(&self, ports: &[Port], out: &mut SnapshotWriter) {
        for (row, counts) in ports.iter().zip(self.counts.chunks(self.places)) {
            let used = counts.iter().filter(|count| !count.instrument.is_none());
            let mut used: Vec<_> = used.map(|count| (count.instrument, count.messages)).collect();
            used.sort_unstable();
            out.put(&(used, row.other_messages));
        }
    }

    /// Reads what [`SymbolMessages::write`] wrote. `instruments` is the number of instruments in
    /// the venue.
    pub(super) fn read(
        &mut self,
        ports: &mut [Port],
        instruments: u32,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for row in ports {
            let (used, others): (Vec<(InstrumentId, u32)>, u32) = input.take()?;
            let exist = used.iter().all(|&(instrument, messages)| {
                messages > 0 && (1..=instruments).contains(&instrument.0.into())
            });
            let once = used.is_sorted_by(|one, next| one.0 < next.0);
            let fits = used.len() <= SYMBOLS_COUNTED_MAX
                && (others == 0 || used.len() == SYMBOLS_COUNTED_MAX);
            consistent(exist && once && fits, "invalid message counts of a port")?;
            for (instrument, messages) in used {
                *self.messages(row.id, row, instrument) = messages;
            }
            row.other_messages = others;
        }
        Ok(())
    }
}

/// The first place of a port.
const fn first(places: usize, port: PortId) -> usize {
    index(port.0).wrapping_mul(places)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::command::{CommandHeader, PortDefine};
    use rialto_protocol::types::{DisconnectPolicy, Nanos, PortKind, PortName};
    use zerocopy::FromZeros;

    use super::*;
    use crate::order_manager::{Capacity, IndexSeed, OrderManager};

    #[test]
    fn symbols_beyond_the_maximum_share_one_count() {
        let most = u16::try_from(SYMBOLS_COUNTED_MAX).unwrap();
        let capacity = Capacity { instruments: 10_000, ..Capacity::SMALL };
        let mut manager = OrderManager::new(&capacity, IndexSeed::new([7; IndexSeed::BYTES]));
        let id = manager.define_port(&PortDefine {
            header: CommandHeader::internal::<PortDefine>(Nanos::ZERO),
            name: PortName::new("OPS001").unwrap(),
            kind: PortKind::Admin.byte(),
            disconnect: DisconnectPolicy::Keep.byte(),
            ..PortDefine::new_zeroed()
        });
        let id = id.unwrap();
        let port = manager.ports.get_mut(id.0).unwrap();
        let messages = &mut manager.symbol_messages;
        // Multiples of 32, so that they collide in the table.
        let instrument = |number: u16| InstrumentId(number * 32);
        let mut count = |number| messages.count(id, port, instrument(number));
        for number in 1..=most {
            assert_eq!(count(number), 1);
        }
        let others = [count(most + 1), count(most + 2)];
        assert_eq!((others, count(1), count(most)), ([1, 2], 2, 2));
        messages.clear(id, port);
        let mut count = |number| messages.count(id, port, instrument(number));
        assert_eq!([count(most + 2), count(most + 1), count(most + 1)], [1, 1, 2]);
    }
}
