//! Turns the operations of a workload into commands: chooses the owner and the user reference
//! number of each order.

use rialto_engine::matching::BookSide;
use rialto_protocol::types::command::{Cancel, CommandHeader, Identity, NewOrder, Replace};
use rialto_protocol::types::{
    AccountId, ClientOrderId, Epoch, Line, Nanos, PortId, Price, Quantity, Record, Side,
    TimeInForce, UserRefNum,
};
use rialto_runtime::rng::Rng;
use zerocopy::FromZeros;

use super::rules::{Repeats, group_of};
use super::{Crowd, Kind, MarketWriter, Operation, Style, Terms, symbol};

/// Maximum number of draws for the owner of an order. A draw is repeated if that account has just
/// entered the same order.
const DRAWS_MAX: usize = 10_000;

/// The orders that were written so far.
pub(super) struct Orders {
    crowd: Crowd,
    random: Rng,
    /// None if an account may repeat an order.
    repeats: Option<Repeats>,
    /// By order number.
    names: Vec<Name>,
    /// Order numbers, by port and user reference number. A port's channels share one sequence.
    pub(super) numbers: Vec<Vec<u32>>,
}

/// The numbers by which the exchange knows an order.
#[derive(Clone, Copy)]
struct Name {
    port: PortId,
    channel: u8,
    number: UserRefNum,
}

impl Orders {
    pub(super) fn new(crowd: Crowd) -> Self {
        let numbers = vec![vec![0]; crowd.ports as usize + 1];
        let names = vec![Name { port: PortId::NONE, channel: 0, number: UserRefNum(0) }];
        Self { crowd, random: Rng::new(0xE), repeats: None, names, numbers }
    }

    /// For a market that rejects duplicates: no account enters an order twice within the window.
    pub(super) fn without_repeats(crowd: Crowd) -> Self {
        Self { repeats: Some(Repeats::default()), ..Self::new(crowd) }
    }

    /// Writes the command of an operation. `epochs` are those of the ports' sessions.
    pub(super) fn write(
        &mut self,
        (operation, terms): (&Operation, Terms),
        epochs: &[Epoch],
        writer: &mut MarketWriter,
    ) {
        let &Operation { kind, side, instrument, number, price, quantity, executed, .. } =
            operation;
        let original = self.names[operation.target as usize];
        let now = writer.now;
        let time_in_force = match terms.style {
            Style::Immediate => TimeInForce::ImmediateOrCancel,
            _ => TimeInForce::Day,
        };
        let id = terms.has_id.then_some(number);
        match kind {
            Kind::Enter => {
                let (port, account) = self.owner(operation, now);
                let order = NewOrder {
                    header: header::<NewOrder>(port, epochs, now),
                    price: Price(price),
                    symbol: symbol(instrument),
                    user_ref_num: self.name((port, terms.channel), number),
                    quantity: Quantity(quantity),
                    account,
                    user_ref_idx: terms.channel,
                    side: if side == BookSide::Bids { Side::Buy } else { Side::Sell }.byte(),
                    time_in_force: time_in_force.byte(),
                    display: if terms.style == Style::Hidden { b'N' } else { b'Y' },
                    capacity: b'A',
                    intermarket_sweep: b'N',
                    cross_type: b'N',
                    group_id: group_of(side),
                    post_only: if terms.style == Style::PostOnly { b'P' } else { 0 },
                    self_match: terms.self_match,
                    ..NewOrder::new_zeroed()
                };
                push(writer, order.lines(), id);
            }
            Kind::Cancel => {
                writer.push(&Cancel {
                    header: header::<Cancel>(original.port, epochs, now),
                    user_ref_num: original.number,
                    quantity: Quantity(if terms.style == Style::Partial { quantity } else { 0 }),
                    user_ref_idx: original.channel,
                    ..Cancel::new_zeroed()
                });
            }
            Kind::Replace => {
                let replace = Replace {
                    header: header::<Replace>(original.port, epochs, now),
                    price: Price(price),
                    orig_user_ref_num: original.number,
                    user_ref_num: self.name((original.port, original.channel), number),
                    quantity: Quantity(quantity + executed),
                    user_ref_idx: original.channel,
                    time_in_force: time_in_force.byte(),
                    display: b'Y',
                    intermarket_sweep: b'N',
                    ..Replace::new_zeroed()
                };
                // The FIX gateway sends every Replace with an id and with this option.
                push(writer, replace.keeping_original(terms.has_id).lines(), id);
            }
        }
    }

    /// Draws the owner of an order.
    fn owner(&mut self, operation: &Operation, now: Nanos) -> (PortId, AccountId) {
        let &Operation { side, instrument, price, quantity, .. } = operation;
        let Crowd { firms, ports, accounts } = self.crowd;
        for _ in 0..DRAWS_MAX {
            let port = self.draw(ports);
            let account = AccountId(self.draw(accounts / firms) * firms + port % firms + 1);
            let terms = (account, instrument, side == BookSide::Bids, price, quantity);
            if self.repeats.as_mut().is_none_or(|repeats| repeats.add_if_new(terms, now)) {
                return (PortId(port + 1), account);
            }
        }
        panic!("every account has just entered {operation:?}");
    }

    /// Gives the port's next user reference number to the order `order`.
    fn name(&mut self, (port, channel): (PortId, u8), order: u32) -> UserRefNum {
        let numbers = &mut self.numbers[port.0 as usize];
        let number = UserRefNum(u32::try_from(numbers.len()).expect("fewer than 2^32 orders"));
        numbers.push(order);
        assert_eq!(self.names.len(), order as usize, "numbers are dense");
        self.names.push(Name { port, channel, number });
        number
    }

    fn draw(&mut self, bound: u32) -> u32 {
        u32::try_from(self.random.scaled_below(bound.into())).expect("below a u32")
    }
}

fn header<C: Record>(port: PortId, epochs: &[Epoch], now: Nanos) -> CommandHeader {
    CommandHeader::new::<C>(port, epochs[port.0 as usize - 1], now)
}

/// Adds a command, with a client order id of 20 characters if it has a number for one.
fn push(writer: &mut MarketWriter, command: &[Line], id: Option<u32>) {
    let id = id.map(|id| ClientOrderId::new(&format!("20260302-{id:011}")).expect("a valid id"));
    match id {
        Some(id) => writer.push_lines(&Identity::added_to(command, id)),
        None => writer.push_lines(command),
    };
}
