//! The lines on the standard input of `rialto client`, read as requests.
//!
//! Orders are numbered as they are sent, so after a skipped line a later `cancel 2` would hit
//! another order. A file is therefore checked whole before the login, and a pipe ends at its first
//! bad line. Only a person at a terminal, who sees each number, may go on.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd as _;
use std::sync::mpsc::{self, Receiver};
use std::thread;

use rialto_text::lines::Lines;

use super::action::Action;
use super::read_action;

/// Lines of a pipe that are read before they are needed.
const READ_AHEAD: usize = 64;

/// The source of a session's requests.
#[derive(Debug)]
pub(super) enum Input {
    /// The orders on the command line.
    Arguments(Vec<Action>),
    /// The lines of a file, all of which are valid.
    File(Vec<Line>),
    /// A pipe, or another stream that cannot be checked in advance.
    Pipe,
    Terminal,
}

/// A line with a request.
#[derive(Clone, Debug)]
pub(super) struct Line {
    /// Its number, from 1.
    pub(super) number: usize,
    pub(super) text: String,
    pub(super) action: Action,
}

impl Input {
    /// Finds out what standard input is, and reads it if it is a file. The error names a bad line.
    pub(super) fn standard(decimals: Option<u8>) -> Result<Self, String> {
        let stdin = io::stdin();
        if stdin.is_terminal() {
            return Ok(Self::Terminal);
        }
        let metadata = stdin.as_fd().try_clone_to_owned().and_then(|it| File::from(it).metadata());
        if !metadata.is_ok_and(|metadata| metadata.is_file()) {
            return Ok(Self::Pipe);
        }
        let mut script = Vec::new();
        for line in requests(Lines::new(stdin), decimals) {
            let line = line?;
            if line.action == Action::Quit {
                break;
            }
            script.push(line);
        }
        Ok(Self::File(script))
    }
}

/// The lines of standard input as they arrive. The thread that reads them ends with the process.
pub(super) fn arriving(decimals: Option<u8>) -> Receiver<Result<Line, String>> {
    let (sender, receiver) = mpsc::sync_channel(READ_AHEAD);
    thread::spawn(move || {
        let stdin = io::stdin();
        // A terminal sends no byte-order mark, and waiting for one would delay a short first line.
        let lines: Box<dyn Iterator<Item = io::Result<String>>> =
            if stdin.is_terminal() { Box::new(stdin.lines()) } else { Box::new(Lines::new(stdin)) };
        for line in requests(lines, decimals) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}

/// The lines of a file, in the form of [`arriving`].
pub(super) fn queued(script: &[Line]) -> Receiver<Result<Line, String>> {
    let (sender, receiver) = mpsc::channel();
    for line in script {
        sender.send(Ok(line.clone())).expect("the receiver is still here");
    }
    receiver
}

/// The lines that are neither blank nor a comment. Each error names its line.
fn requests(
    lines: impl Iterator<Item = io::Result<String>>,
    decimals: Option<u8>,
) -> impl Iterator<Item = Result<Line, String>> {
    (1..).zip(lines).filter_map(move |(number, text)| match text {
        Err(error) => Some(Err(error.to_string())),
        Ok(text) if text.trim().is_empty() || text.trim_start().starts_with('#') => None,
        Ok(text) => Some(match read_action(&text, decimals) {
            Ok(action) => Ok(Line { number, text, action }),
            Err(why) => Err(format!("line {number}: {why}")),
        }),
    })
}
