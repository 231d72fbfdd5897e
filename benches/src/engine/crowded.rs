//! The memory that the whole engine takes when its books are full.
//!
//! Measures the growth of the memory that the system has given to this process.

use rialto::engine::{Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::order_manager::Capacity;
use rialto::types::command::NewOrder;
use rialto::types::{Epoch, FRAME_COMMANDS_MAX, PortId, Side};
use rialto_harness::commands::At;
use rialto_workloads::{Crowd, MarketWriter, OPENING, TICK, apply, symbol};

use super::bulk::Nowhere;
use crate::error::BenchError;

const CROWD: Crowd = Crowd { firms: 100, ports: 200, accounts: 1_000 };
const INSTRUMENTS: u16 = 100;
/// Number of prices on each side of each book.
const PRICES: u64 = 1_000;

/// Fills an engine that is made for `orders` orders, and returns the memory it then takes, in
/// bytes.
pub(super) fn bytes_of(orders: u32) -> Result<u64, BenchError> {
    let per_firm = orders / CROWD.firms;
    let capacity = Capacity {
        orders: per_firm * CROWD.firms,
        balances: CROWD.accounts * (u32::from(INSTRUMENTS) + 1),
        currencies: 1,
        firms: u16::try_from(CROWD.firms).expect("a hundred"),
        ports: CROWD.ports,
        accounts: CROWD.accounts,
        instruments: INSTRUMENTS,
    };
    let mut writer = MarketWriter::new(CROWD, FRAME_COMMANDS_MAX);
    writer.market(&capacity, per_firm);
    let epochs = writer.sessions();
    let opening = writer.take();
    let before = resident_bytes()?;
    let mut engine = Engine::new(&capacity.limits(MEMORY_SEGMENT_BYTES), IndexSeed::new([7; 16]));
    apply(&mut engine, &opening, &mut Nowhere);
    for number in 0..u64::from(capacity.orders) {
        let order = order(number, &epochs);
        writer.push(&order);
        // Only a few frames at a time, so that they do not add to the engine's memory.
        if number.is_multiple_of(4_096) {
            apply(&mut engine, &writer.take(), &mut Nowhere);
        }
    }
    apply(&mut engine, &writer.take(), &mut Nowhere);
    assert_eq!(engine.books().order_count(), capacity.orders as usize, "all rest");
    Ok(resident_bytes()?.saturating_sub(before))
}

/// Alternates between instruments, sides and prices. The two sides are far apart and never trade.
fn order(number: u64, epochs: &[Epoch]) -> NewOrder {
    let short = |number: u64| u32::try_from(number).expect("a remainder");
    let at = short(number % u64::from(CROWD.ports));
    let turn = number / u64::from(INSTRUMENTS);
    let level = TICK * (turn / 2 % PRICES);
    let (side, price) = if turn.is_multiple_of(2) {
        (Side::Buy, 500_000 - level)
    } else {
        (Side::Sell, 600_000 + level)
    };
    let port = PortId(at + 1);
    let instrument = u16::try_from(number % u64::from(INSTRUMENTS)).expect("a remainder") + 1;
    let number = short(number / u64::from(CROWD.ports)) + 1;
    let terms = (100, &*symbol(instrument).text(), price);
    At(OPENING).order((port, epochs[at as usize]), number, side, terms)
}

/// The memory that the system has given to this process, in bytes.
fn resident_bytes() -> Result<u64, BenchError> {
    rialto_harness::process::memory(std::process::id())
        .map_err(BenchError::file("/proc/self/status"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_engine_is_filled_completely() {
        assert!(bytes_of(20_000).is_ok());
    }
}
