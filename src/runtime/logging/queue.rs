//! Standard error for servers, which must not hang with the disk or the pipe behind it.
//!
//! A thread writes the lines. The caller waits for its line, so that an exit or a kill loses none,
//! but only briefly; after a timeout nobody waits until the thread has caught up.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use crate::sync::lock;

const WAIT_MAX: Duration = Duration::from_millis(250);
/// Further lines are dropped, and counted.
const LINES_MAX: usize = 4_096;

/// The lines on their way to the output.
#[derive(Debug, Default)]
pub struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// The first stays here while it is written.
    lines: VecDeque<Vec<u8>>,
    is_stalled: bool,
    dropped: u64,
}

impl LogQueue {
    pub(super) fn start(out: impl Write + Send + 'static) -> Arc<Self> {
        let queue = Arc::new(Self::default());
        let shared = Arc::clone(&queue);
        let thread = thread::Builder::new().name("log".to_owned());
        thread.spawn(move || shared.drain(out)).expect("a program's second thread");
        queue
    }

    fn drain(&self, mut out: impl Write) {
        loop {
            let state = self.changed.wait_while(lock(&self.state), |it| it.lines.is_empty());
            let line = std::mem::take(&mut state.unwrap_or_else(PoisonError::into_inner).lines[0]);
            let _may_be_closed = out.write_all(&line);
            let mut state = lock(&self.state);
            state.lines.pop_front();
            if state.lines.is_empty() {
                state.is_stalled = false;
                if let count @ 1.. = std::mem::take(&mut state.dropped) {
                    let words = format!("standard error was blocked: {count} lines were dropped");
                    state.lines.push_back(super::line("rialto", "WARN", &words).into_bytes());
                }
                self.changed.notify_all();
            }
        }
    }
}

impl Write for &LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut state = lock(&self.state);
        if state.lines.len() < LINES_MAX {
            state.lines.push_back(line.to_vec());
        } else {
            state.dropped += 1;
        }
        self.changed.notify_all();
        let waits = |it: &mut State| !it.is_stalled && !it.lines.is_empty();
        let waited = self.changed.wait_timeout_while(state, WAIT_MAX, waits);
        let (mut state, waited) = waited.unwrap_or_else(PoisonError::into_inner);
        state.is_stalled |= waited.timed_out();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};

    use super::*;

    #[test]
    fn a_pipe_that_nobody_reads_stops_no_caller_and_the_dropped_lines_are_counted() {
        let (reader, writer) = io::pipe().unwrap();
        let (queue, all) = (LogQueue::start(writer), 2 * LINES_MAX);
        for number in 0..all {
            (&*queue).write_all(format!("{number:999}\n").as_bytes()).unwrap();
        }
        let mut lines = BufReader::new(reader).lines().map(Result::unwrap).enumerate();
        let (kept, notice) = lines.find(|(_, line)| line.starts_with("rialto")).unwrap();
        assert!(notice.ends_with(&format!(" {} lines were dropped", all - kept)), "{notice}");
    }
}
