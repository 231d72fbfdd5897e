//! The books in a snapshot: the orders of each side in the order in which they would trade, with
//! the data of the order manager.
//!
//! The order manager's list of each port's orders is not written, because it follows from the
//! references: a port's orders are in the order of entry, and references increase.

use std::collections::BTreeMap;

use rialto_protocol::types::{
    AccountId, Cross, FirmId, InstrumentId, Nanos, OrderHandle, OrderRef, Phase, PortId, Price,
    Quantity, SelfMatchStrategy, Side, SnapshotError, SnapshotReader, SnapshotWriter, UserRefNum,
    consistent,
};
use rialto_runtime::sys::memory::{prefer_huge_pages, prefetch};
use serde::{Deserialize, Serialize};

use crate::Engine;
use crate::matching::{BookSide, Books, Incoming, OrderView, Section};
use crate::order_manager::{BalanceId, FeeMeter, OpenOrder, OrderManager};
use crate::phases::crossing::section_of;
use crate::timers::Deadlines;

/// A resting order, with the data of matching and of the order manager.
#[derive(Serialize, Deserialize)]
struct Row {
    order: OrderRef,
    price: Price,
    open: Quantity,
    shown: Quantity,
    shown_as: OrderRef,
    display: Quantity,
    port: PortId,
    cash: BalanceId,
    shares: BalanceId,
    user_ref_num: UserRefNum,
    executed: Quantity,
    fee: FeeMeter,
    worth: u32,
    group_id: u16,
    user_ref_idx: u8,
    side: Side,
    capacity: u8,
    cross_type: u8,
    expires: Option<Nanos>,
}

/// Reading prefetches the data of the order that is this many places ahead.
const SOON: usize = 8;

/// The sections and sides of a book in this format.
fn ladders(format: u16) -> impl Iterator<Item = (Option<Section>, BookSide)> {
    crate::matching::ladders().filter(move |(section, _)| section.is_some() || format >= 10)
}

/// Writes every order.
pub(super) fn write(
    manager: &OrderManager,
    books: &Books,
    deadlines: &Deadlines,
    out: &mut SnapshotWriter<'_>,
) {
    for instrument in manager.instruments.rows() {
        for (section, side) in ladders(out.format()) {
            let orders = books.orders_of(instrument.id, section, side);
            write_ladder(
                orders.map(|view| with_owner(view, manager, deadlines)),
                books,
                deadlines,
                out,
            );
        }
    }
}

/// Adds the order manager's data of a resting order, and checks that all parts of the engine agree
/// about it.
fn with_owner<'a>(
    view: OrderView,
    manager: &'a OrderManager,
    deadlines: &Deadlines,
) -> (OrderView, &'a OpenOrder) {
    let owned = manager.orders.get(view.handle);
    let &OpenOrder { order, older, expires, .. } = owned;
    assert_eq!(order, view.order, "book and order manager disagree");
    let is_younger = older.is_none() || manager.orders.get(older).order < order;
    assert!(is_younger, "order {order} was entered out of order");
    let has_deadline = deadlines.expiry.is_armed(view.handle.0);
    assert_eq!(has_deadline, expires, "order {order}: expiry and timer disagree");
    (view, owned)
}

/// Writes the orders of one side and section of a book.
fn write_ladder<'a>(
    orders: impl Iterator<Item = (OrderView, &'a OpenOrder)>,
    books: &Books,
    deadlines: &Deadlines,
    out: &mut SnapshotWriter<'_>,
) {
    // Hidden orders that have kept an original's place.
    let mut ranks = BTreeMap::new();
    let orders = orders.inspect(|(view, _)| {
        if view.display.is_zero() && books.rank(view.handle) != view.order {
            ranks.insert(view.order, books.rank(view.handle));
        }
    });
    let (rows, marks): (Vec<_>, Vec<_>) =
        orders.map(|(view, owned)| (row(view, owned, deadlines), owned.marks)).unzip();
    out.put(&rows);
    if out.format() >= 8 {
        out.put(&marks);
    }
    if out.format() >= 10 {
        out.put(&ranks);
    }
}

fn row(view: OrderView, owned: &OpenOrder, deadlines: &Deadlines) -> Row {
    let OrderView {
        handle,
        order,
        // These three follow from the order's place in the snapshot.
        instrument: _,
        side: _,
        section: _,
        price,
        open,
        shown,
        shown_as,
        display,
    } = view;
    let &OpenOrder {
        // The book's view of the order has this reference too.
        order: _,
        cash,
        shares,
        port,
        user_ref_num,
        // The account of the balances.
        account: _,
        executed,
        // These two follow from the references of the port's orders.
        older: _,
        younger: _,
        fee,
        worth,
        // The firm follows from the port, the instrument from the order's place in the snapshot.
        firm: _,
        instrument: _,
        group_id,
        user_ref_idx,
        side,
        capacity,
        cross_type,
        expires,
        // Written after the rows.
        marks: _,
    } = owned;
    Row {
        order,
        price,
        open,
        shown,
        shown_as,
        display,
        port,
        cash,
        shares,
        user_ref_num,
        executed,
        fee,
        worth,
        group_id,
        user_ref_idx,
        side,
        capacity,
        cross_type,
        expires: if expires { deadlines.expiry.deadline(handle.0) } else { None },
    }
}

/// The orders that were read so far.
struct Read {
    /// In the order of the snapshot.
    orders: Vec<OpenOrder>,
    /// The reference of each order, its handle and its place in `orders`.
    places: Vec<(OrderRef, OrderHandle, u32)>,
    /// The amount that the orders hold of each balance.
    held: Vec<i64>,
}

/// Reads every order into the empty books of an engine whose other state is restored.
pub(super) fn read(
    engine: &mut Engine,
    input: &mut SnapshotReader<'_>,
) -> Result<(), SnapshotError> {
    let orders_max = engine.limits.orders as usize;
    let mut read = Read {
        // The memory of orders that do not exist is never used.
        orders: Vec::with_capacity(orders_max),
        places: Vec::with_capacity(orders_max),
        held: vec![0; engine.manager.wallet.balances().len()],
    };
    prefer_huge_pages(&read.orders);
    prefer_huge_pages(&read.places);
    for number in 1..=engine.manager.instruments.len() {
        let instrument = InstrumentId(u16::try_from(number).expect("ids are u16"));
        for (section, side) in ladders(input.format()) {
            read_ladder(engine, (instrument, section, side), input, &mut read)?;
        }
        check_uncrossed(engine, instrument)?;
    }
    reopen(engine, &read.orders, read.places)?;
    if input.format() >= 10 {
        engine.read_conditional(input, &read.orders, &mut read.held)?;
    }
    engine.manager.check_orders(&read.held)
}

/// Reads the orders of one side and section of a book. Checks them and adds them to the book.
fn read_ladder(
    engine: &mut Engine,
    place: (InstrumentId, Option<Section>, BookSide),
    input: &mut SnapshotReader<'_>,
    read: &mut Read,
) -> Result<(), SnapshotError> {
    let (instrument, section, side) = place;
    let before = input.rest();
    let first = read.orders.len();
    let rows = input.take::<Vec<Row>>()?;
    consistent(
        rows.len() <= engine.limits.orders as usize - first,
        "more orders than the limits allow",
    )?;
    let marks = if input.format() >= 8 { input.take()? } else { vec![0; rows.len()] };
    consistent(marks.len() == rows.len(), "the marks do not fit the orders")?;
    let ranks: BTreeMap<OrderRef, OrderRef> =
        if input.format() >= 10 { input.take()? } else { BTreeMap::new() };
    for (at, row) in rows.iter().enumerate() {
        if let Some(soon) = rows.get(at + SOON) {
            engine.manager.prefetch_check(soon.cash, soon.shares, &read.held);
        }
        let mut owned = open_order(row, engine, (instrument, section.unwrap_or_default(), side))?;
        owned.marks = marks[at];
        consistent(has_sound_marks(engine, &owned), "invalid marks of an order")?;
        let &Row { order, price, open, shown, shown_as, display, expires, .. } = row;
        engine.manager.check_open_order(&owned, price, open, &mut read.held)?;
        let incoming = Incoming { order, side, price, open, display };
        let handle = match section {
            Some(section) => {
                engine.books.restore(instrument, section, &incoming, (shown, shown_as))
            }
            None => engine
                .books
                .set_aside(instrument, &Incoming { display: Quantity::ZERO, ..incoming }),
        };
        if let Some(&rank) = ranks.get(&order).filter(|rank| **rank < order) {
            engine.books.rename(handle, order, rank);
        }
        if let Some(deadline) = expires {
            engine.deadlines.expiry.arm_ranked(handle.0, order.0, deadline);
        }
        let place = u32::try_from(read.orders.len()).expect("limits are u32");
        read.places.push((order, handle, place));
        read.orders.push(owned);
    }
    // They are written again while they are in the processor's caches.
    let (written, _) = before.split_at(before.len() - input.rest().len());
    let mut again = SnapshotWriter::comparing(written);
    again.set_format(input.format());
    let views = engine.books.orders_of(instrument, section, side);
    write_ladder(views.zip(&read.orders[first..]), &engine.books, &engine.deadlines, &mut again);
    consistent(again.is_as_expected(), "orders are not in canonical form")
}

/// Restores the order manager's data of the orders in the books, the oldest first.
fn reopen(
    engine: &mut Engine,
    orders: &[OpenOrder],
    mut places: Vec<(OrderRef, OrderHandle, u32)>,
) -> Result<(), SnapshotError> {
    places.sort_unstable_by_key(|&(order, ..)| order);
    let distinct = places.is_sorted_by(|(one, ..), (next, ..)| one < next);
    consistent(distinct, "two orders have the same reference")?;
    let mut newest = vec![UserRefNum::NONE; engine.manager.ports.len() as usize + 1];
    for (nth, &(_, handle, place)) in places.iter().enumerate() {
        if let Some(&(.., later)) = places.get(nth + 2 * SOON) {
            prefetch(&orders[later as usize]);
        }
        if let Some(&(_, soon, place)) = places.get(nth + SOON) {
            engine.manager.prefetch_reopening(soon, &orders[place as usize]);
        }
        engine.manager.reopen_order(handle, orders[place as usize], &mut newest)?;
    }
    Ok(())
}

/// Checks a row against its place in the snapshot and returns the order manager's data of the
/// order.
fn open_order(
    row: &Row,
    engine: &Engine,
    (instrument, section, side): (InstrumentId, Section, BookSide),
) -> Result<OpenOrder, SnapshotError> {
    let next_event = engine.events.next_sequence();
    consistent(engine.day.is_some(), "an order exists outside a trading day")?;
    consistent((1..next_event).contains(&row.order.0), "invalid reference of an order")?;
    consistent(row.shown_as.0 < next_event, "invalid reference of a shown order")?;
    let no_limit = section != Section::Continuous && row.price == side.no_limit();
    let has_price = no_limit || (Price(1)..=Price::MAX).contains(&row.price);
    let waits_in = Cross::from_byte(row.cross_type).map_or(Section::Continuous, section_of);
    consistent(has_price && waits_in == section, "an order has a wrong price or section")?;
    let Row { open, shown, display, .. } = *row;
    let is_shown = !row.shown_as.is_none();
    let sound = (Quantity(1)..=Quantity::MAX).contains(&open)
        && shown <= open.min(display)
        && shown.is_zero() != is_shown
        && display.is_zero() != is_shown
        && BookSide::from(row.side) == side;
    consistent(sound, "an order has a wrong side or quantity")?;
    let mut order = OpenOrder {
        order: row.order,
        cash: row.cash,
        shares: row.shares,
        port: row.port,
        user_ref_num: row.user_ref_num,
        account: AccountId::NONE,
        executed: row.executed,
        older: OrderHandle::NONE,
        younger: OrderHandle::NONE,
        fee: row.fee,
        worth: row.worth,
        firm: engine.manager.ports.get(row.port.0).map_or(FirmId::NONE, |port| port.firm),
        instrument,
        group_id: row.group_id,
        user_ref_idx: row.user_ref_idx,
        side: row.side,
        capacity: row.capacity,
        cross_type: row.cross_type,
        expires: row.expires.is_some(),
        marks: 0,
    };
    let traded = engine.manager.instruments.get(instrument.0.into()).expect("it has a book");
    let account = engine.manager.owner(&order, traded);
    let account = account.filter(|account| account.firm == order.firm);
    order.account = account.ok_or(SnapshotError::Contradiction("an order without an owner"))?.id;
    Ok(order)
}

/// Whether an order's self-match strategy exists, and whether a cancel was noted only if the order
/// is final.
fn has_sound_marks(engine: &Engine, order: &OpenOrder) -> bool {
    let strategy = order.self_match();
    let is_known = strategy == 0 || SelfMatchStrategy::from_byte(strategy).is_some();
    let phase = engine.trading_of(order.instrument).phase;
    is_known
        && (!order.shows_least() || engine.manager.rules.icebergs_show_a_hundredth())
        && (!order.is_cancel_pending() || order.is_final(phase))
}

/// Checks that no resting orders could trade with each other in continuous trading.
fn check_uncrossed(engine: &Engine, instrument: InstrumentId) -> Result<(), SnapshotError> {
    let best =
        |side| engine.books.first(instrument, side).map(|first| engine.books.order(first).price);
    let bid = best(BookSide::Bids);
    let crossed = bid.is_some_and(|bid| best(BookSide::Asks).is_some_and(|ask| bid >= ask));
    let trades = engine.trading_of(instrument).phase == Phase::Continuous;
    consistent(!(trades && crossed), "a book is crossed in continuous trading")
}
