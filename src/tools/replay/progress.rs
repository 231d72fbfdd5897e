//! A progress bar on standard error, if that is a terminal.

use std::io::{IsTerminal as _, stderr};
use std::time::{Duration, Instant};

use rialto_console::eprint;

const INTERVAL: Duration = Duration::from_millis(200);
const CELLS: usize = 30;
const CLEAR_LINE: &str = "\x1b[K";

/// The bar, which is erased when this is dropped.
#[derive(Debug)]
pub(crate) struct Progress {
    /// When the progress is drawn next; never without a terminal.
    next: Option<Instant>,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self { next: stderr().is_terminal().then(|| Instant::now() + INTERVAL) }
    }

    /// Draws the bar if that is due. `state` gives what is done, of how much, and a label.
    pub(crate) fn show(&mut self, state: impl FnOnce() -> ((u64, u64), String)) {
        let Some(next) = self.next.as_mut().filter(|next| Instant::now() >= **next) else { return };
        *next = Instant::now() + INTERVAL;
        let ((done, all), label) = state();
        let percent = u128::from(done.min(all)) * 100 / u128::from(all.max(1));
        let full = "#".repeat(usize::try_from(percent).unwrap_or(0) * CELLS / 100);
        eprint!("\r[{full:-<CELLS$}] {percent:3} %  {label}{CLEAR_LINE}");
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.next.is_some() {
            eprint!("\r{CLEAR_LINE}");
        }
    }
}
