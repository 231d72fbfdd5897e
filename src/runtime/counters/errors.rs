//! Distinct errors and warnings of a process: what it has logged, each message once, with its first
//! and its last time and how often it came.
//!
//! A node writes them to a file beside its counters, so that an operator sees them without the log.

use std::fmt::{Debug, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fs, io};

use rialto_protocol::types::Nanos;
use serde::{Deserialize, Serialize};
use tracing::callsite::Identifier;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use crate::agent::{real_time, steady_time};

/// The name of the file in a node's logs directory.
pub const ERRORS_FILE: &str = "errors";
/// Most messages that are kept. Further ones are counted together.
const ERRORS_MAX: usize = 256;
/// Text that is kept of a message's details.
const DETAILS_BYTES_MAX: usize = 500;
/// Shortest time between two versions of the file.
const WRITE_INTERVAL: Nanos = Nanos::SECOND;

/// An error or a warning that a process has logged, once or several times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedError {
    /// Time of the first one, in nanoseconds since 1970.
    pub first_ns: u64,
    /// Time of the last one.
    pub last_ns: u64,
    /// How often it was logged.
    pub count: u64,
    /// `ERROR` or `WARN`.
    pub level: String,
    /// The module that logged it.
    pub module: String,
    /// The message.
    pub message: String,
    /// The details of the last one.
    pub details: String,
}

/// Notes every error and warning that the process logs.
#[derive(Clone, Copy, Debug, Default)]
pub struct ErrorLayer;

#[derive(Debug)]
struct Noted {
    errors: Vec<(Option<Identifier>, LoggedError)>,
    /// Number of changes so far.
    version: u64,
    /// Buffers for the message and the details of an event.
    text: Text,
}

#[derive(Debug)]
struct Text {
    message: String,
    details: String,
}

static NOTED: Mutex<Noted> = Mutex::new(Noted {
    errors: Vec::new(),
    version: 0,
    text: Text { message: String::new(), details: String::new() },
});

fn noted() -> MutexGuard<'static, Noted> {
    NOTED.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<S: Subscriber> Layer<S> for ErrorLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        if *metadata.level() <= Level::WARN {
            noted().count_event(event, real_time().0);
        }
    }
}

impl Noted {
    /// Counts an event. Only the first event of each message takes new memory.
    fn count_event(&mut self, event: &Event<'_>, now: u64) {
        let Self { errors, version, text } = self;
        let metadata = event.metadata();
        text.message.clear();
        text.details.clear();
        event.record(text);
        *version += 1;
        let place = Some(metadata.callsite());
        let is_same = |(from, error): &&mut (Option<Identifier>, LoggedError)| {
            *from == place && error.message == text.message
        };
        if let Some((_, error)) = errors.iter_mut().find(is_same) {
            error.last_ns = now;
            error.count += 1;
            error.details.clone_from(&text.details);
            return;
        }
        if errors.len() > ERRORS_MAX
            && let Some((_, others)) = errors.last_mut()
        {
            others.last_ns = now;
            others.count += 1;
            return;
        }
        let is_full = errors.len() == ERRORS_MAX;
        let message = if is_full { "further messages" } else { &text.message };
        let error = LoggedError {
            first_ns: now,
            last_ns: now,
            count: 1,
            level: metadata.level().to_string(),
            module: metadata.target().to_owned(),
            message: message.to_owned(),
            details: text.details.clone(),
        };
        errors.push((place.filter(|_| !is_full), error));
    }
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a string cannot fail.
        if field.name() == "message" {
            let _ = write!(self.message, "{value:?}");
        } else if self.details.len() < DETAILS_BYTES_MAX {
            let gap = if self.details.is_empty() { "" } else { " " };
            let _ = write!(self.details, "{gap}{}={value:?}", field.name());
        }
    }
}

/// The file with the errors of a node, or of a program beside it.
#[derive(Debug)]
pub struct ErrorsFile {
    path: PathBuf,
    /// The version that the file has; none before it is written.
    written: Option<u64>,
    due_at: Nanos,
}

impl ErrorsFile {
    /// The file in a node's logs directory. The first look replaces that of an earlier start.
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        Self { path: directory.join(ERRORS_FILE), written: None, due_at: Nanos::ZERO }
    }

    /// Writes the file if there is something new, at most once a second. An error is ignored: the
    /// log has what the file lacks.
    pub fn look(&mut self) {
        let now = steady_time();
        if now >= self.due_at {
            self.due_at = now.after(WRITE_INTERVAL);
            let _ = self.write();
        }
    }

    fn write(&mut self) -> io::Result<()> {
        let (version, errors) = {
            let noted = noted();
            if self.written == Some(noted.version) {
                return Ok(());
            }
            (noted.version, noted.errors.clone())
        };
        let mut text = String::new();
        for (_, error) in errors {
            text.push_str(&serde_json::to_string(&error)?);
            text.push('\n');
        }
        let unfinished = self.path.with_extension("new");
        fs::write(&unfinished, text)?;
        fs::rename(&unfinished, &self.path)?;
        self.written = Some(version);
        Ok(())
    }
}

impl Drop for ErrorsFile {
    fn drop(&mut self) {
        let _ = self.write();
    }
}

/// The errors that the node with this logs directory has logged since its start, the last ones
/// first. None if there is no such file.
#[must_use]
pub fn logged_errors(directory: &Path) -> Vec<LoggedError> {
    let text = fs::read_to_string(directory.join(ERRORS_FILE)).unwrap_or_default();
    let errors = text.lines().filter_map(|line| serde_json::from_str(line).ok());
    let mut errors: Vec<LoggedError> = errors.collect();
    errors.sort_by_key(|error| std::cmp::Reverse(error.last_ns));
    errors
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;
    use tracing::{info, warn};

    #[test]
    fn a_repeated_warning_is_one_error_with_a_count() {
        let name = format!("rialto-errors-{}", std::process::id());
        let directory = std::env::temp_dir().join(name);
        fs::create_dir_all(&directory).unwrap();
        let subscriber = tracing_subscriber::registry().with(ErrorLayer);
        tracing::subscriber::with_default(subscriber, || {
            for port in 1..=3 {
                warn!(port, "a port of this test is gone");
            }
            info!("no error of this test");
        });
        drop(ErrorsFile::new(&directory));
        let errors = logged_errors(&directory);
        fs::remove_dir_all(&directory).unwrap();
        // Other tests of this process may log errors too.
        let ours: Vec<_> = errors.iter().filter(|e| e.message.contains("of this test")).collect();
        let [error] = ours[..] else { panic!("{ours:?}") };
        assert_eq!((error.count, error.level.as_str()), (3, "WARN"));
        assert_eq!(error.details, "port=3");
        assert!(error.first_ns <= error.last_ns);
    }
}
