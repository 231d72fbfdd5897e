//! The log of a program: lines on standard error, as text or as JSON. All programs of the exchange
//! share this, so that one setting applies to all of them.

mod queue;

use std::fmt::Display;
use std::io::{IsTerminal as _, Write as _, stderr};
use std::process::Command;
use std::sync::{Arc, OnceLock};

use serde_json::json;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt::{MakeWriter, layer};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer as _, Registry};

use self::queue::LogQueue;
use crate::counters::ErrorLayer;

/// The variable that chooses the form where no option does. Programs pass it to those they start.
const VARIABLE: &str = "RIALTO_LOG_FORMAT";

/// The form of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Text for people.
    #[default]
    Text,
    /// A JSON object on each line.
    Json,
}

/// The option that all programs have.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct LogArgs {
    /// The form of log lines [default: that of the variable `RIALTO_LOG_FORMAT`, or text].
    #[arg(long, global = true, value_enum, value_name = "FORMAT")]
    log_format: Option<LogFormat>,
}

static CHOSEN: OnceLock<LogFormat> = OnceLock::new();
static QUEUE: OnceLock<Arc<LogQueue>> = OnceLock::new();

/// Standard error behind a queue, for a program that must go on while that is blocked. From the
/// first call on, [`tell`] uses it too.
pub fn queued_stderr() -> Arc<LogQueue> {
    Arc::clone(QUEUE.get_or_init(|| LogQueue::start(stderr())))
}

impl LogArgs {
    /// Starts the log, which `writer` writes. `RUST_LOG` says which lines it has.
    ///
    /// # Errors
    /// The variable for the form has an unknown value.
    pub fn start<W>(self, writer: W) -> Result<(), UnknownFormat>
    where
        W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
    {
        self.start_with("info", writer)
    }

    /// The same for a program whose libraries log more than its operator needs: without `RUST_LOG`
    /// it has the lines of these `levels`, which are written as in that variable.
    ///
    /// # Errors
    /// As [`LogArgs::start`].
    pub fn start_with<W>(self, levels: &str, writer: W) -> Result<(), UnknownFormat>
    where
        W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
    {
        let format = self.choose()?;
        crate::sys::bus_error::name_the_file();
        let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(levels));
        let is_plain = std::env::var_os("NO_COLOR").is_some_and(|it| !it.is_empty())
            || std::env::var_os("TERM").is_some_and(|it| it == "dumb")
            || !stderr().is_terminal();
        let lines = layer::<Registry>().with_writer(writer).with_ansi(!is_plain);
        let lines = match format {
            LogFormat::Text => lines.boxed(),
            LogFormat::Json => lines.json().flatten_event(true).boxed(),
        };
        // Without a level of its own the second layer would make every debug line cost time.
        let errors = ErrorLayer.with_filter(LevelFilter::WARN);
        tracing_subscriber::registry().with(lines.with_filter(filter)).with(errors).init();
        Ok(())
    }

    /// Chooses the form for a program that only calls [`tell`] and [`fail`].
    ///
    /// # Errors
    /// As [`LogArgs::start`].
    pub fn choose(self) -> Result<LogFormat, UnknownFormat> {
        let named = std::env::var(VARIABLE).unwrap_or_default();
        let format = match (self.log_format, named.as_str()) {
            (Some(format), _) => format,
            (None, "" | "text") => LogFormat::Text,
            (None, "json") => LogFormat::Json,
            _ => return Err(UnknownFormat(named)),
        };
        Ok(*CHOSEN.get_or_init(|| format))
    }
}

/// The variable for the form of log lines has an unknown value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{VARIABLE}={0}: must be text or json")]
pub struct UnknownFormat(String);

/// Logs a line of the program `name` that belongs to no module.
pub fn tell(name: &str, words: impl Display) {
    let line = line(name, "INFO", &words);
    let _may_be_closed = match QUEUE.get() {
        Some(queue) => (&**queue).write_all(line.as_bytes()),
        None => stderr().write_all(line.as_bytes()),
    };
}

/// Logs the error that ends the program `name`.
pub fn fail(name: &str, error: impl Display) {
    let _may_be_closed = stderr().write_all(line(name, "ERROR", &error).as_bytes());
}

fn line(name: &str, level: &str, words: &dyn Display) -> String {
    match CHOSEN.get() {
        Some(LogFormat::Json) => {
            let line = json!({
                "timestamp": jiff::Timestamp::now().to_string(),
                "level": level,
                "message": words.to_string(),
                "target": name,
            });
            format!("{line}\n")
        }
        _ => format!("{name}: {words}\n"),
    }
}

/// Makes a program that this one starts log in the same form.
pub fn pass_on(command: &mut Command) -> &mut Command {
    match CHOSEN.get() {
        Some(LogFormat::Json) => command.env(VARIABLE, "json"),
        _ => command,
    }
}
