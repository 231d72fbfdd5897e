//! A broker that enters orders over OUCH, one at a time (closed loop).

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto::client::{Incoming, SessionClient};
use rialto::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{Cancel, Enter, Options};

use super::error::Error;
use super::report::Latency;
use super::site::Site;

/// Pause between two orders.
const PAUSE: Duration = Duration::from_millis(5);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Price levels per side.
const LEVELS: u64 = 20;
/// One cent, in price units.
const CENT: u64 = 100;

/// Seeds a book with 20 bid and 20 ask levels.
pub(super) fn fill_book(site: &Site, symbol: &str) -> Result<(), Error> {
    let mut session = site.exchange.log_in("BETA01")?;
    for level in 0..LEVELS {
        enter(site, &mut session, symbol, Side::Buy, 249_900 - level * CENT)?;
        enter(site, &mut session, symbol, Side::Sell, 250_100 + level * CENT)?;
    }
    Ok(())
}

/// Enters and cancels orders while `phase` runs, and measures the latency of each acceptance.
pub(super) fn during<T>(
    site: &Site,
    symbol: &str,
    phase: impl FnOnce() -> Result<T, Error>,
) -> Result<(T, Latency), Error> {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let broker = scope.spawn(|| {
            let mut session = site.exchange.log_in("BETA01")?;
            let mut times = Vec::new();
            while !stop.load(Ordering::Relaxed) {
                let (number, latency) = enter(site, &mut session, symbol, Side::Buy, 250_000)?;
                times.push(u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX));
                let cancel = Cancel::new(number, Quantity::ZERO);
                session.cancel(&cancel, &Options::default())?;
                session.flush()?;
                await_message(&mut session, b'C')?;
                thread::sleep(PAUSE);
            }
            Ok::<_, Error>(Latency::of(&times))
        });
        let done = phase();
        stop.store(true, Ordering::Relaxed);
        let times = broker.join().expect("a broker does not panic")?;
        Ok((done?, times))
    })
}

/// Enters an order for one share and waits until it is accepted.
fn enter(
    site: &Site,
    session: &mut SessionClient,
    symbol: &str,
    order_side: Side,
    price: u64,
) -> Result<(UserRefNum, Duration), Error> {
    let number = UserRefNum(site.last_number.fetch_add(1, Ordering::Relaxed) + 1);
    let symbol = Symbol::new(symbol).expect("a symbol of the market");
    let order = Enter::new(number, order_side, Quantity(1), symbol, Price(price), TimeInForce::Day);
    let start = Instant::now();
    session.enter(&order, &Options::default())?;
    session.flush()?;
    await_message(session, b'A')?;
    Ok((number, start.elapsed()))
}

/// Waits for a message of this type. A reject is an error.
fn await_message(session: &mut SessionClient, kind: u8) -> Result<(), Error> {
    loop {
        match session.receive(RESPONSE_TIMEOUT)? {
            Some(Incoming::Message { message, .. }) if message[0] == kind => return Ok(()),
            Some(Incoming::Message { message, .. }) if message[0] != b'J' => {}
            other => return Err(Error::Response(format!("{other:?}"))),
        }
    }
}
