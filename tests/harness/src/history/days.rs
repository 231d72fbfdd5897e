//! Scripted days, whose rows the tests of the archive know letter for letter.

use rialto_protocol::types::command::{
    AccountQuery, Cancel, DisableEntry, EnableEntry, MassCancel, Modify, NewOrder,
};
use rialto_protocol::types::{
    AccountId, ClOrdId, FirmCode, Phase, PortId, Price, Quantity, SessionId, Side, Symbol,
    TimeInForce, UserRefNum,
};
use zerocopy::FromZeros;

use super::exchange::{ALFA, BETA, Exchange, SLOW};
use super::flow::trade;
use crate::Rng;

/// A day with everything that can happen to a limit order, followed by `more` random orders.
pub fn eventful_day(exchange: &mut Exchange, more: u32) -> SessionId {
    let session = exchange.start_day();
    // An order rests and is filled, the other side's rest is replaced and then canceled.
    exchange.sell(ALFA, 1, "100 ACME 250000");
    exchange.buy(BETA, 1, "140 ACME 250100");
    exchange.replace(BETA, (1, 2), 190, 249_900);
    exchange.cancel(BETA, 2);
    // Immediate or cancel: one order trades in part, one not at all.
    exchange.sell(ALFA, 2, "10 BOLT 1150");
    let order = immediate(exchange.order(BETA, 3, Side::Buy, "15 BOLT 1150"));
    exchange.give(&order);
    let order = immediate(exchange.order(BETA, 4, Side::Buy, "15 BOLT 1150"));
    exchange.give(&order);
    // Rejected: an order for an unknown instrument, one with every optional field, and one replace
    // above the message rate.
    exchange.buy(ALFA, 3, "10 NOPE 1");
    let order = NewOrder {
        account: AccountId(77),
        group_id: 5,
        firm: *b"ALFA",
        route: *b"XX  ",
        locate_broker: *b"LOC ",
        cl_ord_id: ClOrdId(*b"\xffodd\\\0\0\0\0\0\0\0\0\0"),
        discretion_price: Price(u64::MAX),
        peg_offset: -3,
        ..exchange.order(ALFA, 4, Side::SellShort, "10 DOTS 70000")
    };
    exchange.give(&order);
    exchange.buy(SLOW, 1, "5 DOTS 69000");
    exchange.buy(SLOW, 2, "5 DOTS 69000");
    exchange.replace(SLOW, (1, 3), 6, 69_001);
    // Self-match prevention.
    exchange.sell(BETA, 5, "8 DOTS 71000");
    let order = NewOrder { self_match: b'D', ..exchange.order(BETA, 6, Side::Buy, "3 DOTS 71000") };
    exchange.give(&order);
    // An auction.
    exchange.begin_auction("ACME");
    exchange.buy(ALFA, 5, "70 ACME 260000");
    exchange.sell(BETA, 7, "50 ACME 255000");
    exchange.wait(2);
    // Orders for the close cannot be canceled any more.
    let order = NewOrder { cross_type: b'C', ..exchange.order(ALFA, 6, Side::Buy, "20 BOLT 1100") };
    exchange.give(&order);
    exchange.set_phase("BOLT", Phase::ClosingAuction);
    exchange.cancel(ALFA, 6);
    exchange.transfer(2, "USD", -5_000_000);
    trade(exchange, &mut Rng::new(1), &[("ACME", 250_000), ("DOTS", 70_000)], more);
    session
}

/// The number of the refused mass cancel of [`day_of_order_types`].
pub const REFUSED_REQUEST: UserRefNum = UserRefNum(12);

/// A day with every type of order and request.
pub fn day_of_order_types(exchange: &mut Exchange) {
    exchange.start_day();
    // A hidden order trades, and is replaced by a displayed one.
    let order = hidden(exchange.order(ALFA, 1, Side::Sell, "100 ACME 250000"));
    exchange.give(&order);
    exchange.buy(BETA, 1, "40 ACME 250000");
    exchange.replace(ALFA, (1, 2), 100, 250_100);
    // A reserve order shows its next part, loses shares, and is replaced; the new order is
    // modified.
    let order = reserve(exchange.order(ALFA, 3, Side::Sell, "100 ACME 250000"), 30);
    exchange.give(&order);
    exchange.buy(BETA, 2, "30 ACME 250000");
    let cancel = cancel(exchange, ALFA, 3, 50);
    exchange.give(&cancel);
    exchange.replace(ALFA, (3, 4), 50, 250_200);
    let modify = modify(exchange, (ALFA, 4), Side::Sell, 45);
    exchange.give(&modify);
    // A reserve order that trades on entry, and a post-only order that would.
    exchange.sell(ALFA, 5, "10 DOTS 69000");
    let order = reserve(exchange.order(BETA, 3, Side::Buy, "50 DOTS 69000"), 15);
    exchange.give(&order);
    let order = NewOrder { post_only: b'P', ..exchange.order(ALFA, 6, Side::Sell, "5 DOTS 69000") };
    exchange.give(&order);
    // Self-match prevention takes the undisplayed part of a reserve order first.
    let order =
        NewOrder { self_match: b'D', ..exchange.order(BETA, 4, Side::Sell, "30 DOTS 69000") };
    exchange.give(&order);
    // Fill or kill: one order lacks a single share, the other one is filled.
    let order = fill_or_kill(exchange.order(BETA, 5, Side::Buy, "61 ACME 250100"));
    exchange.give(&order);
    let order = fill_or_kill(exchange.order(BETA, 6, Side::Buy, "60 ACME 250100"));
    exchange.give(&order);
    // A market order takes the fifteen remaining shares.
    let order = market(exchange.order(BETA, 7, Side::Buy, "50 ACME 0"));
    exchange.give(&order);
    // A good till time order expires.
    let order = good_till(exchange.order(BETA, 8, Side::Buy, "50 BOLT 1100"), 5);
    exchange.give(&order);
    exchange.wait(5);
    // A mass cancel of one instrument, a refused one, and the switch of order entry.
    exchange.buy(BETA, 9, "10 ACME 249000");
    let order = hidden(exchange.order(BETA, 10, Side::Buy, "10 ACME 249100"));
    exchange.give(&order);
    for (number, symbol) in [(UserRefNum(11), "ACME"), (REFUSED_REQUEST, "NOPE")] {
        let mass_cancel = mass_cancel(exchange, BETA, number.0, symbol);
        exchange.give(&mass_cancel);
    }
    exchange.give(&DisableEntry {
        header: exchange.header::<DisableEntry>(BETA),
        user_ref_num: UserRefNum(13),
        firm: FirmCode::new("BETA").unwrap(),
        ..DisableEntry::new_zeroed()
    });
    exchange.buy(BETA, 14, "10 ACME 249000");
    exchange.give(&EnableEntry {
        header: exchange.header::<EnableEntry>(BETA),
        user_ref_num: UserRefNum(15),
        firm: FirmCode::new("BETA").unwrap(),
        ..EnableEntry::new_zeroed()
    });
    let header = exchange.header::<AccountQuery>(BETA);
    exchange.give(&AccountQuery { header, ..AccountQuery::new_zeroed() });
}

/// A day on which trades are busted and corrected.
pub fn day_of_busts(exchange: &mut Exchange) {
    exchange.start_day();
    // A trade is busted as it was made. The order that rests stays in the book, without the busted
    // shares.
    exchange.sell(ALFA, 1, "100 ACME 250000");
    exchange.buy(BETA, 1, "40 ACME 250000");
    exchange.bust(exchange.trades()[0]);
    // A trade is corrected up and down, and then busted.
    exchange.buy(BETA, 2, "20 ACME 250000");
    let trade = exchange.trades()[1];
    exchange.correct(trade, 260_000);
    exchange.correct(trade, 240_000);
    exchange.bust(trade);
    // A trade of an account with itself is corrected.
    exchange.buy(ALFA, 2, "30 ACME 250000");
    exchange.correct(exchange.trades()[2], 251_000);
    // A trade of a hidden order is corrected, in a currency without decimals.
    let order = hidden(exchange.order(ALFA, 3, Side::Sell, "7 DOTS 70000"));
    exchange.give(&order);
    exchange.buy(BETA, 3, "7 DOTS 70000");
    exchange.correct(exchange.trades()[3], 69_999);
    // A trade of an auction is busted.
    exchange.begin_auction("BOLT");
    exchange.buy(ALFA, 4, "70 BOLT 1100");
    exchange.sell(BETA, 4, "50 BOLT 1100");
    exchange.wait(2);
    exchange.bust(exchange.trades()[4]);
    // The balances stated by these transfers must match the movements before.
    exchange.transfer(1, "USD", -1);
    exchange.transfer(2, "KRW", -1);
}

pub(super) fn hidden(order: NewOrder) -> NewOrder {
    NewOrder { display: b'N', ..order }
}

pub(super) fn reserve(order: NewOrder, shown: u32) -> NewOrder {
    NewOrder { max_floor: Quantity(shown), ..order }
}

pub(super) fn immediate(order: NewOrder) -> NewOrder {
    NewOrder { time_in_force: TimeInForce::ImmediateOrCancel.byte(), ..order }
}

pub(super) fn fill_or_kill(order: NewOrder) -> NewOrder {
    NewOrder { min_quantity: order.quantity, ..immediate(order) }
}

pub(super) fn market(order: NewOrder) -> NewOrder {
    NewOrder { price: Price::MARKET, ..immediate(order) }
}

pub(super) fn good_till(order: NewOrder, seconds: u32) -> NewOrder {
    let time_in_force = TimeInForce::GoodTillTime.byte();
    NewOrder { time_in_force, expire_time_s: seconds, ..order }
}

pub(super) fn cancel(exchange: &Exchange, port: PortId, number: u32, to: u32) -> Cancel {
    Cancel {
        header: exchange.header::<Cancel>(port),
        user_ref_num: UserRefNum(number),
        quantity: Quantity(to),
        ..Cancel::new_zeroed()
    }
}

pub(super) fn modify(
    exchange: &Exchange,
    (port, number): (PortId, u32),
    side: Side,
    to: u32,
) -> Modify {
    Modify {
        header: exchange.header::<Modify>(port),
        user_ref_num: UserRefNum(number),
        quantity: Quantity(to),
        side: side.byte(),
        ..Modify::new_zeroed()
    }
}

pub(super) fn mass_cancel(
    exchange: &Exchange,
    port: PortId,
    number: u32,
    symbol: &str,
) -> MassCancel {
    MassCancel {
        header: exchange.header::<MassCancel>(port),
        user_ref_num: UserRefNum(number),
        symbol: Symbol::new(symbol).unwrap(),
        ..MassCancel::new_zeroed()
    }
}
