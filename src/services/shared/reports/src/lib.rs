//! The database of Rialto's reporter: every order, state change, execution, trade, movement of cash
//! and shares, fee, reject and administrative action of an exchange, each exactly once.
//!
//! The program `rialto-reporter` fills a database with [`Reporter`], and compares it with the log
//! with [`reconcile`]. It, the API server and the desk answer queries with [`Reports`], and keep
//! applicants with [`People`].
//!
//! ```no_run
//! use rialto_reports::{Filter, Location, Question, ReportError, Reports};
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
mod long_days;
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
pub use location::{Location, LocationError, Server};
pub use long_days::LongDay;
pub use people::{Decision, OpenKey, People, SealError, SealKey, Standing};
pub use question::{Filter, Question};
pub use reconcile::{DueDay, Reconciled, due_days, reconcile};
pub use regulators::{Exported, export_day, export_partial_day};
pub use reporter::{Progress, Reporter};
pub use reports::{Past, Reports, Supervision};
pub use {keeper::Keeper, load::Load, reconcile::Check, reports::DateSums};
