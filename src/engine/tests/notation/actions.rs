//! The notation of corporate actions, and a year of them against a naive ledger.

use rialto_protocol::types::command::{CommandHeader, CorporateAction, IssueDefine};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    AccountId, ActionKind, ActionState, ActionTerms, Isin, Line, Record as _, Refusal, Symbol,
};

use super::changes::of;
use super::script::{option, parse_decimal};

/// The command of a line, with the sender from `header`; `None` for other lines.
pub(crate) fn command(header: CommandHeader, request: u64, words: &[&str]) -> Option<Vec<Line>> {
    let named = |symbol| Symbol::new(symbol).unwrap();
    Some(match *words {
        ["issue", symbol, ref options @ ..] => {
            let (header, symbol) = (of::<IssueDefine>(header), named(symbol));
            let shares = option(options, "shares").unwrap_or(0);
            let account = AccountId(option(options, "account").unwrap_or(0));
            let isin = Isin::new(&option::<String>(options, "isin").unwrap_or_default())?;
            IssueDefine { header, request, symbol, shares, account, isin }.lines().to_vec()
        }
        [verb @ ("announce" | "late" | "revoke"), symbol, date, ref what @ ..] => {
            let new = |kind| ActionTerms::new(kind, date.parse().unwrap());
            let terms = match *what {
                ["split", ratio] => {
                    let ratio = <[&str; 2]>::from(ratio.split_once(':')?);
                    let [new_shares, old_shares] = ratio.map(|it| it.parse().unwrap());
                    ActionTerms { new_shares, old_shares, ..new(ActionKind::Split) }
                }
                ["dividend", dollars] => {
                    let amount = parse_decimal(dollars, 4).cast_unsigned();
                    ActionTerms { amount, ..new(ActionKind::Dividend) }
                }
                ["rename", to] => {
                    ActionTerms { new_symbol: named(to), ..new(ActionKind::NewSymbol) }
                }
                _ => new(ActionKind::Delisting),
            };
            let (header, action) =
                (of::<CorporateAction>(header), CorporateAction::new(named(symbol), terms));
            let [is_late, revokes] = ["late", "revoke"].map(|it| u8::from(it == verb));
            CorporateAction { header, request, is_late, revokes, ..action }.lines().to_vec()
        }
        _ => return None,
    })
}

pub(crate) fn render(event: &Event<'_>) -> Option<String> {
    match event {
        Event::IssueDefined(e) => Some(format!("{} shares issued by {}", e.shares, e.account)),
        Event::ActionNoted(e) => {
            let why = Refusal::from_byte(e.reason).map_or(String::new(), |it| format!(", {it:?}"));
            let state = ActionState::from_byte(e.state)?;
            Some(format!("{:?} of {} {state:?}{why}", e.terms.kind()?, e.terms.date))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::render::decimal;
    use super::super::script::run;
    use crate::Engine;
    use crate::tests::world::{SEED, World};

    #[test]
    fn the_forecast_counts_earlier_dividends_and_splits() {
        let mut world = World::open();
        // The issuer has 1,000 dollars.
        let lines = "instrument YEAR USD 4 ref=100.00; issue YEAR account=3; deposit 1 400 YEAR; \
            announce YEAR 20270110 dividend 1.00; announce YEAR 20270210 split 2:1; \
            announce YEAR 20270310 dividend 1.00; announce YEAR 20270410 dividend 0.75";
        for line in lines.split(';') {
            run(&mut world, line);
        }
        let forecast = world.engine.order_manager().forecast();
        assert!(
            forecast.iter().map(|it| it.2.is_ok()).eq([true, true, false, true]),
            "{forecast:?}"
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        /// Each month has a short sale, and on its 10th a dividend and a split, all announced a
        /// year ahead. Every day starts from a snapshot.
        #[test]
        fn a_year_of_actions_pays_what_a_naive_ledger_does(
            months in prop::collection::vec((1..50_i64, 1..9_i64, 3..7_i64, any::<bool>()), 12),
        ) {
            let mut world = World::open();
            let ratio = |old, is_more| (if is_more { old + 1 } else { old - 1 }, old);
            for line in ["instrument YEAR USD 4 ref=100.00 short", "issue YEAR account=4"] {
                run(&mut world, line);
            }
            run(&mut world, "deposit 4 100,000.00 USD");
            run(&mut world, "deposit 1 777 YEAR");
            for (month, &(_, cents, old, is_more)) in (1..).zip(&months) {
                let on = format!("announce YEAR 2027{month:02}10");
                let (new, old) = ratio(old, is_more);
                run(&mut world, &format!("{on} split {new}:{old}"));
                run(&mut world, &format!("{on} dividend 0.0{cents}"));
            }
            // Account, shares and cash. The last is the issuer.
            let mut ledger = [(1, 777, 100), (2, 0, 100), (5, 0, 1), (4, 0, 10)]
                .map(|it: (u32, i64, i64)| (it.0, it.1, it.2 * 100_000_000));
            for (month, &(sold, cents, old, is_more)) in (1..).zip(&months) {
                run(&mut world, &format!("A1 short 1 {sold} YEAR @100.00 account=5"));
                run(&mut world, &format!("B1 buy 1 {sold} YEAR @100.00"));
                for (place, shares) in [(1, sold), (2, -sold)] {
                    ledger[place].1 += shares;
                    ledger[place].2 -= shares * 1_000_000;
                }
                run(&mut world, "day end");
                let (snapshot, limits) = (world.engine.snapshot(), world.engine.limits);
                world.engine = Engine::from_snapshot(&snapshot, &limits, SEED).unwrap();
                for line in [&format!("day start 2027{month:02}12"), "up A1", "up B1"] {
                    run(&mut world, line);
                }
                let (new, old) = ratio(old, is_more);
                let price = ((1_000_000 - 100 * cents) * old + new / 2) / new;
                for place in 0..3 {
                    let shares = ledger[place].1;
                    let paid = shares * 100 * cents + shares * new % old * price / old;
                    ledger[place].1 = shares * new / old;
                    ledger[place].2 += paid;
                    ledger[3].2 -= paid;
                }
                for (account, shares, cash) in ledger {
                    for (sum, asset) in [(decimal(shares, 0), "YEAR"), (decimal(cash, 4), "USD")] {
                        let shown = run(&mut world, &format!("show balance {account} {asset}"));
                        prop_assert!(shown[0].starts_with(&format!("{sum} ")), "{shown:?}");
                    }
                }
            }
            prop_assert_eq!(world.engine.order_manager().actions().count(), 0);
        }
    }
}
