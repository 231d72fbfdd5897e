//! Tests of the ledger, driven by events as the log has them.

mod engine;

use std::path::Path;

use rialto_protocol::types::event::{
    Accepted, AccountDefined, BalanceChanged, Canceled, CurrencyDefined, DayStarted, Event,
    EventHeader, Executed, FeeSet, FillBusted, InstrumentDefined, OrderIdentified, PortDefined,
    Rejected, Replaced, SelfMatchCanceled,
};
use rialto_protocol::types::{
    AccountStatus, AssetKind, CancelReason, InstrumentId, Price, Quantity, Record, RiskScope, Side,
    UserRefNum,
};
use zerocopy::FromZeros;

use super::*;

const OWN: AccountId = AccountId(1001);
const FOREIGN: AccountId = AccountId(2001);
const USD: CurrencyId = CurrencyId(1);
const ACME: InstrumentId = InstrumentId(1);

/// A ledger and the sequence of its last event.
struct Fixture {
    ledger: Ledger,
    sequence: u64,
}

macro_rules! apply {
    ($fixture:expr, $kind:ident { $($field:ident: $value:expr),* $(,)? }) => {{
        let mut event = $kind::new_zeroed();
        event.header = Fixture::header::<$kind>();
        $(event.$field = $value;)*
        let header = event.header;
        $fixture.apply(&Event::$kind(&event), &header)
    }};
}

/// The settings of our port's ledger that keeps everything in memory.
fn in_memory() -> Settings {
    let port = PortName::new("ALFA01");
    Settings { port, tracks_accounts: true, scope: Scope::Account, spill_directory: None }
}

fn spilling_to(directory: &Path) -> Settings {
    Settings { spill_directory: Some(directory.to_owned()), ..in_memory() }
}

/// An order's own fills, from a ledger that keeps everything in memory.
fn fills_of(ledger: &Ledger, order: OrderRef) -> impl Iterator<Item = &Fill> {
    ledger.accounts[&OWN].fills.iter().filter(move |fill| fill.order == order)
}

/// The references of all orders in memory, oldest first.
fn references(ledger: &Ledger) -> Vec<OrderRef> {
    let mut references: Vec<_> = ledger.orders.keys().copied().collect();
    references.sort_unstable();
    references
}

impl Fixture {
    fn begin() -> Self {
        Self::with(in_memory())
    }

    /// A day with an account of our firm and one of another.
    fn with(settings: Settings) -> Self {
        let port = settings.port;
        let mut fixture = Self { ledger: Ledger::new(settings), sequence: 0 };
        apply!(fixture, DayStarted {});
        apply!(fixture, CurrencyDefined { currency: USD, cash_decimals: 4 });
        for (account, firm) in [(OWN, 1), (FOREIGN, 2)] {
            let status = AccountStatus::Approved.byte();
            apply!(
                fixture,
                AccountDefined { account: account, firm_id: FirmId(firm), status: status }
            );
            let asset_kind = AssetKind::Cash.byte();
            let balance = 1_000_000;
            apply!(
                fixture,
                BalanceChanged {
                    account: account,
                    currency: USD,
                    asset_kind: asset_kind,
                    balance: balance
                }
            );
        }
        let name = port.unwrap();
        apply!(fixture, PortDefined { port: PortId(1), firm_id: FirmId(1), name: name });
        fixture.ledger.take_changes();
        fixture
    }

    /// The header of an event that is for our port.
    fn header<T: Record>() -> EventHeader {
        let (port, instrument, flags) = (PortId(1), ACME, EventHeader::LAST);
        EventHeader { port, instrument, flags, ..EventHeader::new::<T>() }
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader) -> OrderRef {
        self.sequence += 1;
        self.ledger.apply(event, header, self.sequence, Nanos(self.sequence));
        OrderRef(self.sequence)
    }

    fn buy(&mut self, number: u32) -> OrderRef {
        let (user_ref_num, side) = (UserRefNum(number), Side::Buy.byte());
        let (price, quantity) = (Price(100), Quantity(10));
        apply!(
            self,
            Accepted {
                user_ref_num: user_ref_num,
                side: side,
                account: OWN,
                price: price,
                quantity: quantity,
                order_state: b'L',
            }
        )
    }

    fn fill(&mut self, order: OrderRef, shares: u32, leaves: u32) {
        let (side, quantity, leaves) = (Side::Buy.byte(), Quantity(shares), Quantity(leaves));
        let (price, notional) = (Price(100), 100 * i64::from(shares));
        let match_number = rialto_protocol::types::MatchNumber(self.sequence + 1);
        apply!(
            self,
            Executed {
                order: order,
                account: OWN,
                side: side,
                price: price,
                quantity: quantity,
                leaves: leaves,
                notional: notional,
                fee: 1,
                currency: USD,
                match_number: match_number,
                liquidity: b'A',
            }
        );
    }
}

#[test]
fn partial_fills_update_the_order_and_the_balances() {
    let mut fixture = Fixture::begin();
    assert!(fixture.ledger.account(FOREIGN).is_none());
    let order = fixture.buy(7);
    assert_eq!(fixture.ledger.take_answers(), [Answer::Accepted { number: 7, order }]);
    fixture.fill(order, 4, 6);
    let known = fixture.ledger.order(order).unwrap();
    assert_eq!((known.status(), known.executed), (Status::PartiallyFilled, 4));
    fixture.fill(order, 6, 0);
    assert_eq!(fixture.ledger.order(order).unwrap().status(), Status::Filled);
    assert_eq!(fixture.ledger.take_answers(), [Answer::Closed { order }]);
    let account = fixture.ledger.account(OWN).unwrap();
    assert_eq!((account.cash[&USD], account.shares[&ACME]), (1_000_000 - 1_000 - 2, 10));
    assert_eq!(account.fills.len(), 2);
    assert_eq!(fixture.ledger.totals(), Totals { orders: 1, trades: 2 });
}

#[test]
fn each_response_is_returned_once() {
    let mut fixture = Fixture::begin();
    apply!(fixture, Rejected { user_ref_num: UserRefNum(3), reason: 0x17 });
    assert_eq!(fixture.ledger.take_answers(), [Answer::Rejected { number: 3, reason: 0x17 }]);
    let order = fixture.buy(4);
    apply!(fixture, Canceled { order: order, decrement: Quantity(10), reason: b'U' });
    let answers = [Answer::Accepted { number: 4, order }, Answer::Closed { order }];
    assert_eq!(fixture.ledger.take_answers(), answers);
    assert_eq!(fixture.ledger.order(order).unwrap().status(), Status::Canceled);
    assert_eq!(fixture.ledger.take_answers(), []);
}

#[test]
fn a_replacement_inherits_the_fills_of_the_original() {
    let mut fixture = Fixture::begin();
    let original = fixture.buy(1);
    fixture.fill(original, 4, 6);
    let (price, number) = (Price(90), UserRefNum(2));
    let (quantity, executed) = (Quantity(16), Quantity(4));
    let order = apply!(
        fixture,
        Replaced {
            original: original,
            user_ref_num: number,
            price: price,
            quantity: quantity,
            executed: executed,
            order_state: b'L',
        }
    );
    assert_eq!(fixture.ledger.order(original).unwrap().status(), Status::Replaced);
    let known = fixture.ledger.order(order).unwrap();
    assert_eq!((known.account, known.price, known.is_buy), (OWN, price, true));
    assert_eq!((known.quantity, known.executed), (20, 4));
    assert_eq!(references(&fixture.ledger), [original, order]);
    assert_eq!(fixture.ledger.find_last(original).as_ref(), fixture.ledger.order(order));

    // The replacement's totals include the fill, until it is busted.
    let (price, quantity) = (Price(100), Quantity(4));
    assert_eq!(fixture.ledger.order(order).unwrap().value, 400);
    apply!(fixture, FillBusted { order: original, account: OWN, price: price, quantity: quantity });
    let known = fixture.ledger.order(order).unwrap();
    assert_eq!((known.busted, known.value), (4, 0));
}

#[test]
fn a_bust_restores_balances_and_a_new_day_clears_the_ledger() {
    let mut fixture = Fixture::begin();
    let order = fixture.buy(1);
    fixture.fill(order, 10, 0);
    let match_number = fixture.ledger.account(OWN).unwrap().fills[0].match_number;
    apply!(
        fixture,
        FillBusted {
            order: order,
            account: OWN,
            match_number: match_number,
            currency: USD,
            cash: 1_000_000,
            shares: 0,
        }
    );
    let account = fixture.ledger.account(OWN).unwrap();
    assert_eq!((account.cash[&USD], account.shares[&ACME]), (1_000_000, 0));
    assert!(account.fills[0].is_busted);
    assert!(fixture.ledger.take_changes().contains(&Change::Amended { account: OWN }));
    apply!(fixture, DayStarted {});
    assert!(fixture.ledger.account(OWN).is_none() && fixture.ledger.order(order).is_none());
    assert_eq!(fixture.ledger.take_changes(), [Change::Day]);
}

#[test]
fn without_account_tracking_only_totals_are_kept() {
    let settings = Settings { port: None, tracks_accounts: false, ..in_memory() };
    let mut fixture = Fixture { ledger: Ledger::new(settings), sequence: 0 };
    apply!(fixture, DayStarted {});
    apply!(fixture, AccountDefined { account: OWN });
    let order = fixture.buy(1);
    assert!(fixture.ledger.account(OWN).is_none() && fixture.ledger.order(order).is_none());
    assert_eq!(fixture.ledger.totals().orders, 1);
}

#[test]
fn open_orders_hold_their_value_and_the_fee_until_they_end() {
    let mut fixture = Fixture::begin();
    // Prices have two decimals and cash four; the maker rate is 0.33 %.
    apply!(fixture, InstrumentDefined { currency_id: USD, price_decimals: 2 });
    apply!(fixture, FeeSet { scope: RiskScope::Venue.byte(), maker_rate: 3_300 });
    let first = fixture.buy(1);
    apply!(fixture, FeeSet { scope: RiskScope::Symbol.byte(), maker_rate: -100 });
    let second = fixture.buy(2);
    let (side, quantity) = (Side::Sell.byte(), Quantity(7));
    let sale = apply!(fixture, Accepted { account: OWN, side: side, quantity: quantity });
    let state = |ledger: &Ledger| {
        let open: Vec<_> = ledger.open_orders(OWN).map(|order| order.reference).collect();
        (open, ledger.held_cash(OWN, USD, |_| Price(0)), ledger.held_shares(OWN, ACME))
    };
    assert_eq!(state(&fixture.ledger), (vec![first, second, sale], 100_330 + 100_000, 7));
    fixture.fill(second, 4, 6);
    apply!(fixture, Canceled { order: sale, leaves: Quantity(2), reason: b'U' });
    assert_eq!(state(&fixture.ledger), (vec![first, second, sale], 100_330 + 60_000, 2));
    assert_eq!(fixture.ledger.details(sale).unwrap().cancel_reason, None);
    fixture.fill(second, 6, 0);
    apply!(fixture, Canceled { order: first, reason: b'T' });
    apply!(fixture, SelfMatchCanceled { order: sale });
    assert_eq!(state(&fixture.ledger), (vec![], 0, 0));
    let reasons = [first, second, sale].map(|of| fixture.ledger.details(of).unwrap().cancel_reason);
    assert_eq!(reasons, [Some(CancelReason::Timeout), None, Some(CancelReason::SelfMatch)]);
    let fills: Vec<_> = fills_of(&fixture.ledger, second).map(|fill| fill.quantity.0).collect();
    assert_eq!(fills, [4, 6]);
}

#[test]
#[should_panic(expected = "releases more than its account holds")]
fn a_change_of_an_order_that_bypasses_its_hold_is_caught() {
    let mut fixture = Fixture::begin();
    let (side, quantity) = (Side::Sell.byte(), Quantity(7));
    let sale = apply!(fixture, Accepted { account: OWN, side: side, quantity: quantity });
    fixture.ledger.orders.get_mut(&sale).unwrap().order.leaves += 1;
    apply!(fixture, Canceled { order: sale });
}

#[test]
#[should_panic(expected = "holds without an open order")]
fn a_hold_that_outlasts_the_last_open_order_is_caught() {
    let mut fixture = Fixture::begin();
    let (side, quantity) = (Side::Sell.byte(), Quantity(7));
    let sale = apply!(fixture, Accepted { account: OWN, side: side, quantity: quantity });
    fixture.ledger.orders.get_mut(&sale).unwrap().order.leaves -= 1;
    apply!(fixture, Canceled { order: sale });
}

#[test]
fn every_order_of_a_chain_leads_to_its_last_one() {
    let mut fixture = Fixture::begin();
    let mut chain = vec![fixture.buy(1)];
    for place in 0..3 {
        let (original, quantity) = (chain[place], Quantity(10));
        chain.push(apply!(fixture, Replaced { original: original, quantity: quantity }));
        assert_eq!(fixture.ledger.details(chain[place + 1]).unwrap().predecessor, original);
    }
    assert!(chain.iter().all(|of| fixture.ledger.find_last(*of).unwrap().reference == chain[3]));
    assert_eq!(fixture.ledger.all_open_orders().count(), 1);
}

#[test]
fn a_port_lists_only_its_own_open_orders() {
    let folder = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::with(Settings { scope: Scope::Port, ..spilling_to(folder.path()) });
    let [filled, original, rests] = [1, 2, 3].map(|number| fixture.buy(number));
    let header = EventHeader { port: PortId(2), ..Fixture::header::<Accepted>() };
    let foreign = apply!(
        fixture,
        Accepted { header: header, account: OWN, quantity: Quantity(1), order_state: b'L' }
    );
    fixture.fill(filled, 10, 0);
    let successor = apply!(fixture, Replaced { original: original, quantity: Quantity(10) });
    let listed = |port, after| -> Vec<_> {
        fixture.ledger.open_orders_of_port(PortId(port), after).map(|it| it.reference).collect()
    };
    assert_eq!(listed(1, OrderRef::NONE), [rests, successor]);
    assert_eq!(listed(1, rests), [successor]);
    assert_eq!(listed(2, OrderRef::NONE), [foreign]);
    assert_eq!(fixture.ledger.open_by_port.len(), 3);
}

#[test]
fn a_response_of_the_day_before_is_not_lost() {
    let mut fixture = Fixture::begin();
    let order = fixture.buy(1);
    apply!(fixture, DayStarted {});
    assert_eq!(fixture.ledger.take_answers(), [Answer::Accepted { number: 1, order }]);
}

impl Fixture {
    /// Enters, fills, cancels, replaces or busts, by `kind`.
    fn act(&mut self, kind: u8, target: Option<&Order>, fill: Option<&Fill>) {
        let order = match (kind, target, fill) {
            (0 | 1, Some(it), _) => return self.fill(it.reference, 5, it.leaves - 5),
            (2, Some(it), _) => {
                apply!(self, Canceled { order: it.reference });
                return;
            }
            (3, _, Some(it)) => {
                let &Fill { order, match_number, price, quantity, .. } = it;
                apply!(
                    self,
                    FillBusted {
                        order: order,
                        account: OWN,
                        match_number: match_number,
                        price: price,
                        quantity: quantity
                    }
                );
                return;
            }
            (4 | 5, Some(it), _) => {
                let (quantity, executed) = (Quantity(10), Quantity(it.executed));
                apply!(
                    self,
                    Replaced { original: it.reference, quantity: quantity, executed: executed }
                )
            }
            _ => self.buy(1),
        };
        let id = ClientOrderId::new(&order.to_string()).unwrap();
        apply!(self, OrderIdentified { order: order, account: OWN, client_order_id: id });
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(24))]

    #[test]
    fn a_ledger_that_spills_answers_like_one_that_keeps_everything(
        steps in proptest::collection::vec((0_u8..8, 0_usize..999, 0..12), 150),
        (after, start, limit) in (0_u64..200, 0_u64..200, 1_usize..40),
    ) {
        let folder = tempfile::tempdir().unwrap();
        let mut whole = Fixture::begin();
        let mut flat = Fixture::with(spilling_to(folder.path()));
        let save = |it: &Fixture| (postcard::to_vec(&it.ledger).unwrap(), it.sequence);
        let (mut checkpoint, mut since) = (save(&flat), Vec::new());
        for (kind, pick, spills) in steps {
            let open: Vec<_> = whole.ledger.open_orders(OWN).cloned().collect();
            let fills = &whole.ledger.accounts[&OWN].fills;
            let fill = fills.get(pick % fills.len().max(1)).filter(|it| !it.is_busted).copied();
            let order = open.get(pick % open.len().max(1));
            for fixture in [&mut whole, &mut flat] {
                fixture.act(kind, order, fill.as_ref());
            }
            since.push((kind, order.cloned(), fill));
            if spills == 11 {
                (checkpoint, since) = (save(&flat), Vec::new());
            } else if spills == 10 {
                // A restart, with a file that is ahead of the checkpoint.
                drop(flat);
                let ledger: Ledger = postcard::from_bytes(&checkpoint.0).unwrap();
                ledger.remove_leftovers();
                flat = Fixture { ledger, sequence: checkpoint.1 };
                for (kind, order, fill) in &since {
                    flat.act(*kind, order.as_ref(), fill.as_ref());
                }
            } else if spills > 6 {
                flat.ledger.spill(|_| true);
            } else if spills < 2 {
                flat.ledger.spill_now(|_| true).unwrap();
                let Ledger { orders, by_client_id, chains, .. } = &flat.ledger;
                let open = whole.ledger.open_orders(OWN).count();
                let kept = orders.values().filter(|it| it.order.leaves > 0 || it.order.busted == 0);
                assert!([kept.count(), by_client_id.len()] == [open; 2] && chains.len() <= open);
            }
        }
        let (whole, flat) = (whole.ledger, flat.ledger);
        let fills = &whole.accounts[&OWN].fills;
        let orders = references(&whole);
        let orders = || orders.iter().map(|order| whole.order(*order).unwrap());
        for order @ &Order { reference, client_id, .. } in orders() {
            assert_eq!(flat.find(reference).unwrap().details, *whole.details(reference).unwrap());
            assert_eq!(flat.find_by_id(OWN.0, client_id).as_ref(), Some(order));
            let chain = std::iter::successors(Some(order), |order| whole.order(order.successor));
            assert_eq!(flat.find_last(reference).as_ref(), chain.last());
            let own = Selection { order: Some(reference), ..Selection::all(OWN) };
            assert!(flat.select_fills(&own).iter().eq(fills_of(&whole, reference)));
        }
        let times = Nanos(start)..Nanos(start + 90);
        let has = |sequence| sequence > after && times.contains(&Nanos(sequence));
        for instrument in [None, Some(ACME)] {
            let times = times.clone();
            let page = Selection { instrument, after, times, limit, ..Selection::all(OWN) };
            let expected = orders().filter(|it| has(it.reference.0)).take(limit);
            assert!(flat.select_orders(&page).iter().eq(expected));
            let expected = fills.iter().filter(|it| has(it.sequence)).take(limit);
            assert!(flat.select_fills(&page).iter().eq(expected));
        }
        assert_eq!(flat.last_fills(OWN, limit), fills[fills.len().saturating_sub(limit)..]);
        drop(flat);
        Ledger::new(spilling_to(folder.path())).remove_leftovers();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}

#[test]
fn orders_that_cannot_be_spilled_stay_in_memory_until_they_can() {
    let folder = tempfile::tempdir().unwrap();
    let missing = folder.path().join("missing");
    let mut fixture = Fixture::with(spilling_to(&missing));
    let order = fixture.buy(1);
    fixture.fill(order, 10, 0);
    let ledger = &mut fixture.ledger;
    assert!(ledger.spill_now(|_| true).unwrap_err().to_string().contains("missing"));
    assert!(ledger.order(order).is_some());
    std::fs::create_dir(missing).unwrap();
    ledger.spill_now(|_| true).unwrap();
    assert!(ledger.order(order).is_none());
    assert_eq!(ledger.find(order).unwrap().order.executed, 10);
    assert_eq!(ledger.last_fills(OWN, 9).len(), 1);
}

#[test]
fn a_stored_order_with_an_impossible_number_is_damaged() {
    let mut fixture = Fixture::begin();
    let order = fixture.buy(1);
    let is_read = |forge: fn(&mut Entry)| {
        let mut entry = Entry::clone(&fixture.ledger.orders[&order]);
        forge(&mut entry);
        store::parse::<Entry>(order.0.cast_signed(), &postcard::to_vec(&entry).unwrap()).is_ok()
    };
    assert!(is_read(|_| ()));
    assert!(!is_read(|entry| entry.order.reference = OrderRef(0)));
    assert!(!is_read(|entry| entry.order.reference = OrderRef(u64::MAX)));
    assert!(!is_read(|entry| entry.order.executed = u32::MAX));
    assert!(!is_read(|entry| entry.order.busted = u32::MAX));
    assert!(!is_read(|entry| entry.order.value = u128::MAX));
    assert!(!is_read(|entry| entry.details.busted_before = 1));
}
