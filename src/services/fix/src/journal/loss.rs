//! The notice that a broker must get after the gateway has lost track of its reports.
//!
//! It is kept in a file beside the journal, because the broker may log on only after further
//! restarts. The first line is a number, and the rest is the notice.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace};

use crate::Failure;

const EXTENSION: &str = "loss";

#[derive(Clone, Debug, Default)]
pub(super) struct Loss {
    /// The broker may already have the reports up to this event, so they get `PossResend`.
    pub(super) poss_resend_through: u64,
    /// The text of a `News` message; empty once it is journaled.
    pub(super) notice: String,
}

impl Loss {
    pub(super) fn new(poss_resend_through: u64, notice: &str) -> Self {
        Self { poss_resend_through, notice: notice.to_owned() }
    }

    pub(super) fn read(journal: &Path) -> Result<Self, Failure> {
        let path = journal.with_extension(EXTENSION);
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text.map_err(super::failure(&path))?,
        };
        let lines = text.split_once('\n');
        let loss = lines.and_then(|(event, notice)| Some(Self::new(event.parse().ok()?, notice)));
        let why = "the first line is not a number; remove the file, and have the broker request \
                   the status of its orders";
        loss.ok_or_else(|| Failure::File { path, why: why.to_owned() })
    }

    /// Replaces the file atomically and durably.
    pub(super) fn write(&self, journal: &Path) -> io::Result<()> {
        let text = format!("{}\n{}", self.poss_resend_through, self.notice);
        replace(&journal.with_extension(EXTENSION), UNRESTRICTED, text.as_bytes())
    }
}
