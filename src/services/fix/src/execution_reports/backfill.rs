//! Stores no closed orders for a port whose session has never logged on. At the first logon, a
//! thread reads them from the log.

use std::error::Error;
use std::path::PathBuf;
use std::thread::{self, JoinHandle};

use foldhash::HashSet;
use rialto_broker::ledger::{Ledger, Scope};
use rialto_event_store::Reader;
use rialto_protocol::types::event::{EventHeader, LogEvent};
use rialto_protocol::types::{PortId, PortKind};
use serde::{Deserialize, Serialize};

use super::{LOG_TARGET, ReportBuilder};
use crate::session::Session;

pub(crate) const NOT_READ: &str =
    "the orders from before this session's first logon are not read yet; ask again later";

type Reading = JoinHandle<Result<Ledger, String>>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Backfill {
    /// The ports of which the ledger has dropped orders today.
    missing: HashSet<PortId>,
    /// The ports whose orders cannot be read.
    #[serde(skip)]
    failed: HashSet<PortId>,
    #[serde(skip)]
    running: Option<(HashSet<PortId>, Reading)>,
    /// Whether an order that is being read was amended since the reading began.
    #[serde(skip)]
    is_outdated: bool,
}

impl Backfill {
    /// A trade of this port is busted or corrected.
    pub(super) fn note_amendment(&mut self, port: PortId) {
        self.is_outdated |= self.running.as_ref().is_some_and(|(ports, _)| ports.contains(&port));
    }
}

impl ReportBuilder {
    /// Whether a session may ask for the closed orders of a port.
    fn is_attended(&self, port: PortId) -> bool {
        self.order_entry_session(port).is_some_and(|session| !session.is_unmarked())
            || self.firms.get(&port).is_some_and(|firm| self.drop_copies_of(*firm).next().is_some())
    }

    /// The fast path for the order flow of a port that a backfill would read anyway: it keeps only
    /// the open orders current. Returns whether it has taken the event.
    pub(super) fn skim(&mut self, event: &LogEvent<'_>, header: &EventHeader) -> bool {
        use LogEvent::{Accepted, Canceled, Executed, OrderIdentified, Replaced};
        let is_reported = matches!(event, Accepted(_) | Replaced(_) | Executed(_) | Canceled(_));
        let is_taken = (is_reported || matches!(event, OrderIdentified(_)))
            && self.mass_cancel.is_none()
            && self.backfill.missing.contains(&header.port)
            && !self.is_attended(header.port);
        if is_taken {
            self.ledger.skim(event, header, self.sequence, self.time);
            if let Some(session) = self.order_entry_session(header.port).filter(|_| is_reported) {
                session.session_state().leave_out(self.sequence);
            }
        }
        is_taken
    }

    /// Frees the memory of the events that were applied.
    pub(crate) fn end_batch(&mut self) {
        let mut ledger = std::mem::take(&mut self.ledger);
        let mut missing = std::mem::take(&mut self.backfill.missing);
        // Reports are built from the events, so the ledger's own notifications are not needed.
        drop((ledger.take_answers(), ledger.take_changes()));
        ledger.spill(|port| {
            let is_attended = self.is_attended(port);
            missing.extend((!is_attended).then_some(port));
            is_attended
        });
        (self.ledger, self.backfill.missing) = (ledger, missing);
    }

    /// Whether some closed orders of a session are not known yet.
    pub(crate) fn lacks_orders(&self, session: &Session) -> bool {
        let missing = &self.backfill.missing;
        self.port(session).is_some_and(|own| match own.kind {
            Some(PortKind::DropCopy) => {
                missing.iter().any(|it| self.firms.get(it) == Some(&own.firm))
            }
            _ => missing.contains(&own.id),
        })
    }

    /// Ends a backfill that is done, or begins one that is due. `log` has the applied events.
    pub(crate) fn backfill(&mut self, log: &Reader) {
        let Backfill { missing, failed, running, is_outdated } = &mut self.backfill;
        if let Some((ports, thread)) = running.take_if(|(_, thread)| thread.is_finished()) {
            match thread.join().unwrap_or_else(|_| Err("a thread has panicked".to_owned())) {
                _ if std::mem::take(is_outdated) => {}
                Ok(ledger) => {
                    self.ledger.adopt(ledger);
                    missing.retain(|port| !ports.contains(port));
                }
                Err(error) => {
                    tracing::error!(
                        target: LOG_TARGET,
                        "{error}; a new session gets no status of orders from before its logon"
                    );
                    failed.extend(ports);
                }
            }
        }
        let Backfill { missing, failed, running: None, .. } = &self.backfill else { return };
        let due = missing.difference(failed).copied().filter(|port| self.is_attended(*port));
        let ports: HashSet<_> = due.collect();
        if !ports.is_empty() && !self.is_within_command {
            let (log, wanted, directory) = (log.clone(), ports.clone(), self.directory.clone());
            let events = (self.ledger.day().0, self.sequence);
            let read = move || read(log, events, &wanted, directory).map_err(|why| why.to_string());
            let thread = thread::Builder::new().name("backfill".to_owned()).spawn(read);
            self.backfill.running = thread.ok().map(|thread| (ports, thread));
        }
    }
}

/// Spills the closed orders of these ports.
fn read(
    mut log: Reader,
    (first, last): (u64, u64),
    ports: &HashSet<PortId>,
    directory: PathBuf,
) -> Result<Ledger, Box<dyn Error>> {
    let mut ledger = Ledger::new(None, true).spilling(directory, Scope::Port);
    log.seek_to_sequence(first)?;
    while let Some(frame) = log.next_frame()?.filter(|frame| frame.header.first_sequence <= last) {
        let mut has_ended = false;
        for record in frame.records() {
            let record = record?;
            let Some(&header) = EventHeader::view(record.lines) else { continue };
            has_ended = header.flags & EventHeader::LAST != 0;
            if (header.port.is_none() || ports.contains(&header.port))
                && let Ok(event) = LogEvent::parse(record.lines)
            {
                // The command's real last event may be another port's.
                let header = EventHeader { flags: EventHeader::LAST, ..header };
                ledger.apply_logged(&event, &header, record.sequence, frame.header.time);
            }
        }
        if has_ended {
            drop((ledger.take_answers(), ledger.take_changes()));
            ledger.spill(|_| true);
        }
    }
    ledger.spill_now(|_| true)?;
    Ok(ledger)
}
