//! The `rialto-top` program, which `rialto top` runs.

use std::io::{self, ErrorKind, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use rialto_runtime::logging::{LogArgs, fail};
use rialto_top::NodeArgs;
use rialto_top::health::Watcher;
use rialto_top::market::Market;
use rialto_top::screen::{Look, Picture, Theme, as_text, draw};

/// Shows what a node does: latency, queues, books, sessions, cluster, network.
#[derive(Debug, Parser)]
#[command(name = "rialto top", version, arg_required_else_help = true)]
#[command(after_help = "Examples:\n  \
    rialto top /dev/shm/rialto\n  \
    rialto top --config node.toml\n  \
    rialto top /dev/shm/rialto | less\n\n\
    Reads the node's counters and its event log, and does not connect to it. The last line shows the \
    keys. Without a terminal it prints everything once, as text. With the variable NO_COLOR there are \
    no colours.")]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(flatten)]
    node: NodeArgs,
    /// Seconds between two readings.
    #[arg(long, value_name = "SECONDS", default_value_t = 1,
        value_parser = clap::value_parser!(u64).range(1..=60))]
    interval: u64,
}

/// How long the text without a terminal waits for the events of the day.
const COMPLETE_MAX: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_millis(50);

fn main() -> ExitCode {
    rialto_manual::on_request::<Arguments>("rialto-top");
    let arguments = Arguments::parse();
    let done = arguments.log.choose().map_err(io::Error::other).and_then(|_| run(&arguments));
    match done {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
        _ => ExitCode::SUCCESS,
    }
}

fn run(arguments: &Arguments) -> io::Result<()> {
    let logs = arguments.node.logs().map_err(io::Error::other)?;
    let watcher = Watcher::new(logs.clone());
    if let Err(error) = watcher.seen() {
        return Err(io::Error::other(error.to_owned()));
    }
    let market = Market::follow(&logs)?;
    let picture = Picture::new(logs, watcher, market);
    let interval = Duration::from_secs(arguments.interval);
    if io::stdout().is_terminal() && io::stdin().is_terminal() {
        let mut terminal = ratatui::try_init()?;
        let shown = show(&mut terminal, picture, interval);
        ratatui::try_restore()?;
        shown
    } else {
        once(picture, interval)
    }
}

/// Shows the node until the user leaves.
fn show(
    terminal: &mut ratatui::DefaultTerminal,
    mut picture: Picture,
    interval: Duration,
) -> io::Result<()> {
    let mut look = Look::new(Theme::of_environment());
    let mut due_at = Instant::now() + interval;
    loop {
        terminal.draw(|frame| draw(frame, &picture, &mut look))?;
        let wait = due_at.saturating_duration_since(Instant::now());
        if event::poll(wait)? {
            if let Event::Key(key) = event::read()?
                && key.kind != KeyEventKind::Release
                && look.press(key)
            {
                return Ok(());
            }
        } else {
            due_at = Instant::now() + interval;
            if !look.is_paused() {
                picture.renew();
            }
        }
    }
}

/// Prints everything once, with the rates of one interval.
fn once(mut picture: Picture, interval: Duration) -> io::Result<()> {
    std::thread::sleep(interval);
    let given_up = Instant::now() + COMPLETE_MAX;
    while picture.is_reading() && Instant::now() < given_up {
        std::thread::sleep(LOOK);
    }
    picture.renew();
    io::stdout().write_all(as_text(&picture).as_bytes())
}
