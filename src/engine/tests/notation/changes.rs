//! The notation of changes of definitions: their commands and events.

use rialto_protocol::types::command::{
    AccountUpdate, CommandHeader, FeeRemove, InstrumentSplit, InstrumentUpdate, SecretReplace,
    TimeZone,
};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    AccountId, FirmCode, Line, PortName, Price, Record, RiskScope, Suspension, Symbol,
};
use zerocopy::FromZeros;

use super::render::Words;
use super::script::{option, parse_decimal};
use super::{actions, listing};
use crate::order_manager::OrderManager;

/// The command of a line, with the sender from `header`; `None` for other lines.
pub(crate) fn command(
    manager: &OrderManager,
    header: CommandHeader,
    request: u64,
    words: &[&str],
) -> Option<Vec<Line>> {
    let blank = FromZeros::new_zeroed;
    Some(match *words {
        // Fields that the line does not name keep their values.
        ["change", symbol, ref options @ ..] => {
            let symbol = Symbol::new(symbol).unwrap();
            let row =
                manager.instrument(symbol).and_then(|id| manager.instruments.get(id.0.into()));
            let decimals = row.map_or(4, |row| row.price_decimals);
            let price = option::<String>(options, "ref")
                .map(|price| Price(parse_decimal(&price, decimals).try_into().unwrap()));
            let short = row.is_some_and(|row| row.short_allowed);
            let retired = row.is_some_and(|row| row.retired);
            let update = InstrumentUpdate {
                header: of::<InstrumentUpdate>(header),
                request,
                symbol,
                new_symbol: option::<String>(options, "name")
                    .map_or(symbol, |name| Symbol::new(&name).unwrap()),
                display_symbol: [b' '; 16],
                tick_size: option(options, "tick").or(row.map(|row| row.tick_size)).unwrap_or(1),
                reference_price: price.or(row.map(|row| row.reference_price)).unwrap_or(Price(0)),
                lot_size: option(options, "lot").or(row.map(|row| row.lot_size)).unwrap_or(1),
                market_category: option::<char>(options, "group")
                    .map_or(row.map_or(0, |row| row.market_category), |group| group as u8),
                product: b'C',
                short_allowed: option(options, "short").unwrap_or(u8::from(short)),
                retired: option(options, "retired").unwrap_or(u8::from(retired)),
                ..blank()
            }
            .with_rules(listing::rules(options, row.map_or_default(|row| row.rules)));
            update.lines().to_vec()
        }
        ["split", symbol, ratio, date, ref options @ ..] => {
            let (new, old) = ratio.split_once(':').unwrap();
            let split = InstrumentSplit {
                header: of::<InstrumentSplit>(header),
                request,
                symbol: Symbol::new(symbol).unwrap(),
                tick_size: option(options, "tick").unwrap_or(0),
                reference_price: Price(option(options, "ref").unwrap_or(0)),
                new_shares: new.parse().unwrap(),
                old_shares: old.parse().unwrap(),
                lot_size: option(options, "lot").unwrap_or(0),
                date: date.parse().unwrap(),
                ..FromZeros::new_zeroed()
            };
            split.lines().to_vec()
        }
        ["secret", port, ref options @ ..] => {
            let secret = SecretReplace {
                header: of::<SecretReplace>(header),
                request,
                verifier: [7; 32],
                port: PortName::new(port).unwrap(),
                ends_session: u8::from(options.contains(&"ends")),
                ..FromZeros::new_zeroed()
            };
            secret.lines().to_vec()
        }
        [verb @ ("suspend" | "reinstate" | "stop" | "start"), whom] => {
            let suspension = match verb {
                "stop" | "start" => Suspension::FirmStop(FirmCode::new(whom).unwrap()),
                _ => Suspension::Compliance(AccountId(whom.parse().unwrap())),
            };
            let update =
                AccountUpdate::of_suspension(suspension, matches!(verb, "suspend" | "stop"));
            AccountUpdate { header: of::<AccountUpdate>(header), request, ..update }
                .lines()
                .to_vec()
        }
        ["zone", name] => {
            let mut padded = [b' '; TimeZone::NAME_BYTES];
            padded[..name.len()].copy_from_slice(name.as_bytes());
            let header = of::<TimeZone>(header);
            TimeZone { header, request, name: padded, ..FromZeros::new_zeroed() }.lines().to_vec()
        }
        ["nofee", scope, name] => {
            let is_firm = scope == "firm";
            let remove = FeeRemove {
                header: of::<FeeRemove>(header),
                request,
                symbol: Symbol::new(if is_firm { "" } else { name }).unwrap(),
                firm: FirmCode::new(if is_firm { name } else { "" }).unwrap(),
                scope: if is_firm { RiskScope::Firm } else { RiskScope::Symbol }.byte(),
                ..FromZeros::new_zeroed()
            };
            remove.lines().to_vec()
        }
        _ => {
            let listed = listing::command(header, request, words);
            return listed.or_else(|| actions::command(header, request, words));
        }
    })
}

pub(crate) fn of<C: Record>(header: CommandHeader) -> CommandHeader {
    CommandHeader { kind: C::KIND, lines: C::LINES, ..header }
}

/// The line for an event; `None` if it is about something else.
pub(crate) fn render(event: &Event<'_>, words: &Words<'_>) -> Option<String> {
    Some(match event {
        Event::SharesSplit(e) => {
            format!("{} split {}:{} for {}", words.symbol(), e.new_shares, e.old_shares, e.date)
        }
        Event::TimeZoneSet(e) => {
            format!("days are in {}", String::from_utf8_lossy(&e.name).trim_end())
        }
        Event::FeeRemoved(e) => format!("no own fee of {}{}", e.firm, e.symbol),
        Event::ShortSalesSet(e) => {
            let may = if e.allowed == 1 { "may" } else { "may not" };
            format!("{} {may} be sold short", e.symbol)
        }
        _ => return None,
    })
}
