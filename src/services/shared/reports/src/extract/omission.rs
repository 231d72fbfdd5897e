//! Leaves out the orders and executions of firms that were not chosen.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, FirmId, InstrumentId};

use super::{Extractor, Origin};
use crate::ReportError;
use crate::rows::{FirmRow, OmittedFirmRow};
use crate::store::Store;

#[derive(Debug, Default)]
pub(crate) struct Omission {
    /// The codes of the chosen firms; `None` for all.
    chosen: Option<Vec<String>>,
    others: BTreeSet<FirmId>,
    /// The first event of today that was omitted. A firm stays omitted until the day ends, so that
    /// this number tells the reconciliation which rows to expect.
    pub(crate) since: BTreeMap<FirmId, u64>,
    /// The event with an order's long id has no firm, and follows that order.
    last_order: u64,
    /// The omitted orders, if they are counted.
    pub(crate) counts: Option<HashMap<(AccountId, InstrumentId, FirmId), u64>>,
}

impl Omission {
    pub(crate) fn choose(&mut self, codes: &[String], known: &[FirmRow]) {
        self.chosen = Some(codes.to_vec());
        for firm in known {
            self.define(firm);
        }
    }

    pub(super) fn define(&mut self, firm: &FirmRow) {
        if self.chosen.as_ref().is_some_and(|chosen| !chosen.contains(&firm.code.text())) {
            self.others.insert(firm.firm);
        }
    }
}

impl Extractor {
    /// Omits what the database has omitted today.
    pub(crate) fn omit_as(&mut self, store: &mut Store) -> Result<(), ReportError> {
        let rows: Vec<OmittedFirmRow> = store.rows(&format!("WHERE day = {}", self.day))?;
        self.omission.since = rows.iter().map(|row| (row.firm, row.sequence)).collect();
        Ok(())
    }

    /// Whether the event's firm is omitted. The few events without a firm are kept.
    pub(super) fn omits_firm(&mut self, origin: Origin<'_>) -> bool {
        let Omission { others, since, .. } = &mut self.omission;
        let firm = origin.header.firm;
        let sequence = origin.sequence;
        if let Some(first) = since.get(&firm) {
            return sequence >= *first;
        }
        if others.contains(&firm) {
            since.insert(firm, sequence);
            self.batch.omitted_firms.push(OmittedFirmRow { day: self.day, firm, sequence });
        }
        others.contains(&firm)
    }

    /// Whether this event of an order gets no row.
    pub(super) fn omits(&mut self, event: &Event<'_>, origin: Origin<'_>) -> bool {
        if let Event::OrderIdentified(identified) = event {
            return identified.order.0 == self.omission.last_order;
        }
        if !self.omits_firm(origin) {
            return false;
        }
        let (account, is_new) = if let Event::Accepted(order) = event {
            (order.account, true)
        } else if let Event::Replaced(order) = event {
            (order.account, order.continues().is_none())
        } else {
            return true;
        };
        self.omission.last_order = origin.sequence;
        if let Some(counts) = self.omission.counts.as_mut().filter(|_| is_new) {
            *counts.entry((account, origin.header.instrument, origin.header.firm)).or_default() +=
                1;
        }
        true
    }
}
