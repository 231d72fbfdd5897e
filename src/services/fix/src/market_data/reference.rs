//! Security lists.

use ironfix_core::message::{MsgType, RawMessage};
use rialto_broker::number::Scale;
use rialto_market_data::views::{Instrument, MarketView};
use rialto_protocol::types::{Price, Symbol};

use crate::fields::text;
use crate::session::Session;
use crate::settings::Version;
use crate::wire::OutboundMessage;

/// Instruments per `SecurityList` fragment.
const INSTRUMENTS_MAX: usize = 500;

/// Answers a `SecurityListRequest`.
pub(super) fn security_list(session: &Session, message: &RawMessage<'_>) -> Vec<OutboundMessage> {
    let state = session.log_follower().lock();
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
    let defined = &instrument.defined.event;
    let scale = Scale::of(instrument);
    let symbol = instrument.symbol().text();
    let name = view.name(instrument);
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
    let rules = defined.rules();
    let day = defined.day_prices();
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
        if steps.is_empty() {
            texts.push(format!("MinPriceIncrement={}", scale.price(Price(defined.tick_size))));
        }
        texts.extend(prices.map(|(_, name, price)| format!("{name}={price}")));
        list.push_uint(870, texts.len() as u64);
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
