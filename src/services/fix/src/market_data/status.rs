//! The trading status of the market and of an instrument: `TradingSessionStatus` and
//! `SecurityStatus`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ironfix_core::message::{MsgType, RawMessage};
use rialto_broker::breaks::break_end;
use rialto_broker::number::Scale;
use rialto_market_data::views::{Instrument, MarketView};
use rialto_protocol::types::{InstrumentId, Nanos, Phase, Symbol};

use super::{FELL_BEHIND, await_reader, renamed, ticks};
use crate::connection::Connection;
use crate::fields::{self, text};
use crate::log_follower::MarketState;
use crate::report::{BusinessReject, Echo};
use crate::session::Session;
use crate::settings::Version;
use crate::wire::OutboundMessage;

const MARKET: &str = "MARKET";
/// FIX 5.0 SP2 enumerates `TradingSessionID`. This is its day session.
const DAY: &str = "1";

/// A `TradingSessionStatusRequest` or a `SecurityStatusRequest`.
struct Request {
    is_of_security: bool,
    seq_num: u64,
    id: String,
    version: Version,
    symbol: String,
    /// The first instrument that was found under the symbol.
    instrument: Option<(InstrumentId, Symbol)>,
}

/// Handles either request.
pub(super) async fn respond(session: &Session, connection: &Connection, message: &RawMessage<'_>) {
    let is_of_security = message.msg_type().as_str() == "e";
    let (id, symbol) = if is_of_security {
        (text(message, 324), text(message, 55))
    } else {
        (text(message, 335), text(message, 336).filter(|symbol| *symbol != DAY))
    };
    let id = id.unwrap_or_default();
    let mut request = Request {
        is_of_security,
        seq_num: message.get_field_as(34).unwrap_or(0),
        id: id.to_owned(),
        version: session.settings.version,
        symbol: symbol.unwrap_or(MARKET).to_owned(),
        instrument: None,
    };
    let subscribes = match text(message, 263) {
        Some("2") => return session.subscriptions.end(id),
        kind => kind == Some("1"),
    };
    if subscribes && let Some((_, why)) = session.subscriptions.obstacle(id, 0) {
        let _closed = connection.send(request.reject(0, why)).await;
        return;
    }
    let log_follower = Arc::clone(session.log_follower());
    let connection = connection.clone();
    let mut published = request.status(log_follower.lock().view());
    if connection.send(request.encode(&published)).await.is_err() || !subscribes {
        return;
    }
    session.subscriptions.add(id.to_owned(), 0, async move {
        let mut ticks = ticks();
        while published.is_ok() {
            ticks.tick().await;
            if !await_reader(&log_follower.freshness).await {
                let end = request.reject(BusinessReject::NOT_AVAILABLE, FELL_BEHIND);
                let _closed = connection.send(end).await;
                return;
            }
            let whole = |state: &MarketState| {
                (!state.view().is_starting()).then(|| request.status(state.view()))
            };
            let Some(now) = Some(&*log_follower.lock()).and_then(whole) else { continue };
            if now != published {
                connection.let_reports_pass().await;
                if connection.send(request.encode(&now)).await.is_err() {
                    return;
                }
            }
            published = now;
        }
    });
}

impl Request {
    /// The fields of the answer, or why the subscription ends.
    fn status(&mut self, view: &MarketView) -> Result<Echo, String> {
        if !self.is_of_security && self.symbol == MARKET {
            return Ok(self.of_session(market_phase(view), break_end(view, view.instruments())));
        }
        let named = || view.find(Symbol::new(&self.symbol)?).map(|it| (it.id(), it.symbol()));
        self.instrument = self.instrument.or_else(named);
        if let Some(why) = self.instrument.and_then(|(id, symbol)| renamed(view, id, symbol)) {
            return Err(why);
        }
        let instrument = self.instrument.and_then(|(id, _)| view.instrument(id));
        let phase = instrument.and_then(|instrument| phase_of(view, instrument));
        Ok(if self.is_of_security {
            self.of_security(instrument, phase)
        } else {
            self.of_session(phase, break_end(view, instrument))
        })
    }

    fn of_session(&self, phase: Option<(Phase, Nanos)>, break_end: Option<Nanos>) -> Echo {
        let (status, _, why) = codes(phase);
        let mut fields = vec![(335, self.id.clone())];
        if self.version == Version::Fix50Sp2 {
            fields.push((336, DAY.to_owned()));
            fields.extend((self.symbol != MARKET).then(|| (55, self.symbol.clone())));
        } else {
            fields.push((336, self.symbol.clone()));
        }
        fields.push((340, status.to_string()));
        fields.extend(phase.map(|(_, since)| (341, fields::time(since))));
        // A broker that validates with a released dictionary would reject `TradSesEndTime`.
        let end = break_end.filter(|_| matches!(phase, Some((Phase::Halted, _)))).map(fields::time);
        fields.push((58, end.map_or_else(|| why.to_owned(), |end| format!("{why} until {end}"))));
        fields
    }

    fn of_security(&self, instrument: Option<&Instrument>, phase: Option<(Phase, Nanos)>) -> Echo {
        let (_, status, why) = codes(phase);
        let mut fields =
            vec![(324, self.id.clone()), (55, self.symbol.clone()), (326, status.to_string())];
        if let Some(instrument) = instrument.filter(|_| !matches!(phase, Some((Phase::Closed, _))))
            && let Some(auction) = instrument.indication.map(|told| told.event)
            && auction.near.0 > 0
        {
            for (tag, side) in [(330, b'B'), (331, b'S')] {
                let surplus = if auction.direction == side { auction.imbalance } else { 0 };
                fields.push((tag, (auction.paired + surplus).to_string()));
            }
            fields.extend([332, 333].map(|tag| (tag, Scale::of(instrument).price(auction.near))));
        }
        fields.extend(phase.map(|(_, since)| (60, fields::time(since))));
        fields.push((58, why.to_owned()));
        fields
    }

    fn encode(&self, status: &Result<Echo, String>) -> OutboundMessage {
        let fields = match status {
            Ok(fields) => fields,
            Err(why) => return self.reject(BusinessReject::SYMBOL, why),
        };
        let kind = if self.is_of_security {
            MsgType::SecurityStatus
        } else {
            MsgType::TradingSessionStatus
        };
        let mut message = OutboundMessage::new(kind);
        for (tag, value) in fields {
            message.push_str(*tag, value);
        }
        message
    }

    fn reject(&self, reason: u32, why: &str) -> OutboundMessage {
        let mut reject = OutboundMessage::new(MsgType::BusinessMessageReject);
        reject
            .push_uint(45, self.seq_num)
            .push_str(372, if self.is_of_security { "e" } else { "g" });
        reject.push_str(379, &self.id).push_uint(380, reason.into()).push_str(58, why);
        reject
    }
}

/// An instrument's trading phase and its start.
fn phase_of(view: &MarketView, instrument: &Instrument) -> Option<(Phase, Nanos)> {
    let day = view.day()?;
    let action = instrument.action.as_ref();
    match action.and_then(|action| Some((Phase::from_byte(action.event.phase)?, action.time))) {
        closed @ Some((Phase::Closed, _)) => closed,
        // The day's end closes all instruments with one message.
        _ if day.is_over => Some((Phase::Closed, day.system_messages.last()?.time)),
        announced => announced,
    }
}

/// The phase of most instruments, since the first of them entered it.
fn market_phase(view: &MarketView) -> Option<(Phase, Nanos)> {
    let listed = view.instruments().iter().filter(|it| !it.defined.event.is_retired());
    let mut counts = BTreeMap::new();
    for (phase, since) in listed.filter_map(|instrument| phase_of(view, instrument)) {
        let (count, (_, first)) = counts.entry(phase.byte()).or_insert((0_u32, (phase, since)));
        (*count, *first) = (*count + 1, since.min(*first));
    }
    let most = counts
        .into_values()
        .max_by_key(|(count, (phase, _))| (*count, *phase == Phase::Continuous));
    most.map(|(_, phase)| phase)
}

/// `TradSesStatus`, `SecurityTradingStatus` and the text of a phase.
const fn codes(phase: Option<(Phase, Nanos)>) -> (u8, u8, &'static str) {
    let Some((phase, _)) = phase else { return (0, 20, "unknown symbol, or no trading day") };
    match phase {
        Phase::PreOpen => (4, 21, "pre-open: collecting orders for the opening auction"),
        Phase::OpeningAuction => (4, 21, "the opening auction is imminent"),
        Phase::Continuous => (2, 17, "continuous trading"),
        Phase::VolatilityAuction => (1, 5, "volatility auction"),
        Phase::Halted => (1, 2, "trading is halted"),
        Phase::ReopeningAuction => (1, 5, "collecting orders for the reopening auction"),
        Phase::ClosingAuction => (5, 5, "collecting orders for the closing auction"),
        Phase::Closed => (3, 18, "the market is closed"),
    }
}
