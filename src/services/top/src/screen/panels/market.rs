//! The instruments with their books, and the sessions of participants.

use std::cmp::Reverse;

use rialto_config::decimal::show;
use rialto_engine::matching::{BookSide, LevelView};
use rialto_market_data::views::{Follower, Instrument, MarketView};
use rialto_protocol::types::{DownReason, Phase, PortKind, Price};

use crate::format::{clock, count};
use crate::market::{Activity, Session, State};
use crate::screen::Model;
use crate::screen::table::{Align, Table};

/// The instruments, sorted by activity or by symbol.
pub(in crate::screen) fn books(model: &Model, by_traffic: bool) -> Table {
    let columns = [
        ("symbol", Align::Left),
        ("bid", Align::Right),
        ("ask", Align::Right),
        ("last", Align::Right),
        ("trades", Align::Right),
        ("volume", Align::Right),
        ("orders", Align::Right),
        ("rejected", Align::Right),
        ("bid size", Align::Right),
        ("ask size", Align::Right),
        ("phase", Align::Left),
    ];
    let market = model.market.now();
    let State { lacks, follower, activity, .. } = &*market;
    let mut table = Table::new(title("Books", lacks.as_deref()), &columns).or("no instruments");
    let Some(view) = follower.as_ref().map(Follower::view) else {
        return table;
    };
    let mut instruments: Vec<_> = view.instruments().iter().collect();
    instruments.sort_by_key(|instrument| {
        let orders = if by_traffic { activity.of(instrument.id()).orders } else { 0 };
        (Reverse(orders), instrument.symbol())
    });
    for instrument in instruments {
        table.row(book(view, activity, instrument));
    }
    table
}

fn book(view: &MarketView, activity: &Activity, instrument: &Instrument) -> [String; 11] {
    let traffic = activity.of(instrument.id());
    let price = |price: Option<Price>| {
        price.map_or_else(|| "-".to_owned(), |price| show(price.0, instrument.price_decimals()))
    };
    let best = |side| view.books().best(instrument.id(), side);
    let (bid, ask): (Option<LevelView>, Option<LevelView>) =
        (best(BookSide::Bids), best(BookSide::Asks));
    let shares = |level: Option<LevelView>| count(level.map_or(0, |level| level.quantity));
    let phase = instrument.action.and_then(|action| Phase::from_byte(action.event.phase));
    [
        instrument.symbol().text(),
        price(bid.map(|level| level.price)),
        price(ask.map(|level| level.price)),
        price(traffic.last),
        count(traffic.executed),
        count(traffic.shares),
        count(traffic.orders),
        count(traffic.rejected),
        shares(bid),
        shares(ask),
        phase.map_or("", phase_name).to_owned(),
    ]
}

const fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::PreOpen => "pre-open",
        Phase::OpeningAuction => "opening auction",
        Phase::Continuous => "continuous",
        Phase::VolatilityAuction => "volatility auction",
        Phase::Halted => "halted",
        Phase::ReopeningAuction => "reopening auction",
        Phase::ClosingAuction => "closing auction",
        Phase::Closed => "closed",
    }
}

/// The ports, sorted by activity or by name.
pub(in crate::screen) fn sessions(model: &Model, by_traffic: bool) -> Table {
    let columns = [
        ("port", Align::Left),
        ("firm", Align::Left),
        ("state", Align::Left),
        ("orders", Align::Right),
        ("rejected", Align::Right),
        ("executed", Align::Right),
        ("canceled", Align::Right),
        ("messages", Align::Right),
        ("logins", Align::Right),
    ];
    let market = model.market.now();
    let title = title("Sessions", market.lacks.as_deref());
    let mut table = Table::new(title, &columns).or("no ports");
    let mut sessions: Vec<_> = market.activity.sessions().collect();
    sessions.sort_by_key(|session| {
        let busy = if by_traffic { (session.is_up, session.traffic.orders) } else { (true, 0) };
        (Reverse(busy), session.port)
    });
    for session in sessions {
        let Session { port, firm, traffic, messages, logins, .. } = session;
        let is_alarm = session.ended == Some(DownReason::Violation) && !session.is_up;
        let numbers = [traffic.orders, traffic.rejected, traffic.executed, traffic.canceled];
        let [orders, rejected, executed, canceled] = numbers.map(count);
        let cells = [
            port.text(),
            firm.text(),
            state(session),
            orders,
            rejected,
            executed,
            canceled,
            count(*messages),
            count(*logins),
        ];
        table.row_or_alarm(is_alarm, cells);
    }
    table
}

fn state(session: &Session) -> String {
    let since = clock(session.since);
    let kind = match session.kind {
        Some(PortKind::Admin) => ", operator",
        Some(PortKind::DropCopy) => ", drop copy",
        _ => "",
    };
    let status = match (session.is_up, session.ended) {
        (true, _) => format!("up since {since}"),
        (false, None) => "not logged in".to_owned(),
        (false, Some(DownReason::Logout)) => format!("logged out {since}"),
        (false, Some(DownReason::Lost)) => format!("disconnected {since}"),
        (false, Some(DownReason::Violation)) => format!("protocol violation {since}"),
        (false, Some(DownReason::Replaced)) => format!("replaced {since}"),
        (false, Some(DownReason::EndOfSession)) => format!("day ended {since}"),
    };
    status + kind
}

fn title(name: &str, lacks: Option<&str>) -> String {
    lacks.map_or_else(|| name.to_owned(), |why| format!("{name}: {why}"))
}
