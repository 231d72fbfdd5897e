//! A lone host's gateway continues its sessions from their marks when a journal cannot.

use std::fs;
use std::process::Command;

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{buy, cancel, status};
use rialto_harness::{Backend, Running, SMALL_MARKET, Venue, eventually, signal, succeeds};
use rialto_runtime::sys::disk::page_cache::simulate_new_mount;

use crate::venue::{Dealer, await_mark, keeping_market, plan};

pub(crate) fn sell(venue: &Venue, quantity: &str) {
    // A new leader listens a moment after its election.
    drop(venue.broker("BETA01"));
    let (address, secrets) = (venue.public(Endpoint::OrderEntry).to_string(), venue.secrets());
    let mut client = venue.command(venue.leader(), &["client", "--connect", &address, "--secrets"]);
    succeeds(client.arg(secrets).args(["--user", "BETA01", "sell", quantity, "ACME", "24.00"]));
}

#[test]
fn a_restart_continues_from_the_journal_and_a_damaged_one_from_the_mark() {
    let venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 3, "24"));
    dealer.disconnect();
    venue.restart(1, Program::Fix);
    dealer.send(&buy("queued", 1, "23"));
    assert_eq!(dealer.receive().all([150, 11]), ["0", "queued"]);
    assert!(dealer.gap < 10 && dealer.repeats == 0);

    let state = venue.directory(1).join("fix");
    for (name, has_next_expected) in [("journal", false), ("loss", true)] {
        dealer.disconnect();
        dealer.has_next_expected = has_next_expected;
        let path = state.join(format!("ALFA01.{name}"));
        let mut bytes = fs::read(&path).unwrap();
        bytes[0] ^= 0x40;
        fs::write(&path, bytes).unwrap();
        venue.restart(1, Program::Fix);
        sell(&venue, "1");
        dealer.send(&buy(name, 1, "23"));
        let mut reports = [dealer.receive(), dealer.receive()];
        reports.sort_by_key(|report| report.get(150).to_owned());
        assert_eq!(reports[0].all([150, 11, 97]), ["8", name, "Y"]);
        assert!(reports[0].get(58).starts_with("not entered"), "{reports:?}");
        assert_eq!(reports[1].all([150, 11, 97]), ["F", "rests", "Y"]);
        assert!(dealer.gap > 1_000);
        // As a new request it is entered. After that a later takeover resends nothing.
        await_mark(&venue, &dealer.enter(&buy(name, 1, "23")));
    }
    dealer.send(&(buy("unsure", 1, "23") + " 97=Y"));
    assert!(dealer.receive().get(58).starts_with("not entered"));
}

#[test]
fn after_a_new_mount_no_number_is_sent_again() {
    let mut venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    await_mark(&venue, &dealer.enter(&buy("synced", 1, "23")));
    let state = venue.directory(1).join("fix");
    let synced = fs::read(state.join("ALFA01.journal")).unwrap();
    dealer.enter(&buy("unsynced", 1, "23"));
    dealer.disconnect();
    venue.stop(1);
    fs::write(state.join("ALFA01.journal"), synced).unwrap();
    simulate_new_mount(&state).unwrap();
    venue.start_host(1);
    assert_eq!(dealer.log_on().get(35), "A");
    assert!(dealer.gap > 1_000);
}

#[test]
fn the_grace_period_stands_still_while_the_gateway_takes_no_logons() {
    const GRACE_MS: u64 = 5_000;
    rialto_harness::keep_users_deadlines();
    let market = SMALL_MARKET.replace("grace_ms = 10000", &format!("grace_ms = {GRACE_MS}"));
    let venue = Venue::start(&plan(1).market(market));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "23"));
    dealer.disconnect();
    let lags = venue.directory(1).join("fix/lags");
    eventually("the gateway has reported to its node", || lags.exists());

    venue.restart(1, Program::Fix);
    let gateway = venue.companion(1, Program::Fix);
    signal(gateway, "STOP");
    eventually("the grace period would be over", || {
        venue.counter(1, "reader.fix.lag_ms") > Some(GRACE_MS + 1_000)
    });
    signal(gateway, "CONT");
    dealer.send(&cancel("withdrawn", "rests"));
    assert_eq!(dealer.receive().all([150, 11]), ["4", "withdrawn"]);
}

#[test]
fn requests_that_the_lost_gateway_has_answered_do_not_act_again() {
    let venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    await_mark(&venue, &dealer.enter(&buy("first", 1, "24")));
    // The exchange answers these, but the broker never reads the answers.
    let mut unread = Dealer::new(&venue);
    for request in [buy("odd", 1, "99999"), cancel("stop", "first"), "q 11=all 530=7".into()] {
        dealer.send(&request);
    }
    dealer.send(&buy("last", 1, "24"));
    let events = venue.directory(1).join("logs/events");
    eventually("the exchange has all four", || crate::log::facts(&events, 1).len() == 3);
    dealer.disconnect();
    fs::remove_file(venue.directory(1).join("fix/ALFA01.journal")).unwrap();
    venue.restart(1, Program::Fix);

    dealer.log_on();
    dealer.send(&status("last"));
    while dealer.receive().get(790) != "last?" {}
    let answer = |id| dealer.reports.iter().filter(move |report| report.get(11) == id);
    let rejects: Vec<_> = answer("odd").map(|report| report.all([150, 17, 97])).collect();
    assert!(matches!(rejects[..], [["8", id, "Y"]] if !id.contains('-')), "{rejects:?}");
    assert_eq!(answer("stop").map(|report| report.get(39)).collect::<Vec<_>>(), ["4"]);
    assert_eq!(answer("all").map(|report| report.get(531)).collect::<Vec<_>>(), ["7"]);
    assert_eq!(answer("last").map(|report| report.get(39)).collect::<Vec<_>>(), ["0", "0"]);

    // A broker that resets at a takeover gets the reports that it has not acknowledged.
    dealer.disconnect();
    fs::remove_file(venue.directory(1).join("fix/ALFA01.journal")).unwrap();
    venue.restart(1, Program::Fix);
    sell(&venue, "1");
    unread.is_reset_due = true;
    while unread.receive().all([150, 11]) != ["F", "last"] {}
    assert_eq!(crate::log::facts(&events, 1).len(), 4);
}

#[test]
fn a_broker_that_was_away_for_days_gets_their_reports_though_its_journal_fails() {
    let venue = Venue::start(&plan(1).market(keeping_market()));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("first", 1, "23"));
    dealer.send(&buy("unread", 1, "24"));
    let journal = venue.directory(1).join("fix/ALFA01.journal");
    let read = || fs::read(&journal).unwrap();
    eventually("its report is journaled", || read().windows(6).any(|bytes| bytes == b"unread"));
    dealer.disconnect();
    for _ in 0..2 {
        venue.next_day();
    }
    // The gateway notices only when it must resend.
    fs::write(&journal, vec![0xff; read().len()]).unwrap();
    let mut reports = [(); 3].map(|()| dealer.receive().all([11, 150]).join(" "));
    reports.sort();
    assert_eq!(reports, ["first C", "unread 0", "unread C"]);
    assert_eq!(dealer.enter(&buy("today", 1, "24")).get(11), "today");
    assert_eq!(dealer.reports.len(), 5, "{:?}", dealer.reports);
}

#[test]
fn a_separate_gateways_session_moves_into_the_venue_with_its_numbers() {
    const SESSION: &str =
        "comp_id = 'ALFA01'\nport = 'ALFA01'\nversion = 'FIX.4.4'\nnetworks = ['127.0.0.0/8']\n";
    let mut venue = Venue::prepare(&plan(1));
    venue.configure(1, "fix.session = []");
    venue.start_host(1);
    venue.await_ready(1);
    let (sessions, state) = (venue.folder.join("fix.toml"), venue.directory(1).join("fix"));
    fs::write(&sessions, format!("[[session]]\n{SESSION}")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-fix"));
    command.args(["serve", "--listen", &venue.public(Endpoint::Fix).to_string()]);
    command.args(["--connect", &venue.public(Endpoint::OrderEntry).to_string()]);
    command.arg("--config").arg(venue.config_file(1)).arg("--sessions").arg(sessions);
    command.arg("--state").arg(&state);
    let separate = Running::spawn(&mut command, &venue.folder.join("separate.log")).unwrap();
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 2, "24"));
    drop(separate);
    dealer.disconnect();
    sell(&venue, "1");

    venue.configure(1, &format!("[[fix.session]]\n{SESSION}"));
    venue.signal(1, "HUP");
    assert_eq!(dealer.receive().all([150, 11, 97]), ["F", "rests", ""]);
    assert_eq!((dealer.gap, dealer.repeats), (0, 0));
    assert!(venue.log_text(1).contains("ALFA01 have moved into the venue"));

    // It no longer depends on its journal.
    dealer.disconnect();
    fs::remove_file(state.join("ALFA01.journal")).unwrap();
    venue.restart(1, Program::Fix);
    sell(&venue, "1");
    assert_eq!(dealer.receive().all([150, 39]), ["F", "2"]);
}

#[test]
fn a_new_generation_demands_a_reset_and_has_new_exec_ids() {
    let mut venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    let first = dealer.enter(&buy("rests", 1, "24"));
    dealer.disconnect();
    venue.stop(1);
    succeeds(&mut venue.command(1, &["restore", "--from-log"]));
    venue.start_host(1);
    venue.await_ready(1);

    let refusal = dealer.log_on();
    assert!(refusal.get(35) == "5" && refusal.get(58).contains("new generation"), "{refusal:?}");
    let mut dealer = Dealer::new(&venue);
    dealer.is_reset_due = true;
    let news = dealer.receive();
    assert!(news.get(35) == "B" && news.get(58).contains("earlier state"), "{news:?}");
    assert_eq!(dealer.receive().all([17, 97]), [first.get(17), "Y"]);
    let expiry = dealer.receive();
    let (event, generation) = expiry.get(17).split_once('-').unwrap();
    assert!(event != "0" && generation.parse::<u64>().unwrap() > 0, "{expiry:?}");
}

#[test]
fn a_bust_names_a_fill_of_an_earlier_generation_by_its_own_exec_id() {
    let mut venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "24"));
    sell(&venue, "1");
    let fill = dealer.receive();
    assert_eq!(fill.get(150), "F");
    dealer.disconnect();
    venue.stop(1);
    succeeds(&mut venue.command(1, &["restore", "--from-log"]));
    venue.start_host(1);
    venue.await_ready(1);

    let mut dealer = Dealer::new(&venue);
    dealer.is_reset_due = true;
    assert_eq!(dealer.receive().get(35), "B");
    venue.operate(&["bust", "--yes", "--match", fill.get(527)]);
    let mut reports = std::iter::repeat_with(|| dealer.receive());
    let bust = reports.find(|report| report.get(150) == "H").unwrap();
    assert_eq!(bust.get(19), fill.get(17));
    assert!(bust.get(17).contains('-') && !fill.get(17).contains('-'), "{bust:?}");
}

#[test]
fn the_gateway_reaches_order_entry_on_a_host_whose_port_belongs_to_dpdk() {
    let venue = Venue::start(&plan(1).backend(Backend::Dpdk));
    Dealer::new(&venue).enter(&buy("rests", 3, "24"));
    eventually("a local login", || venue.counter(1, "order_entry_local.logins") >= Some(1));
}
