//! A broker who enters orders over OUCH and waits for each answer.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{Incoming, SessionClient};
use rialto_protocol::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, Options};

use super::BenchError;
use super::report::Times;
use super::site::Site;

/// Pause between two orders.
const PAUSE: Duration = Duration::from_millis(5);
/// Longest wait for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// Price levels of each side.
const LEVELS: u64 = 20;
/// A cent, in the units of prices.
const CENT: u64 = 100;

/// Puts offers to buy and to sell at 20 prices each into a book.
pub(super) fn fill_book(site: &Site, symbol: &str) -> Result<(), BenchError> {
    let mut session = site.exchange.log_in("BETA01")?;
    for level in 0..LEVELS {
        enter(site, &mut session, symbol, Side::Buy, 249_900 - level * CENT)?;
        enter(site, &mut session, symbol, Side::Sell, 250_100 + level * CENT)?;
    }
    Ok(())
}

/// Enters and cancels orders while `act` runs, and measures the time from each to its acceptance.
pub(super) fn beside<T>(
    site: &Site,
    symbol: &str,
    act: impl FnOnce() -> Result<T, BenchError>,
) -> Result<(T, Times), BenchError> {
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let broker = scope.spawn(|| {
            let mut session = site.exchange.log_in("BETA01")?;
            let mut times = Vec::new();
            while !is_over.load(Ordering::Relaxed) {
                let (number, took) = enter(site, &mut session, symbol, Side::Buy, 250_000)?;
                times.push(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
                let cancel = Cancel::new(number, Quantity::ZERO);
                session.cancel(&cancel, &Options::default())?;
                session.flush()?;
                await_message(&mut session, b'C')?;
                thread::sleep(PAUSE);
            }
            Ok::<_, BenchError>(Times::of(times))
        });
        let done = act();
        is_over.store(true, Ordering::Relaxed);
        let times = broker.join().expect("a broker does not panic")?;
        Ok((done?, times))
    })
}

/// Enters an order for a share, and waits until it is accepted.
fn enter(
    site: &Site,
    session: &mut SessionClient,
    symbol: &str,
    way: Side,
    price: u64,
) -> Result<(UserRefNum, Duration), BenchError> {
    let number = UserRefNum(site.last_number.fetch_add(1, Ordering::Relaxed) + 1);
    let symbol = Symbol::new(symbol).expect("a symbol of the market");
    let order = Enter::new(number, way, Quantity(1), symbol, Price(price), TimeInForce::Day);
    let start = Instant::now();
    session.enter(&order, &Options::default())?;
    session.flush()?;
    await_message(session, b'A')?;
    Ok((number, start.elapsed()))
}

/// Waits for a message of this type. A reject is an error.
fn await_message(session: &mut SessionClient, kind: u8) -> Result<(), BenchError> {
    loop {
        match session.receive(ANSWER_MAX)? {
            Some(Incoming::Message { message, .. }) if message[0] == kind => return Ok(()),
            Some(Incoming::Message { message, .. }) if message[0] != b'J' => {}
            other => return Err(BenchError::Answer(format!("{other:?}"))),
        }
    }
}
