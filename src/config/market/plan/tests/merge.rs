//! Exports, and files that are out of date.

use rialto_protocol::types::command::CorporateAction;
use rialto_protocol::types::{ActionKind, ActionTerms, Date};

use super::*;
use crate::market::Outline;

const MORE: &str = "
[calendar]
hours = ['07:00:00-17:30:00']
holidays = [2026-11-26]
half_days = { 2026-11-27 = '13:00:00' }
[[limit]]
firm = 'BETA'
currency = 'USD'
order_quantity_max = 50
short_shares_max = 7
net_exposure_max = '12.50'
market_orders = false
";

fn announce(world: &mut World, symbol: &str, terms: ActionTerms) {
    world.give(&[CorporateAction::new(Symbol::new(symbol).unwrap(), terms).lines().to_vec()]);
}

fn exports_itself(world: &World) {
    let exported = market(&Outline::of(&world.defined, None).to_string());
    let plan = plan(&exported, &world.defined);
    assert_eq!((shown(&plan), plan.passed_over()), (Vec::new(), &[][..]));
}

#[test]
fn an_export_is_the_market_of_the_file() {
    let real = [
        include_str!("../../../../../hwconfig/market-us.toml"),
        include_str!("../../../../../hwconfig/market-kr.toml"),
    ];
    for file in [market(real[0]), market(real[1]), market(&format!("{EXAMPLE}{MORE}"))] {
        let world = World::with(&file);
        exports_itself(&world);
        let log = Outline::of(&world.defined, file.calendar.clone());
        assert_eq!(file.outline().differences(&log), [""; 0]);
        assert_eq!(market(&log.to_string()).calendar, file.calendar);
    }
}

#[test]
fn an_old_file_undoes_no_action_that_waits_or_is_done() {
    let (base, mut world) = (market(EXAMPLE).outline(), World::with(&market(EXAMPLE)));
    let new = |kind| ActionTerms::new(kind, 20_261_122);
    announce(
        &mut world,
        "ACME",
        ActionTerms { new_shares: 2, old_shares: 1, ..new(ActionKind::Split) },
    );
    let new_symbol = Symbol::new("GLB").unwrap();
    announce(&mut world, "GLOBX", ActionTerms { new_symbol, ..new(ActionKind::NewSymbol) });
    for expected in [&["instrument ACME"][..], &["instrument ACME", "instrument GLOBX"]] {
        exports_itself(&world);
        let file = changed(&[("band_bps = 0", "band_bps = 500")]);
        let (file, kept) = file.merged(base.clone(), &Outline::of(&world.defined, None)).unwrap();
        assert_eq!(kept, expected);
        let changes = shown(&plan(&file, &world.defined));
        assert!(
            changes.len() == 1 && changes[0].starts_with("~ price band of ACME"),
            "{changes:?}"
        );
        if !world.defined.day_is_open {
            day(&mut world, true);
        }
    }
}

#[test]
fn changes_of_two_hosts_are_merged_unless_they_conflict() {
    let with = |limit, holiday| {
        market(&(EXAMPLE.to_owned() + &MORE.replace("= 50", limit).replace("2026-11-26", holiday)))
    };
    let base = || Outline::read(&with("= 50", "2026-11-26").outline().stored()).unwrap();
    let log = with("= 40", "2026-11-26, 2026-12-25").outline();
    let (merged, kept) = with("= 50", "2027-01-01").merged(base(), &log).unwrap();
    assert_eq!(kept, ["calendar", "limit of BETA: order_quantity_max"]);
    assert_eq!(
        merged.outline().stored(),
        with("= 40", "2026-12-25, 2027-01-01").outline().stored()
    );
    for limit in ["= 60", "= 0"] {
        let errors = with(limit, "2026-11-26").merged(base(), &log).unwrap_err();
        assert!(errors[0].to_string().contains("changed elsewhere from 50 to 40"), "{errors:?}");
    }
}

#[test]
fn earlier_rules_take_a_split_only_after_the_last_weekday_before_it() {
    let date = |text: &str| text.parse::<Date>().unwrap();
    let monday =
        |now| Defined::default().check_date(date("2027-03-15"), date(now).midnight(), false);
    assert_eq!(
        ["2027-03-12", "2027-03-13", "2027-04-01"].map(|it| monday(it).is_ok()),
        [false, true, true]
    );
}
