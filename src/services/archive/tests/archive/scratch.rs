//! A directory, an exchange and processes for the tests of the archive and of the reporter.

use std::path::PathBuf;
use std::process::{Command, Output};

use rialto_site::history::{Exchange, eventful_day};

/// A separate directory for a test, removed at the end.
pub(crate) struct Scratch(rialto_site::Scratch);

impl Scratch {
    pub(crate) fn new() -> Self {
        Self(rialto_site::Scratch::in_memory())
    }

    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(crate) fn logs(&self) -> PathBuf {
        self.join("logs")
    }

    pub(crate) fn archives(&self) -> PathBuf {
        self.join("archives")
    }
}

/// An exchange before its first day, and the directory of its logs.
pub(crate) fn new_exchange() -> (Scratch, Exchange) {
    let scratch = Scratch::new();
    let exchange = Exchange::new(&scratch.logs());
    (scratch, exchange)
}

/// An exchange within an [`eventful_day`] with `more` random orders.
pub(crate) fn open_day(more: u32) -> (Scratch, Exchange) {
    let (scratch, mut exchange) = new_exchange();
    eventful_day(&mut exchange, more);
    (scratch, exchange)
}

/// An exchange after such a day.
pub(crate) fn ended_day(more: u32) -> (Scratch, Exchange) {
    let (scratch, mut exchange) = open_day(more);
    exchange.end_day();
    (scratch, exchange)
}

/// Checks a result of [`said`]: its exit code, and that it has these words.
#[track_caller]
pub(crate) fn must_end((status, text): &(Option<i32>, String), code: i32, words: &str) {
    assert_eq!(*status, Some(code), "{text}");
    assert!(text.contains(words), "{text}");
}

/// Runs a program, and returns its exit code and both of its outputs.
#[track_caller]
pub(crate) fn said(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output();
    let Output { status, stdout, stderr } =
        output.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}
