//! Logs each command of an operator with its result.

use std::collections::VecDeque;

use rialto_protocol::events;
use rialto_protocol::types::command::{AdminHeader, Command, CommandKind};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Line, PortId, PortName, Refusal};
use tracing::{info, warn};

/// Commands that may await their result at once. Beyond that, the oldest is forgotten: it may never
/// get a result, for example because its session had ended.
const WAITING_MAX: usize = 4_096;

/// Commands of operators that await their result.
#[derive(Debug, Default)]
pub(crate) struct PendingCommands(VecDeque<Pending>);

#[derive(Debug)]
struct Pending {
    port: PortId,
    request: u64,
    kind: CommandKind,
    subject: String,
}

impl PendingCommands {
    /// Remembers a command from `port`.
    pub(crate) fn remember(&mut self, port: PortId, lines: &[Line]) {
        let Some(kind) = CommandKind::from_number(lines[0].0[0]) else { return };
        // Programs write the registry all the time, and record that themselves.
        if kind == CommandKind::Put {
            return;
        }
        let Ok(command) = Command::parse(lines) else { return };
        let Some(header) = AdminHeader::view(lines) else { return };
        if self.0.len() == WAITING_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Pending {
            port,
            request: header.request,
            kind,
            subject: command.subject(),
        });
    }

    /// Logs the result of a command, if this event of the operator's port is that result.
    pub(crate) fn log_result(&mut self, port: PortId, name: PortName, event: &Event<'_>) {
        let refused = match event {
            Event::Refused(refused) => Some(refused),
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded Indication TradeBusted TradeCorrected CancelRejected FillBusted
                FillCorrected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
                ActionNoted IssueDefined
            } => None,
        };
        let Some(request) = refused.map(|refused| refused.request).or_else(|| event.answers())
        else {
            return;
        };
        let is_answered = |pending: &Pending| pending.port == port && pending.request == request;
        let Some(index) = self.0.iter().position(is_answered) else { return };
        let Some(Pending { kind, subject, .. }) = self.0.remove(index) else { return };
        match refused.map(|refused| refused.reason) {
            None => info!(operator = %name, request, command = ?kind, %subject, "command done"),
            // `rialto market day-start` learns the market's zone in this way, and asks again.
            Some(reason) if reason == Refusal::TimeZone.byte() => {
                info!(operator = %name, request, command = ?kind, "market's time zone sent");
            }
            Some(reason) => {
                let why = Refusal::from_byte(reason).map_or("refused", Refusal::why);
                warn!(operator = %name, request, command = ?kind, %subject, why, "command refused");
            }
        }
    }
}
