//! The reporter of Rialto: every order, state change, execution, trade, movement of cash and
//! shares, fee, reject and administrative action of an exchange in a database, each exactly once,
//! and answers from it.
//!
//! `rialto report` runs this package's program, `rialto-reporter`. Programs that need the past of
//! an exchange use this library: [`Reporter`] fills a database, [`Reports`] answers queries,
//! [`reconcile`] compares it with the log, and [`People`] keeps applicants.
//!
//! ```no_run
//! use rialto_reporter::{Filter, Location, Question, ReportError, Reports};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let database: Location = "/srv/report.db".parse()?;
//! let mut reports = Reports::open(&database)?;
//! let filter = Filter { account: Some(1001), limit: Some(100), ..Filter::default() };
//! reports.ask(Question::Executions, &filter, &mut |row| {
//!     println!("{}", row.json());
//!     Ok(())
//! })?;
//! # Ok(())
//! # }
//! ```

mod answer;
mod archive;
mod batch;
mod bench;
mod cell;
mod days;
mod error;
mod extract;
mod intake;
mod keeper;
mod load;
mod location;
mod people;
mod question;
mod reconcile;
mod regulators;
mod reporter;
mod reports;
mod rows;
mod schema;
mod source;
mod store;

pub use answer::{Columns, Record, Value};
pub use bench::Bench;
pub use error::ReportError;
pub use location::{Location, LocationError};
pub use people::{Decision, OpenKey, People, SealError, SealKey, Standing};
pub use question::{Filter, Question};
pub use reconcile::{
    DueDay, Reconciled, due_days, reconcile, reconcile_due, reconcile_due_with_archive,
    reconcile_with_archive,
};
pub use regulators::{Exported, export_day, export_day_with_archive};
pub use reporter::{Progress, Reporter};
pub use reports::{Past, Reports, Supervision};
pub use {keeper::Keeper, load::Load, reconcile::Check, reports::DateSums};
