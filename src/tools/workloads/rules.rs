//! The rules of the market in the bench of the whole engine: every limit, fees and self-match
//! prevention. The engine checks all of them for each order. No order violates a limit, so the
//! trades are the same as without rules.

use std::collections::BTreeSet;

use rialto_engine::matching::BookSide;
use rialto_protocol::types::command::{AccountOpen, CommandHeader, Fee, RiskLimit};
use rialto_protocol::types::{
    AccountId, AccountStatus, CurrencyCode, FRAME_COMMANDS_MAX, Nanos, RiskKey, RiskScope, Symbol,
};
use zerocopy::FromZeros;

use super::whole::{MarketWriter, OPENING, firm_code, symbol};

/// Which rules the market has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rules {
    /// All limits, and fees.
    All,
    /// Neither limits nor fees.
    None,
    /// Only the limits of one kind.
    Limit(RiskKey),
    /// Only fees.
    Fees,
}

impl Rules {
    /// Each rule by itself, with its name: the venue's limits, then fees.
    pub fn each() -> impl Iterator<Item = (String, Self)> {
        let limits = VENUE.into_iter().map(|(key, _)| (format!("{key:?}"), Self::Limit(key)));
        limits.chain([("fees".to_owned(), Self::Fees)])
    }

    fn has(self, key: RiskKey) -> bool {
        [Self::All, Self::Limit(key)].contains(&self)
    }
}

/// The orders that were entered last. They show whether an account has entered the same order
/// within [`WINDOW_MS`].
#[derive(Debug, Default)]
pub(super) struct Repeats {
    /// Orders of the current span of time, and of the span before.
    entered: [BTreeSet<Terms>; 2],
    /// The end of the current span.
    until: Nanos,
}

/// Two orders with equal terms are duplicates: account, instrument, whether it buys, price,
/// quantity.
pub(super) type Terms = (AccountId, u16, bool, u64, u32);

/// The duplicate window in milliseconds, the shortest possible. No account enters the same order
/// twice within it.
const WINDOW_MS: u64 = 1;
/// The window, plus the largest difference between the time of a frame and of a command in it.
const SPAN: Nanos = Nanos::from_micros(1_000 * WINDOW_MS + FRAME_COMMANDS_MAX as u64);

/// In millionths of the traded amount: 1 and 3 basis points.
const MAKER_RATE: i32 = 100;
const TAKER_RATE: i32 = 300;

/// Limits of the venue. No order of the workload violates them.
const VENUE: [(RiskKey, u64); 11] = [
    (RiskKey::OrderQuantity, 500_000),
    (RiskKey::OrderNotional, AMOUNT),
    (RiskKey::Collar, 10_000),
    (RiskKey::SharesPerDay, AMOUNT),
    (RiskKey::OpenOrders, COUNT),
    (RiskKey::GrossExposure, AMOUNT),
    (RiskKey::NetExposure, AMOUNT),
    (RiskKey::MessageRate, COUNT),
    (RiskKey::SymbolMessageRate, COUNT),
    (RiskKey::DuplicateWindow, WINDOW_MS),
    (RiskKey::NoMarketOrders, 1),
];
const AMOUNT: u64 = 1 << 60;
const COUNT: u64 = 50_000_000;

/// One self-match group for each side. Orders of one group are then on the same side and never
/// trade with each other, so self-match prevention changes no trade. With groups by account, an
/// account would sometimes meet its own orders.
pub(super) const fn group_of(side: BookSide) -> u16 {
    match side {
        BookSide::Bids => 1,
        BookSide::Asks => 2,
    }
}

impl MarketWriter {
    /// Defines the limits and fees of a market, but no limits of the kinds `left_out`. The account
    /// after the crowd's last one receives the fees.
    pub(super) fn rules(&mut self, rules: Rules, left_out: &[RiskKey]) {
        let venue = AccountId(self.crowd.accounts + 1);
        self.push(&AccountOpen {
            header: CommandHeader::internal::<AccountOpen>(OPENING),
            account: venue,
            firm: firm_code(0),
            status: AccountStatus::Approved.byte(),
            ..AccountOpen::new_zeroed()
        });
        if [Rules::All, Rules::Fees].contains(&rules) {
            self.push(&Fee {
                header: CommandHeader::internal::<Fee>(OPENING),
                account: venue,
                maker_rate: MAKER_RATE,
                taker_rate: TAKER_RATE,
                scope: RiskScope::Venue.byte(),
                ..Fee::new_zeroed()
            });
        }
        let has = |&(key, _): &(RiskKey, u64)| rules.has(key) && !left_out.contains(&key);
        for (key, value) in VENUE.into_iter().filter(has) {
            self.push(&limit(RiskScope::Venue, key, value));
        }
        // A restriction needs an instrument. All instruments are traded, but not by this account.
        if rules.has(RiskKey::Restricted) {
            let restricted = limit(RiskScope::AccountSymbol, RiskKey::Restricted, 1);
            self.push(&RiskLimit { account: venue, symbol: symbol(1), ..restricted });
        }
        // Lower limits for each firm, and for one account of each firm.
        for number in 0..self.crowd.firms {
            let more = u64::from(number);
            for (key, value) in [
                (RiskKey::OrderQuantity, 100_000 + more),
                (RiskKey::OrderNotional, AMOUNT / 2 + more),
                (RiskKey::GrossExposure, AMOUNT / 2 + more),
                (RiskKey::MessageRate, COUNT / 2 + more),
            ]
            .into_iter()
            .filter(has)
            {
                let firm = firm_code(number);
                self.push(&RiskLimit { firm, ..limit(RiskScope::Firm, key, value) });
            }
            for (key, value) in [
                (RiskKey::SharesPerDay, AMOUNT / 4 + more),
                (RiskKey::OpenOrders, COUNT / 4 + more),
                (RiskKey::NetExposure, AMOUNT / 4 + more),
            ]
            .into_iter()
            .filter(has)
            {
                let account = AccountId(number + 1);
                self.push(&RiskLimit { account, ..limit(RiskScope::Account, key, value) });
            }
        }
    }
}

impl Repeats {
    /// Records an order and returns true, unless its account may have entered the same order within
    /// the window.
    pub(super) fn add_if_new(&mut self, terms: Terms, now: Nanos) -> bool {
        if now >= self.until {
            self.until = now.after(SPAN);
            self.entered.swap(0, 1);
            self.entered[0].clear();
        }
        !self.entered[1].contains(&terms) && self.entered[0].insert(terms)
    }
}

fn limit(scope: RiskScope, key: RiskKey, value: u64) -> RiskLimit {
    let is_amount =
        matches!(key, RiskKey::OrderNotional | RiskKey::GrossExposure | RiskKey::NetExposure);
    let usd = CurrencyCode::new("USD").expect("three letters");
    RiskLimit {
        header: CommandHeader::internal::<RiskLimit>(OPENING),
        value,
        symbol: Symbol::BLANK,
        currency: if is_amount { usd } else { CurrencyCode::new_zeroed() },
        scope: scope.byte(),
        key: key.byte(),
        ..RiskLimit::new_zeroed()
    }
}

#[cfg(test)]
mod tests {
    use rialto_engine::FrameList;
    use rialto_protocol::types::event::Event;

    use crate::{Crowd, Log, Workload, apply};

    use super::*;

    #[test]
    fn every_limit_and_the_fees_are_set_every_fill_is_charged_and_no_order_is_refused() {
        let crowd = Crowd { firms: 5, ports: 10, accounts: 50 };
        let log = Log::new(&Workload::one_book(5_000), crowd, 64);
        let mut events = FrameList::default();
        let mut engine = log.engine(&mut events);
        apply(&mut engine, &log.timed, &mut events);
        let (mut keys, mut firms, mut accounts) = (BTreeSet::new(), 0, 0);
        let (mut fees, mut charged, mut fills) = (0, 0, 0);
        for (_, record) in events.records() {
            match Event::parse(record).expect("an event") {
                Event::RiskLimitSet(set) => {
                    keys.insert(set.key);
                    firms += u32::from(set.scope == RiskScope::Firm.byte());
                    accounts += u32::from(set.scope == RiskScope::Account.byte());
                }
                Event::FeeSet(_) => fees += 1,
                Event::Executed(fill) => {
                    fills += 1;
                    charged += u32::from(fill.fee > 0);
                }
                Event::Rejected(rejected) => panic!("{rejected:?}"),
                Event::Refused(refused) => panic!("{refused:?}"),
                _ => {}
            }
        }
        assert_eq!(keys.len(), 12, "{keys:?}");
        // Each limit and fee is reported when it is set, and again when the day begins.
        assert_eq!((firms, accounts, fees), (2 * 5 * 4, 2 * 5 * 3, 2));
        assert!(fills > 100);
        assert_eq!(charged, fills);
    }

    #[test]
    fn an_account_repeats_an_order_only_after_the_window() {
        let mut repeats = Repeats::default();
        let order = (AccountId(1), 1, true, 100, 100);
        let mut last = None;
        for micros in (0..20_000).step_by(7) {
            let now = OPENING.after(Nanos::from_micros(micros));
            if repeats.add_if_new(order, now) {
                assert!(last.is_none_or(|last| now.since(last) >= SPAN));
                last = Some(now);
            }
            assert!(last.is_some_and(|last| now.since(last) < Nanos(3 * SPAN.0)));
        }
    }
}
