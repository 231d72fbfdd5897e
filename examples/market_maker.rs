//! Joins the best bid and offer of a symbol, up to a position of 500 shares.
//!
//! `rialto replay FILE --lockstep -- target/release/examples/maker AAPL`
#![allow(clippy::print_stdout, reason = "an example is short")]

use rialto_client::{Event, NewOrder, Venue};
use rialto_protocol::types::{Quantity, Side, Symbol};

pub(crate) fn main() -> Result<(), Box<dyn std::error::Error>> {
    let symbol = std::env::args().nth(1).and_then(|it| Symbol::new(&it)).ok_or("name a symbol")?;
    let mut venue = Venue::connect()?;
    let mut quotes = [(Side::Buy, 1, None), (Side::Sell, -1, None)];
    while let Some(event) = venue.next_event()? {
        match event {
            Event::Executed(fill) if let Some(order) = venue.order(fill.number) => {
                println!("{:?} {} {}", order.side, fill.shares, fill.price);
            }
            Event::Rejected { .. } => continue, // Try again when the market moves.
            _ => {}
        }
        for (side, sign, number) in &mut quotes {
            let best = venue.book(symbol)?.best(*side);
            if let Some(quote) = number.and_then(|it| venue.order(it)).filter(|it| it.open.0 > 0) {
                if Some(quote.price) != best {
                    venue.cancel_order(quote.number)?;
                }
            } else if let Some(best) = best.filter(|_| *sign * venue.position(symbol) <= 400) {
                let order = NewOrder::new(*side, Quantity(100), symbol, best).post_only();
                *number = Some(venue.place(order)?);
            }
        }
    }
    Ok(())
}
