//! Feeds the ledger the events of a real engine. A false assertion would stop a gateway, so these
//! tests cover busts, corrections, splits, stop orders, carried orders and self-match prevention.

use std::collections::BTreeMap;

use proptest::prelude::{ProptestConfig, proptest};
use rialto_engine::tests::days::{Exchange, day, write_year};
use rialto_event_store::Reader;
use rialto_protocol::types::event::{BalanceChanged, Event, EventHeader};
use rialto_protocol::types::{AccountId, CurrencyId, InstrumentId, Line, Nanos};

use crate::ledger::{Ledger, Scope, Settings};

/// Names a balance: of cash, with a currency, or else of an instrument's shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Balance {
    Cash(AccountId, CurrencyId),
    Shares(AccountId, InstrumentId),
}

/// Applies events to a ledger of each scope, and checks the one that has the holds.
struct Audit {
    by_account: Ledger,
    by_port: Ledger,
    /// The balances that the ledger had before the day began, until the engine restates them.
    closing: BTreeMap<Balance, i64>,
    compared: usize,
}

impl Audit {
    fn new() -> Self {
        let ledger = |scope| {
            Ledger::new(Settings {
                port: None,
                tracks_accounts: true,
                scope,
                spill_directory: None,
            })
        };
        Self {
            by_account: ledger(Scope::Account),
            by_port: ledger(Scope::Port),
            closing: BTreeMap::new(),
            compared: 0,
        }
    }

    fn apply(&mut self, sequence: u64, record: &[Line]) {
        let event = Event::parse(record).unwrap();
        if let Event::DayStarted(_) = event {
            self.check_held_shares();
            self.note_closing_balances();
        } else if let Event::BalanceChanged(event) = event {
            self.compare(event);
        }
        for ledger in [&mut self.by_account, &mut self.by_port] {
            ledger.apply(&event, EventHeader::view(record).unwrap(), sequence, Nanos(sequence));
            ledger.discard_notifications();
            // A checkpoint can be written after any event.
            if sequence.is_multiple_of(16) {
                assert_eq!(ledger.objection(), None);
            }
        }
    }

    fn note_closing_balances(&mut self) {
        self.closing.clear();
        for (&id, account) in &self.by_account.accounts {
            for (&currency, &cash) in &account.cash {
                self.closing.insert(Balance::Cash(id, currency), cash);
            }
            for (&instrument, &shares) in &account.shares {
                self.closing.insert(Balance::Shares(id, instrument), shares);
            }
        }
    }

    fn compare(&mut self, event: &BalanceChanged) {
        let balance = if event.currency.is_none() {
            Balance::Shares(event.account, event.header.instrument)
        } else {
            Balance::Cash(event.account, event.currency)
        };
        let Some(closing) = self.closing.remove(&balance) else { return };
        if event.change == 0 {
            assert_eq!(closing, event.balance, "{balance:?}");
            self.compared += 1;
        }
    }

    fn check_held_shares(&self) {
        let ledger = &self.by_account;
        for (&id, account) in &ledger.accounts {
            for &instrument in account.shares.keys() {
                let open = ledger.open_orders(id).filter(|order| order.instrument == instrument);
                let sales = open.filter(|order| !order.is_buy);
                let offered: i64 = sales.map(|order| i64::from(order.leaves)).sum();
                assert_eq!(ledger.held_shares(id, instrument), offered);
            }
        }
    }
}

#[test]
fn over_a_year_each_day_opens_with_the_balances_that_the_ledger_had() {
    let logs = tempfile::tempdir().unwrap();
    write_year(51, true, logs.path());
    let mut events = Reader::open(&logs.path().join("events")).unwrap();
    let mut audit = Audit::new();
    while let Some(frame) = events.next_frame().unwrap() {
        for record in frame.records() {
            let record = record.unwrap();
            audit.apply(record.sequence, record.lines);
        }
    }
    assert!(audit.compared > 1_000, "{} balances were compared", audit.compared);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn no_random_day_breaks_an_invariant(lines in day(150), self_match_key in 0_u8..4) {
        let mut exchange = Exchange::open(self_match_key);
        for line in &lines {
            exchange.run(line);
        }
        let mut audit = Audit::new();
        for (sequence, record) in exchange.events().records() {
            audit.apply(sequence, record);
        }
        audit.check_held_shares();
    }
}
