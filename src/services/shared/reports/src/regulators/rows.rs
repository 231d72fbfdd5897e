//! The rows of a day's orders and trades, from the database or from the archive.

use std::path::Path;

use rialto_protocol::types::{AccountId, Date};

use crate::batch::Batch;
use crate::days::Day;
use crate::extract::Extractor;
use crate::source::{BATCH_EVENTS, Places, Source};
use crate::store::Store;
use crate::{ReportError, archive};

/// Passes them to `see`, some thousand at a time.
pub(super) fn read(
    store: &mut Store,
    archive: Option<&Path>,
    day: Day,
    mut see: impl FnMut(&Batch) -> Result<(), ReportError>,
) -> Result<(), ReportError> {
    if let Some(archive) = archive {
        let lacked = || {
            let date = Date::from_number(day.date).map_or_default(|date| date.to_string());
            ReportError::NotArchived { path: archive.into(), what: format!("a day of {date}") }
        };
        let archived = archive::Day::with(archive, day.end.0)?.ok_or_else(lacked)?;
        let database = store.location();
        if (archived.last_event(), archived.end().command_sequence) != day.end {
            return Err(ReportError::OtherLog { path: archive.into(), database: database.clone() });
        }
        let places = Places { logs: archive, archive: Some(archive), database };
        let extractor = &mut Extractor::new(day.number.cast_unsigned(), AccountId::NONE);
        let mut source = Source::of_day(&archived, database)?;
        return source.in_batches(extractor, places, day.end.0, |batch, _| see(batch));
    }
    store.require("orders order_identifiers order_events executions trades", day.span().days)?;
    store.require_orders(None, day.span().days)?;
    let mut batch = Batch::default();
    let mut before = day.before.0;
    while before < day.end.0 {
        let number = day.number;
        let last = day.end.0.min(before + BATCH_EVENTS);
        let by = |key| {
            format!("WHERE day = {number} AND {key} > {before} AND {key} <= {last} ORDER BY {key}")
        };
        batch.orders = store.rows(&by("order_number"))?;
        batch.conditions = store.rows(&by("order_number"))?;
        batch.identifiers = store.rows(&by("order_number"))?;
        batch.order_events = store.rows(&by("sequence"))?;
        batch.executions = store.rows(&by("sequence"))?;
        batch.trades = store.rows(&by("match_number"))?;
        see(&batch)?;
        before = last;
    }
    store.require("", day.span().days)
}

/// Whether the database has every order of a day, and none that could outlive it.
pub(super) fn has_parked_none(store: &mut Store, day: Day) -> Result<bool, ReportError> {
    let (number, (first, last)) = (day.number, day.span().events);
    let own = format!("day = {number} AND order_number BETWEEN {first} AND {last}");
    let lasting = store.numbers(&format!(
        "SELECT 1 FROM order_conditions WHERE {own} UNION ALL \
         SELECT 1 FROM orders WHERE {own} AND cross_type = 'C' LIMIT 1"
    ))?;
    let is_whole = store.require("orders", (number, number)).is_ok();
    Ok(lasting.is_empty() && is_whole && store.require_orders(None, (number, number)).is_ok())
}
