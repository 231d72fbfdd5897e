//! Builds the order books from the feed over Aeron, with the crate aeron-rs. Messages from before
//! its start, and those that Aeron could not deliver, are requested from a node.
//!
//! `cargo run --features aeron --example aeron_feed -- CHANNEL REQUESTS`, for example with
//! `'aeron:udp?endpoint=239.9.9.11:9100|interface=10.9.0.2' 10.9.0.3:9101`.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "an example speaks to who runs it")]

use std::error::Error;
use std::ffi::CString;
use std::net::UdpSocket;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use aeron_rs::aeron::Aeron;
use aeron_rs::concurrent::atomic_buffer::AtomicBuffer;
use aeron_rs::concurrent::logbuffer::header::Header;
use aeron_rs::context::Context;
use aeron_rs::utils::errors::AeronError;
use rialto::client::{BookBuilder, FeedItem, FeedRecovery};
use rialto::net::aeron::{Driver, FEED_STREAM};
use rialto::types::Nanos;
use rialto::wire::mold::PACKET_BYTES_MAX;

/// How long to wait if there is nothing new. A reader that needs the lowest latency spins instead.
const IDLE: Duration = Duration::from_micros(200);

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [channel, requests] = &arguments[..] else {
        return Err("usage: aeron_feed CHANNEL REQUESTS_ADDRESS:PORT".into());
    };
    let books = follow(channel, requests, |sequence, books| {
        println!("sequence {sequence}: {} orders", books.orders());
        true
    })?;
    println!("end of session: {} orders", books.orders());
    Ok(())
}

/// Follows the feed until its session ends. Once a second `show` gets the last sequence number and
/// the books, and returns whether to continue.
pub(crate) fn follow(
    channel: &str,
    requests: &str,
    mut show: impl FnMut(u64, &BookBuilder) -> bool,
) -> Result<BookBuilder, Box<dyn Error>> {
    // aeron-rs is a client, and needs a media driver. This thread steps both, so the client need
    // not watch the driver. The driver joins a publisher again if it has fallen too far behind.
    let driver = Driver::for_subscriber(Path::new("/dev/shm"))?;
    driver.step()?;
    let mut context = Context::new();
    context.set_aeron_dir(driver.directory().display().to_string());
    context.set_use_conductor_agent_invoker(true);
    context.set_media_driver_timeout(24 * 3_600 * 1_000);
    let mut aeron = Aeron::new(context)?;
    let id = aeron.add_subscription(CString::new(channel)?, FEED_STREAM)?;
    let subscription = loop {
        driver.step()?;
        aeron.conductor_agent_invoker().invoke();
        match aeron.find_subscription(id) {
            Err(AeronError::SubscriptionNotReady(_)) => thread::sleep(IDLE),
            found => break found?,
        }
    };

    let server = UdpSocket::bind("0.0.0.0:0")?;
    server.connect(requests)?;
    server.set_nonblocking(true)?;

    // Puts the packets of all publishers and the server's answers in order, and drops copies.
    let mut feed = FeedRecovery::from_start();
    let (mut books, mut last, mut has_ended, mut gap) = (BookBuilder::new(), 0, false, None);
    let (started, mut shown) = (Instant::now(), Instant::now());
    while !has_ended {
        let mut apply = |item: FeedItem<'_>| match item {
            FeedItem::SessionBegan(_) => (books, last) = (BookBuilder::new(), 0),
            FeedItem::Message { sequence, message } => {
                books.apply(message);
                last = sequence;
            }
            FeedItem::Gap { first, .. } => gap = Some(first),
            FeedItem::EndOfSession => has_ended = true,
        };
        let mut work = driver.step()?;
        while aeron.conductor_agent_invoker().invoke() > 0 {}
        // One Aeron message is one MoldUDP64 packet, and never has several fragments.
        let mut on_packet = |term: &AtomicBuffer, offset, length, _: &Header| {
            feed.take(term.as_sub_slice(offset, length), &mut apply);
            work += 1;
        };
        subscription.lock().expect("no other thread").poll(&mut on_packet, 256);

        let mut answer = [0; PACKET_BYTES_MAX];
        while let Ok(length) = server.recv(&mut answer) {
            feed.take(&answer[..length], &mut apply);
        }
        if let Some(request) = feed.request(Nanos(started.elapsed().as_nanos().try_into()?)) {
            // A request that is lost or refused is repeated.
            let _ = server.send(&request);
            feed.give_up(&mut apply);
        }
        if let Some(first) = gap {
            return Err(format!("{requests} does not answer requests for message {first}").into());
        }
        if shown.elapsed() >= Duration::from_secs(1) {
            shown = Instant::now();
            has_ended |= !show(last, &books);
        }
        if work == 0 {
            thread::sleep(IDLE);
        }
    }
    Ok(books)
}
