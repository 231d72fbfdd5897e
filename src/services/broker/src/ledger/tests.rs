//! Stories of accounts, told in events as the log has them.

use rialto_protocol::types::event::{
    AccountDefined, Canceled, CurrencyDefined, DayStarted, FillBusted, PortDefined, Rejected,
};
use rialto_protocol::types::{FirmId, Record, UserRefNum};
use zerocopy::FromZeros;

use super::*;

const OWN: AccountId = AccountId(1001);
const FOREIGN: AccountId = AccountId(2001);
const USD: CurrencyId = CurrencyId(1);
const ACME: InstrumentId = InstrumentId(1);

/// A ledger with the events that it was told.
struct Story {
    ledger: Ledger,
    sequence: u64,
}

macro_rules! tell {
    ($story:expr, $kind:ident { $($field:ident: $value:expr),* $(,)? }) => {{
        let mut event = $kind::new_zeroed();
        event.header = Story::header::<$kind>();
        $(event.$field = $value;)*
        let header = event.header;
        $story.tell(&Event::$kind(&event), &header)
    }};
}

impl Story {
    /// A day with an account of our firm and one of another.
    fn begin() -> Self {
        let port = PortName::new("ALFA01");
        let mut story = Self { ledger: Ledger::new(port, true), sequence: 0 };
        tell!(story, DayStarted {});
        tell!(story, CurrencyDefined { currency: USD, cash_decimals: 4 });
        for (account, firm) in [(OWN, 1), (FOREIGN, 2)] {
            let status = AccountStatus::Approved.byte();
            tell!(
                story,
                AccountDefined { account: account, firm_id: FirmId(firm), status: status }
            );
            let asset_kind = AssetKind::Cash.byte();
            let balance = 1_000_000;
            tell!(
                story,
                BalanceChanged {
                    account: account,
                    currency: USD,
                    asset_kind: asset_kind,
                    balance: balance
                }
            );
        }
        let name = port.unwrap();
        tell!(story, PortDefined { port: PortId(1), firm_id: FirmId(1), name: name });
        story.ledger.take_changes();
        story
    }

    /// The header of an event that is for our port.
    fn header<T: Record>() -> EventHeader {
        let (port, instrument, flags) = (PortId(1), ACME, EventHeader::LAST);
        EventHeader { port, instrument, flags, ..EventHeader::new::<T>() }
    }

    fn tell(&mut self, event: &Event<'_>, header: &EventHeader) -> OrderRef {
        self.sequence += 1;
        self.ledger.apply(event, header, self.sequence, Nanos(self.sequence));
        OrderRef(self.sequence)
    }

    fn buy(&mut self, number: u32) -> OrderRef {
        let (user_ref_num, side) = (UserRefNum(number), Side::Buy.byte());
        let (price, quantity) = (Price(100), Quantity(10));
        tell!(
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
        let match_number = MatchNumber(self.sequence + 1);
        tell!(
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
fn an_order_is_filled_in_parts_and_paid_for() {
    let mut story = Story::begin();
    assert!(story.ledger.account(FOREIGN).is_none());
    let order = story.buy(7);
    assert_eq!(story.ledger.take_answers(), [Answer::Accepted { number: 7, order }]);
    story.fill(order, 4, 6);
    let known = story.ledger.order(order).unwrap();
    assert_eq!((known.status(), known.executed), (Status::PartiallyFilled, 4));
    story.fill(order, 6, 0);
    assert_eq!(story.ledger.order(order).unwrap().status(), Status::Filled);
    assert_eq!(story.ledger.take_answers(), [Answer::Closed { order }]);
    let account = story.ledger.account(OWN).unwrap();
    assert_eq!((account.cash[&USD], account.shares[&ACME]), (1_000_000 - 1_000 - 2, 10));
    assert_eq!(account.fills.len(), 2);
    assert_eq!(story.ledger.totals(), Totals { orders: 1, trades: 2 });
}

#[test]
fn what_becomes_of_requests_is_told_once() {
    let mut story = Story::begin();
    tell!(story, Rejected { user_ref_num: UserRefNum(3), reason: 0x17 });
    assert_eq!(story.ledger.take_answers(), [Answer::Rejected { number: 3, reason: 0x17 }]);
    let order = story.buy(4);
    tell!(story, Canceled { order: order, decrement: Quantity(10), reason: b'U' });
    let answers = [Answer::Accepted { number: 4, order }, Answer::Closed { order }];
    assert_eq!(story.ledger.take_answers(), answers);
    assert_eq!(story.ledger.order(order).unwrap().status(), Status::Canceled);
    assert_eq!(story.ledger.take_answers(), []);
}

#[test]
fn a_replaced_order_goes_on_under_another_number() {
    let mut story = Story::begin();
    let original = story.buy(1);
    story.fill(original, 4, 6);
    let (price, number) = (Price(90), UserRefNum(2));
    let (quantity, executed) = (Quantity(16), Quantity(4));
    let order = tell!(
        story,
        Replaced {
            original: original,
            user_ref_num: number,
            price: price,
            quantity: quantity,
            executed: executed,
            order_state: b'L',
        }
    );
    assert_eq!(story.ledger.order(original).unwrap().status(), Status::Replaced);
    let known = story.ledger.order(order).unwrap();
    assert_eq!((known.account, known.price, known.is_buy), (OWN, price, true));
    assert_eq!((known.quantity, known.executed), (20, 4));
    assert_eq!(story.ledger.account(OWN).unwrap().orders, [original, order]);
    assert_eq!(story.ledger.last_of(original), story.ledger.order(order));

    // The new order counts the shares of the trade too, until it is undone.
    let (price, quantity) = (Price(100), Quantity(4));
    assert_eq!(story.ledger.order(order).unwrap().value, 400);
    tell!(story, FillBusted { order: original, account: OWN, price: price, quantity: quantity });
    let known = story.ledger.order(order).unwrap();
    assert_eq!((known.busted, known.value), (4, 0));
}

#[test]
fn a_busted_trade_is_given_back_and_another_day_begins_anew() {
    let mut story = Story::begin();
    let order = story.buy(1);
    story.fill(order, 10, 0);
    let match_number = story.ledger.account(OWN).unwrap().fills[0].match_number;
    tell!(
        story,
        FillBusted {
            order: order,
            account: OWN,
            match_number: match_number,
            currency: USD,
            cash: 1_000_000,
            shares: 0,
        }
    );
    let account = story.ledger.account(OWN).unwrap();
    assert_eq!((account.cash[&USD], account.shares[&ACME]), (1_000_000, 0));
    assert!(account.fills[0].is_busted);
    assert!(story.ledger.take_changes().contains(&Change::Amended(OWN)));
    tell!(story, DayStarted {});
    assert!(story.ledger.account(OWN).is_none() && story.ledger.order(order).is_none());
    assert_eq!(story.ledger.take_changes(), [Change::Day]);
}

#[test]
fn nothing_is_kept_of_accounts_that_nobody_can_ask_for() {
    let mut story = Story { ledger: Ledger::new(None, false), sequence: 0 };
    tell!(story, DayStarted {});
    tell!(story, AccountDefined { account: OWN });
    let order = story.buy(1);
    assert!(story.ledger.account(OWN).is_none() && story.ledger.order(order).is_none());
    assert_eq!(story.ledger.totals().orders, 1);
}
