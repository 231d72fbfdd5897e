//! Checks of the promises to customers, from commands and events alone. Unlike the oracle, they
//! share no rule with the engine.

use std::collections::BTreeMap;

use rialto_protocol::types::command::Command;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    AccountId, ActionKind, ActionState, InstrumentId, MatchNumber, OrderRef, PortId, Price,
    UserRefNum,
};

use super::super::world::World;
use super::stop_losses::StopLosses;
use crate::order_manager::Asset;

const ISSUER: AccountId = AccountId(3);

#[derive(Default)]
pub(super) struct Customers {
    /// The first event that they have not seen.
    next: u64,
    /// The orders that their owners take for open, and whether a cancel is pending.
    open: BTreeMap<OrderRef, ((PortId, UserRefNum), bool)>,
    issued: BTreeMap<InstrumentId, i64>,
    /// By date: the holdings at its end, or now.
    holdings: BTreeMap<u32, BTreeMap<(InstrumentId, AccountId), i64>>,
    /// The date's trades that stand.
    trades: BTreeMap<MatchNumber, (InstrumentId, Price)>,
    date: u32,
    pub(super) stop_losses: StopLosses,
}

impl Customers {
    /// Reads the events of the last command, or at first all.
    pub(super) fn check(&mut self, world: &World) {
        let (manager, first) = (world.engine.order_manager(), self.next);
        let frames = &world.events.0;
        let new = crate::FrameList(
            frames[frames.partition_point(|it| it.0.first_sequence < first)..].to_vec(),
        );
        let events: Vec<_> =
            new.records().map(|(at, it)| (at, Event::parse(it).unwrap())).collect();
        self.next = world.engine.events.next_sequence();
        self.dividends_go_to_the_holders_of_the_eve(&events);
        for (sequence, event) in &events {
            self.learn(*sequence, event);
            self.stop_losses.learn(world, *sequence, event);
        }
        self.stop_losses.check(world);
        let open = world.engine.books().order_count() + world.engine.conditional.parked.len();
        assert_eq!(self.open.len(), open, "an order has ended without a message");
        if let Some(Ok(Command::Cancel(cancel))) =
            world.command_log.0.last().map(|it| Command::parse(&it.1))
            && cancel.quantity.is_zero()
            && manager.ports.get(cancel.header.port.0).unwrap().is_up()
        {
            let unanswered = ((cancel.header.port, cancel.user_ref_num), false);
            assert!(!self.open.values().any(|it| *it == unanswered), "no answer to {cancel:?}");
        }
        let held = manager.wallet.balances().iter().filter_map(|it| match it.asset {
            Asset::Shares(id) => Some(((id, manager.accounts.get(it.account)?.id), it.total)),
            Asset::Cash(_) => None,
        });
        for row in manager.instruments.rows() {
            let sum: i64 = held.clone().filter(|it| it.0.0 == row.id).map(|it| it.1).sum();
            assert_eq!(sum, *self.issued.entry(row.id).or_default(), "shares of {}", row.symbol);
            let last = self.trades.values().rfind(|it| it.0 == row.id);
            assert!(
                last.is_none_or(|it| it.1 == row.trading.last_price),
                "price of {}",
                row.symbol
            );
        }
        self.holdings.insert(self.date, held.collect());
    }

    fn dividends_go_to_the_holders_of_the_eve(&mut self, events: &[(u64, Event<'_>)]) {
        let mut owed = BTreeMap::<_, i64>::new();
        for (_, event) in events {
            match event {
                Event::ActionNoted(e) if e.state == ActionState::Done.byte() => {
                    let eve = self.holdings.range(..e.terms.date).next_back().unwrap().1;
                    for (&holder, shares) in eve.iter().filter(|it| it.0.0 == e.header.instrument) {
                        *owed.entry(holder).or_default() += shares * e.terms.amount.cast_signed();
                    }
                }
                // An overdue split also changes the shares of the eves that have passed.
                Event::SharesSplit(e) => {
                    let all = self.holdings.values_mut().flatten();
                    for (_, shares) in all.filter(|it| it.0.0 == e.header.instrument) {
                        *shares = *shares * i64::from(e.new_shares) / i64::from(e.old_shares);
                    }
                }
                Event::BalanceChanged(e) if e.paid_by() == Some(ActionKind::Dividend) => {
                    *owed.entry((e.header.instrument, e.account)).or_default() -= e.change;
                }
                _ => {}
            }
        }
        owed.retain(|holder, rest| holder.1 != ISSUER && *rest != 0);
        assert_eq!(owed, BTreeMap::new(), "dividends");
    }

    fn learn(&mut self, sequence: u64, event: &Event<'_>) {
        let (entered, left) = match event {
            Event::Accepted(e) => (Some((e.header.port, e.user_ref_num, e.order_state)), None),
            Event::Replaced(e) => (
                Some((e.header.port, e.user_ref_num, e.order_state)),
                Some((e.header, e.original, 0)),
            ),
            Event::Executed(e) => (None, Some((e.header, e.order, e.leaves.0))),
            Event::Canceled(e) => (None, Some((e.header, e.order, e.leaves.0))),
            Event::SelfMatchCanceled(e) => (None, Some((e.header, e.order, e.leaves.0))),
            _ => (None, None),
        };
        if let Some((header, order, 0)) = left {
            let ((owner, _), _) = self.open.remove(&order).expect("an order ends once");
            assert!(header.port == owner && header.port_sequence != 0, "nobody hears {event:?}");
        }
        if let Some((port, number, b'L')) = entered {
            self.open.insert(OrderRef(sequence), ((port, number), false));
        }
        match event {
            Event::CancelRejected(e) => {
                for (name, is_pending) in self.open.values_mut() {
                    *is_pending |= e.is_pending() && *name == (e.header.port, e.user_ref_num);
                }
            }
            Event::DayStarted(e) if e.date != self.date => {
                (self.date, self.trades) = (e.date, BTreeMap::new());
            }
            Event::Executed(e) => {
                self.trades.insert(e.match_number, (e.header.instrument, e.price));
            }
            Event::TradeBusted(e) => drop(self.trades.remove(&e.terms.match_number)),
            Event::TradeCorrected(e) => {
                self.trades.insert(e.terms.match_number, (e.header.instrument, e.terms.price));
            }
            Event::BalanceChanged(e) if e.currency.is_none() && e.reference != 0 => {
                *self.issued.entry(e.header.instrument).or_default() += e.change;
            }
            Event::SharesSplit(e) => {
                let issued = self.issued.entry(e.header.instrument).or_default();
                *issued = *issued * i64::from(e.new_shares) / i64::from(e.old_shares);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::tests::notation::{busts, script};

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn a_stop_loss_is_sold_if_a_bid_stands_long_enough(
            guards in prop::array::uniform3(prop_oneof![Just(0), 200..900_u32]),
            (stops, cents, limit) in (1..80_u32, 10..99_u32, "market|8[.]00"),
            troubles in prop::collection::vec(0..6_usize, 0..4),
        ) {
            let (world, [band, near, far]) = (&mut World::open(), guards);
            let mut run = |lines: &str| -> Vec<_> {
                lines.split(';').map(|line| script::run(world, line)).collect()
            };
            run("limit account 1 Collar 2000");
            for number in 1..=stops {
                run(&format!("A1 sell {number} 10 ACME @{limit} stop=10.00 tif=1"));
            }
            run(&format!("band ACME {band} dynamic={near} static={far} for=15s"));
            run(&format!("B1 buy 1 {} ACME @8.{cents} tif=1", 10 * stops));
            run("B1 buy 2 1 ACME @10.00; B1 sell 3 1 ACME @10.00");
            for (date, trouble) in (20_260_303..).zip(troubles) {
                run([
                    "halt ACME T1; wait 20s; resume ACME",
                    "term 2 reopening_ms=60000",
                    "limit venue OrderQuantity 1",
                    "limit venue Collar 1",
                    "A1 disable 100",
                    &format!("day end; day start {date}"),
                ][trouble]);
            }
            run(&["wait 8s"; 120].join(";"));
            let left = format!("{} ACME, 0 held", 10_000 - 10 * stops);
            prop_assert_eq!(run("show balance 1 ACME"), [[left]]);
        }

        /// As at the desk, all busts are proposed before the first is carried out.
        #[test]
        fn the_price_is_that_of_the_last_trade_that_stands_however_many_are_busted(
            busted in Just((1..50_usize).collect::<Vec<_>>()).prop_shuffle(),
        ) {
            let (mut world, mut customers) = (World::open(), Customers::default());
            for number in 10..60 {
                script::run(&mut world, &format!("A1 sell {number} 1 ACME @10.{number}"));
            }
            script::run(&mut world, "B1 buy 1 50 ACME @11.00");
            let header = world.header::<rialto_protocol::types::command::BustTrade>("OPS");
            let propose = |(request, at)| {
                busts::command(&world, header, request, &["bust", &format!("~{at}"), "erroneous"])
            };
            for command in (1..).zip(busted).filter_map(propose).collect::<Vec<_>>() {
                world.apply_lines(&command);
                customers.check(&world);
            }
            script::run(&mut world, "day end");
            customers.check(&world);
            prop_assert_eq!(customers.trades.len(), 1);
        }
    }
}
