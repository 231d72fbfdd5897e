//! Logs each command of an operator with its result.

use std::collections::VecDeque;

use rialto_protocol::events;
use rialto_protocol::types::command::{AdminHeader, AnyCommand, AnyCommandKind};
use rialto_protocol::types::event::LogEvent;
use rialto_protocol::types::{Line, PortId, PortName, Refusal};
use rialto_runtime::log::{info, warn};

/// Commands that may await their result at once. Beyond that, the oldest is forgotten: it may never
/// get a result, for example because its session had ended.
const WAITING_MAX: usize = 4_096;

/// Commands of operators that await their result.
#[derive(Debug, Default)]
pub(super) struct PendingCommands(VecDeque<Question>);

#[derive(Debug)]
struct Question {
    port: PortId,
    request: u64,
    kind: AnyCommandKind,
    subject: String,
}

impl PendingCommands {
    /// Remembers a command from `port`.
    pub(super) fn note(&mut self, port: PortId, lines: &[Line]) {
        // Programs write the registry all the time, and record it themselves.
        let kind =
            AnyCommandKind::from_number(lines[0].0[0]).filter(|&kind| kind != AnyCommandKind::Put);
        if let (Some(kind), Ok(command), Some(header)) =
            (kind, AnyCommand::parse(lines), AdminHeader::view(lines))
        {
            if self.0.len() == WAITING_MAX {
                self.0.pop_front();
            }
            let (request, subject) = (header.request, command.subject());
            self.0.push_back(Question { port, request, kind, subject });
        }
    }

    /// Logs the result of a command, if the event in `lines` is that result.
    pub(super) fn hear(&mut self, port: PortId, name: PortName, lines: &[Line]) {
        let Ok(event) = LogEvent::parse(lines) else { return };
        let refused = match event {
            LogEvent::Refused(refused) => Some((refused.request, refused.reason)),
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
        let Some(request) = refused.map(|refused| refused.0).or_else(|| event.answers()) else {
            return;
        };
        let is_it = |asked: &Question| (asked.port, asked.request) == (port, request);
        let Some(place) = self.0.iter().position(is_it) else { return };
        let Some(Question { kind, subject, .. }) = self.0.remove(place) else { return };
        match refused {
            None => info!(operator = %name, request, command = ?kind, %subject, "command done"),
            // `rialto market day-start` learns the market's zone in this way, and asks again.
            Some((_, reason)) if reason == Refusal::TimeZone.byte() => {
                info!(operator = %name, request, command = ?kind, "market's time zone sent");
            }
            Some((_, reason)) => {
                let why = Refusal::from_byte(reason).map_or("refused", Refusal::why);
                warn!(operator = %name, request, command = ?kind, %subject, why, "command refused");
            }
        }
    }
}
