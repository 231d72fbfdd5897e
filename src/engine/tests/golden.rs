//! The scenarios of `tests/golden`. Each begins in the market of `market.txt` and gives commands,
//! each followed by its expected events as indented lines.
//!
//! A scenario runs under the newest version of the rules, and under each earlier one that has its
//! commands. `version-N` has it again only if its events differ from those of version N + 1; its
//! commands identify it there. A scenario that is only in `version-N` runs from N downwards.
//!
//! After an intended change, `RIALTO_GOLDEN=write cargo test golden` writes the new events into the
//! files; review the difference before you commit it. It refuses to change a released version:
//! `released/hashes.txt` has a line for each scenario, with its file, the hash of its commands, and
//! the hash of its event log under each released version.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

use rialto_protocol::types::Rules;
use rialto_protocol::types::command::{Command, Identity};
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes as _;

use super::notation::script;
use super::version::VERSION_RELEASED;
use super::world::World;
use crate::{FrameList, VERSION_MAX};

const HASHES: &str = "released/hashes.txt";

#[test]
fn limit_orders_match_by_price_then_time() {
    check_file("matching");
}

#[test]
fn cancels_remove_or_reduce_orders() {
    check_file("cancel");
}

#[test]
fn replace_removes_the_original_and_enters_its_successor() {
    check_file("replace");
}

#[test]
fn market_orders_trade_with_the_shares_available() {
    check_file("market_orders");
}

#[test]
fn fill_or_kill_and_minimum_quantities_trade_enough_or_nothing() {
    check_file("fill_or_kill");
}

#[test]
fn post_only_orders_never_take() {
    check_file("post_only");
}

#[test]
fn stop_orders_wait_for_their_price() {
    check_file("stops");
}

#[test]
fn orders_outlive_the_day() {
    check_file("good_till_canceled");
}

#[test]
fn good_till_time_orders_expire() {
    check_file("good_till_time");
}

#[test]
fn hidden_and_reserve_shares_trade_after_shown_ones() {
    check_file("hidden_and_reserve");
}

#[test]
fn hidden_reserve_and_post_only_orders_take_part_in_auctions() {
    check_file("collected");
}

#[test]
fn feed_names_the_firm_of_an_order_that_asks_for_it() {
    check_file("attribution");
}

#[test]
fn modify_reduces_an_order_or_changes_its_kind_of_sale() {
    check_file("modify");
}

#[test]
fn firms_cancel_many_orders_at_once_and_disable_their_entry() {
    check_file("mass_cancel");
}

#[test]
fn orders_that_break_a_rule_are_rejected_with_its_reason() {
    check_file("rejects");
}

#[test]
fn accounts_trade_only_cash_and_shares_that_they_have() {
    check_file("wallet");
}

#[test]
fn commands_of_old_sessions_are_ignored_and_orders_of_lost_ports_canceled() {
    check_file("sessions");
}

#[test]
fn time_without_logins_does_not_count_against_a_grace_period() {
    check_file("graces");
}

#[test]
fn days_begin_with_all_definitions_and_end_with_empty_books() {
    check_file("days");
}

#[test]
fn operators_define_the_market_and_get_reasons_for_refusals() {
    check_file("administration");
}

#[test]
fn operators_change_definitions_of_a_running_market() {
    check_file("changes");
}

#[test]
fn corporate_actions_wait_for_their_dates() {
    check_file("actions");
}

#[test]
fn short_positions_have_limits_and_keep_their_proceeds() {
    check_file("short_positions");
}

#[test]
fn risk_limits_hold_for_every_later_order() {
    check_file("risk");
}

#[test]
fn exposure_limits_count_open_and_traded_value() {
    check_file("exposure");
}

#[test]
fn firm_limits_count_all_accounts_of_the_firm() {
    check_file("firm_limits");
}

#[test]
fn orders_of_one_owner_never_trade_with_each_other() {
    check_file("self_match");
}

#[test]
fn trades_cost_the_fees_that_held_when_their_orders_entered() {
    check_file("fees");
}

#[test]
fn account_uses_each_client_order_id_once_a_day() {
    check_file("client_order_ids");
}

#[test]
fn each_phase_accepts_its_own_kinds_of_orders() {
    check_file("phases");
}

#[test]
fn auctions_trade_at_one_price() {
    check_file("auctions");
}

#[test]
fn orders_wait_for_the_opening_and_the_close() {
    check_file("crosses");
}

#[test]
fn the_calendar_moves_the_phases_of_a_day() {
    check_file("calendar");
}

#[test]
fn price_bands_limit_the_prices_of_trades() {
    check_file("bands");
}

#[test]
fn trades_are_busted_and_corrected_by_an_operator() {
    check_file("busts");
}

#[test]
fn several_instruments_trade_in_one_command() {
    check_file("together");
}

#[test]
fn each_suspension_is_lifted_only_by_its_cause() {
    check_file("suspensions");
}

#[test]
fn replace_that_asks_for_it_leaves_its_original_when_it_is_invalid() {
    check_file("replace_or_keep");
}

#[test]
fn own_ports_write_rows_of_the_registry() {
    check_file("registry");
}

#[test]
fn listing_rules_give_ticks_by_price_daily_limits_and_names() {
    check_file("listing_rules");
}

#[test]
fn each_halt_ends_only_by_its_own_command() {
    check_file("halts");
}

#[test]
fn limits_and_closes_belong_to_a_date() {
    check_file("dates");
}

#[test]
fn collars_and_corridors_keep_prices_near_the_market() {
    check_file("safeguards");
}

#[test]
fn after_an_outage_no_order_trades_before_its_owner_can_cancel() {
    check_file("outage");
}

#[test]
fn every_file_of_scenarios_has_a_test() {
    let folders = (1..=VERSION_MAX).flat_map(|version| fs::read_dir(folder(version)));
    let files: Vec<_> = folders.flatten().map(|entry| entry.unwrap().path()).collect();
    let names = files.iter().filter(|path| path.is_file());
    let names = names.map(|path| path.file_stem().unwrap().to_str().unwrap());
    let hashes = fs::read_to_string(folder(VERSION_MAX).join(HASHES)).unwrap();
    for name in names.chain(hashes.lines().map(file_of)).filter(|name| *name != "market") {
        assert!(include_str!("golden.rs").contains(&format!("check_file({name:?})")), "{name}");
    }
}

#[test]
fn released_hashes_can_be_added_but_neither_changed_nor_removed() {
    let lost = |line: &str| {
        let played = [line, "cancel 22 - b2"].map(|line| (line.to_owned(), String::new()));
        first_lost(&["cancel 11 a1 a2"], &played.into()).is_some()
    };
    assert!(!lost("cancel 11 a1 a2") && !lost("cancel 11 a1 a2 a3"));
    assert!(lost("cancel 11 a1 ff") && lost("cancel 11 - a2") && lost("cancel 33 a1 a2"));
}

/// A scenario, as the last version that played it has left it.
#[derive(Default)]
struct Scenario {
    text: String,
    command_log: FrameList,
    /// The hash of the event log, by version.
    hashes: BTreeMap<u32, String>,
}

impl Scenario {
    /// Plays the commands of `text` in a new market.
    fn play(&mut self, text: &str, version: u32) {
        let mut world = World::open_of(version);
        self.text.clear();
        for line in text.lines().filter(|line| !is_event(line)) {
            writeln!(self.text, "{line}").unwrap();
            for event in script::lines(line).flat_map(|command| script::run(&mut world, command)) {
                writeln!(self.text, "    {event}").unwrap();
            }
        }
        // Each day's start names the version, which alone is no reason to store a scenario again.
        self.text = self.text.replace(&format!(" version {version} active"), " version N active");
        let frames = world.events.0.iter();
        let bytes = frames.flat_map(|(header, lines)| [header.as_bytes(), lines.as_bytes()]);
        self.hashes.insert(version, hash(&bytes.collect::<Vec<_>>().concat()));
        self.command_log = world.command_log;
    }

    /// Whether a gateway lets all its commands into a log with these rules.
    fn is_possible(&self, rules: Rules) -> bool {
        self.command_log.records().all(|(_, record)| {
            rules.have_command(&Command::parse(record).unwrap())
                && Identity::view(record).is_none_or(|identity| {
                    rules.orders_have_ids()
                        && (rules.has_conditions() || !identity.has_conditions())
                })
        })
    }

    /// Its line in [`HASHES`].
    fn released(&self, name: &str) -> String {
        let key = hash(commands(&self.text).collect::<Vec<_>>().join("\n").as_bytes());
        let hashes =
            (1..=VERSION_RELEASED).map(|it| self.hashes.get(&it).map_or("-", String::as_str));
        format!("{name} {key} {}", hashes.collect::<Vec<_>>().join(" "))
    }
}

/// Plays the scenarios of a file under every version, and compares the result with the files.
fn check_file(name: &str) {
    let (mut scenarios, mut files) = (Vec::new(), Vec::new());
    for version in (1..=VERSION_MAX).rev() {
        let path = folder(version).join(format!("{name}.txt"));
        let is_there = version == VERSION_MAX || path.exists();
        let written = if is_there { fs::read_to_string(&path).unwrap() } else { String::new() };
        files.push((path, play_all(&mut scenarios, &written, version), written));
    }
    if env::var_os("RIALTO_GOLDEN").is_some_and(|value| value == "write") {
        keep_released(name, &scenarios, true);
        for (path, told, _) in files.iter().filter(|(_, told, written)| told != written) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            if told.is_empty() { fs::remove_file(path) } else { fs::write(path, told) }.unwrap();
        }
    } else {
        for (path, told, written) in &files {
            compare(path, told, written);
        }
        keep_released(name, &scenarios, false);
    }
}

/// Plays the `scenarios` of later versions, and adds those that only this version's file has.
/// Returns what that file must contain.
fn play_all(scenarios: &mut Vec<Scenario>, written: &str, version: u32) -> String {
    let (mut stored, mut told) = (split(written), Vec::new());
    for scenario in &mut *scenarios {
        let (later, is_possible) =
            (scenario.text.clone(), scenario.is_possible(Rules::of(version)));
        match stored.iter().position(|text| commands(text).eq(commands(&later))) {
            Some(place) => scenario.play(&stored.remove(place), version),
            None if is_possible => scenario.play(&later, version),
            None => continue,
        }
        if !is_possible || script::lines(&scenario.text).ne(script::lines(&later)) {
            told.push(scenario.text.clone());
        }
    }
    for text in stored {
        let mut scenario = Scenario::default();
        scenario.play(&text, version);
        told.push(scenario.text.clone());
        scenarios.push(scenario);
    }
    told.join("\n")
}

/// Fails if a scenario of a released version is gone or has other events. `writes` adds new ones.
fn keep_released(name: &str, scenarios: &[Scenario], writes: bool) {
    let path = folder(VERSION_MAX).join(HASHES);
    let turn = fs::File::open(&path).unwrap();
    turn.lock().unwrap();
    let text = fs::read_to_string(&path).unwrap();
    let (own, mut all): (Vec<_>, Vec<_>) = text.lines().partition(|line| file_of(line) == name);
    let released = scenarios.iter().filter(|it| it.hashes.keys().any(|it| *it <= VERSION_RELEASED));
    let played =
        released.map(|scenario| (scenario.released(name), scenario.text.clone())).collect();
    if let Some(lost) = first_lost(&own, &played) {
        panic!("{HASHES}: {lost}");
    }
    if writes {
        all.extend(played.keys().map(String::as_str));
        all.sort_unstable();
        fs::write(path, all.join("\n") + "\n").unwrap();
    } else {
        assert!(played.keys().eq(own), "{HASHES} lacks a scenario: run with RIALTO_GOLDEN=write");
    }
}

/// Explains the first of the `released` lines that no scenario has given. `played` has their texts.
fn first_lost(released: &[&str], played: &BTreeMap<String, String>) -> Option<String> {
    let was = released.iter().find(|was| !played.keys().any(|is| is.starts_with(**was)))?;
    Some(match played.iter().find(|(is, _)| is.split(' ').nth(1) == was.split(' ').nth(1)) {
        Some((is, text)) => format!(
            "a released version gives other events; put the change behind a new version\n\
             was {was}\n is {is}\n{text}"
        ),
        None => {
            format!("no scenario has the commands of `{was}`; restore it, and add a new scenario")
        }
    })
}

fn folder(version: u32) -> PathBuf {
    let newest = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/golden");
    if version == VERSION_MAX { newest } else { newest.join(format!("version-{version}")) }
}

/// The scenarios of a file, each from its title on.
fn split(file: &str) -> Vec<String> {
    let file = format!("\n{file}");
    file.split("\n# ").skip(1).map(|scenario| format!("# {}", scenario.trim_end())).collect()
}

fn is_event(line: &str) -> bool {
    line.starts_with("    ")
}

fn commands(scenario: &str) -> impl Iterator<Item = &str> {
    scenario.lines().filter(|line| !is_event(line)).flat_map(script::lines)
}

fn file_of(hashes: &str) -> &str {
    hashes.split(' ').next().unwrap()
}

fn hash(bytes: &[u8]) -> String {
    format!("{:08x}", XxHash3_64::oneshot(bytes) >> 32)
}

fn compare(path: &Path, told: &str, written: &str) {
    let (name, mut title, mut command) = (path.display(), "", "");
    for (number, (was, is)) in (1..).zip(written.lines().zip(told.lines())) {
        if is.starts_with("# ") {
            title = is;
        } else if !is_event(is) {
            command = is;
        }
        assert_eq!(is, was, "\n{name}:{number}: {title}\nafter: {command}\n");
    }
    assert_eq!(told, written, "{name}");
}
