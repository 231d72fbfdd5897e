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
use rialto_top::screen::{Model, Theme, ViewState, as_text, draw};

/// Live dashboard of a node: latency, queues, books, sessions, cluster, network.
#[derive(Debug, Parser)]
#[command(name = "rialto top", version)]
#[command(after_help = "Examples:\n  \
    rialto top /dev/shm/rialto\n  \
    rialto top --config node.toml\n  \
    rialto top /dev/shm/rialto | less\n\n\
    Reads the node's counters and its event log, and does not connect to it. The last line shows \
    the keys. Without a terminal it prints all panels once, as text. NO_COLOR in the environment \
    disables colours.")]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(flatten)]
    node: NodeArgs,
    /// Refresh interval.
    #[arg(long, value_name = "SECONDS", default_value_t = 1,
        value_parser = clap::value_parser!(u64).range(1..=60))]
    interval: u64,
}

/// How long text output waits to catch up with the event log.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-top");
    let arguments = rialto_console::help::parse::<Arguments>();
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
    if let Err(error) = watcher.readings() {
        return Err(io::Error::other(error.to_owned()));
    }
    let market = Market::follow(&logs)?;
    let model = Model::new(logs, watcher, market);
    let interval = Duration::from_secs(arguments.interval);
    if rialto_console::terminal::is_screen() && io::stdin().is_terminal() {
        let mut terminal = ratatui::try_init()?;
        let shown = show(&mut terminal, model, interval);
        ratatui::try_restore()?;
        shown
    } else {
        print_once(model, interval)
    }
}

/// Shows the node until the user quits.
fn show(
    terminal: &mut ratatui::DefaultTerminal,
    mut model: Model,
    interval: Duration,
) -> io::Result<()> {
    let mut ui = ViewState::new(Theme::from_environment());
    let mut due_at = Instant::now() + interval;
    loop {
        terminal.draw(|frame| draw(frame, &model, &mut ui))?;
        let wait = due_at.saturating_duration_since(Instant::now());
        if event::poll(wait)? {
            if let Event::Key(key) = event::read()?
                && key.kind != KeyEventKind::Release
                && ui.press(key)
            {
                return Ok(());
            }
        } else {
            due_at = Instant::now() + interval;
            if !ui.is_paused() {
                model.refresh();
            }
        }
    }
}

/// Prints all panels once, with the rates of one interval.
fn print_once(mut model: Model, interval: Duration) -> io::Result<()> {
    std::thread::sleep(interval);
    let deadline = Instant::now() + CATCH_UP_MAX;
    while model.is_reading() && Instant::now() < deadline {
        std::thread::sleep(POLL_INTERVAL);
    }
    model.refresh();
    io::stdout().write_all(as_text(&model).as_bytes())
}
