//! The OUCH messages that participants send.

use rialto_protocol::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::{CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options};
use rialto_protocol::wire::soup;

/// A day order for 100 ACME at 25.00.
pub fn enter(number: u32, side: Side) -> Vec<u8> {
    order(number, side, "ACME", 250_000, TimeInForce::Day)
}

/// An order for 100 shares.
pub fn order(number: u32, side: Side, symbol: &str, price: u32, tif: TimeInForce) -> Vec<u8> {
    let (symbol, price) = (Symbol::new(symbol).unwrap(), Price(price.into()));
    let order = Enter::new(UserRefNum(number), side, Quantity(100), symbol, price, tif);
    let mut message = [0; ENTER_BYTES_MAX];
    let length = order.emit(&Options::default(), &mut message);
    message[..length].to_vec()
}

pub fn cancel(number: u32) -> Vec<u8> {
    let mut message = [0; CANCEL_BYTES_MAX];
    let cancel = Cancel::new(UserRefNum(number), Quantity::ZERO);
    let length = cancel.emit(&Options::default(), &mut message);
    message[..length].to_vec()
}

/// A message as a SoupBinTCP packet.
pub fn packet(message: &[u8]) -> Vec<u8> {
    [&soup::unsequenced_header(message.len()).unwrap(), message].concat()
}
