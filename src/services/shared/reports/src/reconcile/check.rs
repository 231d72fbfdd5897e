//! The comparison of one day. Most of it can be done while the day is still open.

use std::collections::HashMap;
use std::path::Path;

use rialto_protocol::types::AccountId;

use super::compare::Comparer;
use super::samples::Samples;
use super::{Reconciled, engine};
use crate::batch::Batch;
use crate::days::{Day, Days};
use crate::extract::Extractor;
use crate::rows::OmittedOrdersRow;
use crate::source::{Places, Source};
use crate::store::{See, Store};
use crate::{Location, ReportError};

/// A day whose rows were compared up to some event.
#[derive(Debug)]
pub struct Check {
    pub(super) day: i64,
    source: Source,
    extractor: Extractor,
    samples: Samples,
    done: Reconciled,
}

impl Check {
    pub(super) fn begin(places: Places<'_>, day: Day) -> Result<Self, ReportError> {
        let mut extractor = Extractor::new(day.number.cast_unsigned(), AccountId::NONE);
        extractor.omission.counts = Some(HashMap::new());
        let (samples, done) = Default::default();
        let source = Source::after(places, day.before)?;
        Ok(Self { day: day.number, source, extractor, samples, done })
    }

    /// Goes on with the comparison of the open `day`, up to an `event` with which a transaction has
    /// ended. `None` after a difference or an error: the day's end then compares all and reports.
    #[must_use]
    pub fn advance(
        begun: Option<Self>,
        (logs, archive, database): (&Path, Option<&Path>, &Location),
        (day, event): (u64, u64),
    ) -> Option<Self> {
        let places = Places { logs, archive, database };
        let mut store = Store::open_to_read(database).ok()?;
        let days = Days::read(&mut store).ok()?;
        let day = days.get(day.cast_signed());
        let mut check = begun.or_else(|| Self::begin(places, day).ok())?;
        check.extractor.omit_as(&mut store).ok()?;
        let see: See<'_> = &mut |_| Ok(());
        let mut comparer = Comparer::new(&mut store, (&days, day), check.done, see);
        check.events(places, event, &mut comparer).ok()?;
        check.done = comparer.finish();
        (check.done.differences == 0).then_some(check)
    }

    fn events(
        &mut self,
        places: Places<'_>,
        last: u64,
        comparer: &mut Comparer<'_, '_>,
    ) -> Result<(), ReportError> {
        self.source.in_batches(&mut self.extractor, places, last, |batch, (first, last)| {
            self.samples.take(batch);
            comparer.events(batch, first, last)
        })
    }

    /// Compares the rest of the day, which has ended.
    pub(super) fn finish(
        &mut self,
        places: Places<'_>,
        store: &mut Store,
        see: See<'_>,
    ) -> Result<Reconciled, ReportError> {
        let days = Days::read(store)?;
        let day = days.get(self.day);
        let first = day.before.0 + 1;
        let last = day.end.0;
        self.extractor.omit_as(store)?;
        let has_all_firms = self.extractor.omission.since.is_empty();
        let mut comparer = Comparer::new(store, (&days, day), self.done, see);
        self.source.until = last;
        self.events(places, last, &mut comparer)?;
        let batch = &mut self.extractor.batch;
        comparer.amended(batch, first, last)?;
        comparer.definitions(batch, day.number)?;
        comparer.balances(batch, day.number)?;
        comparer.candles(batch, day.number, first, last)?;
        // An earlier session of the date may be missing, or lack other firms.
        batch.amended.retain(|trade, _| trade.0 >= first);
        self.samples.check(batch, has_all_firms, &mut comparer)?;
        comparer.engine(&engine::balances(places, &day)?, day.number)?;
        let done = comparer.finish();
        store.require("", (day.number, day.number))?;
        Ok(Reconciled { days: 1, ..done })
    }

    /// The numbers of the day's omitted orders.
    pub(super) fn counts(self) -> Batch {
        let mut batch = Batch::default();
        for ((account, instrument, firm), orders) in
            self.extractor.omission.counts.unwrap_or_default()
        {
            let row = OmittedOrdersRow { day: self.day, account, instrument, firm, orders };
            batch.omitted_orders.push(row);
        }
        batch.omitted_orders.sort_unstable_by_key(|row| (row.account, row.instrument));
        batch
    }
}
