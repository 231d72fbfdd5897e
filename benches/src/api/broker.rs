//! A broker that enters orders over OUCH, one at a time (closed loop).

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto::types::Side;
use rialto_harness::order;

use super::error::Error;
use super::report::Latency;
use super::site::ApiVenue;
use crate::harness::ouch::{bid, enter};

/// Pause between two orders.
const PAUSE: Duration = Duration::from_millis(5);

/// Seeds a book with 20 bid and 20 ask levels.
pub(super) fn fill_book(site: &ApiVenue, symbol: &str) -> Result<(), Error> {
    let mut session = site.log_in()?;
    for cents in 1..=20 {
        let low = format!("24.{}", 100 - cents);
        let high = format!("25.{cents:02}");
        enter(&mut session, site.next_number(), order(Side::Buy, 1, symbol, &low))?;
        enter(&mut session, site.next_number(), order(Side::Sell, 1, symbol, &high))?;
    }
    Ok(())
}

/// Enters and cancels orders while `phase` runs, and measures the latency of each acceptance.
pub(super) fn during<T>(
    site: &ApiVenue,
    symbol: &str,
    phase: impl FnOnce() -> Result<T, Error>,
) -> Result<(T, Latency), Error> {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let broker = scope.spawn(|| {
            let mut session = site.log_in()?;
            let mut times = Vec::new();
            while !stop.load(Ordering::Relaxed) {
                times.push(bid(&mut session, site.next_number(), symbol, "25.00")?);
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
