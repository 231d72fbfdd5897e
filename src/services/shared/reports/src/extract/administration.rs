//! Builds the rows of trading days, definitions and the audit trail.
//!
//! The start of a day states every definition again. These events update the tables of definitions,
//! but they are no actions, so the audit trail does not have them.

use rialto_event_store::fields::event_details;
use rialto_protocol::types::command::Command;
use rialto_protocol::types::event::{
    AccountDefined, CurrencyDefined, DayStarted, Event, FirmDefined, InstrumentDefined,
    InstrumentNamed, IssueDefined, PortDefined, RowPut, TickTableDefined,
};
use rialto_protocol::types::{DayPrices, Safeguards};
use serde_json::json;

use super::{Extractor, Origin};
use crate::cell::{Letter, Word};
use crate::rows::{
    AccountRow, AuditRow, CurrencyRow, DayPricesRow, DayRow, FirmRow, InstrumentRow, IsinRow,
    LeiRow, PortRow, SymbolRow, TickStepRow,
};

impl Extractor {
    pub(super) fn day_started(&mut self, started: &DayStarted, origin: Origin<'_>) {
        let row = DayRow {
            day: self.day,
            date: started.date,
            session: Word::new(&started.session.0),
            midnight: started.midnight,
            start_sequence: origin.sequence,
            start_time: origin.time,
            ..DayRow::default()
        };
        self.batch.days.insert(self.day, row);
    }

    pub(super) fn day_ended(&mut self, origin: Origin<'_>) {
        let day = self.day;
        let row = self.batch.days.entry(day).or_insert(DayRow { day, ..DayRow::default() });
        (row.end_sequence, row.end_time) = (origin.sequence, origin.time);
        row.end_command = origin.cause.sequence;
        self.day += 1;
        self.omission.since.clear();
    }

    pub(super) fn currency_defined(&mut self, defined: &CurrencyDefined) {
        let currency = defined.currency;
        let code = Word::new(&defined.code.0);
        let cash_decimals = defined.cash_decimals;
        let row = CurrencyRow { currency, code, cash_decimals };
        self.batch.currencies.insert(currency, row);
    }

    pub(super) fn firm_defined(&mut self, defined: &FirmDefined) {
        let row = FirmRow { firm: defined.firm, code: Word::new(&defined.code.0) };
        self.omission.define(&row);
        self.batch.firms.insert(row.firm, row);
    }

    pub(super) fn port_defined(&mut self, defined: &PortDefined) {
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

    pub(super) fn account_defined(&mut self, defined: &AccountDefined) {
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

    pub(super) fn instrument_defined(&mut self, defined: &InstrumentDefined) {
        let instrument = defined.header.instrument;
        let rules = defined.rules();
        // Only an open day has the instrument in its feed. Between two days prices are a preview.
        if rules.has_day_prices() && defined.header.feed_sequence != 0 {
            let DayPrices { reference: reference_price, limits } = defined.day_prices();
            let ((low_limit, high_limit), day) = (limits.unwrap_or_default(), self.day);
            let row = DayPricesRow { instrument, day, reference_price, low_limit, high_limit };
            self.batch.day_prices.insert((instrument, day), row);
        }
        let day = self.day;
        let symbol = Word::new(&defined.symbol.0);
        self.batch.symbols.insert((instrument, day), SymbolRow { instrument, day, symbol });
        let row = InstrumentRow {
            instrument,
            symbol,
            display_symbol: Word::new(&defined.display_symbol).text(),
            currency: defined.currency_id,
            price_decimals: defined.price_decimals,
            lot_size: defined.lot_size,
            tick_size: defined.tick_size,
            is_retired: defined.is_retired(),
            round_lot: defined.round_lot(),
            tick_table: rules.tick_table,
            is_test: rules.is_test,
        };
        self.batch.instruments.insert(instrument, row);
    }

    pub(super) fn tick_table_defined(&mut self, defined: &TickTableDefined) {
        for step in defined.steps.steps() {
            let tick_table = defined.table;
            let price = step.from;
            let row = TickStepRow { tick_table, price, tick_size: step.tick };
            self.batch.tick_steps.insert((tick_table, price), row);
        }
    }

    pub(super) fn instrument_named(&mut self, named: &InstrumentNamed) {
        if let Some(row) = self.batch.instruments.get_mut(&named.header.instrument) {
            named.text().clone_into(&mut row.display_symbol);
        }
    }

    pub(super) fn issue_defined(&mut self, defined: &IssueDefined) {
        let instrument = defined.header.instrument;
        let day = self.day;
        let isin = Word::new(&defined.isin.0);
        self.batch.isins.insert((instrument, day), IsinRow { instrument, day, isin });
    }

    /// The other tables of the registry belong to other programs.
    pub(super) fn row_put(&mut self, row: &RowPut, origin: Origin<'_>) {
        let (action, details) = if let Some((firm, lei)) = row.lei() {
            let code = Word::new(&firm.0);
            let day = self.day;
            let lei = lei.unwrap_or_default().text();
            let details = json!({ "firm": firm.text(), "lei": lei });
            self.batch.leis.insert((firm, day), LeiRow { code, day, lei });
            ("LeiSet", details)
        } else if let Some([person, note]) = row.signature() {
            ("Signed", json!({ "note": note, "person": person }))
        } else {
            return;
        };
        if !matches!(origin.cause.command, Command::DayStart(_)) {
            self.add_to_audit((action, details.to_string()), row.request, origin);
        }
    }

    /// Adds an event to the audit trail, unless the start of a day only states it again.
    pub(super) fn action(&mut self, event: &Event<'_>, origin: Origin<'_>) {
        if !matches!(origin.cause.command, Command::DayStart(_)) {
            self.audit(event, origin);
        }
    }

    /// Adds an action to the audit trail, with its port and all fields of the event.
    pub(super) fn audit(&mut self, event: &Event<'_>, origin: Origin<'_>) {
        let (action, mut details) = event_details(origin.lines);
        let note = reserved_words(event, &origin.cause.command).join(", ");
        if !note.is_empty() {
            details.insert_str(details.len() - 1, &format!("{NOTE}{note:?}"));
        }
        let request = if let Event::Refused(refused) = event {
            refused.request
        } else {
            event.answers().unwrap_or_default()
        };
        self.add_to_audit((action, details), request, origin);
    }

    fn add_to_audit(
        &mut self,
        (action, details): (&'static str, String),
        request: u64,
        origin: Origin<'_>,
    ) {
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

const NOTE: &str = ",\"note\":";

/// Details as earlier releases stored them, if that differs.
pub(crate) fn as_released(details: &str) -> Option<String> {
    details.rsplit_once(NOTE).map(|(fields, _)| format!("{fields}}}"))
}

/// The contents of the reserved bytes of an event and its command, as ASCII words.
fn reserved_words(event: &Event<'_>, cause: &Command<'_>) -> Vec<String> {
    let set = |keys: &[(&str, u32)]| {
        keys.iter().filter(|it| it.1 != 0).map(|(key, value)| format!("{key} {value}")).collect()
    };
    match (event, cause) {
        (_, Command::AccountUpdate(update)) if update.names_cause() => vec![cause.subject()],
        (Event::TradingAction(action), _) => {
            let price = if let Command::Resume(resume) = cause { resume.price() } else { None };
            let halts = action.halt_causes().map(|it| format!("halt of the {}", it.name()));
            halts.chain(price.map(|price| format!("price {price}"))).collect()
        }
        (Event::InstrumentDefined(defined), _) => set(&[
            ("retired", defined.is_retired().into()),
            ("tick_table", defined.rules().tick_table.into()),
            ("daily_limit_bps", defined.rules().daily_limit_bps.into()),
            ("cut_limit_width", defined.cuts_limit_width().into()),
            ("previous_close", defined.rules().follows_close.into()),
            ("round_lot", defined.rules().round_lot),
            ("test", defined.rules().is_test.into()),
        ]),
        (Event::PriceBandSet(band), _) => {
            let Safeguards { dynamic_corridor_bps, static_corridor_bps, random_end_ms, .. } =
                band.safeguards();
            set(&[
                ("dynamic_corridor_bps", dynamic_corridor_bps.into()),
                ("static_corridor_bps", static_corridor_bps.into()),
                ("random_end_ms", random_end_ms.into()),
            ])
        }
        _ => Vec::new(),
    }
}
