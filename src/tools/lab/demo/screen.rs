//! The demo's output while it runs: a status display on a terminal, and lines elsewhere.
//!
//! The display is on the terminal's alternate screen, which takes its text with it. So standard
//! error goes to a file meanwhile: the display has its last line, and in the end all is printed.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};

use rialto_console::terminal;
use rialto_local::children::ProcessError;
use signal_hook::consts::{SIGCONT, SIGTSTP};

use super::place::Place;
use super::status::{Row, Status};
use super::{Args, DemoError, print, say};
use crate::network;

/// The file of standard error, in the demo's directory.
const WARNINGS: &str = "demo.log";
/// To the alternate screen without a cursor, and back.
const ENTER: &str = "\x1b[?1049h\x1b[?25l";
const LEAVE: &str = "\x1b[0m\x1b[?25h\x1b[?1049l";

/// In the outer process: lets `shell` run the inner one with its display, and then prints its
/// warnings and errors.
pub(super) fn run_with_display(
    dir: &Path,
    mut shell: Command,
    rialto: &Path,
    arguments: Vec<String>,
) -> Result<ExitStatus, DemoError> {
    let log = dir.join(WARNINGS);
    File::create(&log).map_err(DemoError::file("write", &log))?;
    shell.args(["-c", r#"exec "$@" 2>"$0""#]).arg(&log).arg(rialto).args(arguments);
    let status = network::run_inner(shell)?;
    if !status.success() {
        // A process that was killed has not restored the terminal. Entering first keeps the cursor
        // in its place if it has.
        print(&format!("{ENTER}{LEAVE}"));
    }
    let _nobody_reads = File::open(log).and_then(|mut log| io::copy(&mut log, &mut io::stderr()));
    Ok(status)
}

/// In the inner process: shows the demo's status until it is dropped.
pub(super) struct Screen {
    pub(super) status: Status,
    links: (Sender<String>, Receiver<String>),
    /// `None` if lines are printed instead.
    display: Option<Display>,
}

struct Display {
    warnings: PathBuf,
    /// 1 from Ctrl-Z until the job continues. The inner process is not stopped, so that the
    /// exchange runs on, and would draw over the shell.
    suspended: Arc<AtomicUsize>,
    size: (usize, usize),
    /// The rows on the alternate screen; empty while the normal one is shown.
    rows: Vec<Row>,
}

impl Screen {
    pub(super) fn open(args: &Args, place: &Place) -> Result<Self, DemoError> {
        let status = Status::new(args, place);
        let mut screen = Self { status, links: channel(), display: None };
        if terminal::is_screen() {
            let suspended = Arc::default();
            for (signal, value) in [(SIGTSTP, 1), (SIGCONT, 0)] {
                signal_hook::flag::register_usize(signal, Arc::clone(&suspended), value)
                    .map_err(ProcessError::start("the handling of signals"))?;
            }
            let warnings = args.dir.as_ref().ok_or(DemoError::NoHome)?.join(WARNINGS);
            screen.display = Some(Display { warnings, suspended, size: (0, 0), rows: Vec::new() });
        }
        for line in screen.status.setting_lines() {
            screen.log(&line);
        }
        screen.refresh();
        Ok(screen)
    }

    /// Takes the link of each start of the web server.
    pub(super) fn links(&self) -> Sender<String> {
        self.links.0.clone()
    }

    /// Shows the command with which a guest trades.
    pub(super) fn invite(&mut self, command: String) {
        self.log(&format!("to trade along, from another terminal:\n    {command}"));
        self.status.command = Some(command);
    }

    /// Prints a line, unless there is a display.
    pub(super) fn log(&self, line: &str) {
        if self.display.is_none() {
            say(line);
        }
    }

    /// Shows what has changed: the status, the link, the warnings or the terminal's size.
    pub(super) fn refresh(&mut self) {
        while let Ok(link) = self.links.1.try_recv() {
            self.log(&format!("the exchange in your browser: {link}"));
            self.status.link = Some(link);
        }
        let Some(display) = &mut self.display else { return };
        if display.suspended.load(Ordering::Relaxed) == 0 {
            display.draw(&self.status);
        } else if !display.rows.is_empty() {
            display.leave();
            say("demo: the exchange runs on; Enter shows your prompt, and `fg` the demo");
        }
    }
}

impl Display {
    fn draw(&mut self, status: &Status) {
        let size = terminal::size(io::stdout());
        let warnings = fs::read_to_string(&self.warnings).unwrap_or_default();
        let rows = status.rows(size, warnings.lines().next_back());
        let mut text = String::from(if self.rows.is_empty() { ENTER } else { "" });
        if size != self.size {
            self.rows.clear();
        }
        if rows != self.rows {
            for (index, row) in rows.iter().enumerate() {
                let at = index + 1;
                let _infallible = match row {
                    Row::Line(line) => {
                        write!(text, "\x1b[{at}H\x1b[2K{}\x1b[0m", terminal::cut(line, size.0))
                    }
                    // Writing it again would end the user's selection.
                    Row::Whole(whole) if self.rows.get(index) != Some(row) => {
                        let more = rows[at..].iter().take_while(|row| **row == Row::Continued);
                        for line in (at..=at + more.count()).rev() {
                            let _infallible = write!(text, "\x1b[{line}H\x1b[2K");
                        }
                        text.write_str(whole)
                    }
                    Row::Whole(_) | Row::Continued => Ok(()),
                };
            }
        }
        // The echo of typed keys lands on an empty row, and is erased there.
        if let Some(empty) = rows.iter().position(|row| *row == Row::EMPTY) {
            let _infallible = write!(text, "\x1b[{}H\x1b[2K", empty + 1);
        }
        print(&text);
        (self.size, self.rows) = (size, rows);
    }

    fn leave(&mut self) {
        if !self.rows.is_empty() {
            print(LEAVE);
            self.rows.clear();
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.leave();
    }
}
