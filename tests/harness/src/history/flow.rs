//! Random orders, requests, busts and corrections.

use rialto_protocol::types::command::{NewOrder, Replace};
use rialto_protocol::types::{AccountId, ClientOrderId, Conditions, Date, Nanos, Price, Side};

use super::days::{cancel, fill_or_kill, good_till, hidden, market, mass_cancel, modify, reserve};
use super::{ALFA, BETA, Exchange};
use crate::Rng;

/// A symbol, and the price around which it trades.
pub(super) type Share = (&'static str, u64);

pub(super) const GTC: Conditions =
    Conditions { last_date: Conditions::NO_DATE, ..Conditions::NONE };

fn below(random: &mut Rng, bound: u32) -> u32 {
    random.index(bound as usize).try_into().unwrap()
}

/// Enters `count` orders of the types that the active rules have, at prices so close that many
/// trade, and requests about open orders. A frame has several commands.
pub(super) fn trade(exchange: &mut Exchange, random: &mut Rng, shares: &[Share], count: u32) {
    for nth in 1..=count {
        let share = shares[random.index(shares.len())];
        enter(exchange, random, share);
        if random.index(2) == 0 {
            change(exchange, random, share.0);
        }
        if nth % 8 == 0 || nth == count {
            exchange.seal();
        }
        if nth % 24 == 0 {
            exchange.wait(1 << random.index(7));
        }
    }
}

fn enter(exchange: &mut Exchange, random: &mut Rng, (symbol, middle): Share) {
    let (number, version) = (exchange.number(), exchange.engine.version());
    // Account 3 opens with version 4. It has no deposited shares, and may sell short.
    let owners = [(ALFA, 1), (BETA, 2), (ALFA, 3)];
    let (port, account) = owners[random.index(if version < 4 { 2 } else { 3 })];
    let sides = [Side::Buy, Side::Sell, Side::Buy, Side::SellShort, Side::SellShortExempt];
    let side = sides[random.index(if account == 3 { 5 } else { 2 })];
    let [price, stop] = [(); 2].map(|()| middle + random.next() % 12);
    let what = format!("{} {symbol} {price}", 1 + random.index(300));
    let self_match = if port == BETA { b"\0OWD"[random.index(4)] } else { 0 };
    let order = exchange.order(port, number, side, &what);
    let order = NewOrder { account: AccountId(account), self_match, ..order };
    let mut order = match random.index(14) {
        0 => hidden(order),
        1 | 2 => reserve(order, 20 + below(random, 60)),
        3 => fill_or_kill(order),
        4 => market(order),
        5 => good_till(order, 1 + below(random, 3)),
        6 => NewOrder { post_only: b'P', ..order },
        7 => NewOrder { cross_type: b"OCH"[random.index(3)], ..order },
        8 => NewOrder { display: b'A', time_in_force: b"05E"[random.index(3)], ..order },
        _ => order,
    };
    let mut conditions = Conditions::NONE;
    if version >= 4 && order.cross_type == b'N' {
        let date = Date::of(exchange.now.after(Nanos::from_secs(random.next() % 3 * 86_400)));
        conditions.stop = Price(if random.index(5) == 0 { stop } else { 0 });
        if order.time_in_force == b'0' && random.index(3) > 0 {
            order.time_in_force = Conditions::GOOD_TILL_CANCELED;
            conditions.last_date = [GTC.last_date, date.number()][random.index(2)];
        }
    }
    let id =
        ClientOrderId::new(&format!("web-{number}")).filter(|_| version > 1 && number % 3 == 0);
    exchange.push_with(&order, id.unwrap_or_default(), conditions);
}

/// Cancels, reduces, modifies or replaces an order that was open before the current frame.
pub(super) fn change(exchange: &mut Exchange, random: &mut Rng, symbol: &str) {
    let (number, facts) = (exchange.number(), exchange.facts());
    let open = facts.open.iter().nth(random.index(facts.open.len().max(1)));
    let order = open.map(|number| &facts.orders[number]);
    // The orders of CALM are scripted.
    let Some(order) = order.filter(|it| it.symbol != "CALM").cloned() else { return };
    let (port, old, shares) = (order.port, order.user_ref_num, 1 + below(random, 300));
    let side = if order.side == 'B' { Side::Buy } else { Side::Sell };
    match random.index(100) {
        0 => drop(exchange.push(&mass_cancel(exchange, port, number, symbol))),
        1..25 => drop(exchange.push(&cancel(exchange, port, old, 0))),
        25..40 => drop(exchange.push(&cancel(exchange, port, old, shares))),
        40..60 => drop(exchange.push(&modify(exchange, (port, old), side, shares))),
        _ => {
            let terms = (shares, order.price + random.next() % 3 - 1);
            let replace = exchange.replace_of(port, (old, number), terms);
            let time_in_force = if order.conditions.last_date == 0 { b'0' } else { b'1' };
            let replace = Replace { time_in_force, ..replace }.keeping_place(shares % 2 == 0);
            exchange.push_with(&replace, ClientOrderId::NONE, order.conditions);
        }
    }
}

/// Busts some trades of the date, also of its earlier sessions, and corrects others twice.
pub fn amend_some(exchange: &mut Exchange) {
    let (date, facts) = (exchange.date, exchange.facts());
    let trades = facts.trades().map(|[it, _]| it).filter(|it| it.date == date && it.stands());
    let trades = trades.filter(|it| it.symbol != "CALM").map(|it| (it.trade, it.price));
    for (nth, (trade, price)) in trades.collect::<Vec<_>>().into_iter().enumerate() {
        match nth % 40 {
            7 => exchange.bust(trade),
            20 => {
                exchange.correct(trade, price + 3);
                exchange.correct(trade, price - 3);
            }
            _ => {}
        }
    }
}
