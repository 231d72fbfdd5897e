//! Staff who bust and correct trades and pay money, and who ask the doctor, each time on any host.

use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::Shared;
use crate::Failure;
use crate::hosts::HOSTS;
use crate::market::FIX;
use crate::records::{DeskAction, Payment, Transfer, now};
use crate::script::{price, random_for};

const INTERVAL: Duration = Duration::from_millis(600);
/// References of the desk's deposits are above this.
const REFERENCES: u64 = 1_000_000;

impl Shared {
    /// Runs a command of the desk as the first or second person, and records the action.
    pub(crate) fn desk(&self, host: u32, person: u8, line: &str) -> Result<Value, Failure> {
        let line = format!("desk {line} --json --secret admin{person}.secret");
        let case: Value = serde_json::from_str(&self.site.rialto(host, &line)?)?;
        self.records().desk.extend(DeskAction::new(&case));
        Ok(case)
    }
}

pub(super) fn run(shared: &Shared) -> ! {
    let mut random = random_for(shared.seed, "desk");
    let mut turn = 0;
    loop {
        thread::sleep(INTERVAL * shared.throttle());
        if !shared.sends() {
            continue;
        }
        turn += 1;
        let (proposer, approver) = (random.pick(&HOSTS), random.pick(&HOSTS));
        let propose = |line: String| {
            let case = shared.desk(proposer, 1, &format!("{line} --reason check")).ok()?;
            Some(case["number"].clone())
        };
        let approve = |number: Option<Value>| {
            let case = shared.desk(approver, 2, &format!("approve {}", number?)).ok()?;
            (case["state"] == "done").then_some(())
        };
        let trade = || {
            let records = shared.records();
            let latest = records.feed.iter().rev().filter_map(|heard| heard.message);
            latest.filter(|wire| wire.kind == 'E').nth(3).map_or(0, |wire| wire.values[2])
        };
        // A trade's day may end between proposal and approval. Then an operator amends another.
        let amend = |verb: &str, [at_desk, by_operator]: [&str; 2]| {
            if approve(propose(format!("{verb} {}{at_desk}", trade()))).is_none() {
                let line = format!("market {verb} --match {} {by_operator} --yes", trade());
                let _judged_by_the_log = shared.site.rialto(approver, &line);
            }
        };
        let (reference, price) = (REFERENCES + turn, price(2_490 + turn % 5));
        let deposit = format!("deposit {} 1.00 USD --reference {reference}", FIX.account);
        let record = |outcome: Option<Payment>| {
            let outcome = outcome.unwrap_or(Payment::Unknown);
            shared.records().transfers.push(Transfer { at: now(), reference, outcome });
        };
        match turn % 3 {
            1 => amend("bust", ["", "--reason erroneous"]),
            2 => amend("correct", [&format!(" {price}"), &format!("--price {price}")]),
            // Few of these, because they stay open.
            _ if turn % 60 == 6 => record(propose(deposit).map(|_| Payment::NotApproved)),
            _ => record(approve(propose(deposit)).map(|()| Payment::Confirmed)),
        }
    }
}

pub(super) fn ask_doctors(shared: &Shared) -> Result<(), Failure> {
    for host in HOSTS.into_iter().cycle() {
        thread::sleep(INTERVAL * shared.throttle());
        // The doctor's exit status is also 1 if only a failover would fail.
        let asked = now();
        let said = shared.site.command(host, "doctor --json").output()?.stdout;
        let can_trade = serde_json::from_slice(&said).is_ok_and(|v: Value| v["can_trade"] == true);
        shared.records().doctor.push((host, asked, can_trade));
    }
    Ok(())
}
