//! Builds the rows of trading days, definitions and the audit trail.
//!
//! The start of a day states every definition again. These events update the tables of definitions,
//! but they are no actions, so the audit trail does not have them.

use rialto_event_store::fields::event_details;
use rialto_protocol::types::RiskScope;
use rialto_protocol::types::command::Command;
use rialto_protocol::types::event::Event;

use super::{Extractor, Origin};
use crate::cell::{Letter, Word};
use crate::rows::{AccountRow, AuditRow, CurrencyRow, DayRow, FirmRow, InstrumentRow, PortRow};

impl Extractor {
    pub(super) fn administration(&mut self, event: &Event<'_>, origin: Origin<'_>) {
        self.define(event);
        let is_said_again = matches!(origin.cause.command, Command::DayStart(_))
            && !matches!(event, Event::DayStarted(_));
        if !is_said_again && is_action(event) {
            self.audit(event, origin);
        }
        match event {
            Event::DayStarted(started) => {
                self.batch.days.insert(
                    self.day,
                    DayRow {
                        day: self.day,
                        date: started.date,
                        session: Word::new(&started.session.0),
                        midnight: started.midnight,
                        start_sequence: origin.sequence,
                        start_time: origin.time,
                        ..DayRow::default()
                    },
                );
            }
            Event::DayEnded(_) => {
                let day = self.day;
                let row = self.batch.days.entry(day).or_insert(DayRow { day, ..DayRow::default() });
                (row.end_sequence, row.end_time) = (origin.sequence, origin.time);
                row.end_command = origin.cause.sequence;
                self.day += 1;
            }
            Event::FeeSet(fee) if fee.scope == RiskScope::Venue.byte() => {
                self.fee_account = fee.account;
            }
            _ => {}
        }
    }

    /// Adds the row of a definition.
    fn define(&mut self, event: &Event<'_>) {
        match event {
            Event::CurrencyDefined(defined) => {
                let currency = defined.currency;
                let (code, cash_decimals) = (Word::new(&defined.code.0), defined.cash_decimals);
                let row = CurrencyRow { currency, code, cash_decimals };
                self.batch.currencies.insert(currency, row);
            }
            Event::FirmDefined(defined) => {
                let firm = defined.firm;
                self.batch.firms.insert(firm, FirmRow { firm, code: Word::new(&defined.code.0) });
            }
            Event::PortDefined(defined) => {
                let port = defined.port;
                let row = PortRow {
                    port,
                    name: Word::new(&defined.name.0),
                    firm: defined.firm_id,
                    kind: Letter(defined.kind),
                    default_account: defined.default_account,
                };
                self.batch.ports.insert(port, row);
            }
            Event::AccountDefined(defined) => {
                let account = defined.account;
                let row = AccountRow {
                    account,
                    firm: defined.firm_id,
                    sub_account: defined.group_id,
                    status: Letter(defined.status),
                    short_allowed: defined.short_allowed,
                };
                self.batch.accounts.insert(account, row);
            }
            Event::InstrumentDefined(defined) => {
                let instrument = defined.header.instrument;
                let row = InstrumentRow {
                    instrument,
                    symbol: Word::new(&defined.symbol.0),
                    display_symbol: Word::new(&defined.display_symbol),
                    currency: defined.currency_id,
                    price_decimals: defined.price_decimals,
                    lot_size: defined.lot_size,
                    tick_size: defined.tick_size,
                    is_retired: defined.is_retired(),
                };
                self.batch.instruments.insert(instrument, row);
            }
            _ => {}
        }
    }

    /// Adds an action to the audit trail, with its port and all fields of the event.
    pub(super) fn audit(&mut self, event: &Event<'_>, origin: Origin<'_>) {
        let (action, details) = event_details(origin.lines);
        let request = match event {
            Event::Refused(refused) => refused.request,
            event => event.answers().unwrap_or_default(),
        };
        self.batch.audit.push(AuditRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            port: origin.cause.header.port,
            request,
            action,
            instrument: origin.header.instrument,
            details,
        });
    }
}

/// Whether the event is an action of an operator or of the exchange. Other events only state the
/// time or the market.
const fn is_action(event: &Event<'_>) -> bool {
    !matches!(
        event,
        Event::TimePassed(_)
            | Event::StateConfirmed(_)
            | Event::SystemMessage(_)
            | Event::AccountAnswered(_)
            | Event::Indication(_)
            | Event::CrossTraded(_)
            | Event::Reprinted(_)
    )
}
