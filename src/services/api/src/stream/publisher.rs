//! The threads that serve streams, and the pace of market data on them.
//!
//! Requests have other threads, so no order or cancel queues behind a stream.

use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_runtime::agent::real_time;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::app::App;

/// The shortest conflation interval of market data.
pub(crate) const TICK: Duration = Duration::from_millis(100);
/// The shortest interval of the slower topics. Their messages are large, so they also get at most
/// this fraction of the time.
const SECOND: Duration = Duration::from_secs(1);
const SLOW_SHARE: u32 = 4;

/// The runtime of the streams. It has one thread fewer than cores, which leaves a core for orders.
pub(crate) fn runtime() -> io::Result<Runtime> {
    let threads = thread::available_parallelism().map_or(1, |cores| cores.get().max(2) - 1);
    Builder::new_multi_thread().worker_threads(threads).thread_name("streams").enable_time().build()
}

/// Publishes market data. A tick waits until the last one is written, so with more subscribers each
/// gets fewer updates instead of older ones.
pub(crate) async fn publish(app: &App) -> ! {
    let mut ticks = interval(TICK);
    let mut second = Instant::now();
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let due = real_time();
        if app.hub.has_public() {
            let _streams_check_it = timeout(TICK / 2, app.market.await_books()).await;
        }
        let began = Instant::now();
        let is_second = began + TICK / 2 >= second;
        let wakeups = app.hub.tick(&app.market.books.read(), due, is_second);
        wakeups.wake();
        // The runtime runs the tasks that another thread wakes in that order, so this empty task
        // ends after the clients have had their turns.
        let _shutdown = app.stream_runtime.spawn(async {}).await;
        if is_second {
            second = began + SECOND.max(SLOW_SHARE * began.elapsed());
        }
    }
}
