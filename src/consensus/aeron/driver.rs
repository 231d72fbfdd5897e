//! Runs Aeron's C media driver and a client of it. The thread that owns them steps both: they start
//! no working thread and never block. Their files are in a directory of shared memory.

use std::ffi::CString;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_runtime::sys::file;
use rusteron_media_driver::bindings::aeron_threading_mode_enum;
use rusteron_media_driver::{
    Aeron, AeronAsyncAddExclusivePublication, AeronCError, AeronCnc, AeronContext,
    AeronCountersReader, AeronDriver, AeronDriverContext, AeronExclusivePublication,
    AeronSubscription, Handlers,
};
use socket2::{Domain, Socket, Type};

use super::AeronError;

/// Socket buffer to request from the kernel, and maximum number of bytes that a sender has in
/// flight: a quarter of a second of payloads at 8 MB/s. The window must fit into the socket's
/// buffer.
pub(super) const WINDOW_BYTES: usize = 2 << 20;
/// Size of the driver's counters: room for 8,192 of them.
const COUNTERS_BYTES: usize = 1 << 20;
/// Shared memory that the driver itself needs, besides the streams.
const DRIVER_BYTES: u64 = 16 << 20;
/// Interval of the driver's timers, which find new peers and peers that are gone.
const TIMER: Duration = Duration::from_millis(20);
/// Times of silence after which hosts count as gone.
#[derive(Clone, Copy, Debug)]
pub(super) struct Silence {
    /// A stream that is silent for this time has ended, and begins again with the next message.
    /// Less than `voter`, so that a voter that the leader no longer waits for has already given up
    /// the messages that it would miss.
    pub(super) stream: Duration,
    /// A voter that is silent for this time no longer counts for the flow control of payloads.
    pub(super) voter: Duration,
}

impl Silence {
    /// The values used in a cluster.
    pub(super) const USUAL: Self =
        Self { stream: Duration::from_millis(250), voter: Duration::from_millis(300) };
}

/// Longest interval between two status messages of a receiver.
const STATUS_INTERVAL: Duration = Duration::from_millis(20);
/// Longest delay before a receiver requests a missing part. Receivers use random delays, so that
/// one request serves several of them.
const NAK_BACKOFF: Duration = Duration::from_micros(500);
/// Liveness timeout between driver and client. They run in one thread here, which can be stopped
/// for any time.
const NEVER: Duration = Duration::from_hours(24);
/// Types of the counters with the position up to which a publication has sent, and the position up
/// to which it may send: `snd-pos` and `snd-lmt`.
const SENDER_POSITION: i32 = 2;
const SENDER_LIMIT: i32 = 9;
/// Id of the counter of the driver's errors.
const ERRORS: i32 = 15;
/// Timeout of adding a stream, which needs no answer of a peer.
const PATIENCE: Duration = Duration::from_secs(10);

/// The media driver and its client.
#[derive(Debug)]
pub(super) struct Driver {
    // Fields are dropped in this order.
    counters: AeronCountersReader,
    client: Aeron,
    media: AeronDriver,
}

/// The positions of a publication, as its sender knows them.
#[derive(Debug)]
pub(super) struct Sending {
    counters: AeronCountersReader,
    position: i32,
    limit: i32,
}

impl Sending {
    /// Position up to which everything is sent.
    pub(super) fn position(&self) -> i64 {
        self.value(self.position)
    }

    /// Position up to which the flow control of the receivers allows to send.
    pub(super) fn limit(&self) -> i64 {
        self.value(self.limit)
    }

    fn value(&self, counter: i32) -> i64 {
        self.counters.get_counter_value(counter).unwrap_or(0)
    }
}

impl Driver {
    /// Starts the driver in `directory`. An existing directory is deleted first, because no driver
    /// would answer in it. `bytes` is the shared memory that the streams need.
    pub(super) fn start(
        directory: &Path,
        bytes: u64,
        silence: Silence,
    ) -> Result<Self, AeronError> {
        check_room(directory, bytes)?;
        let window = window_bytes().map_err(|source| AeronError::Socket { source })?;
        let path = directory.to_str().and_then(|path| CString::new(path).ok());
        let path = path.ok_or_else(|| AeronError::Path(directory.into()))?;
        let failed =
            |source| AeronError::Driver { directory: directory.into(), said: said(&source) };
        let start = || {
            let context = AeronDriverContext::new()?;
            context.set_dir(&path)?;
            context.set_dir_delete_on_start(true)?;
            context.set_dir_delete_on_shutdown(true)?;
            let invoker = aeron_threading_mode_enum::AERON_THREADING_MODE_INVOKER;
            context.set_threading_mode(invoker)?;
            context.set_counters_buffer_length(COUNTERS_BYTES)?;
            // Files are allocated completely, so that missing memory is an error when a stream is
            // added, not a signal when it is written.
            context.set_term_buffer_sparse_file(false)?;
            context.set_perform_storage_checks(true)?;
            context.set_socket_so_rcvbuf(window)?;
            context.set_socket_so_sndbuf(window)?;
            context.set_rcv_initial_window_length(window)?;
            context.set_timer_interval_ns(nanos(TIMER))?;
            context.set_image_liveness_timeout_ns(nanos(silence.stream))?;
            context.set_publication_connection_timeout_ns(nanos(silence.stream))?;
            context.set_rcv_status_message_timeout_ns(nanos(STATUS_INTERVAL))?;
            context.set_nak_multicast_max_backoff_ns(nanos(NAK_BACKOFF))?;
            context.set_client_liveness_timeout_ns(nanos(NEVER))?;
            context.set_publication_unblock_timeout_ns(2 * nanos(NEVER))?;
            context.set_driver_timeout_ms(nanos(NEVER) / 1_000_000)?;
            let driver = AeronDriver::new(&context)?;
            driver.start(true)?;
            let context = AeronContext::new()?;
            context.set_dir(&path)?;
            context.set_use_conductor_agent_invoker(true)?;
            context.set_driver_timeout_ms(nanos(NEVER) / 1_000_000)?;
            let client = Aeron::new(&context)?;
            client.start()?;
            Ok(Self { counters: client.counters_reader(), client, media: driver })
        };
        start().map_err(failed)
    }

    /// Sends, receives and runs due timers. Returns the amount of work done.
    pub(super) fn step(&self) -> Result<usize, AeronError> {
        let stopped = |source| AeronError::Stopped { said: said(&source) };
        let work = self.media.main_do_work().map_err(stopped)?;
        let more = self.client.main_do_work().map_err(stopped)?;
        Ok(usize::try_from(work).unwrap_or(0) + usize::try_from(more).unwrap_or(0))
    }

    /// Number of errors after which the driver continued, for example when there was no memory for
    /// the stream of a peer.
    pub(super) fn errors(&self) -> i64 {
        self.counters.get_counter_value(ERRORS).unwrap_or(0)
    }

    /// The messages of these errors, each once.
    pub(super) fn error_log(directory: &Path) -> Vec<String> {
        let mut found = Vec::new();
        let path = directory.to_str().and_then(|path| CString::new(path).ok());
        if let Some(Ok(files)) = path.map(|path| AeronCnc::open(&path)) {
            files.error_log_read_fn(|_, _, _, text| found.push(in_a_line(text)), 0);
        }
        found
    }

    /// Adds a publication that only this thread writes to.
    pub(super) fn publication(
        &self,
        channel: &str,
        stream: i32,
    ) -> Result<AeronExclusivePublication, AeronError> {
        let failed = |source| add_failed(channel, &source);
        let uri = CString::new(channel).expect("made of numbers");
        let adding = self.client.async_add_exclusive_publication(&uri, stream).map_err(failed)?;
        self.until(channel, || AeronAsyncAddExclusivePublication::poll(&adding))
    }

    /// Adds a subscription.
    pub(super) fn subscription(
        &self,
        channel: &str,
        stream: i32,
    ) -> Result<AeronSubscription, AeronError> {
        let uri = CString::new(channel).expect("made of numbers");
        let (here, gone) = (Handlers::NONE, Handlers::NONE);
        let adding = self.client.async_add_subscription(&uri, stream, here, gone);
        let adding = adding.map_err(|source| add_failed(channel, &source))?;
        self.until(channel, || adding.poll())
    }

    /// The positions of a publication.
    pub(super) fn sending(
        &self,
        channel: &str,
        publication: &AeronExclusivePublication,
    ) -> Result<Sending, AeronError> {
        let failed = |source| add_failed(channel, &source);
        let registration = publication.registration_id().map_err(failed)?;
        let counters = self.client.counters_reader();
        let counter = |kind| {
            let counter = counters.find_by_type_and_registration_id(kind, registration);
            counter.ok_or_else(|| AeronError::Add {
                channel: channel.into(),
                said: format!("it has no counter of type {kind}"),
            })
        };
        let (position, limit) = (counter(SENDER_POSITION)?, counter(SENDER_LIMIT)?);
        Ok(Sending { counters, position, limit })
    }

    fn until<T>(
        &self,
        channel: &str,
        poll: impl Fn() -> Result<Option<T>, AeronCError>,
    ) -> Result<T, AeronError> {
        let since = Instant::now();
        while since.elapsed() < PATIENCE {
            self.step()?;
            if let Some(added) = poll().map_err(|source| add_failed(channel, &source))? {
                return Ok(added);
            }
            thread::yield_now();
        }
        Err(AeronError::Add { channel: channel.into(), said: "no answer".into() })
    }
}

fn add_failed(channel: &str, source: &AeronCError) -> AeronError {
    AeronError::Add { channel: channel.into(), said: said(source) }
}

fn said(error: &AeronCError) -> String {
    in_a_line(&error.to_string())
}

fn in_a_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns an error if the file system has too little room for the streams.
fn check_room(directory: &Path, bytes: u64) -> Result<(), AeronError> {
    let parent = directory.parent().unwrap_or(directory);
    let failed = |source| AeronError::Directory { directory: parent.into(), source };
    let free = file::free_bytes(parent).map_err(failed)?;
    let needed = bytes + DRIVER_BYTES;
    if free < needed {
        return Err(AeronError::Room { directory: parent.into(), free, needed });
    }
    Ok(())
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).expect("less than centuries")
}

/// The window size that the kernel's socket buffers allow.
fn window_bytes() -> io::Result<usize> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    socket.set_recv_buffer_size(WINDOW_BYTES)?;
    socket.set_send_buffer_size(WINDOW_BYTES)?;
    // The kernel reports twice the usable size, because it includes its own overhead.
    Ok((socket.recv_buffer_size()?.min(socket.send_buffer_size()?) / 2).min(WINDOW_BYTES))
}
