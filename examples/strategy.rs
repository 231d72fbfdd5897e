//! A strategy that runs live and in lockstep: it sells 10 shares to the first bid that it sees,
//! a tenth of a second later.
//!
//! `rialto replay FILE --lockstep -- cargo run --example strategy`
#![allow(clippy::print_stdout, clippy::wildcard_imports, reason = "an example is short")]

use std::{error::Error, time::Duration};

use rialto::{client::*, types::*, wire::itch, wire::ouch};

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    let (mut venue, mut order) = (Venue::connect()?, None);
    while let Some(update) = venue.receive()? {
        match (update, &order) {
            (Update::Feed(message), None) => {
                if let itch::Message::AddOrder(&bid) = itch::Message::parse(message)?
                    && bid.side == b'B'
                {
                    let (number, price) = (venue.number(), Price(bid.price.get().into()));
                    order = Some(ouch::Enter::new(
                        number,
                        Side::Sell,
                        Quantity(10),
                        bid.symbol,
                        price,
                        TimeInForce::Day,
                    ));
                    venue.wake_after(Duration::from_millis(100));
                }
            }
            (Update::Timer, Some(order)) => venue.enter(order, &ouch::Options::default())?,
            (Update::Ouch(message), _) => {
                if let ouch::Outbound::Executed(fill, _) = ouch::Outbound::parse(message)? {
                    println!("sold {} at {}", fill.quantity, fill.price);
                    break;
                }
            }
            _ => {}
        }
    }
    Ok(())
}
