//! `rialto report load`: fills a new database from the archive.

use std::io;
use std::path::PathBuf;

use rialto_control_plane::copies::is_url;
use rialto_protocol::types::Date;
use rialto_reports::{Load, ReportError};

use super::database::Database;
use super::{become_owner_of, say};

/// Arguments of `rialto report load`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto report load --archive /mnt/days --from 2026-11-23 --to 2026-11-27 --database week.db\n\n\
    Every report works on the new database. It shows the exchange as it was after the first \
    session that follows --to.")]
pub(crate) struct Args {
    /// The directory of the archived days, or of their copies.
    #[arg(long, value_name = "DIR")]
    archive: PathBuf,
    /// A node's logs, to go on into the day that is not archived yet.
    #[arg(long, value_name = "DIR", conflicts_with = "to")]
    logs: Option<PathBuf>,
    /// From this trading day on, YYYY-MM-DD [default: the exchange's first].
    #[arg(long, value_name = "DATE")]
    from: Option<Date>,
    /// Up to this trading day.
    #[arg(long, value_name = "DATE")]
    to: Option<Date>,
    /// Orders and executions of only these firms [default: all].
    #[arg(long = "firm", value_name = "CODE", value_delimiter = ',')]
    firms: Option<Vec<String>>,
    #[command(flatten)]
    database: Database,
}

pub(crate) fn run(args: &Args) -> Result<(), ReportError> {
    let Args { archive, logs, from, to, firms, database } = args;
    if is_url(archive) && !archive.exists() {
        let source = io::Error::other("it is a URL; mount that storage, and name its directory");
        return Err(ReportError::Io { action: "read", path: archive.clone(), source });
    }
    let database = &database.location()?;
    become_owner_of(database);
    let load =
        Load { archive, logs: logs.as_deref(), from: *from, to: *to, firms: firms.as_deref() };
    let last = Date::of(load.fill(database)?);
    say(&format!("{database} is loaded; its last event is of {last} UTC"));
    Ok(())
}
