//! An approved action happens once, whatever is interrupted in between. Only a separate desk
//! outlives its node; `cluster` has the interruptions of a venue.

use std::fs;
use std::process::{Command, Stdio};

use rialto::cli::market::{Outcome, Prepared};
use rialto::types::command::AccountUpdate;
use rialto::types::{AccountId, AccountStatus, Suspension};
use rialto_reports::Question;
use rialto_site::{eventually, must_say, succeeds};

use crate::site::{Site, outcome};

#[test]
fn a_desk_that_was_killed_between_approval_and_answer_deposits_once() {
    let mut site = Site::separate();
    let number = site.proposed("Ann", &["deposit", "1001", "100.00", "USD", "--reference", "4711"]);

    // The node does not answer. So the desk has announced the command in its table, and waits.
    site.venue.node(1).suspend();
    let mut approval = site.command("Bob", &["approve", &number]);
    let mut approval = approval.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let state = |site: &Site| site.say("Bob", &["action", &number]).unwrap();
    eventually("the action is sent", || state(&site)["steps"][0]["state"] == "sent");
    site.kill_desk();
    approval.wait().unwrap();
    fs::copy(site.path("desk.db"), site.path("desk.db.sent")).unwrap();
    site.venue.signal(1, "CONT");
    site.start_desk();
    eventually("the action is done", || state(&site)["state"] == "done");
    assert_eq!(site.cash(1001), "1000100.0000");
    let request = state(&site)["steps"][0]["request"].clone();

    // The table of a desk that was killed when the node had carried the command out, and before it
    // could note the answer.
    site.kill_desk();
    fs::rename(site.path("desk.db.sent"), site.path("desk.db")).unwrap();
    site.start_desk();
    eventually("the action is done", || state(&site)["state"] == "done");
    assert_eq!(site.cash(1001), "1000100.0000");
    assert_eq!(state(&site)["steps"][0]["request"], request);
    let told = site.say("Ann", &["approve", &number]).unwrap_err();
    assert!(told.contains("is not pending approval: done"), "{told}");

    // The auditors' table has the same request.
    let audit = site.report(Question::Audit, None);
    assert!(audit.iter().any(|row| row["request"] == request), "{audit:#?}");
}

#[test]
fn a_number_that_another_program_overtook_is_replaced() {
    let site = Site::separate();
    let ahead = rialto::agent::real_time().0 / 1_000 + 60_000_000;
    let update = AccountUpdate::of_suspension(Suspension::Compliance(AccountId(2001)), true);
    let update = Prepared::new(String::new(), &update);
    let operator = site.operator();
    assert_eq!(operator.send(&update.command, ahead).unwrap(), Outcome::Done);
    assert_eq!(operator.send(&update.command, ahead).unwrap(), Outcome::Done);
    assert_eq!(operator.send(&update.command, ahead - 1).unwrap(), Outcome::Overtaken);
    let told = site.done("Ann", &["reinstate", "2001"]);
    assert!(told["steps"][0]["request"].as_u64().unwrap() > ahead, "{told:#}");
    let status = |account| {
        let defined = operator.defined().unwrap();
        defined.accounts().find(|there| there.account.0 == account).unwrap().status
    };
    assert_eq!(status(2001), AccountStatus::Approved.byte());
}

#[test]
fn a_log_that_stands_still_prepares_only_what_takes_rights_away() {
    let mut site = Site::separate();
    site.venue.stop(1);
    let deposit = ["deposit", "1001", "1.00", "USD", "--reference", "1"];
    must_say(
        &site.say_once("Ann", &deposit).unwrap_err(),
        &["nothing was done, because the node on this host is not running"],
    );
    must_say(
        &site.say_once("Ann", &["suspend", "7"]).unwrap_err(),
        &["the node on this host is not running"],
    );
    let stopped = site.say("Ann", &["stop-firm", "BETA"]).unwrap();
    assert_eq!(stopped["state"], "approved");
    // The stop names no accounts, so it can miss none.
    assert!(stopped["note"].as_str().unwrap().starts_with("not executed yet"), "{stopped}");

    // The logs are restored from a copy, and the node starts on it.
    let logs = site.venue.logs(1);
    let aside = logs.with_extension("aside");
    fs::rename(&logs, &aside).unwrap();
    succeeds(Command::new("cp").arg("--archive").arg(&aside).arg(&logs));
    site.venue.open(1, &[]).unwrap();
    eventually("the firm is stopped", || {
        site.say("Ann", &["action", "1"]).unwrap()["state"] == "done"
    });
    site.proposed("Ann", &deposit);
}

#[test]
fn a_halt_that_was_not_sent_can_be_withdrawn_and_expires_with_its_day() {
    let mut site = Site::separate();
    site.venue.stop(1);
    for symbol in ["ACME", "GLOBX"] {
        assert_eq!(site.say("Cy", &["halt", "--symbol", symbol]).unwrap()["state"], "approved");
    }
    site.refuses("Ann", &["decline", "1"], "scope operations");
    let withdrawn = site.say("Cy", &["decline", "1"]).unwrap();
    must_say(withdrawn["note"].as_str().unwrap(), &["withdrawn by Cy: a test"]);

    site.kill_desk();
    site.venue.open(1, &[]).unwrap();
    site.venue.next_day();
    site.start_desk();
    must_say(site.ends("Bob", "2", "failed")["note"].as_str().unwrap(), &["expired"]);
    let mut broker = site.venue.broker("ALFA01");
    broker.bids(10, "ACME", "25.00");
    assert_eq!(site.halts(), 0);

    // Within its day a halt waits for the node.
    site.venue.stop(1);
    assert_eq!(site.say("Cy", &["halt", "--symbol", "ACME"]).unwrap()["state"], "approved");
    site.venue.open(1, &[]).unwrap();
    site.ends("Bob", "3", "done");
    assert_eq!(site.halts(), 1);
    site.refuses("Cy", &["decline", "3"], "is not pending approval: done");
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
