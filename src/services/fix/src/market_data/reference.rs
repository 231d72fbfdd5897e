//! Security lists and trading session status.

use std::sync::Arc;

use ironfix_core::message::{MsgType, RawMessage};
use rialto_broker::number::Scale;
use rialto_market_data::views::{Instrument, MarketView};
use rialto_protocol::types::{Nanos, Phase, Price, Symbol};

use super::ticks;
use crate::connection::Connection;
use crate::fields::{self, text};
use crate::log_follower::State;
use crate::session::Session;
use crate::settings::Version;
use crate::wire::OutboundMessage;

/// Instruments per `SecurityList` fragment.
const INSTRUMENTS_MAX: usize = 500;

/// Answers a `SecurityListRequest`.
pub(super) fn security_list(session: &Session, message: &RawMessage<'_>) -> Vec<OutboundMessage> {
    let state = session.log_follower().read();
    let id = text(message, 320).unwrap_or_default();
    let wanted = text(message, 55).map(Symbol::new);
    let is_wanted = |instrument: &&Instrument| {
        !instrument.defined.event.is_retired()
            && wanted.is_none_or(|wanted| wanted == Some(instrument.symbol()))
    };
    let found: Vec<_> = state.view().instruments().iter().filter(is_wanted).collect();
    if found.is_empty() {
        let mut list = OutboundMessage::new(MsgType::SecurityList);
        list.push_str(320, id).push_str(322, id).push_char(560, '2');
        return vec![list];
    }
    let end = found.len().div_ceil(INSTRUMENTS_MAX) - 1;
    let chunks = found.chunks(INSTRUMENTS_MAX).enumerate();
    let replies = chunks.map(|(index, instruments)| {
        let mut list = OutboundMessage::new(MsgType::SecurityList);
        if instruments.iter().any(|instrument| !state.view().name(instrument).is_ascii()) {
            // A tag of the header, which ends here.
            list.push_str(347, "UTF-8");
        }
        list.push_str(320, id).push_str(322, id).push_char(560, '0');
        list.push_uint(393, found.len() as u64).push_bool(893, index == end);
        list.push_uint(146, instruments.len() as u64);
        for &instrument in instruments {
            push_instrument(&mut list, (state.view(), instrument), session.settings.version);
        }
        list
    });
    replies.collect()
}

/// Appends an entry, with its tags in the order of the version's dictionary.
fn push_instrument(
    list: &mut OutboundMessage,
    (view, instrument): (&MarketView, &Instrument),
    version: Version,
) {
    let (defined, scale) = (&instrument.defined.event, Scale::of(instrument));
    let (symbol, name) = (instrument.symbol().text(), view.name(instrument));
    list.push_str(55, &symbol);
    if let Some(isin) = view.isin(instrument) {
        list.push_str(48, &isin.text()).push_char(22, '4');
    }
    if version == Version::Fix50Sp2 {
        list.push_str(969, &scale.price(Price(defined.tick_size)));
    }
    if name.is_ascii() {
        list.push_str(107, &name);
    } else {
        list.push_str(107, &symbol).push_uint(350, name.len() as u64).push_str(351, &name);
    }
    let (rules, day) = (defined.rules(), defined.day_prices());
    let steps = view.ticks(instrument).table().steps();
    let steps: Vec<_> =
        steps.map(|step| [step.from, Price(step.tick)].map(|at| scale.price(at))).collect();
    let prices = [
        (1148, "LowLimitPrice", day.limits.map(|(low, _)| low)),
        (1149, "HighLimitPrice", day.limits.map(|(_, high)| high)),
        (1150, "TradingReferencePrice", rules.has_day_prices().then_some(day.reference)),
    ];
    let prices =
        prices.into_iter().filter_map(|(tag, name, at)| Some((tag, name, scale.price(at?))));
    let has_odd_lots = defined.round_lot() != defined.lot_size;
    if version == Version::Fix44 {
        // FIX 4.4 has no tags for these, so they are attributes of the type "text".
        let mut texts: Vec<_> =
            rules.is_test.then(|| "TestInstrument".to_owned()).into_iter().collect();
        texts.extend(steps.iter().map(|[from, tick]| format!("TickIncrement={tick} from {from}")));
        texts.extend(prices.map(|(_, name, price)| format!("{name}={price}")));
        if !texts.is_empty() {
            list.push_uint(870, texts.len() as u64);
        }
        for text in texts {
            list.push_uint(871, 99).push_str(872, &text);
        }
        list.push_str(15, &defined.currency.text()).push_uint(561, defined.round_lot().into());
        if has_odd_lots {
            list.push_uint(562, defined.lot_size.into());
        }
        return;
    }
    if rules.is_test {
        list.push_uint(870, 1).push_uint(871, 34);
    }
    if !steps.is_empty() {
        list.push_uint(1205, steps.len() as u64);
    }
    for [from, tick] in &steps {
        list.push_str(1206, from).push_str(1208, tick);
    }
    for (tag, _, price) in prices {
        list.push_str(tag, &price);
    }
    if has_odd_lots {
        list.push_uint(562, defined.lot_size.into()).push_uint(561, defined.round_lot().into());
    }
    list.push_str(15, &defined.currency.text());
}

/// Answers a `TradingSessionStatusRequest`. The phase of the market is that of most instruments.
pub(super) fn session_status(
    session: &Session,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let id = text(message, 335).unwrap_or_default().to_owned();
    let request_type = text(message, 263).unwrap_or_default();
    if request_type == "2" {
        session.subscriptions.end(&id);
        return Vec::new();
    }
    let symbol = text(message, 336).filter(|symbol| *symbol != DAY).unwrap_or(MARKET).to_owned();
    let version = session.settings.version;
    if request_type == "1"
        && let Some((_, why)) = session.subscriptions.obstacle(&id, 0)
    {
        let mut reject = OutboundMessage::new(MsgType::BusinessMessageReject);
        reject.push_uint(45, message.get_field_as(34).unwrap_or(0)).push_str(372, "g");
        reject.push_str(379, &id).push_uint(380, 0).push_str(58, why);
        return vec![reject];
    }
    let now = phase_of(&session.log_follower().read(), &symbol);
    let first = encode_status(version, &id, &symbol, now);
    if request_type == "1" {
        let (log_follower, connection) = (Arc::clone(session.log_follower()), connection.clone());
        let subscription = id.clone();
        let follow = async move {
            let (mut published, mut ticks) = (now, ticks());
            loop {
                ticks.tick().await;
                let now = phase_of(&log_follower.read(), &symbol);
                if now != published {
                    published = now;
                    if connection.send(encode_status(version, &id, &symbol, now)).await.is_err() {
                        return;
                    }
                }
            }
        };
        session.subscriptions.add(subscription, 0, follow);
    }
    vec![first]
}

const MARKET: &str = "MARKET";
/// FIX 5.0 SP2 enumerates `TradingSessionID`. This is its day session.
const DAY: &str = "1";

/// The trading phase and its start time; `None` for an unknown symbol or before the first day.
fn phase_of(state: &State, symbol: &str) -> Option<(Phase, Nanos)> {
    let day = state.view().day()?;
    if day.is_over {
        return Some((Phase::Closed, day.started.time));
    }
    let of = |instrument: &Instrument| {
        let action = instrument.action.as_ref()?;
        Some((Phase::from_byte(action.event.phase)?, action.time))
    };
    if symbol != MARKET {
        return of(state.view().find(Symbol::new(symbol)?)?);
    }
    let phases: Vec<_> = state.view().instruments().iter().filter_map(of).collect();
    let count = |phase: Phase| phases.iter().filter(|(other, _)| *other == phase).count();
    phases.iter().max_by_key(|(phase, _)| count(*phase)).copied()
}

fn encode_status(
    version: Version,
    id: &str,
    symbol: &str,
    phase: Option<(Phase, Nanos)>,
) -> OutboundMessage {
    let mut message = OutboundMessage::new(MsgType::TradingSessionStatus);
    message.push_str(335, id).push_str(336, if version == Version::Fix44 { symbol } else { DAY });
    if version == Version::Fix50Sp2 && symbol != MARKET {
        message.push_str(55, symbol);
    }
    let (status, why) = match phase.map(|(phase, _)| phase) {
        None => ('0', "unknown symbol, or no trading day"),
        Some(Phase::PreOpen) => ('4', "pre-open: collecting orders for the opening auction"),
        Some(Phase::OpeningAuction) => ('4', "the opening auction is imminent"),
        Some(Phase::Continuous) => ('2', "continuous trading"),
        Some(Phase::VolatilityAuction) => ('1', "volatility auction"),
        Some(Phase::Halted) => ('1', "trading is halted"),
        Some(Phase::ReopeningAuction) => ('1', "collecting orders for the reopening auction"),
        Some(Phase::ClosingAuction) => ('5', "collecting orders for the closing auction"),
        Some(Phase::Closed) => ('3', "the market is closed"),
    };
    message.push_char(340, status);
    if let Some((_, since)) = phase {
        message.push_str(341, &fields::time(since));
    }
    message.push_str(58, why);
    message
}
