//! The demo's inner process: starts subscriber, node and brokers, adds up what they say, and brings
//! them to an end in an order that leaves nothing in flight. It trades nothing itself.

use std::fs;
use std::io::{self, IsTerminal as _};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rialto_console::eprint;
use rialto_control_plane::supervisor::Companion;
use rialto_local::children::{Children, ProcessError, ProcessId, Said};
use rialto_local::demo_market::DemoMarket;
use rialto_local::{program, write_notice};
use rialto_runtime::counters::CounterReader;
use rialto_traders::LEADERS;

use super::backend::Backend;
use super::files::Files;
use super::place::Place;
use super::report::{FeedResult, NodeTime, Outcome, Totals};
use super::screen::Screen;
use super::status::Phase;
use super::{Args, DemoError, broker, clients, commands, page, say};
use crate::network;

/// The line that node and brokers print when they are ready, and the prefix of the subscriber's
/// line.
const READY: &str = broker::READY;
const FEED_READY: &str = "joined ";

const SECOND: Duration = Duration::from_secs(1);
/// Timeouts of a start, of an end, and of brokers that should have ended.
const START_MAX: Duration = Duration::from_mins(1);
const END_MAX: Duration = Duration::from_mins(1);
/// Until the last events have left the node.
const QUIET: Duration = Duration::from_millis(500);
/// Brokers report each second; this long after it, all of them have been heard.
const HEARING: Duration = Duration::from_millis(150);
/// Interval at which the stop flag is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for the subscriber to see the end of the feed.
const FEED_MAX: Duration = Duration::from_secs(5);

pub(super) fn run(args: &Args, logs: &Path) -> Result<(), DemoError> {
    let place = Place::prepare(args.backend)?;
    let stop = network::stop_flag()?;
    let screen = Screen::open(args, &place)?;
    let files = Files::write(args, &place, logs)?;
    let mut show = Show::start(args, &place, &files, screen)?;
    if let Some(rialto) = place.rialto_of_guests() {
        let (symbol, ..) = LEADERS[0];
        show.screen.invite(format!(
            "{rialto} client --connect {} --user {} --secrets {} buy 100 {symbol} market",
            place.visitors_entry(),
            DemoMarket::GUEST,
            files.secrets.display()
        ));
    }
    show.trade(&stop)?;
    let books_equal = show.end()?;

    let service = files.config.service().filter(|_| args.backend != Backend::Kernel);
    let outcome = Outcome {
        backend: args.backend,
        pmd: service.map(|service| service.dpdk.driver().to_owned()),
        spins: place.cores().is_some(),
        broker_processes: show.brokers.len(),
        brokers: show.totals.run.clone(),
        node: NodeTime::of_run(&show.counters),
        feed: show.feed,
        books_equal,
    };
    let result = if io::stdout().is_terminal() {
        show.screen.status.summary(&outcome, &files.dir)
    } else {
        outcome.json()
    };
    // This restores the terminal, so that the result stays on it.
    drop(show);
    say(&result);
    Ok(())
}

/// The processes, and what they have said.
struct Show<'a> {
    place: &'a Place,
    files: &'a Files,
    children: Children,
    node: ProcessId,
    /// The node's.
    counters: CounterReader,
    subscriber: ProcessId,
    /// The server of the web page, if it is installed.
    page: Option<Companion>,
    /// Over memif there is one, which is also the subscriber.
    brokers: Vec<ProcessId>,
    duration: Duration,
    totals: Totals,
    /// The subscriber's last report.
    feed: FeedResult,
    screen: Screen,
}

impl<'a> Show<'a> {
    /// Starts all processes, and waits until they are ready.
    fn start(
        args: &Args,
        place: &'a Place,
        files: &'a Files,
        mut screen: Screen,
    ) -> Result<Self, DemoError> {
        let mut children = Children::new(&files.dir);
        let mut start = |name: &str, command: Command, ready: &str| {
            let id = children.start(name, command)?;
            children.await_line(id, ready, START_MAX).map(|_| id)
        };
        let (node, subscriber, brokers) = match place {
            Place::Lab => {
                // The subscriber comes first, so that it hears everything.
                let subscriber = start("feed", commands::subscriber(args, files)?, FEED_READY)?;
                let node = start("node", commands::node(args, files)?, READY)?;
                if args.backend == Backend::Tap {
                    network::connect_tap()?;
                }
                let mut brokers = Vec::new();
                for number in 0..args.brokers {
                    let command = commands::broker(args, files, number)?;
                    brokers.push(start(&format!("broker-{}", number + 1), command, READY)?);
                }
                (node, subscriber, brokers)
            }
            Place::Host(host) => {
                // The node comes first, because memif's client connects only once.
                let node = start("node", commands::node(args, files)?, READY)?;
                let clients = start("clients", commands::clients(args, files, host)?, READY)?;
                (node, clients, vec![clients])
            }
        };
        let logs = &files.config.logs().directory;
        let counters = CounterReader::open(logs).map_err(io::Error::other);
        let counters = counters.map_err(DemoError::file("read the counters in", logs))?;

        let market = DemoMarket { symbols: args.symbols, brokers: args.brokers };
        let page = match args.page {
            Some(listener) => page::serve(market, place, files, listener, screen.links())?,
            None => None,
        };
        screen.refresh();
        let show = Self {
            place,
            files,
            children,
            node,
            counters,
            subscriber,
            page,
            brokers,
            duration: Duration::from_secs(args.pace().0.into()),
            totals: Totals::default(),
            feed: FeedResult::default(),
            screen,
        };
        show.update_page();
        Ok(show)
    }

    /// Lets the brokers trade until their time is over or `stop` is set, and reports each second.
    fn trade(&mut self, stop: &AtomicBool) -> Result<(), DemoError> {
        for &broker in &self.brokers {
            self.children.tell(broker, broker::GO)?;
        }
        self.screen.status.phase = Phase::Live;
        let start = Instant::now();
        let mut next_line = start + SECOND + HEARING;
        let mut deadline = start + self.duration + END_MAX;
        let mut stopping = false;
        let mut trading = self.brokers.clone();
        while !trading.is_empty() {
            let wait = next_line.saturating_duration_since(Instant::now()).min(POLL_INTERVAL);
            match self.children.next_said(wait) {
                Some((id, Said::End)) if trading.contains(&id) => {
                    self.children.join(id, END_MAX)?;
                    trading.retain(|broker| *broker != id);
                }
                Some((_, Said::Line(line))) if line == clients::TRADED => trading.clear(),
                Some((id, said)) => self.hear(id, said)?,
                None => {}
            }
            let now = Instant::now();
            if now >= next_line {
                next_line += SECOND;
                self.screen.status.add_second(&self.totals, NodeTime::recent(&self.counters));
                self.update_page();
                self.say_second(start);
            }
            self.screen.refresh();
            if stop.load(Ordering::Relaxed) && !stopping {
                stopping = true;
                self.screen.status.phase = Phase::Ending;
                deadline = now + END_MAX;
                for &broker in &trading {
                    match self.place {
                        Place::Lab => self.children.close_input(broker),
                        Place::Host(_) => self.children.tell(broker, clients::STOP)?,
                    }
                }
            }
            if now > deadline && !trading.is_empty() {
                return Err(self.children.slow(trading[0], "end", END_MAX).into());
            }
        }
        // Reports the rest after the last whole second.
        self.say_second(start);
        Ok(())
    }

    fn say_second(&mut self, start: Instant) {
        let node = NodeTime::recent(&self.counters);
        let line = self.totals.end_second(start.elapsed(), node, self.feed.gaps);
        self.screen.status.set_totals(start.elapsed(), &self.totals, self.feed);
        if let Some(line) = line {
            self.screen.log(&line);
        }
    }

    fn update_page(&self) {
        let _shows_an_older_line = write_notice(&self.files.notice, &self.screen.status.notice());
    }

    fn hear(&mut self, id: ProcessId, said: Said) -> Result<(), DemoError> {
        let Said::Line(line) = said else { return Err(self.children.ended(id).into()) };
        let (name, understood) = if let Some(figures) = line.strip_prefix(clients::FEED_PREFIX) {
            ("the subscriber", self.feed.hear(figures))
        } else if self.brokers.contains(&id) {
            ("a broker", self.totals.add(&line))
        } else if id == self.subscriber {
            ("the subscriber", self.feed.hear(&line))
        } else {
            return Ok(());
        };
        understood.map_err(|source| DemoError::Speech { name, line, source })
    }

    /// Brings node and subscriber to an end at the same message, and has their books compared.
    fn end(&mut self) -> Result<bool, DemoError> {
        self.screen.status.phase = Phase::Ending;
        self.screen.refresh();
        // First, because it enters what its visitors order.
        self.page = None;
        match self.place {
            Place::Lab => self.end_in_lab()?,
            Place::Host(_) => self.end_over_memif()?,
        }
        compare(&self.files.node_books, &self.files.feed_books)
    }

    /// The subscriber outlives the node, and reads its last messages from the socket.
    fn end_in_lab(&mut self) -> Result<(), DemoError> {
        self.listen(QUIET, |_| false)?;
        self.children.terminate(self.node)?;
        self.await_end(self.node)?;
        let last = last_sequence(&self.files.node_books)?;
        self.listen(FEED_MAX, |show| show.feed.sequence >= last)?;
        self.children.terminate(self.subscriber)?;
        self.await_end(self.subscriber)
    }

    /// Both ends stop polling before either closes its port: see [`clients`]. The subscriber thus
    /// stops before the node, and a halt keeps a guest's orders from changing the books in between.
    fn end_over_memif(&mut self) -> Result<(), DemoError> {
        let halt = self.children.start("halt", commands::halt(self.files)?)?;
        self.await_end(halt)?;
        self.children.tell(self.subscriber, clients::PARK)?;
        self.await_said(
            self.subscriber,
            |said| matches!(said, Said::Line(line) if line == clients::PARKED),
        )?;
        self.children.terminate(self.node)?;
        self.await_end(self.node)?;
        self.children.close_input(self.subscriber);
        self.await_end(self.subscriber)
    }

    /// Reads the output of the processes for this long, or until `enough`.
    fn listen(&mut self, limit: Duration, enough: impl Fn(&Self) -> bool) -> Result<(), DemoError> {
        let deadline = Instant::now() + limit;
        while !enough(self) {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            if let Some((id, said)) = self.children.next_said(left) {
                self.hear(id, said)?;
            }
        }
        Ok(())
    }

    /// Waits for the end of a process that was asked to end, and reads its last output.
    fn await_end(&mut self, awaited: ProcessId) -> Result<(), DemoError> {
        self.await_said(awaited, |said| matches!(said, Said::End))?;
        Ok(self.children.join(awaited, END_MAX)?)
    }

    /// Reads the output of the processes until `awaited` says what `is_last` accepts.
    fn await_said(
        &mut self,
        awaited: ProcessId,
        is_last: impl Fn(&Said) -> bool,
    ) -> Result<(), DemoError> {
        let deadline = Instant::now() + END_MAX;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.children.next_said(left) {
                None => return Err(self.children.slow(awaited, "end", END_MAX).into()),
                Some((id, said)) if id == awaited && is_last(&said) => return Ok(()),
                Some((id, said)) => self.hear(id, said)?,
            }
        }
    }
}

/// The feed's message that a dump of books stands for: its first line.
fn last_sequence(books: &Path) -> Result<u64, DemoError> {
    let text = fs::read_to_string(books).map_err(DemoError::file("read", books))?;
    let first = text.lines().next().and_then(|line| line.strip_prefix("sequence "));
    let wrong = || io::Error::new(io::ErrorKind::InvalidData, "no sequence in the first line");
    let sequence = first.and_then(|number| number.parse().ok()).ok_or_else(wrong);
    sequence.map_err(DemoError::file("understand", books))
}

/// Has the books compared by a program that knows neither side; a difference is shown.
fn compare(node: &Path, feed: &Path) -> Result<bool, DemoError> {
    let start = |source| ProcessError::Start { name: "books-diff".to_owned(), source };
    let mut command = program::rialto()?;
    let output = command.arg("books-diff").args([node, feed]).output().map_err(start)?;
    if !output.status.success() {
        eprint!(
            "demo: {} and {} are not equal; {}",
            node.display(),
            feed.display(),
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(output.status.success())
}
