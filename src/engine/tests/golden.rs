//! The stories of `tests/golden`. Each begins in the market of `market.txt` and gives commands,
//! each followed by its expected events as indented lines.
//!
//! After an intended change, `RIALTO_GOLDEN=write cargo test golden` writes the new events into the
//! files; review the difference before you commit it.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

use super::script;
use super::world::World;

#[test]
fn limit_orders_match_by_price_then_time() {
    tell("matching");
}

#[test]
fn cancels_remove_or_reduce_orders() {
    tell("cancel");
}

#[test]
fn replace_removes_the_original_and_enters_its_successor() {
    tell("replace");
}

#[test]
fn market_orders_trade_with_the_shares_available() {
    tell("market_orders");
}

#[test]
fn fill_or_kill_and_minimum_quantities_trade_enough_or_nothing() {
    tell("fill_or_kill");
}

#[test]
fn post_only_orders_never_take() {
    tell("post_only");
}

#[test]
fn stop_orders_wait_for_their_price() {
    tell("stops");
}

#[test]
fn orders_outlive_the_day() {
    tell("good_till_canceled");
}

#[test]
fn good_till_time_orders_expire() {
    tell("good_till_time");
}

#[test]
fn hidden_and_reserve_shares_trade_after_shown_ones() {
    tell("hidden_and_reserve");
}

#[test]
fn hidden_reserve_and_post_only_orders_take_part_in_auctions() {
    tell("collected");
}

#[test]
fn feed_names_the_firm_of_an_order_that_asks_for_it() {
    tell("attribution");
}

#[test]
fn modify_reduces_an_order_or_changes_its_kind_of_sale() {
    tell("modify");
}

#[test]
fn firms_cancel_many_orders_at_once_and_disable_their_entry() {
    tell("mass_cancel");
}

#[test]
fn orders_that_break_a_rule_are_rejected_with_its_reason() {
    tell("rejects");
}

#[test]
fn accounts_trade_only_cash_and_shares_that_they_have() {
    tell("wallet");
}

#[test]
fn commands_of_old_sessions_are_ignored_and_orders_of_lost_ports_canceled() {
    tell("sessions");
}

#[test]
fn days_begin_with_all_definitions_and_end_with_empty_books() {
    tell("days");
}

#[test]
fn operators_define_the_market_and_get_reasons_for_refusals() {
    tell("administration");
}

#[test]
fn operators_change_definitions_of_a_running_market() {
    tell("changes");
}

#[test]
fn corporate_actions_wait_for_their_dates() {
    tell("actions");
}

#[test]
fn short_positions_have_limits_and_keep_their_proceeds() {
    tell("short_positions");
}

#[test]
fn risk_limits_hold_for_every_later_order() {
    tell("risk");
}

#[test]
fn exposure_limits_count_open_and_traded_value() {
    tell("exposure");
}

#[test]
fn firm_limits_count_all_accounts_of_the_firm() {
    tell("firm_limits");
}

#[test]
fn orders_of_one_owner_never_trade_with_each_other() {
    tell("self_match");
}

#[test]
fn trades_cost_the_fees_that_held_when_their_orders_entered() {
    tell("fees");
}

#[test]
fn account_uses_each_client_order_id_once_a_day() {
    tell("client_order_ids");
}

#[test]
fn each_phase_accepts_its_own_kinds_of_orders() {
    tell("phases");
}

#[test]
fn auctions_trade_at_one_price() {
    tell("auctions");
}

#[test]
fn orders_wait_for_the_opening_and_the_close() {
    tell("crosses");
}

#[test]
fn the_calendar_moves_the_phases_of_a_day() {
    tell("calendar");
}

#[test]
fn price_bands_limit_the_prices_of_trades() {
    tell("bands");
}

#[test]
fn trades_are_busted_and_corrected_by_an_operator() {
    tell("busts");
}

#[test]
fn several_instruments_trade_in_one_command() {
    tell("together");
}

#[test]
fn each_suspension_is_lifted_only_by_its_cause() {
    tell("suspensions");
}

#[test]
fn replace_that_asks_for_it_leaves_its_original_when_it_is_invalid() {
    tell("replace_or_keep");
}

#[test]
fn own_ports_write_rows_of_the_registry() {
    tell("registry");
}

#[test]
fn listing_rules_give_ticks_by_price_daily_limits_and_names() {
    tell("listing_rules");
}

#[test]
fn each_halt_ends_only_by_its_own_command() {
    tell("halts");
}

#[test]
fn limits_and_closes_belong_to_a_date() {
    tell("dates");
}

#[test]
fn collars_and_corridors_keep_prices_near_the_market() {
    tell("safeguards");
}

#[test]
fn after_an_outage_no_order_trades_before_its_owner_can_cancel() {
    tell("outage");
}

#[test]
fn version_1_still_gives_the_same_events() {
    assert_eq!(tell_all_of(1), 28);
}

#[test]
fn version_2_still_gives_the_same_events() {
    assert_eq!(tell_all_of(2), 31);
}

/// Only the stories that version 4 tells differently.
#[test]
fn version_3_still_gives_the_same_events() {
    assert_eq!(tell_all_of(3), 5);
}

/// Plays the stories of an earlier version of the rules, and returns the number of their files.
/// Its logs must be replayed forever, so its stories never change.
fn tell_all_of(version: u32) -> usize {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join(format!("../../tests/golden/version-{version}"));
    let mut stories = 0;
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let written = fs::read_to_string(&path).unwrap();
        let told = play(&written, || World::open_of(version));
        compare(&path.display().to_string(), &told, &written);
        stories += 1;
    }
    stories
}

/// Plays every story of a file and compares the result with the file.
fn tell(name: &str) {
    let path =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/golden/{name}.txt"));
    let written = fs::read_to_string(&path).unwrap();
    let told = play(&written, World::open);
    if env::var_os("RIALTO_GOLDEN").is_some_and(|value| value == "write") {
        fs::write(&path, told).unwrap();
        return;
    }
    compare(name, &told, &written);
}

/// Plays the stories, each in a new `open` market. Returns their text with the events that their
/// commands gave.
fn play(written: &str, open: impl Fn() -> World) -> String {
    let mut told = String::new();
    let mut world = open();
    for line in written.lines() {
        if line.starts_with("    ") {
            continue; // An expected event.
        }
        writeln!(told, "{line}").unwrap();
        if line.starts_with("# ") {
            world = open();
        }
        for command in script::lines(line) {
            for event in script::run(&mut world, command) {
                writeln!(told, "    {event}").unwrap();
            }
        }
    }
    told
}

fn compare(name: &str, told: &str, written: &str) {
    let (mut title, mut command) = ("", "");
    for (number, (was, is)) in (1..).zip(written.lines().zip(told.lines())) {
        if is.starts_with("# ") {
            title = is;
        } else if !is.starts_with("    ") {
            command = is;
        }
        assert_eq!(is, was, "\n{name}:{number}: {title}\nafter: {command}\n");
    }
    assert_eq!(told, written);
}
