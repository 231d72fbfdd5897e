//! An approved action happens once, whatever is interrupted in between. These tests have one host;
//! `cluster` has the failovers.

use std::process::Command;

use rialto::agent::real_time;
use rialto::cli::market::{Outcome, Prepared};
use rialto::types::command::AccountUpdate;
use rialto::types::{AccountId, AccountStatus, Suspension};
use rialto_config::venue::Program;
use rialto_event_store::{LogTail, TailState};
use rialto_harness::{eventually, keep_users_deadlines, must_say, process, signal};
use rialto_reports::Question;
use serde_json::{Value, json};

use crate::notes::{self, announce, command_of};
use crate::site::{StaffedVenue, deposit, outcome};

#[test]
fn a_desk_that_was_killed_between_approval_and_answer_deposits_once() {
    let site = StaffedVenue::new();
    for (reference, was_executed) in [(1_u64, false), (2, true)] {
        let proposed = site.say("Ann", &deposit(&reference.to_string())).unwrap();
        let number = proposed["number"].to_string();
        let request = real_time().0 / 1_000;
        process::suspend(site.venue.companion(1, Program::Desk));
        announce(&site, 1, &proposed, request);
        if was_executed {
            assert_eq!(site.send_as_desk(1, &command_of(&proposed), request), Outcome::Done);
        }
        site.venue.restart(1, Program::Desk);

        assert_eq!(site.ends("Bob", &number, "done")["steps"][0]["request"], request);
        assert_eq!(site.payments(1, reference), 1);
        site.refuses("Bob", &["approve", &number], "is not pending approval: done");
        // The auditors' table has the same request.
        let audit = site.report(Question::Audit, None);
        assert!(audit.iter().any(|row| row["request"] == request), "{audit:#?}");
    }
    assert_eq!(site.cash(1001), "1000200.0000");
}

#[test]
fn a_number_that_another_program_overtook_is_replaced() {
    let site = StaffedVenue::new();
    let ahead = real_time().0 / 1_000 + 60_000_000;
    let update = AccountUpdate::of_suspension(Suspension::Compliance(AccountId(2001)), true);
    let update = Prepared::new(String::new(), &update);
    assert_eq!(site.send_as_desk(1, &update.command, ahead), Outcome::Done);
    assert_eq!(site.send_as_desk(1, &update.command, ahead), Outcome::Done);
    assert_eq!(site.send_as_desk(1, &update.command, ahead - 1), Outcome::Overtaken);
    let told = site.done("Ann", &["reinstate", "2001"]);
    assert!(told["steps"][0]["request"].as_u64().unwrap() > ahead, "{told:#}");
    let defined = site.operator().defined().unwrap();
    assert_eq!(defined.account(AccountId(2001)).unwrap().status, AccountStatus::Approved.byte());
}

#[test]
fn nothing_is_prepared_from_a_log_that_stands_still() {
    keep_users_deadlines();
    let site = StaffedVenue::new();
    site.audit(1);
    let mut logs = LogTail::open(&site.venue.logs(1)).unwrap().unwrap();
    process::suspend(site.venue.id(1));
    eventually("the logs stall", || matches!(logs.state_now(), TailState::Stalled(_)));
    // Logs that are not current cannot show that an account does not exist.
    eventually("the desk sees the stall", || {
        site.say_once("Ann", &["suspend", "7"]).unwrap_err().contains("nothing was done")
    });
    must_say(&site.say_once("Ann", &deposit("1")).unwrap_err(), &["nothing was done"]);

    site.venue.signal(1, "CONT");
    assert_eq!(site.proposed("Ann", &deposit("1")), "1");
}

/// Commits a copy of a proposal under a new number, approved and not yet sent.
fn approve_copy(site: &StaffedVenue, proposal: &Value, number: u64) {
    let mut proposed = notes::row(number, "proposed", "Cy");
    proposed["data"] = json!(proposal.to_string());
    notes::commit(site, 1, 0, &[proposed, notes::row(number, "approved", "Cy")]);
}

#[test]
fn a_halt_that_was_not_sent_can_be_withdrawn_and_expires_with_its_day() {
    let site = StaffedVenue::new();
    site.done("Cy", &["halt", "--symbol", "ACME"]);
    site.done("Cy", &["resume", "--symbol", "ACME"]);
    let rows = notes::rows_of(&site, 1);
    let halt: Value = serde_json::from_str(rows[0]["data"].as_str().unwrap()).unwrap();

    // The desk cannot send a damaged command, so this halt waits until it is withdrawn.
    let mut unsendable = halt.clone();
    unsendable["steps"][0]["lines"] = json!(["damaged"]);
    approve_copy(&site, &unsendable, 3);
    site.refuses("Ann", &["decline", "3"], "scope operations");
    let withdrawn = site.say("Cy", &["decline", "3"]).unwrap();
    must_say(withdrawn["note"].as_str().unwrap(), &["withdrawn by Cy: a test"]);

    let desk = site.venue.companion(1, Program::Desk);
    process::suspend(desk);
    approve_copy(&site, &halt, 4);
    site.venue.next_day();
    signal(desk, "CONT");
    must_say(site.ends("Bob", "4", "failed")["note"].as_str().unwrap(), &["expired"]);
    assert_eq!(site.halts(), 1);

    // Within its day a halt is sent at a retry.
    approve_copy(&site, &halt, 5);
    site.ends("Bob", "5", "done");
    assert_eq!(site.halts(), 2);
    site.refuses("Cy", &["decline", "5"], "is not pending approval: done");
}

#[test]
fn a_command_whose_answer_is_lost_says_that_it_may_have_taken_effect() {
    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = mute.local_addr().unwrap().to_string();
    std::thread::spawn(move || mute.incoming().for_each(drop));
    let error = |words: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-desk"));
        command.args(words).args(["--desk", &address]).env("RIALTO_DESK_SECRET", "c0ffee");
        let error = outcome(&mut command).unwrap_err();
        assert!(error.contains("no response from the desk"), "{error}");
        error
    };
    assert!(error(&["suspend", "1001", "--reason", "complaint"]).contains("may have taken effect"));
    assert!(!error(&["actions"]).contains("may have taken effect"));
}
