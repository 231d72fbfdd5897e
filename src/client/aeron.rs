//! Receives the market data feed over Aeron, with the client aeron-rs.
//!
//! aeron-rs has no media driver, and panics at events of newer drivers that it does not know. Only
//! publishers cause those, so it gets a driver of its own, which the calling thread steps.

use std::ffi::CString;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fmt, thread};

use aeron_rs::aeron::Aeron;
use aeron_rs::concurrent::atomic_buffer::AtomicBuffer;
use aeron_rs::concurrent::logbuffer::header::Header;
use aeron_rs::context::Context;
use aeron_rs::image::Image;
use aeron_rs::subscription::Subscription;
use aeron_rs::utils::errors::AeronError as ClientFailure;
use rialto_net::aeron::{AeronError, Driver, in_a_line};

/// The client's timeout for its driver. They share a thread, which can be stopped for any time.
const NEVER_MS: u64 = 24 * 3_600 * 1_000;
/// Pause while nothing arrives: it doubles from the minimum to the maximum.
const PAUSE_MIN: Duration = Duration::from_micros(20);
const PAUSE_MAX: Duration = Duration::from_millis(1);

/// Something that happened to a subscription.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AeronNotice {
    /// Packets of the publisher at this address arrive from now on.
    Joined(String),
    /// The publisher at this address has ended, is unreachable, or is too far ahead. If it still
    /// publishes, it is joined again at its current position.
    Lost(String),
    /// An error after which the driver or the client continued.
    Error(String),
}

/// Subscriptions to the feed over Aeron. Each message is a MoldUDP64 packet for
/// [`FeedRecovery::take`](crate::FeedRecovery::take), which drops the copies of further publishers.
pub struct AeronFeed {
    // Fields are dropped in this order.
    subscriptions: Vec<Arc<Mutex<Subscription>>>,
    client: Aeron,
    driver: Driver,
    notices: Receiver<AeronNotice>,
    notify: Sender<AeronNotice>,
    packet: Vec<u8>,
}

impl fmt::Debug for AeronFeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AeronFeed").field("driver", &self.driver).finish_non_exhaustive()
    }
}

impl AeronFeed {
    /// Starts a media driver in `shared_memory`, such as `/dev/shm`, and connects a client to it.
    ///
    /// # Errors
    /// [`AeronError`].
    pub fn new(shared_memory: &Path) -> Result<Self, AeronError> {
        let driver = Driver::for_subscriber(shared_memory)?;
        // The client waits for the driver's first heartbeat.
        driver.step()?;
        let (notify, notices) = channel();
        let mut context = Context::new();
        context.set_aeron_dir(driver.directory().display().to_string());
        context.set_use_conductor_agent_invoker(true);
        context.set_media_driver_timeout(NEVER_MS);
        let tell = |notice: fn(String) -> AeronNotice| {
            let notify = notify.clone();
            move |text| drop(notify.send(notice(text)))
        };
        let source = |image: &Image| image.source_identity().to_string_lossy().into_owned();
        let [joined, lost, error] =
            [AeronNotice::Joined, AeronNotice::Lost, AeronNotice::Error].map(tell);
        context.set_available_image_handler(move |image: &Image| joined(source(image)));
        context.set_unavailable_image_handler(move |image: &Image| lost(source(image)));
        context.set_error_handler(move |failure: ClientFailure| error(failure.to_string()));
        let client = Aeron::new(context).map_err(|error| AeronError::Driver {
            directory: driver.directory().into(),
            said: error.to_string(),
        })?;
        Ok(Self { subscriptions: Vec::new(), client, driver, notices, notify, packet: Vec::new() })
    }

    /// Subscribes to a stream of the channel with this URI. It needs no publisher yet.
    ///
    /// # Errors
    /// [`AeronError::Add`] if the URI is invalid or names no interface of this host.
    pub fn subscribe(&mut self, uri: &str, stream: i32) -> Result<(), AeronError> {
        let failed = |error: &dyn fmt::Display| AeronError::Add {
            channel: uri.into(),
            said: in_a_line(&error.to_string()),
        };
        let channel = CString::new(uri).map_err(|error| failed(&error))?;
        let id = self.client.add_subscription(channel, stream).map_err(|error| failed(&error))?;
        loop {
            self.step()?;
            match self.client.find_subscription(id) {
                Ok(subscription) => {
                    self.subscriptions.push(subscription);
                    return Ok(());
                }
                Err(ClientFailure::SubscriptionNotReady(_)) => thread::sleep(PAUSE_MIN),
                // The failure's own text has only the error's number.
                Err(ClientFailure::RegistrationException(_, why)) => return Err(failed(&why)),
                Err(error) => return Err(failed(&error)),
            }
        }
    }

    /// Waits up to `timeout` for the next packet. With a timeout of zero it never sleeps.
    ///
    /// # Errors
    /// [`AeronError::Stopped`].
    pub fn receive(&mut self, timeout: Duration) -> Result<Option<&[u8]>, AeronError> {
        let since = Instant::now();
        let mut pause = PAUSE_MIN;
        while !self.poll() {
            let work = self.step()?;
            if self.poll() {
                break;
            }
            if since.elapsed() >= timeout {
                return Ok(None);
            }
            if work == 0 {
                thread::sleep(pause);
                pause = PAUSE_MAX.min(2 * pause);
            }
        }
        Ok(Some(&self.packet))
    }

    /// The oldest notice that was not returned yet.
    pub fn next_notice(&mut self) -> Option<AeronNotice> {
        self.notices.try_recv().ok()
    }

    /// Number of NAKs sent: requests to a publisher for lost packets.
    #[must_use]
    pub fn naks(&self) -> u64 {
        self.driver.naks_sent()
    }

    /// Copies the next packet of any subscription, and returns whether there was one.
    fn poll(&mut self) -> bool {
        let Self { subscriptions, packet, .. } = self;
        let mut copy = |term: &AtomicBuffer, offset, length, _: &Header| {
            packet.clear();
            packet.extend_from_slice(term.as_sub_slice(offset, length));
        };
        let found = subscriptions.iter().position(|subscription| {
            subscription.lock().expect("only this thread locks it").poll(&mut copy, 1) > 0
        });
        found.inspect(|at| subscriptions.rotate_left(at + 1)).is_some()
    }

    fn step(&mut self) -> Result<usize, AeronError> {
        let work = self.driver.step()?;
        // Each call handles one event. The file of a new image must be opened before the driver
        // can delete it again.
        while self.client.conductor_agent_invoker().invoke() > 0 {}
        for error in self.driver.new_errors() {
            drop(self.notify.send(AeronNotice::Error(error.clone())));
        }
        Ok(work)
    }
}
