//! A strategy for `rialto replay`: joins the queue at the best bid, and waits for a fill.
//! `cargo run --example queue -- 127.0.0.1 SECRET AAPL`, with the secret that the replay prints.
#![allow(clippy::print_stdout, clippy::wildcard_imports, reason = "an example is short")]

use std::{env, error::Error, time::Duration};

use rialto::{agent::real_time, client::*, types::*, wire::itch, wire::ouch};

fn main() -> Result<(), Box<dyn Error>> {
    join(&env::args().skip(1).collect::<Vec<_>>()).map(|fill| println!("{fill}"))
}

pub(crate) fn join(arguments: &[String]) -> Result<String, Box<dyn Error>> {
    let [host, secret, symbol] = arguments else { return Err("HOST SECRET SYMBOL".into()) };
    let (symbol, mut bid) = (Symbol::new(symbol).ok_or("no symbol")?, Price(0));
    read_snapshot(format!("{host}:9102").parse()?, |message| {
        match itch::Message::parse(message) {
            Ok(itch::Message::AddOrder(add)) if add.symbol == symbol && add.side == b'B' => {
                bid = bid.max(Price(add.price.get().into()));
            }
            _ => {}
        }
    })?;
    let (login, wait) =
        (Credentials::new("USER", secret).ok_or("no secret")?, Duration::from_mins(1));
    let mut port =
        SessionClient::login(format!("{host}:9001").parse()?, login, SessionId::BLANK, 0, wait)?;
    let number = UserRefNum(real_time().second().try_into()?); // Rises from run to run.
    let order = ouch::Enter::new(number, Side::Buy, Quantity(100), symbol, bid, TimeInForce::Day);
    port.enter(&order, &ouch::Options::default())?;
    while let Some(Incoming::Message { message, .. }) = port.receive(wait)? {
        if let ouch::Outbound::Executed(fill, _) = ouch::Outbound::parse(message)? {
            return Ok(format!("bought {} {symbol} at {}", fill.quantity, fill.price));
        }
    }
    Err("no fill within a minute".into())
}
